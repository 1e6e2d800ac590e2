/** Which blocks a node keeps, and which pins. */
import type { IpfsConnector, WantedPin } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { randomBytes } from 'node:crypto'
import { describe, expect, it } from 'vitest'

import { carOf, collect, file, streamOf } from '../samples.ts'
import { blockOf, leaf, parent, pinOf, readable, store, storeAndPin } from './blocks.ts'
import { type NodeKind, type NodeUnderTest, useNodes } from './node.ts'

export function describeKeeping(kind: NodeKind): void {
  describe('keeping', () => {
    let node: NodeUnderTest
    let ipfs: IpfsConnector
    useNodes(kind, 1, (started) => ({ connector: ipfs } = node = started))

    const statesOf = async (...pins: readonly WantedPin[]): Promise<string[]> =>
      (await ipfs.copies(pins)).map(({ state }) => state)
    /** Does what a peer does after each start of its node. */
    const reconcile = async (): Promise<void> => await ipfs.reconciled((await ipfs.storeHealth()).instance)

    it('garbage collection keeps shared blocks until the last pin is removed', async () => {
      const [shared, onlyOld, onlyNew] = [leaf(), leaf(), leaf()]
      const folder = parent(shared)
      const [old, next] = [parent(folder, onlyOld), parent(folder, onlyNew)]
      await storeAndPin(ipfs, old, folder, shared, onlyOld)
      await storeAndPin(ipfs, next, onlyNew)

      await ipfs.unpin(old.cid)
      await ipfs.collectGarbage()
      expect(await readable(ipfs, next, folder, shared, onlyNew)).toEqual([true, true, true, true])
      expect(await readable(ipfs, old, onlyOld)).toEqual([false, false])
      await ipfs.unpin(next.cid)
      await ipfs.collectGarbage()
      expect(await readable(ipfs, next, folder, shared, onlyNew)).toEqual([false, false, false, false])
    })

    it('garbage collection keeps pins below a removed pin, and only the first block of a direct pin', async () => {
      const [kept, dropped] = [leaf(), leaf()]
      const [whole, direct] = [parent(kept), parent(dropped)]
      const { cid } = await storeAndPin(ipfs, parent(whole, direct), whole, direct, kept, dropped)
      await ipfs.pin(whole.cid, { mode: 'recursive' })
      await ipfs.pin(direct.cid, { mode: 'direct' })
      await ipfs.unpin(cid)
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
      await ipfs.pin(asRaw.cid, { mode: 'recursive' })
      await ipfs.unpin(top.cid)
      await ipfs.collectGarbage()
      expect(await readable(ipfs, asRaw, child)).toEqual([true, false])
    })

    it('gives its pins the name of the cluster, and does not change pins of another cluster', async () => {
      const block = leaf()
      const { cid } = block
      await store(ipfs, block)
      await ipfs.pin(cid, { mode: 'recursive', name: 'ü'.repeat(127) })
      expect(await ipfs.namedPins([cid])).toEqual([{ mode: 'recursive', name: `pinset-01234567/${'ü'.repeat(119)}` }])

      const neighbour = await node.connect({ clusterId: () => 'fedcba98' })
      await neighbour.pin(cid, { mode: 'recursive' })
      await neighbour.unpin(cid)
      expect(await ipfs.statuses([cid])).toEqual([{ kind: 'pinned', mode: 'recursive', isOwn: true }])
    })

    it('reports in batches only what it has done, pins nothing incomplete, and leaves the pins of users', async () => {
      const [own, foreign, present] = [leaf(), leaf(), leaf()]
      const incomplete = parent(present, leaf())
      await store(ipfs, own, foreign, present, incomplete)
      await node.pinAsUser(foreign.cid, 'recursive')
      const [copy, none] = await ipfs.pinPresent([pinOf(own), pinOf(incomplete)])
      expect(none).toBeUndefined()
      expect(await statesOf(pinOf(own), pinOf(incomplete))).toEqual([copy ? 'complete' : 'missing', 'missing'])

      await ipfs.pin(own.cid, { mode: 'recursive' })
      const isDone = await ipfs.unpinMany([own.cid, foreign.cid, incomplete.cid])
      await ipfs.collectGarbage()
      expect(await readable(ipfs, own, foreign)).toEqual([!isDone, true])
    })

    it('keeps an identity CID with 128 bytes of data, as a root and as a link', async () => {
      const bytes = new Uint8Array(randomBytes(128))
      const inline = { cid: CID.createV1(0x55, identity.digest(bytes)), bytes }
      await ipfs.pin(inline.cid, { mode: 'recursive' })
      expect(await statesOf(pinOf(inline), await storeAndPin(ipfs, parent(inline)))).toEqual(['complete', 'complete'])
      expect(await readable(ipfs, inline)).toEqual([true])
    })

    it('refuses an identity CID with 129 bytes of data, as a root and as a link', async () => {
      const inline = { cid: CID.createV1(0x55, identity.digest(randomBytes(129))) }
      const top = parent(inline)
      for (const root of [top, inline]) {
        const car = file('a.car', carOf([root], [top]))
        await expect(collect(ipfs.add(streamOf([car]), { format: 'car' }))).rejects.toThrow(/129 bytes.*128/u)
        await expect(ipfs.pin(root.cid, { mode: 'recursive' })).rejects.toThrow(/129 bytes.*128/u)
      }
      expect(await statesOf(pinOf(top), pinOf(inline))).toEqual(['missing', 'missing'])
    })

    it('has the same pins and blocks after a restart', async () => {
      const [child, direct] = [leaf(), leaf()]
      const pin = await storeAndPin(ipfs, parent(child), child, direct)
      await ipfs.pin(direct.cid, { mode: 'direct' })
      const before = new Set(await collect(ipfs.pins()))
      await node.restart()
      expect(new Set(await collect(ipfs.pins()))).toEqual(before)
      await reconcile()
      await ipfs.collectGarbage()
      expect(await statesOf(pin, pinOf(direct, 'direct'))).toEqual(['complete', 'complete'])
      expect(await readable(ipfs, child, direct)).toEqual([true, true])
    })

    it('notices lost pins between two health checks, and restores those of stored content', async () => {
      const [child, removed, absent] = [leaf(), leaf(5), leaf()]
      const [pin, incomplete] = [await storeAndPin(ipfs, parent(child), child), parent(absent)]
      await storeAndPin(ipfs, removed, incomplete)
      await ipfs.unpin(removed.cid)
      const { instance } = await ipfs.storeHealth()
      expect((await ipfs.storeHealth()).instance).toBe(instance)
      await node.losePins()
      expect((await ipfs.storeHealth()).instance).not.toBe(instance)
      expect(await statesOf(pin)).toEqual(['missing'])

      // A search for the absent block would last longer than the test may take.
      const wanted = [pin, pinOf(absent), pinOf(incomplete)]
      await ipfs.restorePins(wanted.map((each, at) => ({ ...each, wasComplete: at < 2 })))
      expect(await statesOf(...wanted)).toEqual(['complete', 'missing', 'missing'])
      await reconcile()
      await ipfs.collectGarbage()
      expect(await readable(ipfs, child, removed)).toEqual([true, false])
    })

    it.runIf(kind.guardsLostPins)('deletes nothing before lost pins are back, also of a damaged copy', async () => {
      const [sound, rotten] = [leaf(), leaf()]
      const pin = await storeAndPin(ipfs, parent(sound, rotten), sound, rotten)
      const { instance } = await ipfs.storeHealth()
      node.damage(rotten.bytes)
      await node.losePins()
      await expect(ipfs.reconciled(instance)).rejects.toThrow(/has restarted/u)
      await expect(ipfs.collectGarbage()).rejects.toThrow(/has not compared its pins/u)

      await ipfs.restorePins([{ ...pin, wasComplete: true }])
      expect(await statesOf(pin)).toEqual(['damaged'])
      await reconcile()
      await ipfs.collectGarbage()
      expect(await readable(ipfs, sound)).toEqual([true])
    })
  })
}
