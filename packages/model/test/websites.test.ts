import type { IpfsLink } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { checkWebsite, parseCid } from '../src/index.ts'

const ROOT = parseCid('bafkqaaa')
const OTHER = parseCid('bafkqac3imvwgy3zao5xxe3de')

async function* listing(names: readonly string[], cid = OTHER): AsyncGenerator<IpfsLink> {
  for (const name of names) {
    if (name === '') throw new Error('the block did not arrive')
    yield { name, cid, kind: 'file', contentBytes: 1 }
  }
}

describe('checkWebsite()', () => {
  it.each([
    [['.well-known', 'index.html'], /^$/u],
    [['index.html', 'package.json'], /the source/u],
    [['cat.jpg'], /no index\.html/u],
    [['cat.jpg', ''], /^$/u],
  ])('finds the mistakes in %j', async (names, warning) => {
    expect((await checkWebsite(ROOT, listing(names))) ?? '').toMatch(warning)
  })

  it('notices a single file', async () => {
    expect(await checkWebsite(ROOT, listing(['a'], ROOT))).toContain('single file')
  })
})
