import type { IpfsWithoutCollection, Pin } from '@pinset/interface'

/** The sizes of the pins that the node stores completely. */
export async function measurePins(
  ipfs: IpfsWithoutCollection,
  pins: readonly Pin[],
  signal: AbortSignal,
): Promise<ReadonlyMap<Pin, number | undefined>> {
  if (pins.length === 0) return new Map()
  const sizes = await ipfs.sizes(pins, { signal }).catch(async () => {
    // One pin that the node cannot measure must not keep the others unknown.
    const singles: (number | undefined)[] = []
    for (const pin of pins) singles.push((await ipfs.sizes([pin], { signal }).catch(() => []))[0])
    return singles
  })
  return new Map(pins.map((pin, at) => [pin, sizes[at]]))
}
