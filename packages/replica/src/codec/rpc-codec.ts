/**
 * The methods that peers call on each other for consensus, and the encoding of their requests and responses.
 *
 * Every request and response is checked completely when it is decoded.
 */
import { type Obstacle, OBSTACLE_KINDS } from '@pinset/interface'
import { createCodec, declareCall, field, pb, skipUnknownFields, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

import { commandGroup } from './entry-codec.ts'
import { clusterId, hash, index, peerId, storageId, timeMs } from './fields.ts'
import { LOG_LIMITS, MAX_FINGERPRINT_BYTES } from './limits.ts'
import { ticket } from './membership-change.ts'
import { admission, checkMembers, memberRecord, members, newcomer, vote, voucher } from './membership-codec.ts'
import { changeRequest, leaderResponse } from './rpc-messages.ts'

/** See `StateMachine.fingerprint`. */
const fingerprint = field.text({ max: MAX_FINGERPRINT_BYTES }).optional()

/** `clusterId` is null when the peer belongs to no cluster yet. */
const identification = z.object({ self: newcomer, clusterId: clusterId.nullable(), epoch: field.int(), fingerprint })

/** `ticket` is that of an invitation. Empty: the peer is a member already. */
const joinRequest = z.object({
  newcomer,
  clusterId,
  ticket,
  mayBeAway: z.boolean(),
  vote: vote.optional(),
  fingerprint,
})
export type JoinRequest = ValueOf<typeof joinRequest>

/**
 * Without the settings of the cluster, because everybody who knows the secret may ask. At `index` 0, the peer knows no
 * membership.
 */
const committedMembership = z
  .object({ clusterId, epoch: field.int({ min: 1 }), index, members, appliedIndex: index, appliedTerm: field.int() })
  .check((context) => {
    const { index, members, appliedIndex } = context.value
    if (index > 0) checkMembers(context)
    else if (members.length > 0) field.refuse(context, `${members.length} at index 0`, 'members')
    if (appliedIndex < index) field.refuse(context, `${appliedIndex} is below the index ${index}`, 'appliedIndex')
  })
export type CommittedMembership = ValueOf<typeof committedMembership>

const logStatus = z.object({
  clusterId: clusterId.nullable(),
  epoch: field.int(),
  lastId: z.object({ term: field.int(), index }),
  takesEntries: z.boolean(),
})
export type LogStatus = ValueOf<typeof logStatus>

/** The signers come from up to three memberships. */
const trust = z.object({ index, signers: field.list(peerId, 3 * LOG_LIMITS.maxMembers) })

const introduction = z.object({ member: memberRecord, voucher })
export type Introduction = ValueOf<typeof introduction>

/** The hashes of the state at some indexes, in ascending order, and the clock of the responding peer. */
const checkpoints = z.object({
  checkpoints: field.list(z.object({ index, head: hash, digest: hash }), 64),
  timeMs,
  /** The responding peer knows that a majority contradicts it. */
  isOutvoted: z.literal(true).optional(),
})

/** A later release may report further kinds. Each of them means that the member does not advance. */
const obstacleKind = field.mapped(field.text({ max: 64 }), {
  decode: (text) => OBSTACLE_KINDS.find((kind) => kind === text) ?? 'stalled',
  encode: (kind: Obstacle['kind']) => kind,
})
const obstacle = z.object({ kind: obstacleKind, detail: field.note(1024).optional() })
const progressReport = field.list(z.object({ peerId: field.peerId, obstacle }), LOG_LIMITS.maxMembers + 1)

const responses = field.list(leaderResponse, LOG_LIMITS.maxBatchCommands)

/** Commands go to the leader as protobuf, as they go into the log. */
const propose = {
  name: 'consensus.propose',
  policy: 'member',
  request: createCodec('propose', pb.CommandGroup, commandGroup, { maxBytes: LOG_LIMITS.maxBatchBytes }),
  response: createCodec('propose', skipUnknownFields(pb.ProposeResponse), field.single('responses', responses)),
  timeoutMs: 15_000,
} as const

/** Peers that are not members may call too. */
const open = (timeoutMs: number): { policy: 'open'; timeoutMs: number } => ({ policy: 'open', timeoutMs })

export const CONSENSUS_METHODS = Object.freeze({
  /** Before a recovery, ask a member where its log ends, and whether it can confirm further entries. */
  logStatus: declareCall('consensus.logStatus', z.null(), logStatus, open(10_000)),

  /** Ask a peer for its member record, before it is added. */
  identify: declareCall('consensus.identify', z.null(), identification, open(15_000)),
  /** Ask any member to add the caller to the cluster. */
  join: declareCall('consensus.join', joinRequest, admission, open(30_000)),

  /** Ask for the newest committed membership. */
  membership: declareCall('consensus.membership', z.null(), committedMembership, open(2_000)),
  /** The same, but the member responds only after a quorum has confirmed its leader. */
  confirmLeader: declareCall('consensus.confirmLeader', z.null(), committedMembership, open(5_000)),

  /** Ask which vouchers a peer accepts. Null: it has a leader, or knows the caller with this database. */
  trust: declareCall('consensus.trust', storageId, trust.nullable(), open(2_000)),
  /** Prove that the caller is a member. */
  introduce: declareCall('consensus.introduce', introduction, z.null(), open(5_000)),

  /**
   * Ask the leader to append commands to its log. It responds before they are committed, in the order of the commands.
   */
  propose,
  /** Ask the leader for the index that a linearizable read must wait for. */
  readIndex: declareCall('consensus.readIndex', z.null(), index, { timeoutMs: 5_000 }),

  /** Tell a member who does not advance, and why. */
  reportProgress: declareCall('consensus.reportProgress', progressReport, z.null(), { timeoutMs: 2_000 }),
  /** Ask a member for its latest checkpoints and for its clock. */
  checkpoints: declareCall('consensus.checkpoints', z.null(), checkpoints, { timeoutMs: 3_000 }),

  /**
   * Ask the leader to add, remove, demote or update a peer, or to change the settings of the cluster. It answers before
   * the change is committed.
   */
  changeMembership: declareCall('consensus.changeMembership', changeRequest, leaderResponse, { timeoutMs: 30_000 }),
})
