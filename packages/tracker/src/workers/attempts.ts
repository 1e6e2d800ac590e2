/**
 * The running attempts to fetch single pins. Each step has its own slots. An attempt that has had its time gives way
 * to the next row of its step, and continues later. So slow or missing content never delays other pins.
 */
import {
  type CompleteCopy,
  type ExpectedSize,
  type PinToFetch,
  NoSpaceError,
  NotArrivedError,
  type PinProgress,
  QuotaExceededError,
} from '@pinset/interface'
import { askStatus } from '@pinset/members'
import { awaitsProvenance, fetchPins, listPublicRoots, rootsOfShard } from '@pinset/model'
import { Listeners } from '@pinset/resources'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'

import type { TrackerContext } from '../context.ts'
import {
  ATTEMPT_STEPS,
  type AttemptStep,
  desiredOf,
  type Failure,
  type KnownCopy,
  type Row,
  sourceOf,
} from '../machine/copy-row.ts'
import type { CopyEvent } from '../machine/transitions.ts'
import { type Attempt, nothingCame } from '../pin-info.ts'
import { rowKey } from '../store/copy-table.ts'
import { completed, type Job, type Jobs, toFailure } from './jobs.ts'
import type { Fetch, QuotaGuard } from './quota-guard.ts'
import { waitForUnpins } from './wanted-roots.ts'

/** The error of a pin begins with this text if the peer has no space for it. */
export const DOES_NOT_FIT = 'The pin does not fit on this peer.'

interface AttemptsContext extends Pick<
  TrackerContext,
  'changed' | 'consensus' | 'ipfs' | 'rpc' | 'settings' | 'store' | 'wake' | 'watch'
> {
  readonly jobs: Jobs
  readonly quotas: QuotaGuard
}

interface Running extends Attempt {
  readonly row: Row
  readonly abort: AbortController
  /** The step whose slot it uses. */
  step: AttemptStep
  /** The end of its turn, and when data last came or the attempt began. As in `performance.now()`. */
  untilMs: number
  lastDataMs: number
  progress: PinProgress | undefined
  searched: string
  /** Its pin was private at its start. */
  readonly isPrivate: boolean
  done?: Promise<void>
}

const DOWNLOAD_SLICE_MS = 60_000
const SEARCH_SLICE_MS = 20_000
/** With more failed pins, the slots of the step `search` are usually busy for hours. */
const MANY_FAILURES = 1_000

/** The room must grow by this factor and by these bytes, because it changes a little all the time. */
const GROWTH_FACTOR = 1.1
const GROWTH_BYTES = 1e6
/** See `chooseRetryRoom`. */
const MAX_SIZE_FACTOR = 1.5
const MEASURE_MS = 2_000

const PREEMPTED = new Error('others wait for this slot')
const CHANGED = new Error('the pinset has changed')
const PAUSED = new Error('the attempts are paused')

export class Attempts {
  /** See `PinTracker.onNoSpace`. */
  readonly noSpaceListeners = new Listeners<[Job['pin']]>()
  readonly #context: AttemptsContext
  readonly #running = new Map<string, Running>()
  /** The keys of the rows of `ignoreDeclaredSize`. */
  readonly #ignoringDeclaredSize = new Set<string>()
  /** By `originsId`: when a pin with these origins last got data from outside, as in `performance.now()`. */
  readonly #deliveredMs = new LRUCache<number, number>({ max: 4096 })
  #pauses = 0

  constructor(context: AttemptsContext) {
    this.#context = context
  }

  get running(): Iterable<Attempt> {
    return this.#running.values()
  }

  find(cid: CID): Readonly<Running> | undefined {
    return this.#running.size === 0 ? undefined : this.#running.get(rowKey(cid))
  }

