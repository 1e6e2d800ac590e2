/**
 * Compares DAGs with the index alone. A block with only one parent has the same roots as this parent, and counts as a
 * part of it. So the memory grows with the differences between the DAGs, and not with their size.
 */
import { type DagPart, measureOverlap, RAW } from '@pinset/dag'
import type { OverlapGroup } from '@pinset/interface'
import { isSliceOver, pause } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import type { BlockStore } from '../blockstore/block-store.ts'

interface Child {
  readonly id: number
  readonly codec: number
  readonly bytes: number
  readonly isShared: 0 | 1
}

const STORED_BYTES = 'iif(pack IS NULL, 0, length) AS bytes'
const BLOCK = `SELECT ${STORED_BYTES} FROM blocks WHERE id = ?`
const CHILDREN = `
  SELECT id, codec, ${STORED_BYTES},
    EXISTS (SELECT 1 FROM links other WHERE other.child = id AND other.parent <> own.parent) AS isShared
  FROM links own JOIN blocks ON id = own.child WHERE own.parent = ?`

/** See `IpfsCopies.overlap`. */
export async function findOverlap(
  { db, index }: Pick<BlockStore, 'db' | 'index'>,
  roots: readonly CID[],
  signal: AbortSignal,
): Promise<readonly OverlapGroup[]> {
  const ids = roots.map((cid) => index.find(cid)?.id)
  const rootIds = new Set(ids)

  const read = async (top: number): Promise<DagPart<number>> => {
    const links = new Set<number>()
    const parents = [top]
    let bytes = db.get<Pick<Child, 'bytes'>>(BLOCK, top)?.bytes ?? 0

    for (let parent = parents.pop(); parent !== undefined; parent = parents.pop()) {
      if (isSliceOver()) await pause()
      signal.throwIfAborted()

      for (const child of db.all<Child>(CHILDREN, parent)) {
        if (child.isShared === 1 || rootIds.has(child.id)) {
          links.add(child.id)
        } else {
          bytes += child.bytes
          if (child.codec !== RAW) parents.push(child.id)
        }
      }
    }
    return { bytes, links }
  }

  return await measureOverlap(ids, { read, parallelReads: 1, signal })
}
