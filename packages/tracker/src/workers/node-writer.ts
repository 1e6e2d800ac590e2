/**
 * The short path from the feed to the IPFS node. One call carries the pins whose content may be stored, and a batch of
 * downloads. The next call does not wait for these downloads.
 */
import { type AppliedBatch, type PinnedCopy, DivergedError, type NodeBatch } from '@pinset/interface'
import { unpinAll } from '@pinset/model'
import { Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import type { TrackerContext } from '../context.ts'
import type { CopyEvent } from '../machine/transitions.ts'
import type { Task } from '../store/copy-store.ts'
import { Batches } from './batches.ts'
import type { ContentLocator } from './content-locator.ts'
import { BATCH_ROWS, completed, type Job, type Jobs, MISS, postponed, type Results, toFailure } from './jobs.ts'
import type { QuotaGuard } from './quota-guard.ts'
import { waitForUnpins } from './wanted-roots.ts'

interface WriterContext extends Pick<
  TrackerContext,
  'consensus' | 'ipfs' | 'logger' | 'onBatch' | 'pace' | 'settings' | 'store' | 'wake' | 'watch'
> {
  readonly jobs: Jobs
  readonly quotas: QuotaGuard
  readonly locator: ContentLocator
}

interface UnpinContext extends Pick<TrackerContext, 'consensus' | 'ipfs' | 'logger'> {
  readonly jobs: Jobs
}

const WEAKEN_AGAIN_MS = 1_000
/** An unpin that waits for pins pauses for this share of its age, within these limits. */
const UNPIN_PAUSE = { share: 0.2, minMs: 100, maxMs: 30_000 }

export class NodeWriter {
  readonly #context: WriterContext
  readonly #batches: Batches
  readonly #worker: Worker
  /** When the last batch has taken all pending changes, as in `performance.now()`. */
  #lastBatchMs = -Infinity
  /** The number of changes since then. */
  #pending = 0
  /** The running calls of `flushUnpins`. */
  #flushes = 0

  constructor(context: WriterContext) {
    const { logger } = context
    this.#context = context
    this.#batches = new Batches(context)

    this.#worker = new Worker({ task: 'change the pins of the IPFS node', logger }, (signal) => this.#round(signal))
  }

  async start(): Promise<void> {
    await this.#worker.start()
  }

  async stop(): Promise<void> {
    await this.#worker.stop()
    await this.#batches.ended()
  }

  wake(): void {
    this.#worker.wake()
  }

  /** Call this with the number of changes that the feed has delivered. */
  expect(changes: number): void {
    // Otherwise the worker already waits for the next batch.
    if (this.#pending === 0 || this.#pending + changes >= BATCH_ROWS) this.wake()
    this.#pending += changes
  }

  /** Runs the unpins that wait for pins. Call this before a collection that keeps the blocks of unfinished pins. */
  async flushUnpins(signal: AbortSignal): Promise<void> {
    const { ipfs, jobs, store } = this.#context
    if (!ipfs.policy.collectsByItself) return

    this.#flushes += 1
    try {
      for await (const page of store.pages(new Set(['unpin_queued']), BATCH_ROWS)) {
        const unpins = page.filter(({ row }) => row.stage.state === 'unpinning')
        await store.send(unpins.map(({ cid, row }) => ({ cid, event: jobs.begin(undefined), readRow: row })))
      }
      await waitForUnpins(this.#context, signal)
    } finally {
      this.#flushes -= 1
    }
  }

  async #round(signal: AbortSignal): Promise<number> {
    const { watch } = this.#context
    if (watch.store === null) return Infinity

    if (this.#untilChangesMs() === 0) await this.#writeChanges(signal)
    else if (this.#batches.waitMs() === 0) await this.#apply([], signal)
    return Math.min(this.#untilChangesMs(), this.#batches.waitMs())
  }

  /** In a stream, changes wait until they fill a batch. */
  #untilChangesMs(): number {
    const { jobs, pace, store } = this.#context
    if (this.#pending >= BATCH_ROWS) return 0

    const dueMs =
      this.#pending > 0 ? 0 : Math.min(store.waitMs('pin'), jobs.hasCaughtUp ? store.waitMs('unpin') : Infinity)
    return Math.max(dueMs, this.#lastBatchMs + pace.batchDelayMs() - performance.now())
  }

  /** The pins come first, because they may need blocks of the removed pins. */
  async #writeChanges(signal: AbortSignal): Promise<void> {
    const { jobs, onBatch, store } = this.#context
    onBatch?.()
    this.#pending = 0
    this.#lastBatchMs = performance.now()
    const unpins = jobs.hasCaughtUp ? await store.take('unpin', BATCH_ROWS) : []

    const results = await jobs.guard(unpins, signal, async () => {
      const pins = await jobs.take('pin', signal)
      if (Math.max(pins.length, unpins.length) === BATCH_ROWS) this.#lastBatchMs = -Infinity

      await this.#apply(await this.#selectStored(pins, signal), signal)
      return await this.#unpinRemoved(unpins, signal)
    })
    await store.finish(unpins, results)
  }

  /** Returns the pins whose content the node may store, and passes the others on to their next step. */
  async #selectStored(batch: readonly Job[], signal: AbortSignal): Promise<readonly Job[]> {
    const { jobs, quotas, locator } = this.#context
    const tasks = batch.map(({ task }) => task)
    const areLimited = await jobs.guard(tasks, signal, () => quotas.areLimited(batch.map(({ record }) => record)))
    const hints = locator.suggest(batch, this.#batches)

    const stored: Job[] = []
    const passed = new Map<Job, CopyEvent>()
    for (const [at, job] of batch.entries()) {
      // A complete copy stays pinned, also if its owner has a quota.
      if (areLimited[at] === true && job.row.mode !== 'recursive') passed.set(job, MISS)
      else if (hints[at] === undefined) stored.push(job)
      else passed.set(job, hints[at])
    }
    await jobs.finish(passed)
    return stored
  }

  async #apply(stored: readonly Job[], signal: AbortSignal): Promise<void> {
    const { ipfs, jobs, logger } = this.#context
    const download = await jobs.guard(
      stored.map(({ task }) => task),
      signal,
      () => this.#batches.take(signal),
    )
    const batch: NodeBatch = { pins: stored.map((job) => jobs.toMake(job)), fetches: download?.pins }
    if (stored.length === 0 && download === undefined) return

    // After an error, each pin gets an attempt of its own, which reports the reason.
    const applied: AppliedBatch | undefined = await ipfs
      .apply(batch, download?.options ?? { signal })
      .catch((err: unknown) => {
        logger.debug('The IPFS node has not taken a batch of changes', { err })
        return undefined
      })
    download?.observe(applied?.fetched)

    await jobs.run(stored, signal, async () => {
      if (applied === undefined) signal.throwIfAborted()
      return stored.map((job, at) => this.#storedToEvent(job, applied?.pinned[at]) ?? MISS)
    })
  }

  /** Undefined: the node lacks the content. */
  #storedToEvent(job: Job, copy: PinnedCopy | undefined): CopyEvent | undefined {
    const { jobs } = this.#context
    const { pin, row } = job

    // The node keeps all blocks of a pin that has become direct, until the peer has caught up.
    const mayBeRecursive = row.mode === undefined ? copy !== undefined : row.mode === 'recursive'
    if (pin.mode === 'direct' && !jobs.hasCaughtUp && mayBeRecursive) return postponed(WEAKEN_AGAIN_MS)

    return copy && completed(job, copy)
  }

  /** Reads the pinset again, so an unpin never rests on a pinset from before the pins. */
  async #unpinRemoved(tasks: readonly Task[], signal: AbortSignal): Promise<Results> {
    if (tasks.length === 0) return []

    const { consensus, ipfs, jobs, store } = this.#context
    // Such a node would delete the blocks that a removed pin shares with an unfinished pin.
    const mustWait = ipfs.policy.collectsByItself && this.#flushes === 0
    const waitFromMs = mustWait ? await store.oldestArrivingMs() : Infinity
    const cids = tasks.map(({ cid }) => cid)
    const { records } = await consensus.find(cids, { signal })

    const kept = tasks.map(({ row }, at) => {
      if (records[at] !== undefined) return jobs.begin(records[at])
      return row.changedMs >= waitFromMs ? pauseUnpin(Date.now() - row.changedMs) : undefined
    })
    const removed = cids.filter((_, at) => kept[at] === undefined)
    const results = (await unpin(this.#context, removed, signal)).values()
    return kept.map((event) => event ?? results.next().value)
  }
}

function pauseUnpin(ageMs: number): CopyEvent {
  const { share, minMs, maxMs } = UNPIN_PAUSE
  return postponed(Math.min(Math.max(share * ageMs, minMs), maxMs))
}

/** Removes these pins from the node. */
export async function unpin(
  { consensus, ipfs, jobs, logger }: UnpinContext,
  cids: readonly CID[],
  signal: AbortSignal,
): Promise<Results> {
  if (cids.length === 0) return []
  if (consensus.isDiverged()) {
    const error = new DivergedError(
      'this peer has a different state, so it unpins nothing; see `pinset cluster status`',
    )
    return cids.map(() => ({ kind: 'failed', reason: 'error', failure: toFailure(error) }))
  }

  try {
    const results = await unpinAll(ipfs, cids, { signal })
    for (const cid of cids.filter((_, at) => results[at] === 'kept' && jobs.mayName('kept'))) {
      logger.warn(`This peer does not need ${cid.toString()} any more, but ${keptByKubo(cid)}`)
    }
    return results.map((result) =>
      result instanceof Error ? { kind: 'failed', reason: 'error', failure: toFailure(result) } : { kind: 'succeeded' },
    )
  } catch (error) {
    signal.throwIfAborted()
    return cids.map(() => ({ kind: 'failed', reason: 'error', failure: toFailure(error), mayBeUnpinned: true }))
  }
}

export function keptByKubo(cid: CID): string {
  return `Kubo keeps the content for a pin that Pinset did not make; to free the space, run \`ipfs pin rm ${cid.toString()}\` there`
}
