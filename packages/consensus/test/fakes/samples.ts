/** Pins, users and commands for tests. */
import { DEFAULT_PIN_OPTIONS, type PeerId, type Pin } from '@pinset/interface'
import { toPlacement } from '@pinset/model'
import type { Entry } from '@pinset/raft'
import { CID } from 'multiformats/cid'
import { create } from 'multiformats/hashes/digest'

import type { RequestId } from '../../../replica/src/codec/fields.ts'
import { commandsEntry, START_MS } from '../../../replica/test/support/samples.ts'
import { commandCodec, type PinsetCommand } from '../../src/codec/command-codec.ts'
import { type LoggedRequest, type PinsetRequest, type Removal, toLoggedRequest } from '../../src/codec/pin-codec.ts'

export * from '../../../replica/test/support/samples.ts'

/** Everything about a command except its request. */
export interface Envelope extends Omit<PinsetCommand, 'request'> {
  readonly requestId: RequestId
  readonly timeMs: number
}

/** A command, with its id and its time. */
export interface Operation extends Envelope {
  readonly request: PinsetRequest
}

/** An idempotency key, and the fingerprint of the request that has it. */
export interface KeyedRequest {
  readonly key: Uint8Array
  readonly fingerprint: Uint8Array
  readonly retriesOnConflict: boolean
}

export function cidOf(number: number): CID {
  const hash = new Uint8Array(32)
  new DataView(hash.buffer).setUint32(28, number)
  return CID.createV1(0x70, create(0x12, hash))
}

export function pinOf(
  number: number,
  { allocations = [], ...options }: Partial<Pin> & { readonly allocations?: readonly PeerId[] } = {},
): Pin {
  return {
    ...DEFAULT_PIN_OPTIONS,
    cid: cidOf(number),
    placement: toPlacement({ allocations }),
    timestampMs: START_MS,
    ...options,
  }
}

/** A request as it is in an operation. */
export function loggedOf(number: number, options: Partial<LoggedRequest> = {}): LoggedRequest {
  return { ...toLoggedRequest({ ...DEFAULT_PIN_OPTIONS, cid: cidOf(number), createdMs: START_MS }), ...options }
}

export function envelope(
  serial: number,
  options: Partial<Envelope> & {
    readonly origin?: string
    readonly storageId?: string
    readonly startedMs?: number
    readonly lowWater?: number
  } = {},
): Envelope {
  const { origin = 'a', storageId = 's1', startedMs = 0, lowWater = 0, ...rest } = options
  return {
    requestId: { peerId: origin, storageId, startedMs, serial, lowWater },
    idempotency: null,
    timeMs: START_MS,
    ifModifiedIndex: null,
    actor: '',
    ifNameUnchangedSince: null,
    names: [],
    isNew: false,
    isUpload: false,
    ...rest,
  }
}

/** UUIDv7 with this time and number. */
export function keyOf(timeMs: number, number: number): Uint8Array {
  const key = new Uint8Array(16)
  const view = new DataView(key.buffer)
  view.setUint32(0, Math.floor(timeMs / 0x1_0000))
  view.setUint16(4, timeMs % 0x1_0000)
  view.setUint8(6, 0x70)
  view.setUint32(8, (0x8000_0000 | number) >>> 0)
  return key
}

/** The entry has the time of its last operation. */
export function operationsEntry(index: number, operations: readonly Operation[]): Entry {
  const commands = operations.map((each) => [each.requestId, commandCodec.encode(each)] as const)
  return commandsEntry(index, commands, { timeMs: operations.at(-1)?.timeMs ?? START_MS })
}

export function pinOp(number: number, envelope: Envelope, options: Partial<LoggedRequest> = {}): Operation {
  return { ...envelope, request: { kind: 'pin', pin: loggedOf(number, options) } }
}

export function unpinOp(pin: number | CID, envelope: Envelope, selector: Omit<Removal, 'cid'> = {}): Operation {
  const cid = typeof pin === 'number' ? cidOf(pin) : pin
  return { ...envelope, request: { kind: 'unpin', removal: { cid, ...selector } } }
}

/** A request with an idempotency key. The same `print` means the same request. */
export function idempotency(number: number, timeMs = START_MS, print = 1): KeyedRequest {
  return { key: keyOf(timeMs, number), fingerprint: new Uint8Array(32).fill(print), retriesOnConflict: false }
}
