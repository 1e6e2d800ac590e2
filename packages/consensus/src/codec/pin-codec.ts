/**
 * Encoding of pin requests and of the outcomes of operations. Equal requests have equal bytes: metadata is in the order
 * of its keys.
 */
import {
  ADMIN_OWNER,
  type ChangeOutcome,
  DEFAULT_PIN_OPTIONS,
  InvalidRequestError,
  type PeerId,
  type Pin,
  PIN_LIMITS,
  PIN_MANY_LIMITS,
  type PinManyOutcome,
  type PinOutcome,
  type PinRequest,
  type PinRequestId,
  REQUEST_LIMITS,
  type Shard,
  type StoredRequest,
  UNDATED,
  UNNUMBERED,
  type UnpinOutcome,
  USER_LIMITS,
} from '@pinset/interface'
import { allocationsOf, cidOfRequestId, haveSameOptions, shardsOf, sumBy, toPlacement } from '@pinset/model'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import { LOG_LIMITS, logField } from '@pinset/replica/internal'
import type { CID } from 'multiformats/cid'
import * as z from 'zod'

import {
  cids,
  optional,
  optionalVisibility,
  origins,
  owner,
  pinDefaults,
  pinRequestId,
  quotaChange,
  replicationFactor,
} from './fields.ts'
import { storedRefusal } from './refusals.ts'

/**
 * A request in a command. With `createdMs` 0, the machine chooses the time. Until the leader has chosen the
 * allocations, they are the holders.
 */
export interface LoggedRequest extends Omit<StoredRequest, 'bytes' | 'isForeign' | 'uniqueOffsetMs'> {
  readonly allocations: readonly PeerId[]
  readonly bytes?: number | undefined
}

/** Gives the missing fields their default values, and leaves out unknown fields. */
export function toLoggedRequest(request: PinRequest): LoggedRequest {
  const { owner = ADMIN_OWNER, createdMs = UNDATED, version = UNNUMBERED, isPartial = false } = request
  const { cid, name, mode, replicationFactorMin, replicationFactorMax, userAllocations, expireAtMs } = request
  const { metadata, pinUpdate, origins, visibility, successor, causedByKeep, bytes, holders = [] } = request
  // oxfmt-ignore
  return {
    cid, name, mode, replicationFactorMin, replicationFactorMax, userAllocations, expireAtMs, metadata, pinUpdate, origins,
    visibility, owner, createdMs, version, isPartial, successor, causedByKeep, bytes, allocations: holders,
  }
}

/** A command lists its shards like the pins of a list, which is compact. Their options have no meaning. */
export function shardToRequest(shard: Shard): LoggedRequest {
  return toLoggedRequest({ ...DEFAULT_PIN_OPTIONS, ...shard })
}

const { cid, peerId } = field
const { index, timeMs } = logField

const PROVENANCES = [undefined, 'foreign', 'uploaded'] as const
const provenance = field.mapped(field.int({ max: PROVENANCES.length - 1 }), {
  decode: (number) => PROVENANCES[number],
  encode: (value: (typeof PROVENANCES)[number]) => PROVENANCES.indexOf(value),
})

const name = field.text({ max: PIN_LIMITS.maxNameBytes })
const options = z.object({
  replicationFactorMin: replicationFactor,
  replicationFactorMax: replicationFactor,
  mode: field.word(pb.PinMode),
  userAllocations: field.list(peerId, PIN_LIMITS.maxUserAllocations),
  expireAtMs: timeMs.nullable(),
  metadata: field.textMap({
    maxEntries: PIN_LIMITS.maxMetadataEntries,
    maxKeyBytes: PIN_LIMITS.maxMetadataKeyBytes,
    maxValueBytes: PIN_LIMITS.maxMetadataValueBytes,
  }),
  pinUpdate: cid.nullable(),
  origins,
  visibility: optionalVisibility,
})
const requestOptions = options.extend({
  owner,
  isPartial: z.boolean(),
  successor: optional(pinRequestId),
  causedByKeep: optional(field.int()),
})
type Options = ValueOf<typeof requestOptions>

