/**
 * Encoding of pins and of the outcomes of operations.
 *
 * Equal pins have equal bytes: metadata is in the order of its keys, and the time of a pin is not part of its content.
 */
import {
  CorruptError,
  type PeerId,
  type Pin,
  PIN_LIMITS,
  PIN_MANY_LIMITS,
  type PinManyOutcome,
  type PinMode,
  type PinOutcome,
  type PinRequest,
  type UnpinOutcome,
} from '@pinset/interface'
import { haveSameOptions } from '@pinset/model'
import { choice, field, type FieldType, type Message, message, type ValueOf } from '@pinset/protocol'

import { cid, cids, index, origins, peerId, replicationFactor, timeMs } from './fields.ts'
import { LOG_LIMITS } from './limits.ts'

type PinContent = Omit<Pin, 'timestampMs'>

const name = field.text({ max: PIN_LIMITS.maxNameBytes })
const pinFields = {
  cid: [1, cid],
  replicationFactorMin: [2, replicationFactor],
  replicationFactorMax: [3, replicationFactor],
  name: [4, name],
  mode: [5, field.word<PinMode>({ recursive: 1, direct: 2 })],
  userAllocations: [6, field.list(peerId, PIN_LIMITS.maxUserAllocations)],
  expireAtMs: [7, field.optional(field.uint())],
  metadata: [
    8,
    field.textMap({
      maxEntries: PIN_LIMITS.maxMetadataEntries,
      maxKeyBytes: PIN_LIMITS.maxMetadataKeyBytes,
      maxValueBytes: PIN_LIMITS.maxMetadataValueBytes,
    }),
  ],
  pinUpdate: [9, field.optional(cid)],
  origins: [10, origins],
  allocations: [11, field.list(peerId, LOG_LIMITS.maxMembers)],
} as const

const pinContent: Message<PinContent> = message('pin', pinFields)
export const { encode: encodePinContent, decode: decodePinContent } = pinContent

const { allocations: _allocations, ...requestFields } = pinFields
/** Encodes the CID and the options of a pin. */
export const encodePinRequest = message('pin', requestFields).encode

const pinRequest = field.converted(message('pin', { ...requestFields, timestampMs: [12, timeMs] }), {
  write: (request: PinRequest) => ({ ...request, timestampMs: request.timestampMs ?? 0 }),
  read: withoutZeroDate,
})

function withoutZeroDate({ timestampMs, ...request }: Required<PinRequest>): PinRequest {
  return timestampMs === 0 ? request : { ...request, timestampMs }
}

const { cid: _cid, name: _name, ...optionFields } = requestFields
const options = message('options', optionFields)
type Options = ValueOf<typeof options>

/** Neighbours with the same options need them only once. */
const listedPins = message(
  'pins',
  {
    options: [1, field.list(options, PIN_MANY_LIMITS.maxPins)],
    cids: [2, field.list(cid, PIN_MANY_LIMITS.maxPins)],
    /** In the order of the CIDs. No names when all are empty. */
    names: [3, field.list(name, PIN_MANY_LIMITS.maxPins)],
    /** All peers that hold any of the pins. */
    allocatedPeers: [4, field.list(peerId, LOG_LIMITS.maxMembers)],
    /** For each CID, a set of bits: bit n is set if `holders[n]` has to hold the pin. Empty when all peers hold all pins. */
    allocations: [5, field.list(field.bytes({ max: LOG_LIMITS.maxMembers / 8 }), PIN_MANY_LIMITS.maxPins)],
    /** How many neighbours have each of the options. */
    runs: [6, field.list(field.uint({ min: 1, max: PIN_MANY_LIMITS.maxPins }), PIN_MANY_LIMITS.maxPins)],
    /** In the order of the CIDs. No dates when all are 0. */
    dates: [7, field.list(timeMs, PIN_MANY_LIMITS.maxPins)],
  },
  {
    check: ({ cids, names, dates, allocations, options, runs }) => {
      if (cids.length === 0) throw new CorruptError('cids: none')
      if (allocations.length !== 0 && allocations.length !== cids.length)
        throw new CorruptError(`allocations: ${allocations.length} for ${cids.length} CIDs`)
      if (names.length !== 0 && names.length !== cids.length)
        throw new CorruptError(`names: ${names.length} for ${cids.length} CIDs`)
      if (dates.length !== 0 && dates.length !== cids.length)
        throw new CorruptError(`dates: ${dates.length} for ${cids.length} CIDs`)
      const count = runs.reduce((sum, run) => sum + run, 0)
      if (runs.length !== options.length || count !== cids.length)
        throw new CorruptError(
          `runs: ${runs.length} for ${options.length} options, and ${count} for ${cids.length} CIDs`,
        )
    },
  },
)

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

