/**
 * The status of requests, from the status of their pins on the peers.
 *
 * A request is pinned as soon as one peer has the whole content, because the other peers then copy it from there. So it
 * also stays pinned while a new or repaired peer fetches its copy.
 */
import type { RequestStatus } from '@pinset/endpoints'
import {
  type Cluster,
  type GlobalPinInfo,
  type IndexedRequest,
  NO_ERROR,
  type PeerId,
  type PeerInfo,
  type Pin,
  type PinInfo,
  type PinStatus,
} from '@pinset/interface'
import {
  allocationsOf,
  cidText,
  countCopies,
  countStatuses,
  FETCHING_STATUSES,
  isLoopbackAddress,
  shardsOf,
  sumBy,
  withOwnShards,
} from '@pinset/model'

import { hasLostPeer } from '../situation.ts'

/** A pin that finds no space stays `queued` for this many attempts. */
const PATIENT_ATTEMPTS = 5
const MAX_DELEGATES = 20
const DELEGATES_PER_PEER = 5
/** Up to this number of unfinished copies, it is always quickest to list them. */
export const FEW_COPIES = 1000
/** Each needs about 150 bytes of memory. */
const MAX_UNFINISHED_PINS = 200_000

/** The peers that have to hold the pin. */
function allocatedPeersOf(info: GlobalPinInfo): readonly PinInfo[] {
  const peers = info.peers.map((peer) => withOwnShards(peer, info))
  return peers.filter(({ status }) => status !== 'remote' && status !== 'unpinned')
}

/** Returns one status of the Pinning Service API for the statuses of a pin on all peers. */
export function statusOf({ allocations, peers }: GlobalPinInfo): RequestStatus {
  const has = (status: PinStatus): boolean => peers.some((peer) => peer.status === status)
  if (has('pinned')) return 'pinned'
  if (has('pinning')) return 'pinning'

  if (allocations.length > 0 && peers.some(isFullSinceRecently)) return 'queued'
  return has('pin_error') && !has('pin_queued') ? 'failed' : 'queued'
}

/** Clients give up at `failed`. But the cluster may still shard such a pin, or move it. */
function isFullSinceRecently({ errorCode, attemptCount }: PinInfo): boolean {
  return errorCode === 'ERR_NO_SPACE' && attemptCount <= PATIENT_ATTEMPTS
}

/** Returns a text for people, with the number of copies and the errors of the peers. */
export function detailsOf(info: GlobalPinInfo): string {
  const { complete, wanted } = countCopies(info)
  const problems = allocatedPeersOf(info)
    .filter(({ error }) => error !== NO_ERROR)
    .map(({ peerName, error }) => `; ${peerName}: ${error}`)
  return `${info.shards ? 'each shard is ' : ''}pinned on ${complete} of ${wanted} peers${problems.join('')}`
}

/**
 * Addresses of the IPFS nodes that will hold the pin. Only a client on the same machine can use the loopback addresses,
 * so they come last.
 */
export function delegatesOf(info: GlobalPinInfo): readonly string[] {
  const addresses = allocatedPeersOf(info).flatMap(({ ipfsAddresses }) =>
    ipfsAddresses
      .toSorted((a, b) => Number(isLoopbackAddress(a)) - Number(isLoopbackAddress(b)))
      .slice(0, DELEGATES_PER_PEER),
  )
  return [...new Set(addresses)].slice(0, MAX_DELEGATES)
}

