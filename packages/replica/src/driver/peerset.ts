/**
 * The members that this peer knows, and whether it is a member itself.
 *
 * They come from its log, from the newest committed membership that a member has sent, and from introductions. The last
 * two are needed while the log is behind: for a new peer, and for a peer that was away. A peer considers itself removed
 * only if a newer committed membership does not contain it. An uncommitted removal does not count: the cluster may
 * still need this peer to elect a leader.
 */
import {
  type DatabaseIdentity,
  type KnownCluster,
  type Member,
  type Membership,
  type MembershipAt,
  type PeerId,
  type PeerRelation,
  NO_MEMBERS,
} from '@pinset/interface'
import type { RaftBoot } from '@pinset/raft'

import { LOG_LIMITS } from '../codec/limits.ts'
import {
  type AdmissionRecord,
  decodeAdmissionRecord,
  membershipOf,
  type Voucher,
  vouchersOf,
} from '../codec/membership-codec.ts'
import type { CommittedMembership } from '../codec/rpc-codec.ts'

/** The vouchers that a peer accepts. */
export interface Trust {
  /** The newest membership that the peer knows to be committed. */
  readonly index: number
  /** The members of this membership, and of later ones in the log. */
  readonly signers: readonly PeerId[]
}

/** The newest committed members, as told by a member that has applied the log up to an entry. */
export type ReportedMembers = Omit<CommittedMembership, 'clusterId' | 'epoch'>

interface PeersetInit {
  readonly peerId: PeerId
  readonly identity: Pick<DatabaseIdentity, 'storageId' | 'admission'>
  readonly boot: Pick<RaftBoot, 'base' | 'memberships'>
  /** The term of the last entry in the log. */
  readonly lastTerm: () => number
}

const NONE: MembershipAt = { index: 0, membership: NO_MEMBERS }

export class Peerset {
  readonly #peerId: PeerId
  readonly #storageId: string
  readonly #lastTerm: () => number
  /** From the log, in ascending order: the newest membership that is known to be committed, and all later ones. */
  #memberships: readonly MembershipAt[] = []
  /** The index of the newest membership that this peer has applied. */
  #committedIndex = 0
  /**
   * First the membership that admitted this peer. Null on the peer that founded the cluster, and on a peer without a
   * cluster.
   */
  #reported: ReportedMembers | null = null
  /** The index of the membership that admitted this peer. */
  #admittedIndex = 0
  /** Peers that have shown the voucher for this index. Each counts until a later membership is committed. */
  #introduced: readonly { readonly member: Member; readonly index: number }[] = []
  #vouchers: readonly Voucher[] = []
  #known: readonly Member[] = []
  /** This peer has no leader, and a member has recovered the cluster without it. */
  isLeftBehind = false

  constructor({ peerId, identity, boot, lastTerm }: PeersetInit) {
    this.#peerId = peerId
    this.#storageId = identity.storageId
    this.#lastTerm = lastTerm

    if (identity.admission.length > 0) this.admitted(decodeAdmissionRecord(identity.admission))

    const { membershipIndex: index, membership: data } = boot.base
    const memberships = [...(index > 0 ? [{ index, data }] : []), ...boot.memberships]
    const newest = memberships.pop()
    if (newest !== undefined) this.update(newest.index, newest.data, memberships)
  }

  get newest(): MembershipAt {
    return this.#memberships.at(-1) ?? NONE
  }

  get members(): readonly Member[] {
    return this.newest.membership.members
  }

  /**
   * All peers that may be members now; some are listed twice. Until a change is committed, the members before it count
   * too, because one of them may lead.
   */
  get known(): readonly Member[] {
    return this.#known
  }

  /**
   * The secrets of the cluster. None while this peer joins, because its snapshot may have older secrets that no
   * other peer accepts any more.
   */
  get secrets(): readonly Uint8Array[] {
    return this.relation === 'joining' ? [] : this.newest.membership.secrets
  }

