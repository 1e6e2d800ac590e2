/**
 * Measures a pin with the index alone. The column `dagBytes` is not enough, because it counts a block once for each
 * parent.
 */
import { setImmediate as turn } from 'node:timers/promises'

import type { BlockRow } from '../blockstore/block-index.ts'
import type { BlockStore } from '../blockstore/block-store.ts'
import type { Pin } from './pin-table.ts'

type Store = Pick<BlockStore, 'db' | 'index'>
type Child = Pick<BlockRow, 'id' | 'pack' | 'length' | 'pending' | 'dagBytes'>

const CHILDREN = 'SELECT id, pack, length, pending, dagBytes FROM links JOIN blocks ON id = child WHERE parent = ?'
/** Other calls can run after this many rows. */
const ROWS_PER_TURN = 5_000
const COMPLETE_ROOT = 'SELECT length, dagBytes FROM blocks WHERE multihash = ? AND codec = ? AND pending = 0'

/** The bytes of the distinct blocks of a pin. Undefined if blocks are missing. */
export async function dagSize(
  store: Store,
  pin: Omit<Pin, 'clusterId'>,
  signal: AbortSignal | undefined,
): Promise<number | undefined> {
  const { db, index } = store
  const { multihash, code } = pin.cid
  if (!pin.isRecursive) return index.size(multihash.bytes)

  const root = db.get<Pick<BlockRow, 'length' | 'dagBytes'>>(COMPLETE_ROOT, multihash.bytes, code)
  if (root === undefined) return undefined
  if (root.dagBytes === root.length) return root.length

  const bytes = await storedBytes(store, pin, signal)
  // Garbage collection may have deleted blocks in the meantime.
  return index.pending(pin.cid) === 0 ? bytes : undefined
}

/** The bytes of the distinct blocks that the store has of a pin. */
export async function storedBytes(
  { db, index }: Store,
  { cid, isRecursive }: Omit<Pin, 'clusterId'>,
  signal: AbortSignal | undefined,
): Promise<number> {
  const root = index.find(cid)
  if (root === undefined) return 0

  /** One bit for each visited row, because a `Set` holds only 16 million items. */
  const visited = new Map<number, number>()
  const parents = isRecursive ? [root.id] : []
  let bytes = root.pack === null ? 0 : root.length
  let rows = 0
  for (let parent = parents.pop(); parent !== undefined; parent = parents.pop()) {
    for (const { id, pack, length, pending, dagBytes } of db.all<Child>(CHILDREN, parent)) {
      rows += 1
      const word = Math.floor(id / 32)
      const bit = 1 << (id % 32)
      const bits = visited.get(word) ?? 0
      if ((bits & bit) !== 0) continue
      visited.set(word, bits | bit)

      if (pack !== null) bytes += length
      if (pending > 0 || dagBytes > length) parents.push(id)
    }

    if (rows >= ROWS_PER_TURN) {
      rows = 0
      await turn(undefined, { signal })
    }
  }
  return bytes
}
