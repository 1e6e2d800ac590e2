/**
 * Kubo cannot pin an incomplete DAG. So during a garbage collection, leases keep the stored blocks of wanted roots.
 * A lease names each block as a raw block, which has no links that could be missing.
 */
import { IDENTITY, RAW } from '@pinset/dag'
import type { CollectGarbageOptions, Lease } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { Readable } from 'node:stream'

import { importAndLease } from '../content/uploads.ts'
import type { KuboCopiesComponents } from './kubo-copies.ts'
import { covers } from './kubo-pins.ts'
import { importToKubo } from './kubo-uploads.ts'

const BLOCKS_PER_LEASE = 10_000

/** Runs `collect` while leases keep the stored blocks of all wanted roots. Does not run it if a lease fails. */
export async function protectWanted<Result>(
  components: KuboCopiesComponents,
  collect: () => Promise<Result>,
  { wanted, signal = new AbortController().signal }: CollectGarbageOptions,
): Promise<Result> {
  const leases: Lease[] = []
  try {
    for await (const blocks of listUnpinnedBlocks(components, { wanted, signal })) {
      await importAndLease(
        (upload) => importToKubo(components, upload),
        { sections: Readable.from([]), roots: () => blocks, isComplete: false, signal },
        (lease) => leases.push(lease),
      )
    }
    return await collect()
  } finally {
    await Promise.all(leases.map((lease) => lease.release()))
  }
}

/** The stored blocks of the wanted roots without an anchor, as raw CIDs, in lists for one lease each. */
async function* listUnpinnedBlocks(
  { blocks, pins }: KuboCopiesComponents,
  { wanted, signal }: CollectGarbageOptions,
): AsyncGenerator<CID[]> {
  const found: CID[] = []
  for await (const page of wanted?.list() ?? []) {
    const present = await pins.findAnchors(page, { signal })
    const unpinned = page.filter(({ mode }, at) => !covers(present[at], mode))

    for (const pin of unpinned) {
      for await (const { cid } of blocks.stored(pin, signal)) {
        if (cid.multihash.code !== IDENTITY) found.push(CID.createV1(RAW, cid.multihash))
        if (found.length === BLOCKS_PER_LEASE) yield found.splice(0)
      }
    }
  }
  if (found.length > 0) yield found
}
