/** The running pins, uploads and downloads. Garbage collection keeps their blocks. */
import { multihashKey } from '@pinset/dag'
import type { Logger } from '@pinset/interface'
import { sumBy } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { BlockIndex, BlockRow } from './block-index.ts'
import type { Database } from './database.ts'

/** After a shorter upload, the times at which its blocks arrived are good enough for their leases. */
const LONG_TRANSFER_MS = 60_000
/** After a longer pause, an upload in several requests counts as abandoned. */
const MAX_PART_PAUSE_MS = 600_000
/** After a longer pause, a fetch counts as stalled. */
const MAX_FETCH_PAUSE_MS = 10_000
/** A fetch does not compete with reservations if it needs less than this share of them. */
const NEGLIGIBLE_SHARE = 0.01

/** What a transfer may get when space runs out. The methods of `Transfer` explain the kinds. */
type Claim =
  | { readonly kind: 'unsized' | 'optional' | 'tentative' }
  | { readonly kind: 'expected'; readonly totalBytes: number }
  /** `competing`: other fetches had reserved room before, so the check of its size may have been too hopeful. */
  | { readonly kind: 'reserved' | 'competing'; readonly totalBytes: number }

export interface TransferState {
  /** A fetch knows its roots. A part is an upload whose root comes with a later request. */
  kind: 'fetch' | 'upload' | 'part'
  readonly roots: readonly CID[]
  /** These blocks and all below them are kept: the multihashes of the roots for a fetch, otherwise ids of rows. */
  readonly inUse: Set<number | string>
  /** By `Database.nowMs`. */
  readonly beganMs: number
  claim: Claim
  receivedBytes: number
  writtenBytes: number
  /** When it last reserved room or wrote a block, by `performance.now`. */
  activeMs: number
  /** Resolves when its last block is written or dropped. */
  written: Promise<void>
  failure?: { readonly kind: 'no-space' | 'write-error'; readonly cause: unknown }
}

/** By `Database.nowMs`. */
interface Period {
  readonly fromMs: number
  readonly toMs: number
}

export type RowKeys = Pick<BlockRow, 'id' | 'multihash'>

export class Transfers {
  readonly #db: Database
  readonly #index: BlockIndex
  readonly #logger: Logger
  readonly #running = new Set<TransferState>()
  #parts: Period | undefined
  /** The transfer whose blocks are being deleted, because it did not fit. */
  #failed: TransferState | undefined

  constructor(db: Database, index: BlockIndex, logger: Logger) {
    this.#db = db
    this.#index = index
    this.#logger = logger
  }

  begin(roots: readonly CID[]): TransferState {
    const transfer: TransferState = {
      kind: roots.length > 0 ? 'fetch' : 'upload',
      roots,
      inUse: new Set(roots.map(({ multihash }) => multihashKey(multihash))),
      beganMs: this.#db.nowMs(),
      claim: { kind: 'unsized' },
      receivedBytes: 0,
      writtenBytes: 0,
      activeMs: performance.now(),
      written: Promise.resolve(),
    }
    this.#running.add(transfer)
    return transfer
  }

  /** See `Transfer.reserve`. */
  reserve(transfer: TransferState, bytes: number): void {
    const others = this.list().filter((other) => other !== transfer)
    const reservedBytes = sumBy(others, countReservedBytes)
    const isCompeting = reservedBytes > 0 && bytes >= NEGLIGIBLE_SHARE * reservedBytes
    transfer.claim = { kind: isCompeting ? 'competing' : 'reserved', totalBytes: transfer.receivedBytes + bytes }
    transfer.activeMs = performance.now()

    // Moves it to the end of the order.
    if (this.#running.delete(transfer)) this.#running.add(transfer)
  }

  endAsPinned(transfer: TransferState): void {
    this.#running.delete(transfer)
  }

  /** Begins the leases of its blocks. */
  end(transfer: TransferState): void {
    const { kind, beganMs } = transfer
    const nowMs = this.#db.nowMs()

    // The root of a fetch may have come long ago, in an earlier attempt.
    const hasOldLeases = nowMs - beganMs > LONG_TRANSFER_MS || isBegunFetch(transfer)
    if (this.#running.delete(transfer) && hasOldLeases) this.#renewLeases(transfer)

    if (kind === 'part') {
      this.#parts = { fromMs: Math.min(beganMs, this.recentParts?.fromMs ?? beganMs), toMs: this.#db.nowMs() }
    }
  }

  /** Fails a transfer that does not fit. While `collect` runs, `listFailedRows` returns its blocks. */
  async giveUp(transfer: TransferState, cause: Error, collect: () => Promise<void>): Promise<void> {
    transfer.failure = { kind: 'no-space', cause }
    // The earlier parts of a failed upload must not outlast removed content.
    if (transfer.kind !== 'fetch') this.#parts = undefined

    this.#failed = transfer
    await collect()
    this.#failed = undefined
  }

  /** The running transfers. Fetches are in the order of their reservations. */
  list(): TransferState[] {
    return [...this.#running]
  }

  /** When the parts of uploads have arrived that may still get their pins. Their leases do not end first. */
  get recentParts(): Period | undefined {
    return this.#parts && this.#db.nowMs() - this.#parts.toMs < MAX_PART_PAUSE_MS ? this.#parts : undefined
  }

  /** Whether this row is the root of a fetch that has just failed for lack of space. */
  hasNotFitted({ multihash }: RowKeys): boolean {
    return this.#failed?.inUse.has(multihashKey({ bytes: multihash })) === true
  }

  /** The ids of the rows of the transfer that has just failed for lack of space. For a fetch, these are its roots. */
  listFailedRows(): number[] {
    return this.#failed === undefined ? [] : this.#listRows(this.#failed)
  }

  /** The running transfers that keep this row. */
  findHolders({ id, multihash }: RowKeys): TransferState[] {
    if (this.#running.size === 0) return []
    const key = multihashKey({ bytes: multihash })
    return [...this.#running].filter(({ inUse }) => inUse.has(id) || inUse.has(key))
  }

  #listRows({ kind, inUse, roots }: TransferState): number[] {
    const ids = kind === 'fetch' ? roots.map((cid) => this.#index.find(cid)?.id) : [...inUse]
    return ids.filter((id) => typeof id === 'number')
  }

  #renewLeases(transfer: TransferState): void {
    try {
      this.#db.batch(() => {
        for (const id of this.#listRows(transfer)) this.#index.renewLease(id)
      })
    } catch (err) {
      this.#logger.debug('The blocks of a transfer keep their old leases', { err })
    }
  }
}

export function isBegunFetch({ kind, receivedBytes }: TransferState): boolean {
  return kind === 'fetch' && receivedBytes > 0
}

export function isStalled({ activeMs }: TransferState): boolean {
  return performance.now() - activeMs > MAX_FETCH_PAUSE_MS
}

/** The room that a fetch still needs. 0 if it has failed, or is stalled and does not wait for a write. */
export function countReservedBytes(transfer: TransferState): number {
  const { claim, failure, receivedBytes, writtenBytes } = transfer
  if (claim.kind !== 'reserved' && claim.kind !== 'competing') return 0
  if (failure !== undefined || (isStalled(transfer) && receivedBytes === writtenBytes)) return 0
  return Math.max(0, claim.totalBytes - writtenBytes)
}
