/**
 * The JSON of pins and their content. Names, null values and zero times are those of `api/types.go` in IPFS Cluster.
 * "Addition" means that IPFS Cluster does not have this.
 */
import {
  type AddedEntry,
  COPY_STATES,
  type GlobalPinInfo,
  type IpfsLink,
  type ListedPin,
  type NameSettings,
  type PeerGarbage,
  type PeerId,
  type PeerVerification,
  type Pin,
  type PinInfo,
  type PinProgress,
  type PinRequest,
  type ShardCounts,
} from '@pinset/interface'
import { allocationsOf, cidText, toPlacement } from '@pinset/model'
import * as z from 'zod/mini'

import {
  cid,
  claimedBytes,
  integer,
  peerId,
  peerIds,
  status,
  text,
  textRecord,
  texts,
  time,
  unixTime,
} from './fields.ts'
import { convert, fallback, format, type Json, message, nullIfEmpty, omitEmpty, optional, renamed } from './format.ts'
import { peerIdFromText, timeToText } from './values.ts'

const metadata = nullIfEmpty(textRecord, {})

/** IPFS Cluster lacks this field. A pin without it is public only with `foreign`. */
const visibility = z.optional(z.enum(['private', 'public']))

/** Addition: see `Pin.isForeign`. */
const foreign = ['isForeign', z.optional(z.boolean())] as const

/** Addition: the size of all blocks of a pin. Missing: not known yet. */
const pinBytes = z.optional(integer)

const cids = convert(
  z.array(cid),
  (list): readonly Pin['cid'][] => list,
  (list) => [...list],
)

/** The CID and the options of a pin or a request. */
export const OPTION_FIELDS = {
  replication_factor_min: integer,
  replication_factor_max: integer,
  name: text,
  mode: fallback(z.enum(['recursive', 'direct']), 'recursive'),
  user_allocations: nullIfEmpty(peerIds, []),
  expire_at: ['expireAtMs', time],
  metadata,
  pin_update: z.prefault(z.nullable(cid), null),
  origins: nullIfEmpty(texts, []),
  visibility,
  foreign,
  cid,
} as const

/** The settings of a name in a list. */
export const NAME_SETTINGS: Json<NameSettings> = format(
  renamed({
    visibility: optional(z.enum(['private', 'public'])),
    keep: omitEmpty(integer, 0),
    source: omitEmpty(text, ''),
    replication_factor_min: omitEmpty(integer, 0),
    replication_factor_max: omitEmpty(integer, 0),
  }),
)

/** The fields of a request that IPFS Cluster does not have. */
export const REQUEST_FIELDS = {
  owner: optional(text),
  version: optional(integer),
  name_settings: ['nameSettings', optional(NAME_SETTINGS.schema)],
  partial: ['isPartial', optional(z.boolean())],
  successor: optional(text),
  caused_by_keep: ['causedByKeep', optional(integer.check(z.positive()))],
} as const

/** A request in a list of pins. It may have no date. */
export const PIN_REQUEST: Json<ListedPin> = {
  ...format(renamed({ ...OPTION_FIELDS, ...REQUEST_FIELDS, timestamp: ['createdMs', optional(unixTime)] })),
  write(request) {
    const { owner, version, nameSettings, isPartial: partial, successor } = request
    return Object.assign(requestToJson(request, request.createdMs), {
      owner,
      version,
      name_settings: nameSettings && NAME_SETTINGS.write(nameSettings),
      partial,
      successor,
      caused_by_keep: request.causedByKeep,
    })
  },
}

const PIN_SCHEMA = convert(
  renamed(
    {
      ...OPTION_FIELDS,
      allocations: peerIds,
      timestamp: ['timestampMs', unixTime],
      bytes: pinBytes,
      /** Addition: only for a sharded pin, whose `allocations` are empty. */
      shards: z.optional(cids),
      max_depth: fallback(integer, -1),
    },
    { shard_size: 0, type: 'pin', reference: null },
  ),
  ({ maxDepth, allocations, shards, ...pin }): Pin => ({
    ...pin,
    mode: maxDepth === 0 ? 'direct' : pin.mode,
    placement: toPlacement({ allocations, shards }),
  }),
  ({ placement, ...pin }) => ({
    ...pin,
    allocations: allocationsOf({ placement }),
    ...(placement.kind === 'shards' && { shards: placement.shards }),
    maxDepth: pin.mode === 'direct' ? 0 : -1,
  }),
)

/**
 * A pin of the pinset. IPFS Cluster has the mode twice: `max_depth` is 0 for a direct pin, and -1 for a recursive pin.
 */
