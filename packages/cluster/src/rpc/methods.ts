/** Calls between peers that do not belong to consensus: information about a peer, and the status of its pins. */
import {
  type Codec,
  COPY_STATES,
  MAX_DAMAGED_LISTED,
  type IpfsGarbage,
  type IpfsIdentity,
  type IpfsStorage,
  type IpfsVerification,
  MAX_GARBAGE_LISTED,
  MAX_NEIGHBOURS_LISTED,
  PIN_ERROR_CODES,
  PIN_STATUSES,
  type PeerId,
  type PinCounts,
  type PinInfo,
  type PinStatus,
  type RebalancePlan,
  type RpcMethod,
} from '@pinset/interface'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import type { CID } from 'multiformats/cid'
import * as z from 'zod'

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
  readonly gateway?: string
  readonly pins: PinCounts
  /** Pins whose content was added on this peer, and that are not pinned yet. */
  readonly addedPins: number
  /** Bytes that this peer still has to fetch for pins of known size. */
  readonly queuedBytes: number
  /** `pins` contains all changes of the pinset up to this revision. 0: not known. */
  readonly revision: number
  /** The free space on the disk of the log. Null: not known. */
  readonly logFreeBytes: number | null
  /** The members that this peer hears, and the nodes to which its IPFS node is connected. Empty unless the request has `withLinks`. */
  readonly linkedMembers: readonly PeerId[]
  readonly ipfsNeighbours: readonly string[]
  /** Only of a member that may be away: it has a complete copy of each of its pins at `revision`, except for `lackingPins`. */
  readonly hasOtherPins: boolean
  readonly lackingPins: readonly CID[]
}

export interface InfoRequest {
  /** The links cost a call to the IPFS node, and may be a long list. */
  readonly withLinks: boolean
  /** The member first asks the caller for its report. A peer uses this when its own report has news. */
  readonly askBack: boolean
}

/** Compares CIDs by their bytes. The pinset and the lists of unfinished CIDs have this order. */
export function byBytes(a: CID, b: CID): number {
  return Buffer.compare(a.bytes, b.bytes)
}

/** A `PinInfo` without the fields that the asking peer knows better. */
export type PinInfoResponse = Omit<PinInfo, 'peerId' | 'peerName' | 'priorityPin'>

const MAX_ADDRESSES = 256

const { cid, peerId } = field
const count = field.int()
const text = field.text({ max: 4096 })
const note = field.note(4096)
const addresses = field.list(text, MAX_ADDRESSES)
const status = field.mapped(field.text({ min: 1, max: 4096 }), {
  // A newer version may have other statuses.
  decode: (word) => PIN_STATUSES.find((known) => known === word) ?? 'undefined',
  encode: (word: PinStatus) => word,
})

/** Content states its own total size, and may state any number. Null: not known. */
function claimedBytes(bytes: number | undefined): number | null {
  return bytes !== undefined && bytes <= Number.MAX_SAFE_INTEGER ? bytes : null
}

const empty: Codec<null> = {
  encode: () => new Uint8Array(0),
  decode: () => null,
}

const infoMessage = createCodec(
  'peer.info',
  pb.InfoResponse,
  z.object({
    name: text,
    addresses,
    version: text,
    ipfsId: text,
    ipfsAddresses: addresses,
    ipfsIsKubo: z.boolean(),
    ipfsError: note,
    pins: field.list(z.object({ status, count }), PIN_STATUSES.length),
    damaged: count,
    missing: count,
    arrivingBytes: count,
    arrivingTotalBytes: count.nullable(),
    usedBytes: count.nullable(),
    freeBytes: count.nullable(),
    storageLimit: note,
    // A newer version may allow more than `config.json` does now.
    tags: field.textMap({ maxEntries: 64, maxKeyBytes: 256, maxValueBytes: 256 }),
    gateway: text,
    revision: count,
    addedPins: count,
    queuedBytes: count,
    ipfsDisconnected: field.list(peerId, MAX_ADDRESSES),
    logFreeBytes: count.nullable(),
    linkedMembers: field.list(peerId, MAX_ADDRESSES),
    ipfsNeighbours: field.list(text, MAX_NEIGHBOURS_LISTED),
    hasOtherPins: z.boolean(),
    lackingPins: field.list(cid, MAX_CIDS_PER_REQUEST),
  }),
)

