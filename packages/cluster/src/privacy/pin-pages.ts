import type { Consensus, Pin } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

const PAGE_PINS = 2048

/** All pins. Each page is read when the caller asks for it, so it is never older than a change that the caller has seen. */
export async function* pinPages(
  consensus: Pick<Consensus, 'state'>,
  signal: AbortSignal,
): AsyncGenerator<readonly Pin[]> {
  for (let after: CID | undefined; ;) {
    const pins: Pin[] = []
    {
      await using view = await consensus.state({ signal })
      for await (const { pin } of view.pins({ limit: PAGE_PINS, signal, ...(after && { after }) })) pins.push(pin)
    }
    after = pins.at(-1)?.cid
    if (after === undefined) return
    yield pins
  }
}
