import type { CID } from 'multiformats/cid'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'

import { type Block, carHeader, carSection, cidOf, splitCar, UnlinkedBlocks } from '../src/index.ts'

function node(text: string, ...children: readonly Block[]): Block {
  const bytes = Buffer.from(JSON.stringify([text.repeat(200), ...children.map(({ cid }) => ({ '/': String(cid) }))]))
  return { cid: cidOf(bytes, 'dag-json', 'sha2-256', 1), bytes }
}

async function count(roots: readonly CID[], blocks: readonly Block[], chunkBytes: number): Promise<unknown> {
  const bytes = Buffer.concat(blocks.flatMap((block) => carSection(block)))
  const chunks = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, at) =>
    bytes.subarray(at * chunkBytes, (at + 1) * chunkBytes),
  )
  const unlinked = new UnlinkedBlocks()
  const { sections } = await splitCar(Readable.from([carHeader([]), ...chunks]), (problem) => new Error(problem))
  expect(await buffer(unlinked.read(sections))).toEqual(bytes)
  return unlinked.count(roots)
}

describe.each([1, 100_000])('UnlinkedBlocks, with chunks of %i bytes', (chunkBytes) => {
  const leaf = node('leaf')
  const inner = node('inner', leaf, leaf)
  const root = node('root', inner)
  const lost = node('lost')

  it.each([
    ['nothing in a whole DAG, in any order and with repeated blocks', [leaf, root, leaf, inner], {}],
    ['nothing in the upper part of a DAG', [root, inner], {}],
    ['the blocks beside a whole DAG', [root, lost, inner, node('old root', lost, inner), leaf], { droppedBlocks: 2 }],
    ['no block as dropped if a block outside may link to it', [root, leaf], { uncheckedBlocks: 1 }],
  ])('counts %s', async (_what, blocks, expected) => {
    expect(await count([root.cid], blocks, chunkBytes)).toEqual(expected)
  })
})