const peerResponse: Codec<PeerResponse> = {
  encode: ({ ipfs, pins, storage, ...reply }) =>
    infoMessage.encode({
      ...reply,
      gateway: reply.gateway ?? '',
      ipfsId: ipfs?.id ?? '',
      ipfsAddresses: ipfs?.addresses ?? [],
      ipfsIsKubo: ipfs?.isKubo ?? false,
      pins: PIN_STATUSES.map((status) => ({ status, count: pins.byStatus[status] ?? 0 })).filter(
        (each) => each.count > 0,
      ),
      damaged: pins.damaged ?? 0,
      missing: pins.missing ?? 0,
      arrivingBytes: pins.arrivingBytes,
      arrivingTotalBytes: claimedBytes(pins.arrivingTotalBytes),
      usedBytes: storage?.usedBytes ?? null,
      freeBytes: storage?.freeBytes ?? null,
      storageLimit: storage?.limit ?? '',
    }),
  decode: (bytes) => {
    const {
      ipfsId,
      ipfsAddresses,
      ipfsIsKubo,
      pins,
      damaged,
      missing,
      arrivingBytes,
      arrivingTotalBytes,
      usedBytes,
      freeBytes,
      storageLimit: limit,
      gateway,
      ...reply
    } = infoMessage.decode(bytes)
    return {
      ...reply,
      // The page makes a link of it.
      ...(/^https?:\/\//u.test(gateway) && { gateway }),
      ipfs: ipfsId === '' ? null : { id: ipfsId, addresses: ipfsAddresses, ...(ipfsIsKubo && { isKubo: true }) },
      storage:
        usedBytes === null || freeBytes === null ? null : { usedBytes, freeBytes, ...(limit !== '' && { limit }) },
      pins: {
        byStatus: Object.fromEntries(pins.map(({ status, count }) => [status, count])),
        ...(damaged === 0 ? {} : { damaged }),
        ...(missing === 0 ? {} : { missing }),
        arrivingBytes,
        ...(arrivingTotalBytes === null ? {} : { arrivingTotalBytes }),
      },
    }
  },
}

const cids = createCodec('cids', pb.CidList, field.single('cids', field.list(cid, MAX_CIDS_PER_REQUEST)))

const pinInfo = z.object({
  status,
  timestampMs: count,
  error: note,
  errorCode: text,
  attemptCount: count,
  blocks: count.nullable(),
  bytes: count.nullable(),
  ipfsPeerId: text,
  ipfsAddresses: addresses,
  totalBytes: count.nullable(),
  copyState: text,
  copyBytes: count.nullable(),
  checkedMs: count.nullable(),
})
type InfoRow = ValueOf<typeof pinInfo>

function infoToRow({ progress, copy, ...info }: PinInfoResponse): InfoRow {
  const copyFields = {
    copyState: copy?.state ?? '',
    copyBytes: claimedBytes(copy?.bytes),
    checkedMs: copy?.checkedMs ?? null,
  }
  return {
    blocks: null,
    bytes: null,
    errorCode: '',
    ...info,
    ...progress,
    totalBytes: claimedBytes(progress?.totalBytes),
    ...copyFields,
  }
}

function rowToInfo({
  blocks,
  bytes,
  totalBytes,
  copyState,
  copyBytes,
  checkedMs,
  errorCode: code,
  ...info
}: InfoRow): PinInfoResponse {
  // A newer version may have other states and codes.
  const state = COPY_STATES.find((known) => known === copyState)
  const errorCode = PIN_ERROR_CODES.find((known) => known === code)
  return {
    ...info,
    ...(errorCode && { errorCode }),
    ...(blocks !== null && { progress: { blocks, bytes: bytes ?? 0, ...(totalBytes !== null && { totalBytes }) } }),
    ...(state && {
      copy: { state, ...(copyBytes !== null && { bytes: copyBytes }), ...(checkedMs !== null && { checkedMs }) },
    }),
  }
}

const info = field.mapped(pinInfo, { decode: rowToInfo, encode: infoToRow })

export interface ChangesResponse extends Changes {
  /** The pinset had this revision, or a newer one, when the member had these statuses. */
  readonly revision: number
  /** The present status of each pin in `cids`. */
  readonly infos: readonly PinInfoResponse[]
}

const changesRequest = createCodec('tracker.changes', pb.ChangesRequest, z.object({ after: count }))
const changesResponse: Codec<ChangesResponse> = createCodec(
  'tracker.changes',
  pb.ChangesResponse,
  z.object({
    last: count,
    isComplete: z.boolean(),
    revision: count,
    cids: field.list(cid, MAX_CHANGED_PINS),
    infos: field.list(info, MAX_CHANGED_PINS),
  }),
)

const unfinishedRequest = createCodec(
  'tracker.unfinished',
  pb.UnfinishedRequest,
  z.object({ statuses: field.list(status, PIN_STATUSES.length), after: cid.nullable() }),
)
/** Selects the CIDs that a member should list. */
export type UnfinishedRequest = ValueOf<typeof unfinishedRequest>

const garbage: Codec<IpfsGarbage> = createCodec(
  'ipfs.collectGarbage',
  pb.CollectGarbageResponse,
  z.object({ blocks: count, cids: field.list(cid, MAX_GARBAGE_LISTED), freedBytes: count.nullable() }),
)

/** @param timeoutMs - how long the caller waits for a method that is not quick. */
export function call<Request, Response>(
  name: string,
  request: Codec<Request>,
  response: Codec<Response>,
  timeoutMs?: number,
): RpcMethod<Request, Response> {
  return { name, policy: 'member', request, response, timeoutMs: timeoutMs ?? 5_000, isQuick: timeoutMs === undefined }
}

const DAY_MS = 24 * 3_600_000

const infoRequest: Codec<InfoRequest> = createCodec(
  'peer.info',
  pb.InfoRequest,
  z.object({ withLinks: z.boolean(), askBack: z.boolean() }),
)

/** The report of a member. Only `MemberReports` calls this. */
export const INFO = call('peer.info', infoRequest, peerResponse)

const infos = createCodec(
  'tracker.status',
  pb.StatusResponse,
  field.single('infos', field.list(info, MAX_CIDS_PER_REQUEST)),
)

/** One response for each CID of the request, in the same order. */
export const STATUS = call('tracker.status', cids, infos)

/** Does the same as `STATUS`, but `pinned` means that the bytes were read and hashed lately. See `PinTracker.check`. */
export const CHECK = call(
  'tracker.check',
  createCodec(
    'tracker.check',
    pb.CheckRequest,
    field.single('items', field.list(z.object({ cid, maxAgeMs: count }), MAX_CIDS_PER_REQUEST)),
  ),
  infos,
  15_000,
)

/** Those of the CIDs whose content nobody ever had, as far as the member can tell. See `Search`. */
export const NEVER_FOUND = call('tracker.never-found', cids, cids)

/** Those of the CIDs whose whole content the member has verified. See `PinTracker.complete`. */
export const COMPLETE = call('tracker.complete', cids, cids)

/** Pins of a member whose status has changed. See `ChangedPins.since`. */
export const CHANGES = call('tracker.changes', changesRequest, changesResponse)

export const RECOVER = call(
  'tracker.recover',
  createCodec('tracker.recover', pb.RecoverRequest, field.single('cid', cid)),
  empty,
)

/** CIDs that the member still has to pin or unpin, in order. A list with fewer than `MAX_UNFINISHED` CIDs is the last one. */
export const UNFINISHED = call(
  'tracker.unfinished',
  unfinishedRequest,
  createCodec('unfinished', pb.CidList, field.single('cids', field.list(cid, MAX_UNFINISHED))),
)

/** The last index of the member's log when it last heard from this peer. */
export const LAST_SEEN = call(
  'peer.last-seen',
  createCodec('peer.last-seen', pb.LastSeenRequest, z.object({ peerId })),
  createCodec('peer.last-seen', pb.LastSeenResponse, field.single('index', count)),
)

const leaveRequest = createCodec('allocation.leave', pb.LeaveRequest, z.object({ peerId }))
const pinsLeft = createCodec(
  'allocation.leave',
  pb.LeaveResponse,
  z.object({ pins: count, revision: count, problem: note }),
)
export type PinsLeft = ValueOf<typeof pinsLeft>

/** Asks the leader to move the pins of a peer to others, because this peer will be removed. */
export const LEAVE = call('allocation.leave', leaveRequest, pinsLeft)

const changes = field.list(z.object({ peerId, pins: field.int({ min: -(2 ** 40), max: 2 ** 40 }) }), 4096)
const rebalancePlan: Codec<RebalancePlan> = createCodec(
  'allocation.rebalance',
  pb.RebalanceResponse,
  z.object({ pins: count, copies: count, bytes: count, unknownSizes: count, changes }),
)

/** Asks the leader to plan new allocations of all pins, and to carry them out unless `dryRun` is true. */
export const REBALANCE = call(
  'allocation.rebalance',
  createCodec('allocation.rebalance', pb.RebalanceRequest, z.object({ dryRun: z.boolean() })),
  rebalancePlan,
  DAY_MS,
)

/** Asks the leader to let this voter lead, or the one with the newest log. Returns the new leader, if it is known. */
export const TRANSFER = call(
  'cluster.transfer',
  createCodec('cluster.transfer', pb.TransferRequest, z.object({ to: peerId.nullable() })),
  createCodec('cluster.transfer', pb.TransferResponse, z.object({ leader: peerId.nullable() })),
  30_000,
)

/** Deletes unpinned content. */
export const COLLECT_GARBAGE = call('ipfs.collectGarbage', empty, garbage, DAY_MS)

const verification: Codec<IpfsVerification & { readonly missing: number }> = createCodec(
  'ipfs.verify',
  pb.VerifyResponse,
  z.object({ blocks: count, repaired: count, lost: field.list(cid, MAX_DAMAGED_LISTED), missing: count }),
)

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
