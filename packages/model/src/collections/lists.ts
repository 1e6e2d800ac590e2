/** Functions on lists in memory. */

/** Adds the values of all items. The sum of no items is 0. */
export function sumBy<Item>(items: Iterable<Item>, valueOf: (item: Item) => number): number {
  let total = 0
  for (const item of items) total += valueOf(item)
  return total
}

/**
 * The items in order, in lists of `size`. Only the last list may be shorter, and no list is empty. `inBatches` does the
 * same for a stream.
 *
 * @param size - at least 1.
 */
export function splitList<Item>(items: readonly Item[], size: number): Item[][] {
  const parts: Item[][] = []
  for (let at = 0; at < items.length; at += size) parts.push(items.slice(at, at + size))
  return parts
}
