/**
 * The part of a list that fits into the budget of one volunteer.
 *
 * Rendezvous hashing (Thaler and Ravishankar, 1998) gives each volunteer its own random order of the pins. In this
 * order, the volunteer takes each pin that still fits. So volunteers cover the list evenly, and a change of the list
 * moves few pins.
 *
 * A pin that has arrived costs only the blocks that no earlier chosen pin has. Its cost never depends on a later pin,
 * so the share settles.
 */
import { isSliceOver, pause } from '@pinset/resources'
import { hash } from 'node:crypto'

import type { ListChanges } from './list-dag.ts'
import { BlockCounter, type SharedGroup } from './shared-blocks.ts'

const BUCKETS = 256
/** Only the first pins in the order can be chosen, up to this many times the budget. */
const CONSIDERED_BUDGETS = 2
/** Pins beyond this many times the budget are forgotten. So the memory depends on the budget, and not on the list. */
const REMEMBERED_BUDGETS = 4

export interface Amount {
  readonly bytes: number
  readonly pins: number
}

export class Share {
  readonly #volunteerId: string
  readonly #budget: Amount
  /** The pins by the first byte of their rank. */
  readonly #buckets = Array.from({ length: BUCKETS }, () => new Map<string, { rank: number; bytes: number }>())
  #chosen: ListChanges = new Map()
  #room: Amount

  constructor(volunteerId: string, budget: Amount) {
    this.#volunteerId = volunteerId
    this.#budget = budget
    this.#room = budget
  }

  /** What the share leaves of the budget. */
  get room(): Amount {
    return this.#room
  }

  get isEmpty(): boolean {
    return this.#chosen.size === 0
  }

  /**
   * Turns changes of the list into changes of the share. The first call needs the whole list.
   *
   * @returns undefined if the choice needs forgotten pins. Then begin again with a new `Share`.
   */
  async update(changes: ListChanges, shared: readonly SharedGroup[] = []): Promise<ListChanges | undefined> {
    for (const [cid, bytes] of changes) {
      const digest = hash('sha256', this.#volunteerId + cid, 'buffer')
      const bucket = this.#buckets[digest.readUint8(0)]
      if (bytes === null || bytes > this.#budget.bytes) bucket?.delete(cid)
      else bucket?.set(cid, { rank: digest.readUintBE(1, 6), bytes })
      if (isSliceOver()) await pause()
    }

    const chosen: ListChanges = new Map()
    const result: ListChanges = new Map()
    const room = { ...this.#budget }
    const counter = new BlockCounter(shared)
    const seen = { bytes: 0, pins: 0 }
    const hasSeen = (budgets: number): boolean =>
      seen.bytes > budgets * this.#budget.bytes || seen.pins > budgets * this.#budget.pins

    for (const [at, bucket] of this.#buckets.entries()) {
      for (const [cid, { bytes }] of [...bucket].sort(([, one], [, other]) => one.rank - other.rank)) {
        const addedBytes = counter.addedBytes(cid, bytes)
        seen.bytes += addedBytes
        seen.pins += 1
        if (addedBytes > room.bytes || room.pins === 0 || hasSeen(CONSIDERED_BUDGETS)) continue

        counter.count(cid)
        room.bytes -= addedBytes
        room.pins -= 1
        chosen.set(cid, bytes)
        if (!this.#chosen.delete(cid)) result.set(cid, bytes)
      }

      if (hasSeen(REMEMBERED_BUDGETS)) this.#buckets.length = at + 1
      if (isSliceOver()) await pause()
    }

    for (const cid of this.#chosen.keys()) result.set(cid, null)
    this.#chosen = chosen
    this.#room = room

    const needsForgotten = this.#buckets.length < BUCKETS && !hasSeen(CONSIDERED_BUDGETS)
    return needsForgotten ? undefined : result
  }
}
