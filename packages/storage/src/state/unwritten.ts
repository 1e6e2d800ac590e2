/**
 * Adds writes that have not finished to a snapshot of a database. So a reader does not wait for a slow disk, and loses
 * nothing on a full one.
 */
import {
  type BatchOperation,
  DEFAULT_CHUNK_ENTRIES,
  type KeyRange,
  type KeyValue,
  type KeyValueSnapshot,
} from '../key-value.ts'
import { toText } from '../record/bytes.ts'

type SnapshotReader = Pick<KeyValueSnapshot, 'getMany' | 'range'>

/** Most writes finish before anybody reads them, so their index is made on demand. */
export class UnwrittenBatch {
  readonly #operations: readonly BatchOperation[]
  #byKey: ReadonlyMap<string, BatchOperation> | undefined

  constructor(operations: readonly BatchOperation[]) {
    this.#operations = operations
  }

  get byKey(): ReadonlyMap<string, BatchOperation> {
    this.#byKey ??= new Map(this.#operations.map((each) => [toText(each.key), each]))
    return this.#byKey
  }
}

/** @param batches - the oldest first. The snapshot may contain some of them already. */
export function withUnwritten(snapshot: KeyValueSnapshot, batches: readonly UnwrittenBatch[]): SnapshotReader {
  if (batches.length === 0) return snapshot

  return {
    getMany: async (keys) => {
      const stored = await snapshot.getMany(keys)
      return keys.map(toText).map((key, at) => {
        const newer = batches.findLast(({ byKey }) => byKey.has(key))?.byKey.get(key)
        if (newer === undefined) return stored[at]
        return newer.kind === 'put' ? copy(newer).value : undefined
      })
    },
    range: (range = {}) => readRange(snapshot, range, selectOperations(batches, range)),
  }
}

/** The newest operation for each key in the range. */
function selectOperations(batches: readonly UnwrittenBatch[], range: KeyRange): ReadonlyMap<string, BatchOperation> {
  const [gte = '', gt, lt] = [range.gte, range.gt, range.lt].map((key) => key && toText(key))
  const isInRange = (key: string): boolean =>
    (gt === undefined ? key >= gte : key > gt) && (lt === undefined || key < lt)

  const selected = new Map<string, BatchOperation>()
  for (const { byKey } of batches) {
    for (const [key, each] of byKey) {
      if (isInRange(key)) selected.set(key, each)
    }
  }
  return selected
}

/** Merges the stored entries with the newer operations, in the order of the range. */
async function* readRange(
  snapshot: KeyValueSnapshot,
  range: KeyRange,
  newer: ReadonlyMap<string, BatchOperation>,
): AsyncGenerator<readonly KeyValue[], void, void> {
  const { limit = Infinity, chunkEntries = DEFAULT_CHUNK_ENTRIES } = range
  const direction = range.reverse === true ? -1 : 1
  const compareKeys = (a: KeyValue, b: KeyValue): number => direction * Buffer.compare(a.key, b.key)
  const puts = [...newer.values()]
    .filter((each) => each.kind === 'put')
    .map(copy)
    .sort(compareKeys)

  let left = limit
  const toChunks = function* (entries: readonly KeyValue[]): Generator<readonly KeyValue[]> {
    const wanted = entries.slice(0, left)
    left -= wanted.length
    for (let at = 0; at < wanted.length; at += chunkEntries) yield wanted.slice(at, at + chunkEntries)
  }

  // Each deletion may hide one stored entry.
  const stored = limit === Infinity ? range : { ...range, limit: limit + newer.size - puts.length }
  for await (const chunk of snapshot.range(stored)) {
    const later = puts.findIndex((put) => compareKeys(put, chunk.at(-1) as KeyValue) > 0)
    const earlier = puts.splice(0, later === -1 ? puts.length : later)
    yield* toChunks([...chunk.filter(({ key }) => !newer.has(toText(key))), ...earlier].sort(compareKeys))
    if (left === 0) return
  }

  yield* toChunks(puts)
}

/** Readers get plain arrays of their own, as from the disk. */
function copy({ key, value }: KeyValue): KeyValue {
  return { key: new Uint8Array(key), value: new Uint8Array(value) }
}
