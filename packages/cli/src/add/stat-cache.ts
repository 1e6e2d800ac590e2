/**
 * Remembers the CIDs of files that were added, so that the next `pinset add` need not read them again.
 *
 * There is one cache file for each source and set of CID options. It has one line for each directory, with a checksum.
 * A line that is damaged or missing only costs time. The cache says nothing about what a peer stores.
 */
import { splitList } from '@pinset/model'
import { hash, randomUUID } from 'node:crypto'
import fs, { type Stats } from 'node:fs'
import { homedir } from 'node:os'
import { isAbsolute, join } from 'node:path'
import process from 'node:process'
import { crc32 } from 'node:zlib'

import type { Io } from '../io.ts'

/** Raise this number when the format changes, or when the same options give other CIDs. */
const VERSION = 1
const SAVE_EVERY_MS = 60_000
const MAX_UNUSED_MS = 90 * 24 * 3_600_000
const CHECKSUM_CHARACTERS = 8
const LINES_PER_WRITE = 1000

/** Equals no result of `stampOf`, so the file is read again. */
export const UNTRUSTED_STAMP = ''

/** A file, link or directory, as it was added. */
export interface CachedEntry {
  /** From `stampOf`, or `UNTRUSTED_STAMP`. */
  readonly stamp: string
  /** The bytes of the CID, in base64. */
  readonly cid: string
  readonly dagBytes: number
}

export interface CachedDirectory {
  /** The CID of the directory with exactly these entries. Null: unknown. */
  cid: string | null
  /** By name, with one character for each byte. */
  readonly entries: Map<string, CachedEntry>
}

type Row = [name: string, stamp: string, cid: string, dagBytes: number]

/** Changes whenever the file changes, except within one tick of the clock of its file system. */
export function stampOf({ size, mtimeMs, ctimeMs, ino, mode }: Stats): string {
  return `${size} ${mtimeMs} ${ctimeMs} ${ino} ${mode}`
}

/** Returns the folder for the cache files, or null if the user has no home directory. */
export function cacheDirectoryOf(env: Io['env']): string | null {
  try {
    const given = env['XDG_CACHE_HOME'] || env['LOCALAPPDATA'] || ''
    if (isAbsolute(given)) return join(given, 'pinset', 'add')

    const home = env['HOME'] || homedir()
    const usual = process.platform === 'darwin' ? 'Library/Caches' : '.cache'
    return fs.existsSync(home) ? join(home, usual, 'pinset', 'add') : null
  } catch {
    return null
  }
}

export class StatCache {
  readonly #file: string | null
  /** Encoded directories by path. They need a fraction of the memory of objects, and none of the heap. */
  readonly #lines = new Map<string, Buffer>()
  readonly #open = new Map<string, CachedDirectory>()
  readonly #visited = new Set<string>()
  #savedMs = performance.now()

  /**
   * @param directory - null: keep the cache only in memory.
   * @param key - the source and the options.
   */
  constructor(directory: string | null, key: unknown) {
    this.#file = directory === null ? null : join(directory, hash('sha256', JSON.stringify([VERSION, key])))
    try {
      if (this.#file !== null) this.#load(fs.readFileSync(this.#file))
    } catch {
      // There is no cache yet, or it cannot be read.
    }
  }

  /** The caller changes the result, and then calls `close`. Until then, `save` writes its present state. */
  open(path: string): CachedDirectory {
    const directory = this.#open.get(path) ?? decode(this.#lines.get(path))
    this.#open.set(path, directory)
    this.#visited.add(path)
    return directory
  }

  close(path: string, hasChanged: boolean): void {
    const directory = this.#open.get(path)
    if (hasChanged && directory !== undefined) this.#lines.set(path, encode(path, directory))
    this.#open.delete(path)
  }

  /** Forgets the directories that were not opened. Call this after a complete walk. */
  prune(): void {
    for (const path of this.#lines.keys()) {
      if (!this.#visited.has(path)) this.#lines.delete(path)
    }
  }

  /** Limits the work that a crash can lose. */
  saveIfDue(): void {
    if (performance.now() - this.#savedMs >= SAVE_EVERY_MS) this.save()
  }

  /** Replaces the file atomically. Never throws. */
  save(): void {
    for (const [path, directory] of this.#open) this.#lines.set(path, encode(path, directory))
    if (this.#file === null) return

    const directory = join(this.#file, '..')
    const temporary = `${this.#file}.${randomUUID()}`
    try {
      fs.mkdirSync(directory, { recursive: true, mode: 0o700 })
      if (!fs.existsSync(this.#file)) deleteUnused(directory)

      const fd = fs.openSync(temporary, 'wx', 0o600)
      try {
        for (const lines of splitList([...this.#lines.values()], LINES_PER_WRITE)) fs.writevSync(fd, lines)
      } finally {
        fs.closeSync(fd)
      }
      fs.renameSync(temporary, this.#file)
    } catch {
      fs.rm(temporary, () => {})
    }

    this.#savedMs = performance.now()
  }

  #load(bytes: Buffer): void {
    let start = 0
    while (start < bytes.length) {
      const lineBreak = bytes.indexOf('\n', start)
      if (lineBreak < 0) break
      const line = bytes.subarray(start, lineBreak + 1)
      start += line.length

      const text = line.subarray(CHECKSUM_CHARACTERS)
      if (line.toString('latin1', 0, CHECKSUM_CHARACTERS) === checksumOf(text)) {
        this.#lines.set(JSON.parse(text.toString('latin1', 0, text.indexOf('\t'))) as string, line)
      }
    }
  }
}

/** A line has a checksum, the path as JSON, a tab, and the directory as JSON. */
function encode(path: string, { cid, entries }: CachedDirectory): Buffer {
  const rows = Array.from(entries, ([name, entry]): Row => [name, entry.stamp, entry.cid, entry.dagBytes])
  const text = `${JSON.stringify(path)}\t${JSON.stringify([cid, rows])}\n`

  const line = Buffer.from(' '.repeat(CHECKSUM_CHARACTERS) + text, 'latin1')
  line.write(checksumOf(line.subarray(CHECKSUM_CHARACTERS)))
  return line
}

function decode(line: Buffer | undefined): CachedDirectory {
  if (line === undefined) return { cid: null, entries: new Map() }
  const [cid, rows] = JSON.parse(line.toString('latin1', line.indexOf('\t'))) as [string | null, Row[]]
  return { cid, entries: new Map(rows.map(([name, stamp, cid, dagBytes]) => [name, { stamp, cid, dagBytes }])) }
}

function checksumOf(bytes: Uint8Array): string {
  return crc32(bytes).toString(16).padStart(CHECKSUM_CHARACTERS, '0')
}

function deleteUnused(directory: string): void {
  for (const name of fs.readdirSync(directory)) {
    const path = join(directory, name)
    const stats = fs.statSync(path, { throwIfNoEntry: false })
    if (stats !== undefined && Date.now() - stats.mtimeMs > MAX_UNUSED_MS) fs.rmSync(path, { force: true })
  }
}
