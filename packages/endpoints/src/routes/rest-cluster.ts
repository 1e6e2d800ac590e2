/** The endpoints for peers, their cluster, its health and the web page. */
import * as z from 'zod/mini'

import { bytes, EMPTY, events, get, json, lines, post, remove } from '../declare.ts'
import { peerId, text, texts } from '../fields.ts'
import { format } from '../format.ts'
import { VISIBILITY } from '../options/pin-options.ts'
import {
  MEMBER_LOG,
  MEMBER_SETTINGS,
  CLUSTER_STATUS,
  COPY_COUNTS,
  CREATED_INVITATION,
  DEPARTURES,
  EVENT,
  INVITATION,
  NEW_INVITATION,
  PEER_IDENTITY,
  PINSET_AGREEMENT,
  REBALANCE_PLAN,
  REMOVAL_PROGRESS,
  REPLICATION,
} from '../own-formats.ts'
import { about, FACTOR, FLAG, PEER_ID, TEXT, REVISION, values } from '../parameter.ts'
import { ALERT, CONNECT_GRAPH, MONITOR_METRIC, PEER, TRAFFIC } from '../peer-formats.ts'

const PIN_NAME = format<string, string>(z.string().check(z.regex(/^\P{Cc}+$/u, 'a name has no control characters')))

/** The endpoints that show, invite, add and remove peers. */
export const PEERS = {
  id: get('/id', { summary: 'This peer', scope: 'list', response: json(PEER) }),
  version: get('/version', {
    summary: 'The version of this peer',
    scope: 'list',
    response: json(format(z.object({ version: text }))),
  }),
  peers: get('/peers', {
    summary: 'Every peer of the cluster, asked in parallel',
    scope: 'list',
    response: lines(PEER),
  }),
  memberLogs: get('/peers/raft', {
    summary: 'The role, term, log index, lag and last snapshot of each member that responds',
    scope: 'list',
    response: lines(MEMBER_LOG),
  }),
  identify: get('/peers/identify', {
    summary: 'Who answers at a multiaddr',
    scope: 'admin',
    query: { address: about('The address of a peer, such as `/ip4/10.0.0.4/tcp/9096/p2p/12D3KooW…`', TEXT) },
    response: json(PEER_IDENTITY),
  }),
  invitations: get('/invitations', {
    summary: 'Invitations that still work',
    scope: 'admin',
    catchesUp: true,
    response: lines(INVITATION),
  }),
  invite: post('/invitations', {
    summary: 'Create an invitation. Its `token` contains the secret of the cluster',
    scope: 'admin',
    body: NEW_INVITATION,
    response: json(CREATED_INVITATION),
  }),
  rmInvitation: remove('/invitations/:name', {
    summary: 'Take back the invitations with this name or id',
    scope: 'admin',
    response: EMPTY,
  }),
  addPeer: post('/peers', {
    summary: 'Admit the peer that answers at a multiaddr',
    scope: 'admin',
    body: format(z.object({ address: z.prefault(text, ''), peer_id: z.prefault(text, '') })),
    response: json(PEER),
  }),
  rmPeer: remove('/peers/:peer', {
    summary: 'Remove a peer, after others have its pins',
    scope: 'admin',
    catchesUp: true,
    deadline: 'none',
    query: {
      force: about('Do not wait until other peers have the pins', FLAG),
      progress: about('Respond with lines that tell what is left', FLAG),
    },
    response: lines(REMOVAL_PROGRESS),
  }),
  changeMember: post('/peers/:peer/settings', {
    summary: 'Set whether a peer votes, and whether it may be away',
    scope: 'admin',
    body: MEMBER_SETTINGS,
    response: EMPTY,
  }),
  rebalance: post('/rebalance', {
    summary: 'Give pins to the peers that a new allocation would choose',
    scope: 'admin',
    deadline: 'none',
    query: { 'dry-run': about('Only tell the plan', FLAG) },
    response: json(REBALANCE_PLAN),
  }),
}

