/** Remembers for which pins the status has changed on this peer, so that other peers can ask for it. */
import { cidKey } from '@pinset/model'
import type { CID } from 'multiformats/cid'

/** If more pins than this change between two requests, the response says only that too many have changed. */
export const MAX_CHANGED_PINS = 512

export interface Changes {
  /** Ask for the changes after this number next time. */
  readonly last: number
  /** False if some changes after the given number are not known any more. Then `cids` is empty. */
  readonly isComplete: boolean
  readonly cids: readonly CID[]
}

interface Change {
  readonly cid: CID
  readonly number: number
}

export class ChangedPins {
  /** The latest changes, the newest at the end. A pin may repeat until `#compact`, so most changes need no key. */
  #kept: Change[] = []
  /** The number of the last change. The numbers of a later process are higher. */
  #last = Date.now() * 1000
  /** The last change that is not known any more. */
  #forgotten = this.#last

  add(cid: CID): void {
    this.#last += 1
    this.#kept.push({ cid, number: this.#last })
    if (this.#kept.length >= 8 * MAX_CHANGED_PINS) this.#compact()
  }

  /** Any number of pins may have changed. */
  addAll(): void {
    this.#kept = []
    this.#last += 1
    this.#forgotten = this.#last
  }

  /**
   * Returns the pins that have changed since an earlier response. If some are forgotten, `isComplete` is false.
   *
   * @param after - `last` of the previous response, or 0 for the first request.
   */
  since(after: number): Changes {
    this.#compact()
    const isComplete = after >= this.#forgotten && after <= this.#last
    const changed = isComplete ? this.#kept.filter(({ number }) => number > after) : []
    return { last: this.#last, isComplete, cids: changed.map(({ cid }) => cid) }
  }

  /** Keeps the last change of the newest pins. */
  #compact(): void {
    const newest = new Map<string, Change>()
    for (const change of this.#kept.toReversed()) {
      const key = cidKey(change.cid)
      if (newest.has(key)) continue
      if (newest.size === MAX_CHANGED_PINS) {
        this.#forgotten = change.number
        break
      }
      newest.set(key, change)
    }
    this.#kept = [...newest.values()].toReversed()
  }
}
