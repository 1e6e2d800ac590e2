/**
 * The replicated state on disk, as rows of bytes. A state machine defines the content of the rows, and `storage` writes
 * them to disk.
 *
 * Rows are sorted by the name of their table, then by the bytes of their keys. All rows are part of the state digest
 * and of snapshots.
 */
import type { AbortOptions } from '../options.ts'

/** The pattern that the name of each table and index must match. */
export const TABLE_NAME = /^[a-z][a-z0-9-]{0,31}$/
/** The greatest length of the key of a row. */
export const MAX_KEY_BYTES = 1024

/** Identifies a row. */
export interface RowKey {
  readonly table: string
  /** At most `MAX_KEY_BYTES`. */
  readonly key: Uint8Array
}

/** A row of the replicated state. Only the state machine can decode its bytes. */
export interface Row extends RowKey {
  /** At most `MAX_ROW_BYTES`. */
  readonly value: Uint8Array
}

/** The greatest length of the value of a row. A row of this size fits into one chunk of a snapshot. */
export const MAX_ROW_BYTES = 192 * 1024

/**
 * An entry of a secondary index. It has no value. Each peer computes indexes from the rows, so they are not part of the
 * state digest and of snapshots.
 */
export interface IndexKey {
  readonly index: string
  readonly key: Uint8Array
}

/** Selects a part of one table or index. */
export interface KeyBounds extends AbortOptions {
  /** Only this key and later keys. Ignored if `after` is given. */
  readonly from?: Uint8Array | undefined
  /** Only keys before this one. */
  readonly before?: Uint8Array | undefined
  /** Begin with the last key. */
  readonly reverse?: boolean
  readonly limit?: number
}

/** Selects keys of one index. */
export interface IndexRange extends KeyBounds {
  readonly index: string
  /** Only keys that begin with these bytes. */
  readonly prefix?: Uint8Array
  /** Only keys after this one. */
  readonly after?: Uint8Array
}

/** Everything about the state at one applied index except the rows. Written in the same batch as the rows. */
export interface StateMeta {
  readonly appliedIndex: number
  readonly appliedTerm: number
  /** The head of the hash chain at `appliedIndex`, 32 bytes. */
  readonly head: Uint8Array
  /** The sum of the SHA-256 hashes of all rows, modulo 2²⁵⁶, 32 bytes big endian. */
  readonly digest: Uint8Array
  /** The membership at `appliedIndex`, encoded as in its log entry. Empty: none. */
  readonly membership: Uint8Array
  readonly membershipIndex: number
  /**
   * The time of the last entry, as its leader knew it, in Unix milliseconds. It can go back when another peer leads.
   */
  readonly committedTimeMs: number
  /**
   * The version of the newest operation that was applied. A peer that does not support this version must not open the
   * state.
   */
  readonly operationVersion: number
}

/** The meta data of an empty state. */
export const EMPTY_STATE_META: StateMeta = Object.freeze({
  appliedIndex: 0,
  appliedTerm: 0,
  head: new Uint8Array(32),
  digest: new Uint8Array(32),
  membership: new Uint8Array(0),
  membershipIndex: 0,
  committedTimeMs: 0,
  operationVersion: 0,
})

/** One atomic batch: the changed rows and index keys, and the meta data after them. */
export interface StateWrite {
  readonly puts: readonly Row[]
  readonly deletes: readonly RowKey[]
  readonly index?: { readonly puts: readonly IndexKey[]; readonly deletes: readonly IndexKey[] }
  readonly meta: StateMeta
}

/** Selects rows of the state. `from` and `before` need a `table`. */
export interface RowRange extends KeyBounds {
  readonly table?: string
  /** Read the rows after this key. */
  readonly after?: RowKey
}

/** The state at one moment. It uses disk space until it is closed. */
export interface StateSnapshot extends AsyncDisposable {
  readonly meta: StateMeta
  /** Chunks of rows in order. Each chunk has at most 256 rows and about 64 KiB. At most one chunk is read ahead. */
  rows(range?: RowRange): AsyncIterable<readonly Row[]>
  /** Chunks of index keys in order. */
  indexKeys(range: IndexRange): AsyncIterable<readonly Uint8Array[]>
  /** The values of these rows, in the order of the keys. Undefined: no such row. */
  getMany(keys: readonly RowKey[]): Promise<readonly (Uint8Array | undefined)[]>
  /** Releases the snapshot, so that the database can delete old rows. */
  close(): Promise<void>
}

/** The current state. It has one writer, and applies writes in the order of the calls. */
export interface StateStore {
  /** The number of this state database. A snapshot or a rollback creates a database with a higher number. */
  readonly stateNumber: number
  /** The meta data of the last write that has begun. Reads may not see the running writes yet. */
  readonly meta: StateMeta
  /** The value of a row. Undefined: no such row. Blocks the thread while the disk reads. */
  get(key: RowKey): Uint8Array | undefined
  /** The values of these rows at the time of the call, in the order of the keys. Undefined: no such row. */
  getMany(keys: readonly RowKey[]): Promise<readonly (Uint8Array | undefined)[]>
  /**
   * Writes one atomic batch. With `sync`, this batch and all earlier ones are safely on disk when the promise resolves.
   */
  write(write: StateWrite, options: { readonly sync: boolean }): Promise<void>
  /** Deletes the keys of all indexes, in several batches and without a sync. No write may run meanwhile. */
  clearIndexes(): Promise<void>
  /**
   * Opens a view with all writes that have begun. It includes failed writes, so that a peer with a full disk stays
   * readable. The caller must close it.
   */
  snapshot(): Promise<StateSnapshot>
}

/** Receives a new state while the old state is still in use. The log store later switches to the new state. */
export interface StateReceiver {
  /** The number of the new state database. */
  readonly stateNumber: number
  /** Writes rows, and the index keys that belong to them. */
  write(rows: readonly Row[], index?: readonly IndexKey[]): Promise<void>
  /** Writes the meta data and syncs everything to disk. */
  finish(meta: StateMeta): Promise<void>
  /** Deletes the received rows. May be called several times. */
  abort(): Promise<void>
}