/** The endpoints for the state, the settings and the events of the cluster. */
export const CLUSTER = {
  cluster: get('/cluster', {
    summary: 'The state of the cluster as this peer sees it',
    scope: 'list',
    response: json(CLUSTER_STATUS),
  }),
  verify: get('/cluster/verify', {
    summary: 'Whether all members have the same pinset',
    scope: 'list',
    response: json(PINSET_AGREEMENT),
  }),
  repair: post('/cluster/repair', {
    summary: 'Give this peer the state of the majority, if its own state differs. It saves its own state first',
    scope: 'admin',
    deadline: 'none',
    response: json(format(z.object({ repaired: z.boolean() }))),
  }),
  copies: get('/cluster/copies', {
    summary: 'How many pins lack copies, and how many have no copy that can be reached',
    scope: 'list',
    deadline: 'none',
    response: json(COPY_COUNTS),
  }),
  departures: get('/cluster/departures', {
    summary: 'How many machines may fail for writes and for files, and which may go now',
    scope: 'list',
    deadline: 'none',
    response: json(DEPARTURES),
  }),
  setReplication: post('/cluster/replication', {
    summary: 'Set how many peers hold new pins that have no replication factors of their own',
    scope: 'admin',
    query: {
      min: about('The smallest number of peers for each new pin. -1: all', FACTOR),
      max: about('The largest number of peers for each new pin', FACTOR),
    },
    response: json(REPLICATION),
  }),
  setDefaultVisibility: post('/cluster/visibility', {
    summary: 'Set whether added content is private or public, unless its upload says so',
    scope: 'admin',
    query: { visibility: about('For content that is added from now on', VISIBILITY) },
    response: EMPTY,
  }),
  transferLeadership: post('/cluster/leader', {
    summary: 'Let another peer lead',
    scope: 'admin',
    query: { to: about('The peer that should lead. Default: the one with the newest log', PEER_ID) },
    response: json(format(z.object({ leader: z.nullable(peerId) }))),
  }),
  newSecret: post('/cluster/secret', {
    summary: 'Give the cluster a new secret. The old one works until all members have the new one',
    scope: 'admin',
    response: EMPTY,
  }),
  backup: post('/cluster/backup', {
    summary: 'A backup of all agreed state, for `pinset cluster restore`. It contains keys',
    scope: 'admin',
    catchesUp: true,
    stream: 'list',
    response: bytes('application/octet-stream'),
  }),
  metrics: get('/metrics', {
    summary: 'The metrics of this peer, for Prometheus',
    scope: 'read',
    query: {
      names: about('Up to 100 names for `pinset_name_revision`, each as `NAME` or `OWNER/NAME`', values(PIN_NAME, 100)),
    },
    response: bytes('text/plain'),
  }),
  events: get('/events', {
    summary: 'Everything that happens in the cluster',
    scope: 'list',
    stream: 'event-stream',
    query: { after: about('For `GET /events`: begin with the first change after this revision', REVISION) },
    response: events(EVENT),
  }),
  health: get('/health', { summary: 'The process responds', scope: 'open', response: EMPTY }),
  ready: get('/ready', {
    summary:
      'The peer is a member, has a leader and has applied what was committed. The reason for a 503 needs a token',
    scope: 'open',
    response: json(format(z.object({ ready: z.boolean() }))),
  }),
  serving: get('/serving', {
    summary: 'The peer can serve content, with or without a quorum. The reason for a 503 needs a token',
    scope: 'open',
    response: json(format(z.object({ serving: z.boolean() }))),
  }),
  mayGo: get('/may-go', {
    summary: 'The others can write and keep all content without this machine. The reason for a 503 needs a token',
    scope: 'open',
    query: { any: about('For `GET /may-go`: ask whether any one machine may go, whichever it is', FLAG) },
    response: json(format(z.object({ mayGo: z.boolean() }))),
  }),
  description: get('/openapi.json', {
    summary: 'A description of all endpoints in OpenAPI 3.1',
    scope: 'open',
    response: json(format<object>(z.record(text, z.unknown()))),
  }),
}

/** What `ipfs-cluster-ctl health` asks for. */
export const HEALTH = {
  graph: get('/health/graph', {
    summary: 'Which peers and IPFS nodes are connected',
    scope: 'list',
    response: json(CONNECT_GRAPH),
  }),
  alerts: get('/health/alerts', {
    summary:
      'When other peers stopped answering, could not exchange content, or had a broken IPFS node or copies to repair',
    scope: 'list',
    response: json(format(z.array(ALERT.schema))),
  }),
  bandwidth: get('/health/bandwidth', {
    summary: 'How much this peer has received and sent, by protocol',
    scope: 'list',
    response: json(TRAFFIC),
  }),
  monitorNames: get('/monitor/metrics', {
    summary: 'The names of the metrics below. `GET /metrics` has many more',
    scope: 'list',
    response: json(format(texts)),
  }),
  monitorMetric: get('/monitor/metrics/:name', {
    summary: 'One metric of all peers: `ping`, `freespace`, `pinqueue` or `tag:NAME`',
    scope: 'list',
    response: json(format(z.array(MONITOR_METRIC.schema))),
  }),
}

/** The endpoints that serve the web page. */
export const PAGE = {
  page: get('/', {
    summary: 'The web page; for programs, a list of the endpoints',
    scope: 'open',
    response: bytes('*/*'),
  }),
  pageFile: get('/assets/:name', {
    summary: 'A script, a style sheet or a picture of the web page',
    scope: 'open',
    response: bytes('*/*'),
  }),
}
