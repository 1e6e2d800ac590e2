/** Pins, members and entries for tests. */
import {
  DEFAULT_PIN_OPTIONS,
  type Member,
  type PeerId,
  type Pin,
  type StoredInvitation,
  type StoredUser,
  TICKET_BYTES,
  NO_MEMBERS,
} from '@pinset/interface'
import type { Entry, EntryKind } from '@pinset/raft'
import { CID } from 'multiformats/cid'
import { create } from 'multiformats/hashes/digest'
import { hash } from 'node:crypto'

import { encodeMembershipEntry, type MembershipCause } from '../../../replica/src/codec/membership-codec.ts'
import { type LoggedRequest, type Removal, toLoggedRequest } from '../../src/codec/pin-codec.ts'

export const START_MS = 1_700_000_000_000

/** An idempotency key, and the fingerprint of the request that has it. */
export interface KeyedRequest {
  readonly key: Uint8Array
  readonly fingerprint: Uint8Array
}

export function peer(name: string): PeerId {
  return name as PeerId
}

export function cidOf(number: number): CID {
  const hash = new Uint8Array(32)
  new DataView(hash.buffer).setUint32(28, number)
  return CID.createV1(0x70, create(0x12, hash))
}

export function pinOf(number: number, options: Partial<Pin> = {}): Pin {
  return { ...DEFAULT_PIN_OPTIONS, cid: cidOf(number), allocations: [], timestampMs: START_MS, ...options }
}

/** A request as it is in an operation. */
export function loggedOf(number: number, options: Partial<LoggedRequest> = {}): LoggedRequest {
  return { ...toLoggedRequest({ ...DEFAULT_PIN_OPTIONS, cid: cidOf(number), createdMs: START_MS }), ...options }
}

export function member(name: string, options: Partial<Member> = {}): Member {
  return {
    peerId: peer(name),
    storageId: 's1',
    name,
    addresses: [`/ip4/127.0.0.1/tcp/1/p2p/${name}`],
    suffrage: 'voter',
    vote: 'auto',
    mayBeAway: false,
    site: '',
    supportedVersion: 1,
    ...options,
  }
}

export function userOf(name: string, options: Partial<StoredUser> = {}): StoredUser {
  const tokenHash = new Uint8Array(hash('sha256', name, 'buffer'))
  return {
    name,
    tokenHash,
    scope: 'pin',
    owner: name,
    passwordSalt: null,
    createdMs: START_MS,
    expireAtMs: null,
    ...options,
  }
}

/** The ticket of an invitation. */
export function ticketOf(name: string): Uint8Array {
  return new Uint8Array(hash('sha256', name, 'buffer')).slice(0, TICKET_BYTES)
}

/** @returns an invitation for everybody that never ends, unless the options say otherwise. */
export function invitationOf(ticket: Uint8Array, options: Partial<StoredInvitation> = {}): StoredInvitation {
  const ticketHash = new Uint8Array(hash('sha256', ticket, 'buffer'))
  const expireAtMs = Number.MAX_SAFE_INTEGER
  return { name: '', ticketHash, createdMs: 0, expireAtMs, mayBeAway: false, used: null, ...options }
}

export function envelope(
  serial: number,
  options: Partial<Envelope> & {
    readonly origin?: string
    readonly storageId?: string
    readonly startedMs?: number
    readonly lowWater?: number
    readonly idempotency?: KeyedRequest | null
  } = {},
): Envelope {
  const { origin = 'a', storageId = 's1', startedMs = 0, lowWater = 0, idempotency = null, ...rest } = options
  return {
    requestId: { peerId: origin, storageId, startedMs, serial, lowWater },
    idempotencyKey: idempotency?.key ?? null,
    fingerprint: idempotency?.fingerprint ?? new Uint8Array(32),
    timeMs: START_MS,
    ifModifiedIndex: null,
    actor: '',
    ifNameUnchangedSince: null,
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

export function entryOf(index: number, kind: EntryKind, data: Uint8Array = new Uint8Array(0), term = 1): Entry {
  return { term, index, kind, data }
}

export function operationsEntry(index: number, operations: readonly Operation[]): Entry {
  return entryOf(index, 'operations', encodeBatch(operations.map(encodeOperation)))
}

export function membershipEntry(
  index: number,
  members: readonly Member[],
  cause: Partial<MembershipCause> = {},
): Entry {
  const requestId = { peerId: members[0]?.peerId ?? 'a', storageId: 's1', startedMs: 0, serial: 1, lowWater: 0 }
  const data = encodeMembershipEntry({
    version: 1,
    next: { ...NO_MEMBERS, members },
    cause: { op: 'add-peer', requestId, timeMs: START_MS, ...cause },
  })
  return entryOf(index, 'membership', data)
}

export function pinOp(number: number, envelope: Envelope, options: Partial<LoggedRequest> = {}): Operation {
  return { kind: 'pin', version: 1, envelope, pin: loggedOf(number, options) }
}

export function unpinOp(pin: number | CID, envelope: Envelope, selector: Omit<Removal, 'cid'> = {}): Operation {
  const cid = typeof pin === 'number' ? cidOf(pin) : pin
  return { kind: 'unpin', version: 1, envelope, removal: { cid, ...selector } }
}

/** `decoded`, or the name of the error. */
export function verdict(read: () => unknown): string {
  try {
    read()
    return 'decoded'
  } catch (error) {
    return error instanceof Error ? error.name : 'not an error'
  }
}

/** The verdicts that are correct for any bytes. */
export const DECODED_OR_REFUSED = /^(decoded|CorruptError|UpgradeRequiredError)$/

/** A request with an idempotency key. The same `print` means the same request. */
export function idempotency(number: number, timeMs = START_MS, print = 1): KeyedRequest {
  return { key: keyOf(timeMs, number), fingerprint: new Uint8Array(32).fill(print) }
}
