/** Remembers for which pins the status has changed on this peer, so that other peers can ask for it. */
import { cidKey } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { type Changes, MAX_CHANGED_PINS } from '../rpc/methods.ts'

export class ChangedPins {
  /** The latest changes, the newest at the end. */
  readonly #kept = new Map<string, { readonly cid: CID; readonly number: number }>()
  /** The number of the last change. The numbers of a later process are higher. */
  #last = Date.now() * 1000
  /** The last change that is not known any more. */
  #forgotten = this.#last

  add(cid: CID): void {
    const key = cidKey(cid)
    this.#last += 1
    this.#kept.delete(key)
    this.#kept.set(key, { cid, number: this.#last })
    if (this.#kept.size <= MAX_CHANGED_PINS) return

    const [[oldest, { number }]] = this.#kept as unknown as [[string, { readonly number: number }]]
    this.#kept.delete(oldest)
    this.#forgotten = number
  }

  /** Any number of pins may have changed. */
  addAll(): void {
    this.#kept.clear()
    this.#last += 1
    this.#forgotten = this.#last
  }

  /**
   * Returns the pins that have changed since an earlier response. If some are forgotten, `isComplete` is false.
   *
   * @param after - `last` of the previous response, or 0 for the first request.
   */
  since(after: number): Changes {
    const isComplete = after >= this.#forgotten && after <= this.#last
    const changed = isComplete ? [...this.#kept.values()].filter(({ number }) => number > after) : []
    return { last: this.#last, isComplete, cids: changed.map(({ cid }) => cid) }
  }
}
