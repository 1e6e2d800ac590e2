/**
 * Decides how much of a pin the gateway serves. A shard links to its pieces directly, past the folders above them. So
 * if a rule denies a block of the top, the shards publish only their lists, and the pieces need a way from the root.
 */
import type { ExtensionHost } from '@pinset/consensus/internal'
import { type GetBlock, RAW, READABLE_CODECS, readableLinks } from '@pinset/dag'
import type { AbortOptions, Consensus, IpfsContent, PinMode, PinRecord } from '@pinset/interface'
import { cidKey, listPublicRoots, shardsOf } from '@pinset/model'
import { pause } from '@pinset/resources'
import { LRUCache } from 'lru-cache'
import { CID } from 'multiformats/cid'
import { raceSignal } from 'race-signal'

import { readDenylist } from '../deny/deny-table.ts'

interface PublicModesComponents {
  readonly consensus: Pick<Consensus & ExtensionHost, 'all' | 'find'>
  readonly content: Pick<IpfsContent, 'open'>
}

const MAX_CACHED_TOPS = 4096

export class PublicModes {
  readonly #components: PublicModesComponents
  readonly #stopped: AbortSignal
  /** The results of `#isAllowed`, by `cidKey`. */
  readonly #checks = new LRUCache<string, Promise<boolean>>({ max: MAX_CACHED_TOPS })

  constructor(components: PublicModesComponents, stopped: AbortSignal) {
    this.#components = components
    this.#stopped = stopped
  }

  /** Call this when the deny rules have changed. */
  forget(): void {
    this.#checks.clear()
  }

  /** The mode in which a pin is public. Undefined: the pin publishes nothing. */
  async find(record: PinRecord, options: AbortOptions): Promise<PinMode | undefined> {
    const { consensus } = this.#components
    const denylist = readDenylist(consensus)
    const roots = listPublicRoots(record, denylist)
    if (roots.length === 0) return undefined
    if (denylist.rows.size === 0 || record.pin.cid.equals(roots[0])) return record.pin.mode

    for (const root of (await consensus.find(roots, options)).records) {
      const top = root && shardsOf(root.pin)?.[0]
      // Visitors share a check, so the signal ends only the wait.
      if (top !== undefined && (await raceSignal(this.#checkOnce(top), options.signal))) return 'recursive'
    }
    return 'direct'
  }

  #checkOnce(top: CID): Promise<boolean> {
    const key = cidKey(top)
    const cached = this.#checks.get(key)
    if (cached !== undefined) return cached

    const check = this.#isAllowed(top).catch(() => {
      // The top may arrive later.
      this.#checks.delete(key)
      return false
    })
    this.#checks.set(key, check)
    return check
  }

  /** Whether no rule denies a block of this top. Reads only its list. */
  async #isAllowed(top: CID): Promise<boolean> {
    const { consensus, content } = this.#components
    using reader = await content.open(top, { offline: true, signal: this.#stopped })

    for (const { multihash } of await listRawBlocks(top, reader.getBlock)) {
      // An old double hash depends on the codec, which the list does not have.
      if (READABLE_CODECS.some((codec) => readDenylist(consensus).denies(CID.createV1(codec, multihash)))) return false
      await pause()
    }
    return true
  }
}

async function listRawBlocks(list: CID, getBlock: GetBlock): Promise<readonly CID[]> {
  const links = readableLinks(list, await getBlock(list))
  const below = await Promise.all(links.filter(({ code }) => code !== RAW).map((part) => listRawBlocks(part, getBlock)))
  return [...links.filter(({ code }) => code === RAW), ...below.flat()]
}
