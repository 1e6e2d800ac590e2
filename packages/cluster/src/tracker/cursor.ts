/**
 * Follows the pinset, and begins the work for each pin that has changed.
 *
 * Changes come as events. After a crash, a snapshot or too many events, the cursor searches the pinset for them.
 */
import { pinsetPages } from '@pinset/consensus'
import { Worker } from '@pinset/dag'
import type { Consensus, ConsensusEvents, Logger, PinRecord } from '@pinset/interface'
import { cidKey } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { CopyTable, NewWork } from './copy-table.ts'
import { BATCH_ROWS, beganIn, type Jobs } from './jobs.ts'
import type { TrackerSettings } from './tracker-settings.ts'

export interface CursorComponents {
  readonly consensus: Pick<Consensus, 'events' | 'find' | 'state' | 'status' | 'unapplied'>
  readonly table: CopyTable
  readonly jobs: Jobs
  /** Whether this CID is the root of an upload to this peer. */
  readonly isUploaded: (cid: CID) => boolean
  readonly logger: Logger
}

type Applied = ConsensusEvents['pin:apply']
/** `isLive`: this peer had caught up when the event came. */
type Received = Applied & { readonly isLive: boolean }

/** While the pinset changes, each step uses at most this part of the time. Then writes come first, and batches fill. */
const BUSY_SHARE = 0.1
/** The pinset counts as changing for this time after an event. An import has few events, so each change adds to the time. */
const BUSY_MS = 20
const BUSY_MS_PER_CHANGE = 0.5
const MAX_BUSY_MS = 1_000
/** Each step has a fixed cost. So in a steady stream of changes, they gather for this time, and then pass all steps together. */
const GATHER_MS = 400
/** A stream has at least about this many events in `GATHER_MS`. */
const STREAM_EVENTS = 6
const MAX_UNWRITTEN_CHANGES = 50_000

export class Cursor {
  readonly #components: CursorComponents
  readonly #settings: TrackerSettings
  readonly #writer: Worker
  readonly #searcher: Worker
  readonly #unsubscribe: (() => void)[] = []
  #events: Received[] = []
  #unwrittenChanges = 0
  #lastEventMs = -Infinity
  #busyUntilMs = 0
  /** The number of events at `#lastEventMs`, with exponential decay. */
  #eventCount = 0
  /** The table has the changes up to this revision, except those in `#missed`. */
  #revision = 0
  #missed: { readonly after: number; readonly upTo: number } | null = null
  #appliedAtStart = 0
  /** The keys of `UnappliedEntries.pins`. Before a crash, this peer may have stored their content for other peers. */
  #unapplied = new Set<string>()

  constructor(components: CursorComponents, settings: TrackerSettings) {
    this.#components = components
    this.#settings = settings
    const { logger } = components
    const write = (): Promise<number> => this.flush().then(() => Infinity)
    this.#writer = new Worker({ task: 'follow the pinset', logger, share: this.share, minRestMs: this.gatherMs }, write)
    this.#searcher = new Worker({ task: 'search the pinset for changes', logger }, (signal) => this.#findMissed(signal))
  }

  async start(): Promise<void> {
    const { consensus, table } = this.#components
    this.#unapplied = new Set((await consensus.unapplied()).pins()?.map(({ cid }) => cidKey(cid)))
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
    const written = this.flush(this.#components.consensus.status().appliedIndex)
    await Promise.all([written, this.#writer.stop(), this.#searcher.stop()])
  }

  /** For `WorkerInit.share`. */
  readonly share = (): number => (performance.now() < this.#busyUntilMs ? BUSY_SHARE : 1)

  /** For `WorkerInit.minRestMs`. 0 unless the pinset changes in a steady stream. */
  readonly gatherMs = (): number => (this.#countRecentEvents() >= STREAM_EVENTS ? GATHER_MS : 0)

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

  /** Writes the changes of all events. Every later request to the table sees them, also without waiting for this call. */
  async flush(revision = this.#events.at(-1)?.revision ?? 0): Promise<void> {
    const { jobs, table } = this.#components
    const works = new Map<string, NewWork>()
    for (const event of this.#events) this.#collect(event, works)
    this.#events = []
    this.#unwrittenChanges = 0
    this.#revision = Math.max(this.#revision, revision)
    // After a power cut, the table may be ahead of the pinset. The reconciler needs to know that.
    const known = Math.max(this.#missed?.after ?? this.#revision, jobs.hasCaughtUp ? 0 : table.revision)
    await table.begin([...works.values()], known)
  }

  /** Runs for each batch of Raft, so it does nothing for each pin. */
  #receive(event: Applied): void {
    this.#events.push({ ...event, isLive: this.#components.jobs.hasCaughtUp })
    this.#unwrittenChanges += event.changes.length + 1
    this.#eventCount = this.#countRecentEvents() + 1
    this.#lastEventMs = performance.now()
    this.#busyUntilMs = this.#lastEventMs + Math.min(BUSY_MS + event.changes.length * BUSY_MS_PER_CHANGE, MAX_BUSY_MS)
    if (this.#unwrittenChanges > MAX_UNWRITTEN_CHANGES) this.#miss(event.revision)
    this.#writer.wake()
  }

  #countRecentEvents(): number {
    return this.#eventCount * Math.exp((this.#lastEventMs - performance.now()) / GATHER_MS)
  }

  #collect({ pinned, moved, unpinned, changes, isLive }: Received, works: Map<string, NewWork>): void {
    const wasMoved = new Set(moved)
    for (const pin of pinned) {
      const { cid, bytes: pinBytes } = pin
      const key = cidKey(cid)
      const mayBeStored = wasMoved.has(pin) || this.#components.isUploaded(cid) || (!isLive && this.#unapplied.has(key))
      const earlier = works.get(key)
      const search = earlier === undefined || earlier.queue === 'new' ? earlier?.search : 'unknown'
      if (this.#settings.isAllocatedHere(pin))
        works.set(key, { cid, queue: 'new', pinBytes, search, isUrgent: earlier?.isUrgent })
      else if (mayBeStored) works.set(key, { cid, queue: 'hand-over' })
    }
    for (const cid of unpinned) works.set(cidKey(cid), { cid, queue: 'unpin' })
    for (const change of changes) {
      if (change.kind !== 'pin' || (!change.isNew && change.isUpload !== true)) continue
      const key = cidKey(change.pin.cid)
      const work = works.get(key)
      // A peer that catches up sees old pins as new ones.
      const search = isLive && change.isUpload !== true ? 'new' : 'unknown'
      if (work?.queue === 'new') works.set(key, { ...work, search, isUrgent: change.isUpload })
    }
  }

  /** Searches for the changes after `#revision`. @param upTo - Infinity if the pinset has to tell the end. */
  #miss(upTo: number): void {
    this.#missed = { after: this.#missed?.after ?? this.#revision, upTo: Math.max(upTo, this.#missed?.upTo ?? 0) }
    this.#events = []
    this.#unwrittenChanges = 0
    this.#searcher.wake()
  }

  async #findMissed(signal: AbortSignal): Promise<number> {
    const { consensus } = this.#components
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
    const { consensus, jobs, table } = this.#components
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
    const { consensus, jobs, table } = this.#components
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
