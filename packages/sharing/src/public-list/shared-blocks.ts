/** Sums the sizes of pins, and counts the blocks that they share only once. */
import { sumBy } from '@pinset/model'

/** Blocks that the same pins contain. */
export interface SharedGroup {
  /** The texts of at least two CIDs. */
  readonly pins: readonly string[]
  readonly bytes: number
}

/** What the sum of all sizes counts too much. */
export function sumRepeatedBytes(groups: readonly SharedGroup[]): number {
  return sumBy(groups, ({ pins, bytes }) => (pins.length - 1) * bytes)
}

export class BlockCounter {
  /** The groups that no counted pin contains, by pin. */
  readonly #uncounted = new Map<string, Set<SharedGroup>>()
  /** The bytes of each pin that counted pins contain. */
  readonly #countedBytes = new Map<string, number>()

  /** @param isCounted - whether a pin is counted from the beginning. */
  constructor(groups: readonly SharedGroup[], isCounted: (cid: string) => boolean = () => false) {
    for (const group of groups) {
      for (const cid of group.pins) this.#uncounted.set(cid, (this.#uncounted.get(cid) ?? new Set()).add(group))
    }
    for (const cid of this.#uncounted.keys()) {
      if (isCounted(cid)) this.count(cid)
    }
  }

  /** What a pin of this size adds to the counted pins. */
  addedBytes(cid: string, bytes: number): number {
    return Math.max(0, bytes - (this.#countedBytes.get(cid) ?? 0))
  }

  count(cid: string): void {
    for (const group of this.#uncounted.get(cid) ?? []) {
      for (const pin of group.pins) {
        this.#uncounted.get(pin)?.delete(group)
        this.#countedBytes.set(pin, (this.#countedBytes.get(pin) ?? 0) + group.bytes)
      }
    }
  }
}
