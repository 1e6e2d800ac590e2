/**
 * The state after the last applied entry: the rows on disk, and newer changes in memory.
 *
 * The log already has the changes on disk, so the state is written behind. Until then, a row is hashed only once,
 * however often it changes.
 */
import {
  type IndexKey,
  MAX_KEY_BYTES,
  MAX_ROW_BYTES,
  type Row,
  type RowKey,
  type StateMeta,
  type StateStore,
  type StateWrite,
} from '@pinset/interface'
import { bytesKey } from '@pinset/model'

import { bytesEqual } from '../codec/fields.ts'
import type { Key, RowName, Rows, Table } from '../state-machine.ts'
import { StateDigest } from './digests.ts'

/** The meta data without the digest, which is computed on demand. */
export type Position = Omit<StateMeta, 'digest'>

/** A row that was read or changed since the last write. An undefined value: there is no such row. */
interface Cell {
  readonly table: Table<unknown>
  readonly key: Uint8Array
  readonly before: unknown
  readonly bytesBefore: Uint8Array | undefined
  value: unknown
  /** What the digest contains for this row. */
  bytes: Uint8Array | undefined
}

type Cells = Map<Table<unknown>, Map<string, Cell>>

/** A read of so few rows takes less time than passing it to another thread. */
const MAX_BLOCKING_READS = 8

export class AppliedState implements Rows {
  readonly store: StateStore
  position: Position
  /** Whether a change since the last write wants to be synced. */
  needsSync = false
  #cells: Cells = new Map()
  #cellCount = 0
  /** The cells of writes that are under way or have failed, the newest first. */
  #unwritten: readonly Cells[] = []
  readonly #unhashed = new Set<Cell>()
  readonly #digest: StateDigest
  /** The changes of the running transaction, with the values before them. */
  #undo: (readonly [Cell, unknown])[] = []
  /** A read of the running transaction has failed. */
  #readError: unknown
  /** Null before `loadTables`. */
  #tables: ReadonlySet<Table<unknown>> | null = null
  readonly #inMemory = new Map<Table<unknown>, ReadonlyMap<string, unknown>>()

  constructor(store: StateStore) {
    this.store = store
    this.position = store.meta
    this.#digest = new StateDigest(store.meta.digest)
  }

  /** The number of rows that were read or changed since the last write. */
  get size(): number {
    return this.#cellCount
  }

  /** The number of writes that have not finished. */
  get writes(): number {
    return this.#unwritten.length
  }

  /** Call this before the first transaction. */
  async loadTables(tables: readonly Table<unknown>[]): Promise<void> {
    this.#tables = new Set(tables)
    await using snapshot = await this.store.snapshot()
    for (const table of tables.filter(({ inMemory }) => inMemory === true)) {
      const values = new Map<string, unknown>()
      for await (const rows of snapshot.rows({ table: table.name })) {
        for (const { key, value } of rows) values.set(Buffer.from(key).toString(), table.decode(value, key))
      }
      this.#inMemory.set(table, values)
    }
  }

