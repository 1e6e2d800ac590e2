/** Reads the rows of a table in the order of their keys, or in the order of an index. */
import { InvalidRequestError, type KeyBounds, type ReadOptions, type StateSnapshot } from '@pinset/interface'
import { invariant } from '@pinset/raft'
import { hash } from 'node:crypto'

import type { Key, Table } from '../state-machine.ts'
import { entryToRowKey, toEntryPrefix } from './index-entries.ts'
import { decodeCopy } from './tables.ts'

/** Selects rows. A row must meet all given conditions. Keys are compared by their bytes, so "10" is before "9". */
export interface RangeOptions extends ReadOptions {
  /** One of the table's `indexes`. Then the conditions and the order are about the keys of this index. */
  readonly index?: string | undefined
  /** Only this key. In an index, many rows can have it. */
  readonly equals?: Key
  /** Only keys that begin with this. */
  readonly prefix?: Key
  /** Only this key and greater ones. */
  readonly gte?: Key | undefined
  /** Only keys that are less than this one. */
  readonly lt?: Key | undefined
  /** Begin with the greatest key. */
  readonly reverse?: boolean | undefined
  /**
   * The most rows of this page, up to 10 000. A page also ends after 16 MiB.
   *
   * @default all rows; the read fails if they do not fit into one page
   */
  readonly limit?: number | undefined
  /** The `cursor` of the page before. Keep the other options the same. Each page has its own revision. */
  readonly cursor?: string | undefined
}

/** A row in a range. */
export interface RangeRow<Value> {
  /** The key of the row as text. Use `keyBytes` if your keys are not UTF-8. */
  readonly key: string
  readonly keyBytes: Uint8Array
  readonly value: Value
}

/** Rows at one revision. */
export interface RangePage<Value> {
  readonly revision: number
  readonly rows: readonly RangeRow<Value>[]
  /** Pass this to the next call to get more rows. Undefined: there are no more. */
  readonly cursor: string | undefined
}

interface StoredRow {
  /** What the rows are sorted by: the key, or the entry in the index. */
  readonly position: Uint8Array
  readonly key: Uint8Array
  readonly value: Uint8Array
}

const TAG_LENGTH = 8
const MAX_PAGE_ROWS = 10_000
const MAX_PAGE_BYTES = 16 * 1024 * 1024

/** @throws {InvalidRequestError} when an option is wrong, or a range without a `limit` does not fit into one page. */
export async function readRange<Value>(
  snapshot: StateSnapshot,
  table: Table<Value>,
  options: RangeOptions,
): Promise<RangePage<Value>> {
  checkOptions(table, options)
  const { limit = MAX_PAGE_ROWS, signal } = options
  const revision = snapshot.meta.appliedIndex
  const scan = options.index === undefined ? scanTable : scanIndex

  const rows: RangeRow<Value>[] = []
  let bytes = 0
  // One more row shows whether there is a next page, and where it begins.
  const range = { ...toBounds(table.name, options), limit: limit + 1, signal }
  for await (const { position, key, value } of scan(snapshot, table.name, range)) {
    if (rows.length === limit || bytes >= MAX_PAGE_BYTES) {
      // A caller that expects all rows would not look at the cursor.
      if (options.limit === undefined) {
        throw new InvalidRequestError(`the range has more than ${rows.length} rows; read it with "limit" and "cursor"`)
      }
      return { revision, rows, cursor: toCursor(table.name, position, options) }
    }

    rows.push({ key: Buffer.from(key).toString(), keyBytes: new Uint8Array(key), value: decodeCopy(table, key, value) })
    bytes += key.length + value.length
  }
  return { revision, rows, cursor: undefined }
}

