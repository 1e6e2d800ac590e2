/**
 * Decides which nodes get a block, and which nodes may learn that this node wants it.
 *
 * Members get everything. Outsiders get only the blocks of public pins. After each start of the node, the peer names
 * the members, and updates the stored public pins. Until then, there are none. Nothing is public through a denied
 * block.
 *
 * Invariant: the table `roots` has every change of the pinset up to the stored position.
 */
import { DenyRows, findEmptyBlock } from '@pinset/dag'
import type { IpfsRoot, PinsetPosition, Provenance, RootsPart } from '@pinset/interface'
import { attempt, cidFromBytes } from '@pinset/model'
import { waitBriefly } from '@pinset/resources'
import { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'
import * as Digest from 'multiformats/hashes/digest'
import type { SQLInputValue } from 'node:sqlite'
import { raceSignal } from 'race-signal'

import type { BlockStore } from './blockstore/block-store.ts'
import { noteRevision } from './newest-revision.ts'

/** A row of the table `roots`. `unpinned`: a private pin was removed. A removed public pin becomes `foreign`. */
type Kind = Exclude<IpfsRoot['state'], 'private' | 'not-public'>

/**
 * The state of the table `roots`. It counts only while it is `current`.
 *
 * - `outdated`: the node has started, or has failed to store a change. The peer may not know that yet.
 * - `catching-up`: the peer has read the stored position, and sends the later changes.
 */
type RootsState = 'outdated' | 'catching-up' | 'current'

/** What the index knows about one multihash. Null: it has no row in `blocks`; treat this as 0. */
type Facts = Readonly<Record<'hasRoot' | 'hasParent' | 'hasContent', 0 | 1 | null>>

/** The node remembers this many CIDs that are not pinned. */
const MAX_REMEMBERED = 10_000
const MAX_UNDECIDED = 128
/** The peer needs only one pin that is still public. */
const MAX_PUBLIC_PINS = 4
const NOT_DENIED = 'NOT (SELECT isDenied(multihash, codec) FROM blocks AS block WHERE block.id = above.id)'
/** A pin alone can cause a row in `blocks`, also an undecided pin. So `hasContent` needs bytes or links. */
const FACTS = `SELECT EXISTS (SELECT 1 FROM roots WHERE multihash = ?) AS hasRoot,
    max(EXISTS (SELECT 1 FROM links WHERE child = blocks.id)) AS hasParent,
    max(length > 0 OR EXISTS (SELECT 1 FROM links WHERE parent = blocks.id)) AS hasContent
  FROM blocks WHERE multihash = ?`
const WAS_PRIVATE_PIN = `SELECT 1 FROM roots WHERE multihash = ? AND kind = 'unpinned'`
/** A private pin has no row in `roots` until it is removed. */
const BELOW_PRIVATE_PIN = `WITH RECURSIVE above (id) AS (
    SELECT parent FROM blocks JOIN links ON child = id WHERE multihash = ?
    UNION SELECT parent FROM links JOIN above ON child = id)
  SELECT 1 FROM above CROSS JOIN blocks USING (id) LEFT JOIN roots USING (multihash, codec)
  WHERE kind = 'unpinned' OR (kind IS NULL AND EXISTS (SELECT 1 FROM pins WHERE block = above.id)) LIMIT 1`
const INSERT_ROOT = 'INSERT INTO roots (id, cid, multihash, codec, kind, isRecursive) VALUES (?, ?, ?, ?, ?, ?)'

export interface AccessInit {
  /** False: all content is public, as in Kubo. */
  readonly isPrivate: boolean
  /** Called when a node may have got more rights. */
  readonly onChange: () => void
  /** Called with the id of a node that is no longer a member. */
  readonly onRemoved: (node: string) => void
}

export class Access {
  readonly #store: Pick<BlockStore, 'db'>
  readonly #init: AccessInit
  #members: ReadonlySet<string> = new Set()
  #isOnHold = false
  /** A pin may have become private since the last process. */
  #state: RootsState = 'outdated'
  readonly #undecided = new Set<string>()
  readonly #denyRows = new Map<string, string>()
  #denylist = new DenyRows(this.#denyRows)
  #onUndecided = (): void => {}

  constructor(store: Pick<BlockStore, 'db'>, init: AccessInit) {
    this.#store = store
    this.#init = init
    store.db.define('isDenied', (hash, codec) => this.#denylist.denies(CID.createV1(codec, Digest.decode(hash))))
  }

  isMember(node: string): boolean {
    return this.#members.has(node)
  }

  setMembers(nodes: readonly string[]): void {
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
    return !this.#init.isPrivate || (!this.#isDenied(cid) && this.#isIn(cid, 'public', this.#allowed))
  }

  /**
   * Some of the recursive public pins that contain the whole DAG of this CID.
   *
   * The codec must match, because the same bytes may have links to private blocks under another codec. The codec `raw`
   * has no links.
   */
  publicPins(block: CID): readonly CID[] {
    const { multihash, code } = block
    if (!this.#isCurrent || this.#isDenied(block)) return []

    const sql = `WITH RECURSIVE above (id) AS (
        SELECT id FROM blocks WHERE multihash = ? AND ? IN (codec, ${raw.code})
        UNION SELECT parent FROM links JOIN above ON child = id WHERE ${this.#allowed})
      SELECT cid FROM above CROSS JOIN blocks USING (id) CROSS JOIN roots USING (multihash, codec)
      WHERE kind = 'public' AND isRecursive AND ${this.#allowed} LIMIT ${MAX_PUBLIC_PINS}`
    return this.#store.db.all<{ cid: Uint8Array }>(sql, multihash.bytes, code).map(({ cid }) => cidFromBytes(cid))
  }

  /**
   * Whether outsiders, gateways and routing servers may learn this CID.
   *
   * @param pin - the pin that needs the block. Undefined: somebody reads the block.
   */
  mayAskOutsiders(cid: CID, pin: CID | undefined): boolean {
    if (!this.#init.isPrivate) return true
    if (pin === undefined) return this.#isIn(cid, 'public') || this.#isIn(cid, 'foreign')

    // The index may not have the newest links of a running fetch yet.
    const sql = `SELECT 1 FROM roots WHERE multihash = ? AND cid = ? AND kind = 'public' AND isRecursive`
    const isPublicPin = this.#isCurrent && this.#store.db.get(sql, pin.multihash.bytes, pin.bytes) !== undefined
    return isPublicPin || this.#isIn(cid, 'public')
  }

  /** See `Provenance`. */
  provenance(cid: CID): Provenance {
    const { db } = this.#store
    const { bytes } = cid.multihash
    const { hasRoot, hasParent, hasContent } = db.get(FACTS, bytes, bytes) as Facts
    // Most CIDs of new pins have no root and no parent, and need no further query.
    const isIn = (kind: Kind): boolean => (hasRoot === 1 || hasParent === 1) && this.#isIn(cid, kind)

    if (!this.#init.isPrivate || isIn('public')) return 'unknown'
    if (hasRoot === 1 && db.get(WAS_PRIVATE_PIN, bytes) !== undefined) return 'private'
    // The node may have made an empty block itself.
    if ((hasContent !== 1 && hasParent !== 1) || findEmptyBlock(cid) !== undefined) return 'unknown'
    if (!this.#isCurrent) return 'undecided'

    if (hasParent === 1 && db.get(BELOW_PRIVATE_PIN, bytes) !== undefined) return 'in-private-pin'
    return isIn('foreign') ? 'foreign' : 'private'
  }

  /** Call this for each uploaded block. Somebody may have searched for it before, but it has not come from outside. */
  forgetForeign({ multihash: { bytes } }: CID): void {
    const { db } = this.#store
    if (db.get(`SELECT 1 FROM roots WHERE multihash = ? AND kind = 'foreign'`, bytes) === undefined) return
    db.transaction(() => db.run(`DELETE FROM roots WHERE multihash = ? AND kind = 'foreign'`, bytes))
  }

  /** See `IpfsAccess.beginRoots`. */
  beginRoots(): PinsetPosition | undefined {
    this.#state = 'catching-up'
    this.#denyRows.clear()
    return this.#store.db.get<PinsetPosition>('SELECT history, revision FROM rootsPosition')
  }

  /**
   * See `IpfsAccess.setRoots`.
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
      if (changes.some(({ state }) => state === 'public')) noteRevision(db, revision)
      // An outdated table may lack changes that the peer has sent before.
      if (position !== undefined && next !== 'outdated') this.#storePosition(position)
    }
    // If the disk refuses a change, nothing is public. A position alone may fail, because the old position stays true.
    this.#state = 'outdated'
    if (isFirst || changes.length > 0) db.transaction(write)
    else if (position !== undefined) attempt(() => db.transaction(write))
    this.#state = next

    if (isOpening || changes.some(({ state }) => state === 'public' || state === 'foreign')) this.#init.onChange()
  }

  changeDenyRows(rows: readonly (readonly [string, string])[]): void {
    for (const [key, text] of rows) {
      if (text === '') this.#denyRows.delete(key)
      else this.#denyRows.set(key, text)
    }
    this.#denylist = new DenyRows(this.#denyRows)
    this.#init.onChange()
  }

  /** Somebody reads a block that no member sends. Only the peer can find out whether it is private. */
  addUndecided(cid: CID): void {
    if (this.#undecided.size < MAX_UNDECIDED) this.#undecided.add(cid.toString())
    this.#onUndecided()
  }

  /** Removes and returns the undecided CIDs. Waits up to `waitMs` for the first CID. */
  async takeUndecided(waitMs: number, signal: AbortSignal): Promise<readonly string[]> {
    if (this.#undecided.size === 0) {
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#onUndecided = resolve
      await waitBriefly(raceSignal(promise, signal), waitMs)
    }

    const cids = [...this.#undecided]
    this.#undecided.clear()
    return cids
  }

  get #isCurrent(): boolean {
    return this.#state === 'current'
  }

  #storePosition({ history, revision }: PinsetPosition): void {
    this.#store.db.run('REPLACE INTO rootsPosition VALUES (1, ?, ?)', history, revision)
  }

  #changeAll(changes: readonly IpfsRoot[]): void {
    for (const change of changes) this.#change(change)
    if (!changes.some(({ state }) => state === 'unpinned' || state === 'foreign')) return

    this.#store.db.run(`DELETE FROM roots WHERE kind <> 'public' AND id <= (
      SELECT id FROM roots WHERE kind <> 'public' ORDER BY id DESC LIMIT 1 OFFSET ${MAX_REMEMBERED})`)
  }

  #change({ cid, state, mode }: IpfsRoot): void {
    const { db } = this.#store
    if (state === 'not-public') {
      db.run(`DELETE FROM roots WHERE multihash = ? AND cid = ? AND kind = 'public'`, cid.multihash.bytes, cid.bytes)
      return
    }

    db.run(`DELETE FROM roots WHERE multihash = ? AND (cid = ? OR kind <> 'public')`, cid.multihash.bytes, cid.bytes)
    if (state === 'private') return
    db.run(INSERT_ROOT, db.nextId(), cid.bytes, cid.multihash.bytes, cid.code, state, Number(mode === 'recursive'))
  }

  /** SQLite empties a whole table at once. Deleting millions of single rows would block the node for minutes. */
  #forgetPublic(): void {
    const { db } = this.#store
    const sql = `SELECT cid, multihash, codec, kind, isRecursive FROM roots WHERE kind <> 'public' ORDER BY id`
    const remembered = db.all<Record<string, SQLInputValue>>(sql)
    db.run('DELETE FROM roots')
    db.run('DELETE FROM rootsPosition')
    for (const row of remembered) db.run(INSERT_ROOT, db.nextId(), ...Object.values(row))
  }

  /** An old double hash depends on the codec, so the stored codecs count, and not the codec of the request. */
  #isDenied({ multihash }: CID): boolean {
    const sql = 'SELECT 1 FROM blocks WHERE multihash = ? AND isDenied(multihash, codec)'
    return this.#denyRows.size > 0 && this.#store.db.get(sql, multihash.bytes) !== undefined
  }

  /** The SQL condition for the blocks through which other blocks may be public. */
  get #allowed(): string {
    return this.#denyRows.size > 0 ? NOT_DENIED : 'TRUE'
  }

  /** Whether the block is a root of this kind, or below one. */
  #isIn({ multihash: { bytes } }: CID, kind: Kind, allowed = 'TRUE'): boolean {
    if (!this.#isCurrent) return false

    const { db } = this.#store
    const above = `WITH RECURSIVE above (id) AS (
        SELECT parent FROM blocks JOIN links ON child = id WHERE multihash = ?
        UNION SELECT parent FROM links JOIN above ON child = id WHERE ${allowed})
      SELECT 1 FROM above CROSS JOIN blocks USING (id) CROSS JOIN roots USING (multihash, codec)
      WHERE kind = ? AND isRecursive AND ${allowed} LIMIT 1`
    const self = 'SELECT 1 FROM roots WHERE multihash = ? AND kind = ?'
    return db.get(self, bytes, kind) !== undefined || db.get(above, bytes, kind) !== undefined
  }
}
