/**
 * Reads many blocks with few requests.
 *
 * A **block stream** is the response to a list of CIDs. It has one frame for each CID, in order: a length of four bytes
 * (big-endian), and the block. The frame of a block that cannot be read is empty.
 */
import { FrameReader, joinSmall, LARGE_BYTES, share } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { setMaxListeners } from 'node:events'

import { MAX_BLOCK_BYTES } from './car.ts'
import { multihashKey } from './cid-set.ts'
import { IDENTITY, isBlockOf } from './hashes.ts'
import { findEmptyBlock } from './known-blocks/empty-blocks.ts'
import { isLeaf } from './links.ts'

/**
 * Resolves only with bytes that have the hash of the CID. The caller may `release` them. This does nothing if the block
 * has links or other readers.
 */
export type GetBlock = (cid: CID) => Promise<Uint8Array>

const LENGTH_BYTES = 4
/**
 * A client of the REST API sends the CIDs of a request in the URL. With this many bytes of CIDs, the URL stays below
 * the 8 KiB that proxies accept.
 */
const MAX_REQUEST_BYTES = 4600
const MAX_REQUEST_BLOCKS = 128
const FIRST_GROUP_BLOCKS = 16
const MISMATCH = new Error('the block does not match its hash')

interface Read extends PromiseWithResolvers<Uint8Array> {
  readonly cid: CID
  isShared?: boolean
}

export interface BlockReaderInit {
  /** Requests a block stream. The CIDs have version 1, which is quicker to write as text. */
  readonly request: (cids: readonly CID[]) => AsyncIterable<Uint8Array>
  /**
   * Requests the stored bytes as they are, so that only the reader hashes them. `request` then gets only the blocks
   * that do not match.
   */
  readonly requestUnchecked?: BlockReaderInit['request'] | undefined
  /** The source of `request` has just checked the hashes on this machine, so they are not computed again. */
  readonly isChecked?: boolean
  /** The error for a block that is missing or damaged. */
  readonly unreadable: (cid: CID) => Error
  /** The error for a stream that ends too early or is malformed. */
  readonly broken: () => Error
  /**
   * The error for a block that arrives with a wrong hash.
   *
   * @default broken
   */
  readonly mismatched?: (cid: CID) => Error
}

/** Joins the reads of one turn of the event loop into requests, and checks the hashes. The caller limits its reads. */
export function createBlockReader(init: BlockReaderInit): GetBlock {
  const { requestUnchecked, unreadable } = init
  const getChecked = joinReads(init)
  if (requestUnchecked === undefined) return getChecked

  const getBlock = joinReads({ request: requestUnchecked, unreadable, broken: () => MISMATCH })
  return (cid) =>
    getBlock(cid).catch((err: unknown) => (err === MISMATCH ? getChecked(cid) : Promise.reject(err as Error)))
}

function joinReads(init: BlockReaderInit): GetBlock {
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
    const read: Read = queue.get(key) ?? { cid, ...Promise.withResolvers<Uint8Array>() }
    read.isShared = queue.has(key)
    if (read.isShared) return read.promise

    queue.set(key, read)
    if (queue.size === 1) setImmediate(flush)
    queuedBytes += key.length + 2
    if (queuedBytes >= MAX_REQUEST_BYTES || queue.size === MAX_REQUEST_BLOCKS) flush()
    return read.promise
  }
}

async function receive(reads: readonly Read[], init: BlockReaderInit): Promise<void> {
  const { request, isChecked = false, unreadable, broken, mismatched } = init
  await using reader = new FrameReader(request(reads.map(({ cid }) => cid.toV1())), broken)
  for (const { cid, isShared, resolve, reject } of reads) {
    const length = (await reader.bytes(LENGTH_BYTES)).readUint32BE()
    if (length > MAX_BLOCK_BYTES) throw broken()
    const bytes = await reader.bytes(length)

    // The CID of a link is a view of its block.
    if (isShared === true || !isLeaf(cid, bytes)) share(bytes)
    if ((isChecked && length > 0) || isBlockOf(cid, bytes)) resolve(bytes)
    else reject(length === 0 ? unreadable(cid) : (mismatched?.(cid) ?? broken()))
  }

  // After a complete response, the connection can be used again.
  await reader.hasMore()
}

/**
 * Writes a block stream. It reads 16 blocks at a time, or all the rest after a group of small blocks.
 *
 * @param waitMs - the idle timeout. When no block has arrived for this long, `read` is aborted for all that are
 *   pending.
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
      const wanted = cids.slice(start, start + count)
      start += count
      const blocks = wanted.map(async (cid) => {
        pending += 1
        try {
          return findEmptyBlock(cid) ?? (await read(cid, group.signal))
        } catch (err) {
          if (!group.signal.aborted) throw err
          return undefined
        } finally {
          pending -= 1
          if (!group.signal.aborted) timer.refresh()
        }
      })
      for (const block of blocks) block.catch(() => {}) // thrown below

      const frames: Uint8Array[] = []
      count = MAX_REQUEST_BLOCKS
      for (const promise of blocks) {
        const block = (await promise) ?? new Uint8Array(0)
        signal?.throwIfAborted()
        frames.push(...blockFrame(block))

        if (block.byteLength < LARGE_BYTES) continue
        count = FIRST_GROUP_BLOCKS
        yield* joinSmall(frames.splice(0))
      }
      yield* joinSmall(frames)
    } finally {
      clearTimeout(timer)
      signal?.removeEventListener('abort', abort)
      if (pending > 0) abort()
    }
  }
}

/** The frame of a block in a block stream. The block is not copied. */
export function blockFrame(block: Uint8Array): [length: Uint8Array, block: Uint8Array] {
  const length = Buffer.allocUnsafe(LENGTH_BYTES)
  length.writeUint32BE(block.byteLength)
  return [length, block]
}
