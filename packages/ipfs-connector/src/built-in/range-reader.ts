/** Reads parts of files, with few system calls and a limited number of threads. A file is open only during a read. */
import { open } from 'node:fs/promises'
import pLimit, { type LimitFunction } from 'p-limit'

export interface FileRange {
  readonly path: string
  readonly start: number
  readonly length: number
}

interface Read extends FileRange, PromiseWithResolvers<Uint8Array> {
  readonly buffer: Uint8Array
}

/** Eight usual blocks, with their headers. */
const MAX_JOINED_BYTES = (2 << 20) + (16 << 10)
/** One system call fills at most 1,024 buffers, and a read needs two. */
const MAX_JOINED_READS = 512
/** Receives the bytes between two ranges, which nobody uses. Reading this many is cheaper than a second read. */
const GAP = Buffer.allocUnsafeSlow(16 << 10)

export class RangeReader {
  readonly #limit: LimitFunction
  #reads: Read[] = []

  /** @param maxThreads - of Node's thread pool. A read from a dying disk may never give its thread back. */
  constructor(maxThreads: number) {
    this.#limit = pLimit(maxThreads)
  }

  /**
   * Returns the bytes of a range, or fewer if the file is shorter. Reads in one turn of the event loop are joined.
   *
   * @param into - a buffer to read into, if the range fits.
   * @throws the error of the system when the file cannot be read.
   */
  read({ path, start, length }: FileRange, into?: Uint8Array): Promise<Uint8Array> {
    const buffer = into !== undefined && into.length >= length ? into.subarray(0, length) : Buffer.allocUnsafe(length)
    const read = { path, start, length, buffer, ...Promise.withResolvers<Uint8Array>() }
    this.#reads.push(read)
    if (this.#reads.length === 1) process.nextTick(() => this.#startReads())
    return read.promise
  }

  #startReads(): void {
    const reads = this.#reads.sort((a, b) => (a.path === b.path ? a.start - b.start : a.path < b.path ? -1 : 1))
    this.#reads = []

    let joined: Read[] = []
    for (const read of reads) {
      if (joined.length > 0 && !canJoin(joined, read)) {
        void this.#readJoined(joined)
        joined = []
      }
      joined.push(read)
    }
    void this.#readJoined(joined)
  }

  async #readJoined(reads: readonly Read[]): Promise<void> {
    const first = reads[0] as Read
    const buffers = reads.flatMap(({ start, buffer }, at) =>
      at === 0 ? [buffer] : [GAP.subarray(0, start - endOf(reads[at - 1] as Read)), buffer],
    )

    try {
      const { bytesRead } = await this.#limit(async () => {
        await using file = await open(first.path)
        return await file.readv(buffers, first.start)
      })
      for (const { start, buffer, resolve } of reads) {
        resolve(buffer.subarray(0, Math.max(0, first.start + bytesRead - start)))
      }
    } catch (err) {
      // One bad sector must not hide the other ranges.
      if (reads.length === 1) {
        first.reject(err)
      } else {
        for (const read of reads) void this.#readJoined([read])
      }
    }
  }
}

function endOf({ start, length }: FileRange): number {
  return start + length
}

function canJoin(joined: readonly Read[], read: Read): boolean {
  const [first, last] = [joined[0] as Read, joined.at(-1) as Read]
  const gapBytes = read.start - endOf(last)
  const isNear = read.path === last.path && gapBytes >= 0 && gapBytes <= GAP.length
  return isNear && joined.length < MAX_JOINED_READS && endOf(read) - first.start <= MAX_JOINED_BYTES
}
