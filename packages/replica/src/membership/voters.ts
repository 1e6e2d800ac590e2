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
  const { members, leader, healthOf, isDirect, promoteAfterMs, moveAfterMs } = view
  const hasFailed = (member: Member): boolean => healthOf(member).kind === 'failed'
  const isDead = (member: Member): boolean => hasFailed(member) && healthOf(member).forMs >= moveAfterMs
  const voters = votersOf(members)
  const votesAt = ({ site }: Member): number => voters.filter((each) => each.site === site && !isDead(each)).length

  const surplus = minBy(
    voters.filter((voter) => canDemote(members, voter)),
    (voter) => [hasFailed(voter) ? -1 - healthOf(voter).forMs : 0, -votesAt(voter), voter.peerId === leader ? 1 : 0],
  )
  if (surplus !== undefined) return { kind: 'demote-peer', peerId: surplus.peerId }

  const automatic = voters.filter(({ vote }) => vote === 'auto')
  const isNeeded = voters.length < MAX_VOTERS || automatic.some(isDead)
  // While a voter has failed, the second step would demote that voter, which may only be restarting.
  const mostVotes = automatic.some(hasFailed) ? 0 : Math.max(0, ...automatic.map(votesAt))
  const live = members.filter((member) => !hasFailed(member))
  /** Whether the failure of one other member can separate this learner from a voter. */
  const isFragile = (learner: Member): boolean =>
    votersOf(live).some(
      (voter) =>
        !isDirect(learner, voter) &&
        live.filter((relay) => isDirect(learner, relay) && isDirect(relay, voter)).length < 2,
    )
  const isDue = (learner: Member): boolean => {
    const { kind, forMs } = healthOf(learner)
    if (kind !== 'caught-up' || forMs < promoteAfterMs) return false
    return (
      learner.vote === 'on' ||
      isNeeded ||
      (forMs >= moveAfterMs && votesAt(learner) + 1 < mostVotes && !isFragile(learner))
    )
  }
  const best = minBy(
    members.filter((member) => member.suffrage === 'learner' && isDue(member) && canPromote(members, member)),
    (learner) => [
      learner.vote === 'on' ? 0 : 1,
      isFragile(learner) ? 1 : 0,
      votesAt(learner),
      -healthOf(learner).forMs,
    ],
  )
  return best === undefined ? null : { kind: 'promote-peer', peerId: best.peerId, storageId: best.storageId }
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
