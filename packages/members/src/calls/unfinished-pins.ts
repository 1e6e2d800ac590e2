/** The CIDs that one member still has to pin or unpin, read in pages and in the order of the pinset. */
import { cidKey } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { byBytes, MAX_UNFINISHED } from './methods.ts'

export class UnfinishedPins {
  readonly #readPage: (after: CID | null) => Promise<readonly CID[]>
  #buffered: readonly CID[] = []
  #lastRead: CID | null = null
  #isWhole = false

  /** @param readPage - returns fewer than `MAX_UNFINISHED` CIDs at the end of the list. */
  constructor(readPage: (after: CID | null) => Promise<readonly CID[]>) {
    this.#readPage = readPage
  }

  /** Returns the next CIDs up to this one. */
  async upTo(last: CID): Promise<readonly CID[]> {
    while (!this.#isWhole && (this.#lastRead === null || byBytes(this.#lastRead, last) < 0)) await this.#read()
    return this.take(last)
  }

  /**
   * Reads a page if none is left.
   *
   * @returns up to which CID the list is known. Null: it is known to the end.
   */
  async known(): Promise<CID | null> {
    if (this.#buffered.length === 0 && !this.#isWhole) await this.#read()
    return this.#isWhole ? null : this.#lastRead
  }

  /** Returns the next CIDs that were read, up to this one. Null: all of them. */
  take(last: CID | null): readonly CID[] {
    const end = last === null ? -1 : this.#buffered.findIndex((cid) => byBytes(cid, last) > 0)
    const taken = end === -1 ? this.#buffered : this.#buffered.slice(0, end)
    this.#buffered = this.#buffered.slice(taken.length)
    return taken
  }

  async #read(): Promise<void> {
    const page = await this.#readPage(this.#lastRead)
    this.#buffered = [...this.#buffered, ...page]
    this.#lastRead = page.at(-1) ?? this.#lastRead
    this.#isWhole = page.length < MAX_UNFINISHED
  }
}

/** Yields the CIDs of several members in pages: in order, and each once. */
export async function* mergeUnfinished(lists: readonly UnfinishedPins[]): AsyncGenerator<readonly CID[]> {
  for (let isLast = false; !isLast;) {
    const ends = await Promise.all(lists.map((list) => list.known()))
    const end = ends.filter((each) => each !== null).toSorted(byBytes)[0] ?? null
    const unique = new Map(lists.flatMap((list) => list.take(end)).map((cid) => [cidKey(cid), cid]))
    yield [...unique.values()].toSorted(byBytes)
    isLast = end === null
  }
}
