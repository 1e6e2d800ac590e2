/**
 * Counts the pins that lack copies, for summaries. While every pin is complete and every allocated peer answers, it reads no pin.
 *
 * A pin has no copy in two cases: all its allocated peers that answer are still fetching it, or none of its allocated peers answers.
 */
import type { AbortOptions, Consensus, CopyCounts, PeerId, PinStatus, Rpc } from '@pinset/interface'
import { hasCopy } from '@pinset/model'

import { askMembers } from '../rpc/ask-members.ts'
import { INFO } from '../rpc/methods.ts'
import type { PinStatusReader } from './pin-status.ts'

/** The web page asks about once a second while something changes. These limits keep one response below half a second of work. */
const LIMITS = { maxUnfinishedPins: 1000, maxScannedPins: 20_000 }
const FETCHING: readonly PinStatus[] = ['pin_queued', 'pinning', 'pin_error']

export async function countCopies(
  { consensus, rpc }: { readonly consensus: Consensus; readonly rpc: Rpc },
  statuses: PinStatusReader,
  { signal }: AbortOptions = {},
  { maxUnfinishedPins, maxScannedPins } = LIMITS,
): Promise<CopyCounts> {
  const reachable = new Set(consensus.status().members.flatMap((member) => (member.reachable ? member.peerId : [])))
  const members = consensus.peers().membership.members.filter(({ peerId }) => reachable.has(peerId))
  const responses = await askMembers(rpc, members, INFO, null, { signal })
  const responding = new Set(responses.flatMap(({ peerId, response }) => (response?.ipfs ? peerId : [])))
  const { unreachable, isExact } = await countUnreachable(consensus, responding, maxScannedPins, signal)
  const counts = { unfinished: 0, failed: 0, withoutCopy: unreachable, unreachable, isExact }
  const asked = members.filter(({ peerId }) => responding.has(peerId))
  let seen = 0
  for await (const { peers, allocations } of statuses.on(asked, { statuses: [...FETCHING, 'unpin_queued'], signal })) {
    if (seen++ === maxUnfinishedPins) return { ...counts, isExact: false }
    if (peers.some(({ status }) => FETCHING.includes(status))) {
      counts.unfinished += 1
      if (peers.some(({ status }) => status === 'pin_error')) counts.failed += 1
      if (!peers.some(hasCopy)) counts.withoutCopy += 1
    } else if (allocations.length > 0 && !allocations.some((each) => responding.has(each)) && peers.some(hasCopy)) {
      // The pin has moved to silent peers, and a former peer still has its copy.
      if (counts.unreachable === 0) continue
      counts.unreachable -= 1
      counts.withoutCopy -= 1
    }
  }
  return counts
}

/** The pinset has no index by allocation, so this reads it until it has seen every pin that is allocated to a silent peer. */
async function countUnreachable(
  consensus: Consensus,
  responding: ReadonlySet<PeerId>,
  limit: number,
  signal: AbortSignal | undefined,
): Promise<Pick<CopyCounts, 'unreachable' | 'isExact'>> {
  await using view = await consensus.state({ signal })
  if (responding.size === 0) return { unreachable: view.count, isExact: true }
  const isSilent = (peerId: PeerId): boolean => !responding.has(peerId)
  let unseen = view.allocatedPeers.filter(isSilent).reduce((sum, peerId) => sum + view.held(peerId).allocated, 0)
  let unreachable = 0
  if (unseen === 0) return { unreachable, isExact: true }
  for await (const { pin } of view.pins({ limit, signal })) {
    const { length } = pin.allocations.filter(isSilent)
    if (length > 0 && length === pin.allocations.length) unreachable += 1
    unseen -= length
    if (unseen === 0) break
  }
  return { unreachable, isExact: unseen === 0 }
}
