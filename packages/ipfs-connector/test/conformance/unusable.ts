/** One CID that a node cannot use must not fail the other items of a batch. */
import type { IpfsConnector } from '@pinset/interface'
import { fetchPins, pinStored, unpinAll } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { randomBytes } from 'node:crypto'
import { describe, expect, it } from 'vitest'

import { leaf, pinOf, store } from './blocks.ts'
import { type NodeKind, useNodes } from './node.ts'

const createCid = (codec: number, hash: number, digest: Uint8Array): CID =>
  CID.createV1(codec, createDigest(hash, digest))

const UNUSABLE = Object.entries({
  'a short hash': createCid(0x55, 0x12, randomBytes(8)),
  'a long hash': createCid(0x55, 0x12, randomBytes(129)),
  'an unknown hash function': createCid(0x55, 0x7777, randomBytes(32)),
  'a hash function above 2^53': createCid(0x55, 2 ** 56, randomBytes(32)),
  'a codec above 2^53': createCid(2 ** 56, 0x00, randomBytes(32)),
  'an unknown codec': createCid(0x300001, 0x00, randomBytes(32)),
  'too much inline data': createCid(0x55, 0x00, randomBytes(129)),
  'a malformed block': createCid(0x71, 0x00, Uint8Array.of(0xff)),
})

export function describeUnusable(kind: NodeKind): void {
  describe('a batch', () => {
    let ipfs: IpfsConnector
    useNodes(kind, 1, ({ connector }) => {
      ipfs = connector
    })

    it.each(UNUSABLE)('has a result for each CID, although one has %s', (_, cid) => expectAllResults(ipfs, cid))
  })
}

/** Calls each method with this CID between two good ones. */
export async function expectAllResults(ipfs: IpfsConnector, unusable: CID): Promise<void> {
  const [first, last] = [leaf(), leaf()]
  await store(ipfs, first, last)
  const cids = [first.cid, unusable, last.cid]
  const pins = cids.map((cid) => pinOf({ cid }))
  const [copy, complete] = [{ bytes: 100 }, { state: 'complete' }]
  expect((await ipfs.stat(cids)).toSpliced(1, 1).map(({ estimatedBytes }) => estimatedBytes)).toEqual([100, 100])
  expect(await ipfs.has(cids)).toEqual([true, false, true])
  expect(await ipfs.has(cids, { blocks: true })).toEqual([true, expect.any(Boolean), true])
  expect(await ipfs.sizes(pins)).toEqual([100, undefined, 100])
  expect(await ipfs.askOrigins(pins.map(({ cid }) => ({ cid, origins: [] })))).toEqual([false, false, false])
  for (const isThorough of [false, true]) {
    expect(await pinStored(ipfs, pins, { isThorough })).toMatchObject([copy, undefined, copy])
  }
  expect(await fetchPins(ipfs, pins)).toMatchObject([copy, { code: 'ERR_IPFS' }, copy])
  expect(await ipfs.copies(pins)).toMatchObject([complete, { state: 'missing' }, complete])
  expect(await ipfs.findPins(cids)).toMatchObject([{ isOwn: true }, undefined, { isOwn: true }])
  expect(await ipfs.adopt(pins)).toEqual([false, false, false])
  const direct = cids.map((cid) => pinOf({ cid }, 'direct'))
  expect(await pinStored(ipfs, direct, { isThorough: true })).toHaveLength(3)
  expect(await unpinAll(ipfs, cids)).toEqual(['unpinned', 'unpinned', 'unpinned'])
  await ipfs.collectGarbage()
  expect(await ipfs.has(cids)).toEqual([false, false, false])
}
