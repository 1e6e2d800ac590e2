import * as dagPb from '@ipld/dag-pb'
import { allocate, free, LARGE_BYTES, release } from '@pinset/resources'
import { randomBytes } from 'node:crypto'
import { describe, expect, it } from 'vitest'

import { carOf } from '../../ipfs-connector/test/samples.ts'
import { type Block, cidOf, createBlockReader, type GetBlock, readCar, writeBlockStream } from '../src/index.ts'

function rawBlock(size: number): Block {
  const bytes = randomBytes(size)
  return { cid: cidOf(bytes, 'raw', 'sha2-256', 1), bytes }
}

/** Like a socket that reads into one buffer. */
async function* throughOneBuffer(chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const buffer = Buffer.alloc(999)
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += buffer.length) {
      yield buffer.subarray(0, Buffer.from(chunk.subarray(at, at + buffer.length)).copy(buffer))
    }
  }
}

function createReader(blocks: readonly Block[], isChecked = false): GetBlock {
  const find = async (wanted: Block['cid']) => blocks.find(({ cid }) => cid.equals(wanted))?.bytes
  return createBlockReader({
    request: (cids) => throughOneBuffer(writeBlockStream(cids, find, { waitMs: 10_000 })),
    isChecked,
    unreadable: () => new Error('unreadable'),
    broken: () => new Error('broken'),
  })
}

const isEqual = (one: Uint8Array, other: Uint8Array): boolean => Buffer.compare(one, other) === 0

describe('release', () => {
  it('empties all views of a buffer, so that they cannot show or release the bytes of its next owner', () => {
    const first = allocate(LARGE_BYTES)
    const view = first.subarray(1)
    release(first)
    const second = allocate(LARGE_BYTES)
    release(view)
    expect([first.length, view.length, second.length]).toEqual([0, 0, LARGE_BYTES])
  })

  it('leaves other memory alone', () => {
    const bytes = Buffer.alloc(LARGE_BYTES)
    release(bytes)
    expect(bytes.length).toBe(LARGE_BYTES)
  })
})

describe('free', () => {
  it('empties a buffer of any origin', () => {
    const buffers = [allocate(LARGE_BYTES + 1), allocate(LARGE_BYTES / 2), new Uint8Array(LARGE_BYTES / 2)]
    for (const bytes of buffers) free(bytes)
    expect(buffers.map(({ length }) => length)).toEqual([0, 0, 0])
  })

  it('leaves a part of a larger buffer alone', () => {
    const whole = Buffer.alloc(LARGE_BYTES)
    free(whole.subarray(1))
    expect(whole.length).toBe(LARGE_BYTES)
  })
})

describe('a source that reuses its buffer', () => {
  const blocks = [0, 5, 2000, LARGE_BYTES + 1, 7].map(rawBlock)

  it.each([false, true])('gives the right blocks of a block stream, with isChecked=%s', async (isChecked) => {
    const getBlock = createReader(blocks, isChecked)
    const results = await Promise.all(blocks.map(async ({ cid, bytes }) => isEqual(await getBlock(cid), bytes)))
    expect(results).not.toContain(false)
    await expect(getBlock(rawBlock(9).cid)).rejects.toThrow('unreadable')
  })

  it('gives the right blocks of a CAR file', async () => {
    const car = carOf(blocks, blocks)
    const read: Block[] = []
    for await (const block of (await readCar(throughOneBuffer([car]))).blocks) read.push(block)
    expect(isEqual(carOf(blocks, read), car)).toBe(true)
  })
})

describe('a block of a block stream', () => {
  const leaf = rawBlock(LARGE_BYTES)

  it('can be released by its only reader', async () => {
    const bytes = await createReader([leaf])(leaf.cid)
    release(bytes)
    expect(bytes.length).toBe(0)
  })

  it('is not copied if the source gives its buffer away', async () => {
    const given = allocate(LARGE_BYTES)
    given.set(leaf.bytes)
    const getBlock = createBlockReader({
      request: (cids) => writeBlockStream(cids, async () => given, { waitMs: 10_000 }),
      unreadable: () => new Error('unreadable'),
      broken: () => new Error('broken'),
    })
    expect((await getBlock(leaf.cid)).buffer === given.buffer).toBe(true)
  })

  it('is copied if the source keeps its buffer', async () => {
    const kept = Buffer.from(leaf.bytes)
    const getBlock = createBlockReader({
      request: (cids) => writeBlockStream(cids, async () => kept, { waitMs: 10_000 }),
      unreadable: () => new Error('unreadable'),
      broken: () => new Error('broken'),
    })
    const bytes = await getBlock(leaf.cid)
    kept.fill(0)
    expect(isEqual(bytes, leaf.bytes)).toBe(true)
  })

  it('stays for a second reader', async () => {
    const getBlock = createReader([leaf])
    const [first, second] = await Promise.all([getBlock(leaf.cid), getBlock(leaf.cid)])
    release(first)
    expect(isEqual(second, leaf.bytes)).toBe(true)
  })

  it('stays if it has links', async () => {
    const bytes = dagPb.encode({ Data: leaf.bytes, Links: [{ Hash: leaf.cid }] })
    const cid = cidOf(bytes, 'dag-pb', 'sha2-256', 1)
    const read = await createReader([{ cid, bytes }])(cid)
    release(read)
    expect(isEqual(read, bytes)).toBe(true)
  })
})
