/**
 * Stops a DAG whose few blocks describe a huge tree or file, because they link to each other many times.
 *
 * Each link in a block that is visited for the first time earns a budget, and repeated visits use it up. So a DAG
 * without repetition never reaches a limit. Repeated parts of a file are also paid for by their content, so a sparse
 * file works, and a file of tiny, empty or padded parts does not.
 */
import { CidSet, DagLimitError, MAX_BLOCK_BYTES } from '@pinset/dag'
import type { CID } from 'multiformats/cid'

import type { UnixfsNode } from './decode-node.ts'

const REPEATS_PER_LINK = 100
/**
 * This much content pays for one repeated link of a file. This many other bytes in a block cost as much as one link.
 */
const BYTES_PER_LINK = 512

export interface ExpansionLimitInit {
  /**
   * The repeated links that every DAG may have.
   *
   * @default 10_000
   */
  readonly freeRepeats?: number
  /**
   * The repeated content that every DAG may have.
   *
   * @default 1 TiB
   */
  readonly freeBytes?: number
}

/** The budget of one stream. */
export class ExpansionLimit {
  readonly #seen = new CidSet()
  /**
   * For the links of directories and of other codecs. Content does not pay for them, because each may become a file on
   * a disk.
   */
  #entries: number
  #work: number
  #bytes: number

  constructor({ freeRepeats = 10_000, freeBytes = 2 ** 40 }: ExpansionLimitInit = {}) {
    this.#entries = freeRepeats
    this.#work = freeRepeats
    this.#bytes = freeBytes
  }

  /** A limit that has counted the first block of a file. */
  static after(file: UnixfsNode): ExpansionLimit {
    const limit = new ExpansionLimit()
    limit.allows(undefined, file)
    return limit
  }

  /**
   * Call this for each visit of a block.
   *
   * @param cid - undefined for the first block of a stream, which cannot be repeated.
   * @param node - the decoded block, or the number of its links if it is not UnixFS.
   * @returns false if the limit is reached.
   */
  allows(cid: CID | undefined, node: UnixfsNode | number): boolean {
    const isFile = typeof node !== 'number' && node.kind === 'file'
    const links = typeof node === 'number' ? node : linksOf(node)
    // Leaves are not remembered, which saves most of the memory.
    const isNew = links > 0 && (cid === undefined || this.#seen.add(cid))
    const earned = links * (isNew ? REPEATS_PER_LINK : -1)
    const contentBytes = isFile ? node.data.byteLength : 0
    const otherBytes = typeof node === 'number' || isNew ? 0 : node.blockBytes - contentBytes

    if (!isFile) this.#entries += earned
    this.#work += earned + (contentBytes - otherBytes) / BYTES_PER_LINK
    this.#bytes += (isNew ? links * MAX_BLOCK_BYTES : 0) - contentBytes
    return this.#entries >= 0 && this.#work >= 0 && this.#bytes >= 0
  }

  /**
   * Counts a visit, like `allows`.
   *
   * @throws {DagLimitError} when the limit is reached.
   */
  check(cid: CID, node: UnixfsNode | number): void {
    if (!this.allows(cid, node)) {
      throw new DagLimitError('a few blocks repeat their content too often; `pinset get --no-limit` can save it')
    }
  }
}

function linksOf(node: UnixfsNode): number {
  if (node.kind === 'directory') return node.entries.length + node.shards.length
  return node.kind === 'file' ? node.parts.length : 0
}
