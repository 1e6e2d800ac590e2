import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'

import { DagFrontier, RAW, visitDag } from '../src/index.ts'

/** The blocks `b` and `c` share `d`. */
const LINKS: Record<string, string[]> = { a: ['b', 'c'], b: ['d'], c: ['d', 'e'] }

const cidOf = (name: string) => CID.createV1(RAW, identity.digest(Buffer.from(name)))
const nameOf = (cid: CID) => Buffer.from(cid.multihash.digest).toString()
const linksOf = (cid: CID) => (LINKS[nameOf(cid)] ?? []).map(cidOf)

describe('DagFrontier', () => {
  it('yields each block once, depth first, and the last link first', () => {
    const frontier = new DagFrontier(cidOf('a'))
    let order = ''
    for (const cid of frontier) {
      order += nameOf(cid)
      frontier.add(linksOf(cid))
    }
    expect(order).toBe('acedb')
  })

  it('counts only new links, and gives the newest blocks together', () => {
    const frontier = new DagFrontier(cidOf('a'))
    expect(frontier.add(['a', 'b', 'c', 'b'].map(cidOf))).toBe(2)
    expect(frontier.take(2).map(nameOf)).toEqual(['b', 'c'])
    expect(frontier.size).toBe(1)
  })
})

describe('visitDag', () => {
  it('visits each block once, and the first link first', async () => {
    let order = ''
    await visitDag(cidOf('a'), 1, async (cid) => {
      order += nameOf(cid)
      return linksOf(cid)
    })
    expect(order).toBe('abdce')
  })

  it('visits no more blocks after an error', async () => {
    let order = ''
    const walk = visitDag(cidOf('a'), 2, async (cid) => {
      order += nameOf(cid)
      if (nameOf(cid) === 'b') throw new Error('b is missing')
      await nextTurn()
      return linksOf(cid)
    })

    await expect(walk).rejects.toThrow('b is missing')
    await nextTurn()
    expect(order).toBe('abc')
  })
})
