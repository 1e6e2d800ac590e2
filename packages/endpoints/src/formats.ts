/**
 * The JSON of pins, peers and the cluster. Names, null values and zero times are those of `api/types.go` in IPFS Cluster. "Addition" means that
 * IPFS Cluster does not have this.
 */
import {
  type AddedEntry,
  type CopyCounts,
  type GlobalPinInfo,
  type IpfsLink,
  type IpfsStorage,
  type PeerGarbage,
  type PeerId,
  type PeerInfo,
  type PeerVerification,
  type Pin,
  PIN_STATUSES,
  type PinInfo,
  type PinProgress,
  type PinRequest,
  type PinsetAgreement,
  type Traffic,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import {
  boolean,
  cid,
  emptyAsNull,
  integer,
  type Json,
  list,
  named,
  nanoseconds,
  object,
  objectOf,
  oneOf,
  optional,
  orNull,
  peerId,
  record,
  text,
  textRecord,
  texts,
  time,
  via,
} from './json.ts'

const peerIds = list(peerId)
export const unixTime = via(
  time,
  (milliseconds: number) => milliseconds,
  (milliseconds) => milliseconds ?? 0,
)
export const status = oneOf(PIN_STATUSES, 'undefined')

const REQUEST_FIELDS = {
  replicationFactorMin: named('replication_factor_min', integer),
  replicationFactorMax: named('replication_factor_max', integer),
  name: text,
  mode: oneOf(['recursive', 'direct'], 'recursive'),
  userAllocations: named('user_allocations', emptyAsNull(peerIds)),
  expireAtMs: named('expire_at', time),
  metadata: emptyAsNull(textRecord),
  pinUpdate: named('pin_update', orNull(cid)),
  origins: emptyAsNull(texts),
  cid,
} as const

/** A pin without its allocated peers. It may have no date. */
export const PIN_REQUEST = object<PinRequest>({ ...REQUEST_FIELDS, timestampMs: optional('timestamp', unixTime) })

const PIN_FIELDS = object<Pin>(
  { ...REQUEST_FIELDS, allocations: peerIds, timestampMs: named('timestamp', unixTime) },
  { shard_size: 0, type: 'pin', reference: null },
)

/** IPFS Cluster has the mode twice. */
export const PIN: Json<Pin> = {
  schema: PIN_FIELDS.schema,
  write(pin) {
    const json = PIN_FIELDS.write(pin) as Record<string, unknown>
    json['max_depth'] = pin.mode === 'direct' ? 0 : -1
    return json
  },
  read(json) {
    const pin = PIN_FIELDS.read(json)
    return objectOf(json)['max_depth'] === 0 ? { ...pin, mode: 'direct' } : pin
  },
}

export const PROGRESS = object<PinProgress>({
  blocks: integer,
  bytes: integer,
  totalBytes: optional('total_bytes', integer),
})

/** A list of peers is an object with their ids as names. */
function byPeer<Value extends { readonly peerId: PeerId }>(
  format: Json<Value> | Json<Omit<Value, 'peerId'>>,
): Json<readonly Value[]> {
  return via(
    record(format as Json<Omit<Value, 'peerId'>>),
    (peers) => Object.fromEntries(peers.map((peer) => [peer.peerId, peer])),
    (peers) => Object.entries(peers).map(([id, peer]) => ({ ...peer, peerId: peerId.read(id) }) as Value),
  )
}

export const PIN_STATUS = object<Omit<GlobalPinInfo, 'revision'>>({
  cid,
  name: text,
  allocations: peerIds,
  origins: texts,
  createdMs: named('created', unixTime),
  metadata: emptyAsNull(textRecord),
  peers: named(
    'peer_map',
    byPeer<PinInfo>(
      object<Omit<PinInfo, 'peerId'>>({
        peerName: named('peername', text),
        ipfsPeerId: optional('ipfs_peer_id', text, ''),
        ipfsAddresses: optional('ipfs_peer_addresses', texts, []),
        status,
        timestampMs: named('timestamp', unixTime),
        error: text,
        attemptCount: named('attempt_count', integer, 0),
        priorityPin: named('priority_pin', boolean, false),
        /** Addition: only while content is being fetched. */
        progress: optional('progress', PROGRESS),
      }),
    ),
    [],
  ),
})

const STORAGE = object<IpfsStorage>({
  usedBytes: named('used_bytes', integer),
  freeBytes: named('free_bytes', integer),
})

interface PeerJson extends Omit<PeerInfo, 'ipfs' | 'ipfsError' | 'storage' | 'pins'> {
  readonly ipfs: { readonly id: string; readonly addresses: readonly string[]; readonly error: string }
  readonly storage?: IpfsStorage
  readonly pins?: Readonly<Record<string, number>>
  readonly arrivingBytes?: number
  readonly arrivingTotalBytes?: number
}

export const PEER: Json<PeerInfo> = via(
  object<PeerJson>(
    {
      id: peerId,
      addresses: texts,
      clusterPeers: named('cluster_peers', peerIds),
      clusterPeersAddresses: named('cluster_peers_addresses', texts),
      version: text,
      rpcProtocol: named('rpc_protocol_version', text),
      error: text,
      // Go clients refuse a response with an empty peer id.
      ipfs: named('ipfs', object({ id: optional('id', text, ''), addresses: texts, error: text }), {
        id: '',
        addresses: [],
        error: '',
      }),
      name: named('peername', text),
      /** Addition: the storage of the IPFS node. */
      storage: optional('storage', STORAGE),
      /** Addition: properties of this peer. */
      tags: optional('tags', textRecord, {}),
      /** Addition: the number of pins with each status on this peer. Missing if the peer does not answer. */
      pins: optional('pins', record(integer)),
      /** Addition: bytes fetched so far of the pins that are being fetched. */
      arrivingBytes: optional('arriving_bytes', integer),
      arrivingTotalBytes: optional('arriving_total_bytes', integer),
    },
    { commit: '' },
  ),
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
  ({ ipfs, storage, pins, arrivingBytes = 0, arrivingTotalBytes, ...peer }) => ({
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
  expireMs: named('expire', nanoseconds),
  valid: boolean,
  weight: integer,
  receivedMs: named('received_at', nanoseconds),
}

export const MONITOR_METRIC = object<MonitorMetric>(METRIC_FIELDS, { partitionable: false })

export const ALERT = object<MonitorMetric & { readonly triggeredMs: number; readonly message?: string }>(
  { ...METRIC_FIELDS, triggeredMs: named('triggered_at', unixTime), message: optional('message', text) },
  { partitionable: false },
)

export const TRAFFIC = record(
  object<Traffic>({
    receivedBytes: named('total_in', integer),
    sentBytes: named('total_out', integer),
    receivedBytesPerSecond: named('rate_in', integer),
    sentBytesPerSecond: named('rate_out', integer),
  }),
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

export const CONNECT_GRAPH = object<ConnectGraph>({
  self: named('cluster_id', peerId),
  names: named('id_to_peername', textRecord),
  clusterLinks: named('cluster_links', record(peerIds)),
  trust: named('cluster_trust_links', record(boolean)),
  ipfsIds: named('cluster_to_ipfs', textRecord),
  ipfsLinks: named('ipfs_links', record(texts)),
})

export interface AddedRoot extends AddedEntry {
  readonly allocations: readonly PeerId[]
  /** The name that the pin had before. Undefined: this content was not pinned. */
  readonly formerName?: string
}

export const ADDED = object<AddedRoot>({
  path: named('name', text),
  cid,
  contentBytes: optional('bytes', integer, 0),
  dagBytes: optional('size', integer, 0),
  allocations: optional('allocations', peerIds, []),
  /** Addition. */
  formerName: optional('former_name', text),
})

const GARBAGE_KEY = via(
  object<{ readonly key: CID }>({ key: cid }),
  (key: CID) => ({ key }),
  ({ key }) => key,
)

export const GARBAGE = via(
  object<{ readonly peers: readonly PeerGarbage[] }>({
    peers: named(
      'peer_map',
      byPeer<PeerGarbage>(
        object<PeerGarbage>({
          peerId: named('peer', peerId),
          peerName: named('peername', text),
          cids: named('keys', list(GARBAGE_KEY)),
          error: text,
          /** Addition: `keys` lists only some of the deleted blocks. */
          blocks: named('blocks', integer, 0),
          /** Addition. Null: not known. */
          freedBytes: named('freed_bytes', orNull(integer)),
        }),
      ),
    ),
  }),
  (peers: readonly PeerGarbage[]) => ({ peers }),
  ({ peers }) => peers,
)

/** Addition. */
export const VERIFICATION = byPeer<PeerVerification>(
  object<PeerVerification>({
    peerId: named('peer', peerId),
    peerName: named('peername', text),
    blocks: integer,
    repaired: integer,
    lost: list(cid),
    error: text,
  }),
)

/** Addition. */
export const PINSET_AGREEMENT = object<PinsetAgreement>({
  revision: integer,
  pins: integer,
  members: list(
    object<PinsetAgreement['members'][number]>({
      peerId: named('peer', peerId),
      peerName: named('peername', text),
      pinset: oneOf(['same', 'different', 'behind', 'unreachable']),
    }),
  ),
})

/** Addition. */
export const COPY_COUNTS = object<CopyCounts>({
  unfinished: integer,
  failed: integer,
  withoutCopy: integer,
  unreachable: integer,
  isExact: boolean,
})

/** Addition: an entry of a directory. */
export const LINK = object<IpfsLink>({
  name: text,
  cid,
  kind: named('type', oneOf(['file', 'directory', 'symlink', 'unknown'], 'unknown')),
  contentBytes: named('size', integer),
})
