/**
 * Decodes membership entries of the production code. Keeps the results, because the invariants read the same entries
 * very often.
 */
import { OPERATION_VERSION } from '@pinset/consensus/internal'
import { type Member, type Membership, NO_MEMBERS } from '@pinset/interface'
import type { Entry, NodeId, RaftMembership } from '@pinset/raft'
import {
  clusterIdOf,
  encodeMembershipEntry,
  membershipOf as decodeMembers,
  toRaftMembership,
} from '@pinset/replica/internal'

import { invitationOf, ticketOf } from '../../../../packages/consensus/test/fakes/samples.ts'

/** Every peer can join with this ticket, until the first peer is removed. */
export const TICKET = ticketOf('everybody')

const none: RaftMembership = { voters: [], learners: [] }
const known = new WeakMap<Uint8Array, RaftMembership>()
const knownMembers = new WeakMap<Uint8Array, Membership>()

/**
 * Empty data means no membership.
 *
 * @throws when the bytes are not a membership.
 */
export function membershipOf(data: Uint8Array): RaftMembership {
  if (data.length === 0) {
    return none
  }
  let membership = known.get(data)
  if (membership === undefined) {
    membership = toRaftMembership(data)
    known.set(data, membership)
  }
  return membership
}

export function membersOf(data: Uint8Array): Membership {
  if (data.length === 0) {
    return NO_MEMBERS
  }
  let members = knownMembers.get(data)
  if (members === undefined) {
    members = decodeMembers(data)
    knownMembers.set(data, members)
  }
  return members
}

export function isMember({ voters, learners }: RaftMembership, id: NodeId): boolean {
  return voters.includes(id) || learners.includes(id)
}

/** The first entry of a cluster that begins with all these voters. */
export function firstEntry(voters: readonly Omit<Member, 'suffrage' | 'vote' | 'mayBeAway' | 'supportedVersion'>[]): {
  readonly entry: Entry
  readonly clusterId: string
} {
  const members = voters
    .map((voter): Member => ({
      ...voter,
      suffrage: 'voter',
      vote: 'auto',
      mayBeAway: false,
      supportedVersion: OPERATION_VERSION,
    }))
    .sort((a, b) => (a.peerId < b.peerId ? -1 : 1))
  const [first] = members as [Member]
  const data = encodeMembershipEntry({
    version: OPERATION_VERSION,
    next: { ...NO_MEMBERS, members, secrets: [new Uint8Array(32)], invitations: [invitationOf(TICKET)] },
    cause: {
      op: 'add-peer',
      requestId: { peerId: first.peerId, storageId: first.storageId, startedMs: 0, serial: 1, lowWater: 0 },
      timeMs: 1_800_000_000_000,
    },
  })
  const entry: Entry = { term: 1, index: 1, kind: 'membership', data }
  return { entry, clusterId: clusterIdOf(entry) }
}
