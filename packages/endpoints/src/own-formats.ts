/** Formats that IPFS Cluster does not have. */
import {
  type AddedUser,
  type BackupStatus,
  type ClusterEvent,
  type ClusterStatus,
  type CreatedInvitation,
  type Invitation,
  type IpfsDisconnection,
  type MemberStatus,
  type OpenInvitation,
  type PeerIdentity,
  type PinListProgress,
  type RebalancePlan,
  type RemovalProgress,
  type ReplicationFactors,
  SCOPES,
  type User,
} from '@pinset/interface'

import { unixTime, status, PIN, PROGRESS } from './formats.ts'
import {
  boolean,
  cid,
  integer,
  list,
  named,
  object,
  oneOf,
  oneOfKinds,
  optional,
  orNull,
  peerId,
  text,
  texts,
  time,
  via,
} from './json.ts'

export const REPLICATION = object<ReplicationFactors>({ min: integer, max: integer })

const suffrage = oneOf(['voter', 'learner'])

export const PEER_IDENTITY = object<PeerIdentity>({
  peerId: named('id', peerId),
  name: text,
  clusterId: named('cluster_id', orNull(text)),
})

const INVITATION_FIELDS = {
  id: text,
  name: text,
  wanted: named('role', suffrage),
  createdMs: named('created', unixTime),
  expireAtMs: named('expire_at', unixTime),
}
export const INVITATION = object<OpenInvitation>(INVITATION_FIELDS)
export const NEW_INVITATION = object<Omit<Invitation, 'createdMs'>>({
  name: named('name', text, ''),
  wanted: named('role', suffrage, 'voter'),
  expireAtMs: INVITATION_FIELDS.expireAtMs,
})
export const CREATED_INVITATION = via(
  object<OpenInvitation & Pick<CreatedInvitation, 'revision' | 'ticket'>>({
    ...INVITATION_FIELDS,
    ticket: text,
    revision: integer,
  }),
  ({ invitation, ...rest }: CreatedInvitation) => ({ ...invitation, ...rest }),
  ({ ticket, revision, ...invitation }) => ({ invitation, ticket, revision }),
)

const USER_FIELDS = {
  name: text,
  scope: oneOf(SCOPES),
  createdMs: named('created', unixTime),
  expireAtMs: named('expire_at', time),
}
export const USER = object<User>(USER_FIELDS)
export const ME = object<Pick<User, 'name' | 'scope'>>({ name: text, scope: oneOf(SCOPES) })
export const NEW_USER = object<Omit<User, 'createdMs'>>({
  name: text,
  scope: oneOf(SCOPES),
  expireAtMs: named('expire_at', time, null),
})
export const ADDED_USER = via(
  object<User & Pick<AddedUser, 'revision' | 'token'>>({ ...USER_FIELDS, token: text, revision: integer }),
  ({ user, ...rest }: AddedUser) => ({ ...user, ...rest }),
  ({ token, revision, ...user }) => ({ user, token, revision }),
)

const MEMBERS = list(
  object<MemberStatus>({
    peerId,
    name: text,
    suffrage,
    wanted: suffrage,
    addresses: texts,
    reachable: boolean,
    matchIndex: orNull(integer),
    appliedIndex: orNull(integer),
    respondedAtMs: orNull(integer),
    allocatedPins: integer,
  }),
)

export const CLUSTER_STATUS = object<ClusterStatus>({
  clusterId: orNull(text),
  epoch: integer,
  peerId,
  relation: oneOf(['member', 'removed', 'joining']),
  isLeftBehind: boolean,
  role: oneOf(['follower', 'pre-candidate', 'candidate', 'leader', 'learner', 'halted']),
  leader: orNull(peerId),
  term: integer,
  commitIndex: integer,
  appliedIndex: integer,
  head: text,
  stateDigest: text,
  membershipIndex: integer,
  pending: boolean,
  members: MEMBERS,
  quorum: object({ size: integer, reachable: integer, tolerates: integer }),
  replication: REPLICATION,
  secretIsChanging: boolean,
  haltedReason: optional('haltedReason', orNull(text), null),
  backup: optional('backup', object<BackupStatus>({ lastMs: orNull(integer), failure: orNull(text) })),
  ipfsDisconnections: optional(
    'ipfsDisconnections',
    list(object<IpfsDisconnection>({ peerIds: list(peerId), message: text })),
  ),
})

const CHANGE = { revision: integer, more: optional('more', boolean), actor: optional('actor', text) }

export const EVENT = oneOfKinds<ClusterEvent>({
  begin: object({ revision: integer }),
  pin: object({ ...CHANGE, pin: PIN, isNew: boolean, isUpload: optional('isUpload', boolean) }),
  unpin: object({ ...CHANGE, cid, name: text }),
  status: object({ peerId, cid, name: text, status, error: text, progress: optional('progress', PROGRESS) }),
  missed: object({ peerId }),
  members: object({ members: MEMBERS }),
  leader: object({ leader: orNull(peerId), term: integer }),
})

export const PIN_LIST_PROGRESS = object<PinListProgress>({
  recorded: integer,
  changed: integer,
  skipped: integer,
  revision: integer,
  refused: list(object({ line: integer, cid: optional('cid', cid), reason: text })),
  changes: optional('changes', list(object({ change: oneOf(['+', '~', '-']), cid, name: text }))),
})

export const REMOVAL_PROGRESS = object<RemovalProgress>({ pins: integer, copies: integer })

export const REBALANCE_PLAN = object<RebalancePlan>({
  pins: integer,
  copies: integer,
  bytes: orNull(integer),
  changes: list(object({ peerId, pins: integer })),
})
