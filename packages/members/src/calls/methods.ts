/** The calls about members and their copies that several packages use. A newer version may send further words. */
import {
  type Copy,
  COPY_STATES,
  type DagStat,
  MAX_CIDS_ASKED,
  MAX_NEIGHBOURS_LISTED,
  MAX_OVERLAP_ROOTS,
  MAX_SHARDS,
  PIN_STATUSES,
  PROVENANCES,
} from '@pinset/interface'
import { declareCall, field, type ValueOf } from '@pinset/protocol'
import type { CID } from 'multiformats/cid'
import * as z from 'zod'

/** Limit of CIDs in one message. */
export const MAX_CIDS_PER_REQUEST = 128

/** Limit of CIDs in one list of unfinished pins. */
export const MAX_UNFINISHED = 1024

const MAX_ADDRESSES = 256
/** For work that grows with the data. The call ends when the member or its IPFS node no longer responds. */
export const UNTIL_DONE = { timeoutMs: Infinity }

/** Compares CIDs by their bytes. The pinset and the lists of unfinished CIDs have this order. */
export function byBytes(a: CID, b: CID): number {
  return Buffer.compare(a.bytes, b.bytes)
}

const { jsonCid: cid, list, peerId } = field
const count = field.int()
const text = field.text({ max: 4096 })
const note = field.note(4096)
const addresses = list(text, MAX_ADDRESSES)
const batch = <Item>(item: z.ZodType<Item>): z.ZodType<readonly Item[]> => list(item, MAX_CIDS_PER_REQUEST)
const cids = batch(cid)

/** `z.optional` for properties that are declared as `name?: Value`. */
const optional = z.optional as unknown as typeof z.exactOptional

/** One of these words. A newer version may send other words, which are read as `fallback`. */
export function word<Word extends string>(words: readonly Word[], fallback: NoInfer<Word>): z.ZodType<Word> {
  return field.mapped(text, {
    decode: (given) => words.find((known) => known === given) ?? fallback,
    encode: (value: Word) => value,
  })
}

/** An optional field that is left out unless its value passes the test. */
function onlyIf<Value>(
  schema: z.ZodType<Value>,
  test: (value: Value) => boolean,
): z.ZodExactOptional<z.ZodType<Value>> {
  const filter = (value: Value | undefined): Value | undefined =>
    value !== undefined && test(value) ? value : undefined
  return optional(field.mapped(schema.optional(), { decode: filter, encode: filter }) as z.ZodType<Value>)
}

/** Content states its own total size, and may state any number. */
const claimedBytes = onlyIf(count, (bytes) => bytes <= Number.MAX_SAFE_INTEGER)
const status = word(PIN_STATUSES, 'undefined')
const byStatus = z.object(Object.fromEntries(PIN_STATUSES.map((each) => [each, optional(count)])))

const infoRequest = z.object({
  /** The connections cost a call to the IPFS node, and may be a long list. */
  withConnections: z.boolean(),
  /** The member first asks the caller for its report. A peer uses this when its own report has news. */
  askBack: z.boolean(),
  /** The member measures its space again for this response. */
  measuresSpace: optional(z.literal(true)),
})
export type InfoRequest = ValueOf<typeof infoRequest>

const ipfsIdentity = z.object({
  id: text,
  addresses,
  directAddresses: optional(addresses),
  servesEverybody: optional(z.literal(true)),
})

