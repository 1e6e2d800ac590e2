/**
 * The running attempts to fetch single pins. Each queue has its own slots. An attempt that has had its time gives way
 * to the next row of its queue, and continues later. So slow or missing content never delays other pins.
 */
import {
  type CompleteCopy,
  DOES_NOT_FIT,
  type ExpectedSize,
  type FetchedPin,
  NoSpaceError,
  NotArrivedError,
  type PinProgress,
  QuotaExceededError,
} from '@pinset/interface'
import { fetchPins, listPublicRoots } from '@pinset/model'
import { LRUCache } from 'lru-cache'

import { askStatus } from '../members/member-copies.ts'
import { FETCH_QUEUES, type FetchQueue, type Queue, type Row, type RowChange } from './copy-row.ts'
import { beganIn, type Job, type JobContext } from './jobs.ts'
import { type Attempt, nothingCame } from './pin-info.ts'
import type { Fetch } from './quota-guard.ts'
import { waitForUnpins } from './wanted-roots.ts'

interface Running extends Attempt {
  readonly row: Row
  readonly abort: AbortController
  /** The queue whose slot it uses. */
  queue: FetchQueue
  /** The end of its turn, and when data last came or the attempt began. As in `performance.now()`. */
  untilMs: number
  lastDataMs: number
  progress: PinProgress | undefined
  searched: string
  done?: Promise<void>
}

const ARRIVING_SLICE_MS = 60_000
const SILENT_SLICE_MS = 20_000
/** With more failed pins, the slots of the queue `silent` are usually busy for hours. */
const MANY_FAILURES = 1_000

/** The room must grow by this factor and by these bytes, because it changes a little all the time. */
const GROWTH = 1.1
const GROWTH_BYTES = 1e6
const MEASURE_MS = 2_000

/** A row in these queues has not searched in vain, and is not complete. */
const HOPEFUL_QUEUES = new Set<Queue | null>(['new', 'ask', 'found', 'first-search', 'arriving'])

const GIVE_WAY = new Error('others wait for this slot')
const CHANGED = new Error('the pinset has changed')
const PAUSED = new Error('the attempts are paused')

export class Attempts {
  /** See `PinTracker.onNoSpace`. */
  onNoSpace: ((pin: Job['pin']) => void) | undefined
  readonly #context: JobContext
  readonly #running = new Map<string, Running>()
  /** The keys of the rows of `ignoreDeclaredSize`. */
  readonly #insisted = new Set<string>()
  /** By `originsId`: when a pin with these origins last got data from outside, as in `performance.now()`. */
  readonly #deliveredMs = new LRUCache<number, number>({ max: 4096 })
  #pauses = 0

  constructor(context: JobContext) {
    this.#context = context
  }

  /** The running attempts, by the keys of their rows. */
  get running(): ReadonlyMap<string, Attempt> {
    return this.#running
  }

