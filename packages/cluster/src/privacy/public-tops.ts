/**
 * Finds the sharded pin above a block of its top. The IPFS node knows these blocks only as raw blocks. Under another
 * codec they may link to private blocks, so only the links from the root prove a codec.
 */
import type { ExtensionHost } from '@pinset/consensus/internal'
import { dagKey, type GetBlock, RAW, readableLinks } from '@pinset/dag'
import type { AbortOptions, Consensus, IpfsContent } from '@pinset/interface'
import { cidKey, listPublicRoots, shardsOf } from '@pinset/model'
import { pause } from '@pinset/resources'
import { LRUCache } from 'lru-cache'
import { CID } from 'multiformats/cid'
import pLimit from 'p-limit'
import { raceSignal } from 'race-signal'

import { readDenylist } from '../deny/deny-table.ts'

interface PublicTopsComponents {
  readonly consensus: Pick<Consensus & ExtensionHost, 'all' | 'find'>
  readonly content: Pick<IpfsContent, 'open'>
}

const MAX_CACHED_TOPS = 64
const PARALLEL_WALKS = 2
const MAX_WAITING_WALKS = 16
/** The rest of a top may arrive later. */
const FAILURE_TTL_MS = 5_000

export class PublicTops {
  readonly #components: PublicTopsComponents
  readonly #stopped: AbortSignal
  readonly #limit = pLimit(PARALLEL_WALKS)
  /** The results of `#walk`, by root and top. */
  readonly #walks = new LRUCache<string, Promise<ReadonlySet<string>>>({ max: MAX_CACHED_TOPS })

  constructor(components: PublicTopsComponents, stopped: AbortSignal) {
    this.#components = components
    this.#stopped = stopped
  }

  /** Call this when the deny rules have changed. */
  forget(): void {
    this.#walks.clear()
  }

  /**
   * A root that contains this CID. The caller checks that the root is still public.
   *
   * @param pins - contain the bytes of the CID as a raw block.
   * @returns undefined if too many walks are waiting.
   */
  async rootsAbove(cid: CID, pins: readonly CID[], options: AbortOptions): Promise<readonly CID[] | undefined> {
    const { consensus } = this.#components
    const { records } = await consensus.find(pins, options)
    const roots = records.flatMap((record) => (record ? listPublicRoots(record, readDenylist(consensus)) : []))

    for (const record of (await consensus.find(roots, options)).records) {
      const top = pins.find((pin) => pin.equals(shardsOf(record?.pin)?.[0]))
      if (record === undefined || top === undefined) continue

      const walk = this.#walkOnce(record.pin.cid, top)
      if (walk === undefined) return undefined
      // Visitors share a walk, so the signal ends only the wait.
      if ((await raceSignal(walk, options.signal)).has(dagKey(cid))) return [record.pin.cid]
    }
    return []
  }

  #walkOnce(root: CID, top: CID): Promise<ReadonlySet<string>> | undefined {
    const key = cidKey(root) + cidKey(top)
    const cached = this.#walks.get(key)
    if (cached !== undefined || this.#limit.pendingCount >= MAX_WAITING_WALKS) return cached

    const walk: Promise<ReadonlySet<string>> = this.#limit(() => this.#walk(root, top)).catch(() => {
      if (this.#walks.peek(key) === walk) this.#walks.set(key, walk, { ttl: FAILURE_TTL_MS })
      return new Set<string>()
    })
    this.#walks.set(key, walk)
    return walk
  }

  /** The `dagKey` of each block of the top that the root reaches without a denied block. */
  async #walk(root: CID, top: CID): Promise<ReadonlySet<string>> {
    const { consensus, content } = this.#components
    using reader = await content.open(top, { offline: true, signal: this.#stopped })
    const inTop = new Set((await listRawBlocks(top, reader.getBlock)).map(cidKey))

    const reached = new Set<string>()
    const waiting = [root]
    for (let cid = waiting.pop(); cid !== undefined; cid = waiting.pop()) {
      const raw = CID.createV1(RAW, cid.multihash)
      if (!inTop.has(cidKey(raw)) || reached.has(dagKey(cid)) || readDenylist(consensus).denies(cid)) continue

      reached.add(dagKey(cid))
      for (const link of readableLinks(cid, await reader.getBlock(raw))) waiting.push(link)
      await pause()
    }
    return reached
  }
}

async function listRawBlocks(list: CID, getBlock: GetBlock): Promise<readonly CID[]> {
  const links = readableLinks(list, await getBlock(list))
  const below = await Promise.all(links.filter(({ code }) => code !== RAW).map((part) => listRawBlocks(part, getBlock)))
  return [...links.filter(({ code }) => code === RAW), ...below.flat()]
}
