/**
 * Measures the space of the store, and says what fits. Blocks never use the last `reservedBytes` of the disk, so that
 * pins can still be removed when the disk is full.
 */
import type { Block } from '@pinset/dag'
import type { IpfsStorage, NoSpaceError } from '@pinset/interface'
import { limitText } from '@pinset/ipfs-connector'
import { createNoSpaceError, findSpaceRefusal, spaceOf, sumBy } from '@pinset/model'
import { statfs } from 'node:fs/promises'

import { type BlockDisk, MAX_PACK_BYTES } from './block-disk.ts'
import type { BlockIndex } from './block-index.ts'
import type { Database } from './database.ts'
import { SnapshotReserve } from './snapshot-reserve.ts'
import { SpaceMeter } from './space-meter.ts'
import { countReservedBytes, isBegunFetch, type Transfers, type TransferState } from './transfers.ts'

const RESERVED_BYTES = 64 << 20
/** Check the free space again after writing this many bytes. */
const MAX_GRANTED_BYTES = 16 << 20
/** The disk is almost full if it has less free space than one of these. Alerts and the web page use the same limits. */
const ALMOST_FULL_BYTES = 1e9
const ALMOST_FULL_SHARE = 0.05
/**
 * A collection that needs space frees this share of the store in addition, because each collection reads the whole
 * index.
 */
const COLLECT_AHEAD_SHARE = 0.01
/**
 * Compaction moves a whole pack. So a write that does not fit frees at least a tenth of a pack, or of a smaller store.
 */
const COLLECT_AHEAD_PACK_SHARE = 0.1

export interface StoreSpaceInit {
  /** Created if it is missing. Its parent must exist. */
  readonly directory: string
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
  /** The databases of the peer. Blocks leave space for a second copy of them. */
  readonly stateDirectory?: string | undefined
}

export class StoreSpace {
  readonly #db: Database
  readonly #disk: BlockDisk
  readonly #index: BlockIndex
  readonly #transfers: Transfers
  readonly #init: StoreSpaceInit
  readonly #snapshotReserve: SnapshotReserve
  readonly #meter: SpaceMeter
  /** Bytes that may be written before the next check of the free space. */
  #grantedBytes = 0

