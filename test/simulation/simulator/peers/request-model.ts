/**
 * What each operation does to the requests for one CID, in plain steps. The functions return null if nothing changes.
 */
import type { Membership, OwnerUsage, PeerId, StoredRequest } from '@pinset/interface'
import { hash } from 'node:crypto'

import type { PinsetCommand } from '../../../../packages/consensus/src/codec/command-codec.ts'
import type { LoggedRequest, LoggedUpdate, Removal } from '../../../../packages/consensus/src/codec/pin-codec.ts'
import { isRecursive, NOT_WANTED, recount, requestText, strongest, type Wanted } from '../invariants/wanted-pins.ts'

export function idOf({ cid, owner, name, createdMs }: StoredRequest): string {
  return `${cid.toString()}-${hash('sha256', [owner, name, createdMs].join('\0')).slice(0, 16)}`
}

/** @param nextMs - gives the creation time for a new request. */
export function withRequest(
  before: Wanted,
  { allocations, bytes, ...given }: LoggedRequest,
  { isNew, isUpload }: PinsetCommand,
  nextMs: () => number,
): Wanted | null {
  const versions = before.requests.filter(({ owner, name }) => owner === given.owner && name === given.name)
  const times = versions.map(({ createdMs }) => createdMs)
  const old = isNew
    ? undefined
    : versions.find(({ createdMs }) => createdMs === (given.createdMs || Math.max(...times)))
  if (old?.mode === 'recursive' && given.mode === 'direct') return null

  const addsBlocks = given.mode === 'recursive' && before.requests.every(({ mode }) => mode === 'direct')
  const unchanged = before.requests.filter((each) => each !== old || given.visibility === undefined)
  const staysPublic = unchanged.some(({ visibility }) => visibility === 'public')
  if (addsBlocks && staysPublic && given.visibility !== 'public') return null

  const hidesAllBlocks = isRecursive(before.requests) && strongest(before)?.visibility !== 'public'
  if (hidesAllBlocks && given.mode === 'direct' && given.visibility === 'public') return null

  const own = strongest({ ...before, requests: before.requests.filter(({ owner }) => owner === given.owner) })
  const ofOthers = strongest(before)?.visibility === 'private' ? ({ visibility: 'private' } as const) : undefined
  const request = { ...given, visibility: given.visibility ?? (old ?? own ?? ofOthers)?.visibility }

  if (old !== undefined && given.createdMs === 0) {
    request.createdMs = old.createdMs
    request.version ||= old.version
    request.isPartial ||= old.isPartial
  } else if (isNew || given.createdMs === 0) {
    request.createdMs = Math.max(given.createdMs, nextMs())
    while (times.includes(request.createdMs)) request.createdMs++
  }

  const others = before.requests.filter((each) => each !== old)
  const [present, chosen] = [before.peers, allocations.toSorted()]
  const isStrongest = request.replicationFactorMax > mostPeers(others)
  const isAskedByOthers = (peer: PeerId): boolean =>
    others.some(({ owner, userAllocations }) => owner !== request.owner && userAllocations.includes(peer))
  const ranked = isStrongest ? [...present.filter(isAskedByOthers), ...chosen, ...present] : [...present, ...chosen]
  const peers = mostPeers(others) === 0 ? chosen : ranked
  let after = placed(before, [...others, request], peers)
  if (after.bytes === undefined && isRecursive([request]) === isRecursive(after.requests)) after = { ...after, bytes }
  const isSame = old !== undefined && requestText(old) === requestText(request)
  return isSame && !isUpload && after.bytes === before.bytes && after.peers.join() === present.join() ? null : after
}

export function withoutRequests(before: Wanted, { owner, requestId }: Removal): Wanted | null {
  const rest = before.requests.filter(
    (each) => (owner !== undefined && each.owner !== owner) || (requestId !== undefined && idOf(each) !== requestId),
  )
  if (rest.length === before.requests.length) return null
  const preferred = before.peers.filter((peer) => rest.some(({ userAllocations }) => userAllocations.includes(peer)))
  return rest.length === 0 ? NOT_WANTED : placed(before, rest, [...preferred, ...before.peers])
}

/** Null if the allocations stay. */
export function withAllocations(before: Wanted, { allocations }: LoggedUpdate, membership: Membership): Wanted | null {
  const successorOf = (peer: PeerId): PeerId => {
    if (membership.members.some(({ peerId }) => peerId === peer)) return peer
    return membership.replaced.findLast(({ peerId }) => peerId === peer)?.successor ?? peer
  }
  const requests = before.requests.map((each) => ({ ...each, userAllocations: each.userAllocations.map(successorOf) }))
  const after = placed(before, requests, allocations)
  return allocations.length === 0 || after.peers.join() === before.peers.join() ? null : after
}

/** @param usage - before the change. */
export function exceedsQuota(
  { owner, pins, bytes, maxPins, maxBytes }: OwnerUsage,
  before: Wanted,
  after: Wanted,
): boolean {
  const [old, next] = [recount([before], owner), recount([after], owner)]
  if (next.pins > old.pins && pins + 1 > (maxPins ?? Infinity)) return true
  const wantsAll = ({ requests }: Wanted): boolean => isRecursive(requests.filter((each) => each.owner === owner))
  const isNewContent = old.pins === 0 || wantsAll(before) !== wantsAll(after)
  const needed = Math.max(next.bytes - old.bytes, Number(isNewContent))
  return needed > 0 && bytes + needed > (maxBytes ?? Infinity)
}

/** @param peers - the best first. */
function placed(before: Wanted, requests: readonly StoredRequest[], peers: readonly PeerId[]): Wanted {
  const bytes = isRecursive(requests) === isRecursive(before.requests) ? before.bytes : undefined
  return { ...before, requests, bytes, peers: [...new Set(peers)].slice(0, mostPeers(requests)).sort() }
}

function mostPeers(requests: readonly StoredRequest[]): number {
  return Math.max(0, ...requests.map(({ replicationFactorMax }) => replicationFactorMax))
}
