/** Formats that IPFS Cluster does not have. */
import {
  type ClusterEvent,
  type ClusterStatus,
  CONSENSUS_ROLES,
  type FeatureProblem,
  type ContentVisibility,
  type CopyCounts,
  type CreatedInvitation,
  DEPARTURE_VERDICTS,
  type Departures,
  type Invitation,
  type MemberLog,
  type MemberSettingsChange,
  OBSTACLE_KINDS,
  type OpenInvitation,
  type PeerIdentity,
  type PinListProgress,
  type PinsetAgreement,
  type RebalancePlan,
  type RemovalProgress,
  type ReplicationFactors,
  VOTE_SETTINGS,
} from '@pinset/interface'
import * as z from 'zod/mini'

import { cid, integer, peerId, peerIds, status, text, texts, unixTime } from './fields.ts'
import { convert, format, type Json, message, omitEmpty, optional, renamed } from './format.ts'
import { PIN, PROGRESS } from './formats.ts'

/** How many peers keep a pin. -1: all. */
export const REPLICATION = format<ReplicationFactors>(z.object({ min: integer, max: integer }), 'Replication')

/** Who gets the content of a pin. */
export const CONTENT_VISIBILITY: Json<ContentVisibility> = message('ContentVisibility', {
  visibility: z.enum(['private', 'public']),
  reason: optional(z.enum(['pin', 'parent'])),
  public_pin: optional(cid),
  unchecked_peers: optional(z.array(z.string())),
})

const suffrage = z.enum(['voter', 'learner'])
const vote = z.enum(VOTE_SETTINGS)

/** The body of `POST /peers/{peer}/settings`. */
export const MEMBER_SETTINGS: Json<MemberSettingsChange> = message('MemberSettings', {
  vote: z.optional(vote),
  may_be_away: z.optional(z.boolean()),
})

/** Who responds at an address. */
export const PEER_IDENTITY: Json<PeerIdentity> = message('PeerIdentity', {
  id: ['peerId', peerId],
  name: text,
  cluster_id: z.nullable(text),
})

const INVITATION_FIELDS = {
  id: text,
  name: text,
  may_be_away: z.boolean(),
  created: ['createdMs', unixTime],
  expire_at: ['expireAtMs', unixTime],
} as const

/** An invitation that still works, without its ticket. */
export const INVITATION = format<OpenInvitation>(renamed(INVITATION_FIELDS), 'Invitation')
/** The body of `POST /invitations`. */
export const NEW_INVITATION: Json<Omit<Invitation, 'createdMs'>> = message('NewInvitation', {
  name: z.prefault(text, ''),
  may_be_away: z.prefault(z.boolean(), false),
  expire_at: ['expireAtMs', unixTime],
})
/** A new invitation, with the line for `pinset up INVITATION`. */
export const CREATED_INVITATION = format<CreatedInvitation>(
  convert(
    renamed({ ...INVITATION_FIELDS, token: text, revision: integer }),
    ({ token, revision, ...invitation }) => ({ invitation, token, revision }),
    ({ invitation, ...rest }) => ({ ...invitation, ...rest }),
  ),
  'CreatedInvitation',
)

const MEMBER = z.object({
  peerId,
  name: text,
  suffrage,
  wanted: suffrage,
  vote,
  mayBeAway: z.boolean(),
  site: text,
  addresses: texts,
  reachable: z.boolean(),
  obstacle: z.optional(z.object({ kind: z.enum(OBSTACLE_KINDS), detail: z.optional(text) })),
  matchIndex: z.nullable(integer),
  waitedMs: z.optional(integer),
  appliedIndex: z.nullable(integer),
  respondedAtMs: z.nullable(integer),
  allocatedPins: integer,
})
const MEMBERS = z.array(format(MEMBER, 'Member').schema)

/** What a member says about its place in Raft. */
export const MEMBER_LOG: Json<MemberLog> = message('MemberLog', {
  peerId,
  role: z.enum(CONSENSUS_ROLES),
  term: integer,
  lastIndex: integer,
  lag: integer,
  snapshotIndex: z.nullable(integer),
})

const MEMBER_CONNECTION = z.object({
  peerIds: z.tuple([peerId, peerId]),
  state: z.enum(['direct', 'relayed', 'down']),
  relay: optional(peerId),
  problem: optional(text),
})

const FEATURE_PROBLEM: Json<FeatureProblem> = message('FeatureProblem', {
  feature: text,
  subject: text,
  title: text,
  lastSuccessMs: z.nullable(integer),
  reason: text,
  message: text,
})

