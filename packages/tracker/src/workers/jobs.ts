/** What all steps of the tracker share. A job is a taken row together with its present pin. */
import {
  type FoundPins,
  type IpfsCopy,
  messageOf,
  NO_ERROR,
  type PeerId,
  type Pin,
  type PinErrorCode,
  type PinnedCopy,
  type PinRecord,
  type PinToMake,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'

import type { TrackerContext } from '../context.ts'
import { type Desired, desiredOf, type Failure, type Row, statusOf, type Step } from '../machine/copy-row.ts'
import type { Changed, CopyEvent, Wanted } from '../machine/transitions.ts'
import type { Task } from '../store/copy-store.ts'

type JobsContext = Pick<
  TrackerContext,
  'changed' | 'consensus' | 'logger' | 'reporter' | 'settings' | 'store' | 'watch'
>

export interface Job {
  readonly task: Task
  readonly row: Row
  readonly record: PinRecord
  readonly pin: Pin
}

/** One result for each job, in order. Undefined: its row stays due. */
export type Results = readonly (CopyEvent | undefined)[]

/** The limit for the rows of one step. */
export const BATCH_ROWS = 512

export const MISS: CopyEvent = { kind: 'failed', reason: 'miss' }
const UNPIN: Wanted = { desired: 'unpin', pinBytes: 0, originsId: 0, report: undefined }
/** Users wait for a report that may publish, so no holder leaves it to others for more turns. */
const MAX_PUBLISHING_TURN = 3
/** In one hour, the logger gets at most this many pins of each kind. */
const MAX_NAMED = 10
const HOUR_MS = 3_600_000
/** How long a status waits for the IPFS node. Other peers wait five seconds for the status. */
const NODE_WAIT_MS = 3_000

export class Jobs {
  /**
   * An old pinset lacks pins. So nothing is removed from the IPFS node before this peer has caught up with the cluster.
   */
  hasCaughtUp = false
  readonly #context: JobsContext
  #peerId: PeerId | undefined
  /** How many pins have failed in this hour, and how many a Kubo has kept. */
  #named = { hour: 0, failed: 0, kept: 0 }

  constructor(context: JobsContext) {
    this.#context = context
  }

  /** The id of this peer. A status takes long, so it is read once. */
  get peerId(): PeerId {
    this.#peerId ??= this.#context.consensus.status().peerId
    return this.#peerId
  }

  desire(record: PinRecord | undefined): Desired {
    if (record === undefined) return 'unpin'
    return this.#context.settings.isAllocatedHere(record.pin) ? 'pin' : 'hand-over'
  }

  want(record: PinRecord | undefined): Wanted {
    if (record === undefined) return UNPIN

    const { bytes: pinBytes = 0, origins } = record.pin
    const originsId = origins.length === 0 ? 0 : 1 + hash('sha256', origins.join(' '), 'buffer').readUIntBE(0, 6)
    return { desired: this.desire(record), pinBytes, originsId, report: this.#findDuty(record) }
  }

  /** The event that begins the work for a record anew. */
  begin(record: PinRecord | undefined, options?: Pick<Changed, 'isUrgent' | 'absence'>): Changed {
    return { kind: 'changed', wanted: this.want(record), ...options }
  }

  /** Takes due rows with their pins. A row for which the pinset wants something else begins anew instead. */
  async take(step: Step, signal: AbortSignal, limit = BATCH_ROWS, maxBytes?: number): Promise<readonly Job[]> {
    const { consensus, store } = this.#context
    const tasks = await store.take(step, limit, maxBytes)
    const unknown = tasks.filter(({ change }) => change === undefined).map(({ cid }) => cid)
    const read = (): Promise<FoundPins> => consensus.find(unknown, { signal })
    const records = (unknown.length === 0 ? [] : (await this.guard(tasks, signal, read)).records).values()

    const jobs: Job[] = []
    const misplaced = new Map<Task, CopyEvent>()
    for (const task of tasks) {
      const { change, row } = task
      const record = change === undefined ? records.next().value : change.record
      if (record !== undefined && this.#matches(row, record)) jobs.push({ task, row, record, pin: record.pin })
      else misplaced.set(task, this.begin(record, { absence: 'unknown' }))
    }
    await store.finish([...misplaced.keys()], [...misplaced.values()])
    return jobs
  }

  /** Runs a step on taken jobs, and gives their rows back. */
  async run(jobs: readonly Job[], signal: AbortSignal, step: () => Promise<Results>): Promise<void> {
    const tasks = jobs.map(({ task }) => task)
    if (tasks.length > 0) await this.#context.store.finish(tasks, await this.guard(tasks, signal, step))
  }

  /** Gives the rows of these jobs back. */
  async finish(results: ReadonlyMap<Job, CopyEvent | undefined>): Promise<void> {
    await this.#context.store.finish(
      Array.from(results.keys(), ({ task }) => task),
      [...results.values()],
    )
  }

  /** If `work` throws, the rows are given back, and are due again after a short pause. */
  async guard<Result>(tasks: readonly Task[], signal: AbortSignal, work: () => Promise<Result>): Promise<Result> {
    try {
      return await work()
    } catch (err) {
      const { settings, store } = this.#context
      const later = postponed(Math.min(settings.retryDelayMs, 1_000))
      await store.finish(tasks, signal.aborted ? [] : tasks.map(() => later))
      throw err
    }
  }

  /** The pin of a job, as the IPFS node needs it. */
  toMake({ pin: { cid, mode, name }, row }: Job): PinToMake {
    const needsReport = row.report === undefined ? undefined : true
    const isDamaged = row.damage !== 'none'
    if (mode === 'recursive') return { cid, mode, name, needsReport, isDamaged }
    return {
      cid,
      mode,
      name,
      needsReport,
      isDamaged,
      mayWeaken: this.hasCaughtUp && !this.#context.consensus.isDiverged(),
    }
  }

  /** Tells the watchers and the log about a transition that people want to see. */
  announce(cid: CID, before: Row | undefined, after: Row | undefined): void {
    const { changed, watch } = this.#context
    const hasFailed = after?.failure !== undefined && after.attempts !== before?.attempts
    if (hasFailed) this.#logFailure(cid, after)

    const isNewError = hasFailed && after.failure.text !== before?.failure?.text
    const hasEnded = isDone(after) && !isDone(before)
    if (!isNewError && !hasEnded) return

    changed.add(cid)
    watch.checkStorageSoon()
  }

  /** Whether the log may name one more pin of this kind. */
  mayName(kind: 'failed' | 'kept'): boolean {
    const hour = Math.floor(Date.now() / HOUR_MS)
    if (this.#named.hour !== hour) this.#named = { hour, failed: 0, kept: 0 }
    this.#named[kind] += 1
    return this.#named[kind] <= MAX_NAMED
  }

  /** A row may come from an older record, or from an unapplied entry, which has none. */
  #matches(row: Row, record: PinRecord): boolean {
    const lacksDuty = row.report === undefined && this.#context.reporter.isNeeded(record)
    const lacksOrigins = row.originsId === 0 && record.pin.origins.length > 0
    return this.desire(record) === desiredOf(row) && !lacksDuty && !lacksOrigins
  }

  #logFailure(cid: CID, row: Row): void {
    const { attempts, failure } = row
    const desired = desiredOf(row)
    // A hand-over may wait for long with an incomplete copy.
    if (desired === 'hand-over') return

    const { logger } = this.#context
    const error = failure?.text
    if (attempts > 1) {
      logger.debug(`Cannot ${desired} ${cid.toString()}`, { attempts, error })
    } else if (this.mayName('failed')) {
      logger.warn(`Cannot ${desired} ${cid.toString()} yet; \`pinset status --filter error\` shows all failures`, {
        error,
      })
    }
  }

  /** Of all peers, the leader reports first, because its writes need no forwarding. */
  #findDuty(record: PinRecord): Wanted['report'] {
    const { consensus, reporter } = this.#context
    if (!reporter.isNeeded(record)) return undefined

    const { placement } = record.pin
    const chosen = placement.kind === 'peers' ? placement.peers : undefined
    const holders = chosen ?? consensus.peers().membership.members.map(({ peerId }) => peerId)
    const first = chosen?.[0] ?? consensus.leader()
    const turn = first === this.peerId ? 0 : holders.filter((each) => each !== first).indexOf(this.peerId) + 1

    const mayPublish = reporter.mayPublish(record)
    if (!mayPublish) return { turn, mayPublish }

    // If all peers hold the pin, one of them usually knows its provenance. That peer gets the first turn.
    return { turn: Math.min(chosen === undefined ? turn + 1 : turn, MAX_PUBLISHING_TURN), mayPublish }
  }
}

/** The node has pinned a verified copy. */
export function completed({ pin: { mode } }: Job, { bytes, isExact, knowsProvenance }: PinnedCopy): CopyEvent {
  return { kind: 'succeeded', copy: { mode, bytes, isExact, knowsProvenance } }
}

export function postponed(delayMs: number): CopyEvent {
  return { kind: 'failed', reason: 'postponed', delayMs }
}

export function toFailure(error: unknown, code: PinErrorCode = 'ERR_IPFS'): Failure {
  return { code, text: messageOf(error) }
}

/** What the node knows about these pins. Empty if it does not respond in time. */
export async function askForCopies(
  { ipfs, watch }: Pick<TrackerContext, 'ipfs' | 'watch'>,
  pins: readonly Pin[],
): Promise<ReadonlyMap<Pin, IpfsCopy>> {
  if (pins.length === 0 || (await watch.health()).error !== NO_ERROR) return new Map()

  const copies = await ipfs.copies(pins, { signal: AbortSignal.timeout(NODE_WAIT_MS) }).catch(() => [])
  return new Map(copies.map((copy, at) => [pins[at] as Pin, copy]))
}

function isDone(row: Row | undefined): boolean {
  return row === undefined || statusOf(row) === 'pinned'
}
