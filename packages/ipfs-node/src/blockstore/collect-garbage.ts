/**
 * Deletes the blocks that no pin and no transfer needs. It works on the index, and reads only the blocks that it moves.
 *
 * A block is garbage if it has no parent, no pin and no transfer. Its deletion may make its children garbage. Each step
 * decides and deletes in one transaction, so pins and uploads can run between the steps, and a crash loses nothing.
 */
import * as Digest from 'multiformats/hashes/digest'
import type { MultihashDigest } from 'multiformats/hashes/interface'
import { setImmediate } from 'node:timers/promises'

import type { BlockRow } from './block-index.ts'
import type { BlockStore } from './block-store.ts'

export interface CollectOptions {
  readonly signal: AbortSignal
  /** Free every deleted byte, even if this moves many blocks. */
  readonly isUrgent?: boolean
  /** Called whenever the disk has got more free space. */
  readonly onFreed?: () => void
}

interface Reference {
  readonly key: number | string
  readonly value: number
  readonly isIndexed: 0 | 1
}

const REFERENCES = [
  { table: 'links', index: 'linksByChild', key: 'parent', value: 'child', first: 0 },
  { table: 'pins', index: 'pinsByBlock', key: 'cid', value: 'block', first: '' },
]
const IS_UNREFERENCED = `NOT EXISTS (SELECT 1 FROM links WHERE child = blocks.id)
  AND NOT EXISTS (SELECT 1 FROM pins WHERE block = blocks.id AND isRecursive)`
/** A step blocks the event loop for some milliseconds. */
const SEARCH_ROWS = 8192
const STEP_ROWS = 256
/** A pack is compacted if this share of it is dead, or if it has only a few live bytes. */
const MIN_DEAD_SHARE = 0.1
const FEW_BYTES = 1 << 20

/** Run one collection at a time. @returns the deleted blocks. */
export async function* collectGarbage(store: BlockStore, options: CollectOptions): AsyncGenerator<MultihashDigest> {
  const { db, disk, index } = store
  const { signal, isUrgent = false, onFreed } = options
  await checkReferences(store, signal)
  const lastId = db.get<{ id: number | null }>('SELECT max(id) AS id FROM blocks')?.id ?? 0
  for (let after = 0; after < lastId; after += SEARCH_ROWS) {
    const sql = `SELECT id FROM blocks WHERE id > ? AND id <= ? AND ${IS_UNREFERENCED}`
    const candidates = db.all<{ id: number }>(sql, after, after + SEARCH_ROWS).map(({ id }) => id)
    do {
      await setImmediate(undefined, { signal })
      const ids = candidates.splice(-STEP_ROWS)
      const { deleted, children } = db.transaction(() => deleteUnreferenced(store, ids))
      for (const child of children) candidates.push(child)
      yield* deleted
    } while (candidates.length > 0)
  }
  const packs = index
    .packs()
    .map((pack) => ({ ...pack, liveBytes: pack.bytes - pack.deadBytes }))
    .filter(({ bytes, deadBytes, liveBytes }) => {
      return deadBytes > 0 && (isUrgent || liveBytes <= FEW_BYTES || deadBytes >= bytes * MIN_DEAD_SHARE)
    })
  const failures: unknown[] = []
  for (const { id } of packs.sort((a, b) => a.liveBytes - b.liveBytes)) {
    // If one pack cannot be read, the others are still compacted.
    if (await disk.compact(id, signal).catch((err: unknown) => void failures.push(err))) onFreed?.()
    signal.throwIfAborted()
  }
  await store.createBallast()
  if (failures.length === 0) return
  store.diskCheck.suspect()
  throw failures[0]
}

/**
 * SQLite has no checksums, and one flipped bit can turn a pinned DAG into garbage. But each link and each pin is in a
 * table and in an index, so this compares both.
 */
async function checkReferences({ db }: BlockStore, signal: AbortSignal): Promise<void> {
  for (const { table, index, key, value, first } of REFERENCES) {
    const sql = `
      SELECT ${key} AS key, ${value} AS value, EXISTS (
        SELECT 1 FROM ${table} INDEXED BY ${index} WHERE ${value} = a.${value} AND ${key} = a.${key}
      ) AS isIndexed FROM ${table} a WHERE (${key}, ${value}) > (?, ?) ORDER BY ${key}, ${value} LIMIT ${SEARCH_ROWS}`
    for (let after: Reference | undefined = { key: first, value: 0, isIndexed: 1 }; after !== undefined;) {
      await setImmediate(undefined, { signal })
      const page: Reference[] = db.all(sql, after.key, after.value)
      if (page.some(({ isIndexed }) => isIndexed === 0)) db.discard(new Error(`${table} and ${index} differ`))
      after = page.at(-1)
    }
  }
}

function deleteUnreferenced(
  store: BlockStore,
  ids: readonly number[],
): { readonly deleted: readonly MultihashDigest[]; readonly children: readonly number[] } {
  const { db, index } = store
  const deleted: MultihashDigest[] = []
  const children = ids.flatMap((id) => {
    const row = db.get<BlockRow>(`SELECT * FROM blocks WHERE id = ? AND ${IS_UNREFERENCED}`, id)
    if (row === undefined || store.isHeld(row)) return []
    const former = index.unlink(row)
    // A direct pin keeps the block, but not its children.
    const isPinned = db.get('SELECT 1 FROM pins WHERE block = ?', id) !== undefined
    if (!isPinned && index.delete(row)) deleted.push(Digest.decode(row.multihash))
    return former
  })
  return { deleted, children }
}
