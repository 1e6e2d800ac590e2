/**
 * The files with the bytes of the blocks. Each pack is a CAR file, so other IPFS tools can read it without Pinset.
 *
 * Only the newest pack of this process grows. Call the methods that write one at a time.
 */
import { type Block, carHeader, carSection, IDENTITY, isBlockOf, MAX_BLOCK_BYTES, NO_ROOT } from '@pinset/dag'
import { type FileRange, RangeReader } from '@pinset/ipfs-connector'
import { splitCid } from '@pinset/model'
import { syncDirectory, syncFile } from '@pinset/resources'
import { type FileHandle, open, readdir, readFile, rm, stat, truncate } from 'node:fs/promises'
import { resolve, sep } from 'node:path'

import { NodeError } from '../errors.ts'

/** Where the bytes of a block are. */
export interface Location {
  readonly pack: number
  readonly start: number
  readonly length: number
}

export interface ScannedBlock extends Block {
  readonly location: Location
}

interface OpenPack {
  readonly id: number
  readonly file: FileHandle
  bytes: number
  syncedBytes: number
}

export const PACK_NAME = /^(\d{1,15})\.car$/
const HEADER = carHeader([NO_ROOT])
/** A read from a dying disk may never return. Node's thread pool has more threads than this. */
const MAX_READS = 40
/** Limits the work of a scan: it ends when it has hashed this many bytes of damaged blocks. */
const MAX_WASTED_BYTES = 256 << 20

export class PackFiles {
  readonly #directory: string
  readonly #reader = new RangeReader(MAX_READS)
  #open: OpenPack | undefined
  #lastId = 0

  constructor(directory: string) {
    this.#directory = resolve(directory)
  }

  /** The pack that grows. */
  get current(): Readonly<Omit<OpenPack, 'file'>> | undefined {
    return this.#open
  }

  /** See `RangeReader.isHanging`. */
  get isHanging(): boolean {
    return this.#reader.isHanging
  }