  /**
   * Whether this peer is getting a pin from outside of the cluster. Within `silentMs`, its work must have begun, or
   * data must have come. While the pin waits for a slot, the data of other pins with the same origins counts.
   */
  isAdvancing(row: Row): boolean {
    const { settings, watch } = this.#context
    if (watch.error !== null || row.source !== '') return false

    const isRecent = (timeMs = -Infinity): boolean => performance.now() - timeMs < settings.silentMs
    const attempt = this.#running.get(row.key)
    const isHopeful = row.errorCode === null && HOPEFUL_QUEUES.has(row.queue)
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

    const { table } = this.#context
    for (const queue of FETCH_QUEUES) {
      const free = this.#countSlots(queue) - this.#inSlots(queue).length
      if (free > 0) {
        for (const row of await table.take(queue, free)) this.#start(row, queue, signal)
      }
      await this.#makeRoom(queue)
    }
    return Math.min(...FETCH_QUEUES.map((queue) => Math.max(table.waitMs(queue), this.#untilFreeMs(queue))))
  }

  /** These rows are in a new queue. An attempt continues if its data arrives and is still wanted. */
  interrupt(rows: readonly Pick<Row, 'key' | 'queue'>[]): void {
    for (const { key, queue } of rows) {
      const attempt = this.#running.get(key)
      if (beganIn({ queue }) !== 'new' || attempt?.progress === undefined) attempt?.abort.abort(CHANGED)
    }
  }

  /** Fetches this pin whatever size its blocks declare, until it is complete or has filled the node. */
  ignoreDeclaredSize({ key }: Row): void {
    this.#insisted.add(key)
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

  /** Without outsiders, a search only repeats the questions of `Sources`. So a long list of them gets only one slot. */
  #countSlots(queue: FetchQueue): number {
    const { settings, table, watch } = this.#context
    if (queue !== 'silent' || !watch.isAlone) return settings.concurrency

    const failed = table.lastCounts.find(({ status, damage }) => status === 'pin_error' && damage === 'none')
    return (failed?.rows ?? 0) > MANY_FAILURES ? 1 : settings.concurrency
  }

  #inSlots(queue: FetchQueue): readonly Running[] {
    return [...this.#running.values()].filter((attempt) => attempt.queue === queue)
  }

  /** The time until a slot of this queue can be free. Infinity: wait for the end of an attempt. */
  #untilFreeMs(queue: FetchQueue): number {
    const attempts = this.#inSlots(queue)
    if (attempts.length < this.#countSlots(queue)) return 0
    if (attempts.some(({ abort }) => abort.signal.aborted)) return Infinity
    return Math.min(...attempts.map((attempt) => this.#giveWayMs(attempt))) - performance.now()
  }

  /**
   * From this time on, the attempt gives way to a waiting row. A long turn ends early if the data stops, as at a lost
   * block. The allowed pause grows with each turn, because one block may take long on a slow line.
   */
  #giveWayMs({ queue, row, untilMs, lastDataMs, progress }: Running): number {
    const pauseMs = this.#context.settings.firstSliceMs * 2 ** Math.max(2, row.turns)
    return queue === 'arriving' || hasData(progress) ? Math.min(untilMs, lastDataMs + pauseMs) : untilMs
  }

  async #makeRoom(queue: FetchQueue): Promise<void> {
    const { table } = this.#context
    if (
      table.waitMs(queue) > 0 ||
      this.#inSlots(queue).length < this.#countSlots(queue) ||
      this.#untilFreeMs(queue) > 0
    ) {
      return
    }

    const waiting = await table.countDue(queue, this.#context.settings.concurrency)
    const overdue = this.#inSlots(queue).filter((attempt) => this.#giveWayMs(attempt) <= performance.now())
    for (const attempt of overdue.sort((a, b) => a.untilMs - b.untilMs).slice(0, waiting)) {
      const next = attempt.progress === undefined ? 'silent' : 'arriving'
      const hasSlot = this.#inSlots(next).length < this.#countSlots(next)
      if (next !== queue && hasSlot) this.#takeSlot(attempt, next)
      else attempt.abort.abort(GIVE_WAY)
    }
  }

  #takeSlot(attempt: Running, queue: FetchQueue): void {
    const sliceMs =
      { arriving: ARRIVING_SLICE_MS, silent: SILENT_SLICE_MS }[queue as string] ?? this.#context.settings.firstSliceMs
    attempt.queue = queue
    attempt.untilMs = performance.now() + (queue === 'arriving' ? sliceMs * 2 ** attempt.row.turns : sliceMs)
  }

  #start(row: Row, queue: FetchQueue, stopping: AbortSignal): void {
    const abort = new AbortController()
    const lastDataMs = performance.now()
    const attempt: Running = { row, abort, queue, untilMs: 0, lastDataMs, progress: undefined, searched: '' }
    if (stopping.aborted) abort.abort(stopping.reason)
    // A pause may have begun while the row was read.
    if (this.#pauses > 0) abort.abort(PAUSED)

    this.#takeSlot(attempt, queue)
    this.#running.set(row.key, attempt)
    attempt.done = this.#context.jobs
      .run([row], abort.signal, async (jobs) => {
        const [job] = jobs as [Job]
        const change = await this.#attempt(job, attempt)
        if (change?.errorCode === 'ERR_NO_SPACE') this.onNoSpace?.(job.pin)
        return [change]
      })
      .catch(() => {}) // the pinset was not readable, and the row is due again
      .finally(() => {
        if (this.#running.get(row.key) === attempt) this.#running.delete(row.key)
        this.#context.wake()
      })
  }

  async #attempt(job: Job, attempt: Running): Promise<RowChange> {
    const { jobs, quotas, watch } = this.#context
    const { row, record } = job
    const { signal } = attempt.abort
    const { roomBytes = 0 } = watch
    if (roomBytes < row.neededBytes) return { ...jobs.fail(row, row.error, 'ERR_NO_SPACE'), queue: 'found' }

    const fetch: Fetch = (fetching, onBytes) => this.#fetch(job, attempt, { onBytes, signal: fetching })
    const wasComplete = row.mode === 'recursive' || row.mode === job.pin.mode || row.damage !== 'none'
    try {
      return jobs.complete(job, await (wasComplete ? fetch(signal, () => {}) : quotas.fetch(record, signal, fetch)))
    } catch (error) {
      if (!signal.aborted) await watch.check()
      if (error instanceof NoSpaceError) return await this.#afterNoSpace(job, roomBytes, error)
      if (error instanceof QuotaExceededError) return { ...jobs.fail(row, error, error.code), queue: 'found' }
      return this.#afterEnd(job, attempt, error)
    }
  }

  async #fetch(
    job: Job,
    attempt: Running,
    { onBytes, signal }: { readonly onBytes: (bytes: number) => void; readonly signal: AbortSignal },
  ): Promise<CompleteCopy> {
    const { ipfs, jobs, table, watch } = this.#context
    const { row, pin } = job
    let { search } = row
    const onProgress = (progress: PinProgress): void => {
      attempt.progress = progress
      attempt.lastDataMs = performance.now()
      if (progress.bytes > 0) this.#noteDelivery(row)
      if (search !== 'unknown' && hasData(progress)) {
        search = 'unknown'
        void table.change([[row, { search }]])
      }
      this.#context.changed.add(row.cid)
      onBytes(progress.bytes)
    }

    const size = this.#findSize(job)
    // The pins that were just removed may make the room.
    const isTight = (size?.knownBytes ?? size?.estimatedBytes ?? 0) > (watch.roomBytes ?? Infinity)
    if (isTight) await waitForUnpins(this.#context, signal)

    const { origins, visibility, pinUpdate: oldVersion } = pin
    const shardOf = await this.#findShardOf(job, signal)
    const [result] = await fetchPins(ipfs, [{ ...jobs.toMake(job), origins, visibility, oldVersion, size, shardOf }], {
      sources: row.source === '' ? [] : [row.source],
      onProgress,
      onSearch: (found) => {
        attempt.searched = found
      },
      signal,
    })
    if (result instanceof NoSpaceError || !(result instanceof Error)) this.#insisted.delete(row.key)
    if (result === undefined || result instanceof Error) throw result ?? new Error('the IPFS node has sent no result')

    this.#noteDelivery(row)
    return result
  }

  #noteDelivery({ originsId, source }: Row): void {
    if (originsId !== 0 && source === '') this.#deliveredMs.set(originsId, performance.now())
  }

  /** See `FetchedPin.shardOf`. A shard that another member has whole needs no origin, like any other pin. */
  async #findShardOf({ pin, record, row }: Job, signal: AbortSignal): Promise<FetchedPin['shardOf']> {
    const { consensus, jobs, rpc } = this.#context
    const root = listPublicRoots(record).find((each) => !each.equals(pin.cid))
    if (root === undefined || pin.origins.length === 0 || row.source === '') return root

    const others = consensus.status().members.filter(({ peerId, reachable }) => reachable && peerId !== jobs.peerId)
    const responses = await Promise.all(
      others.map(({ peerId }) => askStatus(rpc, peerId, [pin.cid], { isRecordEnough: true, signal })),
    )
    return responses.some(({ results }) => results[0]?.isComplete) ? undefined : root
  }

  /** Undefined for a direct pin and for a repair, which need few blocks. */
  #findSize({ row, pin }: Job): ExpectedSize | undefined {
    if (pin.mode === 'direct' || row.damage === 'damaged') return undefined

    const hasEstimate = row.sourceBytes > 0 && row.sourceBytes < Number.MAX_SAFE_INTEGER
    const estimatedBytes = hasEstimate ? row.sourceBytes : undefined
    return { knownBytes: pin.bytes, estimatedBytes, ignoresDeclared: this.#insisted.has(row.key) }
  }

  /**
   * A pin that does not fit is fetched again only when the room has grown, or when a person asks for it. Call
   * this after a health check.
   *
   * @param roomBytes - the room before the attempt.
   */
  async #afterNoSpace({ row, pin }: Job, roomBytes: number, error: NoSpaceError): Promise<RowChange> {
    const { ipfs, jobs, watch } = this.#context
    const left = watch.roomBytes ?? 0
    const signal = AbortSignal.timeout(MEASURE_MS)
    const [stat] = await ipfs.stat([row.cid], { signal }).catch(() => [])
    const declared = stat?.estimatedBytes ?? Infinity

    // Other pins may have taken the space. But the declared size may be false, so it counts only once.
    const tooLittle = Math.max(left, row.neededBytes === 0 ? Math.min(roomBytes, declared) : roomBytes)
    const grownBytes = Math.min(Math.ceil(tooLittle * GROWTH + GROWTH_BYTES), Number.MAX_SAFE_INTEGER)
    // Room for the known size is worth one more attempt.
    const { bytes = Infinity } = pin
    const neededBytes = row.neededBytes < bytes ? Math.min(grownBytes, bytes) : grownBytes

    const message = `${DOES_NOT_FIT} ${error.message}`
    return { ...jobs.fail(row, message, error.code), queue: 'found', neededBytes }
  }

