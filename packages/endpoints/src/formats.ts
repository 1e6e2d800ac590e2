/**
 * The JSON of pins, peers and the cluster. Names, null values and zero times are those of `api/types.go` in IPFS Cluster. "Addition" means that
 * IPFS Cluster does not have this.
 */
import {
  type AddedEntry,
  type CopyCounts,
  type GlobalPinInfo,
  type IpfsLink,
  type PeerGarbage,
  type PeerId,
  type PeerInfo,
  type PeerVerification,
  type Pin,
  PIN_STATUSES,
  type PinProgress,
  type PinRequest,
  type PinsetAgreement,
  type Traffic,
} from '@pinset/interface'
import { cidText } from '@pinset/model'
import * as z from 'zod/mini'

import {
  cid,
  integer,
  nanoseconds,
  peerId,
  peerIds,
  status,
  text,
  textRecord,
  texts,
  time,
  unixTime,
} from './fields.ts'
import { convert, fallback, format, type Json, nullIfEmpty, omitEmpty, optional, renamed } from './format.ts'
import { peerIdFromText, timeToText } from './values.ts'

const metadata = nullIfEmpty(textRecord, {})

const REQUEST_FIELDS = {
  replication_factor_min: integer,
  replication_factor_max: integer,
  name: text,
  mode: fallback(z.enum(['recursive', 'direct']), 'recursive'),
  user_allocations: nullIfEmpty(peerIds, []),
  expire_at: time,
  metadata,
  pin_update: z.prefault(z.nullable(cid), null),
  origins: nullIfEmpty(texts, []),
  cid,
}
const REQUEST_NAMES = {
  replication_factor_min: 'replicationFactorMin',
  replication_factor_max: 'replicationFactorMax',
  user_allocations: 'userAllocations',
  expire_at: 'expireAtMs',
  pin_update: 'pinUpdate',
  timestamp: 'timestampMs',
} as const

/** A pin without its allocated peers. It may have no date. */
export const PIN_REQUEST: Json<PinRequest> = {
  ...format(renamed({ ...REQUEST_FIELDS, timestamp: optional(unixTime) }, REQUEST_NAMES)),
  write: requestToJson,
}

const PIN_SCHEMA = convert(
  renamed(
    { ...REQUEST_FIELDS, allocations: peerIds, timestamp: unixTime, max_depth: fallback(integer, -1) },
    REQUEST_NAMES,
    { shard_size: 0, type: 'pin', reference: null },
  ),
  ({ max_depth: depth, ...pin }): Pin => (depth === 0 ? { ...pin, mode: 'direct' } : pin),
  (pin) => ({ ...pin, max_depth: pin.mode === 'direct' ? 0 : -1 }),
)

/** A pin of the pinset. IPFS Cluster has the mode twice: `max_depth` is 0 for a direct pin, and -1 for a recursive pin. */
export const PIN: Json<Pin> = {
  ...format(PIN_SCHEMA, 'Pin'),
  write(pin) {
    const json = requestToJson(pin)
    json['allocations'] = pin.allocations
    json['shard_size'] = 0
    json['type'] = 'pin'
    json['reference'] = null
    json['max_depth'] = pin.mode === 'direct' ? 0 : -1
    return json
  },
}

/** Exports and backups write millions of pins, and `z.encode` needs four times as long. A test compares the results of both. */
function requestToJson(pin: PinRequest): Record<string, unknown> {
  return {
    replication_factor_min: pin.replicationFactorMin,
    replication_factor_max: pin.replicationFactorMax,
    name: pin.name,
    mode: pin.mode,
    user_allocations: pin.userAllocations.length === 0 ? null : pin.userAllocations,
    expire_at: timeToText(pin.expireAtMs),
    metadata: Object.keys(pin.metadata).length === 0 ? null : pin.metadata,
    pin_update: pin.pinUpdate === null ? null : cidText(pin.pinUpdate),
    origins: pin.origins.length === 0 ? null : pin.origins,
    cid: cidText(pin.cid),
    timestamp: pin.timestampMs === undefined ? undefined : timeToText(pin.timestampMs),
  }
}

/** Content states its own total size, and may state any number. An impossible size is left out. */
const claimedBytes = convert(
  z.optional(integer),
  (bytes) => bytes as number,
  (bytes) => (bytes <= Number.MAX_SAFE_INTEGER ? bytes : undefined),
)

/** How much of a pin has arrived. */
export const PROGRESS = format<PinProgress>(
  renamed({ blocks: integer, bytes: integer, total_bytes: optional(claimedBytes) }, { total_bytes: 'totalBytes' }),
  'Progress',
)

/** A list of peers is an object with their ids as names. */
function byPeer<Value extends object>(
  schema: z.ZodMiniType<Value>,
): z.ZodMiniType<readonly (Value & { readonly peerId: PeerId })[]> {
  return convert(
    z.record(text, schema),
    (peers) => Object.entries(peers).map(([id, peer]) => ({ ...peer, peerId: peerIdFromText(id) })),
    (peers) => Object.fromEntries(peers.map((peer) => [peer.peerId, peer])),
  )
}

