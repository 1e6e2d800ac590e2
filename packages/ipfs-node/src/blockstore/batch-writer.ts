/** Writes the blocks of all transfers in batches, one at a time. Decides which transfer fails when space runs out. */
import { type Block, MAX_BLOCK_BYTES, multihashKey } from '@pinset/dag'
import { isErrno, NoSpaceError } from '@pinset/interface'
import { sumBy } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { setTimeout as sleep } from 'node:timers/promises'

import { NodeError } from '../errors.ts'
import type { BlockDisk, NewBlock } from './block-disk.ts'
import type { BlockProvenance } from './block-index.ts'
import type { DiskCheck } from './disk-check.ts'
import type { StoreSpace } from './store-space.ts'
import { isStalled, type Transfers, type TransferState } from './transfers.ts'

/** Limit of memory for blocks that wait to be written. Above this limit, `put` applies backpressure. */
const MAX_WAITING_BYTES = 4 << 20
/** Memory of a waiting block in addition to its bytes. */
const WAITING_BYTES = 1 << 10
const WATCH_PAUSED_MS = 50
const OVERBOOKED = 'Other downloads need the room on the IPFS node. This pin is tried again later.'
const ONLY_FREE_SPACE = 'A pin that looks too large gets no space from removed content; see `pinset ipfs gc --help`.'
const NOT_RESERVED = 'An upload of unknown size gets no space from removed content; see `pinset ipfs gc --help`.'

export interface BatchWriterInit {
  /** Called for every stored block. Its buffer may be reused after the call. */
  readonly onPut?: (block: Block) => void
  /**
   * Called again and again while a write does not fit. Deletes some garbage.
   *
   * @param bytes - how much is needed. Infinity: the blocks of the transfer that has just failed, and no others.
   * @param uploadBytes - see `CollectOptions.uploadBytes`.
   * @param sparesRemoved - see `CollectOptions.sparesRemoved`.
   * @returns false if there was none.
   */
  readonly freeUpSpace?: (bytes: number, uploadBytes: number, sparesRemoved?: boolean) => Promise<boolean>
}

interface Store {
  readonly disk: BlockDisk
  readonly diskCheck: DiskCheck
  readonly space: StoreSpace
  readonly transfers: Transfers
  size(cid: CID): number | undefined
}

interface Batch extends PromiseWithResolvers<void> {
  blocks: (NewBlock & { readonly transfer: TransferState })[]
  bytes: number
}

export class BatchWriter {
  readonly #store: Store
  readonly #init: BatchWriterInit
  /** The bytes of blocks that wait to be written, by multihash. */
  readonly #waiting = new Map<string, Uint8Array>()
  #batch: Batch | undefined
  #lastBatch = Promise.resolve()

  constructor(store: Store, init: BatchWriterInit) {
    this.#store = store
    this.#init = init
  }

  /** See `Transfer.put`. */
  async put(transfer: TransferState, cid: CID, bytes: Uint8Array, provenance?: BlockProvenance): Promise<void> {
    throwIfFailed(transfer)
    if (bytes.byteLength > MAX_BLOCK_BYTES) {
      throw new NodeError(`block ${cid.toString()} is over 2MiB: big blocks can't be exchanged with other peers`)
    }

    this.#batch ??= this.#nextBatch()
    const batch = this.#batch
    batch.blocks.push({ cid, bytes, provenance, transfer })
    batch.bytes += bytes.byteLength + WAITING_BYTES
    transfer.receivedBytes += bytes.byteLength
    transfer.written = batch.promise
    this.#waiting.set(multihashKey(cid.multihash), bytes)

    if (batch.bytes > MAX_WAITING_BYTES) await batch.promise
  }

  /** See `Transfer.flush`. */
  async flush(transfer: TransferState): Promise<void> {
    await transfer.written
    throwIfFailed(transfer)
  }

  /** Resolves when the waiting blocks are written, or their failed transfers are collected. */
  async settled(): Promise<void> {
    await this.#lastBatch
  }

  /** The bytes of a block that is not written yet. Their buffer may be reused after the write. */
  findWaiting({ multihash }: CID): Uint8Array | undefined {
    return this.#waiting.get(multihashKey(multihash))
  }

  /** Blocks that arrive while one batch is written go into the next batch. */
  #nextBatch(): Batch {
    const batch: Batch = { blocks: [], bytes: 0, ...Promise.withResolvers() }
    const previous = this.#lastBatch
    this.#lastBatch = batch.promise

