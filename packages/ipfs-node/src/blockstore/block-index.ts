/**
 * Knows where each block is, what it links to, and which DAGs are complete.
 *
 * There is one row for each multihash and codec. A block that is linked but missing has a row too. Rows with the same
 * multihash share their bytes.
 *
 * Invariant: `pending` is the number of incomplete children, plus 1 if the block itself is missing, damaged or not
 * decoded. So a DAG is complete exactly if `pending` of its root is 0.
 *
 * Call the methods that change rows inside a transaction.
 */
import { RAW } from '@pinset/dag'
import { NEVER_CHECKED_MS } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'

import type { Database } from './database.ts'
import type { Location } from './pack-files.ts'

export interface BlockRow {
  readonly id: number
  readonly multihash: Uint8Array
  readonly codec: number
  /** Null: the block is missing. */
  readonly pack: number | null
  readonly start: number
  readonly length: number
  /** The last read has failed. The bytes stay, because the next read may succeed. */
  readonly isDamaged: 0 | 1
  /** The table `links` has the links of this block. */
  readonly isLinked: 0 | 1
  readonly pending: number
  /** The bytes of this block and of the DAGs below it, when it was last complete. */
  readonly dagBytes: number
  /** The oldest time at which the hash of a block of this DAG was checked, in Unix milliseconds. */
  readonly checkedMs: number
  /** When the block last arrived or lost its pin, by `Database.nowMs`. Its lease counts from then. */
  readonly leasedMs: number
  /** See `PROVENANCE_RANKS`. The highest value among the rows of a multihash counts. */
  readonly provenance: number
}

/** Who has sent the bytes of a block. 0: a member, or nobody knows, as after a rebuild of the index. */
export const PROVENANCE_RANKS = { uploaded: 1, foreign: 2 } as const
export type BlockProvenance = keyof typeof PROVENANCE_RANKS

export type StoredRow = BlockRow & Location

/** What a walk of a DAG reads. All columns would take twice as long. */
type DagRow = Pick<BlockRow, 'id' | 'multihash' | 'codec' | 'length' | 'pending'> & { readonly isUsable: 0 | 1 }

export interface PackRow {
  readonly id: number
  readonly bytes: number
  /** A crash may destroy the bytes after these. */
  readonly syncedBytes: number
  readonly deadBytes: number
}

/** The location of blocks with identity CIDs, which need no file. */
export const INLINE: Location = { pack: 0, start: 0, length: 0 }
/** About the size of the length and the CID in front of a block. */
export const SECTION_HEAD_BYTES = 38

/** See `BlockIndex.suspectPages`. */
export const PAGE_IDS = 512

const DAG_ROW = 'id, multihash, codec, length, pending, (pack IS NOT NULL AND NOT isDamaged AND isLinked) AS isUsable'
/** Recomputes the size and the check time of a complete DAG from its children. */
const SUMMARIZE = `
  UPDATE blocks SET (dagBytes, checkedMs) = (
    SELECT min(blocks.length + total(child.dagBytes), ${Number.MAX_SAFE_INTEGER}),
      min(blocks.checkedMs, coalesce(min(child.checkedMs), blocks.checkedMs))
    FROM links JOIN blocks child ON child.id = links.child WHERE parent = blocks.id
  ) WHERE id = ?`

export class BlockIndex {
  /** The numbers of the ranges of `PAGE_IDS` ids that may have a lease. `SpaceMeter` removes those that have none. */
  readonly suspectPages = new Set<number>()
  /** Since the start: the calls of `suspectLease`, and the bytes of deleted blocks. */
  readonly counts = { suspected: 0, deletedBytes: 0 }
  readonly #db: Database
  /** Each block with a smaller id has a parent or a pin. New rows get larger ids. */
  #firstLeaseId = 1

  constructor(db: Database) {
    this.#db = db
  }

  // ---- blocks ----

  find({ multihash, code }: CID): BlockRow | undefined {
    return this.#db.get('SELECT * FROM blocks WHERE multihash = ? AND codec = ?', multihash.bytes, code)
  }

  /** 0 if the DAG is complete. Undefined if the block has no row. Faster than `find`. */
  pending({ multihash, code }: CID): number | undefined {
    const sql = 'SELECT pending FROM blocks WHERE multihash = ? AND codec = ?'
    return this.#db.get<Pick<BlockRow, 'pending'>>(sql, multihash.bytes, code)?.pending
  }

