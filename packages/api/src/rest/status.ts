/** Handlers that show the status of pins on each peer, and try failed pins again. */
import { type STATUS, statusesOf } from '@pinset/endpoints'
import { type Cluster, type GlobalPinInfo, NO_REVISION, type PinStatus, type StatusFilter } from '@pinset/interface'
import { cidKey, take } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { type Handlers, json, lines } from '../endpoint.ts'
import { selectedPins, selectsAll } from './pin-selection.ts'
import { readOptions } from './views.ts'

const FAILED: readonly PinStatus[] = ['pin_error', 'unpin_error', 'unexpectedly_unpinned']

export const STATUS_HANDLERS: Handlers<typeof STATUS> = {
  statusAll(call) {
    const { cluster } = call
    const { filter = [], cids = [], local = false, limit } = call.query
    const statuses = statusesOf(filter)
    const options = { ...readOptions(call), local, ...(statuses === undefined ? {} : { statuses }) }
    const items = selectsAll(call.query)
      ? cluster.statusAll({ ...options, ...(cids.length === 0 ? {} : { cids }) })
      : statusOfSelected(cluster, call.query, cids, options)

    const isNarrowed = statuses !== undefined && call.query.allPeers !== true
    // The list is read in pages. Each page must be at least as new as this revision.
    const revision = Math.max(cluster.clusterStatus().appliedIndex, call.query.minRevision ?? NO_REVISION)
    return lines(take(isNarrowed ? onMatchingPeers(statuses, items) : items, limit), { revision })
  },

  async status(call) {
    const { cluster } = call
    const { local = false, peerTimeoutMs, missingPaths } = call.query
    const info = await cluster.status(call.params.cid, { ...readOptions(call), local, peerTimeoutMs, missingPaths })
    return json(info, info)
  },

  async recover({ cluster, params, query, signal }) {
    const info = await cluster.recover(params.cid, { signal, local: query.local === true })
    return json(info, info)
  },

  retry: async ({ cluster, body, query, signal }) =>
    json({ cids: await cluster.retry(body.cids, { ...query, signal }) }),
  recoverAll: ({ cluster, query, signal }) => lines(recoverAll(cluster, { signal, local: query.local === true })),
}

/**
 * The status of the pins that the filters select.
 *
 * @param onlyCids - empty: any CID.
 */
async function* statusOfSelected(
  cluster: Cluster,
  filters: Parameters<typeof selectedPins>[1],
  onlyCids: readonly CID[],
  options: StatusFilter,
): AsyncGenerator<GlobalPinInfo> {
  await using view = await cluster.state(options)
  const wanted = new Set(onlyCids.map(cidKey))
  for await (const pins of selectedPins(view, filters, options)) {
    const cids = pins.map(({ cid }) => cid).filter((cid) => wanted.size === 0 || wanted.has(cidKey(cid)))
    if (cids.length > 0) yield* cluster.statusAll({ ...options, cids })
  }
}

/** As in IPFS Cluster, a peer that does not respond stays, because it may have one of the statuses. */
async function* onMatchingPeers(
  statuses: readonly PinStatus[],
  infos: AsyncIterable<GlobalPinInfo>,
): AsyncGenerator<GlobalPinInfo> {
  for await (const info of infos) {
    yield { ...info, peers: info.peers.filter(({ status }) => status === 'cluster_error' || statuses.includes(status)) }
  }
}

async function* recoverAll(
  cluster: Cluster,
  options: { readonly signal: AbortSignal; readonly local: boolean },
): AsyncGenerator<GlobalPinInfo> {
  for await (const info of cluster.statusAll({ ...options, statuses: FAILED })) {
    yield await cluster.recover(info.cid, options)
  }
}
