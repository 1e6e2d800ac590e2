/**
 * The part of a list that fits into the budget of one volunteer.
 *
 * Rendezvous hashing (Thaler and Ravishankar, 1998) gives each volunteer its own random order of the pins. In this
 * order, the volunteer takes each pin that still fits. So volunteers cover the list evenly, and a change of the list
 * moves few pins.
 */
import { isSliceOver, pause } from '@pinset/resources'
import { hash } from 'node:crypto'

import type { ListChanges } from './list-dag.ts'

const BUCKETS = 256
/** Only the first pins in the order can be chosen, up to this many times the budget. */
const CONSIDERED = 2
/** Pins beyond this many times the budget are forgotten. So the memory depends on the budget, and not on the list. */
const REMEMBERED = 4

export class Share {
  readonly #volunteerId: string
  readonly #maxBytes: number
  /** The pins by the first byte of their rank. */
  readonly #buckets = Array.from({ length: BUCKETS }, () => new Map<string, { rank: number; bytes: number }>())
  #chosen: ListChanges = new Map()

  constructor(volunteerId: string, maxBytes: number) {
    this.#volunteerId = volunteerId
    this.#maxBytes = maxBytes
  }

  /**
   * Turns changes of the list into changes of the share. The first call needs the whole list.
   *
   * @returns undefined if the choice needs forgotten pins. Then begin again with a new `Share`.
   */
  async update(changes: ListChanges): Promise<ListChanges | undefined> {
    for (const [cid, bytes] of changes) {
      const digest = hash('sha256', this.#volunteerId + cid, 'buffer')
      const bucket = this.#buckets[digest.readUint8(0)]
      if (bytes === null || bytes > this.#maxBytes) bucket?.delete(cid)
      else bucket?.set(cid, { rank: digest.readUintBE(1, 6), bytes })
      if (isSliceOver()) await pause()
    }
    const chosen: ListChanges = new Map()
    const result: ListChanges = new Map()
    let [freeBytes, seenBytes] = [this.#maxBytes, 0]
    for (const [at, bucket] of this.#buckets.entries()) {
      for (const [cid, { bytes }] of [...bucket].sort(([, one], [, other]) => one.rank - other.rank)) {
        seenBytes += bytes
        if (bytes > freeBytes || seenBytes > CONSIDERED * this.#maxBytes) continue
        freeBytes -= bytes
        chosen.set(cid, bytes)
        if (!this.#chosen.delete(cid)) result.set(cid, bytes)
      }
      if (seenBytes > REMEMBERED * this.#maxBytes) this.#buckets.length = at + 1
      if (isSliceOver()) await pause()
    }
    for (const cid of this.#chosen.keys()) result.set(cid, null)
    this.#chosen = chosen
    return this.#buckets.length < BUCKETS && seenBytes <= CONSIDERED * this.#maxBytes ? undefined : result
  }
}