export const allocations = field.list(peerId, LOG_LIMITS.maxMembers)
export const size = optional(field.int({ max: 2 ** 48 }))
const isForeign = optional(z.boolean())
const namedRequest = requestOptions.extend({ name, createdMs: timeMs, version: field.int() })
/** A request without its CID, as in the row of its pin. */
export const rowRequest = namedRequest.extend({ isForeign, uniqueOffsetMs: optional(field.int({ min: 1 })) })
const loggedRequest = namedRequest.extend({ cid, allocations, bytes: size })
const listedPin = options.extend({ cid, name, allocations, shards: cids, timestampMs: timeMs, bytes: size, isForeign })
const wholePin = field.mapped(listedPin, {
  encode: ({ placement, ...pin }: Pin) => ({
    ...pin,
    allocations: allocationsOf({ placement }),
    shards: shardsOf({ placement }) ?? [],
  }),
  decode: ({ allocations: peers, shards, ...pin }): Pin => ({
    ...pin,
    placement: toPlacement({ allocations: peers, shards: shards.length === 0 ? undefined : shards }),
  }),
})

export const { encode: encodeRequest } = createCodec('pin', pb.Pin, rowRequest)

/** A request outside of its row, with the size of its content if that is known. */
export type SizedRequest = Omit<StoredRequest, 'bytes'> & Pick<PinRequest, 'bytes'>
export const sizedRequestCodec = createCodec('sized request', pb.Pin, rowRequest.extend({ cid, bytes: size }))

const { maxPins } = PIN_MANY_LIMITS
const pinList = z
  .object({
    options: field.list(requestOptions, maxPins),
    cids,
    names: field.list(name, maxPins),
    allocatedPeers: allocations,
    allocations: field.list(field.bytes({ max: LOG_LIMITS.maxMembers / 8 }), maxPins),
    runs: field.list(field.int({ min: 1, max: maxPins }), maxPins),
    dates: field.list(timeMs, maxPins),
    sizes: field.list(field.int({ max: 2 ** 48 + 1 }), maxPins),
    versions: field.list(field.int(), maxPins),
  })
  .check((context) => {
    const { cids, options, runs } = context.value
    if (cids.length === 0) field.refuse(context, 'none', 'cids')
    for (const column of ['allocations', 'names', 'dates', 'sizes', 'versions'] as const) {
      const { length } = context.value[column]
      if (length !== 0 && length !== cids.length) field.refuse(context, `${length} for ${cids.length} CIDs`, column)
    }
    const count = sumBy(runs, (run) => run)
    if (runs.length !== options.length || count !== cids.length) {
      field.refuse(
        context,
        `${runs.length} for ${options.length} options, and ${count} for ${cids.length} CIDs`,
        'runs',
      )
    }
  })

function bitsOf(allocations: readonly PeerId[], allocatedPeers: readonly PeerId[]): Uint8Array {
  const bits = new Uint8Array(Math.ceil(allocatedPeers.length / 8))
  for (const peer of allocations) {
    const at = allocatedPeers.indexOf(peer)
    bits[at >>> 3] = (bits[at >>> 3] ?? 0) | (1 << (at & 7))
  }
  return bits
}

function withBits(allocatedPeers: readonly PeerId[], bits: Uint8Array | undefined): readonly PeerId[] {
  return bits === undefined ? [] : allocatedPeers.filter((_, at) => (((bits[at >>> 3] ?? 0) >>> (at & 7)) & 1) === 1)
}

function haveSameRequestOptions(a: LoggedRequest, b: LoggedRequest): boolean {
  const fields = ['owner', 'isPartial', 'successor', 'causedByKeep'] as const
  return haveSameOptions(a, b) && fields.every((each) => a[each] === b[each])
}

/** A column is left out if all its values are 0 or empty. */
function column<Value>(values: readonly Value[]): readonly Value[] {
  return values.some(Boolean) ? values : []
}

