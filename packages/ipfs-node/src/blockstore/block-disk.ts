/**
 * Blocks on disk, by multihash. Small blocks are in LevelDB, which syncs many of them at once. Large blocks are files.
 *
 * - Each block has at most one read or write at a time, and at most `MAX_READS` reads run at all. A read that never returns (a dying disk, a dead NFS
 *   server) blocks one thread of Node's pool, and the pool has more threads than that.
 * - Blocks never use the last `reservedBytes` of the disk, so that pins can still be removed when the disk is full. A write without space waits until
 *   `freeUpSpace` has deleted garbage.
 */
import { ClassicLevel } from 'classic-level'
import type { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import type { MultihashDigest } from 'multiformats/hashes/interface'
import { statfs } from 'node:fs/promises'
import { join } from 'node:path'
import pLimit from 'p-limit'

import { BlockFiles } from './block-files.ts'
import type { WriteGuard } from './write-guard.ts'

const MAX_SMALL_BYTES = 16 << 10
const MAX_READS = 40
const MAX_WRITES = 16
/** Limit of memory for blocks that wait to be written. Above this limit, `drained` applies backpressure. */
const MAX_WAITING_BYTES = 32 << 20
/** Memory of a waiting block in addition to its bytes. */
const WAITING_BYTES = 16 << 10
/** The disk is almost full if it has less free space than one of these. Alerts and the web page use the same limits. */
const ALMOST_FULL_BYTES = 1e9
const ALMOST_FULL_SHARE = 0.05
/** Check the free space again after writing this many bytes. */
const LOOK_AGAIN_BYTES = 16 << 20

/** Keys in LevelDB: the names of blocks, and the usage at the last stop. */
const BLOCKS = { gte: '0' }
const USAGE = '!usage'

interface Write {
  readonly bytes: Uint8Array
  readonly done: Promise<void>
}

export interface Usage {
  blocks: number
  bytes: number
}

export interface BlockDiskInit {
  readonly directory: string
  readonly reservedBytes: number
  /** Returns the free bytes of the disk. @default asks the file system */
  readonly freeBytes?: (() => Promise<number>) | undefined
  /** Deletes some garbage. @returns false if there was none. */
  readonly freeUpSpace: () => Promise<boolean>
  readonly guard: WriteGuard
}

export class BlockDisk {
  readonly #init: BlockDiskInit
  readonly #files: BlockFiles
  readonly #small: ClassicLevel<string, Uint8Array>
  readonly #batch: { readonly type: 'put'; readonly key: string; readonly value: Uint8Array }[] = []
  #lastBatch: Promise<void> = Promise.resolve()
  #nextBatch: Promise<void> | undefined
  readonly #limitReads = pLimit(MAX_READS)
  readonly #limitWrites = pLimit(MAX_WRITES)
  readonly #reading = new Map<string, Promise<Uint8Array | undefined>>()
  readonly #writing = new Map<string, Write>()
  #waitingBytes = 0
  #drained: PromiseWithResolvers<void> | undefined
  /** Bytes that may be written before the next check of the free space. */
  #freeBytes = 0
  /** Undefined until the first call of `usage` has counted the blocks. */
  #usage: Usage | undefined
  #counting: Promise<Usage> | undefined

  constructor(init: BlockDiskInit) {
    this.#init = init
    this.#files = new BlockFiles(init.directory)
    this.#small = new ClassicLevel(join(init.directory, 'small'), { valueEncoding: 'view' })
  }

  async open(): Promise<void> {
    await this.#files.open()
    await this.#small.open()
    const usage = await this.#small.get(USAGE)
    if (usage === undefined) return // after a crash, the stored usage is missing
    this.#usage = JSON.parse(Buffer.from(usage).toString()) as Usage
    await this.#small.del(USAGE, { sync: true })
  }

  async close(): Promise<void> {
    const usage = Buffer.from(JSON.stringify(this.#usage ?? null))
    if (this.#usage !== undefined) await this.#init.guard.write(() => this.#small.put(USAGE, usage)).catch(() => {})
    await this.#small.close()
  }

  /** Undefined if the block is missing. Does not check the hash. */
  async read(cid: CID): Promise<Uint8Array | undefined> {
    const name = nameOf(cid.multihash)
    const writing = this.#writing.get(name)
    if (writing !== undefined) return writing.bytes
    const known = this.#reading.get(name)
    if (known !== undefined) return await known
    const reading = this.#limitReads(
      async () => (await this.#small.get(name)) ?? (await this.#files.get(name)),
    ).finally(() => this.#reading.delete(name))
    this.#reading.set(name, reading)
    return await reading
  }

  /** The size of the block in bytes. Undefined if the block is missing. */
  async size(cid: CID): Promise<number | undefined> {
    const name = nameOf(cid.multihash)
    return this.#writing.get(name)?.bytes.byteLength ?? (await this.#sizeOf(name))
  }

  /**
   * Resolves when the bytes are on disk. Call `sync` afterwards.
   *
   * @param isMissing - the caller knows that the block is missing. Otherwise, an undamaged copy stays unchanged.
   */
  write(cid: CID, bytes: Uint8Array, isMissing: boolean): Promise<void> {
    const name = nameOf(cid.multihash)
    const known = this.#writing.get(name)
    if (known !== undefined) return known.done
    const waitingBytes = bytes.byteLength + WAITING_BYTES
    this.#waitingBytes += waitingBytes
    const done = this.#write(name, bytes, isMissing).finally(() => {
      this.#writing.delete(name)
      this.#waitingBytes -= waitingBytes
      if (this.#waitingBytes > MAX_WAITING_BYTES) return
      this.#drained?.resolve()
      this.#drained = undefined
    })
    this.#writing.set(name, { bytes, done })
    return done
  }

  /** The running write of a block, which `read` already finds in memory. */
  writeOf(cid: CID): Promise<void> | undefined {
    return this.#writing.get(nameOf(cid.multihash))?.done
  }

  /** Resolves when there is memory for more waiting blocks. */
  async drained(): Promise<void> {
    while (this.#waitingBytes > MAX_WAITING_BYTES) {
      this.#drained ??= Promise.withResolvers<void>()
      await this.#drained.promise
    }
  }

  /** Resolves when a crash cannot destroy any block whose `write` has resolved. */
  async sync(): Promise<void> {
    await this.#files.sync()
  }

  async delete(multihash: MultihashDigest): Promise<void> {
    const name = nameOf(multihash)
    const small = await this.#small.get(name)
    const size = small?.byteLength ?? (await this.#files.size(name))
    if (small === undefined) await this.#files.delete(name)
    else await this.#init.guard.write(() => this.#small.del(name))
    if (size !== undefined) this.#change(-1, -size)
  }

  /** All blocks, in any order. */
  async *list(): AsyncGenerator<MultihashDigest> {
    for await (const name of this.#small.keys(BLOCKS)) yield multihashOf(name)
    for await (const name of this.#files.names()) yield multihashOf(name)
  }

  /** Counts the blocks at the first call. After that, the numbers are kept up to date, even after a restart. */
  async usage(): Promise<Readonly<Usage>> {
    if (this.#usage !== undefined) return this.#usage
    this.#counting ??= this.#count().finally(() => (this.#counting = undefined))
    this.#usage ??= await this.#counting
    return this.#usage
  }

  async isAlmostFull(): Promise<boolean> {
    const [freeBytes, { bytes }] = await Promise.all([this.#readFreeBytes(), this.usage()])
    return freeBytes < Math.max(ALMOST_FULL_BYTES, ALMOST_FULL_SHARE * (bytes + freeBytes))
  }

  #change(blocks: number, bytes: number): void {
    if (this.#usage === undefined) return
    this.#usage.blocks += blocks
    this.#usage.bytes += bytes
  }

  async #count(): Promise<Usage> {
    const usage: Usage = { blocks: 0, bytes: 0 }
    const add = (size = 0): void => {
      usage.blocks += 1
      usage.bytes += size
    }
    for await (const { byteLength } of this.#small.values(BLOCKS)) add(byteLength)
    let names: string[] = []
    for await (const name of this.#files.names()) {
      if (names.push(name) < MAX_READS) continue
      for (const size of await Promise.all(names.map((each) => this.#files.size(each)))) add(size)
      names = []
    }
    for (const size of await Promise.all(names.map((each) => this.#files.size(each)))) add(size)
    return usage
  }

  async #sizeOf(name: string): Promise<number | undefined> {
    return (await this.#small.get(name))?.byteLength ?? (await this.#files.size(name))
  }

  async #write(name: string, bytes: Uint8Array, isMissing: boolean): Promise<void> {
    const where = isSmall(bytes.byteLength) ? this.#small : this.#files
    if (!isMissing) {
      const present = await this.#limitReads(async () => await where.get(name))
      if (present !== undefined && Buffer.compare(present, bytes) === 0) return
    }
    while (!(await this.#reserveSpace(bytes.byteLength)))
      if (!(await this.#init.freeUpSpace())) throw Object.assign(new Error('the disk is full'), { code: 'ENOSPC' })
    if (isSmall(bytes.byteLength)) await this.#writeSmall(name, bytes)
    else await this.#writeFile(name, bytes)
    this.#change(1, bytes.byteLength)
  }

  async #reserveSpace(bytes: number): Promise<boolean> {
    this.#freeBytes -= bytes
    if (this.#freeBytes >= 0) return true
    const left = (await this.#readFreeBytes()) - this.#init.reservedBytes
    if (left < bytes) return false
    this.#freeBytes = Math.min(left, LOOK_AGAIN_BYTES)
    return true
  }

  async #readFreeBytes(): Promise<number> {
    const { directory, freeBytes = () => freeBytesOf(directory) } = this.#init
    return await freeBytes()
  }

  /** A quota can refuse the file although the disk has free bytes. */
  async #writeFile(name: string, bytes: Uint8Array): Promise<void> {
    for (;;) {
      try {
        return await this.#limitWrites(() => this.#files.write(name, bytes))
      } catch (err) {
        const { code } = err as { readonly code?: unknown }
        if ((code !== 'EDQUOT' && code !== 'ENOSPC') || !(await this.#init.freeUpSpace())) throw err
      }
    }
  }

  /** Blocks that arrive while one batch is written go into the next batch. */
  async #writeSmall(key: string, value: Uint8Array): Promise<void> {
    this.#batch.push({ type: 'put', key, value })
    this.#nextBatch ??= this.#writeNextBatch()
    await this.#nextBatch
  }

  async #writeNextBatch(): Promise<void> {
    await this.#lastBatch
    const batch = this.#batch.splice(0)
    this.#nextBatch = undefined
    const writing = this.#init.guard.write(() => this.#small.batch(batch, { sync: true }))
    this.#lastBatch = writing.catch(() => {}) // the callers of `write` get the error
    await writing
  }
}

async function freeBytesOf(directory: string): Promise<number> {
  const { bavail, bsize } = await statfs(directory)
  return bavail * bsize
}

function isSmall(size: number): boolean {
  return size <= MAX_SMALL_BYTES
}

function nameOf(multihash: MultihashDigest): string {
  const { bytes } = multihash
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('hex')
}

function multihashOf(name: string): MultihashDigest {
  return Digest.decode(Buffer.from(name, 'hex'))
}
