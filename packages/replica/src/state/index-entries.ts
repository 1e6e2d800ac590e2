/**
 * The entries of secondary indexes. Each peer computes them from its rows.
 *
 * All `indexes` of a table share one stored index, which has the name of the table. An entry consists of the name of
 * the index, the index key and the key of the row. The first two parts end with the bytes 00 00, and a zero inside them
 * becomes 00 01. So the entries are sorted by index key, and many rows can have the same index key.
 */
import { type IndexKey, type Row } from '@pinset/interface'

import type { Key, StateMachine } from '../state-machine.ts'
import { decodeCopy, indexKeysOf, toId } from './tables.ts'
import type { TunedTable } from './tuning.ts'

const END = '\0\0'

export function isIndexed(table: TunedTable<unknown>): boolean {
  return table.indexes !== undefined || table.indexKeys !== undefined
}

/** The entries of one row in all indexes of its table. A row that does not exist has none. */
export function indexEntriesOf(table: TunedTable<unknown>, key: Key, value: unknown): readonly IndexKey[] {
  if (value === undefined) return []

  const raw = table.indexKeys?.(value) ?? []
  if (table.indexes === undefined) return raw

  const ending = Buffer.from(END + toId(key), 'latin1')
  const entries = indexKeysOf(table, key, value).map(([name, indexKey]) =>
    Buffer.concat([toEntryPrefix(name, indexKey), ending]),
  )
  return [...raw, ...entries.map((entry) => ({ index: table.name, key: entry }))]
}

/** The entries of stored rows, for example of those in a snapshot. */
export function listIndexKeys(
  { tables }: Pick<StateMachine<unknown, unknown>, 'tables'>,
  rows: readonly Row[],
): IndexKey[] {
  return tables.filter(isIndexed).flatMap((table) => {
    const own = rows.filter((row) => row.table === table.name)
    return own.flatMap(({ key, value }) => indexEntriesOf(table, key, decodeCopy(table, key, value)))
  })
}

/** The beginning of all entries whose index key begins with `indexKey`. */
export function toEntryPrefix(index: string, indexKey: Key): Uint8Array {
  return Buffer.from(escapeZeros(index) + END + escapeZeros(indexKey), 'latin1')
}

export function entryToRowKey(entry: Uint8Array): Uint8Array {
  const bytes = Buffer.from(entry)
  const indexKeyAt = bytes.indexOf(END) + END.length
  return entry.subarray(bytes.indexOf(END, indexKeyAt) + END.length)
}

function escapeZeros(key: Key): string {
  return toId(key).replaceAll('\0', '\0\u0001')
}
