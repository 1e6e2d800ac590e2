import { randomBytes } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'

import { carOf, streamOf } from '../../ipfs-connector/test/samples.ts'
import { cidOf, splitCar } from '../src/index.ts'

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

  it('notices every cut, except between two blocks', async () => {
    const ends = new Set([0, 1, 2].map((count) => carOf(blocks, blocks.slice(0, count)).length))
    for (const length of car.keys()) {
      const outcome = await split(car.subarray(0, length), 50).then(() => 'whole', String)
      expect(outcome, `${length} bytes`).toBe(ends.has(length) ? 'whole' : 'Error: it ends too early')
    }
  })
})
