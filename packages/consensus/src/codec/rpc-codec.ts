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
import { choice, field, type Message, message, single, type ValueOf } from '@pinset/protocol'

import type { MembershipChange, Newcomer } from '../membership/membership-change.ts'
import {
  actor,
  addresses,
  clusterId,
  hash,
  idempotencyKey,
  index,
  invitedName,
  memberName,
  peerId,
  requestId,
  serviceRequest,
  storageId,
  timeMs,
  userName,
} from './fields.ts'
import { LOG_LIMITS } from './limits.ts'
import {
  admissionRecord,
  checkMembers,
  invitation,
  members,
  replicationFactors,
  secret,
  suffrage,
  user,
} from './membership-codec.ts'
import { pinsetRequest } from './pin-codec.ts'
import type { LeaderResponse, ProposedOperation } from './rpc-messages.ts'

const nothing: Codec<null> = {
  encode: () => new Uint8Array(0),
  decode: ({ length }) => {
    if (length > 0) throw new CorruptError(`request: ${length} bytes instead of none`)
    return null
  },
}

const newcomer: Message<Newcomer> = message('newcomer', {
  peerId: [1, peerId],
  storageId: [2, storageId],
  name: [3, memberName],
  addresses: [4, addresses],
  supportedVersion: [5, field.uint({ min: 1 })],
})

/** Of an invitation. Empty: the peer has none, because it is a member already. */
const ticket = field.bytes({ max: TICKET_BYTES })

const identification = message('identify', {
  self: [1, newcomer],
  /** Null when the peer belongs to no cluster yet. */
  clusterId: [2, field.optional(clusterId)],
  epoch: [3, field.uint()],
})

const joinRequest = message('join', {
  newcomer: [1, newcomer],
  /** The cluster that the newcomer wants to join. */
  clusterId: [2, clusterId],
  ticket: [3, ticket],
  /** The role that the newcomer wants. */
  wanted: [4, suffrage],
})
export type JoinRequest = ValueOf<typeof joinRequest>

const committedMembership = message(
  'membership',
  {
    clusterId: [1, clusterId],
    epoch: [2, field.uint({ min: 1 })],
    /** 0 when the peer knows no membership. */
    index: [3, index],
    /** Without the settings of the cluster, because everybody who knows the secret may ask. Empty when the peer knows no membership. */
    members: [4, members],
    /** The last entry that the answering peer has applied. */
    appliedIndex: [5, index],
    appliedTerm: [6, field.uint()],
  },
  {
    check: ({ index, members, appliedIndex }) => {
      if (index > 0) checkMembers(members)
      else if (members.length > 0) throw new CorruptError(`members: ${members.length} at index 0`)
      if (appliedIndex < index) throw new CorruptError(`appliedIndex: ${appliedIndex} is below the index ${index}`)
    },
  },
)
export type CommittedMembership = ValueOf<typeof committedMembership>

const proposedOperation: Message<ProposedOperation> = message(
  'propose.operation',
  {
    requestId: [1, requestId],
    idempotencyKey: [2, field.optional(idempotencyKey)],
    ifModifiedIndex: [3, field.optional(index)],
    actor: [4, actor],
    serviceRequest: [5, serviceRequest],
    request: [6, pinsetRequest],
    fingerprint: [7, hash],
    isUpload: [8, field.bool],
  },
  { maxBytes: LOG_LIMITS.maxOperationBytes },
)
export const { encode: encodeProposedOperation, decode: decodeProposedOperation } = proposedOperation

/** Encoded operations. So the sender, which needs their sizes, encodes each of them once. */
const proposal = message(
  'propose',
  { operations: [1, field.list(field.bytes(), LOG_LIMITS.maxBatchOperations)] },
  { maxBytes: LOG_LIMITS.maxBatchBytes },
)

const detail = field.note(4096)
const encodedError = message('error', { code: [1, field.text({ max: 64 })], message: [2, detail] })
const refusal = field.converted<Error, ValueOf<typeof encodedError>>(encodedError, {
  write: ({ code, message }: Error & { readonly code?: unknown }) => ({ code: isErrorCode(code) ? code : '', message }),
  read: ({ code, message }) => tryErrorOfCode(code, message) ?? new RefusedError(message),
})

const leaderResponse: Message<LeaderResponse> = choice('response', {
  taken: [1, message('taken', {})],
  unchanged: [2, index, 'revision'],
  'not-now': [3, detail, 'detail'],
  refused: [4, refusal, 'error'],
  lost: [5, detail, 'detail'],
})

const proposeResponse = single('propose', 'responses', field.list(leaderResponse, LOG_LIMITS.maxBatchOperations))
const readIndexResponse = single('readIndex', 'index', index)

const checkpoint = message('checkpoint', { index: [1, index], head: [2, hash], digest: [3, hash] })

const checkpointsResponse = message('checkpoints', {
  /** In ascending order. */
  checkpoints: [1, field.list(checkpoint, 64)],
  /** The clock of the answering peer. */
  timeMs: [2, timeMs],
})

const change: Message<MembershipChange> = choice('change', {
  'add-peer': [
    1,
    message('add-peer', { newcomer: [1, newcomer], wanted: [2, suffrage], ticket: [3, field.optional(ticket)] }),
  ],
  'rm-peer': [2, message('rm-peer', { peerId: [1, peerId], force: [2, field.bool] })],
  'promote-peer': [3, message('promote-peer', { peerId: [1, peerId], storageId: [2, storageId] })],
  'demote-peer': [4, peerId, 'peerId'],
  'give-vote': [5, peerId, 'peerId'],
  'update-peer': [6, newcomer, 'newcomer'],
  'set-replication': [7, replicationFactors, 'replication'],
  'add-user': [8, user, 'user'],
  'rm-user': [9, userName, 'userName'],
  'new-secret': [10, secret, 'secret'],
  'rm-old-secret': [11, message('rm-old-secret', {})],
  'add-invitation': [12, invitation, 'invitation'],
  'rm-invitation': [13, invitedName, 'invited'],
})
const changeMembershipRequest = message('changeMembership', { change: [1, change], requestId: [2, requestId] })

export const CONSENSUS_METHODS = Object.freeze({
  /** Ask a peer for its member record, before it is added. */
  identify: method('identify', 'open', nothing, identification, 15_000),
  /** Ask any member to add the caller to the cluster. */
  join: method('join', 'open', joinRequest, admissionRecord, 30_000),
  /** Ask for the newest committed membership. */
  membership: method('membership', 'open', nothing, committedMembership, 2_000),
  /** Ask the leader to append operations to its log. It answers before they are committed, in the order of the operations. */
  propose: method('propose', 'member', proposal, proposeResponse, 15_000),
  /** Ask the leader for the index that a linearizable read must wait for. */
  readIndex: method('readIndex', 'member', nothing, readIndexResponse, 5_000),
  /** Ask a member for its latest checkpoints and for its clock. */
  checkpoints: method('checkpoints', 'member', nothing, checkpointsResponse, 3_000),
  /** Ask the leader to add, remove, demote or update a peer, or to change the settings of the cluster. It answers before the change is committed. */
  changeMembership: method(
    'changeMembership',
    'member',
    changeMembershipRequest,
    single('changeMembership', 'response', leaderResponse),
    30_000,
  ),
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
