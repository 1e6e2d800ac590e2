/** Finds out whether content has no data, like a folder whose disk is not mounted. */
import { DagFrontier, findEmptyBlock, type GetBlock, IDENTITY, RAW, readRootList } from '@pinset/dag'
import { attempt } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { decodeNode } from './decode-node.ts'

/** With more distinct folders and empty files, their names count as data. */
const MAX_BLOCKS = 20_000

/**
 * Whether the DAG has only folders and empty files. Ends at the first data, so it usually reads two or three blocks.
 * Errors of `getBlock` pass unchanged.
 */
export async function isEmptyDag(getBlock: GetBlock, root: CID): Promise<boolean> {
  const frontier = new DagFrontier(root)
  let count = 1

  for (const cid of frontier) {
    const links = await readLinksIfEmpty(getBlock, cid)
    if (links === undefined) return false

    count += frontier.add(links)
    if (count > MAX_BLOCKS) return false
  }
  return true
}

/** The links of a block without data. Undefined: the block has data. */
async function readLinksIfEmpty(getBlock: GetBlock, cid: CID): Promise<readonly CID[] | undefined> {
  const known = cid.multihash.code === IDENTITY ? cid.multihash.digest : findEmptyBlock(cid)
  if (known?.length === 0) return []
  if (cid.code === RAW) return undefined

  const bytes = known ?? (await getBlock(cid))
  const node = attempt(() => decodeNode(cid, bytes))
  if (node === undefined) return readRootList({ cid, bytes })
  if (node.kind !== 'directory') return node.kind === 'file' && node.bytes === 0 ? [] : undefined

  // The largest entry is read first, because it probably has data.
  return [...node.entries, ...node.shards].sort((a, b) => a.dagBytes - b.dagBytes).map((link) => link.cid)
}
