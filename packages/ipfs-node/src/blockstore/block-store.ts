/**
 * The blocks of this node, and the decision which of them may be deleted.
 *
 * Every pin, add, download and import is a **transfer**. A transfer remembers each block that it reads or writes. Garbage collection deletes a block
 * only if no pin and no transfer needs it.
 *
 * - `get` checks the hash of each block. A damaged block counts as missing, and `put` replaces it.
 * - A transfer remembers a block before it looks for the block on disk. The garbage collector decides and starts a deletion without a pause in
 *   between. So a transfer either keeps the block, or waits for the deletion and finds the block missing.
 * - If a transfer ends during a garbage collection, its blocks stay until the next one, because the collector may not know the new pin.
 * - `get` also returns blocks that another transfer still writes. `settle` then waits for that write too.
 */
import { CidSet, multihashKey } from '@pinset/dag'
import type { CID } from 'multiformats/cid'
import type { MultihashDigest } from 'multiformats/hashes/interface'

import { NodeError } from '../errors.ts'
import { BlockDisk } from './block-disk.ts'
import type { BlockDiskInit, Usage } from './block-disk.ts'
import { IDENTITY, isBlockOf } from './codecs.ts'
import { WriteGuard } from './write-guard.ts'

const RESERVED_BYTES = 64 << 20
const MAX_DELETIONS = 64

export interface BlockStoreInit extends Pick<BlockDiskInit, 'directory' | 'freeBytes'> {
  /** Space on the disk that blocks must not use. @default 64 MiB */
  readonly reservedBytes?: number
  /** Called for every new block, as soon as `get` finds the block. */
  readonly onPut: (cid: CID) => void
  /** Called again and again while a write does not fit. Deletes some garbage. @returns false if there was none. */
  readonly freeUpSpace?: () => Promise<boolean>
  readonly guard?: WriteGuard
}

export class BlockStore {
  readonly #disk: BlockDisk
  readonly #transfers = new Set<Transfer>()
  readonly #onPut: (cid: CID) => void
  /** Running deletions, by multihash. */
  readonly #deleting = new Map<string, Promise<void>>()
  #collection: { readonly done: Promise<void>; readonly ended: Set<Transfer> } | undefined

  constructor(init: BlockStoreInit) {
    const {
      onPut,
      freeUpSpace = async () => false,
      reservedBytes = RESERVED_BYTES,
      guard = new WriteGuard(),
      ...rest
    } = init
    this.#disk = new BlockDisk({ ...rest, reservedBytes, freeUpSpace, guard })
    this.#onPut = onPut
  }

  async open(): Promise<void> {
    await this.#disk.open()
  }

  async close(): Promise<void> {
    await this.#disk.close()
  }

  /** The caller must end the transfer. */
  begin(): Transfer {
    const transfer = new Transfer({
      disk: this.#disk,
      deletion: (cid) => this.#deleting.get(multihashKey(cid.multihash)),
      onPut: this.#onPut,
      onEnd: () => {
        this.#transfers.delete(transfer)
        this.#collection?.ended.add(transfer)
      },
    })
    this.#transfers.add(transfer)
    return transfer
  }

