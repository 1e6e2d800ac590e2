/** Calls between peers that do not belong to consensus: information about a peer, and the status of its pins. */
import {
  type Codec,
  type IpfsGarbage,
  type IpfsIdentity,
  type IpfsStorage,
  type IpfsVerification,
  MAX_GARBAGE_LISTED,
  MAX_NEIGHBOURS_LISTED,
  PIN_LIMITS,
  PIN_STATUSES,
  type PeerId,
  type PinCounts,
  type PinInfo,
  type PinStatus,
  type RebalancePlan,
  type RpcMethod,
} from '@pinset/interface'
import { field, message, single, type ValueOf } from '@pinset/protocol'
import type { CID } from 'multiformats/cid'

/** Limit of CIDs in one message. */
export const MAX_CIDS_PER_REQUEST = 128

/** Limit of CIDs in one list of unfinished pins. */
export const MAX_UNFINISHED = 1024

/** If more pins than this change between two requests, the response says only that too many have changed. */
export const MAX_CHANGED_PINS = 512

export interface PeerResponse {
  readonly name: string
  readonly addresses: readonly string[]
  readonly version: string
  readonly ipfs: IpfsIdentity | null
  readonly ipfsError: string
  /** Members to whose IPFS nodes the node of this peer cannot connect. */
  readonly ipfsDisconnected: readonly PeerId[]
  readonly storage: IpfsStorage | null
  readonly tags: Readonly<Record<string, string>>
  readonly pins: PinCounts
  /** Pins whose content was added on this peer, and that are not pinned yet. */
  readonly addedPins: number
  /** `pins` contains all changes of the pinset up to this revision. 0: not known. */
  readonly revision: number
}

/** Compares CIDs by their bytes. The pinset and the lists of unfinished CIDs have this order. */
export function byBytes(a: CID, b: CID): number {
  return Buffer.compare(a.bytes, b.bytes)
}

/** A `PinInfo` without the fields that the asking peer knows better. */
export type PinInfoResponse = Omit<PinInfo, 'peerId' | 'peerName' | 'priorityPin'>

const MAX_ADDRESSES = 256

const cid = field.cid(PIN_LIMITS.maxCidBytes)
const count = field.uint()
const difference = field.sint({ min: -(2 ** 40), max: 2 ** 40 })
const peerId = field.id<PeerId>(/^[A-Za-z0-9_-]+$/, 128)
const text = field.text({ max: 4096 })
const addresses = field.list(text, MAX_ADDRESSES)
const status = field.converted<PinStatus, string>(text, {
  // A newer version may have other statuses.
  read: (word) => PIN_STATUSES.find((known) => known === word) ?? 'undefined',
  write: (word) => word,
})

const empty: Codec<null> = {
  encode: () => new Uint8Array(0),
  decode: () => null,
}

const infoMessage = message('peer.info', {
  name: [1, text],
  addresses: [2, addresses],
  version: [3, text],
  ipfsId: [4, text],
  ipfsAddresses: [5, addresses],
  ipfsError: [6, field.note(4096)],
  pins: [7, field.list(message('count', { status: [1, status], count: [2, count] }), PIN_STATUSES.length)],
  arrivingBytes: [8, count],
  arrivingTotalBytes: [9, field.optional(count)],
  usedBytes: [10, field.optional(count)],
  freeBytes: [11, field.optional(count)],
  /** A newer version may allow more than `config.json` does now. */
  tags: [12, field.textMap({ maxEntries: 64, maxKeyBytes: 256, maxValueBytes: 256 })],
  revision: [13, count],
  addedPins: [14, count],
  ipfsDisconnected: [15, field.list(peerId, MAX_ADDRESSES)],
})

const peerResponse: Codec<PeerResponse> = {
  encode: ({ ipfs, pins, storage, ...reply }) =>
    infoMessage.encode({
      ...reply,
      ipfsId: ipfs?.id ?? '',
      ipfsAddresses: ipfs?.addresses ?? [],
      pins: PIN_STATUSES.map((status) => ({ status, count: pins.byStatus[status] ?? 0 })).filter(
        (each) => each.count > 0,
      ),
      arrivingBytes: pins.arrivingBytes,
      arrivingTotalBytes: pins.arrivingTotalBytes ?? null,
      usedBytes: storage?.usedBytes ?? null,
      freeBytes: storage?.freeBytes ?? null,
    }),
  decode: (bytes) => {
    const { ipfsId, ipfsAddresses, pins, arrivingBytes, arrivingTotalBytes, usedBytes, freeBytes, ...reply } =
      infoMessage.decode(bytes)
    return {
      ...reply,
      ipfs: ipfsId === '' ? null : { id: ipfsId, addresses: ipfsAddresses },
      storage: usedBytes === null || freeBytes === null ? null : { usedBytes, freeBytes },
      pins: {
        byStatus: Object.fromEntries(pins.map(({ status, count }) => [status, count])),
        arrivingBytes,
        ...(arrivingTotalBytes === null ? {} : { arrivingTotalBytes }),
      },
    }
  },
}

const cids = single('cids', 'cids', field.list(cid, MAX_CIDS_PER_REQUEST))

const pinInfo = message('info', {
  status: [1, status],
  timestampMs: [2, count],
  error: [3, field.note(4096)],
  attemptCount: [4, count],
  blocks: [5, field.optional(count)],
  bytes: [6, field.optional(count)],
  ipfsPeerId: [7, text],
  ipfsAddresses: [8, addresses],
  totalBytes: [9, field.optional(count)],
})
type InfoRow = ValueOf<typeof pinInfo>

function infoToRow({ progress, ...info }: PinInfoResponse): InfoRow {
  return { blocks: null, bytes: null, totalBytes: null, ...info, ...progress }
}

