/** What a full store deletes to make space. It has 2 MB: 800 kB are pinned, and 600 kB more were removed. */
import { randomBytes } from 'node:crypto'
import { afterAll, beforeEach, describe, expect, it } from 'vitest'

import { leaf } from '../../packages/ipfs-connector/test/conformance/blocks.ts'
import { blocksToCar, folderToCar, multipart, startPeer, until } from '../support/peers/index.ts'

const KB = 1000
const peer = await startPeer({ settings: { 'ipfs.storageMax': '2MB' } })
afterAll(peer.stop)

const shared = randomBytes(800 * KB)
await peer.add('alice', 'name=pinned', { shared })
let removed: string

const hasRemoved = async (): Promise<boolean | undefined> => (await peer.admin.has([removed]))[0]

async function remove(cid: string): Promise<void> {
  await peer.untilPinned(cid)
  await peer.admin.unpin(cid)
  await until(() => [...peer.node.pins.table.list()].every((each) => each.toString() !== cid))
}

beforeEach(async () => {
  await peer.admin.collectGarbage()
  removed = (await peer.add('alice', 'name=tax', { shared, tax: randomBytes(600 * KB) }))['']
  await remove(removed)
})

describe('a full store', () => {
  it('first deletes content that never had a pin', async () => {
    for (let count = 0; count < 6; count += 1) await peer.add('bob', 'no-pin=true', { file: randomBytes(200 * KB) })

    expect(await hasRemoved()).toBe(true)
  })

  it.each(['/add', '/api/v0/add'])('deletes no removed content for an upload to %s that cannot fit', async (path) => {
    const request = multipart([{ path: 'film', content: randomBytes(1500 * KB) }])

    expect((await peer.ask('bob', `POST ${path}`, request)).text).toContain('storage limit')
    expect(await hasRemoved()).toBe(true)
  })

  it.each([1500, 5000])('deletes no removed content for a folder of %i kB that cannot fit', async (size) => {
    const folder = await peer.writeFiles({ film: randomBytes(size * KB) })

    expect((await peer.run(['add', folder])).stderr).toContain('storage limit')
    expect(await hasRemoved()).toBe(true)
  })

  it('deletes no removed content for an upload that cannot fit, and is written together with a small one', async () => {
    const [film, note] = [leaf(1500 * KB), leaf(KB)]
    using large = peer.node.store.begin()
    using small = peer.node.store.begin()
    large.expect(film.bytes.length)
    await Promise.all([large.put(film.cid, film.bytes), small.put(note.cid, note.bytes)])

    await expect(large.flush()).rejects.toThrow('storage limit')
    await small.flush()
    expect(await hasRemoved()).toBe(true)
  })

  it('deletes removed content for an upload that then fits, also after a refusal', async () => {
    await expect(peer.add('bob', '', { film: randomBytes(1500 * KB) })).rejects.toThrow('storage limit')
    const { '': cid } = await peer.add('bob', '', { film: randomBytes(1100 * KB) })

    expect(await hasRemoved()).toBe(false)
    await remove(cid)
  })

  it.each(['/add?name=pinned&', '/api/v0/add?pin-name=pinned&'])(
    'makes space for a next version that shares most of its blocks: %s',
    async (path) => {
      const request = multipart([
        { path: 'new', content: randomBytes(1000 * KB) },
        { path: 'shared', content: shared },
      ])
      const { trailers } = await peer.ask('alice', `POST ${path}wrap-with-directory=true&cid-version=1`, request)
      const versions = await Array.fromAsync(peer.admin.requests({ name: 'pinned' }))

      expect(versions, trailers['x-stream-error']).toHaveLength(2)
      await remove(String(versions[0]?.cid))
    },
  )

  it('refuses an upload that exceeds the whole store before its first byte, with the sizes', async () => {
    const { cid, car } = await folderToCar({ note: randomBytes(KB) })
    const { status, text } = await peer.addCar('bob', 'expected-bytes=3000000', car)

    expect([status, text]).toEqual([507, expect.stringContaining('needs 3.0 MB, but there is room for 1.2 MB')])
    expect(await peer.admin.has([cid, removed])).toEqual([false, true])
  })

  it('takes repeated blocks that exceed the whole store with `expected-bytes=0`', async () => {
    const files = { image: new Uint8Array(3 << 20) }
    await expect(peer.add('bob', '', files)).rejects.toThrow('needs 3.1 MB')

    await remove((await peer.add('bob', 'expected-bytes=0', files))[''])
  })

  it('deletes no upload without a pin for an upload that cannot fit', async () => {
    const { '': draft } = await peer.add('bob', 'no-pin=true', { draft: randomBytes(100 * KB) })
    await expect(peer.add('bob', '', { film: randomBytes(1500 * KB) })).rejects.toThrow('needs 1.5 MB')

    expect(await peer.admin.has([draft, removed])).toEqual([true, true])
  })

  it('takes pinned content again, although it is larger than the room', async () => {
    const film = randomBytes(1000 * KB)
    const { '': cid } = await peer.add('bob', 'name=film', { film })
    await peer.untilPinned(cid)

    expect((await peer.add('bob', 'name=copy', { film }))['']).toBe(cid)
    await remove(cid)
  })

  it('shows the removed content as reclaimable, without the blocks that a pin shares', async () => {
    const du = (): Promise<string> => peer.must(['du', 'peer'])
    await expect.poll(du, { timeout: 15_000 }).toMatch(/80\d\S* kB\s+60\d\S* kB\s+(59\d|600)\S* kB/u)

    expect((await peer.admin.id()).storage?.reclaimableBytes).toBeCloseTo(600 * KB, -4)
  })

  it('keeps the parts of an upload until its root comes', async () => {
    const { cid, blocks } = await folderToCar({ film: randomBytes(1100 * KB) })
    for (const block of blocks) await peer.addCar('bob', '', blocksToCar([], [block]))

    expect((await peer.addCar('bob', '', blocksToCar([cid], []))).status).toBe(200)
    await remove(cid)
  })
})
