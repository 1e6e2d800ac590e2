import * as dagCbor from '@ipld/dag-cbor'
import { varint } from 'multiformats'
import { randomBytes } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'

import { carOf, streamOf } from '../../ipfs-connector/test/samples.ts'
import { carHeader, carSection, cidOf, MAX_BLOCK_BYTES, splitCar } from '../src/index.ts'

const blocks = [0, 5, 200]
  .map((size) => randomBytes(size))
  .map((bytes) => ({ cid: cidOf(bytes, 'raw', 'sha2-256', 1), bytes }))
const car = carOf(blocks, blocks)

async function split(bytes: Buffer, pieceBytes: number): Promise<{ roots: string[]; sections: Buffer }> {
  const pieces = Array.from({ length: Math.ceil(bytes.length / pieceBytes) }, (_, at) =>
    bytes.subarray(at * pieceBytes, (at + 1) * pieceBytes),
  )
  const { roots, sections } = await splitCar(streamOf(pieces), (problem) => new Error(problem))
  return { roots: roots.map(String), sections: await buffer(sections) }
}

describe('splitCar', () => {
  it.each([1, 2, 7, 1000])(
    'returns the roots and the bytes after the header, from pieces of %i bytes',
    async (pieceBytes) => {
      expect(await split(car, pieceBytes)).toEqual({
        roots: blocks.map(({ cid }) => cid.toString()),
        sections: car.subarray(carOf(blocks, []).length),
      })
    },
  )

  it('takes null for no roots', async () => {
    const header = dagCbor.encode({ version: 1, roots: null })
    expect((await split(Buffer.of(header.length, ...header), 5)).roots).toEqual([])
  })

  it('says that a header has metadata', async () => {
    const header = dagCbor.encode({ version: 1, roots: [], name: 'an app' })
    await expect(split(Buffer.of(header.length, ...header), 5)).rejects.toThrow(/^cannot be imported: .* metadata/u)
  })

  it('says where the padding of a file begins', async () => {
    const padded = Buffer.concat([car, Buffer.alloc(100)])
    await expect(split(padded, 50)).rejects.toThrow(`zeros instead of a block after ${car.length} bytes`)
  })

  it('takes the largest block, and refuses a larger one before it reads its bytes', async () => {
    const bytes = randomBytes(MAX_BLOCK_BYTES)
    const cid = cidOf(bytes, 'raw', 'sha2-256', 1)
    const sections = Buffer.concat([...blocks, { cid, bytes }, ...blocks].flatMap(carSection))
    const read = await split(Buffer.concat([carHeader([]), sections]), 100_000)
    expect(read.sections.equals(sections)).toBe(true)

    const [head] = carSection({ cid, bytes: Buffer.alloc(MAX_BLOCK_BYTES + 1) })
    await expect(split(Buffer.concat([carHeader([]), head]), 50)).rejects.toThrow('a block of 2097153 bytes')
  })

  it('refuses a header above the limit before it reads its bytes', async () => {
    const start = Buffer.alloc(20)
    varint.encodeTo(MAX_BLOCK_BYTES + 1, start)
    await expect(split(start, 50)).rejects.toThrow('its header is not valid')
  })

  it.each([5, car.length - 5])('passes on an error of the stream after %i bytes', async (length) => {
    const failure = new Error('no disk')
    async function* failing(): AsyncGenerator<Uint8Array> {
      yield car.subarray(0, length)
      throw failure
    }

    await expect(splitCar(failing(), Error).then(({ sections }) => buffer(sections))).rejects.toBe(failure)
  })

  it('notices every cut, except between two blocks', async () => {
    const ends = new Set([0, 1, 2].map((count) => carOf(blocks, blocks.slice(0, count)).length))
    for (const length of car.keys()) {
      const outcome = await split(car.subarray(0, length), 50).then(() => 'whole', String)
      expect(outcome, `${length} bytes`).toBe(
        ends.has(length) ? 'whole' : 'Error: is not a CAR file, or is incomplete: it ends too early',
      )
    }
  })
})
