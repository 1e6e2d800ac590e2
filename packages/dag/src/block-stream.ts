/**
 * Reads many blocks with few requests.
 *
 * A **block stream** is the response to a list of CIDs. It has one frame for each CID, in order: a length of four bytes
 * (big-endian), and the block. The frame of a block that cannot be read is empty.
 */
import type { CID } from 'multiformats/cid'
import { setMaxListeners } from 'node:events'

import { MAX_BLOCK_BYTES } from './car.ts'
import { multihashKey } from './cid-set.ts'
import { IDENTITY, isBlockOf } from './hashes.ts'

/** Resolves only with bytes that have the hash of the CID. */
export type GetBlock = (cid: CID) => Promise<Uint8Array>

const LENGTH_BYTES = 4
/** The CIDs of one request are in its URL. This many bytes of CIDs stay below the 8 KiB that proxies accept. */
const MAX_REQUEST_BYTES = 4600
const MAX_REQUEST_BLOCKS = 128
/** Smaller blocks are copied, so that a group of them needs one write. */
const SMALL_BYTES = 64 << 10
const FIRST_GROUP_BLOCKS = 16

interface Read extends PromiseWithResolvers<Uint8Array> {
  readonly cid: CID
}

export interface BlockReaderInit {
  /** Requests a block stream. The CIDs have version 1, which is quicker to write as text. */
  readonly request: (cids: readonly CID[]) => AsyncIterable<Uint8Array>
  /** The error for a block that is missing or damaged. */
  readonly unreadable: (cid: CID) => Error
  /** The error for a stream that ends too early or is malformed. */
  readonly broken: () => Error
}

/** Joins the reads of one turn of the event loop into requests, and checks the hashes. The caller limits its reads. */
export function createBlockReader(init: BlockReaderInit): GetBlock {
  const queue = new Map<string, Read>()
  let queuedBytes = 0
  const flush = (): void => {
    const reads = [...queue.values()]
    queue.clear()
    queuedBytes = 0
    if (reads.length === 0) return
    receive(reads, init).catch((err: unknown) => reads.forEach(({ reject }) => reject(err)))
  }
  return (cid) => {
    if (cid.multihash.code === IDENTITY) return Promise.resolve(cid.multihash.digest)
    const key = multihashKey(cid.multihash)
    const read = queue.get(key) ?? { cid, ...Promise.withResolvers<Uint8Array>() }
    if (queue.has(key)) return read.promise
    if (queue.set(key, read).size === 1) setImmediate(flush)
    queuedBytes += key.length + 2
    if (queuedBytes >= MAX_REQUEST_BYTES || queue.size === MAX_REQUEST_BLOCKS) flush()
    return read.promise
  }
}

async function receive(reads: readonly Read[], { request, unreadable, broken }: BlockReaderInit): Promise<void> {
  let next = 0
  /** The beginning of the next length or block. */
  let pieces: Uint8Array[] = []
  let missingBytes = LENGTH_BYTES
  let isLength = true
  for await (const chunk of request(reads.map(({ cid }) => cid.toV1()))) {
    for (let at = 0; at < chunk.byteLength || missingBytes === 0;) {
      const piece = Buffer.from(chunk.buffer, chunk.byteOffset + at, Math.min(missingBytes, chunk.byteLength - at))
      pieces.push(piece)
      at += piece.length
      missingBytes -= piece.length
      if (missingBytes > 0) break
      const bytes = pieces.length === 1 ? piece : Buffer.concat(pieces)
      const read = reads[isLength ? next : next++]
      missingBytes = isLength ? bytes.readUint32BE() : LENGTH_BYTES
      if (read === undefined || missingBytes > MAX_BLOCK_BYTES) throw broken()
      if (!isLength && isBlockOf(read.cid, bytes)) read.resolve(bytes)
      else if (!isLength) read.reject(bytes.length === 0 ? unreadable(read.cid) : broken())
      pieces = []
      isLength = !isLength
    }
  }
  if (next < reads.length) throw broken()
}

/**
 * Writes a block stream. It reads 16 blocks at a time, or all the rest after a group of small blocks.
 *
 * @param waitMs - the idle timeout. When no block has arrived for this long, `read` is aborted for all that are pending.
 * @param read - resolves with undefined for a damaged block. An error ends the stream, unless the signal caused it.
 */
export async function* writeBlockStream(
  cids: readonly CID[],
  read: (cid: CID, signal: AbortSignal) => Promise<Uint8Array | undefined>,
  { waitMs, signal }: { readonly waitMs: number; readonly signal?: AbortSignal | undefined },
): AsyncGenerator<Uint8Array> {
  signal?.throwIfAborted()
  for (let start = 0, count = FIRST_GROUP_BLOCKS; start < cids.length;) {
    const group = new AbortController()
    setMaxListeners(0, group.signal)
    const abort = (): void => group.abort()
    const timer = setTimeout(abort, waitMs)
    signal?.addEventListener('abort', abort)
    let pending = 0
    try {
      const blocks = cids.slice(start, (start += count)).map(async (cid) => {
        pending += 1
        try {
          return await read(cid, group.signal)
        } catch (err) {
          if (!group.signal.aborted) throw err
          return undefined
        } finally {
          pending -= 1
          if (!group.signal.aborted) timer.refresh()
        }
      })
      for (const block of blocks) block.catch(() => {}) // thrown below
      let frames: Uint8Array[] = []
      count = MAX_REQUEST_BLOCKS
      for (const promise of blocks) {
        const block = (await promise) ?? new Uint8Array(0)
        signal?.throwIfAborted()
        const length = Buffer.allocUnsafe(LENGTH_BYTES)
        length.writeUint32BE(block.byteLength)
        frames.push(length)
        if (block.byteLength < SMALL_BYTES) frames.push(block)
        else {
          yield* [Buffer.concat(frames), block]
          frames = []
          count = FIRST_GROUP_BLOCKS
        }
      }
      if (frames.length > 0) yield Buffer.concat(frames)
    } finally {
      clearTimeout(timer)
      signal?.removeEventListener('abort', abort)
      if (pending > 0) abort()
    }
  }
}