  /** Reads a block without protecting it from garbage collection. Undefined if the block is missing. */
  async get(cid: CID): Promise<Uint8Array | undefined> {
    return await readChecked(this.#disk, cid)
  }

  async size(cid: CID): Promise<number | undefined> {
    return cid.multihash.code === IDENTITY ? cid.multihash.digest.byteLength : await this.#disk.size(cid)
  }

  async usage(): Promise<Readonly<Usage>> {
    return await this.#disk.usage()
  }

  async isAlmostFull(): Promise<boolean> {
    return await this.#disk.isAlmostFull()
  }

  /**
   * Deletes the blocks that are not in the set from `mark` and that no transfer needs. Waits for a running collection first.
   *
   * @param mark - called after the collection has begun.
   */
  async *collectGarbage(mark: () => Promise<CidSet>): AsyncGenerator<MultihashDigest> {
    while (this.#collection !== undefined) await this.#collection.done
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#collection = { done: promise, ended: new Set() }
    const deletions: Promise<MultihashDigest>[] = []
    try {
      const pinned = await mark()
      for await (const multihash of this.#disk.list()) {
        const deletion = !pinned.hasBlock(multihash) && this.#deleteUnlessUsed(multihash)
        if (deletion && deletions.push(deletion) === MAX_DELETIONS) yield* await Promise.all(deletions.splice(0))
      }
      yield* await Promise.all(deletions.splice(0))
    } finally {
      await Promise.allSettled(deletions)
      this.#collection = undefined
      resolve()
    }
  }

  /** Runs without a pause until all transfers can see the deletion. */
  #deleteUnlessUsed(multihash: MultihashDigest): Promise<MultihashDigest> | false {
    for (const transfer of this.#transfers) if (transfer.blocks.hasBlock(multihash)) return false
    for (const transfer of this.#collection?.ended ?? []) if (transfer.blocks.hasBlock(multihash)) return false
    const key = multihashKey(multihash)
    const deletion = this.#disk.delete(multihash)
    const known = deletion.catch(() => {}).finally(() => this.#deleting.delete(key))
    this.#deleting.set(key, known)
    return deletion.then(() => multihash)
  }
}

interface TransferInit {
  readonly disk: BlockDisk
  readonly deletion: (cid: CID) => Promise<void> | undefined
  readonly onPut: (cid: CID) => void
  readonly onEnd: () => void
}

export class Transfer {
  /** The blocks that this transfer has read and written. */
  readonly blocks = new CidSet()
  readonly #init: TransferInit
  readonly #writes = new Set<Promise<void>>()
  #failure: { readonly cause: unknown } | undefined

  constructor(init: TransferInit) {
    this.#init = init
  }

  /** Undefined if the block is missing or damaged. */
  async get(cid: CID): Promise<Uint8Array | undefined> {
    this.blocks.add(cid)
    await this.#init.deletion(cid)
    const { disk } = this.#init
    const write = disk.writeOf(cid)
    if (write !== undefined) this.#follow(write)
    return await readChecked(disk, cid)
  }

  /**
   * Stores a block whose hash was already checked. Resolves when there is memory for the next block. `settle` resolves when the block is on disk.
   *
   * @param isMissing - `get` has not found the block. This saves a look-up.
   */
  async put(cid: CID, bytes: Uint8Array, isMissing = false): Promise<void> {
    if (cid.multihash.code === IDENTITY) return
    this.blocks.add(cid)
    await this.#init.deletion(cid)
    const { disk, onPut } = this.#init
    this.#follow(disk.write(cid, bytes, isMissing))
    onPut(cid)
    await disk.drained()
    this.#throwIfFailed()
  }

  /** Resolves when every block of this transfer is on disk. */
  async settle(): Promise<void> {
    await Promise.all(this.#writes)
    this.#throwIfFailed()
    await this.#init.disk.sync()
  }

  end(): void {
    this.#init.onEnd()
  }

  #follow(write: Promise<void>): void {
    const followed = write
      .catch((cause: unknown) => void (this.#failure ??= { cause }))
      .finally(() => this.#writes.delete(followed))
    this.#writes.add(followed)
  }

  #throwIfFailed(): void {
    if (this.#failure === undefined) return
    const { cause } = this.#failure
    const { code } = cause as { readonly code?: unknown }
    throw code === 'ENOSPC' || code === 'EDQUOT'
      ? new NodeError('no space left on the disk of the IPFS node; remove pins or make room on the disk', { cause })
      : cause
  }
}

async function readChecked(disk: BlockDisk, cid: CID): Promise<Uint8Array | undefined> {
  if (cid.multihash.code === IDENTITY) return cid.multihash.digest
  let bytes: Uint8Array | undefined
  try {
    bytes = await disk.read(cid)
  } catch (cause) {
    throw new NodeError(`block ${cid.toString()} cannot be read; check the disk of the IPFS node`, { cause })
  }
  return bytes !== undefined && isBlockOf(cid, bytes) ? bytes : undefined
}