const STATUS_ON_PEER = renamed(
  {
    peername: text,
    ipfs_peer_id: omitEmpty(text, ''),
    ipfs_peer_addresses: omitEmpty(texts, []),
    status,
    timestamp: unixTime,
    error: text,
    attempt_count: z.prefault(integer, 0),
    priority_pin: z.prefault(z.boolean(), false),
    /** Addition: only while content is being fetched. */
    progress: optional(PROGRESS.schema),
  },
  {
    peername: 'peerName',
    ipfs_peer_id: 'ipfsPeerId',
    ipfs_peer_addresses: 'ipfsAddresses',
    timestamp: 'timestampMs',
    attempt_count: 'attemptCount',
    priority_pin: 'priorityPin',
  },
)

/** The status of a pin on each peer. */
export const PIN_STATUS = format<Omit<GlobalPinInfo, 'revision'>>(
  renamed(
    {
      cid,
      name: text,
      allocations: peerIds,
      origins: texts,
      created: unixTime,
      metadata,
      peer_map: byPeer(STATUS_ON_PEER),
    },
    { created: 'createdMs', peer_map: 'peers' },
  ),
  'PinStatus',
)

const PEER_FIELDS = renamed(
  {
    id: peerId,
    addresses: texts,
    cluster_peers: peerIds,
    cluster_peers_addresses: texts,
    version: text,
    rpc_protocol_version: text,
    error: text,
    // Go clients refuse a response with an empty peer id.
    ipfs: z.prefault(z.object({ id: omitEmpty(text, ''), addresses: texts, error: text }), {
      id: '',
      addresses: [],
      error: '',
    }),
    peername: text,
    /** Addition: the storage of the IPFS node. */
    storage: optional(
      renamed({ used_bytes: integer, free_bytes: integer }, { used_bytes: 'usedBytes', free_bytes: 'freeBytes' }),
    ),
    /** Addition: properties of this peer. */
    tags: omitEmpty(textRecord, {}),
    /** Addition: the number of pins with each status on this peer. Missing if the peer does not answer. */
    pins: optional(z.record(text, integer)),
    /** Addition: bytes fetched so far of the pins that are being fetched. */
    arriving_bytes: optional(integer),
    arriving_total_bytes: optional(claimedBytes),
  },
  {
    cluster_peers: 'clusterPeers',
    cluster_peers_addresses: 'clusterPeersAddresses',
    rpc_protocol_version: 'rpcProtocol',
    peername: 'name',
    arriving_bytes: 'arrivingBytes',
    arriving_total_bytes: 'arrivingTotalBytes',
  },
  { commit: '' },
)

/** A peer and its IPFS node. */
export const PEER = format<PeerInfo>(
  convert(
    PEER_FIELDS,
    ({ ipfs, storage, pins, arrivingBytes = 0, arrivingTotalBytes, ...peer }): PeerInfo => ({
      ...peer,
      ipfs: ipfs.id === '' ? null : { id: ipfs.id, addresses: ipfs.addresses },
      ipfsError: ipfs.error,
      storage: storage ?? null,
      pins:
        pins === undefined
          ? null
          : {
              // A newer version may have other statuses.
              byStatus: Object.fromEntries(
                Object.entries(pins).filter(([name]) => PIN_STATUSES.some((known) => known === name)),
              ),
              arrivingBytes,
              ...(arrivingTotalBytes === undefined ? {} : { arrivingTotalBytes }),
            },
    }),
    ({ ipfs, ipfsError, storage, pins, ...peer }) => ({
      ...peer,
      ipfs: { id: ipfs?.id ?? '', addresses: ipfs?.addresses ?? [], error: ipfsError },
      ...(storage === null ? {} : { storage }),
      ...(pins === null
        ? {}
        : {
            pins: pins.byStatus,
            arrivingBytes: pins.arrivingBytes,
            ...(pins.arrivingTotalBytes === undefined ? {} : { arrivingTotalBytes: pins.arrivingTotalBytes }),
          }),
    }),
  ),
  'Peer',
)

/** A value that IPFS Cluster measures on a peer. */
export interface MonitorMetric {
  readonly name: string
  readonly peer: PeerId
  readonly value: string
  readonly expireMs: number
  readonly valid: boolean
  readonly weight: number
  readonly receivedMs: number
}

const METRIC_FIELDS = {
  name: text,
  peer: peerId,
  value: text,
  expire: nanoseconds,
  valid: z.boolean(),
  weight: integer,
  received_at: nanoseconds,
}
const METRIC_NAMES = { expire: 'expireMs', received_at: 'receivedMs' } as const

/** One metric of one peer. */
export const MONITOR_METRIC = format<MonitorMetric>(
  renamed(METRIC_FIELDS, METRIC_NAMES, { partitionable: false }),
  'Metric',
)

/** A metric that has expired, and when. */
export const ALERT = format<MonitorMetric & { readonly triggeredMs: number; readonly message?: string }>(
  renamed(
    { ...METRIC_FIELDS, triggered_at: unixTime, message: optional(text) },
    { ...METRIC_NAMES, triggered_at: 'triggeredMs' },
    { partitionable: false },
  ),
  'Alert',
)

