/**
 * The blocks of this node.
 *
 * - `get` checks the hash of each block. A damaged block counts as missing, its DAGs count as incomplete, and `put`
 *   replaces it.
 * - Every pin, upload and download is a **transfer**. Garbage collection keeps the blocks of running transfers.
 *   Afterwards they have a lease, see `collect-garbage.ts`.
 */
import { IDENTITY, isBlockOf } from '@pinset/dag'
import { isErrno, type Logger, NEVER_CHECKED_MS } from '@pinset/interface'
import { attempt } from '@pinset/model'
import { allocate, release } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { mkdirSync } from 'node:fs'
import pLimit from 'p-limit'

import { BatchWriter, type BatchWriterInit } from './batch-writer.ts'
import { BlockDisk } from './block-disk.ts'
import { type BlockIndex, type BlockProvenance, PROVENANCE_RANKS, type StoredRow } from './block-index.ts'
import { Database } from './database.ts'
import { DiskCheck } from './disk-check.ts'
import { StoreSpace, type StoreSpaceInit } from './store-space.ts'
import { type RowKeys, Transfers } from './transfers.ts'

/** These errors of a read say nothing about the block. */
const RESOURCE_ERRORS = ['EMFILE', 'ENFILE', 'ENOMEM']
const PARALLEL_READS = 8

export interface BlockStoreInit extends StoreSpaceInit, BatchWriterInit {
  readonly logger: Logger
  /** Called when the store has to be closed and opened again. */
  readonly onBroken?: ((err: unknown) => void) | undefined
}

/** One pin, upload or download. */
export interface Transfer {
  /**
   * Stores a block whose hash was checked. Resolves when there is memory for the next block.
   * The store uses `bytes` until `flush` has settled. Then the caller may reuse the buffer.
   *
   * @throws {NodeError} when the block is too large.
   * @throws {NoSpaceError} when an earlier block did not fit.
   * @throws {Error} when an earlier write has failed, or other fetches need the room.
   */
  put(cid: CID, bytes: Uint8Array, provenance?: BlockProvenance): Promise<void>
  /** Resolves when the index has all blocks of this transfer. `BlockStore.sync` makes them durable. */
  flush(): Promise<void>
  /** Announces the size of an upload. If it cannot fit, nothing is deleted for it. */
  expect(bytes: number): void
  /**
   * Announces the missing bytes of a fetch that fits the room. If space runs out, and earlier fetches have left too
   * little room for its rest, it counts as tentative. So a false size keeps nobody from the free space.
   */
  reserve(bytes: number): void
  /** For a transfer that is not known to fit. It fails before removed content is deleted. */
  makeTentative(): void
  /** Blocks that do not fit or cannot be written are dropped, without an error. Nothing is deleted for them. */
  makeOptional(): void
  /** Says that a later request will name the root of these blocks. See `Transfers.recentParts`. */
  keepAsPart(): void
  /** Ends the transfer because all its roots have pins now. So their blocks need no leases. */
  endAsPinned(): void
  /** Begins the leases of the blocks that no pin needs. */
  [Symbol.dispose](): void
}

export class BlockStore {
  readonly db: Database
  readonly disk: BlockDisk
  readonly diskCheck: DiskCheck
  readonly index: BlockIndex
  readonly space: StoreSpace
  readonly transfers: Transfers
  readonly writer: BatchWriter
  /** See `CheckedStore.reading`. */
  readonly blocksInCheck = new Map<string, Promise<void>>()
  /** Since the start. */
  damagedBlocks = 0
  readonly #logger: Logger

  /** Opens the store. After a crash, or without an index, this reads the packs that the index does not know. */
  static async open(init: BlockStoreInit): Promise<BlockStore> {
    const store = new BlockStore(init)
    try {
      await store.disk.reconcile()
      await store.space.createBallast()
      return store
    } catch (err) {
      await store.close()
      throw err
    }
  }

  private constructor(init: BlockStoreInit) {
    const { directory, logger, onBroken = () => {} } = init
    this.#logger = logger
    mkdirSync(directory, { recursive: true })
    this.diskCheck = new DiskCheck({ directory, onRecovered: onBroken })
    this.db = new Database(directory, onBroken, () => this.diskCheck.suspect())
    this.disk = new BlockDisk(directory, this.db, logger, init.maxBytes)
    this.index = this.disk.index
    this.transfers = new Transfers(this.db, this.index, logger)
    this.space = new StoreSpace(this.db, this.disk, this.transfers, init)
    this.writer = new BatchWriter(this, init)
  }

  async close(): Promise<void> {
    await this.writer.settled()
    await this.disk.close()
    this.db.close()
  }

  /**
   * Notices deleted files. Cheap enough for every health check.
   *
   * @throws {NodeError} when the directory is gone.
   */
  async check(): Promise<void> {
    this.db.checkPath()
    await this.disk.checkPacks()
  }

  /**
   * Undefined if the block is missing or damaged.
   *
   * @param into - a buffer to read into, if the block fits. The result may then be a part of it.
   */
  async get(cid: CID, into?: Uint8Array): Promise<Uint8Array | undefined> {
    const { multihash } = cid
    if (multihash.code === IDENTITY) return multihash.digest
    const waiting = this.writer.findWaiting(cid)
    return waiting === undefined ? await this.#getStored(cid, into) : Buffer.from(waiting)
  }

