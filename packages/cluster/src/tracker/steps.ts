/** The workers of the tracker, and when each of them may run. The queues are explained in `copy-row.ts`. */
import type { Startable } from '@pinset/interface'
import { Worker, type WorkerInit } from '@pinset/resources'

import type { Attempts } from './attempts.ts'
import { createFetcher, pinAndUnpin } from './batches.ts'
import type { CopyTable } from './copy-table.ts'
import type { RowContext } from './cursor.ts'
import { afterFirstHolder } from './first-holder.ts'
import { handOver } from './hand-over.ts'
import type { Step } from './jobs.ts'
import type { BatchQueue } from './new-pins.ts'
import type { Reconciler } from './reconciler.ts'
import { scrubIfDue } from './scrubber.ts'
import { reportSizes } from './size-reporter.ts'
import type { Sources } from './sources.ts'
import type { Verifier } from './verifier.ts'

export interface TrackerParts extends RowContext {
  readonly sources: Sources
  readonly attempts: Attempts
  readonly reconciler: Reconciler
  readonly verifier: Verifier
}

export interface Steps extends Startable {
  /** See `TrackerContext.wake`. */
  wake(): void
}

/** Pins that nobody has may use this part of the time. */
const ASK_AGAIN_SHARE = 0.1
/** One batch uses the network while another one waits for its first response, or for the disk. */
const PARALLEL_BATCHES = 2
const SCRUB_RETRY_MS = 5_000

export function createSteps(parts: TrackerParts): Steps {
  const { attempts, consensus, jobs, logger, quotas, reconciler, settings, sources, table, watch } = parts
  const { newPins } = parts.cursor

  /** A worker that runs `round` while the IPFS node works. */
  const whileNodeWorks = (
    task: string,
    round: (signal: AbortSignal) => Promise<number>,
    init?: Partial<WorkerInit>,
  ): Worker =>
    new Worker({ task, logger, ...init }, async (signal) => (watch.store === null ? Infinity : await round(signal)))

  /** Such a worker that runs `step` while `waitMs` returns 0. */
  const whenDue = (
    task: string,
    waitMs: () => number,
    step: (signal: AbortSignal) => Promise<void>,
    init?: Partial<WorkerInit>,
  ): Worker => whileNodeWorks(task, async (signal) => waitMs() || (await step(signal).then(waitMs)), init)

  /** Infinity before this peer has caught up. */
  const whenCaughtUp = (queue: Parameters<CopyTable['waitMs']>[0]): number =>
    jobs.hasCaughtUp ? table.waitMs(queue) : Infinity
  const waitMsOf = (queue: BatchQueue): number => Math.min(newPins.waitMs(queue), table.waitMs(queue))

  /** Such a worker for a queue that has rows in memory and in the table. */
  const inBatches = (task: string, queue: BatchQueue, step: Step, maxBytes?: () => number): Worker =>
    whenDue(
      task,
      () => waitMsOf(queue),
      async (signal) => {
        await newPins.runDue(queue, signal, step, maxBytes?.())
        await jobs.runDue(queue, signal, step)
      },
    )

  const pinner: Worker = whenDue(
    'pin and unpin',
    () => Math.min(waitMsOf('new'), whenCaughtUp('unpin')),
    (signal) => pinAndUnpin(parts, newPins, signal),
    { subscribe: () => [consensus.events.on('pin:apply', () => pinner.wake())] },
  )
  const fetcher = createFetcher(parts, sources)
  const queued = [
    pinner,
    inBatches('ask the members for content', 'ask', afterFirstHolder(parts, sources.askFirst)),
    ...Array.from({ length: PARALLEL_BATCHES }, () =>
      inBatches('fetch pins from members', 'batch', fetcher.step, fetcher.maxBytes),
    ),
    whenDue(
      'ask for content again',
      () => table.waitMs('ask-again'),
      (signal) => sources.askAgain(signal),
      { share: () => ASK_AGAIN_SHARE },
    ),
    // Before the reconciliation, the node may lack the pin of a copy that it still stores.
    whenDue(
      'hand pins over',
      () => (reconciler.isReconciled ? whenCaughtUp('hand-over') : Infinity),
      (signal) => handOver(parts, signal),
    ),
    ...(['size', 'large-size'] as const).map((queue) =>
      whenDue(
        'record the sizes of pins',
        () => whenCaughtUp(queue),
        (signal) => jobs.runDue(queue, signal, (batch) => reportSizes(parts, batch, signal)),
      ),
    ),
    whileNodeWorks('fetch pins', async (signal) =>
      Math.min(await quotas.resumeFitting(), await attempts.fillSlots(signal)),
    ),
  ]

  const { scrub } = settings
  const all = [
    ...queued,
    new Worker({ task: 'watch the members for content', logger }, (signal) => sources.watchMembers(signal)),
    new Worker({ task: 'watch the origins for content', logger }, (signal) => sources.watchOrigins(signal)),
    ...(scrub === null
      ? []
      : [new Worker({ task: 'scrub', logger, retryMs: SCRUB_RETRY_MS }, (signal) => scrubIfDue(parts, scrub, signal))]),
  ]

  return {
    start: async () => void (await Promise.all(all.map((worker) => worker.start()))),
    stop: async () => void (await Promise.all(all.map((worker) => worker.stop()))),
    wake: () => queued.forEach((worker) => worker.wake()),
  }
}
