/** The pins of this node. They are in the database of the block store, so garbage collection sees each pin at once. */
import { cidText, parseCid } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { BlockStore } from '../blockstore/block-store.ts'

export interface Pin {
  readonly cid: CID
  readonly isRecursive: boolean
  /** The id of the cluster that has made the pin. */
  readonly owner: string
}

interface Row {
  readonly cid: string
  readonly isRecursive: number
  readonly owner: string
}

const PAGE_ROWS = 1024

export class PinTable {
  readonly #store: Pick<BlockStore, 'db' | 'index'>

  constructor(store: Pick<BlockStore, 'db' | 'index'>) {
    this.#store = store
  }

  /** How often `change` was called for this index. */
  countChanges(): { readonly indexId: string; readonly count: number } {
    return this.#store.db.all<never>('SELECT indexId, count FROM pinChanges')[0] as never
  }

  /**
   * Runs `work` in one transaction, and resolves when it survives a power cut. The peer relies on this, so that it need
   * not compare all pins after a start.
   */
  async change<Result>(work: () => Result): Promise<Result> {
    const { db } = this.#store
    const result = db.transaction(() => {
      db.run('UPDATE pinChanges SET count = count + 1')
      return work()
    })
    await db.sync()
    return result
  }

  get(cid: CID): Pin | undefined {
    const row = this.#store.db.get<Row>('SELECT * FROM pins WHERE cid = ?', cidText(cid))
    return row && { cid, isRecursive: row.isRecursive === 1, owner: row.owner }
  }

  put({ cid, isRecursive, owner }: Pin): void {
    const { db, index } = this.#store
    const sql = 'INSERT OR REPLACE INTO pins VALUES (?, ?, ?, ?)'
    db.transaction(() => {
      const { id } = index.reserve(cid)
      db.run(sql, cidText(cid), id, Number(isRecursive), owner)
      // The pin may have been recursive until now.
      if (!isRecursive) index.renewLease(id, { hadPin: true })
    })
  }

  /**
   * Checks and writes the usual pin with one statement: a new recursive pin of a complete DAG. Call it in `change`.
   *
   * @returns false, and changes nothing, for any other pin.
   */
  putIfNewAndComplete({ cid, isRecursive, owner }: Pin): boolean {
    const sql = `INSERT OR IGNORE INTO pins SELECT ?, id, 1, ? FROM blocks
      WHERE multihash = ? AND codec = ? AND pending = 0`
    return isRecursive && this.#store.db.run(sql, cidText(cid), owner, cid.multihash.bytes, cid.code).changes > 0
  }

  /** Begins the lease of the content, also if it had no pin. */
  delete(cid: CID): void {
    const { db, index } = this.#store
    db.transaction(() => {
      const row = db.get<{ block: number }>('DELETE FROM pins WHERE cid = ? RETURNING block', cidText(cid))
      const id = row?.block ?? index.find(cid)?.id
      if (id !== undefined) index.renewLease(id, { hadPin: true })
    })
  }

  /** The CIDs of all pins. Reads one page at a time, so a pin that changes meanwhile may be missing. */
  *list(): Generator<CID> {
    let page = this.page(null, undefined, PAGE_ROWS)
    while (page.length > 0) {
      yield* page
      page = this.page(null, page.at(-1), PAGE_ROWS)
    }
  }

  /** The CIDs of the next pins of this owner. Null: of all owners. */
  page(owner: string | null, after: CID | undefined, limit: number): CID[] {
    const sql = 'SELECT cid FROM pins WHERE cid > ? AND owner = coalesce(?, owner) ORDER BY cid LIMIT ?'
    return this.#store.db.all<Row>(sql, after?.toString() ?? '', owner, limit).map(({ cid }) => parseCid(cid))
  }

  /** The CIDs of pins with missing or damaged blocks. */
  damaged(limit: number): string[] {
    const sql = `SELECT cid FROM blocks INDEXED BY incompleteBlocks CROSS JOIN pins ON block = id
      WHERE pending > 0 AND (isRecursive OR pack IS NULL OR isDamaged) LIMIT ?`
    return this.#store.db.all<Row>(sql, limit).map(({ cid }) => cid)
  }
}
