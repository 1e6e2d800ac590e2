/** The steps that pin and unpin many CIDs with one call to the IPFS node. */
import type { CompleteCopy, PinStatus } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { setTimeout } from 'node:timers/promises'

import { MAX_BATCHED_BYTES } from './batch-fetcher.ts'
import type { Row, RowChange } from './copy-row.ts'
import { BATCH_ROWS, type Job, type JobContext, type Step } from './jobs.ts'
import type { NewPins } from './new-pins.ts'

/** Includes `unpin_queued`, because a pin can move to other peers before this peer has pinned its stored content. */
const UNFINISHED: readonly PinStatus[] = ['pin_queued', 'pinning', 'pin_error', 'unpin_queued']
/** A write may wait for the collection, so a long queue of unpins must not hold it up. */
const UNPINS_WAIT_MS = 3_000
const UNPINS_LOOK_MS = 20

/**
 * Runs one batch of the queues `new` and `unpin`. The pins come first, because they may need blocks of the removed
 * pins.
 */
export async function pinAndUnpin(context: JobContext, newPins: NewPins, signal: AbortSignal): Promise<void> {
  const { jobs, table } = context
  const [pins, unpins] = await Promise.all([
    table.take('new', BATCH_ROWS),
    jobs.hasCaughtUp ? table.take('unpin', BATCH_ROWS) : [],
  ])
  const pin: Step = (batch, running) => pinStored(context, batch, running)

  try {
    await newPins.runDue('new', signal, pin)
  } finally {
    // Each run reads the pinset, so an unpin never rests on a pinset from before the pins.
    try {
      await jobs.run(pins, signal, pin)
    } finally {
      await jobs.run(unpins, signal, pin, (rows) => unpin(context, rows, signal))
    }
  }
}

async function pinStored(
  context: JobContext,
  batch: readonly Job[],
  signal: AbortSignal,
): Promise<readonly RowChange[]> {
  const { ipfs, jobs, logger, quotas, table } = context
  const areLimited = await quotas.areLimited(batch.map(({ record }) => record))
  const sources = findHolders(
    context,
    batch.filter((_, at) => areLimited[at] === false),
  )

  // A quota never costs a copy.
  const allowed = batch.filter(
    (job, at) => !sources.has(job) && (areLimited[at] === false || job.row.mode === 'recursive'),
  )
  const pins = allowed.map((job) => jobs.toMake(job))
  // After an error, each pin gets an attempt of its own, which reports the reason.
  const giveUp = (err: unknown): [] => {
    signal.throwIfAborted()
    logger.debug('Cannot pin stored content', { err })
    return []
  }
  const found = pins.length === 0 ? [] : await ipfs.pinStored(pins, { signal }).catch(giveUp)

  const copies = new Map(found.map((copy, at) => [allowed[at], copy]))
  return batch.map((job) => {
    const source = sources.get(job)
    if (source !== undefined) return { queue: 'batch', search: 'unknown', ...source }

    const copy = copies.get(job)
    // The node keeps all blocks of a pin that has become direct, until the peer has caught up.
    if (job.pin.mode === 'direct' && !jobs.hasCaughtUp && mayBeRecursive(job.row, copy)) {
      return { dueMs: table.nowMs + 1_000 }
    }

    return copy === undefined ? { queue: 'ask' } : jobs.complete(job, copy)
  })
}

/**
 * The sources of the small new pins whose holder is another member with a working node, by its last report. The fetch
 * of such a pin needs no call before it, and also finds stored content.
 */
