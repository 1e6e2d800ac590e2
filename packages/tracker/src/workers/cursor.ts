/**
 * Turns the changes of the feed into events, and knows which changes the rows still lack.
 *
 * Invariant: if a pin is allocated to this peer, is not `isNew` and has no row, then its copy is complete. This does
 * not hold while the feed lists a state that has replaced another one.
 */
import { ChangeFeed } from '@pinset/consensus/internal'
import {
  type IpfsCopy,
  NEVER_CHECKED_MS,
  type Pin,
  PIN_STATUSES,
  type PinChange,
  type PinRecord,
} from '@pinset/interface'
import { allocationsOf, cidKey, isShard, shardsOf } from '@pinset/model'
import { Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import type { TrackerContext } from '../context.ts'
import { desiredOf, isComplete, type KnownCopy, NO_COPY } from '../machine/copy-row.ts'
import type { CopyEvent } from '../machine/transitions.ts'
import { askForCopies, BATCH_ROWS, type Jobs } from './jobs.ts'

interface CursorContext extends Pick<
  TrackerContext,
  'consensus' | 'ipfs' | 'logger' | 'pace' | 'reporter' | 'settings' | 'store' | 'wake' | 'watch'
> {
  readonly jobs: Jobs
  /** Whether this CID is the root of an upload to this peer. */
  readonly isUploaded: (cid: CID) => boolean
  /** Called with the number of changes that the store has received. */
  readonly onChanges: (count: number) => void
  /** Called for each change of a private pin, also if its row stays as it is. */
  readonly onPrivate: (cid: CID) => void
  /** Called at a reset of the feed. Then only the IPFS node knows which of its pins were removed. */
  readonly onReset: () => void
}

/** The changes after one revision, up to another one. */
interface Missed {
  readonly after: number
  readonly upTo: number
  /** Even a pin with an old revision may be new, as after a snapshot or a rollback. */
  readonly isReplaced: boolean
}

/**
 * With more changes that wait for the store, the cursor drops the next ones, and reads them again later. Each change
 * costs several kB until its row is written.
 */
const MAX_PENDING = 16_384
const REPORTED: CopyEvent = { kind: 'woken', reason: 'report' }

export class Cursor {
  readonly #context: CursorContext
  readonly #feed: ChangeFeed
  readonly #reader: Worker
  readonly #saver: Worker
  /** The rows have the changes up to this revision, except those in `#missed`. */
  #revision = 0
  #missed: Missed | undefined
  /** The feed has been reset, so rows may belong to pins that were removed or moved. */
  #hasOldRows = false
  /** Pins of a replaced state whose revisions are old. Only the node knows whether they are new. */
  #doubtful: PinRecord[] = []
  #appliedAtStart = 0
  /** The keys of `UnappliedEntries.pins`. Before a crash, this peer may have stored their content for other peers. */
  #unapplied = new Set<string>()

  constructor(context: CursorContext) {
    const { consensus, logger, pace, store } = context
    this.#context = context
    this.#feed = new ChangeFeed(consensus, {
      onChanges: (changes, source) => this.#receive(changes, source),
      onReset: (reset) => this.#reset(reset),
    })
    this.#reader = new Worker({ task: 'read missed changes of the pinset', logger }, (signal) =>
      this.#readMissed(signal),
    )
    this.#saver = new Worker({ task: 'store the cursor', logger, minPauseMs: pace.batchDelayMs }, () =>
      store.saveCursor().then(() => Infinity),
    )
  }

  async start(): Promise<void> {
    const { consensus, store } = this.#context
    const unapplied = await consensus.unapplied()
    const pins = unapplied.pins()?.map(({ cid }) => cid)
    this.#unapplied = new Set(pins?.map(cidKey))

    // After a crash, the table may have these changes although the pinset lacks them. So a missing row proves nothing.
    const wanted = { ...NO_COPY, desired: 'pin' } as const
    const event = { kind: 'changed', wanted, absence: 'unknown' } as const
    await store.send([...(pins ?? []), ...unapplied.unpins()].map((cid) => ({ cid, event })))

    this.#appliedAtStart = consensus.position().revision
    this.#revision = Math.min(store.cursor.revision, this.#appliedAtStart)
    // If the table is ahead of the log, somebody may have put an older state back.
    const isAhead = store.cursor.revision > Math.max(this.#appliedAtStart, unapplied.lastIndex)
    this.#seek(isAhead || pins === undefined ? undefined : store.cursor.history)
    await Promise.all([this.#reader.start(), this.#saver.start()])
  }

  async stop(): Promise<void> {
    this.#feed.close()
    await Promise.all([this.#reader.stop(), this.#saver.stop()])
  }

  /** Call this after each change of the rows. */
  wake(): void {
    this.#saver.wake()
    if (this.isBehind) this.#reader.wake()
  }

  /** The rows lack missed changes. */
  get isBehind(): boolean {
    return this.#missed !== undefined
  }

  /** Whether the rows may lack the last change of this pin. Ask before you read its row. */
  isNew(record: PinRecord): boolean {
    return this.#isMissed(record) || record.modifiedIndex > this.#revision
  }

  /**
   * The row or the complete copy of each CID, in order, with all changes of the pinset that have come so far.
   *
   * @param records - of these CIDs, from the pinset.
   */
  async findCopies(
    cids: readonly CID[],
    records: readonly (PinRecord | undefined)[],
  ): Promise<readonly (KnownCopy | undefined)[]> {
    const { store } = this.#context
    const isReplaced = this.#missed?.isReplaced === true
    const followed = records.map((record) => (this.#isFollowed(record) && !this.isNew(record) ? record.pin : undefined))
    const rows = await store.find(cids)
    // A store that has failed may lack any row.
    if (store.failure !== null) return rows

    const rowless = followed.flatMap((pin, at) => (rows[at] === undefined ? (pin ?? []) : []))
    const complete = new Set(isReplaced ? await this.#confirm(rowless) : rowless)
    return followed.map((pin, at) => (pin && complete.has(pin) ? { ...NO_COPY, mode: pin.mode } : rows[at]))
  }

  #isMissed({ modifiedIndex }: PinRecord): boolean {
    return this.#missed !== undefined && modifiedIndex > this.#missed.after && modifiedIndex <= this.#missed.upTo
  }

  /** Whether the pin is allocated to this peer, and its last change was not missed. */
  #isFollowed(record: PinRecord | undefined): record is PinRecord {
    return record !== undefined && !this.#isMissed(record) && this.#context.settings.isAllocatedHere(record.pin)
  }

  /** Those of the pins of which the node has verified copies. None if the node does not respond. */
  async #confirm(pins: readonly Pin[]): Promise<readonly Pin[]> {
    const copies = await askForCopies(this.#context, pins)
    return [...copies].flatMap(([pin, copy]) => (isVerified(copy) ? pin : []))
  }

  /** Lets the feed repeat the changes that the rows lack. */
  #seek(history: string | undefined): void {
    const { after } = this.#miss({ isReplaced: false })
    this.#feed.seek(history === undefined ? undefined : { history, revision: after })
  }

  #miss({ isReplaced }: Pick<Missed, 'isReplaced'>): Missed {
    const { revision } = this.#context.consensus.position()
    const earlier = this.#missed
    this.#missed = {
      after: earlier?.after ?? this.#revision,
      upTo: revision,
      isReplaced: isReplaced || earlier?.isReplaced === true,
    }
    this.#revision = Math.min(this.#revision, revision)
    this.#reader.wake()
    return this.#missed
  }

  #receive(changes: readonly PinChange[], source: 'live' | 'log' | 'pinset'): void {
    const { consensus, onChanges, onPrivate, pace, store } = this.#context
    if (store.pending + changes.length > MAX_PENDING) return this.#seek(store.cursor.history)

    for (const change of changes) {
      if (change.record?.pin.visibility === 'private') onPrivate(change.cid)
      store.receive(change, source === 'live' ? this.#liveToEvent(change) : this.#missedToEvent(change, source))
    }
    if (source === 'live') {
      this.#revision = consensus.position().revision
      this.#advance()

      const requests = changes.filter(({ isReport }) => isReport !== true).length
      if (requests > 0) pace.count(requests)
    }

    if (changes.length === 0) return
    onChanges(changes.length)
    this.#saver.wake()
  }

  #reset({ isReplaced }: Pick<Missed, 'isReplaced'>): void {
    const { onReset, store } = this.#context
    if (isReplaced) {
      this.#miss({ isReplaced })
      // A restart must not end the listing.
      store.cursor = { revision: store.cursor.revision }
    }

    this.#hasOldRows = true
    this.#doubtful = []
    void store.forgetChanges()
    void store.saveCursor()
    onReset()
  }

  #advance(): void {
    const { jobs, store } = this.#context
    const { position } = this.#feed
    if (position === undefined || this.isBehind) return

    // After a power cut, the table may be ahead of the pinset. The reconciler needs to know that.
    const isAhead = position.history === store.cursor.history && store.cursor.revision > position.revision
    if (!isAhead || jobs.hasCaughtUp) store.cursor = position
  }

  #liveToEvent({ cid, record, before, isUpload = false, isReport }: PinChange): CopyEvent | undefined {
    const { jobs, reporter } = this.#context
    if (record !== undefined && isReport === true) return reporter.isNeeded(record) ? undefined : REPORTED

    const wanted = jobs.want(record)
    if (wanted.desired === 'hand-over' && !this.#mayStore(cid, record, before?.pin)) return undefined

    // A peer that catches up sees old pins as new ones.
    const firstAbsence = jobs.hasCaughtUp && !isUpload ? 'new' : 'unknown'
    const absence = before === undefined || isUpload ? firstAbsence : undefined
    const completeMode = this.#missed?.isReplaced !== true && this.#isFollowed(before) ? before.pin.mode : undefined
    return { kind: 'changed', wanted, isUrgent: isUpload, absence, completeMode }
  }

  /** Whether the node may store blocks of a pin that is allocated to other peers. */
  #mayStore(cid: CID, record: PinRecord | undefined, before: Pin | undefined): boolean {
    const { isUploaded, jobs, settings } = this.#context
    if (isUploaded(cid) || (!jobs.hasCaughtUp && this.#unapplied.has(cidKey(cid)))) return true
    if (record === undefined || before === undefined) return false

    // Each peer has the first block of a shard. A hand-over of this block would make the holders hash the whole shard.
    if (isShard(record) && !settings.isAllocatedHere(before)) return false

    const { pin } = record
    return (
      before.placement.kind !== pin.placement.kind ||
      allocationsOf(before).join() !== allocationsOf(pin).join() ||
      shardsOf(before)?.length !== shardsOf(pin)?.length
    )
  }

  #missedToEvent({ record }: PinChange, source: 'log' | 'pinset'): CopyEvent | undefined {
    const { jobs } = this.#context
    const event = jobs.begin(record, { absence: 'unknown' })
    if (record === undefined) return event
    // A report leaves the revision of a pin as it is, and causes no work.
    if (source === 'log') return record.modifiedIndex > (this.#missed?.after ?? 0) ? event : undefined

    const isAllocated = event.wanted.desired === 'pin'
    // A crash may have lost the row of content that was uploaded here, but is allocated to other peers.
    if (this.#isMissed(record)) return isAllocated || record.modifiedIndex <= this.#appliedAtStart ? event : undefined

    if (isAllocated && this.#missed?.isReplaced === true) this.#doubtful.push(record)
    return undefined
  }

  /** Does one step towards the present pinset. */
  async #readMissed(signal: AbortSignal): Promise<number> {
    const { store } = this.#context
    if (this.#missed === undefined) return Infinity

    if (this.#hasOldRows) {
      await this.#correctOldRows(signal)
    } else if (this.#doubtful.length > 0) {
      await this.#checkDoubtful(signal)
    } else if (this.#feed.isBehind) {
      const waitMs = await store.admitPage()
      if (waitMs > 0) return waitMs
      await this.#feed.readMissed(signal)
    } else {
      this.#revision = Math.max(this.#revision, this.#missed.upTo)
      this.#missed = undefined
      this.#advance()
      this.#context.wake()
    }
    return 0
  }

  /** Finds the rows of pins that were removed or moved. */
  async #correctOldRows(signal: AbortSignal): Promise<void> {
    const { consensus, jobs, store } = this.#context
    const missed = this.#missed

    for await (const page of store.pages(new Set(PIN_STATUSES), BATCH_ROWS)) {
      const { records } = await consensus.find(
        page.map(({ cid }) => cid),
        { signal },
      )
      const events = page.map(({ cid, row }, at) => ({ cid, event: jobs.begin(records[at]), readRow: row }))
      await store.send(events.filter(({ event, readRow }) => event.wanted.desired !== desiredOf(readRow)))
    }
    if (missed === this.#missed) this.#hasOldRows = false
  }

  /** @throws when the node fails. Its silence must not turn old copies into pins that this peer has never had. */
  async #checkDoubtful(signal: AbortSignal): Promise<void> {
    const { ipfs, jobs, store } = this.#context
    const doubtful = this.#doubtful
    const records = doubtful.slice(0, BATCH_ROWS)
    const pins = records.map(({ pin }) => pin)
    const rows = await store.find(pins.map(({ cid }) => cid))

    const rowless = pins.filter((_, at) => rows[at] === undefined)
    const copies = (await ipfs.copies(rowless, { signal })).values()
    const lacking = records.filter(
      ({ pin }, at) => !(rows[at] ? matchesPin(rows[at], pin) : isVerified(copies.next().value)),
    )

    await store.send(
      lacking.map((record) => ({ cid: record.pin.cid, event: jobs.begin(record, { absence: 'unknown' }) })),
    )
    doubtful.splice(0, records.length)
  }
}

/** Whether the peer fetches the pin, or has the copy that the pin needs. */
function matchesPin(row: KnownCopy, { mode }: Pin): boolean {
  return desiredOf(row) === 'pin' && (!isComplete(row) || row.mode === mode)
}

function isVerified(copy: IpfsCopy | undefined): boolean {
  return copy?.state === 'complete' && copy.checkedMs > NEVER_CHECKED_MS
}