function rowToInfo({ blocks, bytes, totalBytes, ...info }: InfoRow): PinInfoResponse {
  if (blocks === null) return info
  return { ...info, progress: { blocks, bytes: bytes ?? 0, ...(totalBytes === null ? {} : { totalBytes }) } }
}

const info = field.converted<PinInfoResponse, InfoRow>(pinInfo, { read: rowToInfo, write: infoToRow })

export interface ChangesResponse extends Changes {
  /** The pinset had this revision, or a newer one, when the member had these statuses. */
  readonly revision: number
  /** The present status of each pin in `cids`. */
  readonly infos: readonly PinInfoResponse[]
}

const changesResponse: Codec<ChangesResponse> = message('tracker.changes', {
  last: [1, count],
  isComplete: [2, field.bool],
  revision: [3, count],
  cids: [4, field.list(cid, MAX_CHANGED_PINS)],
  infos: [5, field.list(info, MAX_CHANGED_PINS)],
})

const unfinishedRequest = message('tracker.unfinished', {
  statuses: [1, field.list(status, PIN_STATUSES.length)],
  /** List only CIDs after this one. */
  after: [2, field.optional(cid)],
})
/** Selects the CIDs that a member should list. */
export type UnfinishedRequest = ValueOf<typeof unfinishedRequest>

const garbage: Codec<IpfsGarbage> = message('ipfs.collectGarbage', {
  blocks: [1, count],
  cids: [2, field.list(cid, MAX_GARBAGE_LISTED)],
  freedBytes: [3, field.optional(count)],
})

/** @param timeoutMs - how long the caller waits. */
function call<Request, Response>(
  name: string,
  request: Codec<Request>,
  response: Codec<Response>,
  timeoutMs = 5_000,
): RpcMethod<Request, Response> {
  return { name, policy: 'member', request, response, timeoutMs }
}

const DAY_MS = 24 * 3_600_000

export const INFO = call('peer.info', empty, peerResponse)

const linksResponse = message('peer.links', {
  ipfsId: [1, text],
  members: [2, field.list(peerId, MAX_ADDRESSES)],
  ipfsNodes: [3, field.list(text, MAX_NEIGHBOURS_LISTED)],
})
export type LinksResponse = ValueOf<typeof linksResponse>

/** The connections of a member. */
export const LINKS = call('peer.links', empty, linksResponse)

const infos = single('tracker.status', 'infos', field.list(info, MAX_CIDS_PER_REQUEST))

/** One response for each CID of the request, in the same order. */
export const STATUS = call('tracker.status', cids, infos)

/** Does the same as `STATUS`, but asks the IPFS node whether it still has each pin. */
export const CHECK = call('tracker.check', cids, infos, 15_000)

/** Those of the CIDs whose content nobody ever had, as far as the member can tell. See `Search`. */
export const NEVER_FOUND = call('tracker.never-found', cids, cids)

/** Pins of a member whose status has changed. See `ChangedPins.since`. */
export const CHANGES = call('tracker.changes', message('tracker.changes', { after: [1, count] }), changesResponse)

export const RECOVER = call('tracker.recover', single('tracker.recover', 'cid', cid), empty)

/** CIDs that the member still has to pin or unpin, in order. A list with fewer than `MAX_UNFINISHED` CIDs is the last one. */
export const UNFINISHED = call(
  'tracker.unfinished',
  unfinishedRequest,
  single('unfinished', 'cids', field.list(cid, MAX_UNFINISHED)),
)

const pinsLeft = message('allocation.leave', {
  pins: [1, count],
  /** Of the pinset in which the pins were counted. */
  revision: [2, count],
  /** Why some pins stay, or empty. */
  problem: [3, field.note(4096)],
})
export type PinsLeft = ValueOf<typeof pinsLeft>

/** Asks the leader to move the pins of a peer to others, because this peer will be removed. */
export const LEAVE = call('allocation.leave', message('allocation.leave', { peerId: [1, peerId] }), pinsLeft)

const rebalancePlan: Codec<RebalancePlan> = message('allocation.rebalance', {
  pins: [1, count],
  copies: [2, count],
  bytes: [3, field.optional(count)],
  changes: [4, field.list(message('change', { peerId: [1, peerId], pins: [2, difference] }), 4096)],
})

/** Asks the leader to plan new allocations of all pins, and to carry them out unless `dryRun` is true. */
export const REBALANCE = call(
  'allocation.rebalance',
  message('allocation.rebalance', { dryRun: [1, field.bool] }),
  rebalancePlan,
  600_000,
)

/** Asks the leader to let this voter lead, or the one with the newest log. Returns the new leader, if it is known. */
export const TRANSFER = call(
  'cluster.transfer',
  message('cluster.transfer', { to: [1, field.optional(peerId)] }),
  message('cluster.transfer', { leader: [1, field.optional(peerId)] }),
  30_000,
)

/** Deletes unpinned content. */
export const COLLECT_GARBAGE = call('ipfs.collectGarbage', empty, garbage, DAY_MS)

const verification: Codec<IpfsVerification> = message('ipfs.verify', {
  blocks: [1, count],
  repaired: [2, count],
  lost: [3, field.list(cid, MAX_GARBAGE_LISTED)],
})

/** Checks the content of these pins, or of all pins. */
export const VERIFY = call('ipfs.verify', cids, verification, DAY_MS)

export function responseToPinInfo(reply: PinInfoResponse, peerId: PeerId, peerName: string): PinInfo {
  return { ...reply, peerId, peerName, priorityPin: false }
}

export interface Changes {
  /** Ask for the changes after this number next time. */
  readonly last: number
  /** False if some changes after the given number are not known any more. Then `cids` is empty. */
  readonly isComplete: boolean
  readonly cids: readonly CID[]
}
