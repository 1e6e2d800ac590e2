import { CID } from 'multiformats/cid'
import { sha256 } from 'multiformats/hashes/sha2'
import { describe, expect, it } from 'vitest'

import { dagPb } from '../src/codecs/ipld-codecs.ts'
import { DAG_PB, RAW, SAMPLE_BLOCKS, sampleDag } from '../src/index.ts'

/** A folder with 500 files of 1 MB, and then 500 of 10 bytes. */
async function sampleFolder(isChanged: (file: number) => boolean): Promise<number[]> {
  const links = await Array.fromAsync({ length: 1000 }, async (_, file) => ({
    Name: `${1000 + file}`,
    Tsize: file < 500 ? 1e6 : 10,
    Hash: CID.createV1(RAW, await sha256.digest(Buffer.from(`${file} ${isChanged(file)}`))),
  }))
  const block = dagPb.encode({ Links: links })
  return await sampleDag(CID.createV1(DAG_PB, await sha256.digest(block)), async () => block)
}

describe('sampleDag()', () => {
  it.each([
    ['the small files', 1, (file: number) => file >= 500],
    ['each second file', 0.5, (file: number) => file % 2 === 0],
    ['the large files', 0, (file: number) => file < 500],
  ])('after a change of %s, the share of equal entries is about %d', async (_, share, isChanged) => {
    const [before, after] = [await sampleFolder(() => false), await sampleFolder(isChanged)]

    expect(after).toHaveLength(SAMPLE_BLOCKS)
    expect(Math.abs(after.filter((block) => before.includes(block)).length / SAMPLE_BLOCKS - share)).toBeLessThan(0.15)
  })
})
