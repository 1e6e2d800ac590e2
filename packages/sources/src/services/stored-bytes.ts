/** Estimates how much of a DAG needs no copy, because an earlier version or an interrupted copy has stored it. */
import { CidSet, DAG_PB, dagKey, type DagSpaceComponents, declaredSizes, storedLinks } from '@pinset/dag'
import { MAX_CIDS_ASKED } from '@pinset/interface'
import { attempt, inBatches } from '@pinset/model'
import type { CID } from 'multiformats/cid'

/** The search ends after so many blocks in a row that link to nothing stored. */
const MAX_FRUITLESS_BLOCKS = 16
const MAX_UNREAD = 10_000
/** A smaller part may be a single block of data. It is searched only if it may be spread over members. */
const MIN_SEARCHED_BYTES = 2 << 20

interface Members extends Pick<DagSpaceComponents, 'has' | 'read'> {
  /** Like `has`, but only for the first block of each DAG. */
  readonly hasBlocks: DagSpaceComponents['has']
}

interface Part {
  readonly cid: CID
  readonly bytes: number
}

/** Searches the largest missing parts first, and trusts the sizes in their links. */
export async function sumStoredBytes(root: CID, node: Members): Promise<number> {
  const seen = new CidSet()
  let unread: Part[] = [{ cid: root, bytes: Infinity }]
  let storedBytes = 0
  let fruitless = 0

  for (let part = unread.pop(); part !== undefined && fruitless < MAX_FRUITLESS_BLOCKS; part = unread.pop()) {
    const bytesBefore = storedBytes
    const links = (await readParts(part.cid, node)).filter(({ cid }) => seen.add(cid))
    for await (const batch of inBatches(links, MAX_CIDS_ASKED)) {
      const cids = batch.map(({ cid }) => cid)
      const [areStored, areBegun] = await Promise.all([node.has(cids), node.hasBlocks(cids)])
      for (const [at, link] of batch.entries()) {
        if (areStored[at] === true) storedBytes += link.bytes
        else if (link.bytes > MIN_SEARCHED_BYTES || areBegun[at] === true) unread.push(link)
      }
    }

    fruitless = storedBytes > bytesBefore ? 0 : fruitless + 1
    unread = unread.sort((a, b) => a.bytes - b.bytes).slice(-MAX_UNREAD)
  }
  return storedBytes
}

/** The copy reports a missing or malformed block. */
async function readParts(cid: CID, node: Pick<DagSpaceComponents, 'read'>): Promise<readonly Part[]> {
  const block = cid.code === DAG_PB ? await node.read(cid) : undefined
  if (block === undefined) return []

  const sizes = attempt(() => declaredSizes(block))
  const links = attempt(() => storedLinks(cid, block)) ?? []
  return links.map((link) => ({ cid: link, bytes: sizes?.get(dagKey(link)) ?? 0 }))
}
