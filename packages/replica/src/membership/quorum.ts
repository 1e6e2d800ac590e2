/** Counts voters: how many must respond, and whether the others are enough without a certain one. */
import { type ReplicaStatus, type Member, type PeerId, type Progress, RefusedError } from '@pinset/interface'
import { isWorking, nameOf, obstacleTexts } from '@pinset/model'

type Observed = Pick<Progress, 'reachable' | 'obstacle'>

export function quorumOf(members: readonly (Pick<Member, 'suffrage'> & Observed)[]): ReplicaStatus['quorum'] {
  const voters = members.filter(({ suffrage }) => suffrage === 'voter')
  const size = voters.length === 0 ? 0 : Math.floor(voters.length / 2) + 1
  const working = voters.filter(isWorking).length

  // A voter with a different state still confirms entries, but is no reserve for a failure.
  const diverged = voters.filter(({ obstacle }) => obstacle?.kind === 'diverged').length
  return { size, reachable: working + diverged, tolerates: Math.max(0, working - size) }
}

/** The reason why the cluster needs this voter to write. Null: it does not. */
export function whyNeeded(
  members: readonly Pick<Member, 'name' | 'peerId' | 'suffrage'>[],
  peerId: PeerId,
  progressOf: (peer: PeerId) => Observed,
): string | null {
  const voter = members.find((member) => member.peerId === peerId && member.suffrage === 'voter')
  const others = members
    .filter((member) => member !== voter && member.suffrage === 'voter')
    .map((member) => ({ ...member, ...progressOf(member.peerId) }))
  const { size, reachable } = quorumOf(others)
  if (voter === undefined || reachable >= size) return null

  const silent = others.flatMap((member) => (member.reachable ? [] : nameOf(member))).sort()
  return [
    `without ${nameOf(voter)}, only ${reachable} of ${others.length} voters could be reached and nothing could be written`,
    ...obstacleTexts(others),
    ...(silent.length === 0 ? [] : [`Start ${silent.join(' or ')} again, or remove it first if it is gone for good`]),
  ].join('. ')
}

/** Why the members cannot do yet what this operation version has added. Null: they can. */
export function whyTooOld(members: readonly Member[], version: number): string | null {
  const old = members
    .filter(({ supportedVersion }) => supportedVersion < version)
    .map(nameOf)
    .sort()
  if (old.length === 0) return null
  return `nothing was changed: this request needs a newer release on ${old.join(' and ')}; upgrade it there, or remove that peer`
}

/** @throws {RefusedError} when a member lacks this operation version. The message names the peers to upgrade. */
export function checkMembersKnow(members: readonly Member[], version: number): void {
  const why = version === 1 ? null : whyTooOld(members, version)
  if (why !== null) throw new RefusedError(why)
}