/** What the peers say about the pins of these requests, by CID. */
export async function pinsOf(
  cluster: Cluster,
  requests: readonly IndexedRequest[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, GlobalPinInfo>> {
  const cids = [...new Map(requests.map(({ cid }) => [cid.toString(), cid])).values()]
  const pins = new Map<string, GlobalPinInfo>()
  if (cids.length > 0) {
    for await (const info of cluster.statusAll({ cids, signal })) pins.set(info.cid.toString(), info)
  }
  return pins
}

/** What the peers have not finished. All other pins are pinned, unless only silent peers hold them. */
export interface Unfinished {
  /** The status of each pin that is not complete on some peer, by CID. */
  readonly statuses: ReadonlyMap<string, RequestStatus>
  /** Members that do not respond, and that are in the allocations of a pin. */
  readonly silent: ReadonlySet<PeerId>
}

/**
 * Lists the pins that some peer has not finished.
 *
 * @param peers - what the peers have just said about themselves.
 * @param options.otherwisePins - how many pins the caller would ask about without this list.
 * @returns null if that is less work, or if the peers cannot list their unfinished pins.
 */
export async function unfinishedPins(
  cluster: Cluster,
  peers: readonly PeerInfo[],
  { otherwisePins, signal }: { readonly otherwisePins: number; readonly signal: AbortSignal },
): Promise<Unfinished | null> {
  const responding = new Set(peers.flatMap(({ id, pins }) => (pins === null ? [] : id)))
  const count = countUnfinished(peers)
  const maxCopies = Math.max(FEW_COPIES, Math.min(otherwisePins, MAX_UNFINISHED_PINS) * responding.size)
  if (responding.size === 0 || count > maxCopies) return null

  const { members } = cluster.clusterStatus()
  const silent = members.filter(({ peerId, allocatedPins }) => !responding.has(peerId) && allocatedPins !== 0)

  const statuses = new Map<string, RequestStatus>()
  const failed = new Set<PeerId>()
  let listed = 0
  if (count > 0) {
    const onSilent = (peerId: PeerId): void => void failed.add(peerId)
    for await (const info of cluster.statusAll({ statuses: FETCHING_STATUSES, onSilent, signal })) {
      if (statuses.size === MAX_UNFINISHED_PINS) return null
      statuses.set(cidText(info.cid), statusOf(info))
      listed += info.peers.filter(({ status }) => FETCHING_STATUSES.includes(status)).length
    }
  }
  if (hasLostPeer(peers, failed)) return null

  // A peer that has just started also counts pins as queued that it cannot list yet. The second count tells them
  // from the copies that were finished meanwhile.
  const isShort = count > FEW_COPIES && listed < count
  if (isShort && listed < countUnfinished(await Array.fromAsync(cluster.peers({ signal })))) return null

  const unfinished = { statuses, silent: new Set(silent.map(({ peerId }) => peerId)) }
  for await (const cid of findRootsOutOfReach(cluster, unfinished, signal)) {
    if (!statuses.has(cid)) statuses.set(cid, 'queued')
  }
  return unfinished
}

/** The sharded pins with a shard that no responding peer has to hold. */
async function* findRootsOutOfReach(
  cluster: Cluster,
  unfinished: Unfinished,
  signal: AbortSignal,
): AsyncGenerator<string> {
  if (unfinished.silent.size === 0) return

  await using view = await cluster.state({ signal })
  for await (const { pin } of view.pins({ select: { by: 'sharded' }, signal })) {
    const shards = await view.find(shardsOf(pin) ?? [])
    if (shards.some((shard) => shard !== undefined && isOutOfReach(unfinished, allocationsOf(shard.pin)))) {
      yield cidText(pin.cid)
    }
  }
}

/** Counts the unfinished copies on the peers that respond. */
export function countUnfinished(peers: readonly PeerInfo[]): number {
  return sumBy(peers, ({ pins }) => (pins === null ? 0 : countStatuses(pins, FETCHING_STATUSES)))
}

/** The status of a pin, without a question to any peer. */
export function knownStatus(unfinished: Unfinished, pin: Pin): RequestStatus {
  const present = unfinished.statuses.size > 0 ? unfinished.statuses.get(cidText(pin.cid)) : undefined
  return present ?? (isOutOfReach(unfinished, allocationsOf(pin)) ? 'queued' : 'pinned')
}

/** Whether the pin is allocated only to peers that do not respond. */
export function isOutOfReach({ silent }: Unfinished, allocations: readonly PeerId[]): boolean {
  return allocations.length > 0 && allocations.every((peerId) => silent.has(peerId))
}
