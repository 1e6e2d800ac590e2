/** The status of the pins of one owner. */
import {
  type Cluster,
  type GlobalPinInfo,
  NO_ERROR,
  type PeerInfo,
  type PinStatusOptions,
  type StatusFilter,
  UNNAMED,
} from '@pinset/interface'
import { allocationsOf, countStatuses, inBatches } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { findOwn, openOwnView, type Owned } from './owner-view.ts'

/** Each page waits once for a member that does not respond. */
const CIDS_IN_PAGE = 2048
const INFOS_IN_BATCH = 128
/** Up to this number of pins, reading each pin is quicker than asking the peers for their counters. */
export const FEW_PINS = 256
/**
 * The list of all pins needs no request to the members for a complete pin. So it is quicker for an owner with this
 * share of the pinset.
 */
const LARGE_SHARE = 0.25

/** Like `Cluster.status`. */
export async function ownStatus(owned: Owned, cid: CID, options: PinStatusOptions = {}): Promise<GlobalPinInfo> {
  // Only a recursive pin allows its owner to read the files.
  const missingPaths =
    options.missingPaths === true && (await findOwn(owned, [cid], options)).records[0]?.pin.mode === 'recursive'
  const [info] = await narrowToOwner(
    owned,
    [await owned.cluster.status(cid, { ...options, missingPaths })],
    options.signal,
  )
  return info ?? describeUnpinned(owned, cid, options)
}

/** Like `Cluster.recover`. Does nothing for the pins of others. */
export async function recoverOwn(owned: Owned, cid: CID, options: PinStatusOptions = {}): Promise<GlobalPinInfo> {
  const [own] = (await findOwn(owned, [cid], { signal: options.signal })).records
  const infos = own === undefined ? [] : [await owned.cluster.recover(cid, options)]
  const [info] = await narrowToOwner(owned, infos, options.signal)
  return info ?? describeUnpinned(owned, cid, options)
}

/** Like `Cluster.statusAll`. */
export async function* ownStatuses(owned: Owned, filter: StatusFilter = {}): AsyncGenerator<GlobalPinInfo> {
  const { cids, signal } = filter
  // Without CIDs, the cluster has applied the filter.
  const statuses = cids && filter.statuses
  const isWanted = ({ peers }: GlobalPinInfo): boolean =>
    statuses === undefined || peers.some(({ status }) => statuses.includes(status))

  for await (const batch of inBatches(candidates(owned, filter), INFOS_IN_BATCH)) {
    const own = await narrowToOwner(owned, batch, signal)
    for (const [at, { cid }] of batch.entries()) {
      const info = own[at] ?? (cids && describeUnpinned(owned, cid, filter))
      if (info !== undefined && isWanted(info)) yield info
    }
  }
}

/** All wanted pins of the owner, and perhaps others. */
async function* candidates(owned: Owned, filter: StatusFilter): AsyncGenerator<GlobalPinInfo> {
  const { cluster } = owned
  // Whether a given CID is listed must not depend on the status of another owner's pin.
  const { statuses: _statuses, ...unfiltered } = filter
  if (filter.cids !== undefined) return yield* cluster.statusAll(unfiltered)
  if (await isWholeListQuicker(owned, filter)) return yield* cluster.statusAll(filter)

  for (let after: CID | undefined; ;) {
    const cids = await pageOf(owned, after, filter)
    if (cids.length > 0) yield* cluster.statusAll({ ...filter, cids })
    if (cids.length < CIDS_IN_PAGE) return
    after = cids.at(-1)
  }
}

/** Whether the list with the pins of all owners is less work than a request about each pin of this owner. */
async function isWholeListQuicker({ cluster, owner }: Owned, filter: StatusFilter): Promise<boolean> {
  const { statuses } = filter
  await using view = await cluster.state(filter)
  const { pins: ownPins } = await view.usage(owner)
  if (ownPins > Math.max(CIDS_IN_PAGE, LARGE_SHARE * view.count)) return true
  if (ownPins <= FEW_PINS || statuses === undefined) return false
  if (statuses.includes('pinned') || statuses.includes('remote')) return false

  const peers = await askPeers(cluster, filter)
  return peers.every(({ pins }) =>
    pins === null ? !statuses.includes('cluster_error') : countStatuses(pins, statuses) < ownPins,
  )
}

/** Returns the information about all peers, or with `local` only about this peer. */
export async function askPeers(cluster: Cluster, { local, signal }: PinStatusOptions): Promise<readonly PeerInfo[]> {
  return local === true ? [await cluster.id({ signal })] : await Array.fromAsync(cluster.peers({ signal }))
}

async function pageOf(owned: Owned, after: CID | undefined, options: PinStatusOptions): Promise<readonly CID[]> {
  await using view = await openOwnView(owned, options)
  const range = { limit: CIDS_IN_PAGE, signal: options.signal, ...(after && { after }) }
  return await Array.fromAsync(view.pins(range), ({ pin }) => pin.cid)
}

/** The infos with the name and the options of the owner. Undefined: the owner does not pin this CID. */
async function narrowToOwner(
  owned: Owned,
  infos: readonly GlobalPinInfo[],
  signal?: AbortSignal,
): Promise<readonly (GlobalPinInfo | undefined)[]> {
  const cids = infos.map(({ cid }) => cid)
  const { records, revision } = await findOwn(owned, cids, { signal })
  return infos.map((info, at) => {
    const pin = records[at]?.pin
    if (pin === undefined) return undefined

    const { cid, name, origins, visibility, bytes, metadata, timestampMs: createdMs } = pin
    const known = {
      ...(visibility && { visibility }),
      ...(pin.isForeign && { isForeign: true }),
      ...(bytes !== undefined && { bytes }),
    }
    const peers = {
      peers: info.peers,
      ...(info.away && { away: info.away }),
      ...(info.needsRouting && { needsRouting: true }),
    }
    const own = {
      cid,
      name,
      allocations: allocationsOf(pin),
      origins,
      metadata,
      createdMs,
      ...known,
      ...peers,
      revision,
    }
    if (info.shards === undefined && pin.placement.kind !== 'shards') return own

    return { ...own, allocations: info.allocations, shards: info.shards }
  })
}

/** The status of a CID that the owner does not pin. It does not reveal whether another owner pins the CID. */
function describeUnpinned({ cluster }: Owned, cid: CID, { local = false }: PinStatusOptions): GlobalPinInfo {
  const { members, peerId: self, appliedIndex: revision } = cluster.clusterStatus()
  const nowMs = Date.now()
  const nothing = { ipfsPeerId: '', ipfsAddresses: [], error: NO_ERROR, attemptCount: 0, priorityPin: false }
  const absent = { ...nothing, status: 'unpinned', timestampMs: nowMs } as const
  const asked = members.filter(({ peerId }) => !local || peerId === self)
  const peers = asked.map(({ peerId, name }) => ({ ...absent, peerId, peerName: name }))
  return { cid, name: UNNAMED, allocations: [], origins: [], createdMs: nowMs, metadata: {}, peers, revision }
}
