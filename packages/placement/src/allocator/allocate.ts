/**
 * The ranking of the planner: chooses the peers for one pin. The result depends only on the arguments, and not on their
 * order.
 */
import type { AllocationRequest } from '@pinset/consensus'
import { type PeerId, RefusedError } from '@pinset/interface'
import { allocationsOf, bytesText, countNodes, countText, nameOf, sumBy, visibilityOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'

/** How much of a unit one member has. */
export interface Part {
  readonly peerId: PeerId
  /** The bytes that its other pins contain. */
  readonly pinnedBytes?: number | undefined
  /** It keeps the previous version, so it is preferred, also if no shared bytes were found. */
  readonly hasPrevious?: boolean | undefined
  /** The bytes on its disk, with or without a pin. */
  readonly storedBytes?: number | undefined
}

/** What is placed as a whole: a pin, a shard, or versions that share blocks. */
export interface Unit extends AllocationRequest {
  /** Other members have nothing of it. Missing: nobody has measured this. */
  readonly parts?: readonly Part[] | undefined
}

/** A member of the cluster. */
export interface Candidate {
  readonly peerId: PeerId
  readonly name: string
  /** Peers with the same IPFS node have one copy together. Missing: not known. */
  readonly ipfsPeerId?: string | undefined
  /** Properties that the operator has given to this peer, such as `site: berlin`. */
  readonly tags: Readonly<Record<string, string>>
  /** The capacity without `loadBytes`, at least 0. Null: not known yet. The average of the others is used then. */
  readonly freeBytes: number | null
  /** The used and the free space together. Missing: not known. */
  readonly capacityBytes?: number | undefined
  /** The space that stays free for the headers of blocks. Missing: `HEADER_SHARE` of the capacity. */
  readonly headerBytes?: number | undefined
  /** The pinned bytes, and those that the peer still has to fetch. May exceed the capacity. Missing: not known. */
  readonly loadBytes?: number | undefined
  /** The capacity without the pinned bytes. Missing: not known. */
  readonly roomBytes?: number | undefined
  /** The space that the peer can fill before it has to delete removed content. Missing: not known. */
  readonly unusedBytes?: number | undefined
  /** The peer uses a Kubo, which keeps nothing private. */
  readonly servesEverybody?: boolean | undefined
  /** `problem` says only that the peer has no space left. */
  readonly isFull?: boolean | undefined
  /** The peer gets no new pins even while it runs. */
  readonly mayBeAway?: boolean | undefined
  /** The writes of its IPFS node fail, so it cannot even pin blocks that it has. */
  readonly isUnwritable?: boolean | undefined
  /** Why this peer cannot get new pins now, for people, such as `no response for 3 min`. Null: it can. */
  readonly problem: string | null
  /**
   * The copies of this peer do not count any more. A short problem is no loss: a peer can restart and keep its pins,
   * and get those for which it is named.
   */
  readonly isLost: boolean
}

/** A larger upload is compared with its previous version before its pin. */
export const SMALL_VERSION_BYTES = 256 << 10
/** A pin that needs more than this share of the free space is too large to be placed by chance. */
const LARGE_SHARE = 0.01
/** A disk that is fuller by this share of its capacity has e times less chance to get a small pin. */
const SHARE_STEP = 0.005
/** New blocks leave this share of a disk free, because the size of content leaves out the headers of its blocks. */
export const HEADER_SHARE = 0.01
const WOULD_PUBLISH = 'its Kubo would give this private pin to everybody; to allow this, name it in --allocations'

/**
 * Returns `min` to `max` peers, sorted by peer id. With a `min` of 0, it only drops peers.
 *
 * Peers are added only if the current allocations have fewer than `min` copies, or if the user has named them. A
 * current allocation is dropped only if there are more than `max`. `preferences` says which peers are chosen.
 *
 * With `needsRoom`, an added peer must be named, or pass `mayFit`. Otherwise the pin may get other peers too,
 * but only to reach `min`: they may have most of its blocks from other pins.
 *
 * @throws {RefusedError} when fewer than `min` peers can hold the pin.
 */
export function allocate(request: Unit, members: readonly Candidate[]): readonly PeerId[] {
  const { min, max, userAllocations, present } = request
  const excluded = findExcludedPeers(request.privacy, members)
  const candidates = members.map((each) =>
    excluded.includes(each.peerId) ? { ...each, problem: WOULD_PUBLISH, isLost: true } : each,
  )
  if (request.needsNamedPeers === true && present.length === 0) checkNamedPeers(request, candidates)

  const isNamed = ({ peerId }: Candidate): boolean => present.includes(peerId) || userAllocations.includes(peerId)
  const eligible = candidates.filter(
    (each) => problemOf(each, request) === null || (isNamed(each) && countsAsHolder(each)),
  )
  if (eligible.length < min) {
    const lackingRoom = listLackingRoom(candidates, request).filter((each) => !eligible.includes(each))
    const roomWouldHelp = eligible.length + lackingRoom.length >= min
    throw new RefusedError(withKuboAdvice(tooFewPeersText(request, candidates), roomWouldHelp ? lackingRoom : []))
  }

  const current = eligible.filter(({ peerId }) => present.includes(peerId))
  const kept = eligible.filter(isNamed)
  const suitable = countNodes(current) < min ? eligible.filter((each) => isNamed(each) || mayFit(each, request)) : kept

  const count = Math.max(min, Math.min(suitable.length, max))
  const chosen =
    count === suitable.length ? suitable : choose(request, count < suitable.length ? suitable : eligible, count)
  return chosen.map(({ peerId }) => peerId).sort()
}

/**
 * A user may have named peers to keep private content away from a Kubo. So such a pin gets no copy on a Kubo, unless a
 * Kubo is named, or has the pin already.
 */
export function findExcludedPeers(pin: Unit['privacy'], members: readonly Candidate[]): readonly PeerId[] {
  if (pin === undefined || pin.userAllocations.length === 0 || visibilityOf(pin) === 'public') return []

  const kubos = members.flatMap(({ peerId, servesEverybody }) => (servesEverybody === true ? peerId : []))
  const hasKubo = kubos.some((peerId) => pin.userAllocations.includes(peerId) || allocationsOf(pin).includes(peerId))
  return hasKubo ? [] : kubos
}

/**
 * The room that this member needs for the unit. Stored blocks without a pin are a part of its room, unless it is a
 * Kubo.
 */
export function countLackingBytes(candidate: Candidate, { bytes = 0, parts }: Unit): number {
  const { pinnedBytes = 0, storedBytes = 0 } = parts?.find(({ peerId }) => peerId === candidate.peerId) ?? {}
  const unpinnedBytes = Math.max(0, storedBytes - pinnedBytes)
  return Math.max(0, bytes - pinnedBytes - unpinnedBytes + Math.min(unpinnedBytes, countReclaimableBytes(candidate)))
}

/** The stored bytes that no pin needs. */
export function countReclaimableBytes({ roomBytes = 0, unusedBytes = 0 }: Candidate): number {
  return Math.max(0, roomBytes - unusedBytes)
}

/** Whether the unit fits into the free space, with the headers of its new blocks. True if either size is unknown. */
export function hasRoom(candidate: Candidate, unit: Unit): boolean {
  const bytes = countLackingBytes(candidate, unit)
  const isStored = bytes === 0 || unit.related?.includes(candidate.peerId) === true
  return bytes <= (candidate.freeBytes ?? Infinity) - (isStored ? 0 : countHeaderBytes(candidate))
}

/** See `Candidate.headerBytes`. */
export function countHeaderBytes({ headerBytes, capacityBytes = 0 }: Candidate): number {
  return headerBytes ?? Math.floor(HEADER_SHARE * capacityBytes)
}

/** The room of each candidate for a refusal, such as `a has room for 5 GB; b has room for 2 GB`. */
export function roomsText(candidates: readonly Candidate[]): string {
  const texts = candidates.map((each) => {
    const bytes = Math.max(0, (each.roomBytes ?? 0) - countHeaderBytes(each))
    return `${nameOf(each)} has room for ${bytesText(bytes)}`
  })
  return texts.sort().join('; ')
}

/**
 * Adds advice to a refusal if some of these members use a Kubo. A Kubo reports its garbage as used space, so removing
 * pins or moving them away does not make room there.
 *
 * @param lackingRoom - the members whose lack of room has caused the refusal.
 */
export function withKuboAdvice(refusal: string, lackingRoom: readonly Candidate[]): string {
  const names = lackingRoom.filter(({ servesEverybody }) => servesEverybody === true).map(nameOf)
  if (names.length === 0) return refusal

  const peers = new Intl.ListFormat('en').format(names.sort())
  return `${refusal}. On ${peers}, Kubo keeps removed and moved content until a garbage collection; see \`pinset ipfs gc --help\``
}

/** The healthy members that have no room for the whole unit. */
export function listLackingRoom(candidates: readonly Candidate[], unit: Unit): readonly Candidate[] {
  return candidates.filter((each) => isHealthy(each) && (each.isFull === true || !hasRoom(each, unit)))
}

/** The candidate without its queue and its reservations. They count each version in full, and may end soon. */
export function withoutQueue(candidate: Candidate): Candidate {
  const { capacityBytes, roomBytes } = candidate
  if (capacityBytes === undefined || roomBytes === undefined) return candidate
  return { ...candidate, loadBytes: capacityBytes - roomBytes, freeBytes: roomBytes }
}

/** The candidate after it has got these bytes. Negative: after it has given them up. */
export function addLoad(candidate: Candidate, bytes: number): Candidate {
  const { capacityBytes, loadBytes } = candidate
  if (capacityBytes === undefined || loadBytes === undefined) return candidate
  return { ...candidate, loadBytes: loadBytes + bytes, freeBytes: Math.max(0, capacityBytes - loadBytes - bytes) }
}

/** The average of the known values. */
export function averageOf(values: readonly (number | null | undefined)[]): number | undefined {
  const known = values.filter((value) => typeof value === 'number')
  return known.length === 0 ? undefined : sumBy(known, (value) => value) / known.length
}

/** Why this peer cannot get a new copy of the pin. Null: it can. */
function problemOf(candidate: Candidate, request: Unit): string | null {
  const { problem, freeBytes, roomBytes = 0, loadBytes = 0, capacityBytes = Infinity } = candidate
  const { bytes = 0, present, needsRoom = present.length === 0 } = request
  if (problem !== null) return problem
  if (bytes > capacityBytes) return `it can store only ${bytesText(capacityBytes)}, and the pin has ${bytesText(bytes)}`
  if (!needsRoom || mayFit(candidate, request)) return null

  // Each version that a peer still fetches counts in full. So a load above the capacity proves no lack of room.
  const isEstimate = present.length === 0 && request.parts === undefined
  const emptyBytes = loadBytes > capacityBytes && isEstimate ? roomBytes : (freeBytes ?? 0)
  const leftBytes = Math.max(0, emptyBytes - countHeaderBytes(candidate))
  return bytes <= leftBytes ? null : `it has room for ${bytesText(leftBytes)}, and the pin has ${bytesText(bytes)}`
}

/** @throws {RefusedError} when too many of the named members are lost, cannot write, or lack room. */
export function checkNamedPeers(request: Unit, candidates: readonly Candidate[]): void {
  const mayReturn = (each: Candidate): boolean => countsAsHolder(each) && each.isUnwritable !== true
  const named = candidates
    .filter(({ peerId }) => request.userAllocations.includes(peerId))
    .map((each) => (mayReturn(each) ? { ...each, problem: null } : each))
  const unable = named.filter((each) => problemOf(each, request) !== null)
  if (unable.length === 0 || named.length - unable.length >= request.min) return

  const problems = unable.map((each) => `${nameOf(each)}: ${problemOf(each, request)}`)
  const refusal = `a named peer cannot keep ${request.cid.toString()} (${problems.sort().join('; ')}). See \`pinset cluster status\`, or name other peers with --allocations`
  throw new RefusedError(withKuboAdvice(refusal, listLackingRoom(unable, request)))
}

/** Whether this member is healthy. It may be full. */
export function isHealthy({ problem, isFull, isLost }: Candidate): boolean {
  return problem === null || (isFull === true && !isLost)
}

/** Whether the copies of this member count. */
export function countsAsHolder({ problem, isLost }: Candidate): boolean {
  return problem === null || !isLost
}

/**
 * Whether this peer has room, or probably has the blocks in other pins. Nobody has compared a small version, so it
 * counts in full.
 */
function mayFit(candidate: Candidate, request: Unit): boolean {
  const { peerId } = candidate
  const { bytes = 0, holder, parts, related } = request
  if (hasRoom(candidate, request) || peerId === holder) return true

  // Stored blocks without a pin are a part of the room, which another upload may have reserved.
  const isMeasured = parts?.some((each) => each.peerId === peerId && each.storedBytes !== undefined) === true
  if (isMeasured && request.needsRoom === true) return false
  return related?.includes(peerId) === true && (parts !== undefined || bytes > SMALL_VERSION_BYTES)
}

/** Chooses one peer after the other, because each chosen peer counts for the next choice. */
function choose(request: Unit, eligible: readonly Candidate[], count: number): readonly Candidate[] {
  const sorted = eligible.toSorted((a, b) => (a.peerId < b.peerId ? -1 : 1))
  const rest = score(request, sorted)

  const chosen: Candidate[] = []
  while (chosen.length < count) {
    const ranked = [...rest].map(([candidate, points]) => ({
      candidate,
      keys: [...preferences(candidate, chosen, request), -points],
    }))
    const { candidate } = ranked.reduce((best, next) => (isBefore(next.keys, best.keys) ? next : best))
    chosen.push(candidate)
    rest.delete(candidate)
  }
  return chosen
}

/** The sort keys of a candidate, the most important first. Lower numbers are better. */
function preferences(candidate: Candidate, chosen: readonly Candidate[], request: Unit): number[] {
  const { peerId, ipfsPeerId, tags } = candidate
  const part = request.parts?.find((each) => each.peerId === peerId)
  const isIn = (peers: readonly PeerId[] = []): number => (peers.includes(peerId) ? 0 : 1)
  // A peer without a tag has nothing in common with any other.
  const countSame = (tag: string): number =>
    chosen.filter((other) => tag in tags && other.tags[tag] === tags[tag]).length

  return [
    isIn(request.userAllocations),
    Number(ipfsPeerId !== undefined && chosen.some((other) => other.ipfsPeerId === ipfsPeerId)),
    isIn(request.present),
    Number(!request.present.includes(peerId) && !mayFit(candidate, request)),
    countSame('site'),
    -(part?.pinnedBytes ?? 0),
    Number(part?.hasPrevious !== true),
    isIn(request.related),
    -Math.floor((4 * (part?.storedBytes ?? 0)) / (request.bytes || Infinity)), // a few stored blocks do not count
    Number(deletesWithoutNeed(candidate, request)),
    sumBy(Object.keys(tags), countSame),
  ]
}

/** Whether this peer would delete removed content to take over blocks that could stay on their holder. */
function deletesWithoutNeed({ peerId, unusedBytes = Infinity }: Candidate, request: Unit): boolean {
  const { holder, bytes = 0 } = request
  return holder !== undefined && holder !== peerId && bytes > unusedBytes
}

function isBefore(a: readonly number[], b: readonly number[]): boolean {
  const at = a.findIndex((key, position) => key !== b[position])
  return at !== -1 && (a[at] as number) < (b[at] as number)
}

/**
 * The disk that is the least full with this pin has the highest score.
 *
 * Small pins are also spread by rendezvous hashing, weighted by capacity, so that all peers share the work of a burst.
 * A pin of unknown size reserves no space, so its chance for a peer is only proportional to the free space.
 */
function score({ cid, bytes }: Unit, eligible: readonly Candidate[]): Map<Candidate, number> {
  const draw = ({ peerId }: Candidate): number => -Math.log(fractionOf(cid, peerId))
  const usualFree = averageOf(eligible.map(({ freeBytes }) => freeBytes)) ?? 1
  const usualCapacity = averageOf(eligible.map(({ capacityBytes }) => capacityBytes))
  if (bytes === undefined || usualCapacity === undefined) {
    return new Map(eligible.map((each) => [each, (each.freeBytes ?? usualFree) / draw(each)]))
  }

  const isLarge = bytes > usualFree * LARGE_SHARE
  return new Map(
    eligible.map((each) => {
      const capacityBytes = Math.max(1, each.capacityBytes ?? usualCapacity)
      const { loadBytes = capacityBytes - (each.freeBytes ?? usualFree) } = each
      const chance = isLarge ? 0 : SHARE_STEP * Math.log(capacityBytes / draw(each))
      return [each, chance - (loadBytes + bytes) / capacityBytes]
    }),
  )
}

/** A hash of both ids, between 0 and 1. FNV-1a, because SHA-256 takes ten times as long. */
function fractionOf({ bytes }: CID, peerId: PeerId): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < bytes.length; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193)
  for (let at = 0; at < peerId.length; at++) hash = Math.imul(hash ^ peerId.charCodeAt(at), 0x01000193)
  return hashToFraction(hash)
}

