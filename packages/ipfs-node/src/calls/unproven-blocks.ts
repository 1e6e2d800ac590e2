/** The blocks of a complete copy of which this node does not know that they came from outside. */
import { IDENTITY, visitDag } from '@pinset/dag'
import type { NodePin } from '@pinset/ipfs-connector'
import { isSliceOver, pause } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { setMaxListeners } from 'node:events'

import { Session } from '../bitswap/wants.ts'
import { NodeError } from '../errors.ts'
import type { IpfsNode } from '../node.ts'

/** For all pins of a call together. Beyond this limit, each pin lists one block. */
const MAX_LISTED = 16_384
const FETCH_CONCURRENCY = 32
const STALL_MS = 60_000

/** See `IpfsAccess.findUnproven`. */
export async function findUnproven(node: IpfsNode, pins: readonly NodePin[], signal: AbortSignal): Promise<CID[][]> {
  const lists: CID[][] = []
  let count = 0

  for (const pin of pins) {
    const unproven: CID[] = []
    await visitDag(pin.cid, 1, async (cid) => {
      if (count + unproven.length >= MAX_LISTED && unproven.length > 0) return []
      if (isSliceOver()) await pause()
      signal.throwIfAborted()

      // The index may lack the links of an incomplete DAG.
      const hasAllLinks = pin.mode === 'direct' || node.store.isComplete(cid)
      if (!hasAllLinks || !isProven(node, cid)) unproven.push(cid)
      return listLinks(node, pin, cid)
    })
    lists.push(unproven)
    count += unproven.length
  }
  return lists
}

/** See `IpfsAccess.fetchUnproven`. */
export async function fetchUnproven(node: IpfsNode, pin: NodePin, outer: AbortSignal): Promise<void> {
  const session = new Session(pin.cid)
  session.skipsMembers = true
  for (const address of pin.origins ?? []) node.origins.connect(address).catch(() => {})

  const ended = new AbortController()
  const end = (): void => ended.abort(new NodeError('no outsider sends the blocks'))
  const timer = setTimeout(end, STALL_MS)
  const signal = AbortSignal.any([outer, ended.signal])
  setMaxListeners(0, signal)

  try {
    await visitDag(pin.cid, FETCH_CONCURRENCY, async (cid) => {
      if (isSliceOver()) await pause()
      await node.bitswap.proveForeign(cid, session, signal)
      signal.throwIfAborted()
      timer.refresh()
      return listLinks(node, pin, cid)
    })
  } finally {
    clearTimeout(timer)
    end()
  }
}

/** An inline block is a part of the block that links to it. */
function isProven({ access }: IpfsNode, cid: CID): boolean {
  return cid.multihash.code === IDENTITY || access.isForeign(cid)
}

function listLinks({ store }: IpfsNode, { mode }: NodePin, cid: CID): readonly CID[] {
  return mode === 'recursive' ? store.index.links(cid) : []
}
