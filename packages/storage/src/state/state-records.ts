/**
 * Keys and values in the database of a state, `consensus/state-<n>`.
 *
 * | key             | value                                        |
 * | --------------- | -------------------------------------------- |
 * | 00              | format                                       |
 * | 01              | metadata, written when the state is complete |
 * | 10 table 00 key | a row                                        |
 * | 40 index 00 key | an index key, with the byte 0                |
 *
 * Each other value begins with its checksum.
 */
import {
  CorruptError,
  type IndexKey,
  type IndexRange,
  MAX_KEY_BYTES,
  MAX_ROW_BYTES,
  type Row,
  type RowKey,
  type RowRange,
  type StateMeta,
  type StateWrite,
  TABLE_NAME,
} from '@pinset/interface'
import { stateMeta } from '@pinset/protocol'
import { invariant } from '@pinset/raft'

import type { BatchOperation, KeyRange, KeyValue } from '../key-value.ts'
import { EMPTY, toHex } from '../record/bytes.ts'
import { decodePayload, mustReadPayload, payloadOf, toRecord } from '../record/record.ts'

export const META_KEY = Uint8Array.of(0x01)
const ROW_PREFIX = 0x10
const INDEX_PREFIX = 0x40

/** The names that were checked. */
const names = new Set<string>()

function joinKey(prefix: number, name: string, rest: Uint8Array): Uint8Array {
  if (!names.has(name)) {
    invariant(TABLE_NAME.test(name), () => `the name of a table or index must match ${TABLE_NAME.source}: ${name}`)
    names.add(name)
  }

  const key = Buffer.allocUnsafe(name.length + 2 + rest.length)
  key[0] = prefix
  for (let at = 0; at < name.length; at++) key[at + 1] = name.charCodeAt(at)
  key[name.length + 1] = 0
  key.set(rest, name.length + 2)
  return key
}

function indexKeyToKey({ index, key }: IndexKey): Uint8Array {
  return joinKey(INDEX_PREFIX, index, key)
}

/** The part of a stored key after the name of its table or index. */
export function withoutName(key: Uint8Array): Uint8Array {
  return key.subarray(key.indexOf(0) + 1)
}

export const ALL_INDEX_KEYS: KeyRange = { gte: Uint8Array.of(INDEX_PREFIX), lt: Uint8Array.of(INDEX_PREFIX + 1) }

/** Not empty: see findings/classic-level-empty-values-keep-memory.sh. */
const INDEX_VALUE = Uint8Array.of(0)

export function indexToOperations({ puts, deletes }: NonNullable<StateWrite['index']>): BatchOperation[] {
  return [
    ...deletes.map((each): BatchOperation => ({ kind: 'delete', key: indexKeyToKey(each) })),
    ...puts.map((each): BatchOperation => ({ kind: 'put', key: indexKeyToKey(each), value: INDEX_VALUE })),
  ]
}

export function indexRangeToKeys({ index, prefix = EMPTY, from, after, before }: IndexRange): KeyRange {
  const first = indexKeyToKey({ index, key: after ?? from ?? prefix })
  const lt =
    before === undefined ? afterAll(indexKeyToKey({ index, key: prefix })) : indexKeyToKey({ index, key: before })
  return after === undefined ? { gte: first, lt } : { gt: first, lt }
}

/** The smallest key after all keys that begin with these bytes. The first byte is never 255. */
function afterAll(prefix: Uint8Array): Uint8Array {
  const end = prefix.findLastIndex((byte) => byte < 0xff)
  return prefix.map((byte, at) => (at === end ? byte + 1 : byte)).slice(0, end + 1)
}

export function rowKeyToKey({ table, key }: RowKey): Uint8Array {
  invariant(
    key.length <= MAX_KEY_BYTES,
    () => `the key of a row must have at most ${MAX_KEY_BYTES} bytes, not ${key.length}`,
  )
  return joinKey(ROW_PREFIX, table, key)
}

export function rowToPut(row: Row): BatchOperation {
  invariant(
    row.value.length <= MAX_ROW_BYTES,
    () => `a row must have at most ${MAX_ROW_BYTES} bytes, not ${row.value.length}`,
  )
  const key = rowKeyToKey(row)
  return { kind: 'put', key, value: toRecord(key, row.value) }
}

/** @throws {CorruptError} when the row is damaged. */
export function decodeRowValue(key: Uint8Array, value: Uint8Array, path: string): Uint8Array {
  const payload = payloadOf(key, value)
  if (payload === null) throw new CorruptError(`row ${describeKey(key)} in ${path} has a wrong checksum`)
  return payload
}

/** @param table - if the caller knows it. */
export function decodeRow({ key, value }: KeyValue, path: string, table = readTableName(key)): Row {
  return { table, key: withoutName(key), value: decodeRowValue(key, value, path) }
}

function readTableName(key: Uint8Array): string {
  return String.fromCharCode(...key.subarray(1, key.indexOf(0)))
}

function describeKey(key: Uint8Array): string {
  return `${readTableName(key)}/${toHex(withoutName(key))}`
}

export function rowRangeToKeys({ table, after, from = EMPTY, before }: RowRange): KeyRange {
  invariant(
    after === undefined || table === undefined || after.table === table,
    () => `rows of ${table} cannot be after a row of ${after?.table}`,
  )
  const prefix = table === undefined ? Uint8Array.of(ROW_PREFIX) : rowKeyToKey({ table, key: EMPTY })
  const lt = before === undefined ? afterAll(prefix) : Buffer.concat([prefix, before])
  return after === undefined ? { gte: Buffer.concat([prefix, from]), lt } : { gt: rowKeyToKey(after), lt }
}

export function metaToPut(meta: StateMeta): BatchOperation {
  return { kind: 'put', key: META_KEY, value: toRecord(META_KEY, stateMeta.encode(meta)) }
}

/** @throws {CorruptError} when the metadata is missing or damaged. */
export function decodeMeta(value: Uint8Array | undefined, path: string): StateMeta {
  return decodePayload(stateMeta, mustReadPayload(META_KEY, value, 'the metadata of the state', path), path)
}
