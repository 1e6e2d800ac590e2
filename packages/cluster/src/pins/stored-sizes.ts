/**
 * Gives a pin its size before it is written, if this peer knows the size at little cost. Otherwise a holder measures
 * the pin later, and the size needs a second write.
 */
import { IDENTITY, RAW } from '@pinset/dag'
import { type IpfsConnector, PIN_MANY_LIMITS, type PinRequest } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { IpfsWatch } from '../monitor/ipfs-watch.ts'

export interface StoredSizesComponents {
  readonly ipfs: Pick<IpfsConnector, 'hasIndex' | 'sizes'>
  readonly watch: Pick<IpfsWatch, 'error'>
  readonly privateContent: { isOnNoMember(cid: CID): boolean }
}

interface Question extends PromiseWithResolvers<number | undefined> {
  readonly request: PinRequest
}

/** For larger content, the second write costs little beside the transfer. */
const MAX_BYTES = 1 << 20
/** A hanging node must not hold up the writes. But on a busy peer, a shorter wait would only add the second write. */
const WAIT_MS = 1_000
const PAUSE_AFTER_FAILURE_MS = 5_000

export class StoredSizes {
  readonly #components: StoredSizesComponents
  readonly #questions: Question[] = []
  #isAsking = false
  /** As in `performance.now()`. */
  #pausedUntilMs = 0

  constructor(components: StoredSizesComponents) {
    this.#components = components
  }

  /** Returns a promise only if it asks the IPFS node. Waiting requests share one call. Never fails. */
  complete<Request extends PinRequest>(request: Request): Request | Promise<Request> {
    const { cid, bytes, holders, owner = '' } = request
    // A size changes the meaning of `holders`. And a quota must not refuse content that is stored already.
    if (bytes !== undefined || holders !== undefined || owner !== '') return request
    if (cid.multihash.code === IDENTITY && cid.code === RAW) return { ...request, bytes: cid.multihash.size }
    if (!this.#mayBeStored(cid)) return request

    const question = { request, ...Promise.withResolvers<number | undefined>() }
    this.#questions.push(question)
    if (!this.#isAsking) void this.#drain()
    return question.promise.then((found) => (found === undefined ? request : { ...request, bytes: found }))
  }

  #mayBeStored(cid: CID): boolean {
    const { ipfs, privateContent, watch } = this.#components
    const canAsk = ipfs.hasIndex && watch.error === null && performance.now() >= this.#pausedUntilMs
    return canAsk && !privateContent.isOnNoMember(cid)
  }

  async #drain(): Promise<void> {
    this.#isAsking = true
    // The other pins of a list come first.
    await Promise.resolve()

    while (this.#questions.length > 0) {
      const questions = this.#questions.splice(0, PIN_MANY_LIMITS.maxPins)
      const sizes = await this.#measure(questions.map(({ request }) => request))
      for (const [at, { resolve }] of questions.entries()) resolve(sizes[at])
    }
    this.#isAsking = false
  }

  async #measure(pins: readonly PinRequest[]): Promise<readonly (number | undefined)[]> {
    if (performance.now() < this.#pausedUntilMs) return []

    try {
      return await this.#components.ipfs.sizes(pins, { maxBytes: MAX_BYTES, signal: AbortSignal.timeout(WAIT_MS) })
    } catch {
      this.#pausedUntilMs = performance.now() + PAUSE_AFTER_FAILURE_MS
      return []
    }
  }
}
