/**
 * The hand-over rule: when a pin is no longer allocated to a peer, the peer keeps what it has until the allocated peers
 * have verified copies. It also keeps a damaged or partial copy, which may have the only sound copy of some blocks.
 *
 * An unfinished download waits for only one verified copy. Otherwise, full peers could wait for each other's room.
 */
import { IpfsError, NEVER_CHECKED_MS } from '@pinset/interface'
import { verifyCopies } from '@pinset/members'
import { pinStored } from '@pinset/model'

import type { TrackerContext } from '../context.ts'
import { hadCopy, isKeptWhole } from '../machine/copy-row.ts'
import type { CopyEvent } from '../machine/transitions.ts'
import { type Job, type Jobs, type Results, toFailure } from './jobs.ts'
import { unpin } from './node-writer.ts'

interface HandOverContext extends Pick<TrackerContext, 'consensus' | 'ipfs' | 'logger' | 'rpc' | 'watch'> {
  readonly jobs: Jobs
}

/** What the node has of a pin. A Kubo may have a whole pin that this peer has never checked. */
type CopyState = 'verified' | 'unchecked' | 'incomplete'

const INCOMPLETE: CopyEvent = {
  kind: 'failed',
  reason: 'error',
  failure: {
    code: 'ERR_INCOMPLETE_DAG',
    text: 'the copy is incomplete; this peer keeps it until the allocated peers have verified theirs',
  },
}

/** Runs one batch of the step `hand-over`. */
export async function handOver(context: HandOverContext, signal: AbortSignal): Promise<void> {
  const { jobs, logger } = context
  const batch = await jobs.take('hand-over', signal)
  await jobs.run(batch, signal, () =>
    decide(context, batch, signal).catch((err: unknown): Results => {
      signal.throwIfAborted()
      logger.debug('Cannot check the pins that other peers hold now; trying again', { err })
      // Without an error, a waiting row tells other peers that this peer has a complete copy.
      return batch.map(() => ({ kind: 'failed', reason: 'error', failure: toFailure(err) }))
    }),
  )
}

async function decide(context: HandOverContext, batch: readonly Job[], signal: AbortSignal): Promise<Results> {
  const { consensus, watch } = context
  const stored = await keepStored(context, batch, signal)
  const dependencies = [...stored].map(([{ pin, row }, copy]) => ({
    pin,
    release: { id: row.changedMs, ageMs: () => Math.max(0, Date.now() - row.changedMs) },
    needsOneCopy: copy === 'incomplete' && !hadCopy(row) && !isKeptWhole(row),
  }))
  const verdicts = await verifyCopies(context, dependencies, { signal })

  const { identity, error } = await watch.health()
  if (identity === null) throw new IpfsError(error)
  const { records } = await consensus.find(
    dependencies.map(({ pin }) => pin.cid),
    { signal },
  )

  const events = new Map<Job, CopyEvent | undefined>()
  const released: Job[] = []
  for (const [at, [job, copy]] of [...stored].entries()) {
    const verdict = verdicts[at]
    // If an allocated peer uses the IPFS node of this peer, the copy on this node belongs to that peer.
    if (verdict?.nodes.has(identity.id) === true) continue

    const isUnchanged = records[at]?.modifiedIndex === job.record.modifiedIndex
    if (verdict?.kind === 'verified' && isUnchanged) {
      released.push(job)
    } else {
      const mode = copy === 'verified' ? job.pin.mode : undefined
      events.set(job, copy === 'incomplete' ? INCOMPLETE : { kind: 'failed', reason: 'unconfirmed', mode })
    }
  }

  const cids = released.map(({ pin }) => pin.cid)
  const results = await unpin(context, cids, signal)
  for (const [at, job] of released.entries()) events.set(job, results[at])
  return batch.map((job) => events.get(job) ?? { kind: 'succeeded' })
}

/**
 * Pins what the node stores of these pins.
 *
 * @returns the jobs for which the node has a pin of this cluster.
 */
async function keepStored(
  { ipfs }: HandOverContext,
  batch: readonly Job[],
  signal: AbortSignal,
): Promise<ReadonlyMap<Job, CopyState>> {
  const pins = batch.map(({ pin: { cid, mode, name }, row }) => ({ cid, mode, name, isDamaged: row.damage !== 'none' }))
  let copies = await ipfs.copies(pins, { signal })

  // Blocks without a pin are garbage: those of an upload or an unfinished download, or of a pin that the node has lost.
  // But all peers have the first blocks of a sharded pin.
  const unpinned = pins.flatMap((pin, at) =>
    copies[at]?.state === 'missing' ? { ...pin, keepsIncomplete: batch[at]?.pin.placement.kind !== 'shards' } : [],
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

  const stored = new Map<Job, CopyState>()
  for (const [at, root] of roots.entries()) {
    if (root.state !== 'missing') stored.set(lacking[at] as Job, 'incomplete')
  }
  for (const [at, copy] of copies.entries()) {
    const job = batch[at] as Job
    if (copy.state === 'missing') continue

    if (copy.state === 'damaged') stored.set(job, 'incomplete')
    else stored.set(job, copy.checkedMs === NEVER_CHECKED_MS ? 'unchecked' : 'verified')
  }
  return stored
}
