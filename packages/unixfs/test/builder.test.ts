import { type Block, blockLinks, MAX_BLOCK_BYTES } from '@pinset/dag'
import type { UnixfsOptions } from '@pinset/interface'
import { randomBytes } from 'node:crypto'
import { describe, expect, it } from 'vitest'

import { createBuilder } from '../src/index.ts'

const ignore = (): void => {}
const named = (name: string): { name: Buffer } => ({ name: Buffer.from(name) })

describe('createBuilder', () => {
  it('makes the CIDs that IPIP-499 lists for its profiles', async () => {
    const cidWith = async (options: UnixfsOptions): Promise<string> =>
      (await createBuilder(options, ignore).file([Buffer.from('hello world')])).cid.toString()
    expect(await cidWith({})).toBe('Qmf412jQZiuVUtdgnB36FXFX7xg5V6KEbSJ4dpQuhkLyfD')
    expect(await cidWith({ profile: 'unixfs-v1-2025' })).toBe(
      'bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e',
    )
  })

  it('puts each block after the blocks that it links to', async () => {
    const seen = new Set<string>()
    const options = { chunker: 'size-10', maxFileLinks: 3, maxDirectoryLinks: 2, maxHamtFanout: 8 }
    const builder = createBuilder(options, ({ cid, bytes }) => {
      expect(blockLinks(cid, bytes).filter((link) => !seen.has(link.toString()))).toEqual([])
      seen.add(cid.toString())
    })
    const file = await builder.file([randomBytes(500)])
    const root = await builder.directory(Array.from({ length: 50 }, (_, at) => ({ ...named(`${at}`), ...file })))
    expect([...seen].at(-1)).toBe(root.cid.toString())
  })

  it.each<UnixfsOptions>([
    { chunker: 'size-1000', rawLeaves: true },
    { chunker: 'rabin-512', preserveMtime: true },
    { chunker: 'size-64', layout: 'trickle' },
  ])('makes the same blocks from a source that reuses its buffer: %j', async (options) => {
    const content = randomBytes(20_000)
    function* pieces(size: number): Generator<Uint8Array> {
      const buffer = Buffer.alloc(size)
      for (let at = 0; at < content.length; at += size) yield buffer.subarray(0, content.copy(buffer, 0, at))
    }
    const blocksOf = async (source: Iterable<Uint8Array>): Promise<string[]> => {
      const blocks: Block[] = []
      await createBuilder(options, (block) => void blocks.push(block)).file(source, { mtimeMs: 1000 })
      return blocks.map(({ cid, bytes }) => `${cid.toString()} ${Buffer.from(bytes).toString('hex')}`)
    }
    for (const size of [7, 1000, 2500]) expect(await blocksOf(pieces(size))).toEqual(await blocksOf([content]))
  })

  it.each([
    [65_535, false],
    [65_536, true],
    [262_144, true],
    [262_145, false],
  ])('with separateAttributes, gives a dated file of %i bytes another CID: %s', async (bytes, differs) => {
    const cidWith = async (separateAttributes: boolean): Promise<string> => {
      const builder = createBuilder({ preserveMtime: true, separateAttributes }, ignore)
      return (await builder.file([Buffer.alloc(bytes)], { mtimeMs: 1000 })).cid.toString()
    }
    expect((await cidWith(true)) !== (await cidWith(false))).toBe(differs)
  })

  it('closes the source when a block cannot be stored', async () => {
    let isClosed = false
    function* endless(): Generator<Uint8Array> {
      try {
        for (;;) yield Buffer.alloc(100_000)
      } finally {
        isClosed = true
      }
    }
    await expect(createBuilder({}, () => Promise.reject(new Error('full'))).file(endless())).rejects.toThrow('full')
    expect(isClosed).toBe(true)
  })

  it('refuses a block that other nodes would not accept', async () => {
    await expect(createBuilder({}, ignore).symlink(Buffer.alloc(MAX_BLOCK_BYTES, 'a'))).rejects.toThrow(
      /IPFS nodes exchange at most/,
    )
  })

  it.each([[''], ['.'], ['..'], ['a/b'], ['a\0'], ['a', 'a']])('refuses the names %j %j', async (...names) => {
    const builder = createBuilder({}, ignore)
    const file = await builder.file([])
    await expect(builder.directory(names.map((name) => ({ ...named(name), ...file })))).rejects.toThrow(/rename/)
  })

  it.each<UnixfsOptions>([
    { hash: 'blake3', cidVersion: 0 },
    { rawLeaves: true, preserveMode: true },
    { maxFileLinks: -1 },
    { maxDirectoryLinks: 0.5 },
    { maxHamtFanout: 24 },
    { chunker: 'other' },
  ])('refuses the options %j', (options) => {
    expect(() => createBuilder(options, ignore)).toThrow(expect.objectContaining({ code: 'ERR_INVALID_REQUEST' }))
  })
})
