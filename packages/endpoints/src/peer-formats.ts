/**
 * The JSON of peers and their metrics, as in `api/types.go` of IPFS Cluster. "Addition" means that IPFS Cluster does
 * not have this.
 */
import { NO_ERROR, type PeerInfo, PIN_STATUSES, type Traffic } from '@pinset/interface'
import * as z from 'zod/mini'

import { claimedBytes, integer, nanoseconds, peerId, peerIds, text, textRecord, texts, unixTime } from './fields.ts'
import { convert, format, type Infer, message, omitEmpty, optional, renamed } from './format.ts'

/** Go clients refuse a response with an empty peer id. */
const IPFS_NODE = z.object({ id: omitEmpty(text, ''), addresses: texts, error: text })

const PEER_FIELDS = renamed(
  {
    id: peerId,
    addresses: texts,
    cluster_peers: peerIds,
    cluster_peers_addresses: texts,
    version: text,
    rpc_protocol_version: ['rpcProtocol', text],
    error: text,
    ipfs: z.prefault(IPFS_NODE, { id: '', addresses: [], error: NO_ERROR }),
    peername: ['name', text],
    /** Addition: true if the IPFS node keeps nothing private, as a Kubo does. Otherwise missing. */
    serves_everybody: optional(z.boolean()),
    /** Addition: why the IPFS node cannot store content. Missing if it can. */
    write_error: optional(text),
    /** Addition: the storage of the IPFS node. */
    storage: optional(
      renamed({
        used_bytes: integer,
        free_bytes: integer,
        reclaimable_bytes: optional(integer),
        limit: optional(text),
      }),
    ),
    /** Addition: properties of this peer. */
    tags: omitEmpty(textRecord, {}),
    /** Addition: the URL of the public gateway. Missing if it is off. */
    gateway: optional(text),
    /** Addition: the number of pins with each status on this peer. Missing if the peer does not respond. */
    pins: optional(z.record(text, integer)),
    /** Addition: of the pins with `pin_error`, those with a damaged copy and those with a missing copy. */
    damaged_copies: ['damaged', optional(integer)],
    missing_copies: ['missing', optional(integer)],
    /** Addition: bytes fetched so far of the pins that are being fetched. */
    arriving_bytes: optional(integer),
    arriving_total_bytes: optional(claimedBytes),
  },
  { commit: '' },
)

/** A peer and its IPFS node. */
export const PEER = format<PeerInfo>(convert(PEER_FIELDS, fieldsToPeer, peerToFields), 'Peer')

type PeerFields = z.output<typeof PEER_FIELDS>

function fieldsToPeer({ ipfs: { error, ...node }, servesEverybody, storage, pins, ...rest }: PeerFields): PeerInfo {
  const { damaged, missing, arrivingBytes = 0, arrivingTotalBytes, ...peer } = rest
  // A newer version may have other statuses.
  const byStatus = Object.entries(pins ?? {}).filter(([name]) => PIN_STATUSES.some((known) => known === name))
  const counts = {
    byStatus: Object.fromEntries(byStatus),
    arrivingBytes,
    ...(damaged !== undefined && { damaged }),
    ...(missing !== undefined && { missing }),
    ...(arrivingTotalBytes !== undefined && { arrivingTotalBytes }),
  }

  const ipfs = node.id === '' ? null : { ...node, ...(servesEverybody && { servesEverybody }) }
  return { ...peer, ipfs, ipfsError: error, storage: storage ?? null, pins: pins === undefined ? null : counts }
}

function peerToFields({ ipfs, ipfsError, storage, pins, revision: _revision, ...peer }: PeerInfo): PeerFields {
  return {
    ...peer,
    ipfs: { id: ipfs?.id ?? '', addresses: ipfs?.addresses ?? [], error: ipfsError },
    ...(ipfs?.servesEverybody && { servesEverybody: true }),
    ...(storage !== null && { storage }),
    ...(pins !== null && { ...pins, pins: pins.byStatus }),
  }
}

const METRIC_FIELDS = {
  name: text,
  peer: peerId,
  value: text,
  expire: ['expireMs', nanoseconds],
  valid: z.boolean(),
  weight: integer,
  /** Peers with the same value form a group. */
  partitionable: z.boolean(),
  received_at: ['receivedMs', nanoseconds],
} as const

/** A value that IPFS Cluster measures on a peer. */
export type MonitorMetric = Infer<typeof MONITOR_METRIC>
export const MONITOR_METRIC = message('Metric', METRIC_FIELDS)

/** A metric that has expired, and when. */
export const ALERT = message('Alert', {
  ...METRIC_FIELDS,
  triggered_at: ['triggeredMs', unixTime],
  message: optional(text),
})

/** Bytes and bytes per second, by protocol. */
export const TRAFFIC = format<Readonly<Record<string, Traffic>>>(
  z.record(
    text,
    renamed({
      total_in: ['receivedBytes', integer],
      total_out: ['sentBytes', integer],
      rate_in: ['receivedBytesPerSecond', integer],
      rate_out: ['sentBytesPerSecond', integer],
    }),
  ),
  'Traffic',
)

/**
 * The connections between peers and IPFS nodes. The keys are peer ids. Only the keys of `ipfsLinks` are ids of IPFS
 * nodes.
 */
export const CONNECT_GRAPH = message('ConnectGraph', {
  cluster_id: ['self', peerId],
  id_to_peername: ['names', textRecord],
  cluster_links: z.record(text, peerIds),
  cluster_trust_links: ['trust', z.record(text, z.boolean())],
  cluster_to_ipfs: ['ipfsIds', textRecord],
  ipfs_links: z.record(text, texts),
})
