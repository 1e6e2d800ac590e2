import { InvalidRequestError } from '@pinset/interface'

import type { Key, Rows, Table } from '../state-machine.ts'
import type { AppliedState } from './applied-state.ts'
import { decodeCopy, describeRow, encodeRow, InvalidRowError, isSameRow, toRowId } from './tables.ts'

/** What `apply` has read from a row, or has written to it. */
interface Access {
  readonly id: string
  readonly table: Table<unknown>
  readonly key: Key
  /** Undefined: no such row. */
  readonly bytes: Uint8Array | undefined
}

/**
 * The rows for one call of `apply`. The changes stay here until `commit`, so they can be compared or dropped.
 *
 * Only bytes pass between the program and the state. So the program cannot change the state through a value.
 */
export class DraftRows implements Rows {
  readonly #state: AppliedState
  /** The last write of each row. */
  readonly #writes = new Map<string, Access>()
  /** The objects that `apply` has got or set, each with its last use. */
  readonly #objects = new Map<unknown, Access>()
  /** Two reads of a row give the same object, as a `Map` does. Otherwise a change of the first would be lost. */
  readonly #lastRead = new Map<string, unknown>()
  #isClosed = false

  constructor(state: AppliedState) {
    this.#state = state
  }

  get<Value>(table: Table<Value>, key: Key): Value | undefined {
    const id = this.#identify(table, key)
    if (this.#lastRead.has(id)) return this.#lastRead.get(id) as Value

    const read = this.#writes.get(id) ?? { id, table, key: copyKey(key), bytes: this.#state.getBytes(table, key) }
    if (read.bytes === undefined) return undefined

    const value = decodeCopy(table, key, read.bytes)
    this.#lastRead.set(id, value)
    if (typeof value === 'object') this.#objects.set(value, read)
    return value
  }

  set<Value>(table: Table<Value>, key: Key, value: Value | undefined): void {
    const id = this.#identify(table, key)
    const bytes = value === undefined ? undefined : encodeOrRefuse(table, key, value)
    const write = { id, table, key: copyKey(key), bytes }

    this.#writes.set(id, write)
    this.#lastRead.delete(id)
    if (typeof value === 'object') this.#objects.set(value, write)
  }

  /** `apply` has returned, so later calls of `get` and `set` throw. */
  close(): void {
    this.#isClosed = true
  }

  /** Names a row that the two drafts have not changed in the same way. */
  findDifference(other: DraftRows): string | undefined {
    return this.#findWriteMissingIn(other) ?? other.#findWriteMissingIn(this)
  }

  /** @throws {InvalidRowError} when `apply` has changed a value without setting it, which loses the change. */
  checkNothingIsLost(): void {
    for (const [value, access] of this.#objects) {
      const isReplaced = (this.#writes.get(access.id) ?? access) !== access
      if (!isReplaced && hasChanged(value, access)) {
        const problem = 'was changed in `apply`, but not stored; call `rows.set` after the change, or change a copy'
        throw new InvalidRowError(access.table, access.key, problem)
      }
    }
  }

  commit(): void {
    for (const { table, key, bytes } of this.#writes.values()) this.#state.setBytes(table, key, bytes)
  }

  #identify(table: Table<unknown>, key: Key): string {
    if (this.#isClosed) {
      throw new TypeError(`${describeRow(table.name, key)} was used after \`apply\` had returned; use \`rows\` at once`)
    }
    this.#state.checkDeclared(table)
    return toRowId(table, key)
  }

  #findWriteMissingIn(other: DraftRows): string | undefined {
    for (const { id, table, key, bytes } of this.#writes.values()) {
      const theirs = other.#writes.get(id)
      if (theirs === undefined || !isSameRow(bytes, theirs.bytes)) return describeRow(table.name, key)
    }
    return undefined
  }
}

/** A table can have limits of its own. They refuse the command, as the general limit does. */
function encodeOrRefuse<Value>(table: Table<Value>, key: Key, value: Value): Uint8Array {
  try {
    // `Buffer` copies fast. But decoded values may contain parts of these bytes, so they become a plain array again.
    const { buffer, byteOffset, length } = Buffer.from(encodeRow(table, key, value))
    return new Uint8Array(buffer, byteOffset, length)
  } catch (error) {
    const isRefusalOfTable = error instanceof InvalidRequestError && !(error instanceof InvalidRowError)
    throw isRefusalOfTable ? new InvalidRowError(table, key, `is not valid: ${error.message}`) : error
  }
}

function hasChanged(value: unknown, { table, key, bytes }: Access): boolean {
  const present = Buffer.from(table.encode(value))
  if (bytes === undefined || isSameRow(present, bytes)) return false

  // An older release may have encoded the same value in another way.
  return !isSameRow(present, table.encode(decodeCopy(table, key, bytes)))
}

/** The program may use one buffer for all its keys. */
function copyKey(key: Key): Key {
  return typeof key === 'string' ? key : Buffer.from(key)
}
