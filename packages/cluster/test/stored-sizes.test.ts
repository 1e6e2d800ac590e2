import { DEFAULT_PIN_OPTIONS, type PeerId, type PinRequest } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { code as RAW } from 'multiformats/codecs/raw'
import { identity } from 'multiformats/hashes/identity'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { BUILT_IN_POLICY } from '../../ipfs-connector/src/built-in/built-in-connector.ts'
import { leaf, parent, store } from '../../ipfs-connector/test/conformance/blocks.ts'
import { builtInNode } from '../../ipfs-connector/test/conformance/kinds.ts'
import { StoredSizes, type StoredSizesComponents } from '../src/pins/stored-sizes.ts'
import { FakeIpfs } from './fakes/fake-ipfs.ts'

const requestFor = ({ cid }: { readonly cid: CID }): PinRequest => ({ ...DEFAULT_PIN_OPTIONS, cid })
const SELF = 'alice' as PeerId

function createSizes(ipfs: StoredSizesComponents['ipfs'], maxBytes: number | null = null): StoredSizes {
  const view = { usage: async () => ({ bytes: 0, maxBytes }), [Symbol.asyncDispose]: async () => {} }
  const consensus = { state: async () => view }
  const parts = { consensus, ipfs, watch: { error: null }, privateContent: { isOnNoMember: () => false } }
  // A single pin asks no other member.
  return new StoredSizes(parts as unknown as StoredSizesComponents, SELF)
}

describe('StoredSizes', () => {
  it('measures the complete content of many requests with one call', async () => {
    const node = await builtInNode.start()
    onTestFinished(() => node.close())
    const ipfs = node.connector
    const [file, absent] = [leaf(), leaf()]
    const [folder, incomplete] = [parent(file), parent(file, absent)]
    await store(ipfs, file, folder, incomplete)
    const measure = vi.spyOn(ipfs, 'sizes')
    const sizes = createSizes(ipfs)

    const requests = [file, folder, incomplete, absent].map(requestFor)
    const sized = await Promise.all(requests.map(async (request) => await sizes.complete(request)))

    const [fileBytes, folderBytes] = [file.bytes.length, folder.bytes.length]
    expect(sized.map(({ bytes }) => bytes)).toEqual([fileBytes, fileBytes + folderBytes, undefined, undefined])
    expect(measure).toHaveBeenCalledOnce()
  })

  it('knows the size of an identity CID without a call', () => {
    const cid = CID.createV1(RAW, identity.digest(Buffer.from('four')))
    expect(createSizes(new FakeIpfs()).complete(requestFor({ cid }))).toMatchObject({
      bytes: 4,
    })
  })

  it.each([
    [null, 600],
    [1e6, 600],
    [1000, undefined],
  ])('gives the pin of an owner a size only with plenty of room: a quota of %s bytes', async (maxBytes, bytes) => {
    const sizes = createSizes({ policy: BUILT_IN_POLICY, sizes: async () => [600] }, maxBytes)

    expect((await sizes.complete({ ...requestFor(leaf()), owner: 'alice' })).bytes).toBe(bytes)
  })

  it('begins only a few reads of the quotas while the pinset hangs', async () => {
    const state = vi.fn<() => Promise<never>>(() => new Promise(() => {}))
    const ipfs = { policy: BUILT_IN_POLICY, sizes: async () => [600] }
    const parts = { consensus: { state }, ipfs, watch: { error: null }, privateContent: { isOnNoMember: () => false } }
    const sizes = new StoredSizes(parts as unknown as StoredSizesComponents, SELF)

    for (let sent = 0; sent < 20; sent += 1) {
      void sizes.complete({ ...requestFor(leaf()), owner: 'alice' })
      await new Promise(setImmediate)
    }
    expect(state).toHaveBeenCalledTimes(8)
    expect(await sizes.complete(requestFor(leaf()))).toMatchObject({ bytes: 600 })
  })

  it('does not hold up further writes after the node has failed', async () => {
    const ipfs = new FakeIpfs()
    ipfs.broken = new Error('the disk hangs')
    const sizes = createSizes(ipfs)
    const request = requestFor(leaf())

    expect(await sizes.complete(request)).toBe(request)
    expect(sizes.complete(request)).toBe(request)
  })
})

describe('StoredSizes.completeList', () => {
  const [BOB, CAROL] = ['bob', 'carol'] as [PeerId, PeerId]

  /** @param responses - of each reachable member. */
  async function completeTwo(
    responses: ReadonlyMap<PeerId, readonly (number | null)[]>,
    maxBytes: number | null = null,
  ) {
    const members = [BOB, CAROL].map((peerId) => ({ peerId, reachable: responses.has(peerId) }))
    const view = { usage: async () => ({ bytes: 0, maxBytes }), [Symbol.asyncDispose]: async () => {} }
    const call = vi.fn<(peerId: PeerId) => Promise<unknown>>(async (peerId) => responses.get(peerId))
    const parts = {
      consensus: { status: () => ({ members }), state: async () => view },
      privateContent: { isOnNoMember: () => false },
      rpc: { call },
    }

    const requests = [leaf(), leaf()].map((block) => ({ ...requestFor(block), owner: 'alice' }))
    const list = await new StoredSizes(parts as unknown as StoredSizesComponents, SELF).completeList(requests)
    return { sizes: list.requests.map(({ bytes }) => bytes), holder: list.holder, calls: call.mock.calls.length }
  }

  it('asks only the reachable members', async () => {
    expect(await completeTwo(new Map([[CAROL, [1, null]]]))).toEqual({ sizes: [1, undefined], holder: CAROL, calls: 1 })
  })

  it('names no holder if no member has all the content', async () => {
    const responses = new Map([
      [BOB, [1, null]],
      [CAROL, [null, 2]],
    ])
    expect(await completeTwo(responses)).toMatchObject({ sizes: [1, 2], holder: undefined })
  })

  it('takes no size about which the members disagree, or that they should not have measured', async () => {
    const responses = new Map([
      [BOB, [1, 1e9]],
      [CAROL, [2, null]],
    ])
    expect(await completeTwo(responses)).toMatchObject({ sizes: [undefined, undefined], holder: undefined })
  })

  it.each([
    [1e6, [600, 600]],
    [1000, [undefined, undefined]],
  ])('gives sizes only with plenty of room: a quota of %i bytes', async (maxBytes, sizes) => {
    expect(await completeTwo(new Map([[BOB, [600, 600]]]), maxBytes)).toMatchObject({ sizes })
  })
})