  /** The change for an attempt that was ended, or has failed. */
  #afterEnd({ row, pin }: Job, { abort: { signal }, queue, progress, searched }: Running, error: unknown): RowChange {
    const { jobs, table, watch } = this.#context
    // While the IPFS node does not respond, its rows wait. This is not a failure of the pins.
    if (watch.error !== null || (signal.aborted && signal.reason !== GIVE_WAY)) return {}

    // A source that has failed once may work the next time.
    const hadSource = row.queue === 'found' || row.queue === 'arriving'
    const next =
      progress === undefined
        ? ({ queue: 'silent', source: '', ...(hadSource && { askMs: jobs.nextAskMs(row, pin) }) } as const)
        : ({ queue: 'arriving', source: '' } as const)
    if (error instanceof NotArrivedError) return { ...jobs.fail(row, error, error.code), ...next }
    if (!signal.aborted) return { ...jobs.fail(row, error), ...next }

    if (progress !== undefined) return { ...next, dueMs: table.nowMs, turns: row.turns + 1 }
    // One short turn without data proves nothing.
    if (queue !== 'silent' && row.turns === 0) return { ...next, turns: 1 }
    return { ...jobs.fail(row, nothingCame(searched), 'ERR_NOT_ARRIVED'), ...next }
  }
}

/** An IPFS node may count the first block before it has come. */
function hasData(progress: PinProgress | undefined): boolean {
  return progress !== undefined && (progress.bytes > 0 || progress.blocks > 1)
}