function checkOptions({ name, indexes = {} }: Table<unknown>, { index, limit = 1 }: RangeOptions): void {
  if (index !== undefined && !Object.hasOwn(indexes, index)) {
    throw new InvalidRequestError(`the table ${name} has no index "${index}"; add it to the "indexes" of the table`)
  }
  if (!Number.isInteger(limit) || limit < 1 || limit > MAX_PAGE_ROWS) {
    throw new InvalidRequestError(`limit must be an integer from 1 to ${MAX_PAGE_ROWS}, not ${limit}`)
  }
}

/** Each condition gives a lower bound, an upper bound, or both. The narrowest ones count. */
function toBounds(table: string, options: RangeOptions): KeyBounds {
  const { index, equals, prefix = '', gte, lt, cursor, reverse = false } = options
  const toPosition = (key: Key): Uint8Array => (index === undefined ? Buffer.from(key) : toEntryPrefix(index, key))
  const lower = [toPosition(prefix)]
  const upper = [afterPrefix(toPosition(prefix))]

  if (gte !== undefined) lower.push(toPosition(gte))
  if (lt !== undefined) upper.push(toPosition(lt))
  if (equals !== undefined) {
    lower.push(toPosition(equals))
    upper.push(toPosition(nextKey(equals)))
  }
  if (cursor !== undefined) (reverse ? upper : lower).push(parseCursor(table, cursor, options))

  return { from: sortKeys(lower).at(-1), before: sortKeys(upper).at(0), reverse }
}

/** A cursor is the bound that lets a page begin at this position. An upper bound excludes its own key. */
function toCursor(table: string, position: Uint8Array, options: RangeOptions): string {
  const bound = Buffer.from(options.reverse === true ? nextKey(position) : position).toString('base64url')
  return toTag(table, bound, options) + bound
}

function parseCursor(table: string, cursor: string, options: RangeOptions): Uint8Array {
  const bound = cursor.slice(TAG_LENGTH)
  if (!cursor.startsWith(toTag(table, bound, options))) {
    throw new InvalidRequestError(
      '`cursor` must come from a page with the same table, `index` and `reverse`; leave it out for the first page',
    )
  }
  return Buffer.from(bound, 'base64url')
}

/** A checksum against mistakes. It needs no secret, because a cursor can only narrow a range. */
function toTag(table: string, bound: string, { index, reverse = false }: RangeOptions): string {
  return hash('sha256', JSON.stringify([table, index, reverse, bound]), 'base64url').slice(0, TAG_LENGTH)
}

/** The smallest key after this one. */
function nextKey(key: Key): Uint8Array {
  return Buffer.concat([Buffer.from(key), Uint8Array.of(0)])
}

/** The smallest key after all keys with this prefix. Undefined: there is no such key. */
function afterPrefix(prefix: Uint8Array): Uint8Array | undefined {
  const last = prefix.findLastIndex((byte) => byte < 0xff)
  if (last === -1) return undefined
  return prefix.subarray(0, last + 1).map((byte, at) => (at === last ? byte + 1 : byte))
}

function sortKeys(keys: readonly (Uint8Array | undefined)[]): readonly Uint8Array[] {
  return keys.filter((key) => key !== undefined).sort((a, b) => Buffer.compare(a, b))
}

async function* scanTable(snapshot: StateSnapshot, table: string, range: KeyBounds): AsyncGenerator<StoredRow> {
  for await (const rows of snapshot.rows({ ...range, table })) {
    for (const { key, value } of rows) yield { position: key, key, value }
  }
}

async function* scanIndex(snapshot: StateSnapshot, table: string, range: KeyBounds): AsyncGenerator<StoredRow> {
  for await (const entries of snapshot.indexKeys({ ...range, index: table })) {
    const rows = entries.map((position) => ({ position, table, key: entryToRowKey(position) }))
    const values = await snapshot.getMany(rows)

    for (const [at, { position, key }] of rows.entries()) {
      const value = values[at]
      invariant(value !== undefined, () => `the indexes of the table ${table} must depend only on its rows`)
      yield { position, key, value }
    }
  }
}