const peerResponse = z.object({
  name: text,
  addresses,
  version: text,
  /** Null when the IPFS node does not respond. */
  ipfs: ipfsIdentity.nullable(),
  ipfsError: note,
  /** See `IpfsState.writeError`. */
  writeError: optional(note),
  routingError: optional(note),
  /** See `PinTracker.error`. */
  trackerError: optional(note),
  /** The IPFS node has never responded, so this peer has no copies. */
  hasNeverHadNode: optional(z.literal(true)),
  /** `storage` was measured for this response. */
  isMeasured: optional(z.literal(true)),
  /** Members to whose IPFS nodes the node of this peer cannot connect. */
  ipfsDisconnected: list(peerId, MAX_ADDRESSES),
  storage: z
    .object({ usedBytes: count, freeBytes: count, reclaimableBytes: optional(count), limit: optional(note) })
    .nullable(),
  // A newer version may allow more than `config.json` does now.
  tags: field.textMap({ maxEntries: 64, maxKeyBytes: 256, maxValueBytes: 256 }),
  /** The URL of the public gateway. The page makes a link of it. */
  gateway: onlyIf(text, (url) => /^https?:\/\//u.test(url)),
  pins: z.object({
    byStatus,
    damaged: optional(count),
    missing: optional(count),
    arrivingBytes: count,
    arrivingTotalBytes: claimedBytes,
  }),
  /** Pins whose content was added on this peer, and that are not pinned yet. */
  addedPins: count,
  /** Bytes that this peer still has to fetch for pins of known size. */
  queuedBytes: count,
  /** Bytes that this peer has read for `VERIFY_COPIES` since its start. */
  checkedBytes: optional(count),
  /** New pins that a member has, and that wait to be fetched. See `WriteThrottle`. */
  backlog: count,
  /** `pins` contains all changes of the pinset up to this revision. 0: not known. */
  revision: count,
  /** The free space on the disk of the log. Null: not known. */
  logFreeBytes: count.nullable(),
  /**
   * The members that this peer hears, and the nodes to which its IPFS node is connected. Empty unless the request has
   * `withConnections`.
   */
  connectedMembers: list(peerId, MAX_ADDRESSES),
  ipfsNeighbours: list(text, MAX_NEIGHBOURS_LISTED),
})
export type PeerResponse = ValueOf<typeof peerResponse>

/** Whether this member can follow its pins. Otherwise, other members replace its copies after a while. */
export function canKeepCopies({ ipfs, trackerError }: PeerResponse): boolean {
  return ipfs !== null && trackerError === undefined
}

/** The report of a member. Only `MemberReports` calls this. */
export const INFO = declareCall('peer.info', infoRequest, peerResponse)

const copy = z.object({ state: text as z.ZodType<Copy['state']>, bytes: claimedBytes, checkedMs: optional(count) })
export const PIN_INFO = z.object({
  status,
  timestampMs: count,
  error: note,
  errorCode: optional(text),
  attemptCount: count,
  progress: optional(z.object({ blocks: count, bytes: count, totalBytes: claimedBytes })),
  // A newer version may have other states.
  copy: onlyIf(copy, ({ state }) => COPY_STATES.includes(state)),
  ipfsPeerId: text,
  ipfsAddresses: addresses,
})
/** A `PinInfo` without the fields that the asking peer knows better. */
export type PinInfoResponse = ValueOf<typeof PIN_INFO>

const copyStatus = PIN_INFO.extend({
  /** The member has verified the whole DAG. Unlike the status `pinned`, this stays while a pin gets new requests. */
  isComplete: optional(z.literal(true)),
  /** The work for the pin is unfinished, but the member may have a complete or damaged copy. Its node may be off. */
  keepsCopy: optional(z.literal(true)),
  /** The member is getting the pin from outside of the cluster. Missing: it has not begun its work for this pin. */
  isAdvancing: optional(z.boolean()),
  /** Only with `withNodePins`: the pin on the IPFS node, whoever has made it. */
  nodePin: optional(z.object({ mode: word(['recursive', 'direct'], 'direct'), isAdoptable: z.boolean() })),
})
export type CopyStatus = ValueOf<typeof copyStatus>
const copyStatuses = batch(copyStatus)

const statusRequest = z.object({
  cids,
  /** The IPFS node need not confirm the copies. So the response does not wait for a frozen node. */
  isRecordEnough: z.boolean(),
  /** This costs a Kubo two requests for each CID that it has not pinned. The call fails if the node fails. */
  withNodePins: z.boolean(),
})
export type StatusRequest = ValueOf<typeof statusRequest>

/** See `askStatus`. */
export const STATUS = declareCall('copy.status', statusRequest, copyStatuses)

const checkRequest = z.object({
  cid,
  /** The same in all requests for one release. A check that has passed for this id counts, however old it becomes. */
  releaseId: count,
  /** How long ago the release was asked for. It is an age, because the clocks of peers may differ. */
  maxAgeMs: count,
  /** Old pins whose blocks need no check, if the member has them. See `findBases`. */
  bases: list(cid, MAX_SHARDS),
})
export type CheckRequest = ValueOf<typeof checkRequest>

/** See `askVerify` and `PinTracker.check`. */
export const VERIFY_COPIES = declareCall('copy.verify', batch(checkRequest), copyStatuses, { timeoutMs: 15_000 })

const statRequest = z.object({
  cids: list(cid, MAX_CIDS_ASKED),
  needs: word(['root', 'provenance', 'completeness', 'size', 'pin'], 'size'),
})
const dagStat: z.ZodType<DagStat> = z.object({
  // An unknown word must prove neither a copy nor its absence.
  has: word(['nothing', 'root', 'all'], 'root'),
  provenance: optional(word(PROVENANCES, 'untraced')),
  estimatedBytes: claimedBytes,
  bytes: optional(count),
})
const statResponse = z.object({
  /** The IPFS node of the member. `usedBytes` changes when it gets more blocks. */
  node: z.object({ id: text, usedBytes: count }),
  dags: list(dagStat, MAX_CIDS_ASKED),
})
export type StatResponse = ValueOf<typeof statResponse>

/** See `askStat`. */
export const STAT = declareCall('dag.stat', statRequest, statResponse)

const overlapGroups = list(z.object({ roots: list(count, MAX_OVERLAP_ROOTS), bytes: count }), 32_768)

/** See `askOverlap`. */
export const OVERLAP = declareCall('dag.overlap', list(cid, MAX_OVERLAP_ROOTS), overlapGroups, UNTIL_DONE)

/**
 * CIDs that the member still has to pin or unpin, in order. A list with fewer than `MAX_UNFINISHED` CIDs is the last
 * one.
 */
export const UNFINISHED = declareCall(
  'tracker.unfinished',
  z.object({ statuses: list(status, PIN_STATUSES.length), after: cid.nullable() }),
  list(cid, MAX_UNFINISHED),
)

const openCopy = z.object({
  cid,
  status,
  /**
   * - `recursive`, `direct`: a complete copy with this mode.
   * - `unknown`: perhaps an upload, a damaged copy, or content at which the member has not looked yet.
   * - `nothing`: no verified copy.
   * - `never-found`: also, nobody ever had the content, as far as the member can tell.
   */
  has: word(['recursive', 'direct', 'unknown', 'nothing', 'never-found'], 'unknown'),
  hadCopy: z.boolean(),
  /** The member has not given up on the other members. Any IPFS node may store all blocks, also without a pin. */
  mayHaveSource: optional(z.boolean()),
  errorCode: optional(text),
})
/** A copy that a member still has to fetch or remove. */
export type OpenCopy = ValueOf<typeof openCopy>

const openCopies = z.object({
  /** The id of the IPFS node. Missing if it does not work. */
  node: optional(text),
  /** The member has a complete copy of each pin that is allocated to it at `minRevision`, unless it lists the pin. */
  isCurrent: z.boolean(),
  copies: list(openCopy, MAX_UNFINISHED),
})
export type OpenCopies = ValueOf<typeof openCopies>

const openCopiesRequest = z.object({
  minRevision: count,
  after: cid.nullable(),
  /** The member first checks that its IPFS node still works, and has not been replaced. */
  checksNode: z.boolean(),
})
export type OpenCopiesRequest = ValueOf<typeof openCopiesRequest>

/** Like `UNFINISHED`, with what the tracker of the member knows of each pin. See `CopySurvey`. */
export const OPEN_COPIES = declareCall('copy.open', openCopiesRequest, openCopies)

/** The last index of the member's log when it last heard from this peer. */
export const LAST_SEEN = declareCall('peer.last-seen', z.object({ peerId }), count)

/**
 * Pins up to this size are measured and fetched many at a time. A larger pin gets an attempt of its own, which shows
 * its progress, and costs little compared with the transfer.
 */
export const SMALL_PIN_BYTES = 4 << 20
