/** The steps that pin, fetch and unpin many CIDs with one call to the IPFS node. */
import { type CompleteCopy, DivergedError, type PinProgress } from '@pinset/interface'
import { fetchPins, pinStored, unpinAll } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { setImmediate } from 'node:timers/promises'

import { SMALL_PIN_BYTES } from '../rpc/methods.ts'
import type { Row, RowChange } from './copy-row.ts'
import { BATCH_ROWS, type Job, type JobContext, selectFitting, type Step } from './jobs.ts'
import type { NewPins } from './new-pins.ts'
import type { Sources } from './sources.ts'

const BATCH_BYTES = { min: 256 << 10, first: 8 << 20, max: 64 << 20 }
/** Between two checks, at least this part of a batch has to arrive. */
const MIN_PROGRESS_SHARE = 1 / 4
/** A batch may bring this multiple of its estimated bytes. */
const MAX_OVERRUN_FACTOR = 2
const CUT = new Error('the batch is too slow or too large')

interface FetchedBatch {
  /** For each pin: its copy, if it is complete. */
  readonly copies: readonly (CompleteCopy | undefined)[]
  /** The call has failed, or was ended early. */
  readonly wasCut: boolean
  readonly arrivedBytes: number
}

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
  const pin: Step = (batch, running) => pinNew(context, batch, running)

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

async function pinNew(context: JobContext, batch: readonly Job[], signal: AbortSignal): Promise<readonly RowChange[]> {
  const { ipfs, jobs, logger, quotas, table } = context
  const areLimited = await quotas.areLimited(batch.map(({ record }) => record))
  const sources = findHolders(
    context,
    batch.filter((_, at) => areLimited[at] === false),
  )

  // A complete copy stays pinned, also if its owner has a quota.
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
  const found = pins.length === 0 ? [] : await pinStored(ipfs, pins, { signal }).catch(giveUp)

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
    if (source !== undefined && sourceBytes <= SMALL_PIN_BYTES) sources.set(job, { source, sourceBytes })
  }
  return sources
}

/** After a missed change, a row of the table does not know the mode of the copy that the node has. */
function mayBeRecursive({ id, mode }: Row, copy: CompleteCopy | undefined): boolean {
  const isInTable = id > 0
  return mode === 'recursive' || (mode === null && isInTable && copy !== undefined)
}

/**
 * The step for the queue `batch`. A pin that fails gets an attempt of its own, which reports the reason.
 *
 * A batch is limited by its bytes. This limit follows the speed of the network, so a batch usually takes a few
 * seconds, and at most nine checks of its progress. The pins of a batch that was cut get another batch if some were
 * completed, or if data came and a smaller batch can follow. If a source has completed no pin of such a batch, the
 * members are asked again about its waiting pins.
 */
export function createFetcher(
  context: JobContext,
  { doubted }: Pick<Sources, 'doubted'>,
): { readonly step: Step; readonly maxBytes: () => number } {
  const { jobs, settings } = context
  const checkMs = 2 * settings.firstSliceMs
  let maxBytes = BATCH_BYTES.first

  const adjustLimit = (bytes: number, arrivedBytes: number, checks: number): void => {
    // A dead source says nothing about the network.
    if (arrivedBytes === 0) return

    const bytesPerCheck = Math.max(arrivedBytes / Math.max(1, checks), BATCH_BYTES.min)
    if (bytesPerCheck < bytes / 2) maxBytes = Math.min(maxBytes, bytesPerCheck)
    else if (checks < 1 / 3 && bytes > maxBytes / 2) maxBytes = Math.min(maxBytes * 2, BATCH_BYTES.max)
  }

  const step: Step = async (due, signal) => {
    const changes = new Map<Job, RowChange>()
    for (const job of due.filter(({ row }) => doubted.has(row.source))) changes.set(job, { queue: 'ask', source: '' })

    const waiting = due.filter((job) => !changes.has(job)).toSorted((a, b) => a.row.dueMs - b.row.dueMs)
    const selected = selectFitting(waiting, maxBytes)
    for (const job of selected) changes.set(job, { queue: 'found', turns: 1 })
    const batch = await selectWithinQuotas(context, selectWithinRoom(context, selected))
    const bytes = sumBytes(batch)

    const startMs = performance.now()
    const { copies, wasCut, arrivedBytes } = await fetchBatch(context, batch, checkMs, signal)
    adjustLimit(bytes, arrivedBytes, (performance.now() - startMs) / checkMs)

    const canSplit = arrivedBytes > 0 && batch.length > 1 && bytes > maxBytes
    const delivering = new Set(batch.flatMap(({ row }, at) => (copies[at] === undefined ? [] : row.source)))
    const mayContinue = wasCut && (canSplit || delivering.size > 0)
    for (const [at, job] of batch.entries()) {
      const copy = copies[at]
      if (copy !== undefined) changes.set(job, jobs.complete(job, copy))
      else if (mayContinue) changes.delete(job)

      if (wasCut && !delivering.has(job.row.source)) doubted.add(job.row.source)
    }
    return due.map((job) => (changes.has(job) ? (changes.get(job) ?? null) : {}))
  }

  return { step, maxBytes: () => maxBytes }
}