  /** Returns the ids of all packs in the directory. */
  async list(): Promise<number[]> {
    const ids = (await readdir(this.#directory)).flatMap((name) => PACK_NAME.exec(name)?.slice(1).map(Number) ?? [])
    for (const id of ids) this.#lastId = Math.max(this.#lastId, id)
    return ids
  }

  async size(pack: number): Promise<number> {
    return (await stat(this.#path(pack))).size
  }

  /** See `RangeReader.read`. */
  read(location: Location, into?: Uint8Array): Promise<Uint8Array> {
    return this.#reader.read(this.fileRange(location), into)
  }

  fileRange({ pack, start, length }: Location): FileRange {
    return { path: this.#path(pack), start, length }
  }

  /**
   * See `scanPack`. Also syncs the pack, because a crashed process may have written it.
   */
  async scan(pack: number): Promise<{ readonly bytes: number; readonly blocks: readonly ScannedBlock[] }> {
    const file = await readFile(this.#path(pack))
    await syncFile(this.#path(pack))
    await syncDirectory(this.#directory)
    return { bytes: file.length, blocks: scanPack(pack, file) }
  }

  /**
   * Writes the blocks to the end of the current pack, or of a new pack, and returns their locations.
   *
   * @throws the error of the system when the write fails. Then none of the blocks is stored.
   */
  async append(blocks: readonly Block[]): Promise<Location[]> {
    this.#open ??= await this.#create()
    const pack = this.#open

    const parts: Uint8Array[] = pack.bytes === 0 ? [HEADER] : []
    let end = pack.bytes || HEADER.byteLength
    const locations = blocks.map((block) => {
      const [head, bytes] = carSection(block)
      parts.push(head, bytes)
      end += head.byteLength + bytes.byteLength
      return { pack: pack.id, start: end - bytes.byteLength, length: bytes.byteLength }
    })

    try {
      const { bytesWritten } = await pack.file.writev(parts, pack.bytes)
      if (pack.bytes + bytesWritten < end) throw Object.assign(new Error('the disk is full'), { code: 'ENOSPC' })
    } catch (err) {
      await pack.file.truncate(pack.bytes).catch(() => {}) // otherwise the next write replaces these bytes
      throw err
    }

    pack.bytes = end
    return locations
  }

  /**
   * Resolves when the current pack survives a power cut.
   *
   * @throws {NodeError} when the pack was deleted or replaced.
   */
  async sync(): Promise<void> {
    const pack = this.#open
    if (pack === undefined) return

    await pack.file.datasync()
    // Writes to an open file succeed even if it was deleted.
    if ((await this.size(pack.id).catch(() => 0)) < pack.bytes) {
      throw new NodeError(`${this.#path(pack.id)} was deleted or replaced while it was written; try again`)
    }

    if (pack.syncedBytes === 0) await syncDirectory(this.#directory)
    pack.syncedBytes = pack.bytes
  }

  /** Closes the current pack without a sync. The next `append` creates a new one. */
  async close(): Promise<void> {
    const pack = this.#open
    this.#open = undefined
    await pack?.file.close()
  }

  /** Deletes the pack if `bytes` is 0. Never makes it longer. */
  async truncate(pack: number, bytes: number): Promise<void> {
    if (bytes === 0) await rm(this.#path(pack), { force: true })
    else if ((await this.size(pack).catch(() => 0)) > bytes) await truncate(this.#path(pack), bytes)
  }

  /** The id is the time, so a new pack never gets the name of a pack that is missing and may come back. */
  async #create(): Promise<OpenPack> {
    const id = Math.max(this.#lastId + 1, Date.now())
    this.#lastId = id
    return { id, file: await open(this.#path(id), 'wx'), bytes: 0, syncedBytes: 0 }
  }

  #path(pack: number): string {
    return `${this.#directory}${sep}${pack}.car`
  }
}

export function endOf({ start, length }: Location): number {
  return start + length
}

/** The size of a pack that has only these blocks. */
export function packBytes(blocks: Iterable<Block>): number {
  let bytes = HEADER.byteLength
  for (const block of blocks) bytes += carSection(block)[0].byteLength + block.bytes.byteLength
  return bytes
}

/** Finds the undamaged blocks of a pack. After damage, it tries each byte as the start of the next block. */
export function scanPack(pack: number, file: Uint8Array): ScannedBlock[] {
  const blocks: ScannedBlock[] = []
  for (let at = 0, wastedBytes = 0; at < file.length && wastedBytes < MAX_WASTED_BYTES;) {
    const block = blockAt(pack, file, at)
    if (block !== undefined && isBlockOf(block.cid, block.bytes)) {
      blocks.push(block)
      at = endOf(block.location)
    } else {
      wastedBytes += block?.bytes.byteLength ?? 0
      at += 1
    }
  }
  return blocks
}

/** Reads a length, a CID and a block. Undefined if the bytes at this place do not have this form. */
function blockAt(pack: number, file: Uint8Array, at: number): ScannedBlock | undefined {
  let next = at
  let length = 0
  for (let byte = 0x80; byte >= 0x80; next += 1) {
    if (next === at + 4) return undefined
    byte = file[next] ?? 0
    length += (byte & 0x7f) << (7 * (next - at))
  }

  // Refuse most places here, because exceptions are slow. A CID starts with 1, or in version 0 with 0x12 0x20.
  const isCid = file[next] === 1 || (file[next] === 0x12 && file[next + 1] === 0x20)
  if (!isCid || length < 20 || next + length > file.length) return undefined

  try {
    const [cid, bytes] = splitCid(file.subarray(next, next + length))
    if (cid.multihash.code === IDENTITY || bytes.length > MAX_BLOCK_BYTES) return undefined
    return { cid, bytes, location: { pack, start: next + length - bytes.length, length: bytes.length } }
  } catch {
    return undefined
  }
}
