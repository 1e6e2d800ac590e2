/** Chooses the peers that hold a pin. The result depends only on the arguments, and not on their order. */
import type { AllocationRequest } from '@pinset/consensus'
import { type PeerId, RefusedError } from '@pinset/interface'
import { nameOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'

/** A member of the cluster. */
export interface Candidate {
  readonly peerId: PeerId
  readonly name: string
  /** Properties that the operator has given to this peer, such as `site: berlin`. */
  readonly tags: Readonly<Record<string, string>>
  /** Null: not known yet. The average of the others is used then. */
  readonly freeBytes: number | null
  /** Why this peer cannot get new pins now, for people, such as `no response for 3 min`. Null: it can. */
  readonly problem: string | null
  /** The copies of this peer do not count any more. A short problem is no loss: a peer can restart and keep its pins, and get those for which it is named. */
  readonly isLost: boolean
}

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
 * Peers that the user has chosen come first, then the current allocations. Other peers are added only if fewer
 * than `min` of these are left. A current allocation is dropped only if there are more than `max`.
 * Otherwise peers with different tags are preferred, and then peers with more free space.
 *
 * @throws {RefusedError} when fewer than `min` peers can hold the pin.
 */
export function allocate(request: AllocationRequest, candidates: readonly Candidate[]): readonly PeerId[] {
  const { min, max, userAllocations, present } = request
  const isFit = ({ peerId, problem, isLost }: Candidate): boolean =>
    problem === null || (!isLost && (present.includes(peerId) || userAllocations.includes(peerId)))
  const fit = candidates.filter(isFit)
  if (fit.length < min) throw tooFewPeers(request, candidates)
  const held = fit.filter(({ peerId }) => present.includes(peerId))
  const kept = fit.filter(({ peerId }) => present.includes(peerId) || userAllocations.includes(peerId))
  const count = held.length < min ? max : Math.min(kept.length, max)
  const chosen = count === kept.length ? kept : choose(request, fit, count)
  return chosen.map(({ peerId }) => peerId).sort()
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
 * the scores of the others stay the same.
 */
function rank({ cid, userAllocations, present }: AllocationRequest, fit: readonly Candidate[]): Ranked[] {
  const known = fit.flatMap(({ freeBytes }) => freeBytes ?? [])
  const average = known.length === 0 ? 1 : known.reduce((sum, freeBytes) => sum + freeBytes, 0) / known.length
  return fit.map((candidate) => ({
    candidate,
    class: (userAllocations.includes(candidate.peerId) ? 0 : 2) + (present.includes(candidate.peerId) ? 0 : 1),
    sharedTags: 0,
    score: (candidate.freeBytes ?? average) / -Math.log(fractionOf(cid, candidate.peerId)),
  }))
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

function tooFewPeers({ cid, min }: AllocationRequest, candidates: readonly Candidate[]): RefusedError {
  const problems = candidates.flatMap((candidate) =>
    candidate.problem === null ? [] : `${nameOf(candidate)}: ${candidate.problem}`,
  )
  const fitCount = candidates.length - problems.length
  const reasons = problems.length === 0 ? '' : ` (${problems.sort().join('; ')})`
  return new RefusedError(
    `not enough peers to allocate ${cid.toString()}: it needs ${min}, but ${fitCount} of ${candidates.length} can hold pins now${reasons}. ` +
      'Add a peer, or allow fewer copies with --replication',
  )
}
