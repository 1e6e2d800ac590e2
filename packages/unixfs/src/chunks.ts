/** Cuts the content of a file into chunks. */

import type { Chunker } from '@pinset/model'

import { BUZHASH_MAX_BYTES, buzhashCut } from './buzhash.ts'
import { rabinCut } from './rabin.ts'

export type Content = Iterable<Uint8Array> | AsyncIterable<Uint8Array>

/**
 * Yields the chunks of a file. An empty file has none. A chunk is valid only until the next chunk is requested, and
 * `content` may reuse its pieces in the same way.
 */
export async function* chunksOf(content: Content, chunker: Chunker): AsyncGenerator<Uint8Array, undefined> {
  const { maxBytes, cut } = cutterOf(chunker)
  let buffer = Buffer.alloc(0)
  let length = 0

  for await (let piece of content) {
    while (piece.length > 0) {
      if (length === 0 && piece.length >= maxBytes) {
        const end = cut(piece.subarray(0, maxBytes))
        yield piece.subarray(0, end)
        piece = piece.subarray(end)
        continue
      }

      const taken = piece.subarray(0, maxBytes - length)
      piece = piece.subarray(taken.length)
      if (length + taken.length > buffer.length) {
        // A small file needs only a small buffer.
        const larger = Buffer.allocUnsafe(length === 0 ? taken.length : maxBytes)
        buffer.copy(larger, 0, 0, length)
        buffer = larger
      }
      buffer.set(taken, length)
      length += taken.length
      if (length < maxBytes) continue

      const end = cut(buffer)
      yield buffer.subarray(0, end)
      buffer.copyWithin(0, end)
      length -= end
    }
  }

  for (let rest = buffer.subarray(0, length); rest.length > 0;) {
    const end = cut(rest)
    yield rest.subarray(0, end)
    rest = rest.subarray(end)
  }
}

/** `cut` gets `maxBytes` bytes or the rest of the file, and returns the length of the next chunk. */
function cutterOf(chunker: Chunker): { readonly maxBytes: number; readonly cut: (bytes: Uint8Array) => number } {
  if (chunker.kind === 'size') return { maxBytes: chunker.bytes, cut: (bytes) => bytes.length }
  if (chunker.kind === 'buzhash') return { maxBytes: BUZHASH_MAX_BYTES, cut: buzhashCut }
  return { maxBytes: chunker.max, cut: (bytes) => rabinCut(bytes, chunker.min, chunker.average) }
}
