/** The steps that the polls of names, lists and volunteers share. */
import { followOwner } from '@pinset/endpoints'
import {
  type AbortOptions,
  type ImportOptions,
  type NameRecord,
  type OwnerUsage,
  type PinRecord,
  type PinRequest,
  type RefusalCode,
  RefusedError,
  SourceError,
  type StoredRequest,
} from '@pinset/interface'
import { countText, inBatches } from '@pinset/model'
import type { Table } from '@pinset/replica'
import type { Destination } from '@pinset/sources'
import type { CID } from 'multiformats/cid'

import type { PeerParts } from '../feature.ts'
import {
  FOLLOW_EXTENSION,
  FOLLOW_LIMITS,
  type FollowChange,
  NO_HISTORY,
  rowKey,
  type Seen,
  type StoredFollow,
} from './follow-table.ts'
import { OVER_BYTES, OVER_PINS, type QuotaMeter } from './quota-meter.ts'

const PAGE_ROWS = 1000
/** The text of a problem has a limit, so a long path must leave room for the reason. */
const MAX_SHOWN_PATH_CHARACTERS = 150

/** The quota of a follow has other options than the quota of a user. */
const REASONS = new Map<RefusalCode | undefined, string>([
  ['pin-quota', OVER_PINS],
  ['byte-quota', OVER_BYTES],
])
const MAY_HAVE_LOST_CONTENT =
  'the source was restored or replaced, or went back, or an earlier follow has left pins, so nothing is removed. Copy back what the source lacks, or accept the loss: repeat `pinset follow` with --replace'

/** One poll of one follow. Its writes to the follow's tables throw `RefusedError` after a change of the follow. */
export class Poll {
  /** The blocks of `openBlocks` that a gateway has sent. The others may be private content of this cluster. */
  readonly fromGateways = new WeakSet<Uint8Array>()
  readonly peer: PeerParts
  readonly follow: Omit<StoredFollow, 'seen'>
  readonly owner: string
  readonly meter: QuotaMeter
  readonly signal: AbortSignal
  /** The number of pins from earlier polls that still have no verified copy. */
  overdue = 0
  /** The number of pins in a public list, if none of them fits into the quota. */
  unfitting: number | undefined
  /** Why the shared blocks of a volunteer are not known. With the full sizes, it would remove pins that fit. */
  unmeasured: string | undefined
  /** The first pin that is public at the source but private here, and the number of such pins. */
  hidden: { readonly first: CID; count: number } | undefined
  #seen: Seen
  #skipped = 0
  #firstSkipped: string | undefined

  constructor(peer: PeerParts, follow: StoredFollow, meter: QuotaMeter, signal: AbortSignal) {
    this.peer = peer
    this.follow = follow
    this.owner = followOwner(follow)
    this.meter = meter
    this.signal = signal
    this.#seen = follow.seen
  }

  get seen(): Seen {
    return this.#seen
  }

  /** The problems that did not end the poll, as texts for people. */
  get problems(): readonly string[] {
    return [
      this.#seen.mayHaveLostContent && MAY_HAVE_LOST_CONTENT,
      this.#skipped > 0 && `cannot copy ${countText(this.#skipped, 'pin')}: ${this.#firstSkipped}`,
      this.unfitting !== undefined &&
        `0 of ${countText(this.unfitting, 'pin')} fit into the quota of the follow; raise its --max-bytes`,
      this.unmeasured !== undefined &&
        `no pin is removed to make room, because the pins cannot be measured: ${this.unmeasured}`,
      this.overdue > 0 &&
        `the content of ${countText(this.overdue, 'pin')} has not arrived yet; \`pinset status\` shows why`,
    ].filter((problem) => problem !== false)
  }

  /** Notes the failure of one pin. The poll goes on. */
  skip(pin: CID | string, reason: string): void {
    this.#skipped += 1
    this.#firstSkipped ??= `${pin.toString().slice(0, MAX_SHOWN_PATH_CHARACTERS)}: ${reason}`
  }

  /** Records the requests in the pinset. Returns the refused requests, which count as skipped. */
  async pin(requests: AsyncIterable<PinRequest>): Promise<readonly PinRequest[]> {
    const all: PinRequest[] = []
    // An administrator may have given settings to a name of the list.
    const options = { isFeature: true, merge: true, signal: this.signal }
    for await (const { refused } of this.peer.cluster.pinMany(requests, options)) {
      for (const { request, code, reason } of refused) {
        this.skip(request.cid, REASONS.get(code) ?? reason)
        all.push(request)
      }
    }
    return all
  }

  /** Stores a CAR file without roots. See `AddOptions.isForeign`. */
  async store(
    content: Parameters<Destination['store']>[0],
    given: Pick<ImportOptions, 'expectedBytes' | 'sizing' | 'isForeign' | 'onPartLease' | 'pin'>,
  ): Promise<void> {
    const { peer, signal } = this
    const options = { ...given, format: 'car', signal } as const
    await Array.fromAsync(peer.cluster.createImportStream([{ path: '', content }], options))
  }

