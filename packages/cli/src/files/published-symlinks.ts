/** Finds the symbolic links of a website. Only its first block shows that an entry is a link. */
import { DAG_PB, DagWalk, type GetBlock } from '@pinset/dag'
import { decodeNode } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

import type { Context } from '../context.ts'
import { SymlinkList } from '../views/symlink-list.ts'
import { runningSource } from './content-source.ts'

/** A warning must not cost the download of a large website. */
const LIMITS = { maxBlocks: 100_000, maxBytes: 256 << 20 }

/**
 * Names the links, and says so if it has not seen all files.
 *
 * @param waitMs - how long the peer waits for a block from other nodes.
 */
export async function warnOfSymlinks(context: Context, root: CID, waitMs: number): Promise<void> {
  using source = runningSource(context.client, waitMs)
  const links = new SymlinkList()
  const isComplete = await collectLinks(source.reader(root), root, links).catch(() => false)

  links.warnOfGateway(context)
  if (!isComplete) context.note('not all files could be checked for symbolic links, which do not work for visitors')
}

/** @returns false if a limit has ended the search. */
async function collectLinks(getBlock: GetBlock, root: CID, links: SymlinkList): Promise<boolean> {
  using walk = new DagWalk<{ readonly cid: CID; readonly path: string }>(getBlock, {
    skip: ({ cid }) => cid.code !== DAG_PB,
  })
  walk.add([{ cid: root, path: '' }])

  for (let blocks = 0, bytes = 0; blocks < LIMITS.maxBlocks && bytes < LIMITS.maxBytes; blocks += 1) {
    const next = await walk.next()
    if (next === undefined) return true
    bytes += next.block.byteLength

    const { path } = next.step
    const node = decodeNode(next.step.cid, next.block)
    if (node.kind === 'symlink') links.add(path, node.target)
    if (node.kind !== 'directory') continue

    const entries = node.entries.map(({ cid, name }) => ({ cid, path: `${path}/${name.toString()}` }))
    walk.add([...entries, ...node.shards.map(({ cid }) => ({ cid, path }))])
  }
  return false
}
