/**
 * Keeps the pack files and their index consistent. One change runs at a time.
 *
 * The index may lose its last commits in a crash, and a pack may lose the bytes after `syncedBytes`. `reconcile`
 * repairs both cases. It also handles a deleted pack and a deleted index.
 */
import { type Block, IDENTITY, isBlockOf, MAX_INLINE_BYTES, multihashKey, storedLinks } from '@pinset/dag'
import type { Logger } from '@pinset/interface'
import type { FileRange } from '@pinset/ipfs-connector'
import { attempt } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { stat } from 'node:fs/promises'
import pLimit from 'p-limit'

import {
  BlockIndex,
  cidOfRow,
  INLINE,
  type PackRow,
  type BlockProvenance,
  PROVENANCE_RANKS,
  type StoredRow,
} from './block-index.ts'
import type { Database } from './database.ts'
import { endOf, type Location, packBytes, PackFiles } from './pack-files.ts'

export const MAX_PACK_BYTES = 32 << 20
/**
 * A small store gets smaller packs. Otherwise its old and new blocks share one pack, and each collection moves them
 * all.
 */
const MIN_PACKS = 16
const SMALL_PACK_BYTES = 2 << 20
/** Compaction needs only this much free space, or the size of one block. */
const MOVE_BYTES = 1 << 20
/** A step of compaction blocks the event loop for some milliseconds. */
const MOVE_BLOCKS = 1024
const DATE_RESOLUTION_MS = 2_000

export type NewBlock = Block & { readonly provenance?: BlockProvenance | undefined }

export class BlockDisk {
  readonly index: BlockIndex
  /** Synced blocks whose pack was deleted or cut, since the start. */
  lostBlocks = 0
  readonly #directory: string
  readonly #db: Database
  readonly #logger: Logger
  readonly #files: PackFiles
  readonly #maxPackBytes: number
  readonly #oneAtATime = pLimit(1)
  #listedAtMs = 0

  /** @param maxBytes - the limit of the whole store. */
  constructor(directory: string, db: Database, logger: Logger, maxBytes = Infinity) {
    this.#maxPackBytes = Math.min(MAX_PACK_BYTES, Math.max(SMALL_PACK_BYTES, maxBytes / MIN_PACKS))
    this.#directory = directory
    this.#db = db
    this.#logger = logger
    this.#files = new PackFiles(directory)
    this.index = new BlockIndex(db)
  }

  async close(): Promise<void> {
    await this.#oneAtATime(() => this.#closePack()).catch(() => {}) // the next start scans this pack
  }

