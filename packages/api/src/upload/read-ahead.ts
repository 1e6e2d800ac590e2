/**
 * Runs `source` to its end before the first item is passed on. Its error comes after its items.
 *
 * The roots of a CAR file may name stored content of any size. So a client that reads slowly must not prolong their
 * temporary pin.
 */
export async function* readAhead<Item>(source: AsyncIterable<Item>): AsyncGenerator<Item> {
  const items: Item[] = []
  try {
    for await (const item of source) items.push(item)
  } finally {
    yield* items
  }
}
