/**
 * The one placement function, for new pins, repairs, removals and other factors. The result depends only on the
 * arguments, and not on their order.
 */
import type { AllocationRequest } from '@pinset/consensus'
import { type PeerId, RefusedError } from '@pinset/interface'
import { bytesText, countNodes, nameOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'

/** A member of the cluster. */
export interface Candidate {
  readonly peerId: PeerId
  readonly name: string
  /** Peers with the same IPFS node have one copy together. Missing: not known. */
  readonly ipfsPeerId?: string | undefined
  /** Properties that the operator has given to this peer, such as `site: berlin`. */
  readonly tags: Readonly<Record<string, string>>
  /**
   * Without the bytes that the peer still has to fetch. Null: not known yet. The average of the others is used then.
   */
  readonly freeBytes: number | null
  /** The used and the free space together. Missing: not known. */
  readonly capacityBytes?: number | undefined
  /** Why this peer cannot get new pins now, for people, such as `no response for 3 min`. Null: it can. */
  readonly problem: string | null
  /**
   * The copies of this peer do not count any more. A short problem is no loss: a peer can restart and keep its pins,
   * and get those for which it is named.
   */
  readonly isLost: boolean
}

/** A pin that needs more than this share of the free space is too large to be placed by chance. */
const LARGE_SHARE = 0.01
/**
 * Returns `min` to `max` peers, sorted by peer id. 1 ≤ `min` ≤ `max`.
 *
 * Peers are added only if the current allocations have fewer than `min` copies, or if the user has named them. A
 * current allocation is dropped only if there are more than `max`. `preferences` says which peers are chosen.
 *
 * A peer without room for the pin is chosen only to reach `min`, because it may have most of the blocks from other
 * pins. A peer whose whole space is too small is never chosen.
 *
 * @throws {RefusedError} when fewer than `min` peers can hold the pin.
 */
export function allocate(request: AllocationRequest, candidates: readonly Candidate[]): readonly PeerId[] {
  const { min, max, userAllocations, present } = request
  const isNamed = ({ peerId }: Candidate): boolean => present.includes(peerId) || userAllocations.includes(peerId)
  const fit = candidates.filter((each) => problemOf(each, request) === null || (isNamed(each) && mayStay(each)))
  if (fit.length < min) throw tooFewPeers(request, candidates)
  const held = fit.filter(({ peerId }) => present.includes(peerId))
  const kept = fit.filter(isNamed)
  const suitable = countNodes(held) < min ? fit.filter((each) => isNamed(each) || mayFit(each, request)) : kept
  const count = Math.max(min, Math.min(suitable.length, max))
  const chosen = count === suitable.length ? suitable : choose(request, count < suitable.length ? suitable : fit, count)
  return chosen.map(({ peerId }) => peerId).sort()
}

export function hasRoom({ freeBytes }: Pick<Candidate, 'freeBytes'>, pin: Pick<AllocationRequest, 'bytes'>): boolean {
  return (pin.bytes ?? 0) <= (freeBytes ?? Infinity)
}

function problemOf({ problem, capacityBytes = Infinity }: Candidate, { bytes = 0 }: AllocationRequest): string | null {
  if (problem !== null || bytes <= capacityBytes) return problem
  return `it can store only ${bytesText(capacityBytes)}, and the pin has ${bytesText(bytes)}`
}

function mayStay({ problem, isLost }: Candidate): boolean {
  return problem === null || !isLost
}

/** A related peer needs little space, because it has most blocks. */
function mayFit(candidate: Candidate, request: AllocationRequest): boolean {
  return hasRoom(candidate, request) || request.related?.includes(candidate.peerId) === true
}

/** Chooses one peer after the other, because each chosen peer counts for the next choice. */
function choose(request: AllocationRequest, fit: readonly Candidate[], count: number): readonly Candidate[] {
  const sorted = fit.toSorted((a, b) => (a.peerId < b.peerId ? -1 : 1))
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

/** The most important one first. Lower numbers are better. */
function preferences(candidate: Candidate, chosen: readonly Candidate[], request: AllocationRequest): number[] {
  const { peerId, ipfsPeerId, tags } = candidate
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
    isIn(request.related),
    Object.keys(tags).reduce((sum, tag) => sum + countSame(tag), 0),
  ]
}

function isBefore(a: readonly number[], b: readonly number[]): boolean {
  const at = a.findIndex((key, position) => key !== b[position])
  return at !== -1 && (a[at] as number) < (b[at] as number)
}

/**
 * Weighted rendezvous hashing: the chance of a peer to have the highest score for a CID is proportional to its free
 * space. If a peer joins or leaves, the scores of the others stay the same. For a large pin, only the free space
 * counts.
 */
function score({ cid, bytes = 0 }: AllocationRequest, fit: readonly Candidate[]): Map<Candidate, number> {
  const known = fit.flatMap(({ freeBytes }) => freeBytes ?? [])
  const average = known.length === 0 ? 1 : known.reduce((sum, freeBytes) => sum + freeBytes, 0) / known.length
  const isLarge = known.length > 0 && bytes > average * LARGE_SHARE
  const draw = ({ peerId }: Candidate): number => (isLarge ? 1 : -Math.log(fractionOf(cid, peerId)))
  return new Map(fit.map((each) => [each, (each.freeBytes ?? average) / draw(each)]))
}

/**
 * A hash of both ids, between 0 and 1. FNV-1a and the last step of MurmurHash3, because SHA-256 takes ten times as
 * long.
 */
function fractionOf({ bytes }: CID, peerId: PeerId): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < bytes.length; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193)
  for (let at = 0; at < peerId.length; at++) hash = Math.imul(hash ^ peerId.charCodeAt(at), 0x01000193)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (((hash ^ (hash >>> 16)) >>> 0) + 0.5) / 2 ** 32
}

function tooFewPeers(request: AllocationRequest, candidates: readonly Candidate[]): RefusedError {
  const { cid, min } = request
  const problems = candidates.flatMap((candidate) => {
    const problem = problemOf(candidate, request)
    return problem === null ? [] : `${nameOf(candidate)}: ${problem}`
  })
  const fitCount = candidates.length - problems.length
  const reasons = problems.length === 0 ? '' : ` (${problems.sort().join('; ')})`
  return new RefusedError(
    `not enough peers to allocate ${cid.toString()}: it needs ${min}, but ${fitCount} of ${candidates.length} can hold pins now${reasons}. ` +
      'Add a peer, or allow fewer copies with --replication',
  )
}
