/** Handlers that show the status of pins on each peer, and try failed pins again. */
import { type STATUS, statusesOf } from '@pinset/endpoints'
import type { Cluster, GlobalPinInfo, PinStatus, StatusFilter } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { type Handlers, revisionHeader } from '../endpoint.ts'
import { selectedPins, selectsAll } from './pin-selection.ts'
import { readOptions } from './pins.ts'

const CIDS_IN_PAGE = 128
const FAILED: readonly PinStatus[] = ['pin_error', 'unpin_error', 'unexpectedly_unpinned']

export const STATUS_HANDLERS: Handlers<typeof STATUS> = {
  statusAll(call, { cluster }) {
    const { filter = [], cids = [], local = false, limit = Infinity } = call.query
    const statuses = statusesOf(filter)
    const options = { ...readOptions(call), local, ...(statuses === undefined ? {} : { statuses }) }
    const items = selectsAll(call.query)
      ? cluster.statusAll({ ...options, ...(cids.length === 0 ? {} : { cids }) })
      : statusOfSelected(cluster, call.query, options)
    const isNarrowed = statuses !== undefined && call.query['all-peers'] !== true
    // The list is read in pages. Each page must be at least as new as this revision.
    const revision = Math.max(cluster.clusterStatus().appliedIndex, call.query['min-revision'] ?? 0)
    return {
      kind: 'lines',
      headers: revisionHeader({ revision }),
      items: first(limit, isNarrowed ? onMatchingPeers(statuses, items) : items),
    }
  },

  async status(call, { cluster }) {
    const { local = false, 'peer-timeout': peerTimeoutMs } = call.query
    const info = await cluster.status(call.params.cid, { ...readOptions(call), local, peerTimeoutMs })
    return { kind: 'json', headers: revisionHeader(info), value: info }
  },

  async recover({ params, query, signal }, { cluster }) {
    const info = await cluster.recover(params.cid, { signal, local: query.local === true })
    return { kind: 'json', headers: revisionHeader(info), value: info }
  },

  recoverAll({ query, signal }, { cluster }) {
    return { kind: 'lines', items: recoverAll(cluster, { signal, local: query.local === true }) }
  },
}

/** The status of the pins that the filters select. */
async function* statusOfSelected(
  cluster: Cluster,
  filters: Parameters<typeof selectedPins>[1],
  options: StatusFilter,
): AsyncGenerator<GlobalPinInfo> {
  await using view = await cluster.state(options)
  let cids: CID[] = []
  for await (const { cid } of selectedPins(view, filters, options)) {
    cids.push(cid)
    if (cids.length < CIDS_IN_PAGE) continue
    yield* cluster.statusAll({ ...options, cids })
    cids = []
  }
  if (cids.length > 0) yield* cluster.statusAll({ ...options, cids })
}

/** As in IPFS Cluster, a peer that does not respond stays, because it may have one of the statuses. */
async function* onMatchingPeers(
  statuses: readonly PinStatus[],
  infos: AsyncIterable<GlobalPinInfo>,
): AsyncGenerator<GlobalPinInfo> {
  for await (const info of infos)
    yield { ...info, peers: info.peers.filter(({ status }) => status === 'cluster_error' || statuses.includes(status)) }
}

async function* first<Item>(limit: number, items: AsyncIterable<Item>): AsyncGenerator<Item> {
  let count = 0
  for await (const item of items) {
    yield item
    count += 1
    if (count >= limit) return
  }
}

async function* recoverAll(
  cluster: Cluster,
  options: { readonly signal: AbortSignal; readonly local: boolean },
): AsyncGenerator<GlobalPinInfo> {
  for await (const info of cluster.statusAll({ ...options, statuses: FAILED }))
    yield await cluster.recover(info.cid, options)
}
