/**
 * Spares the gateway that a new pin names. One holder fetches the pin. The other holders wait, and then find the
 * content at this member.
 *
 * They wait only while the first holder confirms that it advances. All peers rank the holders alike, so no two peers
 * wait for each other.
 */
import type { PeerId, Pin } from '@pinset/interface'
import { askStatus } from '@pinset/members'
import { isAllocatedTo } from '@pinset/model'
import { parseGateway } from '@pinset/sources'

import type { TrackerContext } from '../context.ts'
import type { Row } from '../machine/copy-row.ts'
import type { CopyEvent } from '../machine/transitions.ts'
import { type Job, type Jobs, postponed } from './jobs.ts'

interface FirstHolderContext extends Pick<TrackerContext, 'consensus' | 'rpc' | 'settings'> {
  readonly jobs: Jobs
}

/** The pause between two questions about a pin. It grows with the wait, so a long list causes few questions. */
const QUESTION_BACKOFF = { shareOfWait: 1 / 4, minMs: 250, maxMs: 120_000 }

/** Whether a gateway may be asked for this pin, of which no peer has had a complete copy. */
export function needsGateway(pin: Pin): boolean {
  if (pin.bytes !== undefined || pin.visibility === 'private') return false
  return pin.origins.some((origin) => parseGateway(origin) !== undefined)
}

/** The results for the jobs whose pins another holder fetches. */
export async function postponeForFirstHolder(
  context: FirstHolderContext,
  batch: readonly Job[],
  signal: AbortSignal,
): Promise<ReadonlyMap<Job, CopyEvent>> {
  const waiting = await findWaiting(context, batch, signal)
  return new Map(Array.from(waiting, (job) => [job, postponed(choosePauseMs(job.row))]))
}

async function findWaiting(
  context: FirstHolderContext,
  batch: readonly Job[],
  signal: AbortSignal,
): Promise<ReadonlySet<Job>> {
  const { consensus, jobs, rpc, settings } = context
  const candidates = batch.filter(({ pin }) => needsGateway(pin))
  if (candidates.length === 0) return new Set()

  const { members } = consensus.status()
  const peerIds = members.map(({ peerId }) => peerId).sort()
  const reachable = new Set(members.flatMap((member) => (member.reachable ? member.peerId : []))).add(jobs.peerId)
  const groups = Map.groupBy(candidates, ({ pin }) => rankHolders(pin, peerIds).find((each) => reachable.has(each)))

  const questions = Array.from(groups, async ([holder, group]) => {
    if (holder === undefined || holder === jobs.peerId) return []

    const cids = group.map(({ pin }) => pin.cid)
    const { results } = await askStatus(rpc, holder, cids, { isRecordEnough: true, signal })
    return group.filter(({ row }, at) => results[at] && (results[at].isAdvancing ?? waitedMs(row) < settings.silentMs))
  })
  return new Set((await Promise.all(questions)).flat())
}

/** The hash chooses the first holder, so the holders share the work of a list. */
function rankHolders(pin: Pin, members: readonly PeerId[]): readonly PeerId[] {
  const holders = members.filter((peerId) => isAllocatedTo(pin, peerId))
  const first = (pin.cid.bytes.at(-1) ?? 0) % holders.length
  return [...holders.slice(first), ...holders.slice(0, first)]
}

function choosePauseMs(row: Row): number {
  return Math.ceil(
    Math.min(Math.max(waitedMs(row) * QUESTION_BACKOFF.shareOfWait, QUESTION_BACKOFF.minMs), QUESTION_BACKOFF.maxMs),
  )
}

function waitedMs({ changedMs }: Row): number {
  return Math.abs(Date.now() - changedMs)
}
