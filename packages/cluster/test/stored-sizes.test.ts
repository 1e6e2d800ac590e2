import { DEFAULT_PIN_OPTIONS, type PeerId, type PinRequest } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { code as RAW } from 'multiformats/codecs/raw'
import { identity } from 'multiformats/hashes/identity'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { leaf, parent, store } from '../../ipfs-connector/test/conformance/blocks.ts'
import { builtInNode } from '../../ipfs-connector/test/conformance/kinds.ts'
import { StoredSizes, type StoredSizesComponents } from '../src/pins/stored-sizes.ts'
import { FakeIpfs } from './fakes/fake-ipfs.ts'

const requestFor = ({ cid }: { readonly cid: CID }): PinRequest => ({ ...DEFAULT_PIN_OPTIONS, cid })
const SELF = 'alice' as PeerId

function createSizes(ipfs: StoredSizesComponents['ipfs']): StoredSizes {
  const parts = { ipfs, watch: { error: null }, privateContent: { isOnNoMember: () => false } }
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

  it('leaves the requests of owners with a possible quota as they are', () => {
    const request = { ...requestFor(leaf()), owner: 'alice' }
    expect(createSizes(new FakeIpfs()).complete(request)).toBe(request)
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
