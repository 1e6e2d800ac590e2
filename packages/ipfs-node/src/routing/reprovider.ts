/**
 * Announces the public pins of this node in the DHT, so that any IPFS node can find them. The DHT forgets announcements
 * after two days, so they are repeated.
 */
import type { ContentRouting } from '@libp2p/interface'
import type { Logger } from '@pinset/interface'
import { Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'

import type { Access } from '../access.ts'
import type { TopLinks } from '../top-links.ts'

const MAX_ANNOUNCED = 8
const MAX_WAITING = 10_000
const REPEAT_MS = 12 * 3_600_000
/** Time after the start to find other DHT nodes. */
const FIRST_MS = 60_000
const TIMEOUT_MS = 120_000

export interface ReproviderComponents {
  readonly libp2p: { readonly contentRouting: Pick<ContentRouting, 'provide' | 'cancelReprovide'> }
  /** The pins of the node. `get` returns undefined for other CIDs. */
  readonly table: { get(cid: CID): unknown; list(): Iterable<CID> }
  /** No node pins the root of a sharded pin, but readers search only for this CID. */
  readonly tops: Pick<TopLinks, 'hasRoot' | 'listRoots' | 'settle'>
  readonly access: Pick<Access, 'isOnHold' | 'isPublic'>
  readonly logger: Logger
}

export class Reprovider {
  readonly #components: ReproviderComponents
  readonly #limit = pLimit(MAX_ANNOUNCED)
  readonly #stopped = new AbortController()

  constructor(components: ReproviderComponents) {
    this.#components = components
    const { access, table, tops, logger } = components
    const worker = new Worker({ task: 'announce the pins', logger, firstAfterMs: FIRST_MS }, async () => {
      if (access.isOnHold) return FIRST_MS

      // Announce one old pin at a time, so that a new pin does not wait for all of them.
      for (const cid of tops.listRoots()) await this.#provide(cid)
      for (const cid of table.list()) await this.#provide(cid)
      return REPEAT_MS
    })
    void worker.runUntil(this.#stopped.signal)
  }

  /** Announces a new pin in the background. If the queue is full, the pin waits for the next round. */
  announce(cid: CID): void {
    if (this.#limit.pendingCount >= MAX_WAITING || !this.#isStored(cid)) return
    void this.#limit(() => this.#provide(cid))
  }

  stop(): void {
    this.#stopped.abort(new Error('the IPFS node is stopping'))
  }

  #isStored(cid: CID): boolean {
    const { table, tops } = this.#components
    return table.get(cid) !== undefined || tops.hasRoot(cid)
  }

  async #provide(cid: CID): Promise<void> {
    if (this.#stopped.signal.aborted) return

    const { libp2p, tops, access, logger } = this.#components
    try {
      // A new shard may need the links of its root to be public.
      await tops.settle()
      if (!access.isPublic(cid) || !this.#isStored(cid)) return

      const signal = AbortSignal.any([this.#stopped.signal, AbortSignal.timeout(TIMEOUT_MS)])
      try {
        await libp2p.contentRouting.provide(cid, { signal })
      } finally {
        // Otherwise libp2p repeats the announcement itself, even after the pin has become private or was removed.
        await libp2p.contentRouting.cancelReprovide(cid)
      }
    } catch (err) {
      logger.debug('A pin cannot be announced; trying again later.', { cid: cid.toString(), err })
    }
  }
}
