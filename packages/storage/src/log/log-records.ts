/**
 * Keys and values in the database of the log, `consensus/log`.
 *
 * | key          | value                                                                            |
 * | ------------ | -------------------------------------------------------------------------------- |
 * | 00           | format                                                                           |
 * | 01           | head: term, vote, last index and more; every batch writes it                     |
 * | 02           | base of the log                                                                  |
 * | 03           | identity                                                                         |
 * | 10 index (8) | entry: term (8), kind (1), batch seq (8), checksum of the entry before (4), data |
 *
 * Each value begins with its checksum. Each entry also contains the checksum of the entry before it, and the head
 * contains the checksum of the last entry. So a lost batch is found even if no index is missing.
 */
import { type DatabaseIdentity } from '@pinset/interface'
import { createCodec, field, pb } from '@pinset/protocol'
import type { Entry, EntryKind, HardState, Index, LogBase, Term } from '@pinset/raft'
import * as z from 'zod'

import { EMPTY, readUint32, readUint64, writeUint32, writeUint64 } from '../record/bytes.ts'
import { decodePayload } from '../record/record.ts'
import { CHECKSUM_BYTES, addChecksum, newRecord, toRecord, checksumOf, payloadOf } from '../record/record.ts'

export const HEAD_KEY = Uint8Array.of(0x01)
export const BASE_KEY = Uint8Array.of(0x02)
export const IDENTITY_KEY = Uint8Array.of(0x03)
const ENTRY_PREFIX = 0x10

export const ENTRY_RANGE = Object.freeze({ gte: Uint8Array.of(ENTRY_PREFIX), lt: Uint8Array.of(ENTRY_PREFIX + 1) })

export function entryKey(index: Index): Uint8Array {
  const key = new Uint8Array(9)
  key[0] = ENTRY_PREFIX
  writeUint64(key, 1, index)
  return key
}

export function indexOfEntryKey(key: Uint8Array): Index | null {
  if (key.length !== 9) return null
  const index = readUint64(key, 1)
  return Number.isSafeInteger(index) && index > 0 ? index : null
}

// ---- entries ----

/** The position of each kind is on disk. Never change it. */
const KINDS: readonly (EntryKind | undefined)[] = [undefined, 'noop', 'operations', 'membership']

// Where the fields of an entry begin.
const TERM_AT = CHECKSUM_BYTES
const KIND_AT = TERM_AT + 8
const SEQ_AT = KIND_AT + 1
const PREVIOUS_CHECKSUM_AT = SEQ_AT + 8
/** Bytes before the data. */
const HEADER_BYTES = PREVIOUS_CHECKSUM_AT + 4

export interface EntryRecord {
  readonly entry: Entry
  /** Number of the batch that wrote it. */
  readonly seq: number
  readonly previousChecksum: number
  readonly checksum: number
}

export function encodeEntry(
  entry: Entry,
  seq: number,
  previousChecksum: number,
): { readonly key: Uint8Array; readonly value: Uint8Array; readonly checksum: number } {
  const value = newRecord(HEADER_BYTES - CHECKSUM_BYTES + entry.data.length)
  writeUint64(value, TERM_AT, entry.term)
  value[KIND_AT] = KINDS.indexOf(entry.kind)
  writeUint64(value, SEQ_AT, seq)
  writeUint32(value, PREVIOUS_CHECKSUM_AT, previousChecksum)
  value.set(entry.data, HEADER_BYTES)

  const key = entryKey(entry.index)
  return { key, value, checksum: addChecksum(key, value) }
}