/** The cluster as one peer sees it. Times are Unix milliseconds. */
export const CLUSTER_STATUS: Json<ClusterStatus> = message('ClusterStatus', {
  clusterId: z.nullable(text),
  epoch: integer,
  peerId,
  relation: z.enum(['member', 'removed', 'joining']),
  isLeftBehind: z.boolean(),
  role: z.enum(CONSENSUS_ROLES),
  leader: z.nullable(peerId),
  term: integer,
  commitIndex: integer,
  appliedIndex: integer,
  head: text,
  stateDigest: text,
  membershipIndex: integer,
  pending: z.boolean(),
  members: MEMBERS,
  quorum: z.object({ size: integer, reachable: integer, tolerates: integer }),
  connections: optional(z.array(MEMBER_CONNECTION)),
  replication: REPLICATION.schema,
  visibility: z.optional(z.enum(['private', 'public'])),
  secretIsChanging: z.boolean(),
  haltedReason: omitEmpty(z.nullable(text), null),
  backup: optional(z.object({ lastMs: z.nullable(integer), failure: z.nullable(text) })),
  problems: optional(z.array(FEATURE_PROBLEM.schema)),
  ipfsDisconnections: optional(z.array(z.object({ peerIds, message: text }))),
  ipfsProblems: optional(z.array(z.object({ peerId, message: text }))),
})

const STATUS_CHANGE = { peerId, cid, name: text, status, error: text, progress: optional(PROGRESS.schema) }
const CHANGE = { revision: integer, more: optional(z.boolean()), actor: optional(text) }

/** The data of one server-sent event. */
export const EVENT = format<ClusterEvent>(
  z.discriminatedUnion('kind', [
    z.object({ kind: z.literal('begin'), revision: integer }),
    z.object({
      kind: z.literal('pin'),
      ...CHANGE,
      pin: PIN.schema,
      isNew: z.boolean(),
      isUpload: optional(z.boolean()),
    }),
    z.object({ kind: z.literal('unpin'), ...CHANGE, cid, name: text }),
    z.object({ kind: z.literal('status'), ...STATUS_CHANGE }),
    z.object({ kind: z.literal('shard'), ...STATUS_CHANGE }),
    z.object({ kind: z.literal('missed'), peerId }),
    z.object({ kind: z.literal('members'), members: MEMBERS }),
    z.object({ kind: z.literal('leader'), leader: z.nullable(peerId), term: integer }),
  ]),
  'Event',
)

/** How far `POST /pins` has come with its list. */
export const PIN_LIST_PROGRESS: Json<PinListProgress> = message('PinListProgress', {
  recorded: integer,
  changed: integer,
  skipped: integer,
  revision: integer,
  refused: z.array(z.object({ line: integer, cid: optional(cid), reason: text })),
  changes: optional(z.array(z.object({ change: z.enum(['+', '~', '-']), cid, name: text, owner: optional(text) }))),
  pins: optional(z.array(z.object({ cid, mode: z.enum(['recursive', 'direct']) }))),
  adoption: optional(
    z.object({
      adopted: integer,
      surplus: integer,
      absent: integer,
      copies: integer,
      bytes: integer,
      unmeasured: integer,
    }),
  ),
})

/** What other peers must still fetch before a peer is removed. */
export const REMOVAL_PROGRESS = format<RemovalProgress>(
  z.object({
    pins: integer,
    copies: integer,
    queuedBytes: integer,
    checkedBytes: integer,
    problem: optional(z.string()),
  }),
  'RemovalProgress',
)

/** What `POST /rebalance` moves. */
export const REBALANCE_PLAN: Json<RebalancePlan> = message('RebalancePlan', {
  pins: integer,
  copies: integer,
  bytes: integer,
  unknownSizes: integer,
  changes: z.array(z.object({ peerId, pins: integer })),
})

/** Whether each member has the same pinset. */
export const PINSET_AGREEMENT: Json<PinsetAgreement> = message('PinsetAgreement', {
  revision: integer,
  pins: integer,
  members: z.array(
    renamed({
      peer: ['peerId', peerId],
      peername: ['peerName', text],
      pinset: z.enum(['same', 'different', 'behind', 'unreachable']),
    }),
  ),
})

/** Which machines may fail or go. */
export const DEPARTURES: Json<Departures> = message('Departures', {
  tolerates: z.object({ votes: integer, copies: optional(integer) }),
  hasUnreachablePins: optional(z.boolean()),
  members: z.array(message('Departure', { peerId, name: text, verdict: z.enum(DEPARTURE_VERDICTS) }).schema),
})

/** How many pins lack copies. */
export const COPY_COUNTS: Json<CopyCounts> = message('CopyCounts', {
  total: integer,
  incomplete: integer,
  silentPeers: z.array(peerId),
  unfinished: integer,
  failed: integer,
  withoutCopy: integer,
  unreachable: integer,
  onOneDisk: optional(integer),
  lacksRoom: optional(z.boolean()),
  hasRemovedHolder: optional(z.boolean()),
  isExact: z.boolean(),
})