  /** A change replaces the map. Empty before `loadTables`. */
  all<Value>(table: Table<Value>): ReadonlyMap<string, Value> {
    if (table.inMemory !== true) {
      throw new TypeError(`the table ${table.name} is not in memory; give it "inMemory: true"`)
    }
    return (this.#inMemory.get(table) ?? new Map()) as ReadonlyMap<string, Value>
  }

  get<Value>(table: Table<Value>, key: Key): Value | undefined {
    return this.#load(table, key).value as Value | undefined
  }

  set<Value>(table: Table<Value>, key: Key, value: Value | undefined): void {
    const cell = this.#load(table, key)
    // A later command must read the same value, whether the row is written by then or not.
    const isKept = value === undefined || table.encodeLater === true
    const stored = isKept ? value : table.decode(encodeRow(table, value), cell.key)
    if (!isKept) table.indexKeys?.(stored as Value) // If it throws, the command must fail now.
    this.#undo.push([cell, cell.value])
    cell.value = stored
    this.#unhashed.add(cell)
    if (table.sync === true) this.needsSync = true
  }

  /** For readers outside of a transaction: the values at the time of the call. */
  async getMany<Value>(table: Table<Value>, keys: readonly Key[]): Promise<readonly (Value | undefined)[]> {
    const cells = keys.map((key) => this.#find(table, toId(key)))
    const values = cells.map((cell) => cell?.value as Value | undefined)
    const missing = [...cells.keys()].filter((at) => cells[at] === undefined)
    const rowKeys = missing.map((at) => toRowKey(table, keys[at] as Key))
    const isFew = rowKeys.length <= MAX_BLOCKING_READS
    const stored = isFew ? rowKeys.map((key) => this.store.get(key)) : await this.store.getMany(rowKeys)
    for (const [at, bytes] of stored.entries()) {
      values[missing[at] as number] = bytes && table.decode(bytes, (rowKeys[at] as RowKey).key)
    }
    return values
  }

  /** Reads rows in the background, if they are many. No transaction may run until the promise resolves. */
  prefetch(names: readonly RowName[]): Promise<void> | null {
    return names.length <= MAX_BLOCKING_READS ? null : this.#readMissing(names)
  }

  async #readMissing(names: readonly RowName[]): Promise<void> {
    const missing = names.filter(([table, key]) => this.#find(table, toId(key)) === undefined)
    const keys = missing.map(([table, key]) => toRowKey(table, key))
    const stored = await this.store.getMany(keys)
    for (const [at, [table, key]] of missing.entries()) {
      this.#add(table, toId(key), (keys[at] as RowKey).key, stored[at])
    }
  }

  /** Runs `change`. If it throws, or a read fails, nothing has changed. */
  transaction<Result>(change: () => Result): Result {
    const { position } = this
    try {
      const result = change()
      if (this.#readError !== undefined) throw this.#readError
      this.#updateInMemory()
      return result
    } catch (err) {
      for (const [cell, value] of this.#undo.toReversed()) cell.value = value
      this.position = position
      throw this.#readError ?? err
    } finally {
      this.#readError = undefined
      this.#undo = []
    }
  }

  /**
   * Encodes and hashes the changed rows.
   *
   * @throws {RangeError} a row is too large.
   */
  meta(): StateMeta {
    for (const cell of this.#unhashed) {
      const { table, key } = cell
      const bytes = cell.value === undefined ? undefined : encodeRow(table, cell.value)
      if (cell.bytes !== undefined) this.#digest.remove({ table: table.name, key, value: cell.bytes })
      if (bytes !== undefined) this.#digest.add({ table: table.name, key, value: bytes })
      cell.bytes = bytes
      this.#unhashed.delete(cell)
    }
    return { ...this.position, digest: this.#digest.bytes() }
  }

  /** All changes since the last write. */
  changes(): StateWrite {
    const meta = this.meta()
    const [puts, deletes]: [Row[], RowKey[]] = [[], []]
    const index = { puts: [], deletes: [] }
    for (const [table, cells] of this.#cells) {
      for (const cell of cells.values()) {
        const { key, bytes, bytesBefore } = cell
        if (bytes === bytesBefore || (bytes && bytesBefore && bytesEqual(bytes, bytesBefore))) continue
        if (bytes === undefined) deletes.push({ table: table.name, key })
        else puts.push({ table: table.name, key, value: bytes })
        if (table.indexKeys !== undefined) compareIndexKeys(cell, index)
      }
    }
    return { puts, deletes, index, meta }
  }

  /** Begins to write all changes. When this call returns, snapshots of the store contain them. */
  write(options: { readonly sync: boolean }): Promise<void> {
    const writing = this.store.write(this.changes(), options)
    const cells = this.#cells
    this.#unwritten = [cells, ...this.#unwritten]
    this.#cells = new Map()
    this.#cellCount = 0
    this.needsSync &&= !options.sync
    const forget = (): void => {
      this.#unwritten = this.#unwritten.filter((each) => each !== cells)
    }
    return writing.then(forget)
  }

  #find(table: Table<unknown>, id: string): Cell | undefined {
    // Another object with the same name would find the rows on disk, but not the newer ones.
    if (this.#tables?.has(table) === false) {
      throw new TypeError(
        `the table ${table.name} is unknown; use the object that is in the tables of the state machine`,
      )
    }
    let cell = this.#cells.get(table)?.get(id)
    for (const cells of this.#unwritten) cell ??= cells.get(table)?.get(id)
    return cell
  }

  #load(table: Table<unknown>, key: Key): Cell {
    const id = toId(key)
    const cell = this.#cells.get(table)?.get(id)
    if (cell !== undefined) return cell
    const older = this.#find(table, id)
    if (older !== undefined) return this.#add(table, id, older.key, older.bytes, older.value)
    const rowKey = toRowKey(table, key)
    return this.#add(table, id, rowKey.key, this.#read(rowKey))
  }

  /** The error is not the fault of the state machine, which must not go on without the row either. */
  #read(key: RowKey): Uint8Array | undefined {
    try {
      return this.store.get(key)
    } catch (err) {
      this.#readError = err
      throw err
    }
  }

  #add(
    table: Table<unknown>,
    id: string,
    key: Uint8Array,
    bytes: Uint8Array | undefined,
    value = bytes && table.decode(bytes, key),
  ): Cell {
    const cell = { table, key, before: value, bytesBefore: bytes, value, bytes }
    if (!this.#cells.has(table)) this.#cells.set(table, new Map())
    this.#cells.get(table)?.set(id, cell)
    this.#cellCount += 1
    return cell
  }

  #updateInMemory(): void {
    const copies = new Map<Table<unknown>, Map<string, unknown>>()
    for (const { table, key, value } of new Set(this.#undo.flatMap(([cell]) => (cell.table.inMemory ? cell : [])))) {
      const copy = copies.get(table) ?? new Map(this.all(table))
      if (value === undefined) copy.delete(Buffer.from(key).toString())
      else copy.set(Buffer.from(key).toString(), value)
      copies.set(table, copy)
      this.#inMemory.set(table, copy)
    }
  }
}

/** One character for each byte of the key. */
export function toId(key: Key): string {
  if (typeof key !== 'string') return bytesKey(key)
  return Buffer.byteLength(key) === key.length ? key : bytesKey(Buffer.from(key))
}

/** @throws {RangeError} the row is too large. */
function encodeRow<Value>(table: Table<Value>, value: Value): Uint8Array {
  const bytes = table.encode(value)
  if (bytes.length <= MAX_ROW_BYTES) return bytes
  throw new RangeError(`a row of the table ${table.name} has ${bytes.length} bytes; at most ${MAX_ROW_BYTES} fit`)
}

/** @throws {RangeError} the key is too long. */
function toRowKey({ name }: Table<unknown>, key: Key): RowKey {
  const bytes = Buffer.from(key) // A copy, because the caller may use its buffer again.
  if (bytes.length > MAX_KEY_BYTES) {
    throw new RangeError(`a key of the table ${name} has ${bytes.length} bytes; at most ${MAX_KEY_BYTES} fit`)
  }
  return { table: name, key: bytes }
}

function compareIndexKeys({ table, before, value }: Cell, index: { puts: IndexKey[]; deletes: IndexKey[] }): void {
  const [old = [], next = []] = [before, value].map((each) => (each === undefined ? [] : table.indexKeys?.(each)))
  if (old.length === 0) {
    for (const key of next) index.puts.push(key)
    return
  }
  const toText = (each: IndexKey): string => `${each.index} ${bytesKey(each.key)}`
  const unused = new Map(old.map((key) => [toText(key), key]))
  for (const key of next) {
    if (!unused.delete(toText(key))) index.puts.push(key)
  }
  for (const key of unused.values()) index.deletes.push(key)
}
