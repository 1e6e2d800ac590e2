/** The rules for the names of tables, and for the keys and values of their rows. */
import { InvalidRequestError, MAX_KEY_BYTES, MAX_ROW_BYTES, type RowKey, TABLE_NAME } from '@pinset/interface'
import { bytesKey } from '@pinset/model'
import { isUtf8 } from 'node:buffer'
import { inspect } from 'node:util'

import type { Key, Table } from '../state-machine.ts'
import { REPLICA_TABLES } from './replica-tables.ts'

/** A message shows only the beginning of a longer key. */
const MAX_SHOWN_KEY_LENGTH = 64
const KEY_ADVICE = 'use a string or a Uint8Array'

/**
 * A row cannot be stored as the program has asked. This depends only on the command and the state. So every peer can
 * refuse the command, and none has to halt.
 */
export class InvalidRowError extends InvalidRequestError {
  /** @param problem - continues the sentence "the row K of the table T …". */
  constructor(table: Table<unknown>, key: Key, problem: string) {
    super(`${describeRow(table.name, key)} ${problem}`)
  }
}

/** @throws {TypeError} when a name is malformed, reserved or used twice. */
export function checkTableNames(tables: readonly Table<unknown>[]): void {
  const names = tables.map(({ name }) => name)
  for (const [at, name] of names.entries()) {
    if (!TABLE_NAME.test(name)) {
      throw new TypeError(
        `"${name}" cannot name a table; use up to 32 small letters, digits and hyphens, with a letter first`,
      )
    }

    const isReserved = REPLICA_TABLES.some((table) => table.name === name)
    if (isReserved) throw new TypeError(`the table name "${name}" is reserved; choose another one`)
    if (names.indexOf(name) < at) throw new TypeError(`the table name "${name}" is used twice; choose another one`)
  }
}

function isKey(value: unknown): value is Key {
  return typeof value === 'string' || value instanceof Uint8Array
}

/** A key for a `Map`, with one character for each byte. A text and its bytes in UTF-8 have the same id. */
export function toId(key: Key): string {
  if (typeof key !== 'string') return bytesKey(key)

  const isAscii = Buffer.byteLength(key) === key.length
  return isAscii ? key : bytesKey(Buffer.from(key))
}

/**
 * As `toId`, for a `Map` with rows of several tables.
 *
 * @throws {InvalidRowError} when the key has a wrong type, or is too long.
 */
export function toRowId(table: Table<unknown>, key: Key): string {
  checkKeyType(table, key)
  const id = toId(key)
  checkKeyLength(table, key, id.length)
  return `${table.name} ${id}`
}

/** @throws {InvalidRowError} when the key has a wrong type, or is too long. */
export function toRowKey(table: Table<unknown>, key: Key): RowKey {
  checkKeyType(table, key)
  const bytes = Buffer.from(key) // A copy, because the caller may use its buffer again.
  checkKeyLength(table, key, bytes.length)
  return { table: table.name, key: bytes }
}

/** @throws {InvalidRowError} when the value is too large, or has an index key of a wrong type. */
export function encodeRow<Value>(table: Table<Value>, key: Key, value: Value): Uint8Array {
  const bytes = table.encode(value)
  if (bytes.length > MAX_ROW_BYTES) {
    const problem = `would have ${bytes.length} bytes, but at most ${MAX_ROW_BYTES} fit; split it into several rows`
    throw new InvalidRowError(table, key, problem)
  }

  // The indexes are written later, when the command can no longer be refused as a whole.
  if (table.indexes !== undefined) indexKeysOf(table, key, decodeCopy(table, key, bytes))
  return bytes
}

/**
 * The keys of a row in the `indexes` of its table.
 *
 * @throws {InvalidRowError} when an index returns something that is no key.
 */
export function indexKeysOf(
  table: Table<unknown>,
  key: Key,
  value: unknown,
): readonly (readonly [index: string, key: Key])[] {
  return Object.entries(table.indexes ?? {}).flatMap(([name, index]) => {
    const indexKeys = [index(value) ?? []].flat()
    if (!indexKeys.every(isKey)) {
      throw new InvalidRowError(table, key, `has a key of a wrong type in the index "${name}"; ${KEY_ADVICE}`)
    }
    return indexKeys.map((indexKey) => [name, indexKey] as const)
  })
}

/** Decodes a value that shares no memory with the state, even if `decode` returns a part of its arguments. */
export function decodeCopy<Value>(table: Table<Value>, key: Key, bytes: Uint8Array): Value {
  return table.decode(Buffer.from(bytes), Buffer.from(key))
}

/** Compares the bytes of two values. Undefined: no such row. */
export function isSameRow(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return a === undefined || b === undefined ? a === b : a === b || Buffer.compare(a, b) === 0
}

/** Names a row in a message. */
export function describeRow(table: string, key: Key): string {
  const text = isKey(key) ? quoteKey(key) : inspect(key)
  const shown = text.length > MAX_SHOWN_KEY_LENGTH ? `${text.slice(0, MAX_SHOWN_KEY_LENGTH)}…` : text
  return `the row ${shown} of the table ${table}`
}

function quoteKey(key: Key): string {
  const bytes = Buffer.from(key)
  return isUtf8(bytes) ? JSON.stringify(bytes.toString()) : `0x${bytes.toString('hex')}`
}

function checkKeyType(table: Table<unknown>, key: Key): void {
  if (!isKey(key)) throw new InvalidRowError(table, key, `has a key of a wrong type; ${KEY_ADVICE}`)
}

function checkKeyLength(table: Table<unknown>, key: Key, bytes: number): void {
  if (bytes > MAX_KEY_BYTES) {
    throw new InvalidRowError(table, key, `has a key of ${bytes} bytes, but at most ${MAX_KEY_BYTES} fit`)
  }
}
