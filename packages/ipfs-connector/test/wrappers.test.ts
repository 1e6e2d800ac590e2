import { CarBufferReader } from '@ipld/car'
import { carHeader, carSection } from '@pinset/dag'
import { expect, it } from 'vitest'

import { wrapBlocks, Wrappers } from '../src/kubo/wrappers.ts'
import { leaf } from './conformance/blocks.ts'
import { collect, streamOf } from './samples.ts'

it('puts a full wrapper between two sections, also if a chunk begins inside of a block', async () => {
  const [first, repeated, last] = [leaf(), leaf(), leaf()]
  const bytes = Buffer.concat([first, ...Array.from({ length: 10_000 }, () => repeated), last].flatMap(carSection))
  const wrappers = new Wrappers()

  const chunks = await collect(wrapBlocks(streamOf([bytes.subarray(0, 90), bytes.subarray(90)]), wrappers))

  const blocks = CarBufferReader.fromBytes(Buffer.concat([carHeader([]), ...chunks])).blocks()
  const [, full, rest] = blocks.slice(0, 3).map((block) => Buffer.from(block.bytes).toString())
  expect(blocks).toHaveLength(10_004)
  expect(full).toContain(String(first.cid))
  expect(rest).toContain(String(last.cid))
  expect(rest).toContain(String(blocks[1]?.cid))
  expect(String(wrappers.last)).toBe(String(blocks[2]?.cid))
})
