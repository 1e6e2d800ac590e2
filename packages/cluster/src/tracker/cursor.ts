/**
 * Follows the pinset, and begins the work for each pin that has changed.
 *
 * Changes come as events. After a crash, a snapshot or too many events, the cursor searches the pinset for them.
 */
import { pinsetPages } from '@pinset/consensus/internal'
import type { ConsensusEvents, PinRecord, PinsetChange } from '@pinset/interface'
import { Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { type NewWork, rowKey } from './copy-table.ts'
import { BATCH_ROWS, beganIn, type JobContext } from './jobs.ts'

interface CursorContext extends JobContext {
  /** Whether this CID is the root of an upload to this peer. */
  readonly isUploaded: (cid: CID) => boolean
}

/** With more changed pins that wait for the table, the cursor drops them, and searches the pinset later. */
const MAX_WAITING_PINS = 100_000

export class Cursor {
  readonly #context: CursorContext
  readonly #writer: Worker
  readonly #searcher: Worker
  readonly #unsubscribe: (() => void)[] = []
  /**
   * The work that the table lacks, by its key. It holds no pins or CIDs, because they are dear for the garbage
   * collector.
   */
  #works = new Map<string, NewWork>()
  /** The revision of the last event in `#works`. */
  #receivedRevision = 0
  /** False if `#works` has only new pins of unknown size. They count as queued also without a row. */
  #changesCounts = false
  /** The table has the changes up to this revision, except those in `#missed`. */
  #revision = 0
  #missed: { readonly after: number; readonly upTo: number } | null = null
  #appliedAtStart = 0
  /** The keys of `UnappliedEntries.pins`. Before a crash, this peer may have stored their content for other peers. */
  #unapplied = new Set<string>()

  constructor(context: CursorContext) {
    this.#context = context
    const { logger, pace } = context
    this.#writer = new Worker({ task: 'follow the pinset', logger, minRestMs: pace.gatherMs }, async () => {
      await this.flush()
      return Infinity
    })
    this.#searcher = new Worker({ task: 'search the pinset for changes', logger }, (signal) => this.#findMissed(signal))
  }

  async start(): Promise<void> {
    const { consensus, table } = this.#context
    this.#unapplied = new Set((await consensus.unapplied()).pins()?.map(({ cid }) => rowKey(cid)))
    this.#unsubscribe.push(
      consensus.events.on('pin:apply', (event) => this.#receive(event)),
      consensus.events.on('snapshot:install', ({ revision }) => this.#miss(revision)),
    )
    this.#appliedAtStart = consensus.status().appliedIndex
    this.#revision = Math.min(table.revision, this.#appliedAtStart)
    this.#miss(Infinity)
    await Promise.all([this.#writer.start(), this.#searcher.start()])
  }

  async stop(): Promise<void> {
    if (this.#unsubscribe.length === 0) return
    for (const unsubscribe of this.#unsubscribe.splice(0)) unsubscribe()
    // The newest entries may have changed no pin.
    const written = this.flush(this.#context.consensus.status().appliedIndex)
    await Promise.all([written, this.#writer.stop(), this.#searcher.stop()])
  }

  /** The cursor has missed changes, and still searches for them. */
  get isBehind(): boolean {
    return this.#missed !== null
  }

  /** Whether the table may lack the last change of this pin. Ask before you read its row. */
  isNew({ modifiedIndex }: PinRecord): boolean {
    const { after = 0, upTo = 0 } = this.#missed ?? {}
    const isMissed = modifiedIndex > after && modifiedIndex <= upTo
    return isMissed || modifiedIndex > this.#revision
  }

  /**
   * Writes the changes of all events. Every later request to the table sees them, also without waiting for this call.
   */
  async flush(revision = this.#receivedRevision): Promise<void> {
    const { jobs, table } = this.#context
    const works = this.#takeWorks()
    this.#revision = Math.max(this.#revision, revision)
    // After a power cut, the table may be ahead of the pinset. The reconciler needs to know that.
    const known = Math.max(this.#missed?.after ?? this.#revision, jobs.hasCaughtUp ? 0 : table.revision)
    await table.begin(works, known)
  }

  /** Like `flush`, for a caller that needs only the counts of the table. Members ask for them also during a stream. */
  flushForCounts(): void {
    if (this.#changesCounts) void this.flush()
  }

  /** Runs on Raft's thread for each batch. */
  #receive({ changes, revision }: ConsensusEvents['pin:apply']): void {
    this.#context.pace.count(changes.length)
    for (const change of changes) this.#collect(change)
    this.#receivedRevision = revision
    if (this.#works.size > MAX_WAITING_PINS) this.#miss(revision)
    this.#writer.wake()
  }

  #collect(change: PinsetChange): void {
    const { isUploaded, jobs } = this.#context
    const key = rowKey(change.kind === 'pin' ? change.pin.cid : change.cid)
    if (change.kind !== 'pin') return this.#add({ cid: key, queue: 'unpin' })
    const { pin, before, isNew, isUpload = false } = change
    if (!this.#context.settings.isAllocatedHere(pin)) {
      const wasMoved = before !== undefined && before.pin.allocations.join() !== pin.allocations.join()
      const mayBeStored = wasMoved || isUploaded(pin.cid) || (!jobs.hasCaughtUp && this.#unapplied.has(key))
      if (mayBeStored) this.#add({ cid: key, queue: 'hand-over' })
      return
    }
    const earlier = isNew ? undefined : this.#works.get(key)
    let search = earlier === undefined || earlier.queue === 'new' ? earlier?.search : 'unknown'
    // A peer that catches up sees old pins as new ones.
    if (isNew || isUpload) search = jobs.hasCaughtUp && !isUpload ? 'new' : 'unknown'
    const isUrgent = isUpload || earlier?.isUrgent
    this.#add({ cid: key, queue: 'new', pinBytes: pin.bytes, search, isUrgent })
  }

  #add(work: NewWork & { readonly cid: string }): void {
    this.#works.set(work.cid, work)
    this.#changesCounts ||= work.search !== 'new' || work.pinBytes !== undefined
  }

  #takeWorks(): readonly NewWork[] {
    const works = [...this.#works.values()]
    this.#works = new Map()
    this.#receivedRevision = 0
    this.#changesCounts = false
    return works
  }

  /**
   * Searches for the changes after `#revision`.
   *
   * @param upTo - Infinity if the pinset has to tell the end.
   */
  #miss(upTo: number): void {
    this.#missed = { after: this.#missed?.after ?? this.#revision, upTo: Math.max(upTo, this.#missed?.upTo ?? 0) }
    this.#takeWorks()
    this.#searcher.wake()
  }

  async #findMissed(signal: AbortSignal): Promise<number> {
    const { consensus } = this.#context
    const asked = this.#missed
    if (asked === null) return Infinity
    const { revision } = await consensus.find([], { signal })
    // More changes may be missed at any time.
    if (this.#missed !== asked) return 0
    const missed = { after: asked.after, upTo: Math.min(asked.upTo, revision) }
    this.#missed = missed
    if (missed.upTo > missed.after) {
      await this.#findChangedPins(signal)
      await this.#findMisplacedRows(signal)
    }
    if (this.#missed !== missed) return 0
    this.#missed = null
    await this.flush(missed.upTo)
    return Infinity
  }

  async #findChangedPins(signal: AbortSignal): Promise<void> {
    const { consensus, jobs, table } = this.#context
    const { after = 0, upTo = 0 } = this.#missed ?? {}
    for await (const { records } of pinsetPages(consensus, { pagePins: BATCH_ROWS, pagesPerView: 4, signal })) {
      const works = records.flatMap((record): NewWork | [] => {
        const { pin, modifiedIndex } = record
        const queue = jobs.firstQueue(record)
        // A crash may have lost the row of content that was uploaded here, but is allocated to other peers.
        const mayBeStored = queue === 'new' || modifiedIndex <= this.#appliedAtStart
        const isMissed = modifiedIndex > after && modifiedIndex <= upTo
        return isMissed && mayBeStored ? { cid: pin.cid, queue, pinBytes: pin.bytes, search: 'unknown' } : []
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
