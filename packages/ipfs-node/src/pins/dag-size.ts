/** Measures a pin with the index alone. The column `dagBytes` is not enough, because it counts a block once for each parent. */
import { setImmediate as turn } from 'node:timers/promises'

import type { BlockRow } from '../blockstore/block-index.ts'
import type { BlockStore } from '../blockstore/block-store.ts'
import type { Pin } from './pin-table.ts'

const CHILDREN = 'SELECT id, length, dagBytes FROM links JOIN blocks ON id = child WHERE parent = ?'
/** Other calls can run after this many rows. */
const ROWS_PER_TURN = 5_000

/** The bytes of the distinct blocks of a pin. Undefined if blocks are missing. */
export async function dagSize(
  { db, index }: Pick<BlockStore, 'db' | 'index'>,
  { cid, isRecursive }: Omit<Pin, 'owner'>,
  signal: AbortSignal,
): Promise<number | undefined> {
  if (!isRecursive) return index.size(cid.multihash.bytes)
  const root = index.find(cid)
  if (root?.pending !== 0) return undefined
  /** One bit for each visited row, because a `Set` holds only 16 million items. */
  const visited = new Map<number, number>()
  const parents = [root.id]
  let bytes = root.length
  let rows = 0
  for (let parent = parents.pop(); parent !== undefined; parent = parents.pop()) {
    for (const { id, length, dagBytes } of db.all<Pick<BlockRow, 'id' | 'length' | 'dagBytes'>>(CHILDREN, parent)) {
      rows += 1
      const [word, bit] = [Math.floor(id / 32), 1 << (id % 32)]
      const bits = visited.get(word) ?? 0
      if ((bits & bit) !== 0) continue
      visited.set(word, bits | bit)
      bytes += length
      if (dagBytes > length) parents.push(id)
    }
    if (rows < ROWS_PER_TURN) continue
    rows = 0
    await turn(undefined, { signal })
  }
  // Garbage collection may have deleted blocks in the meantime.
  return index.find(cid)?.pending === 0 ? bytes : undefined
}
