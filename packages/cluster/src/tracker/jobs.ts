/**
 * What all steps of the tracker share. A job is a taken row together with its pin.
 *
 * A row says only which step comes next. A step reads the pinset again for the rows of the table, so it never acts
 * on an old pin. The rows of `NewPins` need no read, because they move to the table when their pin changes.
 */
import {
  type CompleteCopy,
  type IpfsCopy,
  messageOf,
  type PeerId,
  type Pin,
  type PinErrorCode,
  type PinRecord,
  type PinToMake,
} from '@pinset/interface'

import type { TrackerContext } from './context.ts'
import { type FirstQueue, type Queue, RESTING_MS, type Row, type RowChange, type RowFields } from './copy-row.ts'
import type { QuotaGuard } from './quota-guard.ts'

export interface Job {
  readonly row: Row
  readonly record: PinRecord
  readonly pin: Pin
  /** Only for a new pin. See `PinWriteOptions.holder`. */
  readonly holder?: PeerId | undefined
}

/** Works on rows of the table or of `NewPins`. Returns the change for each job, in order. */
export type Step = (jobs: readonly Job[], signal: AbortSignal) => Promise<readonly RowChange[]>

/** What every step needs. */
export interface JobContext extends TrackerContext {
  readonly jobs: Jobs
  readonly quotas: QuotaGuard
}

/** The limit for the rows of one step. */
export const BATCH_ROWS = 512

/**
 * A Kubo reads all blocks to measure a pin. So larger copies have a queue of their own, and do not delay the others.
 */
const LARGE_BYTES = 100e6
/** In one hour, the log names at most so many pins of each kind. */
const MAX_NAMED = 10
const HOUR_MS = 3_600_000
/** The longest pause between searches for a resting pin, as a multiple of `maxRetryDelayMs`: six hours by default. */
const RESTING_FACTOR = 72
/** After a source has failed, the pause is this multiple of the time that the pin has waited. */
const MEMBER_PAUSE_FACTOR = 4
/** The longest pause after an origin has failed to send a pin. */
const MAX_ORIGIN_PAUSE_MS = 30_000
/** How long a status waits for the IPFS node. Other peers wait five seconds for the status. */
const NODE_WAIT_MS = 3_000

export class Jobs {
  /**
   * An old pinset lacks pins. So nothing is removed from the IPFS node before this peer has caught up with the cluster.
   */
  hasCaughtUp = false
  readonly #context: TrackerContext
  #peerId: PeerId | undefined
  /** How many pins have failed in this hour, and how many a Kubo has kept. */
  #named = { hour: 0, failed: 0, kept: 0 }

  constructor(context: TrackerContext) {
    this.#context = context
  }

  /** The id of this peer. A status takes long, so it is read once. */
  get peerId(): PeerId {
    this.#peerId ??= this.#context.consensus.status().peerId
    return this.#peerId
  }

  /** Where the work for a CID begins. */
  firstQueue(record: PinRecord | undefined): FirstQueue {
    if (record === undefined) return 'unpin'
    return this.#context.settings.isAllocatedHere(record.pin) ? 'new' : 'hand-over'
  }

