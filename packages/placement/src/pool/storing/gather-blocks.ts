/**
 * A load balancer spreads the requests of one upload over several peers. The peer that gets the root collects the other
 * blocks.
 */
import { carSection, DagFrontier, findEmptyBlock, readableLinks } from '@pinset/dag'
import { type AbortOptions, type DagReader, type IpfsContent, NotStoredError } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

/** The largest number of blocks in memory at a time. */
const BATCH_BLOCKS = 32

export interface GatherComponents {
  readonly content: Pick<IpfsContent, 'has'> & { openStored(root: CID, options: AbortOptions): Promise<DagReader> }
}

/** See `IpfsAddOptions.gather`. Ends at the first block that no member stores. */
export async function* gatherBlocks(
  { content }: GatherComponents,
  root: CID,
  { signal }: AbortOptions,
): AsyncGenerator<Uint8Array> {
  const findLacking = async (cids: readonly CID[], blocks: boolean): Promise<readonly CID[]> => {
    const has = await content.has(cids, { blocks, signal })
    return cids.filter((_, at) => has[at] !== true)
  }
  using reader = await content.openStored(root, { signal })

  const frontier = new DagFrontier(root)
  while (frontier.size > 0) {
    const incomplete = await findLacking(frontier.take(BATCH_BLOCKS), false)
    if (incomplete.length === 0) continue
    const missing = new Set((await findLacking(incomplete, true)).filter((cid) => findEmptyBlock(cid) === undefined))

    const reads = incomplete.map(async (cid) => ({ cid, bytes: await reader.getBlock(cid) }))
    const blocks = await Promise.all(reads).catch((err: unknown) => {
      if (!(err instanceof NotStoredError)) throw err
    })
    if (blocks === undefined) return

    for (const block of blocks) {
      frontier.add(readableLinks(block.cid, block.bytes))
      if (missing.has(block.cid)) yield* carSection(block)
    }
  }
}