/** The other pins get attempts of their own, which check their sizes exactly. */
function selectWithinRoom({ watch }: JobContext, batch: readonly Job[]): readonly Job[] {
  let { roomBytes = Infinity } = watch
  return batch.filter(({ row }) => {
    if (row.sourceBytes > roomBytes) return false
    roomBytes -= row.sourceBytes
    return true
  })
}

/** Reserves the bytes of the pins that have a quota and no size. Leaves out those that may not fit. */
async function selectWithinQuotas({ quotas }: JobContext, batch: readonly Job[]): Promise<readonly Job[]> {
  const areLimited = await quotas.areLimited(batch.map(({ record }) => record))
  const sizes = batch.flatMap(({ record, row: { measuredBytes } }, at) =>
    areLimited[at] === true && measuredBytes !== null ? [[record, measuredBytes] as const] : [],
  )

  const admitted = await quotas.admitMeasured(new Map(sizes))
  return batch.filter(({ record }, at) => areLimited[at] === false || admitted.has(record))
}

/** Checks the progress every `checkMs`, and cuts the call if too little or too much has arrived. */
async function fetchBatch(
  { ipfs, jobs, quotas }: JobContext,
  batch: readonly Job[],
  checkMs: number,
  outer: AbortSignal,
): Promise<FetchedBatch> {
  if (batch.length === 0) {
    // Many steps without a call must not block the thread.
    await setImmediate()
    return { copies: [], wasCut: false, arrivedBytes: 0 }
  }

  const pins = batch.map((job) => jobs.toMake(job))
  const sources = [...new Set(batch.map(({ row }) => row.source))]
  const expectedBytes = sumBytes(batch)

  let reportedBytes = 0
  const onProgress = ({ bytes }: PinProgress): void => {
    reportedBytes = bytes
  }

  const cut = new AbortController()
  let checkedBytes = 0
  const timer = setInterval(() => {
    const isTooSlow = reportedBytes - checkedBytes <= MIN_PROGRESS_SHARE * expectedBytes
    if (isTooSlow || reportedBytes > MAX_OVERRUN_FACTOR * expectedBytes) cut.abort(CUT)
    checkedBytes = reportedBytes
  }, checkMs)

  const signal = AbortSignal.any([outer, cut.signal])
  const results = await fetchPins(ipfs, pins, { sources, onProgress, signal }).catch(() => undefined)
  clearInterval(timer)

  const copies =
    results?.map((result) => (result instanceof Error ? undefined : result)) ??
    (outer.aborted ? [] : await pinStored(ipfs, pins, { signal: outer }).catch(() => []))
  await quotas.releaseMissing(pins.filter((_, at) => copies[at] === undefined))
  outer.throwIfAborted()

  // A Kubo reports no progress for a quick pin.
  const completeBytes = sumBytes(batch.filter((_, at) => copies[at] !== undefined))
  return { copies, wasCut: results === undefined, arrivedBytes: Math.max(reportedBytes, completeBytes) }
}

function sumBytes(batch: readonly Job[]): number {
  return batch.reduce((sum, { row }) => sum + row.sourceBytes, 0)
}

/**
 * Removes the pins of these rows from the node.
 *
 * @returns the change for each row.
 */
export async function unpin(
  { consensus, ipfs, jobs, logger }: JobContext,
  rows: readonly Row[],
  signal: AbortSignal,
): Promise<readonly RowChange[]> {
  if (consensus.isDiverged()) {
    const error = new DivergedError(
      'this peer has a different state, so it unpins nothing; see `pinset cluster status`',
    )
    return rows.map((row) => jobs.fail(row, error))
  }

  const cids = rows.map(({ cid }) => cid)
  try {
    const results = await unpinAll(ipfs, cids, { signal })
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

export function keptByKubo(cid: CID): string {
  return `Kubo keeps the content for a pin that Pinset did not make; to free the space, run \`ipfs pin rm ${cid.toString()}\` there`
}
