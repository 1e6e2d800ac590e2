/** Chooses the peers that hold a pin. The result depends only on the arguments, and not on their order. */
import type { AllocationRequest } from '@pinset/consensus'
import { type PeerId, RefusedError } from '@pinset/interface'
import { bytesText, nameOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'

/** A member of the cluster. */
export interface Candidate {
  readonly peerId: PeerId
  readonly name: string
  /** Properties that the operator has given to this peer, such as `site: berlin`. */
  readonly tags: Readonly<Record<string, string>>
  /** Without the bytes that the peer still has to fetch. Null: not known yet. The average of the others is used then. */
  readonly freeBytes: number | null
  /** The used and the free space together. Missing: not known. */
  readonly capacityBytes?: number | undefined
  /** Why this peer cannot get new pins now, for people, such as `no response for 3 min`. Null: it can. */
  readonly problem: string | null
  /** The copies of this peer do not count any more. A short problem is no loss: a peer can restart and keep its pins, and get those for which it is named. */
  readonly isLost: boolean
}

/** A pin that needs more than this share of the free space is too large to be placed by chance. */
const LARGE_SHARE = 0.01
/** The last class. See `Ranked`. */
const NO_ROOM = 3

interface Ranked {
  readonly candidate: Candidate
  /** Peers of a lower class are chosen first. */
  readonly class: number
  /** The tags that this peer has in common with the chosen peers, counted once for each of them. */
  sharedTags: number
  readonly score: number
}

/**
 * Returns `min` to `max` peers, sorted by peer id. 1 ≤ `min` ≤ `max`.
 *
 * Peers that the user has chosen come first, then the current allocations, then related peers. Other peers are added only if fewer
 * than `min` of these are left. A current allocation is dropped only if there are more than `max`.
 * Otherwise peers with different tags are preferred, and then peers with more free space.
 *
 * A peer without room for the pin is chosen only to reach `min`, because it may have most of the blocks from other pins.
 * A peer whose whole space is too small is never chosen.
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
  const suitable = held.length < min ? fit.filter((each) => isNamed(each) || classOf(each, request) < NO_ROOM) : kept
  const count = Math.max(min, Math.min(suitable.length, max))
  const chosen = count === kept.length ? kept : choose(request, fit, count)
  return chosen.map(({ peerId }) => peerId).sort()
}

export function hasRoom(
  { freeBytes }: Pick<Candidate, 'freeBytes'>,
  { bytes = 0 }: Pick<AllocationRequest, 'bytes'>,
): boolean {
  return bytes <= (freeBytes ?? Infinity)
}

function problemOf({ problem, capacityBytes = Infinity }: Candidate, { bytes = 0 }: AllocationRequest): string | null {
  return (
    problem ??
    (bytes > capacityBytes
      ? `it can store only ${bytesText(capacityBytes)}, and the pin has ${bytesText(bytes)}`
      : null)
  )
}

function mayStay({ problem, isLost }: Candidate): boolean {
  return problem === null || !isLost
}

/** Chooses one peer after the other, because the tags of each chosen peer count for the next choice. */
function choose(request: AllocationRequest, fit: readonly Candidate[], count: number): Candidate[] {
  const rest = rank(request, fit)
  const chosen: Candidate[] = []
  while (chosen.length < count && rest.length > 0) {
    let best = 0
    for (let at = 1; at < rest.length; at++) {
      if (isBefore(rest[at] as Ranked, rest[best] as Ranked)) best = at
    }
    const [{ candidate }] = rest.splice(best, 1) as [Ranked]
    chosen.push(candidate)
    for (const other of rest) other.sharedTags += countSharedTags(candidate, other.candidate)
  }
  return chosen
}

function isBefore(a: Ranked, b: Ranked): boolean {
  if (a.class !== b.class) return a.class < b.class
  if (a.sharedTags !== b.sharedTags) return a.sharedTags < b.sharedTags
  if (a.score !== b.score) return a.score > b.score
  return a.candidate.peerId < b.candidate.peerId
}

/**
 * Weighted rendezvous hashing: the chance of a peer to have the highest score for a CID is proportional to its free space. If a peer joins or leaves,
 * the scores of the others stay the same. For a large pin, only the free space counts.
 */
function rank(request: AllocationRequest, fit: readonly Candidate[]): Ranked[] {
  const { cid, userAllocations, bytes = 0 } = request
  const known = fit.flatMap(({ freeBytes }) => freeBytes ?? [])
  const average = known.length === 0 ? 1 : known.reduce((sum, freeBytes) => sum + freeBytes, 0) / known.length
  const isLarge = known.length > 0 && bytes > average * LARGE_SHARE
  return fit.map((candidate) => ({
    candidate,
    class: (userAllocations.includes(candidate.peerId) ? 0 : 4) + classOf(candidate, request),
    sharedTags: 0,
    score: (candidate.freeBytes ?? average) / (isLarge ? 1 : -Math.log(fractionOf(cid, candidate.peerId))),
  }))
}

function classOf(candidate: Candidate, request: AllocationRequest): number {
  if (request.present.includes(candidate.peerId)) return 0
  if (request.related?.includes(candidate.peerId) === true) return 1
  return hasRoom(candidate, request) ? 2 : NO_ROOM
}

function countSharedTags({ tags }: Candidate, other: Candidate): number {
  let count = 0
  for (const key of Object.keys(tags)) if (tags[key] === other.tags[key]) count += 1
  return count
}

/** A hash of both ids, between 0 and 1. FNV-1a and the last step of MurmurHash3, because SHA-256 takes ten times as long. */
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
