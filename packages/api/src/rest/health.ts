/** Handlers for `ipfs-cluster-ctl health`. */
import type { HEALTH, MonitorMetric } from '@pinset/endpoints'
import { NO_ERROR, NotFoundError, type PeerId, type PeerInfo } from '@pinset/interface'

import { type Handlers, json } from '../endpoint.ts'

/** Null: the peer has not reported this metric. */
type Value = number | string | null

/** How each metric is read from a peer. */
const METRICS = new Map<string, (info: PeerInfo) => Value>([
  ['freespace', ({ storage }) => storage?.freeBytes ?? null],
  ['pinqueue', ({ pins }) => pins && (pins.byStatus.pin_queued ?? 0)],
  ['ping', ({ name, ipfs }) => JSON.stringify({ peer_name: name, ipfs_id: ipfs?.id, ipfs_addresses: ipfs?.addresses })],
])
/** Each tag of a peer is a metric with this prefix. */
const TAG = 'tag:'
/** A peer of IPFS Cluster has this tag by default. */
const DEFAULT_TAGS = { group: 'default' }
/** Clients treat a metric as old after this time. */
const VALID_MS = 30_000

export const HEALTH_HANDLERS: Handlers<typeof HEALTH> = {
  async graph({ cluster, signal }) {
    const connections = await cluster.connections({ signal })
    const withIpfs = connections.filter(({ ipfsId }) => ipfsId !== '')
    return json({
      self: cluster.clusterStatus().peerId,
      names: Object.fromEntries(connections.map(({ peerId, name }) => [peerId, name])),
      clusterLinks: Object.fromEntries(connections.map(({ peerId, members }) => [peerId, members])),
      trust: Object.fromEntries(connections.map(({ peerId }) => [peerId, true])),
      ipfsIds: Object.fromEntries(withIpfs.map(({ peerId, ipfsId }) => [peerId, ipfsId])),
      ipfsLinks: Object.fromEntries(withIpfs.map(({ ipfsId, ipfsNodes }) => [ipfsId, ipfsNodes])),
    })
  },

  alerts({ cluster }) {
    const alerts = cluster.alerts().map(({ peerId, kind, feature, ...alert }) => {
      const name = feature ?? kind ?? (alert.message === undefined ? 'ping' : 'ipfs_connection')
      return { ...metricOf(name, peerId, null, alert.triggeredMs), ...alert }
    })
    return json(alerts)
  },

  bandwidth: ({ cluster }) => json(cluster.traffic()),

  async monitorNames({ cluster, signal }) {
    const tags = new Set(Object.keys(DEFAULT_TAGS))
    for await (const info of cluster.peers({ signal })) {
      for (const tag of Object.keys(info.tags)) tags.add(tag)
    }
    return json([...METRICS.keys(), ...[...tags].map((tag) => `${TAG}${tag}`)])
  },

  async monitorMetric({ cluster, params: { name }, signal }) {
    const read = name.startsWith(TAG) ? (info: PeerInfo) => tagOf(info, name.slice(TAG.length)) : METRICS.get(name)
    if (read === undefined) throw new NotFoundError(`the metrics are ${[...METRICS.keys(), `${TAG}NAME`].join(', ')}`)

    const toMetric = (info: PeerInfo): MonitorMetric =>
      metricOf(name, info.id, info.error === NO_ERROR ? read(info) : null, Date.now())
    return json(await Array.fromAsync(cluster.peers({ signal }), toMetric))
  },
}

function tagOf({ tags }: PeerInfo, name: string): string | null {
  return new Map(Object.entries({ ...DEFAULT_TAGS, ...tags })).get(name) ?? null
}

function metricOf(name: string, peer: PeerId, value: Value, receivedMs: number): MonitorMetric {
  const valid = value !== null
  const expireMs = receivedMs + (valid ? VALID_MS : 0)
  const amount = typeof value === 'number' ? value : 0
  // As in IPFS Cluster, a higher weight is better.
  const weight = name === 'pinqueue' ? 0 - amount : amount
  const partitionable = name.startsWith(TAG)
  return { name, peer, value: String(value ?? ''), expireMs, valid, weight, partitionable, receivedMs }
}