function findHolders(
  { consensus, jobs, reports }: JobContext,
  batch: readonly Job[],
): ReadonlyMap<Job, Pick<Row, 'source' | 'sourceBytes'>> {
  const sources = new Map<Job, Pick<Row, 'source' | 'sourceBytes'>>()
  const named = batch.filter(({ holder }) => holder !== undefined && holder !== jobs.peerId)
  // A peer that catches up sees old holders.
  if (named.length === 0 || !jobs.hasCaughtUp) return sources

  const reachable = consensus.status().members.filter((member) => member.reachable)
  const reported = new Map(reports?.current.map(({ peerId, ipfs }) => [peerId, ipfs?.id]))
  const nodes = new Map(reachable.map(({ peerId }) => [peerId, reported.get(peerId)]))
  for (const job of named) {
    const source = job.holder && nodes.get(job.holder)
    const sourceBytes = job.pin.bytes ?? Infinity
    if (source !== undefined && sourceBytes <= MAX_BATCHED_BYTES) sources.set(job, { source, sourceBytes })
  }
  return sources
}

/** After a missed change, a row of the table does not know the mode of the copy that the node has. */
function mayBeRecursive({ id, mode }: Row, copy: CompleteCopy | undefined): boolean {
  const isInTable = id > 0
  return mode === 'recursive' || (mode === null && isInTable && copy !== undefined)
}

/**
 * Removes the pins of these rows from the node.
 *
 * @returns the change for each row.
 */
export async function unpin(
  { ipfs, jobs, logger }: JobContext,
  rows: readonly Row[],
  signal: AbortSignal,
): Promise<readonly RowChange[]> {
  const cids = rows.map(({ cid }) => cid)
  try {
    const results = await ipfs.unpin(cids, { signal })
    for (const cid of cids.filter((_, at) => results[at] === 'kept' && jobs.mayName('kept'))) {
      logger.warn(`This peer does not need ${cid.toString()} any more, but ${keptByKubo(cid)}`)
    }
    return rows.map((row, at) => (results[at] instanceof Error ? jobs.fail(row, results[at]) : null))
  } catch (error) {
    signal.throwIfAborted()
    // The node may have removed some of the pins.
    return rows.map((row) => ({ ...jobs.fail(row, error), mode: null }))
  }
}

/**
 * Waits briefly for the queued unpins. Call this before a garbage collection, so that it treats their blocks as removed
 * content.
 */
export async function waitForUnpins({ jobs, table, watch }: JobContext, signal: AbortSignal): Promise<void> {
  const timeout = AbortSignal.timeout(UNPINS_WAIT_MS)
  const canUnpin = (): boolean => jobs.hasCaughtUp && watch.error === null && table.failure === null

  while (!timeout.aborted && canUnpin() && (await table.hasWork('unpin'))) {
    await setTimeout(UNPINS_LOOK_MS, undefined, { signal })
  }
}

export function keptByKubo(cid: CID): string {
  return `Kubo keeps the content for a pin that Pinset did not make; to free the space, run \`ipfs pin rm ${cid.toString()}\` there`
}

/**
 * Pins the stored content of all waiting rows, unless it exceeds a quota or the storage limit. Call this before a
 * garbage collection. `WantedRoots` alone is not enough: the node learns the links inside an identity CID only from
 * this call, and a pin costs a Kubo less than leases for all its blocks.
 */
export async function pinWaiting({ consensus, ipfs, quotas, table }: JobContext, signal: AbortSignal): Promise<void> {
  for (let after: CID | null = null; ;) {
    const rows: readonly Row[] = await table.list(UNFINISHED, after, BATCH_ROWS)
    after = rows.at(-1)?.cid ?? null
    if (after === null) return
    const fitting = rows.filter(({ errorCode }) => errorCode !== 'ERR_NO_SPACE')
    const { records } = await consensus.find(
      fitting.map(({ cid }) => cid),
      { signal },
    )
    const waiting = fitting.flatMap(({ queue, mode }, at) => {
      const record = records[at]
      // The node has pinned a complete copy already, and its hand-over may be removing that pin now.
      return record === undefined || (queue === 'hand-over' && mode === record.pin.mode) ? [] : record
    })
    await ipfs.pinStored(await quotas.admitStored(waiting, new Map(), signal), { isThorough: true, signal })
  }
}
