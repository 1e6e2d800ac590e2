/** Compares DAGs on a Kubo. It has no index, so each distinct block costs one call. */
import { type DagPart, IDENTITY, measureOverlap, RAW, readableLinks } from '@pinset/dag'
import type { AbortOptions, OverlapGroup } from '@pinset/interface'
import { cidFromBytes } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { type KuboBlocks, PARALLEL_CALLS } from './kubo-blocks.ts'

/** See `IpfsCopies.overlap`. */
export async function findOverlap(
  blocks: KuboBlocks,
  roots: readonly CID[],
  { signal }: AbortOptions = {},
): Promise<readonly OverlapGroup[]> {
  const read = async (key: string): Promise<DagPart<string>> => {
    const cid = cidFromBytes(Buffer.from(key, 'latin1'))
    const { code, digest } = cid.multihash
    if (code === IDENTITY) return { bytes: 0, links: readableLinks(cid, digest).map(cidToKey) }
    if (cid.code === RAW) return { bytes: (await blocks.stat(cid, { signal })).bytes ?? 0, links: [] }

    const block = await blocks.read(cid, signal)
    if (typeof block === 'string') return { bytes: 0, links: [] }
    return { bytes: block.byteLength, links: readableLinks(cid, block).map(cidToKey) }
  }

  return await measureOverlap(roots.map(cidToKey), { read, parallelReads: PARALLEL_CALLS, signal })
}

function cidToKey(cid: CID): string {
  return Buffer.from(cid.toV1().bytes).toString('latin1')
}