/** Bytes and bytes per second, by protocol. */
export const TRAFFIC = format<Readonly<Record<string, Traffic>>>(
  z.record(
    text,
    renamed(
      { total_in: integer, total_out: integer, rate_in: integer, rate_out: integer },
      {
        total_in: 'receivedBytes',
        total_out: 'sentBytes',
        rate_in: 'receivedBytesPerSecond',
        rate_out: 'sentBytesPerSecond',
      },
    ),
  ),
  'Traffic',
)

/** The connections between peers and IPFS nodes. The keys are peer ids. Only the keys of `ipfsLinks` are ids of IPFS nodes. */
export interface ConnectGraph {
  readonly self: PeerId
  readonly names: Readonly<Record<string, string>>
  readonly clusterLinks: Readonly<Record<string, readonly PeerId[]>>
  readonly trust: Readonly<Record<string, boolean>>
  readonly ipfsIds: Readonly<Record<string, string>>
  readonly ipfsLinks: Readonly<Record<string, readonly string[]>>
}

/** The response of `GET /health/graph`. */
export const CONNECT_GRAPH = format<ConnectGraph>(
  renamed(
    {
      cluster_id: peerId,
      id_to_peername: textRecord,
      cluster_links: z.record(text, peerIds),
      cluster_trust_links: z.record(text, z.boolean()),
      cluster_to_ipfs: textRecord,
      ipfs_links: z.record(text, texts),
    },
    {
      cluster_id: 'self',
      id_to_peername: 'names',
      cluster_links: 'clusterLinks',
      cluster_trust_links: 'trust',
      cluster_to_ipfs: 'ipfsIds',
      ipfs_links: 'ipfsLinks',
    },
  ),
  'ConnectGraph',
)

export interface AddedRoot extends AddedEntry {
  readonly allocations: readonly PeerId[]
  /** The name that the pin had before. Undefined: this content was not pinned. */
  readonly formerName?: string
}

/** A file or directory that was added. */
export const ADDED = format<AddedRoot>(
  renamed(
    {
      name: text,
      cid,
      bytes: omitEmpty(integer, 0),
      size: omitEmpty(integer, 0),
      allocations: omitEmpty(peerIds, []),
      /** Addition. */
      former_name: optional(text),
    },
    { name: 'path', bytes: 'contentBytes', size: 'dagBytes', former_name: 'formerName' },
  ),
  'Added',
)

const PEER_NAMES = { peer: 'peerId', peername: 'peerName' } as const

const GARBAGE_OF_PEER = renamed(
  {
    peer: peerId,
    peername: text,
    keys: z.array(
      convert(
        z.object({ key: cid }),
        ({ key }) => key,
        (key) => ({ key }),
      ),
    ),
    error: text,
    /** Addition: `keys` lists only some of the deleted blocks. */
    blocks: z.prefault(integer, 0),
    /** Addition. Null: not known. */
    freed_bytes: z.prefault(z.nullable(integer), null),
  },
  { ...PEER_NAMES, keys: 'cids', freed_bytes: 'freedBytes' },
)

/** What each IPFS node has deleted. */
export const GARBAGE = format<readonly PeerGarbage[]>(
  convert(
    z.object({ peer_map: byPeer<PeerGarbage>(GARBAGE_OF_PEER) }),
    (json) => json.peer_map,
    (peers) => ({ peer_map: peers }),
  ),
  'Garbage',
)

/** Addition: the damaged blocks that each peer has found. */
export const VERIFICATION = format<readonly PeerVerification[]>(
  byPeer(
    renamed(
      { peer: peerId, peername: text, blocks: integer, repaired: integer, lost: z.array(cid), error: text },
      PEER_NAMES,
    ),
  ),
  'Verification',
)

/** Addition: whether each member has the same pinset. */
export const PINSET_AGREEMENT = format<PinsetAgreement>(
  z.object({
    revision: integer,
    pins: integer,
    members: z.array(
      renamed(
        { peer: peerId, peername: text, pinset: z.enum(['same', 'different', 'behind', 'unreachable']) },
        PEER_NAMES,
      ),
    ),
  }),
  'PinsetAgreement',
)

/** Addition: how many pins lack copies. */
export const COPY_COUNTS = format<CopyCounts>(
  z.object({ unfinished: integer, failed: integer, withoutCopy: integer, unreachable: integer, isExact: z.boolean() }),
  'CopyCounts',
)

/** Addition: an entry of a directory. */
export const LINK = format<IpfsLink>(
  renamed(
    { name: text, cid, type: fallback(z.enum(['file', 'directory', 'symlink', 'unknown']), 'unknown'), size: integer },
    { type: 'kind', size: 'contentBytes' },
  ),
  'DirectoryEntry',
)

/** Any JSON. The handlers of the IPFS proxy return the JSON of Kubo themselves. */
export const KUBO_JSON = format(z.unknown())
