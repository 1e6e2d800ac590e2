/** Which blocks a node keeps, and which pins. */
import type { IpfsConnector, WantedPin, WantedRoots } from '@pinset/interface'
import { pinStored, unpinAll } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { randomBytes } from 'node:crypto'
import { describe, expect, it } from 'vitest'

import { carOf, collect, file, streamOf } from '../samples.ts'
import { blockOf, fetchPin, leaf, parent, pinOf, readable, store, storeAndPin } from './blocks.ts'
import { type NodeKind, type NodeUnderTest, useNodes } from './node.ts'

export function describeKeeping(kind: NodeKind): void {
  describe('keeping', () => {
    let node: NodeUnderTest
    let ipfs: IpfsConnector
    useNodes(kind, 1, (started) => {
      node = started
      ipfs = started.connector
    })

    const statesOf = async (...pins: readonly WantedPin[]): Promise<string[]> =>
      (await ipfs.copies(pins)).map(({ state }) => state)
    const ownPins = async (): Promise<string[]> => (await collect(ipfs.ownPins())).flat().map(String)
    /** Does what a peer does after each start of its node. */
    const reconcile = async (): Promise<void> => await ipfs.reconciled((await ipfs.state()).store.instance)

    it('garbage collection keeps shared blocks until the last pin is removed', async () => {
      const [shared, onlyOld, onlyNew] = [leaf(), leaf(), leaf()]
      const folder = parent(shared)
      const [old, next] = [parent(folder, onlyOld), parent(folder, onlyNew)]
      await storeAndPin(ipfs, old, folder, shared, onlyOld)
      await storeAndPin(ipfs, next, onlyNew)

      await unpinAll(ipfs, [old.cid])
      await ipfs.collectGarbage()
      expect(await readable(ipfs, next, folder, shared, onlyNew)).toEqual([true, true, true, true])
      expect(await readable(ipfs, old, onlyOld)).toEqual([false, false])
      await unpinAll(ipfs, [next.cid])
      await ipfs.collectGarbage()
      expect(await readable(ipfs, next, folder, shared, onlyNew)).toEqual([false, false, false, false])
    })

    it('garbage collection keeps the stored blocks of wanted roots, and leaves no pin', async () => {
      const [sound, dropped] = [leaf(), leaf()]
      const folder = parent(leaf(), sound)
      const [incomplete, direct] = [parent(folder), parent(dropped)]
      const garbage = parent(incomplete, direct)
      await store(ipfs, garbage, incomplete, folder, sound, direct, dropped)
      const pins = [pinOf(incomplete), pinOf(direct, 'direct'), pinOf(leaf())]
      const wanted: WantedRoots = {
        find: async (cids) => cids.map((cid) => pins.find((pin) => pin.cid.equals(cid))?.mode),
        list: () => streamOf([pins]),
      }
      const partBytes = incomplete.bytes.length + folder.bytes.length + sound.bytes.length
      expect(await ipfs.storedBytes(pins)).toEqual([partBytes, direct.bytes.length, 0])

      await ipfs.collectGarbage({ wanted })
      expect(await readable(ipfs, incomplete, folder, sound, direct)).toEqual([true, true, true, true])
      expect(await readable(ipfs, garbage, dropped)).toEqual([false, false])
      await ipfs.collectGarbage()
      expect(await readable(ipfs, incomplete, folder, sound, direct)).toEqual([false, false, false, false])
    })

    it('garbage collection deletes nothing if the wanted roots are unknown', async () => {
      const block = leaf()
      await store(ipfs, block)
      const fail = (): never => {
        throw new Error('the pinset cannot be read')
      }
      await expect(ipfs.collectGarbage({ wanted: { find: fail, list: fail } })).rejects.toThrow(/cannot be read/u)
      expect(await readable(ipfs, block)).toEqual([true])
    })

    it('garbage collection keeps pins below a removed pin, and only the first block of a direct pin', async () => {
      const [kept, dropped] = [leaf(), leaf()]
      const [whole, direct] = [parent(kept), parent(dropped)]
      const { cid } = await storeAndPin(ipfs, parent(whole, direct), whole, direct, kept, dropped)
      await fetchPin(ipfs, whole.cid)
      await fetchPin(ipfs, direct.cid, { mode: 'direct' })
      await unpinAll(ipfs, [cid])
      await ipfs.collectGarbage()
      expect(await readable(ipfs, whole, kept, direct, dropped)).toEqual([true, true, true, false])
      expect(await statesOf(pinOf(direct, 'direct'), pinOf(direct), pinOf(kept))).toEqual([
        'complete',
        'missing',
        'missing',
      ])
    })

    it('garbage collection keeps the bytes that a pin needs with another codec', async () => {
      const child = leaf()
      const top = parent(child)
      const asRaw = blockOf(0x55, top.bytes)
      await storeAndPin(ipfs, top, child)
      await fetchPin(ipfs, asRaw.cid)
      await unpinAll(ipfs, [top.cid])
      await ipfs.collectGarbage()
      expect(await readable(ipfs, asRaw, child)).toEqual([true, false])
    })

    it('neither lists nor removes the pins of another cluster', async () => {
      const block = leaf()
      const { cid } = await storeAndPin(ipfs, block)
      const neighbour = await node.connect({ clusterId: () => 'fedcba98' })
      expect((await collect(neighbour.ownPins())).flat()).toEqual([])
      expect(await neighbour.findPins([cid])).not.toMatchObject([{ isOwn: true }])
      await unpinAll(neighbour, [cid])
      await neighbour.collectGarbage()
      expect(await ipfs.findPins([cid])).toMatchObject([{ mode: 'recursive', isOwn: true }])
      expect(await readable(ipfs, block)).toEqual([true])

      // A shared node may still serve the other cluster. A built-in node has left it.
      await pinStored(neighbour, [pinOf(block)])
      expect(await unpinAll(neighbour, [cid])).toEqual(['unpinned'])
      expect(await statesOf(pinOf(block))).toEqual([kind.isShared ? 'complete' : 'missing'])
    })

    it('pins nothing incomplete, and large content only if it is asked to be thorough or knows it', async () => {
      const [small, present] = [leaf(), leaf()]
      const leaves = Array.from({ length: 100 }, () => leaf())
      const [incomplete, large] = [parent(present, leaf()), parent(...leaves)]
      await store(ipfs, small, present, incomplete, large, ...leaves)
      const pins = [small, incomplete, large].map((block) => pinOf(block))
      const copies = await pinStored(ipfs, pins)
      expect(copies.slice(0, 2)).toMatchObject([{ bytes: 100 }, undefined])
      expect(await statesOf(...pins)).toEqual(['complete', 'missing', copies[2] ? 'complete' : 'missing'])
      await pinStored(ipfs, pins, { isThorough: true })
      expect(await statesOf(...pins)).toEqual(['complete', 'missing', 'complete'])
    })

    it('ends an abandoned lease by itself, after the pins are reconciled', async () => {
      const [block, hasty] = [leaf(), await node.connect({ abandonedMs: 1 })]
      const car = file('a.car', carOf([block], [block]))
      await collect(hasty.add(streamOf([car]), { format: 'car', onLease: (lease) => lease.abandon() }))
      await hasty.reconciled((await hasty.state()).store.instance)
      await expect
        .poll(async () => (await ipfs.collectGarbage(), await readable(ipfs, block)), { timeout: 20_000 })
        .toEqual([false])
    })

    it('keeps an identity CID with 128 bytes of data, as a root and as a link', async () => {
      const bytes = new Uint8Array(randomBytes(128))
      const inline = { cid: CID.createV1(0x55, identity.digest(bytes)), bytes }
      await fetchPin(ipfs, inline.cid)
      expect(await statesOf(pinOf(inline), await storeAndPin(ipfs, parent(inline)))).toEqual(['complete', 'complete'])
      expect(await readable(ipfs, inline)).toEqual([true])
    })

    it('refuses an identity CID with 129 bytes of data, as a root and as a link', async () => {
      const inline = { cid: CID.createV1(0x55, identity.digest(randomBytes(129))) }
      const top = parent(inline)
      for (const root of [top, inline]) {
        const car = file('a.car', carOf([root], [top]))
        await expect(collect(ipfs.add(streamOf([car]), { format: 'car' }))).rejects.toThrow(/129 bytes.*128/u)
        await expect(fetchPin(ipfs, root.cid)).rejects.toThrow(/129 bytes.*128/u)
      }
      expect(await statesOf(pinOf(top), pinOf(inline))).toEqual(['missing', 'missing'])
    })

    it('has the same pins and blocks after a restart', async () => {
      const [child, direct] = [leaf(), leaf()]
      const pin = await storeAndPin(ipfs, parent(child), child, direct)
      await fetchPin(ipfs, direct.cid, { mode: 'direct' })
      const before = new Set(await ownPins())
      await node.restart()
      expect(new Set(await ownPins())).toEqual(before)
      await reconcile()
      await ipfs.collectGarbage()
      expect(await statesOf(pin, pinOf(direct, 'direct'))).toEqual(['complete', 'complete'])
      expect(await readable(ipfs, child, direct)).toEqual([true, true])
    })

    it('notices lost pins between two health checks, and restores those of stored content', async () => {
      const [child, removed, absent] = [leaf(), leaf(5), leaf()]
      const [pin, incomplete] = [await storeAndPin(ipfs, parent(child), child), parent(absent)]
      await storeAndPin(ipfs, removed, incomplete)
      await unpinAll(ipfs, [removed.cid])
      const { instance } = (await ipfs.state()).store
      expect((await ipfs.state()).store.instance).toBe(instance)
      await node.losePins()
      expect((await ipfs.state()).store.instance).not.toBe(instance)
      expect(await statesOf(pin)).toEqual(['missing'])

      // A search for the absent block would last longer than the test may take.
      const wanted = [pin, pinOf(absent), pinOf(incomplete)]
      await pinStored(
        ipfs,
        wanted.map((each, at) => ({ ...each, keepsIncomplete: at < 2 })),
      )
      expect(await statesOf(...wanted)).toEqual(['complete', 'missing', 'missing'])
      await reconcile()
      await ipfs.collectGarbage()
      expect(await readable(ipfs, child, removed)).toEqual([true, false])
    })

    it.runIf(kind.guardsLostPins)('shows after a start whether it has lost pins', async () => {
      const countChanges = async () => (await ipfs.state()).store.pinChanges
      const before = await countChanges()
      const pin = await storeAndPin(ipfs, leaf())
      await unpinAll(ipfs, [pin.cid])
      const after = await countChanges()
      expect(after?.now).toBe((before?.now ?? 0) + 2)

      await node.restart()
      expect(await countChanges()).toEqual({ ...after, atStart: after?.now })
      await node.losePins()
      expect((await countChanges())?.indexId).not.toBe(after?.indexId)
    })

    it.runIf(kind.guardsLostPins)('deletes nothing before lost pins are back, also of a damaged copy', async () => {
      const [sound, rotten] = [leaf(), leaf()]
      const pin = await storeAndPin(ipfs, parent(sound, rotten), sound, rotten)
      const { instance } = (await ipfs.state()).store
      node.damage(rotten.bytes)
      await node.losePins()
      await expect(ipfs.reconciled(instance)).rejects.toThrow(/has restarted/u)
      await expect(ipfs.collectGarbage()).rejects.toThrow(/has not compared its pins/u)

      await pinStored(ipfs, [{ ...pin, keepsIncomplete: true }])
      expect(await statesOf(pin)).toEqual(['damaged'])
      await reconcile()
      await ipfs.collectGarbage()
      expect(await readable(ipfs, sound)).toEqual([true])
    })
  })
}