  /** See `IpfsState.readError`. */
  get readError(): string | undefined {
    if (!this.#files.isHanging) return undefined
    return `reads from the disk of ${this.#directory} hang; check the disk, and restart the peer`
  }

  /** Does not check the hash. See `PackFiles.read`. */
  read(location: Location, into?: Uint8Array): Promise<Uint8Array> {
    return this.#files.read(location, into)
  }

  /**
   * Where the peer can read these blocks. Undefined if a pack cannot be read.
   *
   * This reads one byte of each pack first. So the node waits for a disk that hangs or sleeps, and the peer does not.
   */
  async fileRanges(locations: readonly Location[]): Promise<FileRange[] | undefined> {
    const firsts = new Map(locations.toReversed().map((location) => [location.pack, location]))
    try {
      await Promise.all(Array.from(firsts.values(), (location) => this.read({ ...location, length: 1 })))
    } catch {
      return undefined
    }

    return locations.map((location) => this.#files.fileRange(location))
  }

  /** Reconciles if packs have come or gone. Otherwise it does not wait for running writes. */
  async checkPacks(): Promise<void> {
    const { mtimeMs } = await stat(this.#directory)
    if (mtimeMs === this.#listedAtMs) return

    const present = new Set(await this.#files.list())
    const { current } = this.#files
    const known = new Set([...this.index.packs(), ...(current ? [current] : [])].map(({ id }) => id))
    if (known.size !== present.size || [...known].some((id) => !present.has(id))) await this.reconcile()
    // The directory may change again without getting a new date.
    if (Math.abs(Date.now() - mtimeMs) > DATE_RESOLUTION_MS) this.#listedAtMs = mtimeMs
  }

  /** Makes the index match the names and sizes of the files. */
  async reconcile(): Promise<void> {
    await this.#oneAtATime(async () => {
      const known = new Map(this.index.packs().map((pack) => [pack.id, pack]))
      const present = new Set(await this.#files.list())
      for (const pack of known.values()) {
        if (!present.has(pack.id)) await this.#lose(pack, 0)
      }

      const unread: number[] = []
      for (const id of present) {
        if (id === this.#files.current?.id) continue
        const pack = known.get(id)
        const bytes = await this.#files.size(id)
        if (pack !== undefined && Math.min(bytes, pack.syncedBytes) < pack.bytes) await this.#lose(pack, bytes)
        if (pack === undefined || bytes > pack.syncedBytes) unread.push(id)
      }

      if (unread.length > 1) this.#logger.info('Rebuilding the index of the blocks', { packs: unread.length })
      for (const id of unread) {
        await this.#scan(id).catch((err: unknown) => {
          this.#logger.error('A file with blocks cannot be read; check the disk', { file: `${id}.car`, err })
        })
      }
    })
  }

  /**
   * Stores the blocks that are missing or damaged.
   *
   * @param onIndexed - gets the ids of the rows before garbage collection can see them.
   */
  async write(blocks: readonly NewBlock[], onIndexed: (ids: readonly number[]) => void): Promise<void> {
    await this.#oneAtATime(async () => {
      const start = this.#files.current?.bytes ?? 0
      const written = new Map<string, Location>()
      // Garbage collection may delete a block while the others are written.
      for (let absent = this.absent(blocks); absent.length > 0;) {
        for (const [at, location] of (await this.#append(absent)).entries()) {
          written.set(multihashKey((absent[at] as Block).cid.multihash), location)
        }
        absent = this.absent(blocks.filter(({ cid }) => !written.has(multihashKey(cid.multihash))))
      }

      const ids = this.#db.batch(() => {
        const unused = new Map(written)
        this.#recordSize(start, written.size)
        return blocks.map((block) => {
          const key = multihashKey(block.cid.multihash)
          const location = block.cid.multihash.code === IDENTITY ? INLINE : unused.get(key)
          unused.delete(key)
          const id = this.index.add(block.cid, location, linksOf(block))
          if (block.provenance !== undefined) this.index.raiseProvenance(id, PROVENANCE_RANKS[block.provenance])
          return id
        })
      })

      onIndexed(ids)
      if ((this.#files.current?.bytes ?? 0) >= this.#maxPackBytes) await this.#closePack()
    })
  }

  /** Stores the blocks of those CIDs that contain their blocks. They need only rows, see `Database.batch`. */
  addInline(cids: readonly CID[]): void {
    const inline = cids.filter(({ multihash }) => multihash.code === IDENTITY && multihash.size <= MAX_INLINE_BYTES)
    if (inline.length === 0) return
    this.#db.batch(() => {
      for (const cid of inline) this.index.add(cid, INLINE, linksOf({ cid, bytes: cid.multihash.digest }))
    })
  }

  /** The blocks that `write` would write, each once. */
  absent(blocks: readonly Block[]): Block[] {
    const absent = blocks.filter(
      ({ cid: { multihash } }) => multihash.code !== IDENTITY && this.index.size(multihash.bytes) === undefined,
    )
    return [...new Map(absent.map((block) => [multihashKey(block.cid.multihash), block])).values()]
  }

  /** Resolves when all written blocks survive a power cut. */
  async sync(): Promise<void> {
    await this.#oneAtATime(() => this.#sync())
  }

