/**
 * Decides which nodes get a block, and which nodes may learn that this node wants it.
 *
 * Members get everything. Outsiders get only the blocks of public pins. After each start of the node, the peer names
 * the members, and updates the stored public pins. Until then, there are none. Nothing is public through a denied
 * block. A shard links past the folders above its pieces. So while there are deny rules, a piece is public only through
 * the root of the sharded pin.
 *
 * Invariant: the table `roots` has every change of the pinset up to the stored position.
 */
import { DenyRows, findEmptyBlock } from '@pinset/dag'
import type { IpfsRoot, PinsetPosition, Provenance, RootsPart } from '@pinset/interface'
import { attempt, cidFromBytes } from '@pinset/model'
import { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'
import * as Digest from 'multiformats/hashes/digest'
import type { SQLInputValue } from 'node:sqlite'

import { PROVENANCE_RANKS } from './blockstore/block-index.ts'
import type { BlockStore } from './blockstore/block-store.ts'
import { noteRevision } from './newest-revision.ts'
import { SearchRequests } from './search-requests.ts'

/**
 * A row of the table `roots`. `unpinned`: a private pin was removed. `permitted`: outsiders may learn the CID. A
 * removed foreign pin becomes `permitted`, and keeps its `isForeign`.
 */
type Kind = 'public' | 'unpinned' | 'permitted'

/**
 * The state of the table `roots`. It counts only while it is `current`.
 *
 * - `outdated`: the node has started, or has failed to store a change. The peer may not know that yet.
 * - `catching-up`: the peer has read the stored position, and sends the later changes.
 */
type RootsState = 'outdated' | 'catching-up' | 'current'

/** What the index knows about one multihash. Null: it has no row in `blocks`. */
type Facts = Readonly<Record<'provenance' | 'hasRootOrParent', number | null>>

/** The node remembers this many rows of each kind that is not `public`. */
const MAX_REMEMBERED = 10_000
/** The peer needs only one pin that is still public. */
const MAX_PUBLIC_PINS = 4
/** The codecs under which the node knows a multihash. Takes the multihash three times. */
const KNOWN_CODECS = ['blocks', 'topBlocks', 'topLinks']
  .map((table) => `SELECT multihash, codec FROM ${table} WHERE multihash = ?`)
  .join(' UNION ALL ')
const IS_PUBLIC = `kind = 'public'`
const RANK = 'SELECT max(provenance) AS provenance FROM blocks WHERE multihash = ?'
const FACTS = `SELECT max(provenance) AS provenance, EXISTS (SELECT 1 FROM roots WHERE multihash = ?)
    OR max(EXISTS (SELECT 1 FROM links WHERE child = blocks.id)) AS hasRootOrParent
  FROM blocks WHERE multihash = ?`
const IS_INLINE = `substr(multihash, 1, 1) = x'00'`
/** A pin alone can cause a row in `blocks`, so this needs bytes or links. */
const HAS_CONTENT = `SELECT 1 FROM blocks WHERE multihash = ? AND NOT ${IS_INLINE}
  AND (length > 0 OR EXISTS (SELECT 1 FROM links WHERE parent = blocks.id))`
/** Whether a block with at least this `provenance` links to a multihash. An inline block is a part of its parents. */
const HAS_PARENT = `WITH RECURSIVE above (id) AS (
    SELECT parent FROM blocks JOIN links ON child = id WHERE multihash = ?
    UNION SELECT parent FROM above CROSS JOIN blocks USING (id) CROSS JOIN links ON child = id WHERE ${IS_INLINE})
  SELECT 1 FROM above CROSS JOIN blocks AS parent USING (id)
  WHERE NOT ${IS_INLINE} AND (SELECT max(provenance) FROM blocks WHERE multihash = parent.multihash) >= ? LIMIT 1`
const INSERT_ROOT = `INSERT INTO roots (id, cid, multihash, codec, kind, isRecursive, isForeign, isShard, top)
  VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)`

export interface AccessInit {
  /** False: all content is public, as in Kubo. */
  readonly isPrivate: boolean
  /** Called when a node may have got more rights. */
  readonly onChange: () => void
  /** Called with the id of a node that is no longer a member. */
  readonly onRemoved: (node: string) => void
}

export class Access {
  readonly searchRequests = new SearchRequests()
  readonly #store: Pick<BlockStore, 'db'>
  readonly #init: AccessInit
  #members: ReadonlySet<string> = new Set()
  #kubos: ReadonlySet<string> = new Set()
  #isOnHold = false
  /** A pin may have become private since the last process. */
  #state: RootsState = 'outdated'
  readonly #denyRows = new Map<string, string>()
  #denylist = new DenyRows(this.#denyRows)

  constructor(store: Pick<BlockStore, 'db'>, init: AccessInit) {
    this.#store = store
    this.#init = init
    store.db.define('isDenied', (hash, codec) => this.#denylist.denies(CID.createV1(codec, Digest.decode(hash))))
  }

  isMember(node: string): boolean {
    return this.#members.has(node)
  }

  /** Whether this node has got the uploads of the cluster. Then a block from it may be an upload. */
  mayHaveUploads(node: string): boolean {
    return this.isMember(node) || this.#kubos.has(node)
  }

  setMembers(nodes: readonly string[], kubos: readonly string[] = []): void {
    this.#kubos = new Set(kubos)

    const before = this.#members
    this.#members = new Set(nodes)
    for (const node of before) {
      if (!this.#members.has(node)) this.#init.onRemoved(node)
    }
    if (nodes.some((node) => !before.has(node))) this.#init.onChange()
  }

  get isOnHold(): boolean {
    return this.#isOnHold
  }

  /** Outsiders get nothing until `resume`. The node still asks them, because they may have the last copies. */
  hold(): void {
    this.#isOnHold = true
  }

  resume(): void {
    this.#isOnHold = false
    this.#init.onChange()
  }

  /** Whether outsiders get the block, because a public pin contains it. Reads only the index rows above this block. */
  isPublic(cid: CID): boolean {
    if (this.#isOnHold) return false
    return !this.#init.isPrivate || (this.#denyRows.size === 0 ? this.#isInPublicPin(cid) : this.#isAllowed(cid))
  }

  /**
   * Some of the recursive public pins that contain the whole DAG of this CID.
   *
   * The codec must match, because the same bytes may have links to private blocks under another codec. The codec `raw`
   * has no links.
   */
  publicPins(block: CID): readonly CID[] {
    if (!this.#isCurrent || this.#isDenied(block)) return []
    return this.#findPinsAbove(block.multihash.bytes, block.code, MAX_PUBLIC_PINS)
  }

  /**
   * Whether outsiders, gateways and routing servers may learn this CID.
   *
   * @param pin - the pin that needs the block. Undefined: somebody reads the block.
   */
  mayAskOutsiders(cid: CID, pin: CID | undefined): boolean {
    if (!this.#init.isPrivate) return true
    if (!this.#isCurrent) return false

    // The index may not have the newest links of a running fetch yet.
    const sql = `SELECT 1 FROM roots WHERE multihash = ? AND cid = ? AND kind = 'public' AND isRecursive`
    if (pin !== undefined && this.#store.db.get(sql, pin.multihash.bytes, pin.bytes) !== undefined) return true

    const maySearch = pin === undefined || this.#hasRoot(pin, 'permitted')
    return (maySearch && this.#isExposed(cid)) || this.#isInPublicPin(cid)
  }

  /** Asks the peer for the permit that `mayAskOutsiders` lacks. Resolves when the peer has decided. */
  requestSearch(cid: CID, pin: CID | undefined): Promise<void> {
    return this.searchRequests.add(pin === undefined || this.#hasRoot(pin, 'permitted') ? cid : pin)
  }

  /** See `IpfsAccess.permitSearch`. */
  async permitSearch(cids: readonly CID[]): Promise<void> {
    const { db } = this.#store
    const lacking = cids.filter((cid) => !this.#hasRoot(cid, 'permitted'))
    if (lacking.length === 0) return

    db.transaction(() => {
      for (const cid of lacking) this.#insert({ cid, mode: 'direct' }, 'permitted')
      this.#forgetOldest('permitted')
    })
    // After a power cut, blocks may have lost their marks. Without its permit, their root would look like an upload.
    await db.sync()
    this.#init.onChange()
  }

  revokePermit(cid: CID): void {
    const { db } = this.#store
    if (!this.#hasRoot(cid, 'permitted')) return
    db.transaction(() => db.run(`DELETE FROM roots WHERE multihash = ? AND +kind = 'permitted'`, cid.multihash.bytes))
  }

  /** Whether outsiders have the bytes of this block. Everybody has the empty blocks. */
  isForeign(cid: CID): boolean {
    return (
      this.#readRank(cid) === PROVENANCE_RANKS.foreign ||
      findEmptyBlock(cid) !== undefined ||
      this.#isIn(cid, 'isForeign')
    )
  }

  /** See `Provenance`. */
  provenance(cid: CID): Provenance {
    const { db } = this.#store
    const { bytes } = cid.multihash
    const { provenance, hasRootOrParent } = db.get(FACTS, bytes, bytes) as Facts
    if (provenance === PROVENANCE_RANKS.foreign || findEmptyBlock(cid) !== undefined) return 'foreign'

    // Most CIDs of new pins have no root and no parent, and need no further query.
    if (hasRootOrParent && this.#isIn(cid, 'isForeign')) return 'foreign'
    if (hasRootOrParent && this.#isInPublicPin(cid)) return 'public'
    if (provenance === PROVENANCE_RANKS.uploaded) return 'uploaded'
    if (hasRootOrParent && this.#isExposed(cid)) return 'exposed'
    if (hasRootOrParent && (this.#hasRoot(cid, 'unpinned') || this.#hasParent(cid, 0))) return 'untraced'
    return provenance !== null && db.get(HAS_CONTENT, bytes) !== undefined ? 'untraced' : 'unknown'
  }

  /** See `IpfsAccess.beginRoots`. */
  beginRoots(): PinsetPosition | undefined {
    this.#state = 'catching-up'
    this.#denyRows.clear()
    return this.#store.db.get<PinsetPosition>('SELECT history, revision FROM rootsPosition')
  }

  /**
   * See `AccessChanges`.
   *
   * @param revision - the revision that the peer has applied by now.
   */
  changeRoots(changes: readonly IpfsRoot[], part: RootsPart, position?: PinsetPosition, revision?: number): void {
    const { db } = this.#store
    const isFirst = part === 'first'
    const isOpening = isFirst || (part === 'last' && this.#state === 'catching-up')
    const next = isOpening ? 'current' : this.#state
    if (isFirst) this.#denyRows.clear()

    const write = (): void => {
      if (isFirst) this.#forgetPublic()
      this.#changeAll(changes)
      if (changes.some(isPublicRoot)) noteRevision(db, revision)
      // An outdated table may lack changes that the peer has sent before.
      if (position !== undefined && next !== 'outdated') this.#storePosition(position)
    }
    // If the disk refuses a change, nothing is public. A position alone may fail, because the old position stays true.
    this.#state = 'outdated'
    if (isFirst || changes.length > 0) db.transaction(write)
    else if (position !== undefined) attempt(() => db.transaction(write))
    this.#state = next

    if (isOpening || changes.some(isPublicRoot)) this.#init.onChange()
  }

  changeDenyRows(rows: readonly (readonly [string, string])[]): void {
    for (const [key, text] of rows) {
      if (text === '') this.#denyRows.delete(key)
      else this.#denyRows.set(key, text)
    }
    this.#denylist = new DenyRows(this.#denyRows)
    this.#init.onChange()
  }

  get #isCurrent(): boolean {
    return this.#state === 'current'
  }

  #storePosition({ history, revision }: PinsetPosition): void {
    this.#store.db.run('REPLACE INTO rootsPosition VALUES (1, ?, ?)', history, revision)
  }

  #changeAll(changes: readonly IpfsRoot[]): void {
    for (const change of changes) this.#change(change)
    if (changes.some(({ state }) => state === 'unpinned')) this.#forgetOldest('unpinned')
    if (changes.some(({ state }) => state === 'not-public')) this.#forgetOldest('permitted')
  }

  #change(root: IpfsRoot): void {
    const { db } = this.#store
    const { cid, state } = root
    if (state === 'not-public') {
      const sql = `DELETE FROM roots WHERE multihash = ? AND cid = ? AND kind = 'public' RETURNING isRecursive, isForeign`
      const old = db.get<Record<'isRecursive' | 'isForeign', number>>(sql, cid.multihash.bytes, cid.bytes)
      if (old?.isForeign) this.#insert({ cid, mode: old.isRecursive ? 'recursive' : 'direct' }, 'permitted', true)
      return
    }

    db.run(`DELETE FROM roots WHERE multihash = ? AND (cid = ? OR kind <> 'public')`, cid.multihash.bytes, cid.bytes)
    if (state !== 'private') this.#insert(root, state === 'unpinned' ? state : 'public', state === 'foreign')
  }

  #insert({ cid, mode, top, isShard = false }: Omit<IpfsRoot, 'state'>, kind: Kind, isForeign = false): void {
    const { db } = this.#store
    const flags = [Number(mode === 'recursive'), Number(isForeign), Number(isShard)]
    db.run(INSERT_ROOT, db.nextId(), cid.bytes, cid.multihash.bytes, cid.code, kind, ...flags, top?.bytes ?? null)
  }

  #forgetOldest(kind: Kind): void {
    const rows = `FROM roots WHERE kind <> 'public' AND kind = '${kind}'`
    this.#store.db.run(`DELETE ${rows} AND id <= (SELECT id ${rows} ORDER BY id DESC LIMIT 1 OFFSET ${MAX_REMEMBERED})`)
  }

  /** SQLite empties a whole table at once. Deleting millions of single rows would block the node for minutes. */
  #forgetPublic(): void {
    const { db } = this.#store
    const sql = `SELECT cid, multihash, codec, kind, isRecursive, isForeign, isShard, top FROM roots
      WHERE kind <> 'public' ORDER BY kind, id`
    const remembered = db.all<Record<string, SQLInputValue>>(sql)
    db.run('DELETE FROM roots')
    db.run('DELETE FROM rootsPosition')
    for (const row of remembered) db.run(INSERT_ROOT, db.nextId(), ...Object.values(row))
  }

  /** Like `#isInPublicPin`, but obeys the deny rules. */
  #isAllowed(cid: CID): boolean {
    if (!this.#isCurrent || this.#isDenied(cid)) return false

    const sql = `SELECT 1 FROM roots WHERE multihash = ? AND ${IS_PUBLIC} AND NOT isShard AND NOT isDenied(multihash, codec)`
    const { bytes } = cid.multihash
    return this.#store.db.get(sql, bytes) !== undefined || this.#findPinsAbove(bytes, raw.code, 1).length > 0
  }

  /** An old double hash depends on the codec, so the stored codecs count, and not the codec of the request. */
  #isDenied({ multihash: { bytes } }: CID): boolean {
    const sql = `SELECT 1 FROM (${KNOWN_CODECS}) WHERE isDenied(multihash, codec)`
    return this.#denyRows.size > 0 && this.#store.db.get(sql, bytes, bytes, bytes) !== undefined
  }

  /** The recursive public pins that reach a block without a denied block, also through the links of `TopLinks`. */
  #findPinsAbove(multihash: Uint8Array, codec: number, limit: number): readonly CID[] {
    const hasRules = this.#denyRows.size > 0
    const allowed = hasRules ? 'NOT isDenied(above.multihash, above.codec)' : 'TRUE'
    const sql = `WITH RECURSIVE above (multihash, codec) AS (
        SELECT multihash, codec FROM (${KNOWN_CODECS}) WHERE ? IN (codec, ${raw.code})
        UNION SELECT up.multihash, up.codec FROM above CROSS JOIN blocks USING (multihash, codec)
          CROSS JOIN links ON child = blocks.id CROSS JOIN blocks AS up ON up.id = parent WHERE ${allowed}
        UNION SELECT up.multihash, up.codec FROM above CROSS JOIN topLinks USING (multihash, codec)
          CROSS JOIN topBlocks AS up ON up.id = parent WHERE ${allowed})
      SELECT cid FROM above CROSS JOIN roots USING (multihash, codec)
      WHERE ${IS_PUBLIC} AND isRecursive AND ${allowed} ${hasRules ? 'AND NOT isShard' : ''} LIMIT ${limit}`

    const rows = this.#store.db.all<{ cid: Uint8Array }>(sql, multihash, multihash, multihash, codec)
    return rows.map(({ cid }) => cidFromBytes(cid))
  }

  #readRank({ multihash }: CID): Facts['provenance'] {
    return (this.#store.db.get(RANK, multihash.bytes) as Pick<Facts, 'provenance'>).provenance
  }

  #hasRoot({ multihash }: CID, kind: Kind): boolean {
    return (
      this.#store.db.get('SELECT 1 FROM roots WHERE multihash = ? AND +kind = ?', multihash.bytes, kind) !== undefined
    )
  }

  #hasParent({ multihash }: CID, minRank: number): boolean {
    return this.#store.db.get(HAS_PARENT, multihash.bytes, minRank) !== undefined
  }

  #isExposed(cid: CID): boolean {
    return this.#hasParent(cid, PROVENANCE_RANKS.foreign) || this.#hasRoot(cid, 'permitted')
  }

  #isInPublicPin(cid: CID): boolean {
    return this.#isCurrent && this.#isIn(cid, IS_PUBLIC)
  }

  /** Whether the block is a root that meets this SQL condition, or is below such a root. */
  #isIn({ multihash: { bytes } }: CID, condition: string): boolean {
    const { db } = this.#store
    const above = `WITH RECURSIVE above (id) AS (
        SELECT parent FROM blocks JOIN links ON child = id WHERE multihash = ?
        UNION SELECT parent FROM links JOIN above ON child = id)
      SELECT 1 FROM above CROSS JOIN blocks USING (id) CROSS JOIN roots USING (multihash, codec)
      WHERE ${condition} AND isRecursive LIMIT 1`
    const self = `SELECT 1 FROM roots WHERE multihash = ? AND ${condition}`
    return db.get(self, bytes) !== undefined || db.get(above, bytes) !== undefined
  }
}

export function isPublicRoot({ state }: Pick<IpfsRoot, 'state'>): boolean {
  return state === 'public' || state === 'foreign'
}