  constructor(db: Database, disk: BlockDisk, transfers: Transfers, init: StoreSpaceInit) {
    this.#db = db
    this.#disk = disk
    this.#index = disk.index
    this.#transfers = transfers
    this.#init = init
    this.#snapshotReserve = new SnapshotReserve(init.directory, init.stateDirectory)
    this.#meter = new SpaceMeter({
      db,
      index: disk.index,
      // The peer reports only the missing part of a running fetch as incoming. So the stored part is not reclaimable.
      isInUse: (row) => transfers.findHolders(row).some(isBegunFetch),
      countBytesInUse: () => sumBy(transfers.list(), (each) => (isBegunFetch(each) ? each.writtenBytes : 0)),
    })
  }

  /** `freeOrReservedBytes` includes `reservedBytes`, but not the reserve for a snapshot. */
  async usage(): Promise<{ readonly blocks: number; readonly bytes: number; readonly freeOrReservedBytes: number }> {
    const { maxBytes = Infinity } = this.#init
    const diskBytes = await this.#diskBytes()
    const { blocks, bytes } = this.#index.usage()
    return { blocks, bytes, freeOrReservedBytes: Math.max(0, Math.min(diskBytes, maxBytes - bytes)) }
  }

  /** The space for content. Cheap enough for every health check; see `SpaceMeter.refresh`. */
  async reportStorage(): Promise<IpfsStorage> {
    await this.#meter.refresh()
    const storage = await this.#readStorage()

    // A compaction copies blocks before it frees their pack. The bytes beyond the limit never become room.
    const excessBytes = Math.max(0, storage.usedBytes - (this.#init.maxBytes ?? Infinity))
    const reclaimableBytes = Math.min(this.#meter.reclaimableBytes, storage.usedBytes) - excessBytes
    return { ...storage, reclaimableBytes: Math.max(0, reclaimableBytes) }
  }

  /** See `SpaceMeter.recount`. */
  async recount(): Promise<void> {
    await this.#meter.recount()
  }

  /**
   * Returns undefined if `bytes` fit into the free space. Otherwise measures the space for content. The reclaimable
   * bytes are exact only if `bytes` do not fit even with them.
   */
  async measureUnlessFits(bytes: number): Promise<IpfsStorage | undefined> {
    if (bytes <= this.#grantedBytes) return undefined
    const storage = await this.#readStorage()
    if (bytes <= storage.freeBytes) return undefined
    return { ...storage, reclaimableBytes: await this.#meter.count(bytes - storage.freeBytes) }
  }

  /**
   * Checks an upload before its first byte. Any of its blocks may be stored already, and the peer may have unpins that
   * have not reached this node yet. So only `Transfer.expect` stops an upload that is smaller than the whole store.
   *
   * @throws {NoSpaceError} when the upload is larger than the whole store.
   */
  async admitUpload(bytes: number): Promise<void> {
    if (bytes <= this.#grantedBytes) return
    const refusal = findSpaceRefusal(await this.#readStorage(), bytes, Infinity)
    if (refusal !== undefined) throw await this.createError(bytes)
  }

  /** The bytes that can be stored before the disk is almost full. Negative if it is almost full already. */
  async bytesUntilAlmostFull(): Promise<number> {
    const { bytes, freeOrReservedBytes } = await this.usage()
    return Math.min(
      freeOrReservedBytes - ALMOST_FULL_SHARE * (bytes + freeOrReservedBytes),
      (await this.#diskBytes()) - ALMOST_FULL_BYTES,
    )
  }

  /** The bytes to free so that the disk is no longer almost full. 0 if it is not, or a tentative fetch fills it. */
  async bytesToFreeIfAlmostFull(): Promise<number> {
    const bytesUntilAlmostFull = await this.bytesUntilAlmostFull()
    if (bytesUntilAlmostFull >= 0 || (await this.findTentative()).length > 0) return 0
    return COLLECT_AHEAD_SHARE * this.#index.usage().bytes - bytesUntilAlmostFull
  }

  /** What a collection for a write frees in addition, so that the next writes need no collection. */
  collectAheadBytes(): number {
    const { bytes } = this.#index.usage()
    return Math.max(COLLECT_AHEAD_SHARE * bytes, COLLECT_AHEAD_PACK_SHARE * Math.min(bytes, MAX_PACK_BYTES))
  }

  /** Whether these bytes need a large garbage collection: they exceed both the free space and `collectAheadBytes`. */
  async isScarce(bytes: number): Promise<boolean> {
    return (
      bytes > this.#grantedBytes && bytes > this.collectAheadBytes() && bytes > (await this.#readStorage()).freeBytes
    )
  }

  /**
   * The fetches that use space, but are not expected to fit. Such a fetch was tentative from its start, or its missing
   * bytes and the reservations of earlier fetches exceed the present room. The latest comes last.
   */
  async findTentative(): Promise<TransferState[]> {
    const candidates: { readonly fetch: TransferState; readonly neededBytes: number }[] = []
    let neededBytes = 0
    for (const fetch of this.#transfers.list()) {
      neededBytes += countReservedBytes(fetch)
      if (!isBegunFetch(fetch) || fetch.failure !== undefined) continue
      if (fetch.claim.kind === 'competing') candidates.push({ fetch, neededBytes })
      if (fetch.claim.kind === 'tentative') candidates.push({ fetch, neededBytes: Infinity })
    }
    if (candidates.length === 0) return []

    const storage = await this.measureUnlessFits(neededBytes)
    const roomBytes = storage === undefined ? neededBytes : spaceOf(storage).roomBytes
    return candidates.filter((each) => each.neededBytes > roomBytes).map(({ fetch }) => fetch)
  }

  /**
   * Takes free space for a write.
   *
   * @param bytes - at least the size of the blocks.
   * @returns how many more bytes are needed, or 0 if the blocks fit.
   */
  async takeFreeSpace(blocks: readonly Block[], bytes: number): Promise<number> {
    const { maxBytes = Infinity, reservedBytes = RESERVED_BYTES } = this.#init
    this.#grantedBytes -= bytes
    if (this.#grantedBytes >= 0) return 0

    const freeBytes = Math.min((await this.#diskBytes()) - reservedBytes, maxBytes - this.#index.usage().bytes)
    // Stored blocks need no space. Look them up only if this matters.
    const counted = bytes > freeBytes ? this.#disk.absent(blocks) : blocks
    const neededBytes = sumBy(counted, (block) => block.bytes.byteLength)
    if (neededBytes > 0 && neededBytes > freeBytes) return neededBytes - freeBytes

    this.#grantedBytes = Math.min(freeBytes - neededBytes, MAX_GRANTED_BYTES)
    return 0
  }

  /** See `Database.createBallast`. Does nothing while the disk is full. */
  async createBallast(): Promise<void> {
    if ((await this.#diskBytes()) > RESERVED_BYTES) this.#db.createBallast()
  }

  /** The error for content that does not fit. It names the sizes if `expectedBytes` exceeds the room. */
  async createError(expectedBytes = 0): Promise<NoSpaceError> {
    const storage = (await this.measureUnlessFits(expectedBytes)) ?? (await this.#readStorage())
    return findSpaceRefusal(storage, expectedBytes) ?? createNoSpaceError(storage)
  }

  /** Without `reclaimableBytes`. */
  async #readStorage(): Promise<IpfsStorage> {
    const { maxBytes = Infinity, reservedBytes = RESERVED_BYTES } = this.#init
    const diskBytes = (await this.#diskBytes()) - reservedBytes
    const usedBytes = this.#index.usage().bytes
    const freeBytes = Math.max(0, Math.min(diskBytes, maxBytes - usedBytes))
    return { usedBytes, freeBytes, ...(maxBytes - usedBytes <= diskBytes && { limit: limitText(maxBytes) }) }
  }

  /** The free space, without the reserve for a snapshot. */
  async #diskBytes(): Promise<number> {
    const { bavail, bsize } = await statfs(this.#init.directory)
    return bavail * bsize - (await this.#snapshotReserve.bytes())
  }
}
