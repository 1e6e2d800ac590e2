/**
 * The state after the last applied entry: the rows on disk, and newer changes in memory.
 *
 * The log already has the changes on disk, so the state is written behind. Until then, a row is hashed only once,
 * however often it changes.
 */
import type { IndexKey, Row, RowKey, StateMeta, StateStore, StateWrite } from '@pinset/interface'
import { bytesKey } from '@pinset/model'

import type { Key, RowName, Rows, Table } from '../state-machine.ts'
import { StateDigest } from './digests.ts'
import { indexEntriesOf, isIndexed } from './index-entries.ts'
import { allTables, type StoredMachine } from './replica-tables.ts'
import { decodeCopy, encodeRow, isSameRow, toId, toRowKey } from './tables.ts'
import type { TunedTable } from './tuning.ts'

/** The meta data without the digest, which is computed on demand. */
export type Position = Omit<StateMeta, 'digest'>

/** What a row contains at one time. */
interface Content {
  /** Undefined: there is no such row. */
  readonly value: unknown
  /** With `encodeLater`, they are missing until `bytesOf` is called. */
  bytes: Uint8Array | undefined
}

/** A row that was read or changed since the last write. */
interface Cell {
  readonly table: Table<unknown>
  readonly key: Uint8Array
  /** What the store has, once the writes that have begun are finished. */
  readonly stored: Content
  /** What the digest contains. */
  hashed: Content
  present: Content
}

/** By table, and by the `toId` of the key. */
type Cells = Map<Table<unknown>, Map<string, Cell>>

const NO_ROW: Content = { value: undefined, bytes: undefined }

/** A read of so few rows takes less time than passing it to another thread. */
const MAX_BLOCKING_READS = 8

export class AppliedState implements Rows {
  readonly store: StateStore
  position: Position
  /** Whether a change since the last write wants to be synced. */
  needsSync = false

  /** Undefined before `loadTables`. */
  #tables: ReadonlySet<Table<unknown>> | undefined
  /** See `StateMachine.unchecked`. */
  #sharesValues = true
  readonly #inMemory = new Map<Table<unknown>, ReadonlyMap<string, unknown>>()

  #cells: Cells = new Map()
  #cellCount = 0
  /** The cells of writes that are under way or have failed, the newest first. */
  #unwritten: readonly Cells[] = []
  readonly #unhashed = new Set<Cell>()
  readonly #digest: StateDigest