export const manyPins: FieldType<readonly Pin[]> = field.converted(listedPins, {
  write: (pins) => {
    const names = pins.every((pin) => pin.name === '') ? [] : pins.map((pin) => pin.name)
    const allocatedPeers = [...new Set(pins.flatMap((pin) => pin.allocations))].sort()
    const allocations = allocatedPeers.length === 0 ? [] : pins.map((pin) => bitsOf(pin.allocations, allocatedPeers))
    const options: Options[] = []
    const runs: number[] = []
    for (const [at, pin] of pins.entries()) {
      const before = pins[at - 1]
      if (before !== undefined && haveSameOptions(before, pin)) runs[runs.length - 1] = (runs.at(-1) ?? 0) + 1
      else {
        options.push(pin)
        runs.push(1)
      }
    }
    const dates = pins.every((pin) => pin.timestampMs === 0) ? [] : pins.map((pin) => pin.timestampMs)
    return { options, cids: pins.map((pin) => pin.cid), names, allocatedPeers, allocations, runs, dates }
  },
  read: ({ options, cids, names, allocatedPeers, allocations, runs, dates }) => {
    const optionsOf = options.flatMap((each, at) => Array.from({ length: runs[at] ?? 0 }, () => each))
    return cids.map((cid, at) => ({
      ...(optionsOf[at] as Options),
      cid,
      name: names[at] ?? '',
      allocations: withBits(allocatedPeers, allocations[at]),
      timestampMs: dates[at] ?? 0,
    }))
  },
})

/** Requests have no allocations: the leader chooses them. */
const manyRequests: FieldType<readonly PinRequest[]> = field.converted(manyPins, {
  write: (pins) => pins.map((pin) => ({ ...pin, allocations: [], timestampMs: pin.timestampMs ?? 0 })),
  read: (pins) => pins.map(({ allocations: _none, ...request }) => withoutZeroDate(request)),
})

/** What a client asks for. */
export const pinsetRequest = choice('request', {
  pin: [1, pinRequest, 'pin'],
  unpin: [2, cid, 'cid'],
  'pin-many': [3, manyRequests, 'pins'],
  'unpin-many': [4, message('unpin-many', { cids: [1, cids] })],
})
export type PinsetRequest = ValueOf<typeof pinsetRequest>

/** The outcome of an operation that may have an idempotency key. */
export type KeyedOutcome = PinOutcome | UnpinOutcome
export type OperationOutcome = KeyedOutcome | PinManyOutcome

/** These numbers are on disk. Never change or reuse one. */
export const outcomeKind = field.word<OperationOutcome['kind']>({
  pinned: 1,
  refused: 2,
  conflict: 3,
  expired: 4,
  unpinned: 5,
  'not-pinned': 6,
  'pinned-many': 7,
})

const wholePin: Message<Pin> = message('pin', { ...pinFields, timestampMs: [12, timeMs] })
const modifiedIndex = field.uint({ min: 1 })

export const outcome: Message<KeyedOutcome> = choice('outcome', {
  pinned: [1, message('pinned', { pin: [1, wholePin], modifiedIndex: [2, modifiedIndex], changed: [3, field.bool] })],
  refused: [2, field.text({ max: 1024 }), 'reason'],
  /** 0: there was no such pin. */
  conflict: [3, index, 'modifiedIndex'],
  expired: [4, message('expired', {})],
  unpinned: [5, wholePin, 'pin'],
  'not-pinned': [6, message('not-pinned', {})],
})
