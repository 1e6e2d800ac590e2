/**
 * Lists the blocks that this node knows, so that peers need not ask about each new pin.
 *
 * Invariant: while a complete list is valid, no upload and no read adds a block.
 */
import { BLOCK_LIST_LIMITS, type BlockList } from '@pinset/interface'
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { crc32 } from 'node:zlib'

import type { Database } from './blockstore/database.ts'

/**
 * For this time after an upload or a read from other nodes, no list is complete. So only the first of many uploads
 * waits.
 */
const QUIET_MS = 5_000
/** `roots` remembers removed private pins, whose blocks may be gone. */
const PAGE = `SELECT id, multihash FROM blocks WHERE id > ?
  UNION ALL SELECT id, multihash FROM roots WHERE id > ? AND kind <> 'public'
  ORDER BY id LIMIT ${BLOCK_LIST_LIMITS.maxBlocks}`

export class BlockLists {
  readonly #db: Database
  /** The ids of another process may belong to other rows. */
  readonly #instance = randomUUID()
  /** As in `performance.now()`. The process before this one may have made a list just before its end. */
  #validUntilMs: number = BLOCK_LIST_LIMITS.validMs
  #quietFromMs = 0
  #admitted = 0

  constructor(db: Database) {
    this.#db = db
  }

  /** See `IpfsAccess.listBlocks`. */
  list(after: string): BlockList {
    const [instance, id] = after.split(' ')
    const from = instance === this.#instance ? Number(id) : 0
    const rows = this.#db.all<{ id: number; multihash: Uint8Array }>(PAGE, from, from)

    const isQuiet = this.#admitted === 0 && performance.now() >= this.#quietFromMs
    const isComplete = isQuiet && rows.length < BLOCK_LIST_LIMITS.maxBlocks
    if (isComplete) this.#validUntilMs = performance.now() + BLOCK_LIST_LIMITS.validMs

    const position = `${this.#instance} ${rows.at(-1)?.id ?? from}`
    return { checksums: rows.map(({ multihash }) => crc32(multihash)), position, isComplete }
  }

  /**
   * Resolves when no list is valid, after half a second at the latest. Then the caller may store blocks, until it
   * disposes of the result.
   */
  async admitBlocks(): Promise<Disposable> {
    this.#admitted += 1
    const end = (): void => {
      this.#admitted -= 1
      this.#quietFromMs = performance.now() + QUIET_MS
    }

    const waitMs = this.#validUntilMs - performance.now()
    if (waitMs > 0) await delay(waitMs)
    return { [Symbol.dispose]: end }
  }
}