    void (async () => {
      await previous
      await new Promise(setImmediate)
      this.#batch = undefined

      const { blocks } = batch
      await this.#write(batch).catch((cause: unknown) => {
        for (const { transfer } of batch.blocks) {
          if (transfer.claim.kind !== 'optional') transfer.failure ??= { kind: 'write-error', cause }
        }
      })
      for (const { cid } of blocks) this.#waiting.delete(multihashKey(cid.multihash))
      batch.resolve()
    })()
    return batch
  }

  async #write(batch: Batch): Promise<void> {
    for (;;) {
      batch.blocks = batch.blocks.filter(({ transfer }) => transfer.failure === undefined)
      const lackingBytes = await this.#writeIfItFits(batch)
      if (lackingBytes === 0) return

      const required = batch.blocks.filter(({ transfer }) => transfer.claim.kind !== 'optional')
      if (required.length < batch.blocks.length) batch.blocks = required
      else await this.#makeSpace(batch, lackingBytes)
    }
  }

  /** @returns how many more bytes are needed, or 0 if the batch is written. */
  async #writeIfItFits({ blocks, bytes }: Batch): Promise<number> {
    const { disk, diskCheck, space } = this.#store
    if (blocks.length === 0) return 0
    const lackingBytes = await space.takeFreeSpace(blocks, bytes)
    if (lackingBytes > 0) return lackingBytes

    try {
      await disk.write(blocks, (ids) => {
        for (const [at, { transfer }] of blocks.entries()) {
          if (transfer.kind !== 'fetch') transfer.inUse.add(ids[at] as number)
        }
      })
    } catch (err) {
      diskCheck.suspect()
      // A quota can refuse the write although the disk has free bytes.
      if (isErrno(err, 'ENOSPC', 'EDQUOT')) return bytes
      throw err
    }

    const nowMs = performance.now()
    for (const block of blocks) {
      block.transfer.writtenBytes += block.bytes.byteLength
      block.transfer.activeMs = nowMs
      this.#init.onPut?.(block)
    }
    return 0
  }

  /**
   * Takes one step to make space. Content goes in this order: garbage that never had a pin, tentative transfers,
   * removed content, the largest growing transfer.
   */
  async #makeSpace(batch: Batch, lackingBytes: number): Promise<void> {
    const { space, transfers } = this.#store
    const { freeUpSpace = async () => false } = this.#init
    const tentative = this.#findTentativeUpload(batch) ?? (await this.#findGrowingTentative(batch))
    const uploadBytes = this.#countUploadBytes(batch, lackingBytes)
    if (await freeUpSpace(lackingBytes + space.collectAheadBytes(), uploadBytes, tentative !== undefined)) return

    const failing = tentative ?? findLargest(this.#findGrowing(batch))
    const cause = await (tentative ? this.#explainTentative(tentative) : space.createError(countExpectedBytes(failing)))
    await transfers.giveUp(failing, cause, async () => {
      while (await freeUpSpace(Infinity, 0));
    })
  }

  #findTentativeUpload({ blocks }: Batch): TransferState | undefined {
    const tentative = blocks.filter(({ transfer }) => transfer.kind !== 'fetch' && transfer.claim.kind === 'tentative')
    return tentative.find(({ cid }) => this.#store.size(cid) === undefined)?.transfer
  }

  /**
   * The latest tentative fetch that still gets new blocks. A fetch that pauses may have lost its source, and must then
   * keep its blocks. So this waits until such a fetch continues, ends or counts as stalled.
   */
  async #findGrowingTentative(batch: Batch): Promise<TransferState | undefined> {
    const { space, transfers } = this.#store
    let tentative = await space.findTentative()
    while (tentative.length > 0) {
      const growing = new Set(this.#findGrowing(batch))
      const latest = tentative.findLast((fetch) => growing.has(fetch))
      if (latest !== undefined) return latest

      tentative = tentative.filter((fetch) => !isStalled(fetch) && transfers.list().includes(fetch))
      if (tentative.length > 0) await sleep(WATCH_PAUSED_MS)
    }
    return undefined
  }

  async #explainTentative({ claim, kind }: TransferState): Promise<Error> {
    const cause = await this.#store.space.createError()
    // A `NoSpaceError` is final, but the other fetches may need less than they have reserved.
    if (claim.kind === 'competing') return new Error(OVERBOOKED, { cause })
    return new NoSpaceError(`${kind === 'fetch' ? ONLY_FREE_SPACE : NOT_RESERVED} ${cause.message}`)
  }

  /**
   * The space that is needed to finish the largest growing transfer. 0: unknown. If that transfer fails, the
   * others ask again.
   */
  #countUploadBytes(batch: Batch, lackingBytes: number): number {
    const largest = findLargest(this.#findGrowing(batch))
    if (largest.claim.kind !== 'expected') return 0

    const next = this.#batch?.blocks ?? []
    const waiting = next.filter(({ cid, transfer }) => transfer === largest && this.#store.size(cid) === undefined)
    const waitingBytes = sumBy(waiting, ({ bytes }) => bytes.byteLength)
    return lackingBytes + waitingBytes + countAllBytes(largest) - largest.receivedBytes
  }

  /**
   * The uploads, and the fetches that have new blocks to write. Never empty.
   * A fetch that only waits for a lost block needs no space, and may have the last copy of its other blocks.
   */
  #findGrowing(batch: Batch): TransferState[] {
    const uploads = this.#store.transfers.list().filter(({ kind }) => kind !== 'fetch')
    const newBlocks = [...batch.blocks, ...(this.#batch?.blocks ?? [])].filter(
      ({ cid }) => this.#store.size(cid) === undefined,
    )
    const growing = [...uploads, ...newBlocks.map(({ transfer }) => transfer)].filter(
      ({ failure, claim }) => failure === undefined && claim.kind !== 'optional',
    )
    return growing.length > 0 ? growing : batch.blocks.map(({ transfer }) => transfer)
  }
}

function countExpectedBytes({ claim }: TransferState): number {
  return claim.kind === 'expected' ? claim.totalBytes : 0
}

function countAllBytes(transfer: TransferState): number {
  return Math.max(transfer.receivedBytes, countExpectedBytes(transfer))
}

function findLargest(transfers: readonly TransferState[]): TransferState {
  return transfers.reduce((a, b) => (countAllBytes(b) > countAllBytes(a) ? b : a))
}

function throwIfFailed({ failure }: TransferState): void {
  if (failure !== undefined) throw failure.cause
}
