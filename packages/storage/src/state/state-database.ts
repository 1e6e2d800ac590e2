/** A state on disk: the rows, and the index up to which entries are applied. */
import type { RowKey, StateMeta, StateSnapshot, StateStore, StateWrite } from '@pinset/interface'
import { invariant } from '@pinset/raft'
import { Conditions } from '@pinset/resources'

import type { FailStop } from '../fail-stop.ts'
import type {
  BatchOperation,
  CheckOptions,
  KeyValue,
  KeyValueReader,
  KeyValueSnapshot,
  KeyValueStore,
} from '../key-value.ts'
import { checkFormat } from '../record/format.ts'
import {
  ALL_INDEX_KEYS,
  META_KEY,
  decodeMeta,
  decodeRow,
  decodeRowValue,
  indexRangeToKeys,
  indexToOperations,
  metaToPut,
  rowKeyToKey,
  rowRangeToKeys,
  rowToPut,
  withoutName,
} from './state-records.ts'
import { UnwrittenBatch, withUnwritten } from './unwritten.ts'

/** @throws {CorruptError} when the state is damaged or not complete. */
export async function readStateMeta(store: KeyValueStore): Promise<StateMeta> {
  const { path } = store
  await checkFormat(store, 'pinset-state', path)
  return decodeMeta(await store.get(META_KEY), path)
}

export class StateDatabase implements StateStore {
  readonly stateNumber: number
  readonly #store: KeyValueStore
  readonly #failStop: FailStop
  /** Snapshots that are open, or are being opened. */
  readonly #handles = new Set<KeyValueSnapshot>()
  /** Writes that are under way or have failed, the oldest first. */
  readonly #unwritten = new Set<UnwrittenBatch>()
  #meta: StateMeta
  #durableAppliedIndex: number
  readonly #numberInUse: () => number
  readonly #conditions = new Conditions()

  /** `numberInUse` is the number of the state that the log uses now. */
  constructor(
    stateNumber: number,
    store: KeyValueStore,
    failStop: FailStop,
    meta: StateMeta,
    numberInUse: () => number,
  ) {
    this.stateNumber = stateNumber
    this.#store = store
    this.#failStop = failStop
    this.#numberInUse = numberInUse
    this.#meta = meta
    this.#durableAppliedIndex = meta.appliedIndex
  }

  get meta(): StateMeta {
    return this.#meta
  }

  /** The state is on disk up to this index. */
  get durableAppliedIndex(): number {
    return this.#durableAppliedIndex
  }

  get(rowKey: RowKey): Uint8Array | undefined {
    const key = rowKeyToKey(rowKey)
    try {
      const value = this.#store.getSync(key)
      return value && decodeRowValue(key, value, this.#store.path)
    } catch (err) {
      throw this.#failStop.readFailed('state', err)
    }
  }

  async getMany(keys: readonly RowKey[]): Promise<readonly (Uint8Array | undefined)[]> {
    return await this.#failStop.guard('state', readMany(this.#store, keys, this.#store.path))
  }

  async write(write: StateWrite, options: { readonly sync: boolean }): Promise<void> {
    const { meta } = write
    invariant(
      this.#numberInUse() === this.stateNumber,
      () => `state ${this.stateNumber} must not be written after the log has switched to another state`,
    )
    invariant(
      meta.appliedIndex >= this.#meta.appliedIndex,
      () => `the applied index must not go back: ${this.#meta.appliedIndex} to ${meta.appliedIndex}`,
    )

    // Snapshots show the write from now on, even if the disk is slow or refuses it.
    const operations = writeToOperations(write)
    this.#meta = meta
    const batch = new UnwrittenBatch(operations)
    this.#unwritten.add(batch)

    this.#failStop.check()
    try {
      await this.#store.batch(operations, options)
    } catch (err) {
      throw this.#failStop.writeFailed('the state', err)
    }

    this.#unwritten.delete(batch)
    if (options.sync) this.#durableAppliedIndex = Math.max(this.#durableAppliedIndex, meta.appliedIndex)
  }

  async clearIndexes(): Promise<void> {
    const toDelete = ({ key }: KeyValue): BatchOperation => ({ kind: 'delete', key })
    for await (const deletes of this.#decode(() => this.#store.range(ALL_INDEX_KEYS), toDelete)) {
      this.#failStop.check()
      try {
        await this.#store.batch(deletes, { sync: false })
      } catch (err) {
        throw this.#failStop.writeFailed('the indexes', err)
      }
    }
  }

  async snapshot(): Promise<StateSnapshot> {
    const handle = this.#store.snapshot()
    this.#handles.add(handle)
    const reader = withUnwritten(handle, [...this.#unwritten])
    const { path } = this.#store

    let closing: Promise<void> | undefined
    const close = (): Promise<void> => {
      closing ??= handle.close().finally(() => this.#release(handle))
      return closing
    }

    return {
      meta: this.#meta,
      rows: (range = {}) =>
        this.#decode(
          () => reader.range({ ...range, ...rowRangeToKeys(range) }),
          (row) => decodeRow(row, path, range.table),
        ),
      indexKeys: (range) =>
        this.#decode(
          () => reader.range({ ...range, ...indexRangeToKeys(range) }),
          ({ key }) => withoutName(key),
        ),
      getMany: (keys) => this.#failStop.guard('state', readMany(reader, keys, path)),
      close,
      [Symbol.asyncDispose]: close,
    }
  }

  check(options: CheckOptions): Promise<void> {
    return this.#store.check(options)
  }

  /** Resolves when no snapshot is open any more. */
  async unused(): Promise<void> {
    await this.#conditions.until(() => this.#handles.size === 0)
  }

  /** Waits for the writes that are under way, and closes all snapshots. */
  async close(): Promise<void> {
    await Promise.all(
      [...this.#handles].map(async (handle) => {
        await handle.close()
        this.#release(handle)
      }),
    )
    await this.#store.close()
  }

  async *#decode<Item>(
    read: () => AsyncIterable<readonly KeyValue[]>,
    decode: (entry: KeyValue) => Item,
  ): AsyncGenerator<readonly Item[]> {
    try {
      for await (const chunk of read()) yield chunk.map(decode)
    } catch (err) {
      throw this.#failStop.readFailed('state', err)
    }
  }

  #release(handle: KeyValueSnapshot): void {
    if (this.#handles.delete(handle)) this.#conditions.check()
  }
}

/** Rows, indexes and the applied index go into one batch, so that they fit each other after a crash. */
function writeToOperations(write: StateWrite): readonly BatchOperation[] {
  const operations: BatchOperation[] = write.puts.map(rowToPut)
  for (const rowKey of write.deletes) operations.push({ kind: 'delete', key: rowKeyToKey(rowKey) })
  if (write.index !== undefined) {
    for (const each of indexToOperations(write.index)) operations.push(each)
  }
  operations.push(metaToPut(write.meta))
  return operations
}

async function readMany(
  reader: Pick<KeyValueReader, 'getMany'>,
  keys: readonly RowKey[],
  path: string,
): Promise<readonly (Uint8Array | undefined)[]> {
  const stored = keys.map(rowKeyToKey)
  const values = await reader.getMany(stored)
  return values.map((value, at) => value && decodeRowValue(stored[at] as Uint8Array, value, path))
}
