/**
 * Chooses the voters. A pure function; `docs/decisions/raft.md` has the reasons.
 *
 * A vote moves in two steps: a sixth voter is promoted, and then one of the six is demoted. Six voters tolerate as many
 * failures as five, so neither step lowers this number.
 */
import { MAX_VOTERS, type Member, type PeerId, type Suffrage } from '@pinset/interface'

import type { MembershipChange } from '../codec/membership-change.ts'

/** What the leader has observed of a member, and for how long without a break. */
export interface Health {
  /** `behind`: the member responds, but lacks too much of the log. `failed`: it is silent, or cannot take the log. */
  readonly kind: 'caught-up' | 'behind' | 'failed'
  readonly forMs: number
}

export interface VoterView {
  /** Sorted by peer id, which decides between equal choices. */
  readonly members: readonly Member[]
  readonly leader: PeerId
  readonly healthOf: (member: Member) => Health
  /** Whether two members have a connection without a relay. */
  readonly isDirect: (a: Member, b: Member) => boolean
  /** A learner gets a vote only if it has been caught up for this time. */
  readonly promoteAfterMs: number
  /**
   * A vote moves only if its voter has not worked for this time, or if a better learner has been caught up for this
   * time.
   */
  readonly moveAfterMs: number
}

export type VoterChange = MembershipChange & { readonly kind: 'promote-peer' | 'demote-peer' }

/** The next change of the voters. Null: none is due. */
export function nextVoterChange(view: VoterView): VoterChange | null {
  const surplus = findSurplusVoter(view)
  if (surplus !== undefined) return { kind: 'demote-peer', peerId: surplus.peerId }

  const best = findBestLearner(view)
  return best === undefined ? null : { kind: 'promote-peer', peerId: best.peerId, storageId: best.storageId }
}

/** Prefers the voter that has failed for longest, and then the site with most votes. The leader comes last. */
function findSurplusVoter(view: VoterView): Member | undefined {
  const { members, leader, healthOf } = view
  const candidates = votersOf(members).filter((voter) => canDemote(members, voter))

  return minBy(candidates, (voter) => [
    hasFailed(view, voter) ? -1 - healthOf(voter).forMs : 0,
    -votesAtSiteOf(view, voter),
    voter.peerId === leader ? 1 : 0,
  ])
}

/** Prefers the operator's choice, then good connections, then the site with fewest votes, then the longest health. */
function findBestLearner(view: VoterView): Member | undefined {
  const { members, healthOf } = view
  const learners = members.filter(({ suffrage }) => suffrage === 'learner')
  const candidates = learners.filter((learner) => isDue(view, learner) && canPromote(members, learner))

  return minBy(candidates, (learner) => [
    learner.vote === 'on' ? 0 : 1,
    isFragile(view, learner) ? 1 : 0,
    votesAtSiteOf(view, learner),
    -healthOf(learner).forMs,
  ])
}

/** Whether this learner should get a vote now. */
function isDue(view: VoterView, learner: Member): boolean {
  const { members, healthOf, promoteAfterMs, moveAfterMs } = view
  const { kind, forMs } = healthOf(learner)
  if (kind !== 'caught-up' || forMs < promoteAfterMs) return false

  const voters = votersOf(members)
  const automatic = voters.filter(({ vote }) => vote === 'auto')
  const isNeeded = voters.length < MAX_VOTERS || automatic.some((voter) => isDead(view, voter))
  if (learner.vote === 'on' || isNeeded) return true

  // While a voter has failed, the second step would demote that voter, which may only be restarting.
  if (automatic.some((voter) => hasFailed(view, voter))) return false

  const mostVotes = Math.max(0, ...automatic.map((voter) => votesAtSiteOf(view, voter)))
  const spreadsVotes = votesAtSiteOf(view, learner) + 1 < mostVotes
  return forMs >= moveAfterMs && spreadsVotes && !isFragile(view, learner)
}

/** Whether the failure of one other member can separate this learner from a voter. */
function isFragile(view: VoterView, learner: Member): boolean {
  const { members, isDirect } = view
  const live = members.filter((member) => !hasFailed(view, member))
  const relaysTo = (voter: Member): number =>
    live.filter((relay) => isDirect(learner, relay) && isDirect(relay, voter)).length

  return votersOf(live).some((voter) => !isDirect(learner, voter) && relaysTo(voter) < 2)
}

/** Dead voters do not count, because their votes are about to move. */
function votesAtSiteOf(view: VoterView, { site }: Member): number {
  return votersOf(view.members).filter((voter) => voter.site === site && !isDead(view, voter)).length
}

function hasFailed({ healthOf }: VoterView, member: Member): boolean {
  return healthOf(member).kind === 'failed'
}

/** The member has failed for so long that its vote should move. */
function isDead(view: VoterView, member: Member): boolean {
  return hasFailed(view, member) && view.healthOf(member).forMs >= view.moveAfterMs
}

/** Whether the settings of this member allow a vote. */
export function mayVote({ vote, mayBeAway }: Member): boolean {
  return vote === 'on' || (vote === 'auto' && !mayBeAway)
}

/** Only an operator can ask for a seventh voter, by forcing all votes. */
export function canPromote(members: readonly Member[], learner: Member): boolean {
  const voters = votersOf(members)
  return mayVote(learner) && (voters.length <= MAX_VOTERS || [...voters, learner].every(({ vote }) => vote === 'on'))
}

/** Whether the cluster may take this vote by itself. */
export function canDemote(members: readonly Member[], voter: Member): boolean {
  return voter.vote === 'auto' && votersOf(members).length > MAX_VOTERS
}

/** `voter` for a voter, and for a learner that only has to catch up to become one. */
export function wantedSuffrage(member: Member, voterCount: number): Suffrage {
  return member.vote === 'on' || (mayVote(member) && voterCount < MAX_VOTERS) ? 'voter' : member.suffrage
}

export function votersOf(members: readonly Member[]): readonly Member[] {
  return members.filter(({ suffrage }) => suffrage === 'voter')
}

/** The first member with the lowest keys. A later key counts only if the earlier ones are equal. */
function minBy(members: readonly Member[], keysOf: (member: Member) => readonly number[]): Member | undefined {
  const ranked = members.map((member) => ({ member, keys: keysOf(member) }))
  ranked.sort((a, b) => a.keys.map((key, at) => key - (b.keys[at] as number)).find((each) => each !== 0) ?? 0)
  return ranked[0]?.member
}
