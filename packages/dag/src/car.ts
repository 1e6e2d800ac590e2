/** Reads and writes CAR files: https://ipld.io/specs/transport/car/. */
import { splitCid } from '@pinset/model'
import { varint } from 'multiformats'
import { CID } from 'multiformats/cid'

import { dagCbor } from './codecs/ipld-codecs.ts'
import { FrameReader } from './frame-reader.ts'
import { joinSmall, LARGE_BYTES } from './memory/buffers.ts'

/** The largest block that IPFS nodes exchange: https://specs.ipfs.tech/bitswap-protocol/#block-sizes. */
export const MAX_BLOCK_BYTES = 2 << 20
/** A block and its CID. */
const MAX_SECTION_BYTES = MAX_BLOCK_BYTES + 256
const TOO_LARGE = `it has a block of more than ${MAX_BLOCK_BYTES} bytes, which IPFS nodes do not exchange`
const V2_HEADER_BYTES = 40

/** The bytes of a block, and their CID. */
export interface Block {
  readonly cid: CID
  readonly bytes: Uint8Array
}

export interface SplitCar {
  readonly roots: readonly CID[]
  /** The bytes after the header, without the index of version 2. Each chunk has whole sections, and the caller owns it. */
  readonly sections: AsyncIterable<Uint8Array>
}

/**
 * Reads the header of a CAR file of version 1 or 2, and the rest as fast as the caller takes it. Does not check hashes.
 * The sections of several files, after any header, are a valid file again.
 *
 * @param toError - makes the error for a malformed file. Errors of `chunks` pass unchanged.
 */
export async function splitCar(
  chunks: AsyncIterable<Uint8Array>,
  toError: (problem: string) => Error,
): Promise<SplitCar> {
  const reader = new FrameReader(chunks, toError)
  async function* sections(): AsyncGenerator<Uint8Array> {
    const batch: Uint8Array[] = []
    let start = reader.position
    for await (const section of readSections(reader)) {
      batch.push(section)
      if (reader.readyBytes > 0 && reader.position - start < LARGE_BYTES) continue
      start = reader.position
      yield* joinSmall(batch.splice(0))
    }
  }
  return { roots: await readRoots(reader), sections: sections() }
}

/**
 * Reads a CAR file of version 1 or 2, as fast as the caller takes its blocks. Does not check hashes.
 *
 * @throws {Error} when the file is malformed, or has a block of more than `MAX_BLOCK_BYTES`. `blocks` throws too.
 */
export async function readCar(
  chunks: AsyncIterable<Uint8Array>,
): Promise<{ readonly roots: readonly CID[]; readonly blocks: AsyncIterable<Block> }> {
  const reader = new FrameReader(chunks, (problem) => new Error(problem))
  async function* blocks(): AsyncGenerator<Block> {
    for await (const section of readSections(reader)) {
      const [cid, bytes] = splitCid(section.subarray(varint.decode(section)[1]))
      if (bytes.length > MAX_BLOCK_BYTES) throw reader.toError(TOO_LARGE)
      yield { cid, bytes }
    }
  }
  return { roots: await readRoots(reader), blocks: blocks() }
}

/** The first bytes of a CAR file of version 1. */
export function carHeader(roots: readonly CID[]): Uint8Array {
  const header = dagCbor.encode({ version: 1, roots })
  return withLength(header, header.byteLength)
}

/** The bytes of one block in a CAR file: its length and CID, and the block itself, which is not copied. */
export function carSection({ cid, bytes }: Block): readonly [head: Uint8Array, block: Uint8Array] {
  return [withLength(cid.bytes, cid.bytes.byteLength + bytes.byteLength), bytes]
}

function withLength(bytes: Uint8Array, length: number): Uint8Array {
  const result = Buffer.allocUnsafe(varint.encodingLength(length) + bytes.byteLength)
  varint.encodeTo(length, result)
  result.set(bytes, result.byteLength - bytes.byteLength)
  return result
}

async function readRoots(reader: FrameReader): Promise<readonly CID[]> {
  let header = await readHeader(reader)
  if (header.version === 2) {
    const fields = await reader.bytes(V2_HEADER_BYTES)
    const [start, length] = [Number(fields.readBigUInt64LE(16)), Number(fields.readBigUInt64LE(24))]
    await reader.skipTo(start)
    reader.end = start + length
    header = await readHeader(reader)
  }
  // Some programs in Go write null for no roots.
  const roots: unknown = header.roots ?? []
  if (header.version !== 1 || !Array.isArray(roots) || !roots.every((root) => root instanceof CID))
    throw reader.toError('its header is not valid')
  return roots as CID[]
}

async function readHeader(reader: FrameReader): Promise<{ readonly version?: unknown; readonly roots?: unknown }> {
  const length = await reader.varint()
  if (length > MAX_BLOCK_BYTES) throw reader.toError('its header is not valid')
  const bytes = await reader.bytes(length)
  try {
    return { ...(dagCbor.decode(bytes) as object) }
  } catch {
    throw reader.toError('its header is not valid')
  }
}

/** Each section with its length in front. */
async function* readSections(reader: FrameReader): AsyncGenerator<Uint8Array> {
  while (await reader.hasMore()) {
    const length = await reader.varint()
    if (length > MAX_SECTION_BYTES) throw reader.toError(TOO_LARGE)
    if (length === 0) throw reader.toError('it has an empty section')
    yield varint.encodeTo(length, await reader.bytes(length, varint.encodingLength(length)))
  }
  if (reader.position < reader.end && reader.end !== Infinity) throw reader.toError('it ends too early')
  await reader.skipTo(Infinity)
}
