/**
 * Divides a limit between callers. Each limit for work that runs at the same time is one `Shares`.
 *
 * A caller gets a slot only while it has fewer slots than are free. So it gets at most half of the slots that the
 * others have left, and two callers cannot use up the limit either.
 */
import { sumBy } from '@pinset/model'

/**
 * The user of a limit: the names of its groups, and then its own name. Each name may appear in messages.
 *
 * A group has the share of one caller, and divides it between its members by the same rule.
 */
export type Caller = readonly string[]

export const LOCAL_ADMINISTRATOR: Caller = ['local: administrator']
export const LOCAL_PROGRAMS: Caller = ['local: programs without a token']

/** Each of the two local callers may use all free slots, and has its own reserve: this part of the limit. */
const RESERVE_SHARE = 1 / 8

export class Shares {
  readonly #max: number
  readonly #usedByCaller = new Map<string, number>()
  #used = 0

  constructor(max: number) {
    this.#max = max
  }

  /** Whether this caller may take a slot now. */
  allows(caller: Caller): boolean {
    const free = this.#max - this.#used
    const used = sumBy(caller, (name) => this.#usedByCaller.get(name) ?? 0)

    const isLocal = caller === LOCAL_ADMINISTRATOR || caller === LOCAL_PROGRAMS
    return isLocal ? free > 0 || used < this.#max * RESERVE_SHARE : used < free
  }

  /** Call this only if `allows(caller)`, and call `release` once afterwards. */
  take(caller: Caller): void {
    this.#add(caller, 1)
  }

  /** Gives back a slot that this caller has taken. */
  release(caller: Caller): void {
    this.#add(caller, -1)
  }

  /**
   * Describes the slots that block this caller, such as `8 lists of alice`.
   *
   * @param things - what the slots are for.
   */
  describe(caller: Caller, things: string): string {
    const name = caller.findLast((each) => this.#usedByCaller.has(each))
    if (name === undefined || this.#used >= this.#max) return `${this.#used} ${things}`
    return `${this.#usedByCaller.get(name)} ${things} of ${name}`
  }

  #add(caller: Caller, slots: number): void {
    this.#used += slots
    for (const name of caller) {
      const used = (this.#usedByCaller.get(name) ?? 0) + slots
      if (used === 0) this.#usedByCaller.delete(name)
      else this.#usedByCaller.set(name, used)
    }
  }
}
