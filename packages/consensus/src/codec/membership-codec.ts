/**
 * Memberships in log entries, and the record of the cluster that admitted this peer.
 *
 * Each entry contains all members, in the order of their peer ids. A peer can read the members of an entry that a newer version wrote; it
 * needs that version to apply the entry.
 */
import {
  CorruptError,
  EVERYWHERE,
  INVITATION_LIMITS,
  type Member,
  type Membership,
  NO_MEMBERS,
  type Scope,
  type StoredInvitation,
  type StoredUser,
  type Suffrage,
  USER_LIMITS,
} from '@pinset/interface'
import { field, type Message, message, type ValueOf } from '@pinset/protocol'
import type { RaftMembership } from '@pinset/raft'

import {
  addresses,
  clusterId,
  hash,
  invitedName,
  memberName,
  peerId,
  replicationFactor,
  requestId,
  storageId,
  timeMs,
  userName,
} from './fields.ts'
import { LOG_LIMITS, OPERATION_VERSION, UpgradeRequiredError } from './limits.ts'

/** These numbers are on disk. Never change or reuse one. */
const MEMBERSHIP_OPERATION_NUMBERS = Object.freeze({
  'add-peer': 3,
  'rm-peer': 4,
  'promote-peer': 5,
  'demote-peer': 6,
  'update-peer': 7,
  'set-replication': 9,
  'add-user': 10,
  'rm-user': 11,
  'new-secret': 12,
  'rm-old-secret': 13,
  'add-invitation': 14,
  'rm-invitation': 15,
  'give-vote': 16,
  recover: 17,
})
export type MembershipOperation = keyof typeof MEMBERSHIP_OPERATION_NUMBERS

export const suffrage = field.word<Suffrage>({ voter: 1, learner: 2 })

const member: Message<Member> = message('member', {
  peerId: [1, peerId],
  storageId: [2, storageId],
  name: [3, memberName],
  addresses: [4, addresses],
  suffrage: [5, suffrage],
  wanted: [6, suffrage],
  supportedVersion: [7, field.uint({ min: 1 })],
})
export const members = field.list(member, LOG_LIMITS.maxMembers)

export const replicationFactors = message('replication', { min: [1, replicationFactor], max: [2, replicationFactor] })

export const user: Message<StoredUser> = message('user', {
  name: [1, userName],
  tokenHash: [2, hash],
  scope: [3, field.word<Scope>({ read: 1, pin: 2, admin: 3 })],
  createdMs: [4, timeMs],
  expireAtMs: [5, field.optional(timeMs)],
})

export const invitation: Message<StoredInvitation> = message('invitation', {
  name: [1, invitedName],
  ticketHash: [2, hash],
  createdMs: [3, timeMs],
  expireAtMs: [4, timeMs],
  wanted: [5, suffrage],
  used: [6, field.optional(message('use', { by: [1, memberName], atMs: [2, timeMs] }))],
})

export const secret = field.bytes({ min: 32, max: 32 })

/** These fields are the same in every version. */
const content = {
  members: [2, members],
  replication: [5, { ...replicationFactors, absent: EVERYWHERE }],
  users: [6, field.list(user, USER_LIMITS.maxUsers)],
  secrets: [7, field.list(secret, 2)],
  invitations: [8, field.list(invitation, INVITATION_LIMITS.maxInvitations)],
  returning: [9, members],
} as const

function checkContent({ members, users }: Membership): void {
  checkMembers(members)
  for (const [at, { name }] of users.entries()) {
    if (at > 0 && (users[at - 1]?.name ?? '') >= name)
      throw new CorruptError(`users[${at}]: ${JSON.stringify(name)} is out of order or twice`)
  }
}

export function checkMembers(all: readonly Member[]): void {
  for (const [at, { peerId }] of all.entries()) {
    if (at > 0 && (all[at - 1]?.peerId ?? '') >= peerId)
      throw new CorruptError(`members[${at}]: ${peerId} is out of order or twice`)
  }
  if (!all.some((each) => each.suffrage === 'voter')) throw new CorruptError('members: no voter among them')
}

/** The request that changed the membership. */
const cause = message('cause', {
  op: [1, field.word(MEMBERSHIP_OPERATION_NUMBERS)],
  requestId: [3, requestId],
  /** The leader's clock when it proposed the entry. */
  timeMs: [5, timeMs],
})
export type MembershipCause = ValueOf<typeof cause>

const encodedEntry = message(
  'membership',
  {
    version: [1, field.uint({ min: 1 })],
    ...content,
    cause: [3, cause],
  },
  { check: checkContent },
)
export interface MembershipEntry extends Omit<ValueOf<typeof encodedEntry>, keyof Membership> {
  readonly next: Membership
}

const membershipOnly = message('membership', content, { check: checkContent })
const versionOnly = message('membership', {
  version: [1, field.uint({ min: 1 })],
  cause: [3, message('cause', { op: [1, field.uint({ min: 1 })] })],
})

export function encodeMembershipEntry({ next, ...entry }: MembershipEntry): Uint8Array {
  return encodedEntry.encode({ ...entry, ...next })
}

/** @throws {UpgradeRequiredError} {CorruptError} */
export function decodeMembershipEntry(data: Uint8Array): MembershipEntry {
  const known = versionOnly.decode(data)
  const operation = known.cause.op
  if (known.version > OPERATION_VERSION || !Object.values<number>(MEMBERSHIP_OPERATION_NUMBERS).includes(operation)) {
    throw new UpgradeRequiredError(
      `membership operation ${operation} of version ${known.version} is unknown here (known up to version ${OPERATION_VERSION}); upgrade this peer, nothing after it is applied`,
    )
  }
  const { version, cause, ...next } = encodedEntry.decode(data)
  return { version, cause, next }
}

const decoded = new WeakMap<Uint8Array, Membership>()

/** The members in an entry of any version. Decodes the same array only once. @throws {CorruptError} */
export function membershipOf(data: Uint8Array): Membership {
  const membership = decoded.get(data) ?? membershipOnly.decode(data)
  decoded.set(data, membership)
  return membership
}

/** As `membershipOf`. A log or a state without a membership has empty data. */
export function membershipOrNone(data: Uint8Array): Membership {
  return data.length === 0 ? NO_MEMBERS : membershipOf(data)
}

/** As `membershipOf`, for the Raft core. @throws {CorruptError} */
export function toRaftMembership(data: Uint8Array): RaftMembership {
  const { members } = membershipOf(data)
  return {
    voters: members.filter((member) => member.suffrage === 'voter').map((member) => member.peerId),
    learners: members.filter((member) => member.suffrage === 'learner').map((member) => member.peerId),
  }
}

/** The committed membership that admitted this peer. The peer uses it until its log has reached `index`. */
export const admissionRecord = message(
  'admission',
  {
    clusterId: [1, clusterId],
    epoch: [2, field.uint({ min: 1 })],
    members: [3, members],
    index: [4, field.uint({ min: 1 })],
  },
  { check: ({ members }) => checkMembers(members) },
)
export type AdmissionRecord = ValueOf<typeof admissionRecord>
export const { encode: encodeAdmissionRecord, decode: decodeAdmissionRecord } = admissionRecord
