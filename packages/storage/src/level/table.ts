/**
 * Compares LevelDB's tables with their checksums. LevelDB can do this, but classic-level has no setting for it.
 *
 * LevelDB has returned old data and has crashed without this check. A quick check runs before a database is opened. The
 * data blocks take longer, so they are checked while the database is in use.
 */
import { type AbortOptions, CorruptError, isErrno, messageOf } from '@pinset/interface'
import { type FileHandle, open } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

import { Cursor, MalformedError, storedChecksumOf } from './encoding.ts'
import { type LiveTable, readManifest } from './manifest.ts'

const FOOTER_BYTES = 48
const MAGIC = 0xdb4775248b80fb57n
/** After each block: compression type (1) and checksum (4). */
const BLOCK_TRAILER_BYTES = 5
/** Bytes per read. Their checksum takes about half a millisecond, during which nothing else runs. */
const WINDOW_BYTES = 256 * 1024
/** In the background, a check waits nine times as long as it works. */
const PAUSE_FACTOR = 9

interface TableOptions extends AbortOptions {
  /** Check the data too. */
  readonly data: boolean
  /**
   * Use at most a tenth of the time.
   *
   * @default false
   */
  readonly isInBackground?: boolean
}

/**
 * Checks all tables of a closed database.
 *
 * @throws {CorruptError} when a table is damaged.
 */
export async function checkTables(directory: string, options: TableOptions): Promise<void> {
  const { tables } = await readManifest(directory)
  for (const table of tables) await checkTable(directory, table, options)
}

/**
 * A missing table is no error here, because LevelDB may have deleted it.
 *
 * @throws {CorruptError} when the table is damaged.
 */
export async function checkTable(directory: string, { number, size }: LiveTable, options: TableOptions): Promise<void> {
  const path = join(directory, `${String(number).padStart(6, '0')}.ldb`)
  await using file = await open(path, 'r').catch((err: unknown) => {
    if (isErrno(err, 'ENOENT')) return null
    throw err
  })
  if (file === null) return

  const reader = new BlockReader(file, path, size, options)
  const { metaIndex, index } = await readFooter(reader)
  const data = await readSpans(reader, index, 'index')
  for (const span of await readSpans(reader, metaIndex, 'list of filters')) await reader.block(span, 'filter')
  if (options.data) {
    for (const span of data) await reader.block(span, 'data block')
  }
}

interface Span {
  readonly offset: number
  readonly length: number
}

async function readFooter(reader: BlockReader): Promise<{ readonly metaIndex: Span; readonly index: Span }> {
  const offset = reader.size - FOOTER_BYTES
  if (offset < 0) throw damaged(reader.path, 0, 'too short for a table')

  const footer = await reader.read(offset, FOOTER_BYTES)
  if (Buffer.from(footer.buffer, footer.byteOffset, FOOTER_BYTES).readBigUInt64LE(FOOTER_BYTES - 8) !== MAGIC) {
    throw damaged(reader.path, offset, 'no footer of a table')
  }

  return readable(reader, offset, 'footer', () => {
    const cursor = new Cursor(footer, 0, FOOTER_BYTES - 8)
    return { metaIndex: readSpan(cursor), index: readSpan(cursor) }
  })
}

/** Reads a block that is a list of other blocks. */
async function readSpans(reader: BlockReader, span: Span, what: string): Promise<readonly Span[]> {
  const block = await reader.block(span, what)
  return readable(reader, span.offset, what, () => {
    // The block ends with a list of offsets and their count, with 4 bytes each.
    const restarts = new DataView(block.buffer, block.byteOffset).getUint32(span.length - 4, true)
    const cursor = new Cursor(block, 0, span.length - 4 * (restarts + 1))

    const spans: Span[] = []
    while (!cursor.isAtEnd) {
      cursor.varint() // How many bytes the key shares with the key before it.
      const [keyBytes, valueBytes] = [cursor.varint(), cursor.varint()]
      cursor.take(keyBytes)
      spans.push(readSpan(new Cursor(cursor.take(valueBytes))))
    }
    return spans
  })
}

function readSpan(cursor: Cursor): Span {
  return { offset: cursor.varint(), length: cursor.varint() }
}

function readable<Value>(reader: BlockReader, offset: number, what: string, parse: () => Value): Value {
  try {
    return parse()
  } catch (err) {
    if (!(err instanceof MalformedError || err instanceof RangeError)) throw err
    throw damaged(reader.path, offset, `an unreadable ${what} (${err.message})`, err)
  }
}

function damaged(path: string, offset: number, what: string, cause?: Error): CorruptError {
  return new CorruptError(`LevelDB's table ${path} is damaged: ${what} at byte ${offset}`, { cause })
}

/** Reads a file from the beginning to the end. The returned bytes are valid until the next read. */
class BlockReader {
  readonly path: string
  /** From the manifest. LevelDB does not read more of the file. */
  readonly size: number
  readonly #handle: FileHandle
  readonly #options: TableOptions
  #window: Uint8Array = new Uint8Array(0)
  #windowAt = 0
  #windowReadMs = performance.now()

  constructor(handle: FileHandle, path: string, size: number, options: TableOptions) {
    this.#handle = handle
    this.path = path
    this.size = size
    this.#options = options
  }

  /**
   * A block with its trailer.
   *
   * @throws {CorruptError} when the checksum is wrong.
   */
  async block({ offset, length }: Span, what: string): Promise<Uint8Array> {
    const end = length + BLOCK_TRAILER_BYTES
    if (offset + end > this.size - FOOTER_BYTES) {
      throw damaged(this.path, this.size - FOOTER_BYTES, `a block of ${length} bytes at byte ${offset} beyond the end`)
    }

    const block = await this.read(offset, end)
    const stored = new DataView(block.buffer, block.byteOffset).getUint32(end - 4, true)
    if (storedChecksumOf(block, 0, end - 4) !== stored) {
      throw damaged(this.path, offset, `a wrong checksum of the ${what}`)
    }
    return block
  }

  async read(offset: number, length: number): Promise<Uint8Array> {
    const from = offset - this.#windowAt
    if (from >= 0 && from + length <= this.#window.length) return this.#window.subarray(from, from + length)

    await this.#rest()
    const wanted = Math.min(Math.max(length, WINDOW_BYTES), this.size - offset)
    const window = new Uint8Array(wanted)
    let filled = 0
    while (filled < wanted) {
      const { bytesRead } = await this.#readAt(window, filled, offset)
      if (bytesRead === 0) throw damaged(this.path, offset + filled, `the end, ${this.size} bytes are expected,`)
      filled += bytesRead
    }

    this.#window = window
    this.#windowAt = offset
    return window.subarray(0, length)
  }

  async #rest(): Promise<void> {
    const { signal, isInBackground = false } = this.#options
    signal?.throwIfAborted()
    if (isInBackground) {
      await sleep((performance.now() - this.#windowReadMs) * PAUSE_FACTOR, undefined, { signal, ref: false })
    }
    this.#windowReadMs = performance.now()
  }

  async #readAt(window: Uint8Array, filled: number, offset: number): Promise<{ readonly bytesRead: number }> {
    try {
      return await this.#handle.read(window, filled, window.length - filled, offset + filled)
    } catch (err) {
      throw new Error(`cannot read ${this.path}: ${messageOf(err)}`, { cause: err })
    }
  }
}
