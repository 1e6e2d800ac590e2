/**
 * How every `IpfsConnector` must handle pins. Other parts of a peer need nothing else.
 *
 * The nodes may have other pins, and several tests may use them.
 */
import type { IpfsConnector, PinMode } from '@pinset/interface'
import { pinStored, unpinAll } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { collect } from '../samples.ts'
import { fetchPin, pinOf } from './blocks.ts'

export interface PinsFixture {
  readonly connector: IpfsConnector
  /** Stores content on the node without a pin. */
  store(text: string): Promise<CID>
  /** A CID whose content no node has. */
  readonly missing: CID
  /** Pins a CID as another user of the node. */
  pinAsUser(cid: CID, mode: PinMode): Promise<void>
  close(): Promise<void>
}

const own = (mode: PinMode): unknown => ({ mode, isOwn: true, isAdoptable: false })
const foreign = (mode: PinMode): unknown => ({ mode, isOwn: false, isAdoptable: true })

export function describePins(name: string, open: () => Promise<PinsFixture>, { isShared } = { isShared: true }): void {
  describe(`${name}: pins`, () => {
    let fixture: PinsFixture
    let ipfs: IpfsConnector
    beforeAll(async () => {
      fixture = await open()
      ipfs = fixture.connector
    })
    afterAll(() => fixture.close())

    const isListed = async (cid: CID): Promise<boolean> =>
      (await collect(ipfs.ownPins())).flat().some((each) => each.equals(cid))

    it('pins and unpins, even if this was already done', async () => {
      const cid = await fixture.store('once and again')
      for (const _ of [1, 2]) {
        await fetchPin(ipfs, cid, { mode: 'recursive', name: 'holiday' })
        expect(await ipfs.findPins([cid])).toEqual([own('recursive')])
        expect(await isListed(cid)).toBe(true)
      }
      for (const _ of [1, 2]) {
        await unpinAll(ipfs, [cid])
        expect(await ipfs.findPins([cid])).toEqual([undefined])
        expect(await isListed(cid)).toBe(false)
      }
    })

    it('returns the states of many CIDs in their order', async () => {
      const cids = await Promise.all(['a', 'b', 'c', 'd', 'e', 'f'].map((text) => fixture.store(`many ${text}`)))
      const [a, b, , d, , f] = cids as [CID, CID, CID, CID, CID, CID]
      await fetchPin(ipfs, b)
      await fetchPin(ipfs, d, { mode: 'direct' })
      await fetchPin(ipfs, f)

      expect(await ipfs.findPins(cids)).toEqual([
        undefined,
        own('recursive'),
        undefined,
        own('direct'),
        undefined,
        own('recursive'),
      ])
      expect(await ipfs.findPins([f, a, f])).toEqual([own('recursive'), undefined, own('recursive')])
      expect(await ipfs.findPins([])).toEqual([])
      await unpinAll(ipfs, [d])
      expect(await ipfs.findPins([d])).toEqual([undefined])
    })

    it('pins stored content in a batch, fetches nothing, and unpins in a batch', async () => {
      const [whole, direct] = [await fixture.store('stored 1'), await fixture.store('stored 2')]
      const pins = [pinOf({ cid: whole }), pinOf({ cid: fixture.missing }), pinOf({ cid: direct }, 'direct')]
      const cids = pins.map(({ cid }) => cid)
      expect((await pinStored(ipfs, pins)).map((copy) => copy !== undefined)).toEqual([true, false, true])
      const complete = { state: 'complete' }
      expect(await ipfs.copies(pins)).toMatchObject([complete, { state: 'missing' }, complete])
      expect(await unpinAll(ipfs, cids)).toEqual(['unpinned', 'unpinned', 'unpinned'])
      expect(await ipfs.findPins(cids)).toEqual([undefined, undefined, undefined])
    })

    it('makes a direct pin recursive, but does not make a recursive pin direct', async () => {
      const cid = await fixture.store('modes')
      await fetchPin(ipfs, cid, { mode: 'direct' })
      expect(await ipfs.findPins([cid])).toEqual([own('direct')])
      await fetchPin(ipfs, cid)
      expect(await ipfs.findPins([cid])).toEqual([own('recursive')])
      await fetchPin(ipfs, cid, { mode: 'direct' })
      expect(await ipfs.findPins([cid])).toEqual([own('recursive')])
      await unpinAll(ipfs, [cid])
      expect(await ipfs.findPins([cid])).toEqual([undefined])
    })

    it.runIf(isShared)("does not change a user's pin, even if the pinset has the same CID for a while", async () => {
      for (const [userMode, mode] of [
        ['recursive', 'recursive'],
        ['recursive', 'direct'],
        ['direct', 'direct'],
        ['direct', 'recursive'],
      ] as const) {
        const cid = await fixture.store(`of the user: ${userMode} ${mode}`)
        await fixture.pinAsUser(cid, userMode)
        expect(await ipfs.findPins([cid])).toEqual([foreign(userMode)])
        await fetchPin(ipfs, cid, { mode, mayWeaken: true })
        expect(await unpinAll(ipfs, [cid])).toEqual(['kept'])
        expect(await ipfs.findPins([cid])).toEqual([foreign(userMode)])
        expect(await isListed(cid)).toBe(false)
      }
    })

    it.runIf(isShared)('does not remove a pin that a user has made again', async () => {
      const cid = await fixture.store('adopted')
      await fetchPin(ipfs, cid)
      await fixture.pinAsUser(cid, 'recursive')
      await unpinAll(ipfs, [cid])
      expect(await ipfs.findPins([cid])).toEqual([foreign('recursive')])
    })

    it('fetch() ends with its signal, and then pins nothing', async () => {
      const { missing } = fixture
      const reason = new Error('no longer wanted')
      const abort = new AbortController()
      const pinning = fetchPin(ipfs, missing, { mode: 'recursive', signal: abort.signal })
      setImmediate(() => abort.abort(reason))
      await expect(pinning).rejects.toBe(reason)
      await expect(fetchPin(ipfs, missing, { mode: 'recursive', signal: abort.signal })).rejects.toBe(reason)
      expect(await ipfs.findPins([missing])).toEqual([undefined])
    })
  })
}