/** Mixes the 32 bits of a weak hash with the last step of MurmurHash3. The result is between 0 and 1. */
export function hashToFraction(weak: number): number {
  let hash = Math.imul(weak ^ (weak >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (((hash ^ (hash >>> 16)) >>> 0) + 0.5) / 2 ** 32
}

function tooFewPeersText(request: Unit, candidates: readonly Candidate[]): string {
  const { cid, min, present, root } = request
  const isKept = (each: Candidate): boolean => present.includes(each.peerId) && countsAsHolder(each)
  const working = candidates.filter((each) => each.problem === null || isKept(each))
  const lacksRoom = working.length >= min
  if (lacksRoom && root?.bytes !== undefined) {
    return (
      `${countText(min, 'copy', 'copies')} of ${root.cid.toString()} cannot fit: each has ${bytesText(root.bytes)} (${roomsText(working)}). ` +
      'Add a peer, remove pins, or allow fewer copies with --replication'
    )
  }

  const problems = candidates.flatMap((candidate) => {
    const problem = isKept(candidate) ? null : problemOf(candidate, request)
    return problem === null ? [] : `${nameOf(candidate)}: ${problem}`
  })
  const fitCount = candidates.length - problems.length
  const reasons = problems.length === 0 ? '' : ` (${problems.sort().join('; ')})`
  const hasMissingPeer = candidates.some(({ problem, isFull, mayBeAway }) => problem !== null && !isFull && !mayBeAway)
  const helpsToStart = hasMissingPeer && !lacksRoom && candidates.length >= min
  const remedy = helpsToStart ? 'Start or repair the missing peers, add a peer' : 'Add a peer'
  return (
    `not enough peers to allocate ${(root?.cid ?? cid).toString()}: it needs ${min}, but ${fitCount} of ${candidates.length} can hold ${lacksRoom ? 'all of it' : 'pins now'}${reasons}. ` +
    `${remedy}, or allow fewer copies with --replication`
  )
}
