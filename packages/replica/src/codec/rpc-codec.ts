/**
 * The methods that peers call on each other for consensus, and the encoding of their requests and responses.
 *
 * Every request and response is checked completely when it is decoded.
 */
import {
  type Codec,
  CorruptError,
  isErrorCode,
  RefusedError,
  type RpcMethod,
  TICKET_BYTES,
  tryErrorOfCode,
} from '@pinset/interface'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

import { commandGroup } from './entry-codec.ts'
import { clusterId, hash, index, invitedName, peerId, requestId, storageId, timeMs } from './fields.ts'
import { LOG_LIMITS } from './limits.ts'
import {
  admissionRecord,
  checkMembers,
  invitation,
  members,
  newcomer,
  replicationFactors,
  secret,
  vote,
} from './membership-codec.ts'
import type { ChangeMembershipRequest, LeaderResponse } from './rpc-messages.ts'

const nothing: Codec<null> = {
  encode: () => new Uint8Array(0),
  decode: ({ length }) => {
    if (length > 0) throw new CorruptError(`request: ${length} bytes instead of none`)
    return null
  },
}

const ticket = field.bytes({ max: TICKET_BYTES })

const identification = createCodec(
  'identify',
  pb.IdentifyResponse,
  z.object({ self: newcomer, clusterId: clusterId.nullable(), epoch: field.int() }),
)

const joinRequest = createCodec(
  'join',
  pb.JoinRequest,
  z.object({ newcomer, clusterId, ticket, mayBeAway: z.boolean() }),
)
export type JoinRequest = ValueOf<typeof joinRequest>

const committedMembership = createCodec(
  'membership',
  pb.MembershipResponse,
  z
    .object({ clusterId, epoch: field.int({ min: 1 }), index, members, appliedIndex: index, appliedTerm: field.int() })
    .check((context) => {
      const { index, members, appliedIndex } = context.value
      if (index > 0) checkMembers(context)
      else if (members.length > 0) field.refuse(context, `${members.length} at index 0`, 'members')
      if (appliedIndex < index) field.refuse(context, `${appliedIndex} is below the index ${index}`, 'appliedIndex')
    }),
)
export type CommittedMembership = ValueOf<typeof committedMembership>

const proposal = createCodec('propose', pb.CommandGroup, commandGroup, { maxBytes: LOG_LIMITS.maxBatchBytes })

const detail = field.note(4096)
const refusal = field.mapped(z.object({ code: field.text({ max: 64 }), message: detail }), {
  encode: ({ code, message }: Error & { readonly code?: unknown }) => ({
    code: isErrorCode(code) ? code : '',
    message,
  }),
  decode: ({ code, message }) => tryErrorOfCode(code, message) ?? new RefusedError(message),
})

const leaderResponse = field.oneof({
  taken: field.empty,
  unchanged: ['revision', index],
  'not-now': ['detail', detail],
  refused: ['error', refusal],
  lost: ['detail', detail],
})

const proposeResponse: Codec<readonly LeaderResponse[]> = createCodec(
  'propose',
  pb.ProposeResponse,
  field.single('responses', field.list(leaderResponse, LOG_LIMITS.maxBatchCommands)),
)
const readIndexResponse = createCodec('readIndex', pb.ReadIndexResponse, field.single('index', index))

const checkpoints = field.list(z.object({ index, head: hash, digest: hash }), 64)
const checkpointsResponse = createCodec('checkpoints', pb.CheckpointsResponse, z.object({ checkpoints, timeMs }))

const change = field.oneof({
  'add-peer': z.object({ newcomer, mayBeAway: z.boolean(), ticket: ticket.nullable() }),
  'rm-peer': z.object({ peerId, force: z.boolean() }),
  'promote-peer': z.object({ peerId, storageId }),
  'demote-peer': ['peerId', peerId],
  'change-member': z.object({ peerId, vote: vote.nullable(), mayBeAway: z.boolean().nullable() }),
  'update-peer': ['newcomer', newcomer],
  'set-replication': ['replication', replicationFactors],
  'set-visibility': ['visibility', field.word(pb.Visibility)],
  'new-secret': ['secret', secret],
  'rm-old-secret': field.empty,
  'add-invitation': ['invitation', invitation],
  'rm-invitation': ['invited', invitedName],
})
const changeRequest: Codec<ChangeMembershipRequest> = createCodec(
  'changeMembership',
  pb.ChangeMembershipRequest,
  z.object({ change, requestId }),
)
const changeResponse: Codec<LeaderResponse> = createCodec(
  'changeMembership',
  pb.ChangeMembershipResponse,
  field.single('response', leaderResponse),
)

export const CONSENSUS_METHODS = Object.freeze({
  /** Ask a peer for its member record, before it is added. */
  identify: method('identify', 'open', nothing, identification, 15_000),
  /** Ask any member to add the caller to the cluster. */
  join: method('join', 'open', joinRequest, admissionRecord, 30_000),
  /** Ask for the newest committed membership. */
  membership: method('membership', 'open', nothing, committedMembership, 2_000),
  /** The same, but the member responds only after a quorum has confirmed its leader. */
  confirmLeader: method('confirmLeader', 'open', nothing, committedMembership, 5_000),
  /** Ask the leader to append commands to its log. It responds before they are committed, in the order of the commands. */
  propose: method('propose', 'member', proposal, proposeResponse, 15_000),
  /** Ask the leader for the index that a linearizable read must wait for. */
  readIndex: method('readIndex', 'member', nothing, readIndexResponse, 5_000),
  /** Ask a member for its latest checkpoints and for its clock. */
  checkpoints: method('checkpoints', 'member', nothing, checkpointsResponse, 3_000),
  /** Ask the leader to add, remove, demote or update a peer, or to change the settings of the cluster. It answers before the change is committed. */
  changeMembership: method('changeMembership', 'member', changeRequest, changeResponse, 30_000),
})

function method<Request, Response>(
  verb: string,
  policy: 'open' | 'member',
  request: Codec<Request>,
  response: Codec<Response>,
  timeoutMs: number,
): RpcMethod<Request, Response> {
  return Object.freeze({ name: `consensus.${verb}`, policy, request, response, timeoutMs })
}