  /** Takes the due rows of a queue, and runs a step on them. */
  async runDue(queue: Queue, signal: AbortSignal, step: Step): Promise<void> {
    await this.run(await this.#context.table.take(queue, queue === 'large-size' ? 1 : BATCH_ROWS), signal, step)
  }

  /**
   * Runs a step on taken rows, and gives them back. A row that the pinset wants elsewhere only changes its queue.
   * If the step throws, its rows are due again after a short pause.
   *
   * @param unpin - the step for CIDs that are not in the pinset.
   */
  async run(
    rows: readonly Row[],
    signal: AbortSignal,
    step: Step,
    unpin?: (rows: readonly Row[]) => Promise<readonly RowChange[]>,
  ): Promise<void> {
    if (rows.length === 0) return

    const { consensus, table } = this.#context
    const changes = new Map<Row, RowChange>()
    try {
      const { records } = await consensus.find(
        rows.map(({ cid }) => cid),
        { signal },
      )

      const jobs: Job[] = []
      const removed: Row[] = []
      for (const [at, row] of rows.entries()) {
        const record = records[at]
        const queue = this.firstQueue(record)
        if (queue !== beganIn(row)) changes.set(row, { ...NO_FAILURE, queue, search: 'unknown' })
        else if (record === undefined) removed.push(row)
        else jobs.push({ row, record, pin: record.pin })
      }

      const results = jobs.length === 0 ? [] : await step(jobs, signal)
      for (const [at, change] of results.entries()) changes.set((jobs[at] as Job).row, change)

      const removals = removed.length === 0 ? [] : await unpin?.(removed)
      for (const [at, change] of removals?.entries() ?? []) changes.set(removed[at] as Row, change)
    } finally {
      const later = signal.aborted ? {} : { dueMs: table.nowMs + Math.min(this.#context.settings.retryDelayMs, 1_000) }
      await table.finish(rows.map((row) => [row, changes.has(row) ? (changes.get(row) ?? null) : later]))
      for (const [row, change] of changes) this.reportChange(row, change)
    }
  }

  /** Tells the watchers about the result of a step, if it changes the status. */
  reportChange(row: Row, change: RowChange): void {
    const { changed, ipfs, watch } = this.#context
    if (!changesStatus(row, change)) return

    changed.add(row.cid)
    // A Kubo may need long to measure its repository.
    if (ipfs.policy.isStorageCheap) watch.checkSoon()
  }

  /** The pin of a job, as the IPFS node needs it. */
  toMake({ pin }: Job): PinToMake {
    const mayWeaken = this.hasCaughtUp && !this.#context.consensus.isDiverged()
    return { cid: pin.cid, mode: pin.mode, name: pin.name, mayWeaken }
  }

  // ---- results ----

  /** The node has pinned a verified copy. */
  complete({ pin, record }: Job, { bytes, checkedMs }: CompleteCopy): RowChange {
    const needsReport = this.#context.reporter.isNeeded(record)
    if (!needsReport && this.#context.ipfs.policy.isStorageCheap) return null

    const queue = bytes > LARGE_BYTES ? 'large-size' : 'size'
    const next: Partial<RowFields> = needsReport ? { queue, dueMs: this.#sizeDueMs(pin) } : { queue: null }
    return { ...NO_FAILURE, ...next, mode: pin.mode, bytes, checkedMs, damage: 'none', search: 'unknown', turns: 0 }
  }

  /** Nothing is left to do for a complete copy. Its row is only needed if the node does not remember its last check. */
  finished(): RowChange {
    return this.#context.ipfs.policy.isStorageCheap ? null : { queue: null }
  }

  /** The row waits for its next attempt. The pauses grow, and those of a resting pin grow to hours. */
  retry({ attempts, queue, askMs, damage }: Row): Partial<RowFields> {
    const { retryDelayMs, maxRetryDelayMs } = this.#context.settings
    const isResting = queue === 'silent' && askMs === RESTING_MS && damage === 'none'
    // Only a search finds what somebody has added to a Kubo.
    const maxDelayMs =
      isResting && this.#context.ipfs.policy.isStorageCheap ? RESTING_FACTOR * maxRetryDelayMs : maxRetryDelayMs

    // The removal of a peer waits for its hand-overs, so their pauses stay a small part of the time so far.
    const growth = queue === 'hand-over' ? 1.2 : 2
    const delayMs = Math.min(retryDelayMs * growth ** Math.min(attempts, 30), maxDelayMs) * (0.5 + Math.random() / 2)
    return { ...NO_FAILURE, attempts: attempts + 1, dueMs: this.#context.table.nowMs + Math.ceil(delayMs) }
  }

  /** The next `RowFields.askMs` of a new pin with origins, or of a pin whose source has failed. */
  nextAskMs({ changedMs }: Row, { origins }: Pin): number {
    const { retryDelayMs, maxRetryDelayMs } = this.#context.settings
    const ageMs = Date.now() - changedMs
    const pauseMs =
      origins.length > 0
        ? Math.min(ageMs / 4, MAX_ORIGIN_PAUSE_MS)
        : MEMBER_PAUSE_FACTOR * Math.max(ageMs, MEMBER_PAUSE_FACTOR * retryDelayMs)
    return this.#context.table.nowMs + Math.ceil(Math.min(Math.max(pauseMs, retryDelayMs), maxRetryDelayMs))
  }

  /** Like `retry`, but the status shows the error. */
  fail(row: Row, error: unknown, errorCode: PinErrorCode = 'ERR_IPFS'): Partial<RowFields> {
    const { logger } = this.#context
    const text = messageOf(error)
    const failed = `Cannot ${beganIn(row) === 'new' ? 'pin' : 'unpin'} ${row.cid.toString()}`
    if (row.attempts === 0 && this.mayName('failed')) {
      logger.warn(`${failed} yet; \`pinset status --filter error\` shows all failures`, { error: text })
    } else {
      logger.debug(failed, { attempts: row.attempts + 1, error: text })
    }
    return { ...this.retry(row), error: text, errorCode, sinceMs: Date.now() }
  }

  /** Whether the log may name one more pin of this kind. */
  mayName(kind: 'failed' | 'kept'): boolean {
    const hour = Math.floor(Date.now() / HOUR_MS)
    if (this.#named.hour !== hour) this.#named = { hour, failed: 0, kept: 0 }
    this.#named[kind] += 1
    return this.#named[kind] <= MAX_NAMED
  }

  /**
   * The turn of this peer to write a size. The leader is the first of all peers, because its writes need no forwarding.
   */
  #sizeDueMs({ allocations }: Pin): number {
    const { consensus, table } = this.#context
    const { sizeTurnMs } = this.#context.settings
    const self = this.peerId
    const amongAll = (): number =>
      consensus.leader() === self
        ? 0
        : consensus.peers().membership.members.findIndex(({ peerId }) => peerId === self) + 1
    const position = allocations.length > 0 ? Math.max(0, allocations.indexOf(self)) : amongAll()

    // Rounding makes many sizes due at the same time, so they share one write.
    const stepMs = Math.ceil(sizeTurnMs / 4)
    return Math.ceil((table.nowMs + position * sizeTurnMs) / stepMs) * stepMs
  }
}

const NO_FAILURE = { attempts: 0, error: '', errorCode: null } as const

/** The first queue of the work that a row is part of. A finished row counts as `new`. */
export function beganIn({ queue }: Pick<Row, 'queue'>): FirstQueue {
  return queue === 'hand-over' || queue === 'unpin' ? queue : 'new'
}

/** The first items whose `sourceBytes` fit into `maxBytes`, and at least one. */
export function selectFitting<Item extends Pick<Job, 'row'>>(
  items: readonly Item[],
  maxBytes: number,
): readonly Item[] {
  let bytes = 0
  for (const [at, { row }] of items.entries()) {
    bytes += row.sourceBytes
    if (bytes > maxBytes && at > 0) return items.slice(0, at)
  }
  return items
}

/** What the node knows about these pins. Empty if it does not respond in time. */
export async function askForCopies(
  { ipfs, watch }: JobContext,
  pins: readonly Pin[],
): Promise<ReadonlyMap<Pin, IpfsCopy>> {
  if (pins.length === 0 || (await watch.health()).error !== '') return new Map()

  const copies = await ipfs.copies(pins, { signal: AbortSignal.timeout(NODE_WAIT_MS) }).catch(() => [])
  return new Map(copies.map((copy, at) => [pins[at] as Pin, copy]))
}

function changesStatus(row: Row, change: RowChange): boolean {
  if (change === null) return row.status !== 'pinned'
  if (change.mode !== undefined) return true
  return change.error !== undefined && change.error !== '' && change.error !== row.error
}
