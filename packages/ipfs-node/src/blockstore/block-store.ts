/**
 * The blocks of this node.
 *
 * - `get` checks the hash of each block. A damaged block counts as missing, its DAGs count as incomplete, and `put`
 *   replaces it.
 * - Every pin, upload and download is a **transfer**. Garbage collection keeps the blocks of running transfers.
 *   Afterwards they have a lease, see `collect-garbage.ts`.
 * - Blocks never use the last `reservedBytes` of the disk, so that pins can still be removed when the disk is full.
 */
import { type Block, IDENTITY, isBlockOf, MAX_BLOCK_BYTES, multihashKey } from '@pinset/dag'
import { type IpfsStorage, isErrno, type Logger, NoSpaceError } from '@pinset/interface'
import { limitText } from '@pinset/ipfs-connector'
import { createNoSpaceError, findSpaceRefusal, spaceOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { mkdirSync } from 'node:fs'
import { statfs } from 'node:fs/promises'

import { NodeError } from '../errors.ts'
import { BlockDisk, MAX_PACK_BYTES } from './block-disk.ts'
import type { BlockIndex, BlockRow, StoredRow } from './block-index.ts'
import { Database } from './database.ts'
import { DiskCheck } from './disk-check.ts'
import { SnapshotReserve } from './snapshot-reserve.ts'
import { SpaceMeter } from './space-meter.ts'

const RESERVED_BYTES = 64 << 20
/** Limit of memory for blocks that wait to be written. Above this limit, `put` applies backpressure. */
const MAX_WAITING_BYTES = 4 << 20
/** Memory of a waiting block in addition to its bytes. */
const WAITING_BYTES = 1 << 10
/** Check the free space again after writing this many bytes. */
const LOOK_AGAIN_BYTES = 16 << 20
/** The disk is almost full if it has less free space than one of these. Alerts and the web page use the same limits. */
const ALMOST_FULL_BYTES = 1e9
const ALMOST_FULL_SHARE = 0.05
/**
 * A collection that needs space frees this share of the store in addition, because each collection reads the whole
 * index.
 */
const SPARE_SHARE = 0.01
/**
 * Compaction moves a whole pack. So a write that does not fit frees at least a tenth of a pack, or of a smaller store.
 */
const SPARE_PACK_SHARE = 0.1
/** After a shorter upload, the times at which its blocks arrived are good enough for their leases. */
const LONG_TRANSFER_MS = 60_000
/** After a longer pause, an upload in several requests counts as abandoned. */
const MAX_PART_PAUSE_MS = 600_000
/** After a longer pause, the reservation of a fetch does not count. */
const MAX_FETCH_PAUSE_MS = 10_000
/** These errors of a read say nothing about the block. */
const RESOURCE_ERRORS = ['EMFILE', 'ENFILE', 'ENOMEM']

export interface BlockStoreInit {
  /** Created if it is missing. Its parent must exist. */
  readonly directory: string
  readonly logger: Logger
  /**
   * The most bytes that the blocks may use.
   *
   * @default no limit
   */
  readonly maxBytes?: number | undefined
  /**
   * Space on the disk that blocks must not use.
   *
   * @default 64 MiB
   */
  readonly reservedBytes?: number
  /** The databases of the peer. Blocks leave room for a second copy of them. */
  readonly stateDirectory?: string | undefined
  /** Called for every stored block. Its buffer may be reused after the call. */
  readonly onPut?: (block: Block) => void
  /** Called when the store has to be closed and opened again. */
  readonly onBroken?: ((err: unknown) => void) | undefined
  /**
   * Called again and again while a write does not fit. Deletes some garbage.
   *
   * @param bytes - how much is needed. Infinity: the blocks of the transfer that has just failed, and no others.
   * @param uploadBytes - see `CollectOptions.uploadBytes`.
   * @param sparesRemoved - see `CollectOptions.sparesRemoved`.
   * @returns false if there was none.
   */
  readonly freeUpSpace?: (bytes: number, uploadBytes: number, sparesRemoved?: boolean) => Promise<boolean>
}

/** One pin, upload or download. */
export interface Transfer {
  /**
   * Stores a block whose hash was checked. Resolves when there is memory for the next block.
   * The store uses `bytes` until `flush` has settled. Then the caller may reuse the buffer.
   *
   * @throws {NodeError} when the block is too large.
   * @throws {NoSpaceError} when an earlier block did not fit.
   */
  put(cid: CID, bytes: Uint8Array): Promise<void>
  /** Resolves when the index has all blocks of this transfer. `BlockStore.sync` makes them durable. */
  flush(): Promise<void>
  /** Announces the size of an upload. If it cannot fit, nothing is deleted for it. */
  expect(bytes: number): void
  /**
   * Announces the missing bytes of a fetch that fits the room. If other fetches have reserved this room, it becomes
   * tentative. So a false size keeps nobody from the free space.
   */
  reserve(bytes: number): Promise<void>
  /** Whether `reserve` has found the room reserved. */
  isOverbooked(): boolean
  /** For a fetch that is not expected to fit. It fails before removed content is deleted. */
  makeTentative(): void
  /** Blocks that do not fit into the free space are dropped, without an error. Nothing is deleted for them. */
  makeOptional(): void
  /** Says that a later request will name the root of these blocks. See `BlockStore.recentParts`. */
  keepAsPart(): void
  /** Ends the transfer because all its roots have pins now. So their blocks need no leases. */
  endAsPinned(): void
  /** Begins the leases of the blocks that no pin needs. */
  [Symbol.dispose](): void
}

interface TransferState {
  /** Garbage collection keeps these blocks and everything below them: ids of rows, or the multihashes of the roots. */
  readonly held: Set<number | string>
  readonly roots: readonly CID[]
  readonly hasRoot: boolean
  bytes: number
  expectedBytes?: number
  /** A fetch has room until `bytes` reaches `endBytes`. `usedMs` is the time of its last block. */
  reservation?: { readonly endBytes: number; usedMs: number }
  /** Why the fetch is tentative. */
  doubt?: 'overbooked' | 'too-large'
  isPart?: boolean
  isOptional?: boolean
  written: Promise<void>
  failure?: { readonly cause: unknown }
}

/** By `Database.nowMs`. */
interface Period {
  readonly fromMs: number
  readonly toMs: number
}

type RowKeys = Pick<BlockRow, 'id' | 'multihash'>

interface Batch extends PromiseWithResolvers<void> {
  blocks: (Block & { readonly transfer: TransferState })[]
  bytes: number
}

export class BlockStore {
  readonly db: Database
  readonly disk: BlockDisk
  readonly diskCheck: DiskCheck
  readonly index: BlockIndex
  /** Since the start. */
  damagedBlocks = 0
  readonly #snapshotReserve: SnapshotReserve
  readonly #meter: SpaceMeter
  readonly #init: BlockStoreInit
  readonly #transfers = new Set<TransferState>()
  /** The bytes of blocks that wait to be written, by multihash. */
  readonly #waiting = new Map<string, Uint8Array>()
  #batch: Batch | undefined
  #lastBatch = Promise.resolve()
  /** Bytes that may be written before the next check of the free space. */
  #freeBytes = 0
  #parts: Period | undefined
  /** The transfer whose blocks are being deleted, because it did not fit. */
  #failed: TransferState | undefined

  /** Opens the store. After a crash, or without an index, this reads the packs that the index does not know. */
  static async open(init: BlockStoreInit): Promise<BlockStore> {
    const store = new BlockStore(init)
    try {
      await store.disk.reconcile()
      await store.createBallast()
      return store
    } catch (err) {
      await store.close()
      throw err
    }
  }

  private constructor(init: BlockStoreInit) {
    const { directory, logger, onBroken = () => {} } = init
    this.#init = init
    this.#snapshotReserve = new SnapshotReserve(init.directory, init.stateDirectory)
    mkdirSync(directory, { recursive: true })
    this.diskCheck = new DiskCheck({ directory, onRecovered: onBroken })
    this.db = new Database(directory, onBroken, () => this.diskCheck.suspect())
    this.disk = new BlockDisk(directory, this.db, logger, init.maxBytes)
    this.index = this.disk.index
    // The peer reports only the rest of a running fetch as coming, so the part that has arrived is not reclaimable.
    const isHeld = (row: RowKeys): boolean =>
      this.#findTransfers(row).some(({ hasRoot, bytes }) => hasRoot && bytes > 0)
    const countHeldBytes = (): number =>
      [...this.#transfers].reduce((sum, { hasRoot, bytes }) => sum + (hasRoot ? bytes : 0), 0)
    this.#meter = new SpaceMeter({ db: this.db, index: this.index, isHeld, countHeldBytes })
  }

  async close(): Promise<void> {
    await this.#lastBatch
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
    const waiting = this.#waiting.get(multihashKey(multihash))
    if (waiting !== undefined) return Buffer.from(waiting)
    for (let row = this.index.locate(multihash.bytes); row !== undefined;) {
      const bytes = await this.#read(cid, row, into)
      const isDamaged = bytes === undefined
      if (!isDamaged && row.isDamaged === 0) return bytes
      const read: StoredRow = row
      if (this.db.transaction(() => this.index.setDamaged(read, isDamaged)) && isDamaged) this.#reportDamage(cid, read)
      row = this.index.locate(multihash.bytes)
      if (!isDamaged || (row?.pack === read.pack && row.start === read.start)) return bytes
    }
    return undefined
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
    const held = new Set(roots.map(({ multihash }) => multihashKey(multihash)))
    const transfer: TransferState = { held, roots, hasRoot: roots.length > 0, bytes: 0, written: Promise.resolve() }
    const beganMs = this.db.nowMs()
    this.#transfers.add(transfer)
    return {
      put: (cid, bytes) => this.#put(transfer, cid, bytes),
      flush: () => transfer.written.then(() => throwIfFailed(transfer)),
      expect: (bytes) => {
        transfer.expectedBytes = bytes
      },
      reserve: (bytes) => this.#reserve(transfer, bytes),
      isOverbooked: () => transfer.doubt === 'overbooked',
      makeTentative: () => {
        transfer.doubt = 'too-large'
      },
      makeOptional: () => {
        transfer.isOptional = true
      },
      keepAsPart: () => {
        transfer.isPart = true
      },
      endAsPinned: () => void this.#transfers.delete(transfer),
      [Symbol.dispose]: () => {
        const isLong = this.db.nowMs() - beganMs > LONG_TRANSFER_MS
        // The root of a fetch may have come long ago, in an earlier attempt.
        const isStale = isLong || (transfer.hasRoot && transfer.bytes > 0)
        if (this.#transfers.delete(transfer) && isStale) this.#renewLeases(transfer)
        if (transfer.isPart === true) {
          this.#parts = { fromMs: Math.min(beganMs, this.recentParts?.fromMs ?? beganMs), toMs: this.db.nowMs() }
        }
      },
    }
  }

  /** When the parts of uploads have arrived that may still get their pins. Their leases do not end first. */
  get recentParts(): Period | undefined {
    return this.#parts && this.db.nowMs() - this.#parts.toMs < MAX_PART_PAUSE_MS ? this.#parts : undefined
  }

  /** Resolves when the waiting blocks are written, or their failed transfers are collected. */
  async settled(): Promise<void> {
    await this.#lastBatch
  }

  /** Whether a running transfer needs this row. */
  isHeld(row: RowKeys): boolean {
    return this.#findTransfers(row).some((transfer) => !lacksSpace(transfer))
  }

  /** Whether this row is the root of a fetch that has just failed for lack of space. */
  hasNotFitted({ multihash }: RowKeys): boolean {
    return this.#failed?.held.has(multihashKey({ bytes: multihash })) === true
  }

  /** The ids of the rows of the transfer that has just failed for lack of space. For a fetch, these are its roots. */
  listFailedRows(): number[] {
    return this.#failed === undefined ? [] : this.#listRows(this.#failed)
  }

  /** Resolves when all blocks in the index survive a power cut. */
  async sync(): Promise<void> {
    await this.disk.sync().catch((err: unknown) => {
      this.diskCheck.suspect()
      throw err
    })
  }

  /** `freeBytes` includes `reservedBytes`, but not the room for a snapshot. */
  async usage(): Promise<{ readonly blocks: number; readonly bytes: number; readonly freeBytes: number }> {
    const { maxBytes = Infinity } = this.#init
    const diskBytes = await this.#diskBytes()
    const { blocks, bytes } = this.index.usage()
    return { blocks, bytes, freeBytes: Math.max(0, Math.min(diskBytes, maxBytes - bytes)) }
  }

  /** The space for content. Cheap enough for every health check; see `SpaceMeter.report`. */
  async reportStorage(): Promise<IpfsStorage> {
    const reclaimableBytes = await this.#meter.report()
    const storage = await this.#readStorage()
    return { ...storage, reclaimableBytes: Math.min(reclaimableBytes, storage.usedBytes) }
  }

  /** The present space for content. It is exact only if these bytes do not fit. Undefined: they are free. */
  async measure(bytes: number): Promise<IpfsStorage | undefined> {
    if (bytes <= this.#freeBytes) return undefined
    const storage = await this.#readStorage()
    if (bytes <= storage.freeBytes) return undefined
    return { ...storage, reclaimableBytes: await this.#meter.count(bytes - storage.freeBytes) }
  }

  /**
   * Checks an upload before its first byte. Any of its blocks may be stored already, and the peer may have unpins that
   * have not come yet. So only `Transfer.expect` stops an upload that is smaller than the whole store.
   *
   * @throws {NoSpaceError}
   */
  async admitUpload(bytes: number): Promise<void> {
    if (bytes <= this.#freeBytes || findSpaceRefusal(await this.#readStorage(), bytes, Infinity) === undefined) return
    throw await this.#noSpace(bytes)
  }

  /** The bytes that can be stored before the disk is almost full. Negative if it is. */
  async spareBytes(): Promise<number> {
    const { bytes, freeBytes } = await this.usage()
    return Math.min(freeBytes - ALMOST_FULL_SHARE * (bytes + freeBytes), (await this.#diskBytes()) - ALMOST_FULL_BYTES)
  }

  /** The bytes to free so that the disk is no longer almost full. 0 if it is not, or a tentative fetch fills it. */
  async lackingBytes(): Promise<number> {
    if ([...this.#transfers].some(({ doubt, bytes }) => doubt !== undefined && bytes > 0)) return 0

    const spareBytes = await this.spareBytes()
    return spareBytes < 0 ? SPARE_SHARE * this.index.usage().bytes - spareBytes : 0
  }

  /** See `Database.createBallast`. Does nothing while the disk is full. */
  async createBallast(): Promise<void> {
    if ((await this.#diskBytes()) > RESERVED_BYTES) this.db.createBallast()
  }

  async #reserve(transfer: TransferState, bytes: number): Promise<void> {
    const others = [...this.#transfers].filter((other) => other !== transfer)
    const reservedBytes = others.reduce((sum, other) => sum + countReservedBytes(other), 0)
    transfer.reservation = { endBytes: transfer.bytes + bytes, usedMs: performance.now() }
    // Small pins beside a large one are not worth a measurement each.
    if (reservedBytes === 0 || bytes < SPARE_SHARE * reservedBytes) return

    const allBytes = reservedBytes + bytes
    if (allBytes <= this.#freeBytes || allBytes <= (await this.#readStorage()).freeBytes) return
    if (allBytes > spaceOf(await this.reportStorage()).roomBytes) transfer.doubt = 'overbooked'
  }

  #findTransfers({ id, multihash }: RowKeys): TransferState[] {
    if (this.#transfers.size === 0) return []
    const key = multihashKey({ bytes: multihash })
    return [...this.#transfers].filter(({ held }) => held.has(id) || held.has(key))
  }

  #listRows({ hasRoot, held, roots }: TransferState): number[] {
    const ids = hasRoot ? roots.map((cid) => this.index.find(cid)?.id) : [...held]
    return ids.filter((id) => typeof id === 'number')
  }

  #renewLeases(transfer: TransferState): void {
    try {
      this.db.batch(() => {
        for (const id of this.#listRows(transfer)) this.index.renewLease(id)
      })
    } catch (err) {
      this.#init.logger.debug('The blocks of a transfer keep their old leases', { err })
    }
  }

  async #read(cid: CID, row: StoredRow, into: Uint8Array | undefined): Promise<Uint8Array | undefined> {
    try {
      const bytes = await this.disk.read(row, into)
      return isBlockOf(cid, bytes) ? bytes : undefined
    } catch (err) {
      if (isErrno(err, ...RESOURCE_ERRORS)) throw err
      this.diskCheck.suspect()
      this.#init.logger.debug('A block cannot be read', { cid: cid.toString(), err })
      return undefined
    }
  }

  /** A dead disk has millions of damaged blocks, so the log gets the 1st, 2nd, 4th, 8th and so on. */
  #reportDamage(cid: CID, { pack }: StoredRow): void {
    this.damagedBlocks += 1
    const count = this.damagedBlocks
    if (Number.isInteger(Math.log2(count))) {
      this.#init.logger.error('A block is damaged; check the disk', { cid: cid.toString(), file: `${pack}.car`, count })
    }
  }

  async #put(transfer: TransferState, cid: CID, bytes: Uint8Array): Promise<void> {
    throwIfFailed(transfer)
    if (bytes.byteLength > MAX_BLOCK_BYTES) {
      throw new NodeError(`block ${cid.toString()} is over 2MiB: big blocks can't be exchanged with other peers`)
    }
    this.#batch ??= this.#nextBatch()
    const batch = this.#batch
    batch.blocks.push({ cid, bytes, transfer })
    batch.bytes += bytes.byteLength + WAITING_BYTES
    transfer.bytes += bytes.byteLength
    if (transfer.reservation !== undefined) transfer.reservation.usedMs = performance.now()
    transfer.written = batch.promise
    this.#waiting.set(multihashKey(cid.multihash), bytes)
    if (batch.bytes > MAX_WAITING_BYTES) await batch.promise
  }

  /** Blocks that arrive while one batch is written go into the next batch. */
  #nextBatch(): Batch {
    const batch: Batch = { blocks: [], bytes: 0, ...Promise.withResolvers() }
    const previous = this.#lastBatch
    this.#lastBatch = batch.promise
    void (async () => {
      await previous
      await new Promise(setImmediate)
      this.#batch = undefined
      const { blocks } = batch
      await this.#write(batch).catch((cause: unknown) => {
        for (const { transfer } of batch.blocks) transfer.failure ??= { cause }
      })
      for (const { cid } of blocks) this.#waiting.delete(multihashKey(cid.multihash))
      batch.resolve()
    })()
    return batch
  }

  /**
   * If the batch does not fit, the largest growing transfer fails, but tentative fetches fail first. Its blocks become
   * garbage, which makes space for the rest.
   */
  async #write(batch: Batch): Promise<void> {
    const { freeUpSpace = async () => false } = this.#init
    for (;;) {
      batch.blocks = batch.blocks.filter(({ transfer }) => transfer.failure === undefined)
      const lackingBytes = await this.#writeIfItFits(batch)
      if (lackingBytes === 0) return

      const required = batch.blocks.filter(({ transfer }) => transfer.isOptional !== true)
      if (required.length < batch.blocks.length) {
        batch.blocks = required
        continue
      }

      const { bytes } = this.index.usage()
      const spareBytes = Math.max(SPARE_SHARE * bytes, SPARE_PACK_SHARE * Math.min(bytes, MAX_PACK_BYTES))
      const uploadBytes = this.#countUploadBytes(batch, lackingBytes)
      const tentative = this.#findGrowing(batch).filter(({ doubt }) => doubt !== undefined)
      if (await freeUpSpace(lackingBytes + spareBytes, uploadBytes, tentative.length > 0)) continue

      const largest = findLargest(tentative.length > 0 ? tentative : this.#findGrowing(batch))
      largest.failure = { cause: await this.#noSpace(largest.expectedBytes) }
      // The earlier parts of a failed upload must not outlast removed content.
      if (!largest.hasRoot) this.#parts = undefined

      this.#failed = largest
      while (await freeUpSpace(Infinity, 0));
      this.#failed = undefined
    }
  }

  /**
   * The space that is needed to finish the largest growing transfer. 0: unknown. If that transfer fails, the
   * others ask again.
   */
  #countUploadBytes(batch: Batch, lackingBytes: number): number {
    const largest = findLargest(this.#findGrowing(batch))
    if (largest.expectedBytes === undefined) return 0

    const next = this.#batch?.blocks ?? []
    const waiting = next.filter(({ cid, transfer }) => transfer === largest && this.size(cid) === undefined)
    const waitingBytes = waiting.reduce((sum, { bytes }) => sum + bytes.byteLength, 0)
    return lackingBytes + waitingBytes + countAllBytes(largest) - largest.bytes
  }

  /**
   * The uploads, and the fetches that have new blocks to write. Never empty.
   * A fetch that only waits for a lost block needs no space, and may have the last copy of its other blocks.
   */
  #findGrowing(batch: Batch): TransferState[] {
    const uploads = [...this.#transfers].filter(({ hasRoot }) => !hasRoot)
    const newBlocks = [...batch.blocks, ...(this.#batch?.blocks ?? [])].filter(
      ({ cid }) => this.size(cid) === undefined,
    )
    const growing = [...uploads, ...newBlocks.map(({ transfer }) => transfer)].filter(
      ({ failure, isOptional }) => failure === undefined && isOptional !== true,
    )
    return growing.length > 0 ? growing : batch.blocks.map(({ transfer }) => transfer)
  }

  /** @returns the bytes that are lacking. 0: the batch is written. */
  async #writeIfItFits({ blocks, bytes }: Batch): Promise<number> {
    const { maxBytes = Infinity, reservedBytes = RESERVED_BYTES, onPut } = this.#init
    if (blocks.length === 0) return 0
    this.#freeBytes -= bytes
    if (this.#freeBytes < 0) {
      const free = Math.min((await this.#diskBytes()) - reservedBytes, maxBytes - this.index.usage().bytes)
      // Stored blocks need no space. Look them up only if this matters.
      const counted = bytes > free ? this.disk.absent(blocks) : blocks
      const needed = counted.reduce((sum, block) => sum + block.bytes.byteLength, 0)
      if (needed > 0 && needed > free) return needed - free
      this.#freeBytes = Math.min(free - needed, LOOK_AGAIN_BYTES)
    }
    try {
      await this.disk.write(blocks, (ids) => {
        for (const [at, { transfer }] of blocks.entries()) {
          if (!transfer.hasRoot) transfer.held.add(ids[at] as number)
        }
      })
    } catch (err) {
      // A quota can refuse the write although the disk has free bytes.
      if (isErrno(err, 'ENOSPC', 'EDQUOT')) return bytes
      this.diskCheck.suspect()
      throw err
    }
    for (const block of blocks) onPut?.(block)
    return 0
  }

  async #noSpace(expectedBytes = 0): Promise<NoSpaceError> {
    const storage = (await this.measure(expectedBytes)) ?? (await this.#readStorage())
    return findSpaceRefusal(storage, expectedBytes) ?? createNoSpaceError(storage)
  }

  /** Without `reclaimableBytes`. */
  async #readStorage(): Promise<IpfsStorage> {
    const { maxBytes = Infinity, reservedBytes = RESERVED_BYTES } = this.#init
    const diskBytes = (await this.#diskBytes()) - reservedBytes
    const usedBytes = this.index.usage().bytes
    const freeBytes = Math.max(0, Math.min(diskBytes, maxBytes - usedBytes))
    return { usedBytes, freeBytes, ...(maxBytes - usedBytes <= diskBytes && { limit: limitText(maxBytes) }) }
  }

  /** The free space, without the room for a snapshot. */
  async #diskBytes(): Promise<number> {
    const { bavail, bsize } = await statfs(this.#init.directory)
    return bavail * bsize - (await this.#snapshotReserve.bytes())
  }
}

function countAllBytes({ bytes, expectedBytes = 0 }: TransferState): number {
  return Math.max(bytes, expectedBytes)
}

function countReservedBytes({ reservation, bytes, doubt }: TransferState): number {
  if (reservation === undefined || doubt !== undefined) return 0
  return performance.now() - reservation.usedMs > MAX_FETCH_PAUSE_MS ? 0 : Math.max(0, reservation.endBytes - bytes)
}

function findLargest(transfers: readonly TransferState[]): TransferState {
  return transfers.reduce((a, b) => (countAllBytes(b) > countAllBytes(a) ? b : a))
}

function lacksSpace({ failure }: TransferState): boolean {
  return failure?.cause instanceof NoSpaceError
}

function throwIfFailed({ failure }: TransferState): void {
  if (failure !== undefined) throw failure.cause
}
