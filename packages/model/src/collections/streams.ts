/** Functions on streams of items. */

/** The items in order, in lists of `size`. Only the last list may be shorter, and no list is empty. */
export async function* inBatches<Item>(
  items: AsyncIterable<Item> | Iterable<Item>,
  size: number,
): AsyncGenerator<Item[]> {
  const batch: Item[] = []
  for await (const item of items) {
    batch.push(item)
    if (batch.length === size) yield batch.splice(0)
  }
  if (batch.length > 0) yield batch
}

/**
 * The first `limit` items, and then closes the source.
 *
 * @param limit - at least 1. Undefined: all items, without any cost.
 */
export function take<Item>(items: AsyncIterable<Item>, limit: number | undefined): AsyncIterable<Item> {
  return limit === undefined ? items : takeFirst(items, limit)
}

/** The first `limit` matching items of a stream of pages, and then closes the source. No page is empty. */
export async function* takeMatches<Item>(
  pages: AsyncIterable<readonly Item[]>,
  matches: (item: Item) => boolean,
  limit: number,
): AsyncGenerator<Item[]> {
  let left = limit
  for await (const items of pages) {
    const page = items.filter((item) => matches(item)).slice(0, left)
    if (page.length > 0) yield page

    left -= page.length
    if (left <= 0) return
  }
}

async function* takeFirst<Item>(items: AsyncIterable<Item>, limit: number): AsyncGenerator<Item> {
  let count = 0
  for await (const item of items) {
    yield item
    count += 1
    if (count >= limit) return
  }
}