  /**
   * Moves the blocks of a pack to the current pack, and deletes the old one. It goes backwards and truncates the pack
   * after each step, so it works on a disk that is almost full.
   *
   * It stops at a damaged block, because the next read may succeed. So the pack stays until this block is repaired.
   *
   * @param isApart - the blocks get a pack of their own. They may be the next garbage, and new blocks beside them would
   *   have to move then.
   * @returns true if the pack is deleted.
   */
  async compact(pack: number, signal: AbortSignal, isApart = false): Promise<boolean> {
    await this.#oneAtATime(async () => {
      if (isApart || this.#files.current?.id === pack) await this.#closePack()
    })
    // Somebody may have copied the pack back, and the index has seen only a part of it.
    if (!(await this.#hasKnownSize(pack))) await this.reconcile()

    const rows = this.index.inPack(pack)
    do {
      signal.throwIfAborted()
      const step = takeStep(rows)
      const blocks = await Promise.all(step.map(async (row) => ({ cid: cidOfRow(row), bytes: await this.read(row) })))
      const damaged = step.filter((row, at) => !isBlockOf(cidOfRow(row), (blocks[at] as Block).bytes))
      if (damaged.length > 0) {
        this.#db.transaction(() => damaged.forEach((row) => this.index.setDamaged(row, true)))
        return false
      }

      const last = rows.at(-1)
      const bytes = last === undefined ? 0 : endOf(last)
      const hasShrunk = await this.#oneAtATime(async () => {
        if (step.length > 0) await this.#move(step, blocks)
        // After a power cut, an older index would miss these blocks, and blame the disk.
        await this.#db.sync()
        // The pack may have gone or come back in the meantime.
        if (!(await this.#hasKnownSize(pack)) || this.index.after(pack, bytes).length > 0) return false
        await this.#files.truncate(pack, bytes)
        this.#db.transaction(() => this.index.truncatePack(pack, bytes))
        if ((this.#files.current?.bytes ?? 0) >= this.#maxPackBytes) await this.#closePack()
        return true
      })
      if (!hasShrunk) return false
    } while (rows.length > 0)

    if (isApart) await this.#oneAtATime(() => this.#closePack())
    return true
  }

  async #hasKnownSize(pack: number): Promise<boolean> {
    return (await this.#files.size(pack).catch(() => 0)) === this.index.pack(pack)?.bytes
  }

  async #move(rows: readonly StoredRow[], blocks: readonly Block[]): Promise<void> {
    const start = this.#files.current?.bytes ?? 0
    const locations = await this.#append(blocks).catch(async (err: unknown) => {
      if (!this.#db.deleteBallast()) throw err
      return await this.#append(blocks)
    })

    await this.#sync(() => {
      this.#recordSize(start)
      for (const [at, row] of rows.entries()) {
        if (row.isDamaged === 1) this.index.setDamaged(row, false)
        this.index.move(row, locations[at] as Location)
      }
    })
  }

  async #append(blocks: readonly Block[]): Promise<Location[]> {
    try {
      return await this.#files.append(blocks)
    } catch (err) {
      const pack = this.#files.current
      if (pack?.bytes === 0) {
        await this.#lose(pack, 0)
        await this.#files.truncate(pack.id, 0)
      }
      throw err
    }
  }

  /** @param record - more changes for the transaction that records the sync. */
  async #sync(record?: () => void): Promise<void> {
    const pack = this.#files.current
    if (pack === undefined || pack.syncedBytes === pack.bytes) return

    try {
      await this.#files.sync()
    } catch (err) {
      // After a failed sync, the system may drop the bytes, and report success the next time.
      await this.#lose(pack, pack.syncedBytes)
      await this.#files.truncate(pack.id, pack.syncedBytes)
      throw err
    }

    this.#db.batch(() => {
      record?.()
      this.#recordSize(pack.bytes)
      this.index.setSynced(pack.id)
    })
  }

  /** @param start - where the blocks of this change begin. */
  #recordSize(start: number, newBlocks = 0): void {
    const pack = this.#files.current
    if (pack === undefined) return
    this.index.extendPack(pack.id, start, pack.bytes)
    if (newBlocks > 0) this.index.countBlocks(pack.id, newBlocks)
  }

  async #closePack(): Promise<void> {
    await this.#sync()
    await this.#files.close()
  }

  /** Forgets the blocks of a pack that are not synced, or not within its first `bytes` bytes. */
  async #lose({ id, syncedBytes }: Pick<PackRow, 'id' | 'syncedBytes'>, bytes: number): Promise<void> {
    if (id === this.#files.current?.id) await this.#files.close()
    const blocks = this.#db.transaction(() => this.index.truncatePack(id, Math.min(bytes, syncedBytes)))
    if (blocks === 0 || bytes >= syncedBytes) return

    this.lostBlocks += blocks
    this.#logger.error('A file with blocks is missing or too short; check the disk', { file: `${id}.car`, blocks })
  }

  /** Adds the undamaged blocks of a pack to the index. */
  async #scan(pack: number): Promise<void> {
    const { bytes, blocks } = await this.#files.scan(pack)
    // Another pack may have the same block. It may be damaged there, and then this pack has the repair.
    for (const { cid, location } of blocks) {
      const stored = this.index.locate(cid.multihash.bytes)
      if (stored === undefined || (stored.pack === pack && stored.start === location.start)) continue
      const other = await this.read(stored).catch(() => undefined)
      this.#db.transaction(() => this.index.setDamaged(stored, other === undefined || !isBlockOf(cid, other)))
    }

    this.#db.transaction(() => {
      this.index.resizePack(pack, bytes)
      const live = blocks.filter((block) => {
        const stored = this.index.locate(block.cid.multihash.bytes)
        const isNew = stored?.isDamaged !== 0
        this.index.add(block.cid, isNew ? block.location : undefined, linksOf(block))
        if (isNew) this.index.countBlocks(pack, 1)
        return isNew || (stored.pack === pack && stored.start === block.location.start)
      })
      this.index.setDeadBytes(pack, live.length === 0 ? Math.max(1, bytes) : Math.max(0, bytes - packBytes(live)))
      this.index.setSynced(pack)
    })
  }
}

/** Removes the rows for one step of compaction from the end of the list. */
function takeStep(rows: StoredRow[]): StoredRow[] {
  let count = 0
  for (let bytes = 0; bytes < MOVE_BYTES && count < Math.min(rows.length, MOVE_BLOCKS); count += 1) {
    bytes += rows.at(-1 - count)?.length ?? 0
  }
  return rows.splice(rows.length - count)
}

/** Undefined if the block cannot be decoded. A pin that needs its links reports the reason. */
function linksOf({ cid, bytes }: Block): CID[] | undefined {
  return attempt(() => storedLinks(cid, bytes))
}
