/**
 * What this package needs from a disk: databases of keys and values, sorted by key. `LevelEnvironment` is a real disk,
 * and `MemoryDisk` is a disk for tests.
 *
 * Do not change keys and values after you have passed them in.
 */
import type { AbortOptions } from '@pinset/interface'

/** An entry of a database. */
export interface KeyValue {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

/** One change in an atomic batch. Deleting a missing key does nothing. */
export type BatchOperation =
  | { readonly kind: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly kind: 'delete'; readonly key: Uint8Array }

export interface KeyRange extends AbortOptions {
  readonly gte?: Uint8Array
  readonly gt?: Uint8Array
  readonly lt?: Uint8Array
  /** Begin with the last key. */
  readonly reverse?: boolean
  /**
   * The most entries.
   *
   * @default unlimited
   */
  readonly limit?: number
  /**
   * Entries per chunk.
   *
   * @default 256
   */
  readonly chunkEntries?: number
  /**
   * A chunk ends once it has this many bytes.
   *
   * @default 65536
   */
  readonly chunkBytes?: number
}

export const DEFAULT_CHUNK_ENTRIES = 256
export const DEFAULT_CHUNK_BYTES = 64 * 1024

/** Reads a database, or a snapshot of it. Keys are sorted by their bytes. */
export interface KeyValueReader {
  /** The value of a key. Undefined: no such key. */
  get(key: Uint8Array): Promise<Uint8Array | undefined>
  /** All values are from the same point in time. */
  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>
  /** Chunks of entries in order, all from the same point in time. Fails once the reader is closed. */
  range(range?: KeyRange): AsyncIterable<readonly KeyValue[]>
}

/** The database at one point in time. It needs disk space until it is closed. */
export interface KeyValueSnapshot extends KeyValueReader {
  /** Ranges that are still being read fail. Further calls do nothing. */
  close(): Promise<void>
}

/** An open database. */
export interface KeyValueStore extends KeyValueReader {
  /** For messages. */
  readonly path: string
  /** As `get`, but blocks the thread while the disk reads. */
  getSync(key: Uint8Array): Uint8Array | undefined
  /**
   * Carries out all operations or none. Batches take effect in the order of the calls.
   *
   * With `sync`, this batch and all earlier ones are on disk when the promise resolves. After a failed batch, all later
   * ones fail with the same error. If the disk is full, the error has the code ENOSPC or EDQUOT.
   */
  batch(operations: readonly BatchOperation[], options: { readonly sync: boolean }): Promise<void>
  /** Contains all finished batches, and perhaps some that are still being written. */
  snapshot(): KeyValueSnapshot
  /**
   * Compares the files with their checksums, which normal reads do not do. Files that were checked before are skipped.
   *
   * @throws {CorruptError} when a file is damaged.
   */
  check(options: CheckOptions): Promise<void>
  /** Waits for batches that are being written, and closes all snapshots. Further calls do nothing. */
  close(): Promise<void>
}

export interface CheckOptions extends AbortOptions {
  /**
   * Also check files that were checked before.
   *
   * @default false
   */
  readonly all?: boolean
}

/** The options of `KeyValueEnvironment.open`. */
export interface OpenOptions {
  /** True: the database must not exist yet. False: it must exist. */
  readonly create: boolean
  /**
   * Check all data first, and not only the parts that every read uses. The caller must then look for missing writes
   * itself. Otherwise, all unsynced writes after a missing one are dropped.
   *
   * @default false
   */
  readonly checkData?: boolean
  /**
   * What may be dropped after a power cut in which sectors have arrived out of order.
   *
   * - `synced`: the caller syncs every batch. Only a last batch whose sync may not have ended is dropped.
   * - `replayable`: the caller can repeat its batches. The first damaged batch and all later ones are dropped.
   *
   * @default such a database counts as damaged
   */
  readonly batches?: 'synced' | 'replayable'
}

/** The databases and small files in one directory. Each change is on disk when its promise resolves. */
export interface KeyValueEnvironment {
  /** The directory, for messages. */
  readonly location: string
  /** Sorted names of the databases in a directory; null if the directory does not exist. */
  list(directory: string): Promise<readonly string[] | null>
  /**
   * Opens `<directory>/<name>`. Everything in the open database is on disk, also a batch whose sync has failed before.
   *
   * @throws {DatabaseMissingError} when it does not exist.
   * @throws {LockedError} when another process uses it.
   * @throws {CorruptError} when it is damaged. Nothing was changed.
   */
  open(name: string, options: OpenOptions): Promise<KeyValueStore>
  /** The content of a small file; null if it does not exist. */
  readFile(name: string): Promise<Uint8Array | null>
  /** Replaces a file. After a crash, there is the old file or the new one. */
  writeFile(name: string, content: Uint8Array): Promise<void>
  /** Deletes a closed database, or a directory of closed databases. It does not have to exist. */
  remove(path: string): Promise<void>
  /** Renames a directory of closed databases. `to` must not exist. */
  rename(from: string, to: string): Promise<void>
}
