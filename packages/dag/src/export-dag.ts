import type { CID } from 'multiformats/cid'

import type { GetBlock } from './block-stream.ts'
import { carHeader, carSection } from './car.ts'
import { CidSet } from './cid-set.ts'
import { readRootList } from './known-blocks/root-list.ts'
import { blockLinks } from './links.ts'
import { DagWalk } from './walks/dag-walk.ts'

/**
 * Yields a CAR file of any DAG, without limits. Each block comes once, after a block that links to it, depth first, in
 * the order of Kubo. A root list is left out, and the header names its roots.
 *
 * @throws when `getBlock` fails, or a block cannot be decoded.
 */
export async function* exportDag(getBlock: GetBlock, root: CID): AsyncGenerator<Uint8Array> {
  const visited = new CidSet()
  using walk = new DagWalk(getBlock, { skip: ({ cid }) => visited.has(cid), maxPendingBytes: Infinity })
  walk.add([{ cid: root }])

  // Fail now if the root is missing, because an archive that has begun cannot report this.
  let next = await walk.next()
  const listed = next && readRootList({ cid: root, bytes: next.block })
  if (listed !== undefined) {
    walk.add(listed.map((cid) => ({ cid })))
    next = await walk.next()
  }
  yield carHeader(listed ?? [root])

  for (; next !== undefined; next = await walk.next()) {
    const { cid } = next.step
    visited.add(cid)
    walk.add(blockLinks(cid, next.block).map((link) => ({ cid: link })))
    // This is last, because the reader of the archive may release the block.
    yield* carSection({ cid, bytes: next.block })
  }
}
