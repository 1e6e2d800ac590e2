/** Asks an IPFS node which blocks and DAGs it stores. No call makes the node fetch anything. */
import { type HasOptions, IpfsError } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { Readable } from 'node:stream'

import type { RpcClient } from './rpc-client.ts'

const PARALLEL_CALLS = 8
/** Kubo sends nothing while it reads a DAG. */
const READ_DAG_MS = 24 * 3_600_000

type Options = HasOptions & { readonly idleTimeoutMs: number }

/** The built-in node looks all CIDs up in its index. */
export async function hasInIndex(rpc: RpcClient, cids: readonly CID[], options: Options): Promise<boolean[]> {
  const { blocks = false, ...call } = options
  // Version 1 is faster to write and to parse.
  const bytes = Readable.from([Buffer.from(JSON.stringify(cids.map((cid) => cid.toV1().toString())))])
  const body = { contentType: 'application/json', bytes }
  return await rpc.value<boolean[]>('pinset/has', { ...call, query: { blocks }, body })
}

/** Kubo needs one call for each CID. It reads all blocks of a DAG, because even a pinned DAG may lack some. */
export async function hasInKubo(rpc: RpcClient, cids: readonly CID[], options: Options): Promise<boolean[]> {
  const { blocks = false, idleTimeoutMs, signal } = options
  const has = async (cid: CID): Promise<boolean> => {
    const query = { arg: cid.toString(), offline: true }
    try {
      await (blocks
        ? rpc.value('block/stat', { query, idleTimeoutMs, signal })
        : rpc.value('dag/stat', { query: { ...query, progress: false }, idleTimeoutMs: READ_DAG_MS, signal }))
      return true
    } catch (err) {
      // Kubo has responded, but cannot find or decode a block.
      if (err instanceof IpfsError && err.message.startsWith('The IPFS node says')) return false
      throw err
    }
  }
  const results = cids.map(() => false)
  const queue = cids.entries()
  const work = async (): Promise<void> => {
    for (const [at, cid] of queue) results[at] = await has(cid)
  }
  await Promise.all(Array.from({ length: PARALLEL_CALLS }, work))
  return results
}
