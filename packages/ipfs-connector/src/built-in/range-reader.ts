/**
 * Reads parts of files, with few system calls and a limited number of threads. All reads of one turn of the event loop
 * share one open file. It stays open no longer, so a later read notices that the file was deleted or replaced.
 */
import { toError } from '@pinset/interface'
import { type FileHandle, open } from 'node:fs/promises'
import pLimit, { type LimitFunction } from 'p-limit'

export interface FileRange {
  readonly path: string
  readonly start: number
  readonly length: number
}

interface Read extends FileRange, PromiseWithResolvers<Uint8Array> {
  readonly buffer: Uint8Array
}

/** When the last system call for a file has begun, by `performance.now`. */
interface Progress {
  sinceMs: number
}

/** A sleeping or busy disk responds within this time. */
export const HANG_MS = 60_000
/** Eight usual blocks, with their headers. */
const MAX_JOINED_BYTES = (2 << 20) + (16 << 10)
/** One system call fills at most 1,024 buffers, and a read needs two. */
const MAX_JOINED_READS = 512
/** Receives the bytes between two ranges, which nobody uses. Reading this many is cheaper than a second read. */
const GAP = Buffer.allocUnsafeSlow(128 << 10)

export class RangeReader {
  readonly #limit: LimitFunction
  readonly #running = new Set<Progress>()
  #reads: Read[] = []

  /** @param maxThreads - of Node's thread pool. A read from a dying disk may never give its thread back. */
  constructor(maxThreads: number) {
    this.#limit = pLimit(maxThreads)
  }

  /** Whether one system call has taken longer than `HANG_MS`, and has not ended yet. */
  get isHanging(): boolean {
    return [...this.#running].some(({ sinceMs }) => performance.now() - sinceMs > HANG_MS)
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
    const reads = this.#reads.sort((a, b) => a.start - b.start)
    this.#reads = []

    for (const [path, ofFile] of Map.groupBy(reads, (read) => read.path)) {
      void this.#limit(async () => {
        const progress = { sinceMs: performance.now() }
        this.#running.add(progress)
        await readFile(path, ofFile, progress)
        this.#running.delete(progress)
      })
    }
  }
}

/** Settles the reads after the file is closed, because their callers may delete it next. */
async function readFile(path: string, reads: readonly Read[], progress: Progress): Promise<void> {
  const results: (Uint8Array | Error)[] = []
  try {
    await using file = await open(path)
    for (const joined of joinReads(reads)) {
      progress.sinceMs = performance.now()
      results.push(...(await readJoined(file, joined)))
    }
  } catch (err) {
    for (const { reject } of reads) reject(err)
    return
  }

  for (const [at, { resolve, reject }] of reads.entries()) {
    const result = results[at]
    if (result instanceof Uint8Array) resolve(result)
    else reject(result)
  }
}

function* joinReads(reads: readonly Read[]): Generator<readonly Read[]> {
  let joined: Read[] = []
  for (const read of reads) {
    if (joined.length > 0 && !canJoin(joined, read)) {
      yield joined
      joined = []
    }
    joined.push(read)
  }
  yield joined
}

async function readJoined(file: FileHandle, reads: readonly Read[]): Promise<readonly (Uint8Array | Error)[]> {
  const first = reads[0] as Read
  const buffers = reads.flatMap(({ start, buffer }, at) =>
    at === 0 ? [buffer] : [GAP.subarray(0, start - endOf(reads[at - 1] as Read)), buffer],
  )

  try {
    const { bytesRead } = await file.readv(buffers, first.start)
    if (reads.length === 1) return [first.buffer.subarray(0, bytesRead)]
    if (first.start + bytesRead === endOf(reads.at(-1) as Read)) return reads.map(({ buffer }) => buffer)
  } catch (err) {
    if (reads.length === 1) return [toError(err)]
  }

  // A bad sector fails the call or cuts it short. It must not hide the other ranges.
  const singles: (Uint8Array | Error)[] = []
  for (const read of reads) singles.push(...(await readJoined(file, [read])))
  return singles
}

function endOf({ start, length }: FileRange): number {
  return start + length
}

function canJoin(joined: readonly Read[], read: Read): boolean {
  const [first, last] = [joined[0] as Read, joined.at(-1) as Read]
  const gapBytes = read.start - endOf(last)
  const isNear = gapBytes >= 0 && gapBytes <= GAP.length
  return isNear && joined.length < MAX_JOINED_READS && endOf(read) - first.start <= MAX_JOINED_BYTES
}