export const PIN: Json<Pin> = {
  ...format(PIN_SCHEMA, 'Pin'),
  write(pin) {
    const json = requestToJson(pin, pin.timestampMs)
    json['allocations'] = allocationsOf(pin)
    json['bytes'] = pin.bytes
    if (pin.placement.kind === 'shards') json['shards'] = pin.placement.shards.map(cidText)
    json['shard_size'] = 0
    json['type'] = 'pin'
    json['reference'] = null
    json['max_depth'] = pin.mode === 'direct' ? 0 : -1
    return json
  },
  stringify: (pin) =>
    `{"replication_factor_min":${pin.replicationFactorMin},"replication_factor_max":${pin.replicationFactorMax}` +
    `,"name":${JSON.stringify(pin.name)},"mode":"${pin.mode}","user_allocations":${stringifyList(pin.userAllocations)}` +
    `,"expire_at":"${timeToText(pin.expireAtMs)}"` +
    `,"metadata":${Object.keys(pin.metadata).length === 0 ? 'null' : JSON.stringify(pin.metadata)}` +
    `,"pin_update":${pin.pinUpdate === null ? 'null' : `"${cidText(pin.pinUpdate)}"`},"origins":${stringifyList(pin.origins)}` +
    (pin.visibility === undefined ? '' : `,"visibility":"${pin.visibility}"`) +
    (pin.isForeign === undefined ? '' : `,"foreign":${pin.isForeign}`) +
    `,"cid":"${cidText(pin.cid)}","timestamp":"${timeToText(pin.timestampMs)}"` +
    `,"allocations":${stringifyList(allocationsOf(pin), '[]')}${pin.bytes === undefined ? '' : `,"bytes":${pin.bytes}`}` +
    (pin.placement.kind !== 'shards' ? '' : `,"shards":${JSON.stringify(pin.placement.shards.map(cidText))}`) +
    `,"shard_size":0,"type":"pin","reference":null,"max_depth":${pin.mode === 'direct' ? 0 : -1}}`,
}

function stringifyList(list: readonly string[], ifEmpty = 'null'): string {
  return list.length === 0 ? ifEmpty : JSON.stringify(list)
}

/** Exports write millions of pins, and `z.encode` needs four times as long. A test compares the results of both. */
function requestToJson(pin: PinRequest & Pick<Pin, 'isForeign'>, timeMs: number | undefined): Record<string, unknown> {
  return {
    replication_factor_min: pin.replicationFactorMin,
    replication_factor_max: pin.replicationFactorMax,
    name: pin.name,
    mode: pin.mode,
    user_allocations: pin.userAllocations.length === 0 ? null : pin.userAllocations,
    expire_at: timeToText(pin.expireAtMs),
    metadata: Object.keys(pin.metadata).length === 0 ? null : pin.metadata,
    pin_update: pin.pinUpdate === null ? null : cidText(pin.pinUpdate),
    origins: pin.origins.length === 0 ? null : pin.origins,
    visibility: pin.visibility,
    foreign: pin.isForeign,
    cid: cidText(pin.cid),
    timestamp: timeMs === undefined ? undefined : timeToText(timeMs),
  }
}

/** How much of a pin has arrived. */
export const PROGRESS: Json<PinProgress> = message('Progress', {
  blocks: integer,
  bytes: integer,
  total_bytes: optional(claimedBytes),
})

/** A list of peers is an object with their ids as names. */
function byPeer<Value extends object>(
  schema: z.ZodMiniType<Value>,
): z.ZodMiniType<readonly (Value & { readonly peerId: PeerId })[]> {
  return convert(
    z.record(text, schema),
    (peers) => Object.entries(peers).map(([id, peer]) => ({ ...peer, peerId: peerIdFromText(id) })),
    (peers) => Object.fromEntries(peers.map((peer) => [peer.peerId, peer])),
  )
}

const COPY = renamed({
  state: fallback(z.enum(COPY_STATES), 'fetching'),
  size: ['bytes', optional(integer)],
  checked: ['checkedMs', optional(unixTime)],
})

const STATUS_ON_PEER = renamed({
  peername: ['peerName', text],
  ipfs_peer_id: omitEmpty(text, ''),
  ipfs_peer_addresses: ['ipfsAddresses', omitEmpty(texts, [])],
  status,
  timestamp: ['timestampMs', unixTime],
  error: text,
  /** Addition: the kind of `error`. A newer peer may have other codes. */
  error_code: optional(text),
  /** Addition: see `PinInfo.diagnosis`. */
  diagnosis: optional(z.object({ code: text, fact: text })),
  attempt_count: z.prefault(integer, 0),
  priority_pin: z.prefault(z.boolean(), false),
  /** Addition: only while content is being fetched. */
  progress: optional(PROGRESS.schema),
  /** Addition: whether the content is on the peer. */
  copy: optional(COPY),
})

const AWAY_PEERS = format<NonNullable<GlobalPinInfo['away']>>(byPeer(renamed({ peername: ['peerName', text] })))

const SHARD_COUNTS: Json<ShardCounts> = message('Shards', {
  total: integer,
  complete: integer,
  missing: cids,
  missing_bytes: claimedBytes,
  missing_paths: optional(texts),
  holders: byPeer(renamed({ total: integer, bytes: claimedBytes, complete: integer, arrived_bytes: claimedBytes })),
})

