/**
 * The hand-over rule: when a pin is no longer allocated to a peer, the peer keeps what it has until the allocated peers
 * have verified copies. It also keeps a damaged or partial copy, which may have the only sound copy of some blocks.
 *
 * An unfinished download waits for only one verified copy. Otherwise, full peers could wait for each other's room.
 */
import { IpfsError, messageOf } from '@pinset/interface'
import { pinStored } from '@pinset/model'

import { verifyCopies } from '../release/verify-copies.ts'
import { unpin } from './batches.ts'
import type { RowChange, RowFields } from './copy-row.ts'
import type { Job, JobContext } from './jobs.ts'
import { wasNeverComplete } from './verifier.ts'

/** The columns that describe a complete copy. Null: the copy is incomplete. */
type Held = Partial<RowFields> | null

const INCOMPLETE = 'the copy is incomplete; this peer keeps it until the allocated peers have verified theirs'

/** Runs one batch of the queue `hand-over`. */
export async function handOver(context: JobContext, signal: AbortSignal): Promise<void> {
  const { jobs, logger } = context
  await jobs.runDue('hand-over', signal, (batch) =>
    decide(context, batch, signal).catch((err: unknown) => {
      signal.throwIfAborted()
      logger.debug('Cannot check the pins that other peers hold now; trying again', { err })
      // Without an error, a waiting row tells other peers that this peer has a complete copy.
      return batch.map(({ row }) => ({ ...jobs.retry(row), error: messageOf(err), errorCode: 'ERR_IPFS' as const }))
    }),
  )
}

async function decide(context: JobContext, batch: readonly Job[], signal: AbortSignal): Promise<RowChange[]> {
  const { consensus, jobs, watch } = context
  const held = await keepStored(context, batch, signal)
  const dependencies = [...held].map(([{ pin, row }, copy]) => ({
    pin,
    release: { id: row.changedMs, ageMs: () => Math.max(0, Date.now() - row.changedMs) },
    needsOneCopy: copy === null && wasNeverComplete(row),
  }))
  const verdicts = await verifyCopies(context, dependencies, { signal })

  const { identity, error } = await watch.health()
  if (identity === null) throw new IpfsError(error)
  const { records } = await consensus.find(
    dependencies.map(({ pin }) => pin.cid),
    { signal },
  )

  const changes = new Map<Job, RowChange>()
  const released: Job[] = []
  for (const [at, [job, copy]] of [...held].entries()) {
    const verdict = verdicts[at]
    // If an allocated peer uses the IPFS node of this peer, the copy on this node belongs to that peer.
    if (verdict?.nodes.has(identity.id) === true) continue

    const isUnchanged = records[at]?.modifiedIndex === job.record.modifiedIndex
    if (verdict?.kind === 'verified' && isUnchanged) {
      released.push(job)
    } else {
      changes.set(job, { ...jobs.retry(job.row), ...(copy ?? { error: INCOMPLETE, errorCode: 'ERR_INCOMPLETE_DAG' }) })
    }
  }

  const rows = released.map(({ row }) => row)
  const results = rows.length === 0 ? [] : await unpin(context, rows, signal)
  for (const [at, job] of released.entries()) changes.set(job, results[at] ?? null)
  return batch.map((job) => changes.get(job) ?? null)
}

/**
 * Pins what the node stores of these pins.
 *
 * @returns the jobs for which the node has a pin of this cluster.
 */
async function keepStored(
  { ipfs }: JobContext,
  batch: readonly Job[],
  signal: AbortSignal,
): Promise<ReadonlyMap<Job, Held>> {
  const pins = batch.map(({ pin: { cid, mode, name } }) => ({ cid, mode, name }))
  let copies = await ipfs.copies(pins, { signal })

  // Blocks without a pin are garbage: those of an upload or an unfinished download, or of a pin that the node has lost.
  // But all peers have the first blocks of a sharded pin.
  const unpinned = pins.flatMap((pin, at) =>
    copies[at]?.state === 'missing' ? { ...pin, keepsIncomplete: batch[at]?.pin.shards === undefined } : [],
  )
  if (unpinned.length > 0) {
    await pinStored(ipfs, unpinned, { isThorough: true, signal })
    copies = await ipfs.copies(pins, { signal })
  }

  // The node may have a direct pin where the pinset has a recursive one.
  const lacking = batch.filter((_, at) => copies[at]?.state === 'missing')
  const roots = await ipfs.copies(
    lacking.map(({ pin: { cid, name } }) => ({ cid, mode: 'direct', name })),
    { signal },
  )

  const held = new Map<Job, Held>()
  for (const [at, root] of roots.entries()) {
    if (root.state !== 'missing' && root.isOwn) held.set(lacking[at] as Job, null)
  }
  for (const [at, copy] of copies.entries()) {
    const job = batch[at] as Job
    if (copy.state === 'missing' || !copy.isOwn) continue

    if (copy.state === 'damaged') {
      held.set(job, null)
    } else if (copy.checkedMs === 0) {
      // A Kubo does not know an earlier check.
      held.set(job, {})
    } else {
      held.set(job, { mode: job.pin.mode, bytes: copy.bytes, checkedMs: copy.checkedMs, damage: 'none' })
    }
  }
  return held
}
