/**
 * Follows the pinset, and begins the work for each pin that has changed.
 *
 * Changes come as events. After a crash or too many events, the cursor reads them from the log. If the log lacks them,
 * as after a snapshot, it searches the whole pinset.
 *
 * Invariant: if a pin is allocated to this peer, is not `isNew` and has no row, then its copy is complete. This does
 * not hold while the cursor searches a state that has replaced another one.
 */
import { pinsetPages } from '@pinset/consensus/internal'
import type { ConsensusEvents, Pin, PinMode, PinRecord, PinsetChange } from '@pinset/interface'
import { Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { splitList } from '../rpc/methods.ts'
import { finishedRow, type Row } from './copy-row.ts'
import { type KeyedWork, type NewWork, rowKey } from './copy-table.ts'
import { askForCopies, BATCH_ROWS, beganIn, type JobContext } from './jobs.ts'
import { NewPins } from './new-pins.ts'

/** For the parts that read the rows of all pins. */
export interface RowContext extends JobContext {
  readonly cursor: Cursor
}

interface CursorContext extends JobContext {
  /** Whether this CID is the root of an upload to this peer. */
  readonly isUploaded: (cid: CID) => boolean
  /** Called if the log lacks changes. Then only the IPFS node knows which of its pins were removed. */
  readonly onGap: () => void
}

/** The changes after one revision, up to another one. */
interface Missed {
  readonly after: number
  readonly upTo: number
  /** Even a pin with an old revision may be new, as after a snapshot, a rollback, or damage to the log. */
  readonly isReplaced: boolean
}

/** With more changed pins that wait for the table, the cursor skips an event, and searches for it later. */
const MAX_WAITING_PINS = 100_000

export class Cursor {
  readonly newPins: NewPins
  readonly #context: CursorContext
  readonly #worker: Worker
  readonly #unsubscribe: (() => void)[] = []
  /** The rows have the changes up to this revision, except those in `#missed`. */
  #revision = 0
  #missed: Missed | null = null
  #appliedAtStart = 0
  /** The keys of `UnappliedEntries.pins`. Before a crash, this peer may have stored their content for other peers. */
  #unapplied = new Set<string>()

  constructor(context: CursorContext) {
    this.#context = context
    const { logger, pace, wake } = context
    this.newPins = new NewPins(context, () => {
      this.#worker.wake()
      wake()
    })
    this.#worker = new Worker({ task: 'follow the pinset', logger, minRestMs: pace.gatherMs }, async (signal) => {
      await this.#save()
      return await this.#findMissed(signal)
    })
  }

  async start(): Promise<void> {
    const { consensus, table } = this.#context
    const unapplied = await consensus.unapplied()
    this.#unapplied = new Set(unapplied.pins()?.map(({ cid }) => rowKey(cid)))

    // After a crash, the table may have these changes although the pinset lacks them. So a missing row proves nothing.
    for (const key of [...this.#unapplied, ...unapplied.unpins().map(rowKey)]) {
      this.#add({ cid: key, queue: 'new', search: 'unknown' })
    }

    this.#unsubscribe.push(
      consensus.events.on('pin:apply', (event) => this.#receive(event)),
      consensus.events.on('snapshot:install', ({ revision }) => this.#miss(revision, { isReplaced: true })),
    )

    const { history, revision } = consensus.position()
    this.#appliedAtStart = revision
    this.#revision = Math.min(table.revision, revision)
    // If the table is ahead of the log, somebody may have put an older state back.
    const isAhead = table.revision > Math.max(revision, unapplied.lastIndex)
    const areChangesUnknown = unapplied.pins() === null
    this.#miss(Infinity, { isReplaced: isAhead || areChangesUnknown || history !== table.notes.history })
    await this.#worker.start()
  }

  async stop(): Promise<void> {
    if (this.#unsubscribe.length === 0) return
    for (const unsubscribe of this.#unsubscribe.splice(0)) unsubscribe()

    // The newest entries may have changed no pin.
    this.#advance(this.#context.consensus.position().revision)
    this.moveNewPins()
    await Promise.all([this.#save(), this.#worker.stop()])
  }

  /** The cursor has missed changes, and still searches for them. */
  get isBehind(): boolean {
    return this.#missed !== null
  }

  /** Whether the rows may lack the last change of this pin. Ask before you read its row. */
  isNew(record: PinRecord): boolean {
    return this.#isMissed(record) || record.modifiedIndex > this.#revision
  }

  /**
   * The row of each CID, in order, with all changes of the pinset that have come so far. It includes the rows of new
   * pins, and a finished row for a complete copy that the table does not list.
   *
   * @param records - of these CIDs, from the pinset.
   */
  async findRows(
    cids: readonly CID[],
    records: readonly (PinRecord | undefined)[],
  ): Promise<readonly (Row | undefined)[]> {
    const { table } = this.#context
    const isReplaced = this.#missed?.isReplaced === true
    const inMemory = cids.map((cid) => this.newPins.find(rowKey(cid)))
    const followed = records.map((record) => (this.#isFollowed(record) && !this.isNew(record) ? record.pin : undefined))
    const rows = (await table.find(cids)).map((row, at) => inMemory[at] ?? row)
    // A table that has failed may lack any row.
    if (table.failure !== null) return rows

    const rowless = followed.flatMap((pin, at) => (rows[at] === undefined ? (pin ?? []) : []))
    const complete = new Set(isReplaced ? await this.#confirm(rowless) : rowless)
    return followed.map((pin, at) =>
      pin && complete.has(pin) ? finishedRow(pin.cid, rowKey(pin.cid), pin.mode) : rows[at],
    )
  }

  /** Moves all new pins to the table. */
  moveNewPins(): void {
    for (const work of this.newPins.removeAll()) this.#add(work)
    this.#worker.wake()
  }

  #advance(revision: number): void {
    this.#revision = Math.max(this.#revision, revision)
  }

  /** Writes the gathered work, and the revision from which a start continues. */
  async #save(): Promise<void> {
    const { jobs, table } = this.#context
    const written = Math.min(this.#missed?.after ?? this.#revision, this.newPins.settledRevision)
    // After a power cut, the table may be ahead of the pinset. The reconciler needs to know that.
    await table.flush(Math.max(written, jobs.hasCaughtUp ? 0 : table.revision))
  }

  #isMissed({ modifiedIndex }: PinRecord): boolean {
    return this.#missed !== null && modifiedIndex > this.#missed.after && modifiedIndex <= this.#missed.upTo
  }

  /** Whether the pin is allocated to this peer, and its last change was not missed. */
  #isFollowed(record: PinRecord | undefined): record is PinRecord {
    return record !== undefined && !this.#isMissed(record) && this.#context.settings.isAllocatedHere(record.pin)
  }

  /** Those of the pins that are complete by the index of the node. None if the node does not respond. */
  async #confirm(pins: readonly Pin[]): Promise<readonly Pin[]> {
    const copies = this.#context.ipfs.policy.isStorageCheap ? await askForCopies(this.#context, pins) : undefined
    return pins.filter((pin) => copies?.get(pin)?.state === 'complete')
  }

  /** See `NewWork.completeMode`, and the invariant. */
  #completeModeOf(before: PinRecord | undefined): PinMode | undefined {
    return this.#missed?.isReplaced !== true && this.#isFollowed(before) ? before.pin.mode : undefined
  }

  /** Runs on Raft's thread for each batch. */
  #receive({ changes, revision }: ConsensusEvents['pin:apply']): void {
    const { pace, table } = this.#context
    pace.count(changes.length)
    if (table.gathered.size + changes.length > MAX_WAITING_PINS) return this.#miss(revision)

    for (const change of changes) this.#collect(change)
    this.#advance(revision)
    this.#worker.wake()
  }

  #collect(change: PinsetChange): void {
    const { isUploaded, jobs, table } = this.#context
    const key = rowKey(change.kind === 'pin' ? change.pin.cid : change.cid)
    for (const work of this.newPins.remove(key)) this.#add(work)

    const earlier = table.gathered.get(key)
    const completeMode = earlier === undefined ? this.#completeModeOf(change.before) : earlier.completeMode
    if (change.kind !== 'pin') return this.#add({ cid: key, queue: 'unpin', completeMode })

    const { pin, requests = [], revision, before, holder, isNew, isUpload = false } = change
    if (!this.#context.settings.isAllocatedHere(pin)) {
      const wasMoved =
        before !== undefined &&
        (before.pin.allocations.join() !== pin.allocations.join() || before.pin.shards?.length !== pin.shards?.length)
      const mayBeStored = wasMoved || isUploaded(pin.cid) || (!jobs.hasCaughtUp && this.#unapplied.has(key))
      if (mayBeStored) this.#add({ cid: key, queue: 'hand-over', completeMode })
      return
    }

    let search = earlier === undefined || earlier.queue === 'new' ? earlier?.search : 'unknown'
    // A peer that catches up sees old pins as new ones.
    if (isNew || isUpload) search = jobs.hasCaughtUp && !isUpload ? 'new' : 'unknown'
    const isUrgent = isUpload || earlier?.isUrgent
    const work = { cid: key, queue: 'new', pinBytes: pin.bytes, search, isUrgent, completeMode } as const

    const isFirstWork = isNew && earlier === undefined
    if (!isFirstWork || !this.newPins.add(work, { pin, requests, modifiedIndex: revision }, holder)) this.#add(work)
  }

  #add(work: KeyedWork): void {
    this.#context.table.gathered.set(work.cid, work)
  }

  /**
   * Drops the new pins, and searches for the changes that the table lacks.
   *
   * @param upTo - the last missed revision. Infinity: the revision of the pinset when the search begins.
   */
  #miss(upTo: number, { isReplaced = false } = {}): void {
    const earlier = this.#missed
    this.#missed = {
      after: Math.min(earlier?.after ?? this.#revision, this.#context.table.revision, this.newPins.settledRevision),
      upTo: Math.max(upTo, earlier?.upTo ?? 0),
      isReplaced: isReplaced || earlier?.isReplaced === true,
    }
    this.#revision = Math.min(this.#revision, upTo)
    // A restart must not end the search.
    if (isReplaced) void this.#context.table.note({ history: undefined })

    this.newPins.removeAll()
    this.#worker.wake()
  }

  async #findMissed(signal: AbortSignal): Promise<number> {
    const { consensus, table } = this.#context
    const asked = this.#missed
    if (asked === null) return Infinity
    const { revision } = await consensus.find([], { signal })
    const { history } = consensus.position()
    // More changes may be missed at any time.
    if (this.#missed !== asked) return 0

    const missed = { ...asked, upTo: Math.min(asked.upTo, revision) }
    this.#missed = missed
    if (missed.upTo > missed.after || missed.isReplaced) await this.#findChanges(missed, history, signal)
    if (this.#missed !== missed) return 0

    this.#missed = null
    // The old revision may belong to another history.
    if (missed.isReplaced) table.revision = 0
    this.#advance(missed.upTo)
    await Promise.all([this.#save(), table.note({ history })])
    return Infinity
  }

  async #findChanges(missed: Missed, history: string, signal: AbortSignal): Promise<void> {
    const { consensus, onGap } = this.#context
    const changed = missed.isReplaced
      ? null
      : await consensus.changedPins({ history, revision: missed.after }, { signal })

    if (changed === null) {
      onGap()
      await this.#findChangedPins(signal)
      await this.#findMisplacedRows(signal)
    } else {
      for (const cids of splitList(changed, BATCH_ROWS)) await this.#beginChanged(cids, missed, signal)
    }
  }

  async #beginChanged(cids: readonly CID[], { after }: Missed, signal: AbortSignal): Promise<void> {
    const { consensus, jobs, table } = this.#context
    const { records } = await consensus.find(cids, { signal })

    const works = cids.flatMap((cid, at): NewWork | [] => {
      const record = records[at]
      // If only the size of a pin was recorded, there is no work.
      if (record !== undefined && record.modifiedIndex <= after) return []
      return { cid, queue: jobs.firstQueue(record), pinBytes: record?.pin.bytes, search: 'unknown' }
    })
    await table.begin(works)
  }

  async #findChangedPins(signal: AbortSignal): Promise<void> {
    const { consensus, jobs, table } = this.#context
    for await (const { records } of pinsetPages(consensus, { pagePins: BATCH_ROWS, pagesPerView: 4, signal })) {
      const rows = await this.findRows(
        records.map(({ pin }) => pin.cid),
        records,
      )
      const works = records.flatMap((record, at): NewWork | [] => {
        const { pin, modifiedIndex } = record
        const queue = jobs.firstQueue(record)
        const work = { cid: pin.cid, queue, pinBytes: pin.bytes, search: 'unknown' } as const

        // A crash may have lost the row of content that was uploaded here, but is allocated to other peers.
        if (queue !== 'new') return this.#isMissed(record) && modifiedIndex <= this.#appliedAtStart ? work : []
        return this.#isMissed(record) || !matchesPin(rows[at], pin) ? work : []
      })
      await table.begin(works)
    }
  }

  /** Finds the rows of pins that were removed, or moved to other peers. */
  async #findMisplacedRows(signal: AbortSignal): Promise<void> {
    const { consensus, jobs, table } = this.#context
    for await (const rows of table.pages()) {
      const { records } = await consensus.find(
        rows.map(({ cid }) => cid),
        { signal },
      )
      const works = rows.map(({ cid }, at) => ({ cid, queue: jobs.firstQueue(records[at]) }))
      await table.begin(works.filter(({ queue }, at) => queue !== beganIn(rows[at] ?? { queue })))
    }
  }
}

/** Whether the row fetches the pin, or has the copy that the pin needs. */
function matchesPin(row: Row | undefined, { mode }: Pin): boolean {
  return row !== undefined && beganIn(row) === 'new' && (row.status !== 'pinned' || row.mode === mode)
}