  /**
   * Whether this peer is getting a pin from outside of the cluster. Within `silentMs`, its work must have begun, or
   * data must have come. While the pin waits for a slot, the data of other pins with the same origins counts.
   */
  isAdvancing(cid: CID, row: KnownCopy): boolean {
    const { settings, watch } = this.#context
    if (watch.error !== null || memberNodeOf(row) !== undefined) return false

    const isRecent = (timeMs = -Infinity): boolean => performance.now() - timeMs < settings.silentMs
    const attempt = this.find(cid)
    const awaitsFirstSearch = row.stage?.state === 'searching' && row.dueMs < 0
    const isHopeful = row.failure === undefined && (row.stage?.state === 'fetching' || awaitsFirstSearch)
    if (attempt !== undefined) return isRecent(attempt.lastDataMs) && (isHopeful || attempt.progress !== undefined)

    const isNew = Math.abs(Date.now() - row.changedMs) < settings.silentMs
    return isHopeful && (isNew || isRecent(this.#deliveredMs.get(row.originsId)))
  }

  /**
   * Starts attempts in all free slots, and makes room for waiting rows.
   *
   * @returns the time until this is due again.
   */
  async fillSlots(signal: AbortSignal): Promise<number> {
    if (this.#pauses > 0) return Infinity

    const { jobs, store } = this.#context
    for (const step of ATTEMPT_STEPS) {
      const free = this.#countSlots(step) - this.#inSlots(step).length
      if (free > 0 && store.waitMs(step) === 0) {
        for (const job of await jobs.take(step, signal, free)) this.#start(job, step, signal)
      }
      await this.#preempt(step)
    }
    return Math.min(...ATTEMPT_STEPS.map((step) => Math.max(store.waitMs(step), this.#untilFreeMs(step))))
  }

  /** Fetches this pin whatever size its blocks declare, until it is complete or has filled the node. */
  ignoreDeclaredSize(cid: CID): void {
    this.#ignoringDeclaredSize.add(rowKey(cid))
  }

  /** Only a new attempt tells the node that its pin has become private, and so ends the search outside. */
  restartAsPrivate(cid: CID): void {
    const attempt = this.find(cid)
    if (attempt?.isPrivate === false) attempt.abort.abort(CHANGED)
  }

  /** Ends all attempts. Their rows stay due. */
  async abort(reason: Error): Promise<void> {
    const attempts = [...this.#running.values()]
    for (const { abort } of attempts) abort.abort(reason)
    await Promise.all(attempts.flatMap(({ done }) => done ?? []))
  }

  /** Ends all attempts, and starts none until `work` has ended. This does not count as a failure of their pins. */
  async pauseDuring<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#pauses += 1

    try {
      await this.abort(PAUSED)
      return await work()
    } finally {
      this.#pauses -= 1
      this.#context.wake()
    }
  }

  /**
   * Without outsiders, a search only repeats the questions of `ContentLocator`. So a long list of them gets only one
   * slot.
   */
  #countSlots(step: AttemptStep): number {
    const { settings, store, watch } = this.#context
    if (step !== 'search' || !watch.isAlone) return settings.concurrency

    return store.countErrors('none') > MANY_FAILURES ? 1 : settings.concurrency
  }

  #inSlots(step: AttemptStep): readonly Running[] {
    return [...this.#running.values()].filter((attempt) => attempt.step === step)
  }

  /** The time until a slot of this step can be free. Infinity: wait for the end of an attempt. */
  #untilFreeMs(step: AttemptStep): number {
    const attempts = this.#inSlots(step)
    if (attempts.length < this.#countSlots(step)) return 0
    if (attempts.some(({ abort }) => abort.signal.aborted)) return Infinity
    return Math.min(...attempts.map((attempt) => this.#giveWayMs(attempt))) - performance.now()
  }

  /**
   * From this time on, the attempt gives way to a waiting row. A long turn ends early if the data stops, as at a lost
   * block. The allowed pause grows with each turn, because one block may take long on a slow line.
   */
  #giveWayMs({ step, row, untilMs, lastDataMs, progress }: Running): number {
    const pauseMs = this.#context.settings.firstSliceMs * 2 ** Math.max(2, row.turns)
    return step === 'download' || hasData(progress) ? Math.min(untilMs, lastDataMs + pauseMs) : untilMs
  }

  async #preempt(step: AttemptStep): Promise<void> {
    const { store } = this.#context
    if (store.waitMs(step) > 0 || this.#inSlots(step).length < this.#countSlots(step) || this.#untilFreeMs(step) > 0) {
      return
    }

    const waiting = await store.countDue(step, this.#context.settings.concurrency)
    const overdue = this.#inSlots(step).filter((attempt) => this.#giveWayMs(attempt) <= performance.now())
    for (const attempt of overdue.sort((a, b) => a.untilMs - b.untilMs).slice(0, waiting)) {
      const next = attempt.progress === undefined ? 'search' : 'download'
      const hasSlot = this.#inSlots(next).length < this.#countSlots(next)
      if (next !== step && hasSlot) this.#takeSlot(attempt, next)
      else attempt.abort.abort(PREEMPTED)
    }
  }

  #takeSlot(attempt: Running, step: AttemptStep): void {
    const sliceMs =
      { download: DOWNLOAD_SLICE_MS, search: SEARCH_SLICE_MS }[step as string] ?? this.#context.settings.firstSliceMs
    attempt.step = step
    attempt.untilMs = performance.now() + (step === 'download' ? sliceMs * 2 ** attempt.row.turns : sliceMs)
  }

  #start(job: Job, step: AttemptStep, stopping: AbortSignal): void {
    const { row, task } = job
    const abort = new AbortController()
    const lastDataMs = performance.now()
    const isPrivate = job.pin.visibility === 'private'
    const attempt: Running = { row, abort, step, untilMs: 0, lastDataMs, progress: undefined, searched: '', isPrivate }
    // Any of these may have happened while the row was read.
    if (stopping.aborted) abort.abort(stopping.reason)
    if (this.#pauses > 0) abort.abort(PAUSED)
    if (task.isStale) abort.abort(CHANGED)

    task.onStale = (next) => {
      const isUseful = next !== undefined && desiredOf(next) === 'pin' && attempt.progress !== undefined
      if (!isUseful) abort.abort(CHANGED)
    }

    this.#takeSlot(attempt, step)
    this.#running.set(task.key, attempt)
    attempt.done = this.#context.jobs
      .run([job], abort.signal, async () => {
        const event = await this.#attempt(job, attempt)
        if (event !== undefined && 'failure' in event && event.failure?.code === 'ERR_NO_SPACE') {
          this.noSpaceListeners.emit(job.pin)
        }
        return [event]
      })
      .catch(() => {}) // the row is due again
      .finally(() => {
        if (this.#running.get(task.key) === attempt) this.#running.delete(task.key)
        this.#context.wake()
      })
  }

  async #attempt(job: Job, attempt: Running): Promise<CopyEvent | undefined> {
    const { quotas, watch } = this.#context
    const { row, record } = job
    const { signal } = attempt.abort
    const { roomBytes = 0 } = watch
    if (roomBytes < neededBytesOf(row) && row.failure !== undefined) return lacksSpace(row.failure, neededBytesOf(row))

    const fetch: Fetch = (fetching, onBytes) => this.#fetch(job, attempt, { onBytes, signal: fetching })
    const wasComplete = row.mode === 'recursive' || row.mode === job.pin.mode || row.damage !== 'none'
    try {
      return completed(job, await (wasComplete ? fetch(signal, () => {}) : quotas.fetch(record, signal, fetch)))
    } catch (error) {
      if (!signal.aborted) await watch.check()
      if (error instanceof NoSpaceError) return await this.#afterNoSpace(job, roomBytes, error)
      if (error instanceof QuotaExceededError) return lacksSpace(toFailure(error, error.code), 0)
      return this.#afterEnd(attempt, error)
    }
  }

  async #fetch(
    job: Job,
    attempt: Running,
    { onBytes, signal }: { readonly onBytes: (bytes: number) => void; readonly signal: AbortSignal },
  ): Promise<CompleteCopy> {
    const { ipfs, jobs, store, watch } = this.#context
    const { row, pin } = job
    let { absence } = row
    const onProgress = (progress: PinProgress): void => {
      attempt.progress = progress
      attempt.lastDataMs = performance.now()
      if (progress.bytes > 0) this.#noteDelivery(row)
      if (absence !== 'unknown' && hasData(progress)) {
        absence = 'unknown'
        void store.send([{ cid: pin.cid, event: { kind: 'woken', reason: 'data' } }])
      }
      this.#context.changed.add(pin.cid)
      onBytes(progress.bytes)
    }

    const size = this.#findSize(job)
    // The pins that were just removed may make the room.
    const isTight = (size?.knownBytes ?? size?.estimatedBytes ?? 0) > (watch.roomBytes ?? Infinity)
    if (isTight) await waitForUnpins(this.#context, signal)

    const { origins, pinUpdate: oldVersion } = pin
    const visibility = pin.visibility ?? (await this.#readVisibility(pin.cid, signal))
    const node = memberNodeOf(row)
    const shardOf = await this.#findShardOf(job, signal)
    const [result] = await fetchPins(ipfs, [{ ...jobs.toMake(job), origins, visibility, oldVersion, size, shardOf }], {
      holderNodes: node === undefined ? [] : [node],
      onProgress,
      onSearch: (found) => {
        attempt.searched = found
      },
      signal,
    })
    if (result instanceof NoSpaceError || !(result instanceof Error)) this.#ignoringDeclaredSize.delete(rowKey(pin.cid))
    if (result === undefined || result instanceof Error) throw result ?? new Error('the IPFS node has sent no result')

    this.#noteDelivery(row)
    return result
  }

  /** A report may have come after the job was read, but too early for `restartAsPrivate`. */
  async #readVisibility(cid: CID, signal: AbortSignal): Promise<PinToFetch['visibility']> {
    const [record] = (await this.#context.consensus.find([cid], { signal })).records
    return record?.pin.visibility
  }

  #noteDelivery(row: Row): void {
    if (row.originsId !== 0 && memberNodeOf(row) === undefined) this.#deliveredMs.set(row.originsId, performance.now())
  }

  /** See `PinToFetch.shardOf`. A shard that another member has whole needs no origin, like any other pin. */
  async #findShardOf({ pin, record, row }: Job, signal: AbortSignal): Promise<PinToFetch['shardOf']> {
    const { consensus, jobs, rpc } = this.#context
    const roots = awaitsProvenance(pin) ? rootsOfShard(record) : listPublicRoots(record)
    const root = roots.find((each) => !each.equals(pin.cid))
    if (root === undefined || pin.origins.length === 0 || memberNodeOf(row) === undefined) return root

    const others = consensus.status().members.filter(({ peerId, reachable }) => reachable && peerId !== jobs.peerId)
    const responses = await Promise.all(
      others.map(({ peerId }) => askStatus(rpc, peerId, [pin.cid], { isRecordEnough: true, signal })),
    )
    return responses.some(({ results }) => results[0]?.isComplete) ? undefined : root
  }

  /** Undefined for a direct pin and for a repair, which need few blocks. */
  #findSize({ row, pin }: Job): ExpectedSize | undefined {
    if (pin.mode === 'direct' || row.damage === 'damaged') return undefined

    const source = sourceOf(row)
    const estimatedBytes = source?.kind === 'single' ? source.bytes : undefined
    return { knownBytes: pin.bytes, estimatedBytes, ignoresDeclared: this.#ignoringDeclaredSize.has(rowKey(pin.cid)) }
  }

  /**
   * After a lack of space, the next attempt waits until the room has grown, or is enough for the known size of the pin.
   * A user can force an attempt. Call this after a health check.
   *
   * @param roomBytes - the room before the attempt.
   */
  async #afterNoSpace({ row, pin }: Job, roomBytes: number, error: NoSpaceError): Promise<CopyEvent> {
    const { ipfs, watch } = this.#context
    const left = watch.roomBytes ?? 0
    const signal = AbortSignal.timeout(MEASURE_MS)
    const [stat] = await ipfs.stat([pin.cid], { signal }).catch(() => [])
    const declared = stat?.estimatedBytes ?? Infinity

    // Other pins may have taken the space. But the declared size may be false, so it counts only once.
    const tooLittle = Math.max(left, neededBytesOf(row) === 0 ? Math.min(roomBytes, declared) : roomBytes)
    const grownBytes = Math.min(Math.ceil(tooLittle * GROWTH_FACTOR + GROWTH_BYTES), Number.MAX_SAFE_INTEGER)
    const neededBytes = Math.min(grownBytes, chooseRetryRoom(pin, neededBytesOf(row)))

    const message = `${DOES_NOT_FIT} ${error.message}`
    return lacksSpace({ code: error.code, text: message }, neededBytes)
  }

  /** The result of an attempt that was ended, or has failed. */
  #afterEnd({ row, abort: { signal }, step, progress, searched }: Running, error: unknown): CopyEvent | undefined {
    // While the IPFS node does not respond, its rows wait. This is not a failure of the pins.
    if (this.#context.watch.error !== null || (signal.aborted && signal.reason !== PREEMPTED)) return undefined

    const hadData = progress !== undefined
    const failed = { kind: 'failed', reason: 'error', hadData } as const
    if (error instanceof NotArrivedError) return { ...failed, failure: toFailure(error, error.code) }
    if (!signal.aborted) return { ...failed, failure: toFailure(error) }

    // One short turn without data proves nothing.
    if (hadData || (step !== 'search' && row.turns === 0)) return { kind: 'failed', reason: 'preempted', hadData }
    return { ...failed, failure: { code: 'ERR_NOT_ARRIVED', text: nothingCame(searched) } }
  }
}

function lacksSpace(failure: Failure, neededBytes: number): CopyEvent {
  return { kind: 'failed', reason: 'space', neededBytes, failure }
}

/**
 * The room that is worth another attempt, because other downloads may have taken the space. Each failure asks for more.
 * After a few failures, the known size is probably wrong, and the result is Infinity.
 *
 * @param lastBytes - the room that the last failure has asked for.
 */
function chooseRetryRoom({ bytes = Infinity }: Job['pin'], lastBytes: number): number {
  if (lastBytes < bytes) return bytes
  return lastBytes < bytes * MAX_SIZE_FACTOR ? Math.ceil(lastBytes * GROWTH_FACTOR) : Infinity
}

function neededBytesOf({ stage }: Row): number {
  return 'neededBytes' in stage ? stage.neededBytes : 0
}

/** The IPFS node of a member that has said that it has the first block. */
function memberNodeOf(row: KnownCopy): string | undefined {
  const source = sourceOf(row)
  return source?.kind === 'single' || (source?.kind === 'batch' && source.isGuess !== true) ? source.node : undefined
}

/** An IPFS node may count the first block before it has come. */
function hasData(progress: PinProgress | undefined): boolean {
  return progress !== undefined && (progress.bytes > 0 || progress.blocks > 1)
}