/** The entry, or what is wrong with it. */
export function decodeEntry(index: Index, value: Uint8Array): EntryRecord | string {
  if (payloadOf(entryKey(index), value) === null || value.length < HEADER_BYTES) return 'wrong checksum'

  const term = readUint64(value, TERM_AT)
  const kind = KINDS[value[KIND_AT] ?? 0]
  const seq = readUint64(value, SEQ_AT)
  if (!Number.isSafeInteger(term) || term < 1) return `impossible term ${term}`
  if (!Number.isSafeInteger(seq) || seq < 1) return `impossible batch number ${seq}`
  if (kind === undefined) return `unknown kind ${value[KIND_AT]}`

  const entry = { term, index, kind, data: value.slice(HEADER_BYTES) }
  return { entry, seq, previousChecksum: readUint32(value, PREVIOUS_CHECKSUM_AT), checksum: checksumOf(value) }
}

// ---- head, base, identity ----

export interface LogHead {
  /** Number of the last batch. */
  readonly seq: number
  readonly hardState: HardState
  readonly lastIndex: Index
  /** 0 if the log is empty. */
  readonly lastChecksum: number
  /** The commit index at the time of the last batch. */
  readonly commitIndex: Index
  readonly stateNumber: number
  readonly baseChecksum: number
  readonly identityChecksum: number
  /** All serials below this one were used. */
  readonly serialFloor: number
}

const checksum = field.int({ max: 0xffff_ffff })

const headRecord = createCodec(
  'the head of the log',
  pb.LogHead,
  z.object({
    seq: field.int({ min: 1 }),
    term: field.int(),
    vote: field.text({ min: 1 }).nullable(),
    lastIndex: field.int(),
    lastChecksum: checksum,
    stateNumber: field.int({ min: 1 }),
    baseChecksum: checksum,
    identityChecksum: checksum,
    serialFloor: field.int({ min: 1 }),
    commitIndex: field.int(),
  }),
)

export function encodeHead({ hardState, ...head }: LogHead): Uint8Array {
  return toRecord(HEAD_KEY, headRecord.encode({ ...head, term: hardState.term, vote: hardState.vote }))
}

export function decodeHead(payload: Uint8Array, path: string): LogHead {
  const { term, vote, ...head } = decodePayload(headRecord, payload, path)
  return { ...head, hardState: { term, vote } }
}

const baseRecord = createCodec(
  'the base of the log',
  pb.LogBase,
  z
    .object({ index: field.int(), term: field.int(), membership: field.bytes(), membershipIndex: field.int() })
    .check((context) => {
      const { index, term, membershipIndex } = context.value
      if (index > 0 && term === 0) field.refuse(context, `0 at index ${index}`, 'term')
      if (membershipIndex > index) {
        field.refuse(context, `${membershipIndex} is above index ${index}`, 'membershipIndex')
      }
    }),
)

export function encodeBase(base: LogBase): { readonly value: Uint8Array; readonly checksum: number } {
  const value = toRecord(BASE_KEY, baseRecord.encode(base))
  return { value, checksum: checksumOf(value) }
}

export function decodeBase(payload: Uint8Array, path: string): LogBase {
  return decodePayload(baseRecord, payload, path)
}

const id = field.text({ min: 1 })
const identityRecord = createCodec(
  'the identity',
  pb.DatabaseIdentity,
  z
    .object({ storageId: id, clusterId: id.nullable(), epoch: field.int(), admission: field.bytes() })
    .refine(({ clusterId, epoch }) => clusterId === null || epoch > 0, { path: ['epoch'], error: '0 in a cluster' }),
)

export function encodeIdentity(identity: DatabaseIdentity): { readonly value: Uint8Array; readonly checksum: number } {
  const value = toRecord(IDENTITY_KEY, identityRecord.encode(identity))
  return { value, checksum: checksumOf(value) }
}

export function decodeIdentity(payload: Uint8Array, path: string): DatabaseIdentity {
  return decodePayload(identityRecord, payload, path)
}

export const EMPTY_BASE: LogBase = Object.freeze({ index: 0, term: 0, membership: EMPTY, membershipIndex: 0 })

/** The log after a batch. */
export interface LogState {
  readonly head: LogHead
  readonly base: LogBase
  readonly identity: DatabaseIdentity
  readonly lastTerm: Term
}
