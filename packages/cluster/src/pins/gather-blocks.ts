/**
 * A load balancer spreads the requests of one upload over several peers. The peer that gets the root collects the other
 * blocks.
 */
import { carSection, CidSet, findEmptyBlock, readableLinks } from '@pinset/dag'
import type { AbortOptions, Consensus, IpfsConnector, Rpc } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { askMembers } from '../rpc/ask-members.ts'
import { HAS_BLOCKS } from '../rpc/methods.ts'

/** The largest number of blocks in memory at a time. */
const BATCH_BLOCKS = 32

interface GatherComponents {
  readonly consensus: Pick<Consensus, 'peers'>
  readonly ipfs: Pick<IpfsConnector, 'has' | 'open'>
  readonly rpc: Pick<Rpc, 'call'>
}

/** See `IpfsAddOptions.gather`. Ends at the first block that no member stores. */
export async function* gatherBlocks(
  { consensus, ipfs, rpc }: GatherComponents,
  root: CID,
  { signal }: AbortOptions,
): AsyncGenerator<Uint8Array> {
  const findLacking = async (cids: readonly CID[], blocks: boolean): Promise<readonly CID[]> => {
    const has = await ipfs.has(cids, { blocks, signal })
    return cids.filter((_, at) => has[at] !== true)
  }
  using reader = await ipfs.open(root, { onlyMembers: true, signal })
  const seen = new CidSet()
  for (const pending = [root]; pending.length > 0;) {
    const incomplete = await findLacking(pending.splice(-BATCH_BLOCKS), false)
    if (incomplete.length === 0) continue
    const missing = (await findLacking(incomplete, true)).filter((cid) => findEmptyBlock(cid) === undefined)
    const responses = await askMembers(rpc, consensus.peers().membership.members, HAS_BLOCKS, missing, { signal })
    if (!missing.every((_, at) => responses.some(({ response }) => response?.[at]))) return
    const blocks = await Promise.all(incomplete.map(async (cid) => ({ cid, bytes: await reader.getBlock(cid) })))
    for (const block of blocks) {
      for (const link of readableLinks(block.cid, block.bytes)) {
        if (seen.add(link)) pending.push(link)
      }
      if (missing.includes(block.cid)) yield* carSection(block)
    }
  }
}
