/** Separates the header of a CAR file from its blocks, without copying or decoding them. So passing a file on costs almost nothing. */
import * as dagCbor from '@ipld/dag-cbor'
import { CID } from 'multiformats/cid'

import { MAX_BLOCK_BYTES } from './car.ts'

/** A block and its CID. */
const MAX_SECTION_BYTES = MAX_BLOCK_BYTES + 256
const V2_HEADER_BYTES = 40

export interface SplitCar {
  readonly roots: readonly CID[]
  /** The bytes after the header, without the index of version 2. They end with a whole block, or with an error. */
  readonly sections: AsyncIterable<Uint8Array>
}

/**
 * Reads the header of a CAR file of version 1 or 2. The sections of several files, after any header, are a valid file again. Does not check hashes.
 *
 * @param toError - makes the error for a malformed file. Errors of `chunks` pass unchanged.
 */
export async function splitCar(
  chunks: AsyncIterable<Uint8Array>,
  toError: (problem: string) => Error,
): Promise<SplitCar> {
  const reader = new Reader(chunks[Symbol.asyncIterator](), toError)
  let header = await readHeader(reader)
  if (header.version === 2) {
    const fields = await reader.bytes(V2_HEADER_BYTES)
    const [start, length] = [Number(fields.readBigUInt64LE(16)), Number(fields.readBigUInt64LE(24))]
    while (reader.position < start) await reader.some(start - reader.position)
    reader.end = start + length
    header = await readHeader(reader)
  }
  // Some programs in Go write null for no roots.
  const roots: unknown = header.roots ?? []
  if (header.version !== 1 || !Array.isArray(roots) || !roots.every((root) => root instanceof CID))
    throw toError('its header is not valid')
  return { roots: roots as CID[], sections: sectionsOf(reader) }
}

async function readHeader(reader: Reader): Promise<{ readonly version?: unknown; readonly roots?: unknown }> {
  let length = 0
  for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
    byte = (await reader.bytes(1)).readUInt8()
    length += (byte & 0x7f) * 2 ** shift
    if (length > MAX_BLOCK_BYTES || shift > 21) throw reader.toError('its header is not valid')
  }
  const bytes = await reader.bytes(length)
  try {
    return { ...dagCbor.decode<object>(bytes) }
  } catch {
    throw reader.toError('its header is not valid')
  }
}

/** Follows only the length in front of each section. */
async function* sectionsOf(reader: Reader): AsyncGenerator<Uint8Array> {
  /** The position of the next byte of a length, from the start of the chunk. */
  let at = 0
  let length = 0
  let shift = 0
  while (await reader.hasMore()) {
    const chunk = await reader.some(Infinity)
    while (at < chunk.length) {
      const byte = chunk[at++] as number
      length += (byte & 0x7f) * 2 ** shift
      shift += 7
      if (length > MAX_SECTION_BYTES || shift > 28)
        throw reader.toError(`it has a block of more than ${MAX_BLOCK_BYTES} bytes, which IPFS nodes do not exchange`)
      if (byte >= 0x80) continue
      if (length === 0) throw reader.toError('it has an empty section')
      at += length
      length = shift = 0
    }
    at -= chunk.length
    yield chunk
  }
  if (at > 0 || shift > 0 || (reader.position < reader.end && reader.end !== Infinity))
    throw reader.toError('it ends too early')
  await reader.skipRest()
}

class Reader {
  position = 0
  /** The reader behaves as if the file ended at this position. */
  end = Infinity
  readonly toError: (problem: string) => Error
  readonly #chunks: AsyncIterator<Uint8Array>
  #chunk: Uint8Array = new Uint8Array()

  constructor(chunks: AsyncIterator<Uint8Array>, toError: (problem: string) => Error) {
    this.#chunks = chunks
    this.toError = toError
  }

  async hasMore(): Promise<boolean> {
    while (this.#chunk.length === 0) {
      const next = await this.#chunks.next()
      if (next.done === true) return false
      this.#chunk = next.value
    }
    return this.position < this.end
  }

  /** At least one byte. */
  async some(maxBytes: number): Promise<Uint8Array> {
    if (!(await this.hasMore())) throw this.toError('it ends too early')
    const bytes = this.#chunk.subarray(0, Math.min(maxBytes, this.end - this.position))
    this.#chunk = this.#chunk.subarray(bytes.length)
    this.position += bytes.length
    return bytes
  }

  async bytes(count: number): Promise<Buffer> {
    const pieces: Uint8Array[] = []
    for (const end = this.position + count; this.position < end;) pieces.push(await this.some(end - this.position))
    return Buffer.concat(pieces)
  }

  async skipRest(): Promise<void> {
    while ((await this.#chunks.next()).done !== true);
  }
}