  /** The cells that the running transaction has changed, with their contents before it. */
  #undo = new Map<Cell, Content>()
  /** A read of the running transaction has failed. */
  #readError: unknown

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
  async loadTables(machine: StoredMachine): Promise<void> {
    const tables = allTables(machine)
    this.#tables = new Set(tables)
    this.#sharesValues = machine.unchecked === true

    await using snapshot = await this.store.snapshot()
    for (const table of tables.filter(({ inMemory }) => inMemory === true)) {
      const values = new Map<string, unknown>()
      for await (const rows of snapshot.rows({ table: table.name })) {
        for (const { key, value } of rows) values.set(Buffer.from(key).toString(), this.#decode(table, key, value))
      }
      this.#inMemory.set(table, values)
    }
  }

  /**
   * The name is not enough: another object with the same name would find the rows on disk, but not the newer ones.
   *
   * @throws {TypeError} when this object is not among the tables of the state machine.
   */
  checkDeclared(table: Table<unknown>): void {
    if (this.#tables?.has(table) === false) {
      throw new TypeError(
        `the table ${table.name} is unknown; use the object that is in the tables of the state machine, or add it there`,
      )
    }
  }

  // Reads outside of a transaction

  /** A later change of the table does not change the returned map. Empty before `loadTables`. */
  all<Value>(table: Table<Value>): ReadonlyMap<string, Value> {
    this.checkDeclared(table)
    if (table.inMemory !== true) {
      throw new TypeError(`the table ${table.name} is not in memory; give it "inMemory: true"`)
    }

    const values = (this.#inMemory.get(table) ?? new Map()) as ReadonlyMap<string, Value>
    if (this.#sharesValues) return values
    return new Map(Array.from(values, ([key, value]) => [key, decodeCopy(table, key, table.encode(value))]))
  }

  /** The values at the time of the call. */
  async getMany<Value>(table: Table<Value>, keys: readonly Key[]): Promise<readonly (Value | undefined)[]> {
    // Take the values from memory before the first wait, because later entries change the cells.
    const cells = keys.map((key) => this.#find(table, toId(key)))
    const values = cells.map((cell) => cell && this.#valueForReader(cell))

    const missing = [...cells.keys()].filter((at) => cells[at] === undefined)
    const rowKeys = missing.map((at) => toRowKey(table, keys[at] as Key))
    const isFew = rowKeys.length <= MAX_BLOCKING_READS
    const stored = isFew ? rowKeys.map((key) => this.store.get(key)) : await this.store.getMany(rowKeys)

    for (const [at, { key }] of rowKeys.entries()) values[missing[at] as number] = this.#decode(table, key, stored[at])
    return values as readonly (Value | undefined)[]
  }

  /** Reads rows in the background, if they are many. No transaction may run until the promise resolves. */
  prefetch(names: readonly RowName[]): Promise<void> | null {
    return names.length <= MAX_BLOCKING_READS ? null : this.#loadMany(names)
  }

  // Transactions

  /** Runs `change`. If it throws, or a read fails, nothing has changed. */
  transaction<Result>(change: () => Result): Result {
    const { position } = this
    try {
      const result = change()
      if (this.#readError !== undefined) throw this.#readError

      this.#updateInMemory()
      return result
    } catch (err) {
      for (const [cell, content] of this.#undo) cell.present = content
      this.position = position
      throw this.#readError ?? err
    } finally {
      this.#readError = undefined
      this.#undo = new Map()
    }
  }

  /** The caller must not change the value. */
  get<Value>(table: Table<Value>, key: Key): Value | undefined {
    return this.#load(table, key).present.value as Value | undefined
  }

  getBytes(table: Table<unknown>, key: Key): Uint8Array | undefined {
    return bytesOf(this.#load(table, key))
  }

  set<Value>(table: TunedTable<Value>, key: Key, value: Value | undefined): void {
    if (value === undefined || table.encodeLater === true) {
      this.#change(this.#load(table, key), { value, bytes: undefined })
    } else {
      this.setBytes(table, key, encodeRow(table, key, value))
    }
  }

  setBytes(table: Table<unknown>, key: Key, bytes: Uint8Array | undefined): void {
    const cell = this.#load(table, key)
    // A later command must read the same value, whether the row is written by then or not.
    const content = this.#toContent(table, cell.key, bytes)
    // If an index throws, the command must fail now, and not the write after its response.
    indexEntriesOf(table, key, content.value)

    this.#change(cell, content)
  }

  // Writes to the store

  /**
   * Encodes and hashes the changed rows.
   *
   * @throws {InvalidRowError} when a row with `encodeLater` is too large.
   */
  meta(): StateMeta {
    for (const cell of this.#unhashed) {
      const { table, key, hashed } = cell
      const bytes = bytesOf(cell)
      if (hashed.bytes !== undefined) this.#digest.remove({ table: table.name, key, value: hashed.bytes })
      if (bytes !== undefined) this.#digest.add({ table: table.name, key, value: bytes })

      cell.hashed = cell.present
      this.#unhashed.delete(cell)
    }
    return { ...this.position, digest: this.#digest.bytes() }
  }

  /** All changes since the last write. */
  changes(): StateWrite {
    const meta = this.meta()
    const puts: Row[] = []
    const deletes: RowKey[] = []
    const index = { puts: [], deletes: [] }

    for (const [table, cells] of this.#cells) {
      for (const cell of cells.values()) {
        const bytes = bytesOf(cell)
        if (isSameRow(bytes, cell.stored.bytes)) continue

        if (bytes === undefined) deletes.push({ table: table.name, key: cell.key })
        else puts.push({ table: table.name, key: cell.key, value: bytes })
        if (isIndexed(table)) addIndexChanges(cell, index)
      }
    }
    return { puts, deletes, index, meta }
  }

  /** Begins to write all changes. When this call returns, snapshots of the store contain them. */
  write(options: { readonly sync: boolean }): Promise<void> {
    const writing = this.store.write(this.changes(), options)
    if (options.sync) this.needsSync = false

    // `store.get` sees the rows only when the write has ended. Until then, reads need the cells.
    const cells = this.#cells
    this.#unwritten = [cells, ...this.#unwritten]
    this.#cells = new Map()
    this.#cellCount = 0

    const forget = (): void => {
      this.#unwritten = this.#unwritten.filter((each) => each !== cells)
    }
    return writing.then(forget)
  }

  // Cells

  /** The newest cell of a row. Undefined: the store is up to date. */
  #find(table: Table<unknown>, id: string): Cell | undefined {
    this.checkDeclared(table)

    let cell = this.#cells.get(table)?.get(id)
    for (const cells of this.#unwritten) cell ??= cells.get(table)?.get(id)
    return cell
  }

  /** The cell of a row for the next write. */
  #load(table: Table<unknown>, key: Key): Cell {
    const id = toId(key)
    const cell = this.#cells.get(table)?.get(id)
    if (cell !== undefined) return cell

    const unwritten = this.#find(table, id)
    if (unwritten !== undefined) return this.#add(table, id, unwritten.key, unwritten.present)

    const rowKey = toRowKey(table, key)
    return this.#add(table, id, rowKey.key, this.#toContent(table, rowKey.key, this.#read(rowKey)))
  }

  async #loadMany(names: readonly RowName[]): Promise<void> {
    const rows = names.map(([table, key]) => ({ table, key, id: toId(key) }))
    const missing = rows.filter(({ table, id }) => this.#find(table, id) === undefined)
    const rowKeys = missing.map(({ table, key }) => toRowKey(table, key))
    const stored = await this.store.getMany(rowKeys)

    for (const [at, { table, id }] of missing.entries()) {
      const { key } = rowKeys[at] as RowKey
      this.#add(table, id, key, this.#toContent(table, key, stored[at]))
    }
  }

  /** Keeps the error of a failed read, because `apply` may catch it, and go on as if the row did not exist. */
  #read(key: RowKey): Uint8Array | undefined {
    try {
      return this.store.get(key)
    } catch (err) {
      this.#readError = err
      throw err
    }
  }

  #add(table: Table<unknown>, id: string, key: Uint8Array, stored: Content): Cell {
    const cell = { table, key, stored, hashed: stored, present: stored }
    if (!this.#cells.has(table)) this.#cells.set(table, new Map())
    this.#cells.get(table)?.set(id, cell)
    this.#cellCount += 1
    return cell
  }

  #change(cell: Cell, content: Content): void {
    if (!this.#undo.has(cell)) this.#undo.set(cell, cell.present)
    cell.present = content
    this.#unhashed.add(cell)
    if (cell.table.sync === true) this.needsSync = true
  }

  #toContent(table: Table<unknown>, key: Uint8Array, bytes: Uint8Array | undefined): Content {
    return bytes === undefined ? NO_ROW : { value: this.#decode(table, key, bytes), bytes }
  }

  #decode(table: Table<unknown>, key: Uint8Array, bytes: Uint8Array | undefined): unknown {
    if (bytes === undefined) return undefined
    return this.#sharesValues ? table.decode(bytes, key) : decodeCopy(table, key, bytes)
  }

  #valueForReader(cell: Cell): unknown {
    return this.#sharesValues ? cell.present.value : this.#decode(cell.table, cell.key, bytesOf(cell))
  }

  /** Readers may still have the old map of a table. So each transaction that changes the table makes a new map. */
  #updateInMemory(): void {
    const changed = [...this.#undo.keys()].filter(({ table }) => table.inMemory)
    const newMaps = new Map<Table<unknown>, Map<string, unknown>>()

    for (const { table, key, present } of changed) {
      const values = newMaps.get(table) ?? new Map(this.#inMemory.get(table))
      if (present.value === undefined) values.delete(Buffer.from(key).toString())
      else values.set(Buffer.from(key).toString(), present.value)
      newMaps.set(table, values)
    }

    for (const [table, values] of newMaps) this.#inMemory.set(table, values)
  }
}

/** The present value of a row as bytes. Undefined: no such row. */
function bytesOf({ table, key, present }: Cell): Uint8Array | undefined {
  if (present.value !== undefined) present.bytes ??= encodeRow(table, key, present.value)
  return present.bytes
}

/** Entries that the row had before and still has are not written again. */
function addIndexChanges(
  { table, key, stored, present }: Cell,
  index: { puts: IndexKey[]; deletes: IndexKey[] },
): void {
  const before = indexEntriesOf(table, key, stored.value)
  const after = indexEntriesOf(table, key, present.value)
  if (before.length === 0) {
    for (const entry of after) index.puts.push(entry)
    return
  }

  // Most changes keep all entries.
  const isSame = (entry: IndexKey, at: number): boolean =>
    entry.index === after[at]?.index && Buffer.compare(entry.key, after[at].key) === 0
  if (before.length === after.length && before.every(isSame)) return

  const toText = (entry: IndexKey): string => `${entry.index} ${bytesKey(entry.key)}`
  const obsolete = new Map(before.map((entry) => [toText(entry), entry]))
  for (const entry of after) {
    const isKept = obsolete.delete(toText(entry))
    if (!isKept) index.puts.push(entry)
  }
  for (const entry of obsolete.values()) index.deletes.push(entry)
}