const PIN_STATUS_SCHEMA = renamed({
  cid,
  name: text,
  allocations: peerIds,
  origins: texts,
  visibility,
  foreign,
  bytes: pinBytes,
  created: ['createdMs', unixTime],
  metadata,
  peer_map: ['peers', byPeer(STATUS_ON_PEER)],
  /** Addition: the peers that may be away, and do not respond. */
  away: optional(AWAY_PEERS.schema),
  /** Addition: only for a sharded pin. Then the peers above are those of its weakest shard. */
  shards: optional(SHARD_COUNTS.schema),
  /** Addition: the content has no known source, and the responding peer does not search the IPFS network. */
  needs_routing: optional(z.boolean()),
})

/** The status of a pin on each peer. Like a pin, it is written without its schema, and a test compares the results. */
export const PIN_STATUS: Json<Omit<GlobalPinInfo, 'revision'>> = {
  ...format(PIN_STATUS_SCHEMA, 'PinStatus'),
  write: (info) => ({
    cid: cidText(info.cid),
    name: info.name,
    allocations: info.allocations,
    origins: info.origins,
    visibility: info.visibility,
    foreign: info.isForeign,
    bytes: info.bytes,
    created: timeToText(info.createdMs),
    metadata: Object.keys(info.metadata).length === 0 ? null : info.metadata,
    peer_map: Object.fromEntries(info.peers.map((peer) => [peer.peerId, statusToJson(peer)])),
    away: info.away && AWAY_PEERS.write(info.away),
    shards: info.shards && SHARD_COUNTS.write(info.shards),
    needs_routing: info.needsRouting,
  }),
}

function statusToJson(info: PinInfo): unknown {
  const { copy, progress } = info
  return {
    peername: info.peerName,
    ipfs_peer_id: info.ipfsPeerId || undefined,
    ipfs_peer_addresses: info.ipfsAddresses.length === 0 ? undefined : info.ipfsAddresses,
    status: info.status,
    timestamp: timeToText(info.timestampMs),
    error: info.error,
    error_code: info.errorCode,
    diagnosis: info.diagnosis,
    attempt_count: info.attemptCount,
    priority_pin: info.priorityPin,
    progress: progress && PROGRESS.write(progress),
    copy: copy && {
      state: copy.state,
      size: copy.bytes,
      checked: copy.checkedMs === undefined ? undefined : timeToText(copy.checkedMs),
    },
  }
}

/** A file or directory that `POST /add` has imported. */
export interface AddedRoot extends AddedEntry {
  readonly allocations: readonly PeerId[]
  /** The id of the request that keeps this content. Undefined: the entry has no request of its own. */
  readonly requestId?: string
  /** The number of this request among the versions of its name. */
  readonly version?: number
  /** True: the newest version of the name had this content already, so no version was added. */
  readonly isUnchanged?: boolean
  /** True: the CID was pinned before, so peers may still report an older error. */
  readonly wasPinned?: boolean
  /** True: each of the allocated peers keeps only parts of the content. */
  readonly isSharded?: boolean
}

/** A file or directory that was added. */
export const ADDED: Json<AddedRoot> = message('Added', {
  name: ['path', text],
  cid,
  bytes: ['contentBytes', omitEmpty(integer, 0)],
  size: ['dagBytes', omitEmpty(integer, 0)],
  allocations: omitEmpty(peerIds, []),
  /** Addition. */
  request_id: optional(text),
  version: optional(integer),
  unchanged: ['isUnchanged', optional(z.boolean())],
  was_pinned: optional(z.boolean()),
  sharded: ['isSharded', optional(z.boolean())],
  dropped_blocks: optional(integer),
  unchecked_blocks: optional(integer),
})

const DELETED_KEY = convert(
  z.object({ key: cid }),
  ({ key }) => key,
  (key) => ({ key }),
)

const GARBAGE_OF_PEER = renamed({
  peer: ['peerId', peerId],
  peername: ['peerName', text],
  keys: ['cids', z.array(DELETED_KEY)],
  error: text,
  /** Addition: `keys` lists only some of the deleted blocks. */
  blocks: z.prefault(integer, 0),
  /** Addition. Null: not known. */
  freed_bytes: z.prefault(z.nullable(integer), null),
})

/** What each IPFS node has deleted. */
export const GARBAGE = format<readonly PeerGarbage[]>(
  convert(
    z.object({ peer_map: byPeer<PeerGarbage>(GARBAGE_OF_PEER) }),
    (json) => json.peer_map,
    (peers) => ({ peer_map: peers }),
  ),
  'Garbage',
)

/** Addition: the damaged blocks that each peer has found. */
export const VERIFICATION = format<readonly PeerVerification[]>(
  byPeer(
    renamed({
      peer: ['peerId', peerId],
      peername: ['peerName', text],
      blocks: integer,
      repaired: integer,
      lost: z.array(cid),
      missing: integer,
      error: text,
    }),
  ),
  'Verification',
)

/** Addition: an entry of a directory. */
export const DIRECTORY_ENTRY: Json<IpfsLink> = message('DirectoryEntry', {
  name: text,
  cid,
  type: ['kind', fallback(z.enum(['file', 'directory', 'symlink', 'unknown']), 'unknown')],
  size: ['contentBytes', integer],
})
