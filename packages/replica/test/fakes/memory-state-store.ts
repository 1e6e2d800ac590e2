/** A state store in memory: rows in order, snapshots that do not change. */
import {
  EMPTY_STATE_META,
  type IndexKey,
  type IndexRange,
  type Row,
  type RowKey,
  type RowRange,
  type StateMeta,
  type StateSnapshot,
  type StateStore,
  type StateWrite,
} from '@pinset/interface'

import { compareRowKeys } from '../../src/snapshot/chunks.ts'

export class MemoryStateStore implements StateStore {
  readonly stateNumber = 1
  meta: StateMeta = EMPTY_STATE_META
  readonly rows = new Map<string, Row>()
  readonly index = new Map<string, IndexKey>()
  /** How many rows were read so far. */
  rowsRead = 0

  get(key: RowKey): Uint8Array | undefined {
    this.rowsRead += 1
    return this.peek(key)
  }

  /** As `get`, but does not count. */
  peek(key: RowKey): Uint8Array | undefined {
    return this.rows.get(rowId(key))?.value
  }

  getMany(keys: readonly RowKey[]): Promise<readonly (Uint8Array | undefined)[]> {
    return Promise.resolve(keys.map((key) => this.get(key)))
  }

  write(write: StateWrite): Promise<void> {
    this.writeNow(write)
    return Promise.resolve()
  }

  writeNow({ puts, deletes, index, meta }: StateWrite): void {
    for (const key of index?.deletes ?? []) this.index.delete(textOfKey(key))
    for (const key of index?.puts ?? []) this.index.set(textOfKey(key), key)
    for (const key of deletes) this.rows.delete(rowId(key))
    for (const row of puts) {
      this.rows.set(rowId(row), { ...row, key: Uint8Array.from(row.key), value: Uint8Array.from(row.value) })
    }
    this.meta = meta
  }

  async clearIndexes(): Promise<void> {
    this.index.clear()
  }

  ordered(): readonly Row[] {
    return [...this.rows.values()].sort(compareRowKeys)
  }

  snapshot(): Promise<StateSnapshot> {
    return Promise.resolve(new MemorySnapshot(this, this.meta, this.ordered()))
  }
}

function rowId({ table, key }: RowKey): string {
  return `${table} ${Buffer.from(key).toString('hex')}`
}

function textOfKey({ index, key }: IndexKey): string {
  return `${index} ${Buffer.from(key).toString('hex')}`
}

class MemorySnapshot implements StateSnapshot {
  readonly meta: StateMeta
  readonly #rows: readonly Row[]

  readonly #index: readonly IndexKey[]

  constructor(store: MemoryStateStore, meta: StateMeta, rows: readonly Row[]) {
    this.meta = meta
    this.#rows = rows
    this.#index = [...store.index.values()]
  }

  async *indexKeys({ index }: IndexRange): AsyncGenerator<readonly Uint8Array[]> {
    const keys = this.#index.filter((each) => each.index === index).map(({ key }) => key)
    if (keys.length > 0) yield keys.toSorted((a, b) => Buffer.compare(a, b))
  }

  async getMany(keys: readonly RowKey[]): Promise<readonly (Uint8Array | undefined)[]> {
    return keys.map((key) => this.#rows.find((row) => rowId(row) === rowId(key))?.value)
  }

  async *rows({ table, after, limit = Infinity }: RowRange = {}): AsyncGenerator<readonly Row[]> {
    const rows = this.#rows
      .filter(
        (row) =>
          (table === undefined || row.table === table) && (after === undefined || compareRowKeys(row, after) > 0),
      )
      .slice(0, limit)
    for (let at = 0; at < rows.length; at += 256) {
      await Promise.resolve()
      yield rows.slice(at, at + 256)
    }
  }

  close(): Promise<void> {
    return Promise.resolve()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