  /**
   * Whether each block is stored and matches its hash. Records the damage, or the time of the check.
   *
   * @param sinceMs - a block that was checked after this time is not read again. In Unix milliseconds.
   */
  async checkBlocks(cids: readonly CID[], sinceMs = Infinity): Promise<readonly boolean[]> {
    const nowMs = Date.now()
    const stored = cids.filter((cid) => this.size(cid) !== undefined)
    const due = stored.filter(({ multihash }) => {
      const checkedMs = this.index.locate(multihash.bytes)?.checkedMs ?? NEVER_CHECKED_MS
      // A time in the future comes from a clock that was wrong.
      return multihash.code !== IDENTITY && (checkedMs <= sinceMs || checkedMs > nowMs)
    })

    const sound = new Set(stored)
    await pLimit(PARALLEL_READS).map(due, async (cid) => {
      const buffer = allocate(this.size(cid) ?? 0)
      if ((await this.#getStored(cid, buffer)) === undefined) sound.delete(cid)
      release(buffer)
    })

    // The times only save later reads, so a full disk must not fail the check.
    if (due.length > 0) attempt(() => this.db.batch(() => due.forEach((cid) => this.index.setChecked(cid, nowMs))))
    return cids.map((cid) => sound.has(cid))
  }

  /**
   * As `get`, for a reader that checks the hash itself. If the hash is wrong, it calls `get`, which records the damage.
   */
  async readUnchecked(cid: CID, into?: Uint8Array): Promise<Uint8Array | undefined> {
    const location = this.index.location(cid.multihash.bytes)
    if (location === undefined || cid.multihash.code === IDENTITY) return await this.get(cid)
    const bytes = await this.disk.read(location, into).catch(() => undefined)
    return bytes?.byteLength === location.length ? bytes : await this.get(cid)
  }

  /** In bytes. Undefined if the block is missing or known to be damaged. */
  size({ multihash }: CID): number | undefined {
    return multihash.code === IDENTITY ? multihash.digest.byteLength : this.index.size(multihash.bytes)
  }

  /** Whether all blocks of the DAG are stored, and none is known to be damaged. Reads no block. */
  isComplete(cid: CID): boolean {
    return this.index.pending(cid) === 0
  }

  /**
   * The caller must end the transfer.
   *
   * @param roots - keep the DAGs of these CIDs. Otherwise, keep each block of `put`.
   */
  begin(...roots: readonly CID[]): Transfer {
    const { transfers, writer } = this
    const transfer = transfers.begin(roots)
    return {
      put: (cid, bytes, provenance) => writer.put(transfer, cid, bytes, provenance),
      flush: () => writer.flush(transfer),
      expect(totalBytes) {
        transfer.claim = { kind: 'expected', totalBytes }
      },
      reserve: (bytes) => transfers.reserve(transfer, bytes),
      makeTentative() {
        transfer.claim = { kind: 'tentative' }
      },
      makeOptional() {
        transfer.claim = { kind: 'optional' }
      },
      keepAsPart() {
        transfer.kind = 'part'
      },
      endAsPinned: () => transfers.endAsPinned(transfer),
      [Symbol.dispose]: () => transfers.end(transfer),
    }
  }

  /** Records that outsiders have these blocks. They may be stored already, or arrive later. */
  markForeign(cids: readonly CID[]): void {
    this.db.batch(() => {
      for (const cid of cids) this.index.raiseProvenance(this.index.reserve(cid).id, PROVENANCE_RANKS.foreign)
    })
  }

  /** Whether a running transfer needs this row. */
  isInUse(row: RowKeys): boolean {
    return this.transfers.findHolders(row).some(({ failure }) => failure?.kind !== 'no-space')
  }

  /** Resolves when all blocks in the index survive a power cut. */
  async sync(): Promise<void> {
    await this.disk.sync().catch((err: unknown) => {
      this.diskCheck.suspect()
      throw err
    })
  }

  async #getStored(cid: CID, into: Uint8Array | undefined): Promise<Uint8Array | undefined> {
    const { multihash } = cid
    for (let row = this.index.locate(multihash.bytes); row !== undefined;) {
      const bytes = await this.#read(cid, row, into)
      const isDamaged = bytes === undefined
      if (!isDamaged && row.isDamaged === 0) return bytes

      const read: StoredRow = row
      if (this.db.transaction(() => this.index.setDamaged(read, isDamaged)) && isDamaged) this.#reportDamage(cid, read)

      // A compaction or a repair may have moved the block during the read.
      row = this.index.locate(multihash.bytes)
      if (!isDamaged || (row?.pack === read.pack && row.start === read.start)) return bytes
    }
    return undefined
  }

  async #read(cid: CID, row: StoredRow, into: Uint8Array | undefined): Promise<Uint8Array | undefined> {
    try {
      const bytes = await this.disk.read(row, into)
      return isBlockOf(cid, bytes) ? bytes : undefined
    } catch (err) {
      if (isErrno(err, ...RESOURCE_ERRORS)) throw err
      this.diskCheck.suspect()
      this.#logger.debug('A block cannot be read', { cid: cid.toString(), err })
      return undefined
    }
  }

  /** A dead disk has millions of damaged blocks, so the log gets the 1st, 2nd, 4th, 8th and so on. */
  #reportDamage(cid: CID, { pack }: StoredRow): void {
    this.damagedBlocks += 1
    const count = this.damagedBlocks
    if (Number.isInteger(Math.log2(count))) {
      this.#logger.error('A block is damaged or lost; check the disk', {
        cid: cid.toString(),
        file: `${pack}.car`,
        count,
      })
    }
  }
}