export const manyPins = field.mapped(pinList, {
  encode: (pins: readonly LoggedRequest[]) => {
    const allocatedPeers = [...new Set(pins.flatMap((pin) => pin.allocations))].sort()
    const options: Options[] = []
    const runs: number[] = []
    for (const [at, pin] of pins.entries()) {
      const before = pins[at - 1]
      if (before !== undefined && haveSameRequestOptions(before, pin)) {
        runs[runs.length - 1] = (runs.at(-1) ?? 0) + 1
      } else {
        options.push(pin)
        runs.push(1)
      }
    }
    return {
      options,
      runs,
      cids: pins.map((pin) => pin.cid),
      names: column(pins.map((pin) => pin.name)),
      allocatedPeers,
      allocations: allocatedPeers.length === 0 ? [] : pins.map((pin) => bitsOf(pin.allocations, allocatedPeers)),
      dates: column(pins.map((pin) => pin.createdMs)),
      sizes: column(pins.map(({ bytes = -1 }) => bytes + 1)),
      versions: column(pins.map((pin) => pin.version)),
    }
  },
  decode: ({ options, cids, names, allocatedPeers, allocations, runs, dates, sizes, versions }) => {
    const optionsOf = options.flatMap((each, at) => Array.from({ length: runs[at] ?? 0 }, () => each))
    return cids.map((cid, at) => ({
      ...(optionsOf[at] as Options),
      cid,
      name: names[at] ?? '',
      allocations: withBits(allocatedPeers, allocations[at]),
      createdMs: dates[at] ?? 0,
      version: versions[at] ?? 0,
      bytes: sizes[at] ? sizes[at] - 1 : undefined,
    }))
  },
})

const removal = z.object({
  cid,
  owner: optional(owner),
  requestId: optional(pinRequestId),
  ifRequestExists: optional(pinRequestId),
})
/** Selects requests for one CID. See `UnpinWriteOptions`. */
export type Removal = ValueOf<typeof removal>
const removals = field.list(removal, maxPins)

/** @throws {InvalidRequestError} when the text is no request id. */
export function toRemoval(removed: CID | PinRequestId, { owner }: Pick<Removal, 'owner'>): Removal {
  if (typeof removed !== 'string') return { cid: removed, owner }
  const cid = cidOfRequestId(removed)
  if (cid === null) throw new InvalidRequestError(`${JSON.stringify(removed.slice(0, 80))} is not the id of a request`)
  return { cid, owner, requestId: removed }
}

const update = z.object({
  cid,
  bytes: size,
  allocations,
  provenance: provenance.optional(),
  ifMode: optional(field.word(pb.PinMode)),
})
export type LoggedUpdate = ValueOf<typeof update>
const updates = field.list(update, maxPins)

export const nameSettings = z.object({
  visibility: optionalVisibility,
  keep: field.int(),
  source: field.text({ max: REQUEST_LIMITS.maxSourceBytes }),
  replicationFactorMin: replicationFactor,
  replicationFactorMax: replicationFactor,
  renamedFrom: optional(name),
})
export const nameUpdate = z.object({ owner, name, settings: optional(nameSettings), versions: field.int() })

const reference = z.object({ table: field.text({ max: 32 }), key: field.text({ max: 1024 }) })
const to = field.text({ min: 1, max: PIN_LIMITS.maxNameBytes })
const rename = z.object({ owner, name, to, cids, references: field.list(reference, 10_000) })
export type Rename = ValueOf<typeof rename>

/** What a client asks for. */
export const pinsetRequest = field.oneof({
  defaults: ['defaults', pinDefaults],
  pin: ['pin', loggedRequest],
  unpin: ['removal', removal],
  'pin-many': ['pins', manyPins],
  'unpin-many': z.object({ removals }),
  'update-many': z.object({ updates }),
  rename,
  'set-quota': z.object({ owner: field.text({ min: 1, max: USER_LIMITS.maxNameBytes }), quota: quotaChange }),
  extension: z.object({ name: field.id(/^[a-z\d-]{1,32}$/), bytes: field.bytes() }),
})
export const encodePinsetRequest = createCodec('request', pb.PinsetRequest, pinsetRequest).encode
export type PinsetRequest = ValueOf<typeof pinsetRequest>
export type ExtensionRequest = Extract<PinsetRequest, { readonly kind: 'extension' }>

/** The outcome of an operation that may have an idempotency key. */
export type KeyedOutcome = PinOutcome | UnpinOutcome
export type OperationOutcome = KeyedOutcome | PinManyOutcome | ChangeOutcome

export const outcome = field.oneof({
  pinned: z.object({
    pin: wholePin,
    request: rowRequest.extend({ cid }),
    modifiedIndex: field.int({ min: 1 }),
    changed: z.boolean(),
  }),
  refused: storedRefusal,
  conflict: ['modifiedIndex', index],
  expired: field.empty,
  unpinned: ['pin', wholePin],
  'not-pinned': field.empty,
})
