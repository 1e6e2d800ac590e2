/** Handlers for `ipfs-cluster-ctl health`. */
import type { HEALTH, MonitorMetric } from '@pinset/endpoints'
import { type Cluster, NotFoundError, type PeerId, type PeerInfo } from '@pinset/interface'

import type { Handlers } from '../endpoint.ts'

/** How each metric is read from a peer. Null: the peer does not tell. */
const METRICS: Readonly<Record<string, (info: PeerInfo) => number | null>> = {
  freespace: ({ storage }) => storage?.freeBytes ?? null,
  pinqueue: ({ pins }) => pins && (pins.byStatus.pin_queued ?? 0),
  ping: ({ error }) => (error === '' ? 1 : null),
}
/** Clients treat a metric as old after this time. */
const VALID_MS = 30_000

export const HEALTH_HANDLERS: Handlers<typeof HEALTH> = {
  async graph({ signal }, { cluster }) {
    const links = await cluster.links({ signal })
    const withIpfs = links.filter(({ ipfsId }) => ipfsId !== '')
    return {
      kind: 'json',
      value: {
        self: cluster.clusterStatus().peerId,
        names: Object.fromEntries(links.map(({ peerId, name }) => [peerId, name])),
        clusterLinks: Object.fromEntries(links.map(({ peerId, members }) => [peerId, members])),
        trust: Object.fromEntries(links.map(({ peerId }) => [peerId, true])),
        ipfsIds: Object.fromEntries(withIpfs.map(({ peerId, ipfsId }) => [peerId, ipfsId])),
        ipfsLinks: Object.fromEntries(withIpfs.map(({ ipfsId, ipfsNodes }) => [ipfsId, ipfsNodes])),
      },
    }
  },

  alerts(_call, { cluster }) {
    const alerts = cluster.alerts().map(({ peerId, kind, ...alert }) => ({
      ...metricOf(kind ?? (alert.message === undefined ? 'ping' : 'ipfs_connection'), peerId, null, alert.triggeredMs),
      ...alert,
    }))
    return { kind: 'json', value: alerts }
  },

  bandwidth: (_call, { cluster }) => ({ kind: 'json', value: cluster.traffic() }),

  monitorNames: () => ({ kind: 'json', value: Object.keys(METRICS) }),

  async monitorMetric({ params, signal }, { cluster }) {
    const { name } = params
    const read = Object.hasOwn(METRICS, name) ? METRICS[name] : undefined
    if (read === undefined) throw new NotFoundError(`the metrics are ${Object.keys(METRICS).join(', ')}`)
    return { kind: 'json', value: await metrics(cluster, name, read, signal) }
  },
}

async function metrics(
  cluster: Cluster,
  name: string,
  read: (info: PeerInfo) => number | null,
  signal: AbortSignal,
): Promise<readonly MonitorMetric[]> {
  const found: MonitorMetric[] = []
  for await (const info of cluster.peers({ signal })) found.push(metricOf(name, info.id, read(info), Date.now()))
  return found
}

function metricOf(name: string, peer: PeerId, value: number | null, receivedMs: number): MonitorMetric {
  const valid = value !== null
  const expireMs = receivedMs + (valid ? VALID_MS : 0)
  // As in IPFS Cluster, a higher weight is better.
  const weight = name === 'pinqueue' ? 0 - (value ?? 0) : (value ?? 0)
  return { name, peer, value: valid ? String(value) : '', expireMs, valid, weight, receivedMs }
}