  get self(): Member | undefined {
    return this.members.find((each) => this.#isSelf(each))
  }

  /** As `self`, but also while the removal of this peer is not committed. */
  get ownRecord(): Member | undefined {
    if (this.relation !== 'member') return undefined
    return this.#memberships.flatMap(({ membership }) => membership.members).findLast((each) => this.#isSelf(each))
  }

  /** Those of the newest membership in the log. Only its members may see them. */
  get vouchers(): readonly Voucher[] {
    return this.#vouchers
  }

  /** The vouchers that this peer accepts. */
  get trust(): Trust {
    const index = Math.max(this.#committedIndex, this.#reported?.index ?? 0)
    const reported = this.#reported?.index === index ? this.#reported.members : []

    // A leader makes one change at a time, so the last but one membership is committed, and earlier ones are replaced.
    const logged = this.#memberships.slice(-2).filter((each) => each.index >= index)
    const members = [...reported, ...logged.flatMap(({ membership }) => membership.members)]
    return { index, signers: [...new Set(members.map(({ peerId }) => peerId))] }
  }

  /** No other peer can become leader. */
  get isOnlyVoter(): boolean {
    const { self, newest } = this
    return self !== undefined && isLastVoter(newest.membership, self)
  }

  member(peerId: PeerId): Member | undefined {
    return this.members.find((each) => each.peerId === peerId)
  }

  /** Whether a member has told of a new database of this peer, while the log still lists the old one. */
  isReplaced(peerId: PeerId): boolean {
    const reported = this.#reported
    const present = reported?.members.find((each) => each.peerId === peerId)
    if (reported === null || present === undefined) return false

    const logged = this.member(peerId)
    return logged !== undefined && logged.storageId !== present.storageId && this.#isNewerThanLog(reported)
  }

  get relation(): PeerRelation {
    const { index } = this.newest
    const reported = this.#reported

    // Ask this first: an old log still lists a peer that was removed meanwhile.
    if (reported !== null && !reported.members.some((each) => this.#isSelf(each)) && this.#isNewerThanLog(reported)) {
      return 'removed'
    }
    if (this.self !== undefined) return 'member'

    // The log has not reached the membership that admitted this peer. Memberships before it do not list this peer, but
    // have not removed it.
    if (index <= (reported?.index ?? 0)) return 'joining'

    // The newest membership in the log removes this peer, but only once it is committed.
    return index <= this.#committedIndex ? 'removed' : 'member'
  }

  /** A cluster has admitted this peer. */
  admitted({ index, members }: AdmissionRecord): void {
    this.#admittedIndex = index
    this.learn({ index, members, appliedIndex: index, appliedTerm: 0 })
  }

  /** The newest membership in the log has changed. `before`: the earlier memberships in the log. */
  update(index: number, data: Uint8Array, before: RaftBoot['memberships'] = []): void {
    this.#memberships = [...before, { index, data }].map((each) => ({
      index: each.index,
      membership: membershipOf(each.data),
    }))
    this.#vouchers = vouchersOf(data)
    this.#refresh()
  }

  /** Memberships up to this index are committed. */
  committed(index: number): void {
    if (index <= this.#committedIndex) return
    this.#committedIndex = index
    this.#refresh()
  }

  /** A member has sent its newest membership. Returns whether this is news. */
  learn(reported: ReportedMembers): boolean {
    const before = { index: this.#reported?.index, relation: this.relation }
    // An earlier response was newer.
    if (reported.appliedIndex < (this.#reported?.appliedIndex ?? 0)) return false

    this.#reported = reported
    this.#refresh()
    return before.index !== reported.index || before.relation !== this.relation
  }

  /** This member has shown a valid voucher for this index. */
  introduce(member: Member, index: number): void {
    const others = this.#introduced.filter((each) => each.member.peerId !== member.peerId)
    this.#introduced = [...others, { member, index }].slice(-LOG_LIMITS.maxMembers)
    this.#refresh()
  }

  /**
   * Ends all introductions but that of the leader, because the entry that added such a peer may have been overwritten.
   * Returns whether any has ended.
   */
  forgetIntroduced(leader: PeerId | null): boolean {
    const kept = this.#introduced.filter(({ member }) => member.peerId === leader)
    if (kept.length === this.#introduced.length) return false

    this.#introduced = kept
    this.#refresh()
    return true
  }

  /** Whether the newest membership in the log is older than this one, or will never be committed. */
  #isNewerThanLog({ appliedIndex, appliedTerm }: ReportedMembers): boolean {
    // Entries of an earlier term above the applied index will never be committed.
    return appliedIndex >= this.newest.index || appliedTerm > this.#lastTerm()
  }

  /** Forgets the memberships that a committed one has replaced, and lists the members in the others. */
  #refresh(): void {
    const inForce = this.#memberships.findLastIndex(({ index }) => index <= this.#committedIndex)
    this.#memberships = this.#memberships.slice(Math.max(0, inForce))

    const reported =
      this.#reported !== null && this.#reported.index > this.#committedIndex ? this.#reported.members : []
    // The snapshot of a new peer may list members that were removed before it joined.
    const present = this.#memberships.filter(({ index }) => index >= this.#admittedIndex)

    const { trust } = this
    this.#introduced = this.#introduced.filter(({ index }) => index >= trust.index)
    const introduced = this.#introduced.map(({ member }) => member)

    this.#known = [...present.flatMap(({ membership }) => membership.members), ...reported, ...introduced]
  }

  #isSelf({ peerId, storageId }: Member): boolean {
    return peerId === this.#peerId && storageId === this.#storageId
  }
}

/** What a peer stores beside its database, so that it can join again without the database. */
export function knownCluster(
  { clusterId, epoch, storageId }: DatabaseIdentity,
  { members }: Membership,
  peerId: PeerId,
): KnownCluster {
  const self = members.find((member) => member.peerId === peerId && member.storageId === storageId)
  const others = members.filter((member) => member.peerId !== peerId)
  const voters = others.filter(({ suffrage }) => suffrage === 'voter')
  return {
    clusterId: clusterId ?? '',
    epoch,
    addresses: others.flatMap(({ addresses }) => addresses),
    // The vote of this peer counts until it is removed: the others must be a majority without it.
    canRejoin: self !== undefined && voters.length >= (self.suffrage === 'voter' ? 2 : 1),
  }
}

export function isLastVoter(membership: Membership, member: Member): boolean {
  return (
    member.suffrage === 'voter' && membership.members.every((other) => other === member || other.suffrage !== 'voter')
  )
}
