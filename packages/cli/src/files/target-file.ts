/**
 * The files that `unpack` writes or compares. The calls are synchronous, which is several times faster for small files.
 */
import { MAX_BLOCK_BYTES } from '@pinset/dag'
import type { FileNode, PlacedPart, UnixfsNode } from '@pinset/unixfs'
import { hash } from 'node:crypto'
import fs from 'node:fs'

const { O_CREAT, O_NOFOLLOW, O_RDONLY, O_RDWR } = fs.constants

/**
 * `compare`: the file has its name already, and is only read. Otherwise a hidden file is written, which may be left
 * from an earlier run.
 */
type Use = 'compare' | 'create' | 'replace'

/** A file whose parts arrive in any order. */
export class TargetFile {
  readonly path: Buffer
  /** The path as text, without loss. */
  readonly key: string
  readonly node: FileNode
  readonly use: Use
  /** Bytes that are not written or compared yet. */
  missingBytes: number
  /** The number of parts that have failed. */
  losses = 0
  readonly #openPath: Buffer
  #descriptor: number | undefined
  /** The size of the file before this run. */
  readonly #oldBytes: number

  constructor(path: Buffer, node: FileNode, use: Use) {
    this.path = path
    this.key = path.toString('latin1')
    this.node = node
    this.use = use
    this.missingBytes = node.bytes
    this.#openPath = use === 'compare' ? path : hiddenPath(path)
    this.#oldBytes = fs.lstatSync(this.#openPath, { throwIfNoEntry: false })?.size ?? 0
  }

  /** False if it is not worth reading this part from the disk. */
  mayHave({ start, bytes }: PlacedPart): boolean {
    return bytes <= MAX_BLOCK_BYTES && start + bytes <= this.#oldBytes
  }

  /** Returns fewer bytes if the file ends earlier. */
  read(start: number, length: number): Buffer {
    const bytes = Buffer.allocUnsafe(length)
    return length === 0 ? bytes : bytes.subarray(0, fs.readSync(this.#open(), bytes, 0, length, start))
  }

  write(bytes: Uint8Array, start: number): void {
    if (bytes.byteLength > 0) writeAll(this.#open(), bytes, start)
  }

  /**
   * Gives the complete file its name, date and permissions.
   *
   * @throws {Error} with the code `EEXIST`, when another entry has taken its name or its hidden name.
   */
  finish(): void {
    if (this.use === 'compare') return

    const path = this.#openPath
    const descriptor = this.#open()
    const { size, mode, ino } = fs.fstatSync(descriptor)
    // An entry may have replaced the hidden file. To move a folder would free its checked path for a link.
    if (fs.lstatSync(path, { throwIfNoEntry: false })?.ino !== ino) throw nameIsTaken()

    if (size > this.node.bytes) fs.ftruncateSync(descriptor, this.node.bytes)
    if ((mode & 0o777 & ~modeOf(this.node)) !== 0) fs.fchmodSync(descriptor, mode & modeOf(this.node))
    setDate(descriptor, this.node)

    if (this.use === 'create' && fs.lstatSync(this.path, { throwIfNoEntry: false }) !== undefined) {
      fs.unlinkSync(path)
      throw nameIsTaken()
    }
    fs.renameSync(path, this.path)
  }

  close(): void {
    if (this.#descriptor !== undefined) fs.closeSync(this.#descriptor)
    this.#descriptor = undefined
  }

  #open(): number {
    if (this.#descriptor !== undefined) return this.#descriptor

    // Windows has no O_NOFOLLOW.
    if (!O_NOFOLLOW && fs.lstatSync(this.#openPath, { throwIfNoEntry: false })?.isSymbolicLink()) throw nameIsTaken()

    const flags = this.use === 'compare' ? O_RDONLY : O_RDWR | O_CREAT
    this.#descriptor = fs.openSync(this.#openPath, flags | O_NOFOLLOW, modeOf(this.node) | 0o200)
    return this.#descriptor
  }
}

function hiddenPath(path: Buffer): Buffer {
  const start = Math.max(path.lastIndexOf('/'), process.platform === 'win32' ? path.lastIndexOf('\\') : -1) + 1
  const name = `.pinset-${hash('sha256', path.subarray(start)).slice(0, 16)}.partial`
  return Buffer.concat([path.subarray(0, start), Buffer.from(name)])
}

/** Returns an error with the code that the disk gives to an existing name. */
export function nameIsTaken(): Error {
  return Object.assign(new Error('the name is taken'), { code: 'EEXIST' })
}

/** Creates a file of one block. Fails if the name is taken, also by a link. */
export function writeSmallFile(path: Buffer, node: FileNode): void {
  const descriptor = fs.openSync(path, 'wx', modeOf(node))
  try {
    writeAll(descriptor, node.data, 0)
    setDate(descriptor, node)
  } catch (error) {
    fs.unlinkSync(path)
    throw error
  } finally {
    fs.closeSync(descriptor)
  }
}

/** The date for `utimes`. It is text, because Node.js takes a negative number for the present time. */
export function timeOf({ mtimeSeconds }: UnixfsNode): string | undefined {
  return mtimeSeconds?.toString()
}

function modeOf({ mode = 0o644 }: FileNode): number {
  return (mode & 0o777) | 0o400
}

function setDate(descriptor: number, node: FileNode): void {
  const time = timeOf(node)
  if (time !== undefined) fs.futimesSync(descriptor, time, time)
}

function writeAll(descriptor: number, bytes: Uint8Array, start: number): void {
  let written = 0
  while (written < bytes.byteLength) {
    written += fs.writeSync(descriptor, bytes, written, bytes.byteLength - written, start + written)
  }
}
