import { splitCid } from '@pinset/model'
import type { CID } from 'multiformats/cid'

const PAGE_CIDS = 512
/** About 150 MB, which is enough for a terabyte in blocks of 256 KiB. */
const MAX_PAGES = 8192

/** Keeps many CIDs as bytes, which need a fraction of the memory of objects. */
export class CidList {
  readonly #pages: Uint8Array[] = []
  readonly #rest: Uint8Array[] = []

  /** A full list ignores further CIDs. */
  get isFull(): boolean {
    return this.#pages.length === MAX_PAGES
  }

  add({ bytes }: CID): void {
    if (this.isFull) return

    this.#rest.push(bytes)
    if (this.#rest.length === PAGE_CIDS) this.#pages.push(Buffer.concat(this.#rest.splice(0)))
  }

  *[Symbol.iterator](): Generator<CID> {
    for (let page of [...this.#pages, ...this.#rest]) {
      while (page.length > 0) {
        const [cid, rest] = splitCid(page)
        yield cid
        page = rest
      }
    }
  }
}
