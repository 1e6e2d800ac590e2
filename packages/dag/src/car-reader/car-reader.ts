/** Reads CAR files of version 1 and 2 with `@ipld/car`. Each length is checked before its bytes are read. */
import { type BytesReader, readBlockHead, readHeader } from '@ipld/car/decoder'
import { attempt, checkDecodedCid, sumBy } from '@pinset/model'
import { allocate, LARGE_BYTES, release } from '@pinset/resources'
import { CID } from 'multiformats/cid'

import { type Block, carSection, MAX_BLOCK_BYTES, NO_ROOT } from '../car.ts'
import { dagCbor } from '../codecs/ipld-codecs.ts'
import { CarSource } from './car-source.ts'

/** A block and its CID. */
const MAX_SECTION_BYTES = MAX_BLOCK_BYTES + 256
const TOO_SHORT = 'it ends too early'

export interface Car {
  readonly roots: readonly CID[]
  readonly blocks: AsyncIterable<Block>
}

export interface SplitCar {
  /** Without the placeholder `NO_ROOT`. */
  readonly roots: readonly CID[]
  /** The blocks, each with its length and CID. Each chunk has whole sections, and the caller owns it. */
  readonly sections: AsyncIterable<Uint8Array>
}

interface CarErrors {
  malformed(problem: string): Error
  /** The file may be valid for other programs. */
  unsupported(problem: string): Error
}

/**
 * Reads a CAR file, as fast as the caller takes its blocks. Does not check hashes.
 *
 * @throws {Error} when the file is malformed, or has a block of more than `MAX_BLOCK_BYTES`. `blocks` throws too.
 */
export async function readCar(chunks: AsyncIterable<Uint8Array>): Promise<Car> {
  return await decodeCar(new CarSource(chunks), { malformed: Error, unsupported: Error })
}

/**
 * Reads the header of an uploaded CAR file, and the rest as fast as the caller takes it. Does not check hashes. The
 * sections of several files, after any header, are a valid file again.
 *
 * @param toError - makes the error for a refused file, from a text that follows the name of the file.
 * @throws the result of `toError` when the file is malformed or has a block that is too large. `sections` throws too.
 *   Errors of `chunks` pass unchanged.
 */
export async function splitCar(chunks: AsyncIterable<Uint8Array>, toError: (text: string) => Error): Promise<SplitCar> {
  const source = new CarSource(chunks)
  const { roots, blocks } = await decodeCar(source, {
    malformed: (problem) => toError(`is not a CAR file, or is incomplete: ${problem}`),
    unsupported: (problem) =>
      toError(`cannot be imported: ${problem}. To keep it as an ordinary file, add it without --format car`),
  })

  async function* sections(): AsyncGenerator<Uint8Array> {
    const pieces: Uint8Array[] = []
    let start = source.pos

    for await (const block of blocks) {
      pieces.push(...carSection(block))
      if (source.isReady && source.pos - start < LARGE_BYTES) continue

      start = source.pos
      yield joinAndRelease(pieces.splice(0))
    }

    if (pieces.length > 0) yield joinAndRelease(pieces)
  }

  return { roots: roots.filter((root) => !root.equals(NO_ROOT)), sections: sections() }
}

async function decodeCar(source: CarSource, errors: CarErrors): Promise<Car> {
  const explain =
    (problem: string) =>
    (error: unknown): never => {
      throw source.hasFailed ? error : errors.malformed(source.hasEnded ? TOO_SHORT : problem)
    }
  const refuseSection = explain('it has a section that is not valid')

  const reader = new HeaderReader(source)
  const { roots, end } = await readRoots(reader).catch((error: unknown) => {
    if (!reader.hasMetadata) return explain('its header is not valid')(error)
    throw errors.unsupported('its header has metadata, as in DASL, and a pin cannot keep this metadata')
  })

  async function* blocks(): AsyncGenerator<Block> {
    while (source.pos < end) {
      const [first] = await source.upTo(1)
      if (first === undefined) break
      if (first === 0) {
        throw errors.unsupported(
          `it has zeros instead of a block after ${source.pos} bytes. If they are padding, as in a Filecoin piece, cut the file to this size`,
        )
      }

      const { cid, blockLength } = await readCheckedHead(source).catch(refuseSection)
      if (blockLength > MAX_BLOCK_BYTES) {
        throw errors.unsupported(
          `it has a block of ${blockLength} bytes, but IPFS nodes exchange at most ${MAX_BLOCK_BYTES}`,
        )
      }
      if (cid.bytes.length + blockLength > MAX_SECTION_BYTES) throw errors.unsupported('it has a CID that is too long')
      if (source.pos + blockLength > end) throw errors.malformed(TOO_SHORT)

      yield { cid, bytes: await source.exactly(blockLength, true).catch(refuseSection) }
    }

    if (end !== Infinity && source.pos !== end) throw errors.malformed(TOO_SHORT)
    await source.skipRest()
  }

  return { roots, blocks: blocks() }
}

async function readCheckedHead(source: CarSource): ReturnType<typeof readBlockHead> {
  const head = await readBlockHead(source)
  checkDecodedCid(head.cid)
  return head
}

/** Returns the roots, and the position at which the blocks end. In version 2, an index follows them. */
async function readRoots(reader: BytesReader): Promise<{ readonly roots: readonly CID[]; readonly end: number }> {
  const header = await readHeader(reader)
  if (!header.roots.every((root) => root instanceof CID)) throw new TypeError('a root is not a CID')

  return {
    roots: header.roots.map(checkDecodedCid),
    end: header.version === 2 ? header.dataOffset + header.dataSize : Infinity,
  }
}

/** Gives the header to the library, which takes only a version and a list of roots. */
class HeaderReader implements BytesReader {
  readonly #source: CarSource
  #header: Uint8Array = new Uint8Array()

  constructor(source: CarSource) {
    this.#source = source
  }

  get pos(): number {
    return this.#source.pos
  }

  /** Whether the header has further fields. */
  get hasMetadata(): boolean {
    const fields = Object(attempt(() => dagCbor.decode(this.#header))) as Record<string, unknown>
    return fields['version'] === 1 && Array.isArray(fields['roots']) && Object.keys(fields).length > 2
  }

  seek(length: number): void {
    this.#source.seek(length)
  }

  upTo(length: number): Promise<Uint8Array> {
    return this.#source.upTo(length)
  }

  async exactly(length: number, seek?: boolean): Promise<Uint8Array> {
    this.#header = await this.#source.exactly(length, seek)

    // Some programs in Go write null for no roots.
    const hasNullRoots = Buffer.compare(this.#header, dagCbor.encode({ version: 1, roots: null })) === 0
    return hasNullRoots ? dagCbor.encode({ version: 1, roots: [] }) : this.#header
  }
}

function joinAndRelease(pieces: readonly Uint8Array[]): Uint8Array {
  const joined = allocate(sumBy(pieces, ({ length }) => length))

  let at = 0
  for (const piece of pieces) {
    joined.set(piece, at)
    at += piece.length
    release(piece)
  }

  return joined
}
