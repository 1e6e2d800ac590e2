/**
 * Reuses the memory of large blocks. A copy into new memory takes about ten times as long, and dead buffers would wait
 * for the garbage collector.
 *
 * A buffer has one owner. Whoever passes it on, or a part of it, must not use it any more. The last owner may release
 * it.
 */

/** Smaller buffers are cheap, and each write has a fixed cost. So they are not reused, and are joined for a write. */
export const LARGE_BYTES = 64 << 10
const MAX_FREE_BYTES = 16 << 20
const MIN_FREED_BYTES = 8 << 10

const owned = new WeakSet<ArrayBufferLike>()
/** The oldest buffer is first. The reference is weak, so a full garbage collection returns this memory. */
let pool = new WeakRef({ free: [] as ArrayBuffer[], bytes: 0 })

/** A buffer for `release`. It has old content, so the caller must fill all of it. */
export function allocate(bytes: number): Buffer {
  if (bytes < LARGE_BYTES) return Buffer.allocUnsafe(bytes)

  const size = Math.ceil(bytes / LARGE_BYTES) * LARGE_BYTES
  const buffers = currentPool()
  const at = buffers.free.findLastIndex(({ byteLength }) => byteLength === size)
  const [reused] = at < 0 ? [] : buffers.free.splice(at, 1)
  buffers.bytes -= reused?.byteLength ?? 0

  const memory = reused ?? Buffer.allocUnsafeSlow(size).buffer
  owned.add(memory)
  return Buffer.from(memory, 0, bytes)
}

/**
 * Gives the memory of `allocate` back. All its views become empty, so they never show the bytes of the next owner. Does
 * nothing for other memory.
 *
 * A pending write still reads the memory, so call this only in the callback of the write. It is always safe not to call
 * it.
 */
export function release({ buffer }: Uint8Array): void {
  if (!owned.delete(buffer)) return

  const buffers = currentPool()
  buffers.bytes += buffer.byteLength
  buffers.free.push((buffer as ArrayBuffer).transfer())
  while (buffers.bytes > MAX_FREE_BYTES) buffers.bytes -= buffers.free.shift()?.byteLength ?? 0
}

/** Lets a buffer have several owners. Afterwards `release` does nothing with it. */
export function share({ buffer }: Uint8Array): void {
  owned.delete(buffer)
}

/** Whether these bytes come from `allocate`, and have one owner. */
export function isOwned({ buffer }: Uint8Array): boolean {
  return owned.has(buffer)
}

/** Joins the small pieces between the large ones, which are not copied. */
export function joinSmall(pieces: Iterable<Uint8Array>): Uint8Array[] {
  const joined: Uint8Array[] = []
  let small: Uint8Array[] = []
  let smallBytes = 0
  const flush = (): void => {
    const bytes = allocate(smallBytes)
    let at = 0
    for (const piece of small) {
      bytes.set(piece, at)
      at += piece.length
    }

    if (at > 0) joined.push(bytes)
    small = []
    smallBytes = 0
  }

  for (const piece of pieces) {
    if (piece.length >= LARGE_BYTES) {
      flush()
      joined.push(piece)
    } else {
      small.push(piece)
      smallBytes += piece.length
      if (smallBytes >= 4 * LARGE_BYTES) flush()
    }
  }
  flush()
  return joined
}

/**
 * Frees each chunk when the next one is requested. For the body of an HTTP message, where Node.js makes a new buffer
 * for each chunk.
 */
export async function* freeAfterUse(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    yield chunk
    freeWholeBuffer(chunk)
  }
}

/**
 * Like `release`, but also empties `bytes` that are not from `allocate`, if they are a whole buffer of at least 8 KiB.
 * The caller must be their only owner. Use it for bytes that have waited in a queue: V8 has moved them to its old
 * generation, where 64 MB of them pile up before a collection.
 */
export function free(bytes: Uint8Array): void {
  if (isOwned(bytes)) release(bytes)
  else freeWholeBuffer(bytes)
}

function freeWholeBuffer({ buffer, length }: Uint8Array): void {
  if (length >= MIN_FREED_BYTES && length === buffer.byteLength) (buffer as ArrayBuffer).transfer(0)
}

function currentPool(): { readonly free: ArrayBuffer[]; bytes: number } {
  const present = pool.deref()
  if (present !== undefined) return present

  const buffers = { free: [], bytes: 0 }
  pool = new WeakRef(buffers)
  return buffers
}
