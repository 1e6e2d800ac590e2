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
const JOINED_BYTES = 64 << 10
const READ_AHEAD = 32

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
  let chunks: Uint8Array[] = []
  let bytes = 0
  let neededBytes = LENGTH_BYTES
  for await (const chunk of request(reads.map(({ cid }) => cid.toV1()))) {
    chunks.push(chunk)
    bytes += chunk.byteLength
    if (bytes < neededBytes) continue
    let rest = Buffer.concat(chunks)
    for (;;) {
      neededBytes = LENGTH_BYTES + (rest.length < LENGTH_BYTES ? 0 : rest.readUint32BE())
      if (neededBytes > LENGTH_BYTES + MAX_BLOCK_BYTES) throw broken()
      if (rest.length < neededBytes) break
      const read = reads[next++]
      if (read === undefined) throw broken()
      const block = rest.subarray(LENGTH_BYTES, neededBytes)
      if (isBlockOf(read.cid, block)) read.resolve(block)
      else read.reject(block.length === 0 ? unreadable(read.cid) : broken())
      rest = rest.subarray(neededBytes)
    }
    chunks = [rest]
    bytes = rest.length
  }
  if (next < reads.length) throw broken()
}

/**
 * Writes a block stream. It reads at most 32 blocks ahead of the consumer, and joins small frames.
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
  for (let start = 0; start < cids.length; start += READ_AHEAD) {
    const group = new AbortController()
    setMaxListeners(0, group.signal)
    const abort = (): void => group.abort()
    const timer = setTimeout(abort, waitMs)
    signal?.addEventListener('abort', abort)
    let pending = 0
    try {
      const blocks = cids.slice(start, start + READ_AHEAD).map(async (cid) => {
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
      let bytes = 0
      for (const promise of blocks) {
        const block = (await promise) ?? new Uint8Array(0)
        signal?.throwIfAborted()
        const length = Buffer.allocUnsafe(LENGTH_BYTES)
        length.writeUint32BE(block.byteLength)
        frames.push(length)
        if (block.byteLength < JOINED_BYTES) frames.push(block)
        bytes += block.byteLength
        if (bytes < JOINED_BYTES && promise !== blocks.at(-1)) continue
        yield Buffer.concat(frames)
        if (block.byteLength >= JOINED_BYTES) yield block
        frames = []
        bytes = 0
      }
    } finally {
      clearTimeout(timer)
      signal?.removeEventListener('abort', abort)
      if (pending > 0) abort()
    }
  }
}
