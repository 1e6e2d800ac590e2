/**
 * Encoding of pins and of the outcomes of operations.
 *
 * Equal pins have equal bytes: metadata is in the order of its keys, and the time of a pin is not part of its content.
 */
import {
  type PeerId,
  type Pin,
  PIN_LIMITS,
  PIN_MANY_LIMITS,
  type PinManyOutcome,
  type PinOutcome,
  type PinRequest,
  type UnpinOutcome,
} from '@pinset/interface'
import { haveSameOptions } from '@pinset/model'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

import { cid, cids, index, optionalVisibility, origins, peerId, replicationFactor, timeMs } from './fields.ts'
import { LOG_LIMITS } from './limits.ts'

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
type Options = ValueOf<typeof options>

const request = options.extend({ cid, name })
const content = request.extend({ allocations: field.list(peerId, LOG_LIMITS.maxMembers) })
const wholePin = content.extend({ timestampMs: timeMs })

/** A pin without its date. */
export const { encode: encodePinContent, decode: decodePinContent } = createCodec('pin', pb.Pin, content)
/** Encodes the CID and the options of a pin. */
export const encodePinRequest = createCodec('pin', pb.Pin, request).encode

const pinRequest = field.mapped(request.extend({ timestampMs: timeMs }), {
  encode: (request: PinRequest) => ({ ...request, timestampMs: request.timestampMs ?? 0 }),
  decode: withoutZeroDate,
})

function withoutZeroDate({ timestampMs, ...request }: PinRequest & { readonly timestampMs: number }): PinRequest {
  return timestampMs === 0 ? request : { ...request, timestampMs }
}

const { maxPins } = PIN_MANY_LIMITS
const pinList = z
  .object({
    options: field.list(options, maxPins),
    cids,
    names: field.list(name, maxPins),
    allocatedPeers: field.list(peerId, LOG_LIMITS.maxMembers),
    allocations: field.list(field.bytes({ max: LOG_LIMITS.maxMembers / 8 }), maxPins),
    runs: field.list(field.int({ min: 1, max: maxPins }), maxPins),
    dates: field.list(timeMs, maxPins),
  })
  .check((context) => {
    const { cids, options, runs } = context.value
    if (cids.length === 0) field.refuse(context, 'none', 'cids')
    for (const column of ['allocations', 'names', 'dates'] as const) {
      const { length } = context.value[column]
      if (length !== 0 && length !== cids.length) field.refuse(context, `${length} for ${cids.length} CIDs`, column)
    }
    const count = runs.reduce((sum, run) => sum + run, 0)
    if (runs.length !== options.length || count !== cids.length)
      field.refuse(
        context,
        `${runs.length} for ${options.length} options, and ${count} for ${cids.length} CIDs`,
        'runs',
      )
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

export const manyPins = field.mapped(pinList, {
  encode: (pins: readonly Pin[]) => {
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
  decode: ({ options, cids, names, allocatedPeers, allocations, runs, dates }) => {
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
const manyRequests = field.mapped(manyPins, {
  encode: (pins: readonly PinRequest[]) =>
    pins.map((pin) => ({ ...pin, allocations: [], timestampMs: pin.timestampMs ?? 0 })),
  decode: (pins) => pins.map(({ allocations: _none, ...request }) => withoutZeroDate(request)),
})

/** What a client asks for. */
export const pinsetRequest = field.oneof({
  pin: ['pin', pinRequest],
  unpin: ['cid', cid],
  'pin-many': ['pins', manyRequests],
  'unpin-many': z.object({ cids }),
})
export const encodePinsetRequest = createCodec('request', pb.PinsetRequest, pinsetRequest).encode
export type PinsetRequest = ValueOf<typeof pinsetRequest>

/** The outcome of an operation that may have an idempotency key. */
export type KeyedOutcome = PinOutcome | UnpinOutcome
export type OperationOutcome = KeyedOutcome | PinManyOutcome

export const outcome = field.oneof({
  pinned: z.object({ pin: wholePin, modifiedIndex: field.int({ min: 1 }), changed: z.boolean() }),
  refused: ['reason', field.text({ max: 1024 })],
  conflict: ['modifiedIndex', index],
  expired: field.empty,
  unpinned: ['pin', wholePin],
  'not-pinned': field.empty,
})
