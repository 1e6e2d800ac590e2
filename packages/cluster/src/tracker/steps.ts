/** The workers of the tracker, and when each of them may run. The queues are explained in `copy-row.ts`. */
import type { Startable } from '@pinset/interface'
import { Worker } from '@pinset/resources'

import type { Attempts } from './attempts.ts'
import { fetchSmall, pinAndUnpin } from './batches.ts'
import type { CopyTable } from './copy-table.ts'
import type { Cursor } from './cursor.ts'
import { handOver } from './hand-over.ts'
import type { JobContext } from './jobs.ts'
import type { Reconciler } from './reconciler.ts'
import type { Scrubber } from './scrubber.ts'
import { reportSizes } from './size-reporter.ts'
import type { Sources } from './sources.ts'

export interface TrackerParts extends JobContext {
  readonly cursor: Cursor
  readonly sources: Sources
  readonly attempts: Attempts
  readonly reconciler: Reconciler
  readonly scrubber: Scrubber
}

export interface Steps extends Startable {
  /** See `TrackerContext.wake`. */
  wake(): void
}

/** Pins that nobody has may use this part of the time. */
const ASK_AGAIN_SHARE = 0.1
const SCRUB_RETRY_MS = 5_000

export function createSteps(parts: TrackerParts): Steps {
  const { attempts, jobs, logger, quotas, reconciler, scrubber, settings, sources, table, watch } = parts
  /** A worker that runs `round` while the IPFS node works. */
  const whileNodeWorks = (
    task: string,
    round: (signal: AbortSignal) => Promise<number>,
    share = (): number => 1,
  ): Worker =>
    new Worker({ task, logger, share }, async (signal) => (watch.store === null ? Infinity : await round(signal)))
  /** Such a worker that runs `step` while `waitMs` returns 0. */
  const whenDue = (
    task: string,
    waitMs: () => number,
    step: (signal: AbortSignal) => Promise<void>,
    share?: () => number,
  ): Worker => whileNodeWorks(task, async (signal) => waitMs() || (await step(signal).then(waitMs)), share)
  /** Infinity before this peer has caught up. */
  const whenCaughtUp = (queue: Parameters<CopyTable['waitMs']>[0]): number =>
    jobs.hasCaughtUp ? table.waitMs(queue) : Infinity
  const quotaRestMs = (): number => (quotas.hasStopped ? settings.quotaPauseMs : 0)
  const queued = [
    whenDue(
      'pin and unpin',
      () => Math.min(table.waitMs('new'), whenCaughtUp('unpin')),
      (signal) => pinAndUnpin(parts, signal),
    ),
    whenDue(
      'ask the members for content',
      () => table.waitMs('ask'),
      (signal) => sources.askFirst(signal),
    ),
    whenDue(
      'ask for content again',
      () => table.waitMs('ask-again'),
      async (signal) => attempts.interrupt((await sources.askAgain(signal)).map((key) => ({ key, queue: 'found' }))),
      () => ASK_AGAIN_SHARE,
    ),
    whenDue(
      'fetch small pins',
      () => table.waitMs('small'),
      (signal) => fetchSmall(parts, signal),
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
        (signal) => jobs.runDue(queue, signal, (batch, revision) => reportSizes(parts, batch, { revision, signal })),
      ),
    ),
    whileNodeWorks('fetch pins', (signal) => attempts.fillSlots(signal)),
    new Worker({ task: 'read the quotas', logger, minRestMs: quotaRestMs }, async () => {
      await table.begin((await quotas.takeFitting()).map((cid) => ({ cid, queue: 'new' })))
      return quotas.hasStopped ? 0 : Infinity
    }),
  ]
  const { scrub } = settings
  const all = [
    ...queued,
    new Worker({ task: 'ask silent members', logger }, (signal) =>
      sources.probeSilent(signal).then(() => 2 * settings.retryDelayMs),
    ),
    ...(scrub === null
      ? []
      : [new Worker({ task: 'scrub', logger, retryMs: SCRUB_RETRY_MS }, (signal) => scrubber.round(scrub, signal))]),
  ]
  return {
    start: async () => void (await Promise.all(all.map((worker) => worker.start()))),
    stop: async () => void (await Promise.all(all.map((worker) => worker.stop()))),
    wake: () => queued.forEach((worker) => worker.wake()),
  }
}
