/**
 * Keys and values in the database of a state, `consensus/state-<n>`.
 *
 * | key            | value                                       |
 * |----------------|---------------------------------------------|
 * | 00             | format                                      |
 * | 01             | metadata, written when the state is complete|
 * | 10 + table, key| a row                                       |
 * | 40 + index, key| an index key, without a value               |
 *
 * Each value begins with its checksum.
 */
import {
  CorruptError,
  type IndexKey,
  type IndexRange,
  MAX_ROW_BYTES,
  type Row,
  type RowKey,
  type RowRange,
  STATE_INDEXES,
  STATE_TABLES,
  type StateMeta,
  type StateTable,
  type StateWrite,
} from '@pinset/interface'
import { stateMeta } from '@pinset/protocol'
import { invariant } from '@pinset/raft'

import type { BatchOperation, KeyRange, KeyValue } from '../key-value.ts'
import { EMPTY, toHex } from '../record/bytes.ts'
import { decodePayload, mustReadPayload, payloadOf, toRecord } from '../record/record.ts'

export const META_KEY = Uint8Array.of(0x01)
const ROW_PREFIX = 0x10
const MAX_ROW_KEY_BYTES = 1024

/** The first byte of the keys of each table. It must never change. */
const TABLE_PREFIXES = new Map<StateTable, number>(STATE_TABLES.map((table, at) => [table, ROW_PREFIX + at]))

const INDEX_PREFIX = 0x40

function indexKeyToKey({ index, key: indexKey }: IndexKey): Uint8Array {
  const key = Buffer.allocUnsafe(1 + indexKey.length)
  key[0] = INDEX_PREFIX + STATE_INDEXES.indexOf(index)
  key.set(indexKey, 1)
  return key
}

export function indexToOperations({ puts, deletes }: NonNullable<StateWrite['index']>): BatchOperation[] {
  return [
    ...deletes.map((each): BatchOperation => ({ kind: 'delete', key: indexKeyToKey(each) })),
    ...puts.map((each): BatchOperation => ({ kind: 'put', key: indexKeyToKey(each), value: EMPTY })),
  ]
}

export function indexRangeToKeys({ index, prefix = EMPTY, after, before }: IndexRange): KeyRange {
  const first = indexKeyToKey({ index, key: after ?? prefix })
  const lt =
    before === undefined ? afterAll(indexKeyToKey({ index, key: prefix })) : indexKeyToKey({ index, key: before })
  return after === undefined ? { gte: first, lt } : { gt: first, lt }
}

/** The smallest key after all keys that begin with these bytes. The first byte is never 255. */
function afterAll(prefix: Uint8Array): Uint8Array {
  const end = prefix.findLastIndex((byte) => byte < 0xff)
  return prefix.map((byte, at) => (at === end ? byte + 1 : byte)).slice(0, end + 1)
}

function prefixOf(table: StateTable): number {
  const prefix = TABLE_PREFIXES.get(table)
  invariant(prefix !== undefined, () => `a row must be in a known table: ${table}`)
  return prefix
}

export function rowKeyToKey({ table, key: rowKey }: RowKey): Uint8Array {
  invariant(
    rowKey.length <= MAX_ROW_KEY_BYTES,
    () => `the key of a row must have at most ${MAX_ROW_KEY_BYTES} bytes, not ${rowKey.length}`,
  )
  const key = Buffer.allocUnsafe(1 + rowKey.length)
  key[0] = prefixOf(table)
  key.set(rowKey, 1)
  return key
}

export function rowToPut(row: Row): BatchOperation {
  invariant(
    row.value.length <= MAX_ROW_BYTES,
    () => `a row must have at most ${MAX_ROW_BYTES} bytes, not ${row.value.length}`,
  )
  const key = rowKeyToKey(row)
  return { kind: 'put', key, value: toRecord(key, row.value) }
}

/** @throws {CorruptError} the row is damaged. */
export function decodeRowValue(key: Uint8Array, value: Uint8Array, path: string): Uint8Array {
  const payload = payloadOf(key, value)
  if (payload === null) throw new CorruptError(`row ${describeKey(key)} in ${path} has a wrong checksum`)
  return payload
}

export function decodeRow({ key, value }: KeyValue, path: string): Row {
  const table = STATE_TABLES[(key[0] ?? 0) - ROW_PREFIX]
  if (table === undefined) throw new CorruptError(`key ${toHex(key)} in ${path} belongs to no table`)
  return { table, key: key.subarray(1), value: decodeRowValue(key, value, path) }
}

function describeKey(key: Uint8Array): string {
  return `${STATE_TABLES[(key[0] ?? 0) - ROW_PREFIX] ?? '?'}/${toHex(key.subarray(1))}`
}

export function rowRangeToKeys(range: RowRange): {
  readonly gte?: Uint8Array
  readonly gt?: Uint8Array
  readonly lt: Uint8Array
} {
  const { table, after } = range
  invariant(
    after === undefined || table === undefined || after.table === table,
    () => `rows of ${table} cannot be after a row of ${after?.table}`,
  )
  const first = table === undefined ? ROW_PREFIX : prefixOf(table)
  const end = table === undefined ? ROW_PREFIX + STATE_TABLES.length : first + 1
  const lt = Uint8Array.of(end)
  return after === undefined ? { gte: Uint8Array.of(first), lt } : { gt: rowKeyToKey(after), lt }
}

export function metaToPut(meta: StateMeta): BatchOperation {
  return { kind: 'put', key: META_KEY, value: toRecord(META_KEY, stateMeta.encode(meta)) }
}

/** @throws {CorruptError} the metadata is missing or damaged. */
export function decodeMeta(value: Uint8Array | undefined, path: string): StateMeta {
  return decodePayload(stateMeta, mustReadPayload(META_KEY, value, 'the metadata of the state', path), path)
}