  async usage(): Promise<OwnerUsage> {
    await using view = await this.peer.consensus.state({ signal: this.signal })
    return await view.usage(this.owner)
  }

  /**
   * Compares the records of the source with the accepted records. Writes nothing.
   *
   * @returns the next value of `Seen.records`.
   * @throws {SourceError} when a record is older than the accepted record of its key.
   */
  checkRecords(records: readonly NameRecord[], hasSameValue: boolean): Seen['records'] {
    const newest = records.map(({ name, sequence, expiresMs }) => {
      const found = { name, sequence: String(sequence), expiresMs }
      const known = this.#seen.records.find((each) => each.name === name)
      if (known === undefined || sequence > BigInt(known.sequence)) return found

      if (sequence < BigInt(known.sequence) || (expiresMs < known.expiresMs && !hasSameValue)) {
        throw new SourceError(
          `the record of ${name} with the sequence number ${sequence} is older than the last one (${known.sequence}); to accept it, unfollow and follow again`,
        )
      }

      // Kubo renews a record without a new sequence number.
      return expiresMs > known.expiresMs ? found : known
    })

    const others = this.#seen.records.filter((known) => !records.some(({ name }) => name === known.name))
    return [...newest, ...others].slice(0, FOLLOW_LIMITS.maxRecords)
  }

  /** Notes that the source went back if its history has changed. Call this before the source can replace a pin. */
  async seeHistory(history: string = NO_HISTORY): Promise<void> {
    const isOther = this.#seen.history !== NO_HISTORY && history !== this.#seen.history
    await this.see({ history, mayHaveLostContent: this.#seen.mayHaveLostContent || isOther })
  }

  /** Commits what the poll has learned about the source. Writes nothing if nothing is new. */
  async see(news: Partial<Seen>): Promise<void> {
    const seen = { ...this.#seen, ...news }
    if (JSON.stringify(seen) === JSON.stringify(this.#seen)) return

    await this.write({ kind: 'see', name: this.follow.name, revision: this.follow.revision, seen })
    this.#seen = seen
  }

  async write(change: FollowChange): Promise<void> {
    const { outcome } = await this.peer.consensus.logChange(FOLLOW_EXTENSION, change, { signal: this.signal })
    if (outcome.kind === 'refused') throw new RefusedError(outcome.reason)
  }
}

/** The part of a `Poll` that is needed to read and delete rows. It also exists after a follow has ended. */
export interface RowScope extends AbortOptions {
  readonly peer: Pick<PeerParts, 'consensus'>
  readonly follow: Pick<StoredFollow, 'name'>
}

/** The rows of one follow, by their ids. */
export async function readRows<Value>(
  { peer, follow, signal }: RowScope,
  table: Table<Value>,
): Promise<Map<string, Value>> {
  const prefix = rowKey(follow.name, '')
  const found = new Map<string, Value>()
  let cursor: string | undefined

  do {
    const page = await peer.consensus.range(table, { prefix, cursor, limit: PAGE_ROWS, signal })
    for (const { key, value } of page.rows) found.set(key.slice(prefix.length), value)
    cursor = page.cursor
  } while (cursor !== undefined)

  return found
}

/** Deletes rows of `PROOFS` or `UNLISTED`. */
export async function forgetRows({ peer, follow, signal }: RowScope, all: Iterable<string>): Promise<void> {
  for await (const ids of inBatches(all, FOLLOW_LIMITS.maxIdsPerCommand)) {
    await peer.consensus.logChange(FOLLOW_EXTENSION, { kind: 'forget', name: follow.name, ids }, { signal })
  }
}

/**
 * Returns the request to write for a listed pin, or an empty list. A present request changes only if it has become
 * recursive or private, or needs a new origin.
 */
export function findChange(
  listed: PinRequest,
  record: PinRecord | undefined,
  isLacking: boolean,
): readonly PinRequest[] {
  const present = findPresent(listed, record)
  if (present === undefined) return [listed]

  const mode = listed.mode === 'recursive' ? listed.mode : present.mode
  const visibility = listed.visibility ?? present.visibility
  const isSame = mode === present.mode && visibility === present.visibility
  const needsOrigin = isLacking && listed.origins.some((origin) => !present.origins.includes(origin))
  return isSame && !needsOrigin ? [] : [{ ...present, mode, visibility, origins: listed.origins }]
}

/** Returns the request that an earlier poll has recorded for a listed pin, if there is one. */
export function findPresent(listed: PinRequest, record: PinRecord | undefined): StoredRequest | undefined {
  return record?.requests.find(
    ({ owner, name, createdMs }) =>
      owner === listed.owner && name === listed.name && createdMs === (versionDate(listed) ?? createdMs),
  )
}

/**
 * Returns the date of a version, which tells it from other versions with the same CID. Other pins have no stable date:
 * other programs change it at each write.
 */
export function versionDate({ version, createdMs }: PinRequest): number | undefined {
  return version ? createdMs : undefined
}
