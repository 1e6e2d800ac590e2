/** A lease is a pin of a _wrapper_: a new block that links to the protected content. */
import { carSection, cidOf, IDENTITY, RAW } from '@pinset/dag'
import { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'

import { SectionScanner } from './section-scanner.ts'

/** More links get a chain of wrappers, so that no block is too large. */
const LINKS_PER_WRAPPER = 10_000

/** Passes the sections on, and links to their blocks. Full wrappers go between them, so that memory does not grow. */
export async function* wrapBlocks(sections: AsyncIterable<Uint8Array>, wrappers: Wrappers): AsyncGenerator<Uint8Array> {
  const scanner = new SectionScanner()
  for await (const chunk of sections) {
    const { offset } = scanner
    const stored = scanner.scan(chunk).filter(({ multihash }) => multihash.code !== IDENTITY)
    wrappers.add(stored.map(({ multihash }) => CID.createV1(RAW, multihash)))

    if (wrappers.isFull) yield Buffer.concat([chunk.subarray(0, offset), ...wrappers.flush(), chunk.subarray(offset)])
    else yield chunk
  }
}

/** A chain of wrappers. */
export class Wrappers {
  /** Leads to all flushed links. */
  last: CID | undefined
  blocks = 0
  bytes = 0
  readonly #links: string[] = []

  get isFull(): boolean {
    return this.#links.length >= LINKS_PER_WRAPPER
  }

  add(links: readonly CID[]): void {
    for (const cid of links) this.#links.push(cid.toString())
  }

  /** Yields the sections of new wrappers for the added links. */
  *flush(): Generator<Uint8Array> {
    while (this.#links.length > 0) {
      const links = this.#links.splice(0, LINKS_PER_WRAPPER).concat(this.last?.toString() ?? [])
      const bytes = Buffer.from(JSON.stringify([...links.map((cid) => ({ '/': cid })), randomUUID()]))

      this.last = cidOf(bytes, 'dag-json', 'sha2-256', 1)
      this.blocks += 1
      this.bytes += bytes.length
      yield* carSection({ cid: this.last, bytes })
    }
  }
}
