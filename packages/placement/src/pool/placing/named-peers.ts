/** Checks the room of the named peers for an upload that has stayed on this peer, and so had no plan. */
import type { AbortOptions, Member, PinRequest } from '@pinset/interface'
import { spaceOf } from '@pinset/model'

import { type Candidate, checkNamedPeers } from '../../allocator/allocate.ts'
import type { PoolContext } from '../context.ts'

/** A peer is not asked for an upload up to this share of its last known room. */
const UNCHECKED_SHARE = 0.001
const MEASURE_MS = 3_000

/**
 * Lets the named peers measure their space, because the reports of the leader are some seconds old. Downloads that
 * still run do not count, and a peer that does not respond passes.
 *
 * @throws {RefusedError} when the pin is new, and too many of its named peers lack room.
 */
export async function measureNamedPeers(
  context: PoolContext,
  { cid, bytes = 0, holders, userAllocations }: PinRequest,
  copies: number,
  options: AbortOptions,
): Promise<void> {
  if (userAllocations.length === 0 || copies < 1) return

  const { consensus, members } = context
  const [record] = (await consensus.find([cid], options)).records
  if (record !== undefined) return

  const named = consensus.peers().membership.members.filter(({ peerId }) => userAllocations.includes(peerId))
  const candidates = await Promise.all(named.map((member) => measure(context, member, bytes, options)))
  const unit = { cid, bytes, min: copies, max: copies, userAllocations, present: [] }
  checkNamedPeers({ ...unit, related: holders, holder: members.self }, candidates)
}

/** The free space stays unknown for a member that is silent or has plenty. This peer needs no room. */
async function measure(
  { content, reports }: PoolContext,
  member: Member,
  bytes: number,
  { signal }: AbortOptions,
): Promise<Candidate> {
  const { peerId, name } = member
  const unknown = { peerId, name, tags: {}, freeBytes: null, problem: null, isLost: false }

  const known = reports.get(peerId).response?.storage
  const surelyFits = known && bytes <= UNCHECKED_SHARE * spaceOf(known).roomBytes
  if (surelyFits || !content.listReachable().includes(peerId)) return unknown

  const { response } = await reports.ask(member, { measuresSpace: true, timeoutMs: MEASURE_MS, signal })
  if (!response?.storage) return unknown

  const { capacityBytes, roomBytes } = spaceOf(response.storage)
  return { ...unknown, capacityBytes, freeBytes: roomBytes, servesEverybody: response.ipfs?.servesEverybody }
}
