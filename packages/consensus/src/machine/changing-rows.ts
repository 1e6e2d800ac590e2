import type { Row, RowKey } from '@pinset/interface'
/** The rows of the state in memory, while a list of entries is applied. */
import { bytesKey } from '@pinset/model'
import { invariant } from '@pinset/raft'

import { bytesEqual } from '../codec/fields.ts'
import { StateDigest } from './digests.ts'

/** A short text that identifies a row. Most rows are pins, and no CID begins with a letter. */
export function rowId({ table, key }: RowKey): string {
  return table === 'pin' ? bytesKey(key) : table + bytesKey(key)
}

/** A row of the state while entries are applied. Undefined: the state has no such row. */
export interface LoadedRow {
  readonly key: RowKey
  readonly before: Uint8Array | undefined
  value: Uint8Array | undefined
}

/** By row id. */
export type LoadedRows = Map<string, LoadedRow>

/** The rows that entries read and change. */
export class ChangingRows {
  readonly #rows: LoadedRows

  /** @param loaded - will contain the changes. */
  constructor(loaded: LoadedRows) {
    this.#rows = loaded
  }

  /** The row with this key, which must be loaded. Set its `value` to change it. */
  at(key: RowKey): LoadedRow {
    const id = rowId(key)
    const row = this.#rows.get(id)
    invariant(row !== undefined, () => `the row ${JSON.stringify(id)} was loaded`)
    return row
  }

  get(key: RowKey): Uint8Array | undefined {
    return this.at(key).value
  }

  put(key: RowKey, value: Uint8Array): void {
    this.at(key).value = value
  }

  /** Put a row that does not exist yet. It need not be loaded. */
  insert(key: RowKey, value: Uint8Array): void {
    const id = rowId(key)
    this.#rows.set(id, { key, before: this.#rows.get(id)?.before, value })
  }

  delete(key: RowKey): void {
    this.at(key).value = undefined
  }

  /** The changes, each row at most once, and the digest of the state after them. */
  finish(digestBefore: Uint8Array): {
    readonly puts: readonly Row[]
    readonly deletes: readonly RowKey[]
    readonly digest: Uint8Array
  } {
    const digest = new StateDigest(digestBefore)
    const puts: Row[] = []
    const deletes: RowKey[] = []
    for (const { key, before, value } of this.#rows.values()) {
      if (before === value || (before !== undefined && value !== undefined && bytesEqual(before, value))) continue
      if (before !== undefined) digest.remove({ ...key, value: before })
      if (value === undefined) {
        deletes.push(key)
        continue
      }
      const row = { table: key.table, key: key.key, value }
      digest.add(row)
      puts.push(row)
    }
    return { puts, deletes, digest: digest.bytes() }
  }
}
