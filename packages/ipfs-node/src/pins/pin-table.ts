/** The pins of this node. They are in the database of the block store, so garbage collection sees each pin at once. */
import type { CallResult } from '@pinset/ipfs-connector'
import { cidFromBytes } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { BlockStore } from '../blockstore/block-store.ts'

export interface Pin {
  readonly cid: CID
  readonly isRecursive: boolean
  /** The id of the cluster that has made the pin. */
  readonly clusterId: string
}

interface Row {
  readonly serial: number
  readonly cid: Uint8Array
  readonly isRecursive: number
  /** The id of the cluster. */
  readonly owner: string
}

const PAGE_ROWS = 1024
/** Takes the values of `keysOf`. Both versions of a CID have the same block. */
const HAS_CID = 'block = (SELECT id FROM blocks WHERE multihash = ? AND codec = ?) AND cid = ?'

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
    const row = this.#store.db.get<Row>(`SELECT isRecursive, owner FROM pins WHERE ${HAS_CID}`, ...keysOf(cid))
    return row && { cid, isRecursive: row.isRecursive === 1, clusterId: row.owner }
  }

  /** Whether a recursive pin has this CID as its root, or below its root. */
  contains({ multihash, code }: CID): boolean {
    const sql = `WITH RECURSIVE above (id) AS (
        SELECT id FROM blocks WHERE multihash = ? AND codec = ?
        UNION SELECT parent FROM above CROSS JOIN links ON child = id)
      SELECT 1 FROM above CROSS JOIN pins ON block = id WHERE isRecursive LIMIT 1`
    return this.#store.db.get(sql, multihash.bytes, code) !== undefined
  }

  put({ cid, isRecursive, clusterId }: Pin): void {
    const { db, index } = this.#store
    const sql = `INSERT INTO pins (cid, block, isRecursive, owner) VALUES (?, ?, ?, ?)
      ON CONFLICT DO UPDATE SET isRecursive = excluded.isRecursive, owner = excluded.owner`
    db.transaction(() => {
      const { id } = index.reserve(cid)
      db.run(sql, cid.bytes, id, Number(isRecursive), clusterId)
      // The pin may have been recursive until now.
      if (!isRecursive) index.renewLease(id, { hadPin: true })
    })
  }

  /**
   * Checks and writes the usual pin with one statement: a new recursive pin of a complete DAG. Call it in `change`.
   *
   * @returns false, and changes nothing, for any other pin.
   */
  putIfNewAndComplete({ cid, isRecursive, clusterId }: Pin): boolean {
    const sql = `INSERT OR IGNORE INTO pins (cid, block, isRecursive, owner) SELECT ?, id, 1, ? FROM blocks
      WHERE multihash = ? AND codec = ? AND pending = 0`
    return isRecursive && this.#store.db.run(sql, cid.bytes, clusterId, cid.multihash.bytes, cid.code).changes > 0
  }

  /** Begins the lease of the content, also if it had no pin. */
  delete(cid: CID): void {
    const { db, index } = this.#store
    db.transaction(() => {
      const row = db.get<{ block: number }>(`DELETE FROM pins WHERE ${HAS_CID} RETURNING block`, ...keysOf(cid))
      const id = row?.block ?? index.find(cid)?.id
      if (id !== undefined) index.renewLease(id, { hadPin: true })
    })
  }

  /** The CIDs of all pins. Reads one page at a time, so a pin that changes meanwhile may be missing. */
  *list(): Generator<CID> {
    let page = this.page(null, 0, PAGE_ROWS)
    while (page.cids.length > 0) {
      yield* page.cids
      page = this.page(null, page.position, PAGE_ROWS)
    }
  }

  /** The pins of this cluster after a position, the oldest first. Null: of all clusters. */
  page(clusterId: string | null, after: number, limit: number): CallResult<'ownPins'> {
    const sql = 'SELECT serial, cid FROM pins WHERE serial > ? AND owner = coalesce(?, owner) ORDER BY serial LIMIT ?'
    const rows = this.#store.db.all<Row>(sql, after, clusterId, limit)
    return { cids: rows.map(({ cid }) => cidFromBytes(cid)), position: rows.at(-1)?.serial ?? after }
  }

  /** The CIDs of pins with missing or damaged blocks. */
  damaged(limit: number): string[] {
    const sql = `SELECT cid FROM blocks INDEXED BY incompleteBlocks CROSS JOIN pins ON block = id
      WHERE pending > 0 AND (isRecursive OR pack IS NULL OR isDamaged) LIMIT ?`
    return this.#store.db.all<Row>(sql, limit).map(({ cid }) => cidFromBytes(cid).toString())
  }
}

function keysOf({ multihash, code, bytes }: CID): readonly [Uint8Array, number, Uint8Array] {
  return [multihash.bytes, code, bytes]
}