  /** The stored bytes with this multihash, whatever their codec. */
  locate(multihash: Uint8Array): StoredRow | undefined {
    return this.#db.get('SELECT * FROM blocks WHERE multihash = ? AND +pack IS NOT NULL', multihash)
  }

  /** Where the bytes are. Undefined if the block is missing or damaged. */
  location(multihash: Uint8Array): Location | undefined {
    const sql = 'SELECT pack, start, length FROM blocks WHERE multihash = ? AND +pack IS NOT NULL AND NOT isDamaged'
    return this.#db.get(sql, multihash)
  }

  /** In bytes. Undefined if the block is missing or damaged. */
  size(multihash: Uint8Array): number | undefined {
    const sql = 'SELECT length FROM blocks WHERE multihash = ? AND +pack IS NOT NULL AND NOT isDamaged'
    return this.#db.get<Location>(sql, multihash)?.length
  }

  /** The row of a block. Creates the row if necessary. */
  reserve(cid: CID): Pick<BlockRow, 'id' | 'pending'> {
    const { bytes } = cid.multihash
    const insert = 'INSERT INTO blocks (id, multihash, codec) VALUES (?, ?, ?)'
    return (
      this.#db.get('SELECT id, pending FROM blocks WHERE multihash = ? AND codec = ?', bytes, cid.code) ?? {
        id: this.#db.run(insert, this.#db.nextId(), bytes, cid.code).lastInsertRowid,
        pending: 1,
      }
    )
  }

  /**
   * Records a block whose hash was checked.
   *
   * @param location - undefined if the bytes are stored already. Otherwise, also call `countBlocks`.
   * @param links - undefined if the block cannot be decoded.
   * @returns the id of its row.
   */
  add(cid: CID, location: Location | undefined, links: readonly CID[] | undefined): number {
    const { bytes } = cid.multihash
    const leaf = location !== undefined && links?.length === 0 ? this.#addNewLeaf(cid, location) : undefined
    if (leaf !== undefined) return leaf

    const { id } = this.reserve(cid)
    const rows = this.#rows(bytes)
    const stored = rows.find(isStored)
    const { pack, start, length, isDamaged = 0 } = (location ?? stored) as Location & Partial<BlockRow>
    const checkedMs = location === undefined ? (stored?.checkedMs ?? NEVER_CHECKED_MS) : Date.now()
    if (location !== undefined && stored !== undefined) this.#markDead(stored)

    for (const row of rows) {
      if (row.id !== id && row.pack !== null && location === undefined) continue
      const isNew = row.id === id && row.isLinked === 0 && links !== undefined
      const isLinked: 0 | 1 = isNew ? 1 : row.isLinked
      const leasedMs = row.id === id ? this.#db.nowMs() : row.leasedMs
      const changes = { pack, start, length, isDamaged, isLinked, checkedMs, leasedMs }
      this.#change(row, changes, isNew ? this.#link(id, links) : 0)
    }
    return id
  }

  /** Records one of `PROVENANCE_RANKS`, unless the row has a higher one. */
  raiseProvenance(id: number, provenance: number): void {
    this.#db.run('UPDATE blocks SET provenance = ? WHERE id = ? AND provenance < ?', provenance, id, provenance)
  }

  /**
   * Records the result of a read.
   *
   * @returns true if the state has changed. Ignores a block that has moved.
   */
  setDamaged({ multihash, pack, start }: StoredRow, isDamaged: boolean): boolean {
    const rows = this.#rows(multihash).filter(
      (row) => row.pack === pack && row.start === start && row.isDamaged !== Number(isDamaged),
    )
    for (const row of rows) this.#change(row, { isDamaged: isDamaged ? 1 : 0 })
    return rows.length > 0
  }

  /**
   * Records that a block was read. Its DAG gets this time, or the oldest time of the DAGs below it.
   *
   * @returns false, and records nothing, if the DAG is incomplete.
   */
  setChecked(cid: CID, checkedMs: number): boolean {
    const row = this.find(cid)
    if (row?.pending !== 0) return false
    this.#db.run('UPDATE blocks SET checkedMs = ? WHERE id = ?', checkedMs, row.id)
    this.#db.run(SUMMARIZE, row.id)
    return true
  }

  /**
   * Begins the lease of a block again, unless it has a recursive pin. The lease keeps the blocks below it too.
   *
   * @param hadPin - the lease keeps removed content, so other leases end first on a full disk.
   */
  renewLease(id: number, { hadPin = false } = {}): void {
    const sql = `UPDATE blocks SET leasedMs = ?, hadPin = max(hadPin, ?) WHERE id = ?
      AND NOT EXISTS (SELECT 1 FROM pins WHERE block = blocks.id AND isRecursive)`
    this.#db.run(sql, this.#db.nowMs(), Number(hadPin), id)
    this.suspectLease(id)
  }

  /** This block may have only its lease, so the next collection looks at it. */
  suspectLease(id: number): void {
    this.#firstLeaseId = Math.min(this.#firstLeaseId, id)
    this.suspectPages.add(Math.floor(id / PAGE_IDS))
    this.counts.suspected += 1
  }

  /**
   * The smallest id of a block that may have only its lease. The caller searches from there up to `lastId`, and calls
   * `suspectLease` if it finds a lease or fails.
   */
  takeFirstLeaseId(lastId: number): number {
    const id = this.#firstLeaseId
    this.#firstLeaseId = lastId + 1
    return id
  }

  /**
   * Deletes the links of a block.
   *
   * @returns the ids of its former children.
   */
  unlink(row: BlockRow): number[] {
    const sql = 'SELECT id, pending FROM links JOIN blocks ON id = child WHERE parent = ?'
    const children = row.codec === RAW ? [] : this.#db.all<Pick<BlockRow, 'id' | 'pending'>>(sql, row.id)
    if (children.length === 0) return []

    this.#db.run('DELETE FROM links WHERE parent = ?', row.id)
    for (const { id } of children) this.suspectLease(id)
    this.#change(row, { isLinked: 0 }, -children.filter(({ pending }) => pending > 0).length)
    return children.map(({ id }) => id)
  }

  /**
   * Deletes a row that has no links and no parents.
   *
   * @returns true if no other row needs its bytes.
   */
  delete(row: BlockRow): boolean {
    this.#db.run('DELETE FROM blocks WHERE id = ?', row.id)
    if (!isStored(row) || row.pack === INLINE.pack) return false

    // A row with another codec needs the bytes, even if it was only linked so far.
    const { pack, start, length, isDamaged } = row
    const others = this.#rows(row.multihash)
    for (const other of others) {
      if (!isStored(other)) this.#change(other, { pack, start, length, isDamaged })
      this.raiseProvenance(other.id, row.provenance)
    }
    if (others.length > 0) return false

    this.#markDead(row)
    this.counts.deletedBytes += length + SECTION_HEAD_BYTES
    return true
  }

  // ---- DAGs ----

  /** The distinct links of a block. Empty if the block is unknown. */
  links(cid: CID): CID[] {
    return cid.code === RAW ? [] : this.#roots([cid]).flatMap(({ id }) => this.#children(id).map(cidOfRow))
  }

  /** Blocks of a DAG that are missing, damaged or not decoded. */
  missing(root: CID, limit: number): CID[] {
    const count = this.pending(root)
    if (count === undefined) return [root]
    if (count === 0) return []

    const found: CID[] = []
    for (const row of this.#walk(this.#roots([root]), ({ pending }) => pending > 0)) {
      if (row.isUsable === 1) continue
      found.push(cidOfRow(row))
      if (found.length === limit) break
    }
    return found
  }

  /** The stored blocks of these DAGs: first the roots, then the others, depth first. */
  manifest(roots: readonly CID[], limit: number): DagRow[] {
    const rows = this.#roots(roots).filter((row) => row.isUsable === 1)
    const found = new Map(rows.map((row) => [row.id, row]))
    for (const row of this.#walk(rows, (each) => each.isUsable === 1)) {
      if (found.size >= limit) break
      found.set(row.id, row)
    }
    return [...found.values()]
  }

  // ---- packs ----

  packs(): PackRow[] {
    return this.#db.all('SELECT * FROM packs')
  }

  pack(id: number): PackRow | undefined {
    return this.#db.get('SELECT * FROM packs WHERE id = ?', id)
  }

  usage(): { readonly blocks: number; readonly bytes: number } {
    return this.#db.all<never>('SELECT total(blocks) AS blocks, total(bytes) AS bytes FROM packs')[0] as never
  }

  /** Records the size of a pack. Call this before `add`. */
  resizePack(pack: number, bytes: number): void {
    const sql = `INSERT INTO packs (id, bytes) VALUES (?, ?)
      ON CONFLICT DO UPDATE SET bytes = excluded.bytes, syncedBytes = min(syncedBytes, excluded.bytes)`
    this.#db.run(sql, pack, bytes)
  }

  /**
   * Records that a pack has grown from `start` to `bytes`. Earlier bytes that the index does not know are from a failed
   * commit, and are dead.
   */
  extendPack(pack: number, start: number, bytes: number): void {
    const sql = `INSERT INTO packs (id, deadBytes, bytes) VALUES (?, ?, ?)
      ON CONFLICT DO UPDATE SET deadBytes = deadBytes + max(0, excluded.deadBytes - bytes), bytes = excluded.bytes`
    this.#db.run(sql, pack, start, bytes)
  }

  /** Records that blocks have come into a pack. */
  countBlocks(pack: number, blocks: number): void {
    this.#db.run('UPDATE packs SET blocks = blocks + ? WHERE id = ?', blocks, pack)
  }

  /** Records how many bytes of a pack belong to no block. */
  setDeadBytes(pack: number, deadBytes: number): void {
    this.#db.run('UPDATE packs SET deadBytes = ? WHERE id = ?', deadBytes, pack)
  }

  setSynced(pack: number): void {
    this.#db.run('UPDATE packs SET syncedBytes = bytes WHERE id = ?', pack)
  }

  /** One row for each block in a pack, in the order of the file. */
  inPack(pack: number): StoredRow[] {
    return this.#db.all('SELECT * FROM blocks WHERE pack = ? GROUP BY start ORDER BY start', pack)
  }

  /** One row for each block that does not end within the first `bytes` bytes of a pack. */
  after(pack: number, bytes: number): StoredRow[] {
    // Blocks do not overlap. So the search begins at the last block that starts within these bytes.
    const sql = `SELECT * FROM blocks WHERE pack = ? AND start + length > ?
      AND start >= coalesce((SELECT max(start) FROM blocks WHERE pack = ? AND start <= ?), 0) GROUP BY start`
    return this.#db.all(sql, pack, bytes, pack, bytes)
  }

  move(row: StoredRow, to: Location): void {
    const sql = 'UPDATE blocks SET pack = ?, start = ? WHERE multihash = ? AND +pack = ?'
    if (this.#db.run(sql, to.pack, to.start, row.multihash, row.pack).changes > 0) {
      this.#markDead(row)
      this.countBlocks(to.pack, 1)
    } else {
      this.#db.run('UPDATE packs SET deadBytes = deadBytes + ? WHERE id = ?', to.length, to.pack)
    }
  }

  /**
   * A pack has only its first `bytes` bytes now.
   *
   * @returns the number of lost blocks.
   */
  truncatePack(pack: number, bytes: number): number {
    const lost = this.after(pack, bytes)
    for (const stored of lost) {
      this.#markDead(stored)
      for (const row of this.#rows(stored.multihash)) this.#change(row, { pack: null, isDamaged: 0 })
    }

    // All bytes after the new end were dead.
    this.#db.run('UPDATE packs SET deadBytes = max(0, deadBytes - max(0, bytes - ?)) WHERE id = ?', bytes, pack)
    if (bytes === 0) this.#db.run('DELETE FROM packs WHERE id = ?', pack)
    else this.resizePack(pack, bytes)
    return lost.length
  }

  // ---- the invariant ----

  /** A fast path of `add` for a new block without links. Undefined if `add` has to take the slow path. */
  #addNewLeaf({ multihash, code }: CID, location: Location): number | undefined {
    const sql =
      'SELECT id, provenance, (codec = ? AND pack IS NULL AND pending = 1) AS isReserved FROM blocks WHERE multihash = ?'
    const rows = this.#db.all<Record<'id' | 'isReserved' | 'provenance', number>>(sql, code, multihash.bytes)
    if (rows.some(({ isReserved }) => isReserved === 0)) return undefined

    const { pack, start, length } = location
    // For `REPLACE`, SQLite first copies each page, so that it can undo the statement.
    const verb = rows.length === 0 ? 'INSERT OR FAIL' : 'REPLACE'
    const { lastInsertRowid: id } = this.#db.run(
      `${verb} INTO blocks (id, multihash, codec, pack, start, length, dagBytes, checkedMs, leasedMs, provenance,
        isLinked, pending) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, 1, 0)`,
      rows[0]?.id ?? this.#db.nextId(),
      multihash.bytes,
      code,
      pack,
      start,
      length,
      length,
      Date.now(),
      this.#db.nowMs(),
      rows[0]?.provenance ?? 0,
    )
    if (rows.length > 0) this.#propagate(id, -1)
    return id
  }

  /** Records the links of a block, and returns the number of its incomplete children. */
  #link(parent: number, links: readonly CID[]): number {
    this.suspectLease(parent) // A direct pin does not keep the links of its block.

    let incomplete = 0
    for (const link of links) {
      const { id, pending } = this.reserve(link)
      if (this.#db.run('INSERT OR IGNORE INTO links VALUES (?, ?)', parent, id).changes > 0 && pending > 0) {
        incomplete += 1
      }
    }
    return incomplete
  }

  /** Changes a row, and tells its ancestors if its DAG becomes complete or incomplete. */
  #change(row: BlockRow, changes: Partial<BlockRow>, newIncompleteChildren = 0): void {
    const next = { ...row, ...changes }
    const pending = row.pending + Number(isUsable(row)) - Number(isUsable(next)) + newIncompleteChildren
    this.#db.run(
      `UPDATE blocks SET pack = ?, start = ?, length = ?, isDamaged = ?, isLinked = ?, checkedMs = ?, leasedMs = ?,
        pending = ? WHERE id = ?`,
      next.pack,
      next.start,
      next.length,
      next.isDamaged,
      next.isLinked,
      next.checkedMs,
      next.leasedMs,
      pending,
      row.id,
    )

    if (pending === 0) this.#db.run(SUMMARIZE, row.id)
    if ((pending === 0) !== (row.pending === 0)) this.#propagate(row.id, pending === 0 ? -1 : 1)
  }

  /** Updates the ancestors of a row whose DAG has become complete (-1) or incomplete (1). */
  #propagate(id: number, step: -1 | 1): void {
    const changed = [id]
    for (let child = changed.pop(); child !== undefined; child = changed.pop()) {
      const sql = 'SELECT id, pending FROM links JOIN blocks ON id = parent WHERE child = ?'
      for (const parent of this.#db.all<Pick<BlockRow, 'id' | 'pending'>>(sql, child)) {
        this.#db.run('UPDATE blocks SET pending = ? WHERE id = ?', parent.pending + step, parent.id)
        if (parent.pending + step === 0) this.#db.run(SUMMARIZE, parent.id)
        if (parent.pending === 0 || parent.pending + step === 0) changed.push(parent.id)
      }
    }
  }

  /** Updates the counters of a pack when the bytes of a block move or go. */
  #markDead({ pack, length }: Location): void {
    const sql = 'UPDATE packs SET blocks = blocks - 1, deadBytes = deadBytes + ? WHERE id = ?'
    this.#db.run(sql, length + SECTION_HEAD_BYTES, pack)
  }

  #rows(multihash: Uint8Array): BlockRow[] {
    return this.#db.all('SELECT * FROM blocks WHERE multihash = ?', multihash)
  }

  #roots(cids: readonly CID[]): DagRow[] {
    const sql = `SELECT ${DAG_ROW} FROM blocks WHERE multihash = ? AND codec = ?`
    return cids.flatMap(({ multihash, code }) => this.#db.get<DagRow>(sql, multihash.bytes, code) ?? [])
  }

  #children(parent: number): DagRow[] {
    return this.#db.all(`SELECT ${DAG_ROW} FROM links JOIN blocks ON id = child WHERE parent = ?`, parent)
  }

  /** Visits each row once, depth first. Skips a row and its children if `enters` returns false. */
  *#walk(roots: readonly DagRow[], enters: (row: DagRow) => boolean): Generator<DagRow> {
    // A row counts as visited when it is pushed. Otherwise, children with many parents would fill the memory.
    const visited = new Set<number>()
    const stack: DagRow[] = []
    const push = (rows: readonly DagRow[]): void => {
      for (const row of rows.toReversed()) {
        if (!visited.has(row.id) && enters(row)) stack.push(row)
        visited.add(row.id)
      }
    }

    push(roots)
    for (let row = stack.pop(); row !== undefined; row = stack.pop()) {
      yield row
      if (row.codec !== RAW) push(this.#children(row.id))
    }
  }
}

/** The CID of a row, in version 1. */
export function cidOfRow({ codec, multihash }: Pick<BlockRow, 'codec' | 'multihash'>): CID {
  return CID.createV1(codec, Digest.decode(multihash))
}

/** Whether the block itself is stored, undamaged and decoded. */
function isUsable(row: BlockRow): boolean {
  return row.pack !== null && row.isDamaged === 0 && row.isLinked === 1
}

function isStored(row: BlockRow): row is StoredRow {
  return row.pack !== null
}
