/**
 * Memberships in log entries, and the record of the cluster that admitted this peer.
 *
 * Each entry contains all members, in the order of their peer ids. A peer can read the members of an entry that a newer
 * version wrote; it needs that version to apply the entry.
 */
import { INVITATION_LIMITS, type Member, type Membership, NO_MEMBERS } from '@pinset/interface'
import { createCodec, field, pb, skipUnknownFields, type ValueOf } from '@pinset/protocol'
import type { RaftMembership } from '@pinset/raft'
import * as z from 'zod'

import { addresses, clusterId, hash, invitedName, memberName, peerId, requestId, storageId, timeMs } from './fields.ts'
import { LOG_LIMITS, UpgradeRequiredError } from './limits.ts'

const operation = field.word(pb.MembershipOperation)
export type MembershipOperation = z.output<typeof operation>

const version = field.int({ min: 1 })
const suffrage = field.word(pb.Suffrage)
const site = field.text({ max: LOG_LIMITS.maxSiteBytes })
export const vote = field.word(pb.VoteSetting)
export const newcomer = z.object({ peerId, storageId, name: memberName, site, addresses, supportedVersion: version })
export const memberRecord = newcomer.extend({ suffrage, vote, mayBeAway: z.boolean() })
export const members = field.list(memberRecord, LOG_LIMITS.maxMembers)
export const secret = field.bytes({ min: 32, max: 32 })

export const invitation = z.object({
  name: invitedName,
  ticketHash: hash,
  createdMs: timeMs,
  expireAtMs: timeMs,
  mayBeAway: z.boolean(),
  used: z.object({ by: memberName, atMs: timeMs }).nullable(),
})

const signedBytes = field.bytes({ min: 1, max: LOG_LIMITS.maxSignatureBytes })
export const voucher = z.object({ signer: peerId, index: field.int(), publicKey: signedBytes, signature: signedBytes })
/** See `vouchers.ts`. */
export type Voucher = ValueOf<typeof voucher>
const voucherList = field.list(voucher, LOG_LIMITS.maxVouchers)

/** Every version has these fields. */
const content = z
  .object({
    members,
    secrets: field.list(secret, 2),
    invitations: field.list(invitation, INVITATION_LIMITS.maxInvitations),
    returning: members,
    replaced: field.list(z.object({ peerId, successor: peerId }), LOG_LIMITS.maxMembers),
  })
  .check(checkMembers)

/** Refuses members that are not sorted by peer id, or among which no voter is. */
export function checkMembers(context: z.core.ParsePayload<{ readonly members: readonly Member[] }>): void {
  const { members } = context.value
  if (!field.isAscending(members.map((each) => each.peerId))) {
    field.refuse(context, 'a peer is out of order or twice', 'members')
  }
  if (!members.some((each) => each.suffrage === 'voter')) field.refuse(context, 'no voter among them', 'members')
}

const cause = z.object({ op: operation, requestId, timeMs })
/** The request that changed the membership, and the leader's clock when it proposed the entry. */
export type MembershipCause = ValueOf<typeof cause>

export interface MembershipEntry {
  readonly version: number
  readonly cause: MembershipCause
  readonly next: Membership
  /** The first entry of an epoch has none. */
  readonly vouchers?: readonly Voucher[]
}

const encodedEntry = createCodec(
  'membership',
  pb.MembershipEntry,
  content.safeExtend({ version, cause, vouchers: voucherList }),
)

// These three read a part of an entry that a newer version may have written.
const vouchersOnly = createCodec(
  'membership',
  skipUnknownFields(pb.MembershipEntry),
  z.object({ vouchers: voucherList }),
)
const membershipOnly = createCodec('membership', skipUnknownFields(pb.MembershipEntry), content)
const versionOnly = createCodec(
  'membership',
  skipUnknownFields(pb.MembershipEntry),
  z.object({ version, cause: z.object({ op: field.int({ min: 1 }) }) }),
)

export function encodeMembershipEntry({ next, vouchers = [], ...entry }: MembershipEntry): Uint8Array {
  return encodedEntry.encode({ ...entry, ...next, vouchers })
}

/**
 * @param maxVersion - the highest version that this peer can apply.
 * @throws {UpgradeRequiredError} when the version is above `maxVersion`, or the operation is unknown.
 * @throws {CorruptError} when the entry cannot be decoded.
 */
export function decodeMembershipEntry(data: Uint8Array, maxVersion = Infinity): MembershipEntry {
  const known = versionOnly.decode(data)
  const { op } = known.cause
  if (known.version > maxVersion || !operation.safeParse(op).success) {
    throw new UpgradeRequiredError(
      `membership operation ${op} of version ${known.version} is unknown here (known up to version ${maxVersion}); upgrade this peer, nothing after it is applied`,
    )
  }

  const { version, cause, vouchers, ...next } = encodedEntry.decode(data)
  return { version, cause, next, vouchers }
}

/**
 * The vouchers in an entry of any version.
 *
 * @throws {CorruptError} when the data is no membership entry.
 */
export function vouchersOf(data: Uint8Array): readonly Voucher[] {
  return vouchersOnly.decode(data).vouchers
}

const decoded = new WeakMap<Uint8Array, Membership>()

/**
 * The members in an entry of any version. Decodes the same array only once.
 *
 * @throws {CorruptError} when the data is no membership entry.
 */
export function membershipOf(data: Uint8Array): Membership {
  const membership = decoded.get(data) ?? membershipOnly.decode(data)
  decoded.set(data, membership)
  return membership
}

/** As `membershipOf`. A log or a state without a membership has empty data. */
export function membershipOrNone(data: Uint8Array): Membership {
  return data.length === 0 ? NO_MEMBERS : membershipOf(data)
}

/**
 * As `membershipOf`, for the Raft core.
 *
 * @throws {CorruptError} when the data is no membership entry.
 */
export function toRaftMembership(data: Uint8Array): RaftMembership {
  const { members } = membershipOf(data)
  return {
    voters: members.filter((member) => member.suffrage === 'voter').map((member) => member.peerId),
    learners: members.filter((member) => member.suffrage === 'learner').map((member) => member.peerId),
  }
}

/** The committed membership that admitted this peer. The peer uses it until its log has reached `index`. */
export const admission = z
  .object({ clusterId, epoch: field.int({ min: 1 }), members, index: field.int({ min: 1 }) })
  .check(checkMembers)
export type AdmissionRecord = ValueOf<typeof admission>
const admissionRecord = createCodec('admission', pb.Admission, admission)
export const { encode: encodeAdmissionRecord, decode: decodeAdmissionRecord } = admissionRecord
