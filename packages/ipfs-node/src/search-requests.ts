/** The CIDs that wait for a permit to leave the cluster. Only the peer can ask the other members about them. */
import { cidKey } from '@pinset/model'
import { waitBriefly } from '@pinset/resources'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'
import { raceSignal } from 'race-signal'

/** Further requests are dropped. A search repeats its request as long as it runs. */
const MAX_WAITING = 1024
/** The shortest time between two requests for one CID. */
const REPEAT_MS = 1_000
const TAKE_WAIT_MS = 10_000

export class SearchRequests {
  readonly #recent = new LRUCache<string, Promise<void>>({ max: 4 * MAX_WAITING, ttl: REPEAT_MS })
  readonly #waiting = new Map<string, CID>()
  #decided = Promise.withResolvers<void>()
  #onDecided = (): void => {}
  #onRequest = (): void => {}

  /** Resolves when the peer has decided. This may never happen, so limit the wait. */
  add(cid: CID): Promise<void> {
    const key = cidKey(cid)
    const known = this.#recent.get(key)
    if (known !== undefined || this.#waiting.size === MAX_WAITING) return known ?? Promise.resolve()

    this.#recent.set(key, this.#decided.promise)
    this.#waiting.set(key, cid)
    this.#onRequest()
    return this.#decided.promise
  }

  /** See `IpfsAccess.takeSearchRequests`. */
  async take(signal: AbortSignal): Promise<readonly CID[]> {
    this.#onDecided()
    if (this.#waiting.size === 0) {
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#onRequest = resolve
      await waitBriefly(raceSignal(promise, signal), TAKE_WAIT_MS)
    }

    const cids = [...this.#waiting.values()]
    this.#waiting.clear()
    this.#onDecided = this.#decided.resolve
    this.#decided = Promise.withResolvers()
    return cids
  }
}
