/**
 * How every `IpfsConnector` must handle pins. Other parts of a peer need nothing else.
 *
 * The nodes may have other pins, and several tests may use them.
 */
import type { IpfsConnector, IpfsPin, PinMode } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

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

const UNPINNED = { kind: 'unpinned' }
const own = (mode: PinMode): unknown => ({ kind: 'pinned', mode, isOwn: true })
const foreign = (mode: PinMode): unknown => ({ kind: 'pinned', mode, isOwn: false })

export function describePins(name: string, open: () => Promise<PinsFixture>): void {
  describe(`${name}: pins`, () => {
    let fixture: PinsFixture
    let ipfs: IpfsConnector
    beforeAll(async () => {
      fixture = await open()
      ipfs = fixture.connector
    })
    afterAll(() => fixture.close())

    const find = async (cid: CID): Promise<IpfsPin | undefined> => {
      let found: IpfsPin | undefined
      for await (const pin of ipfs.pins()) if (pin.cid.equals(cid)) found = pin
      return found
    }

    it('pins and unpins, even if this was already done', async () => {
      const cid = await fixture.store('once and again')
      for (const _ of [1, 2]) {
        await ipfs.pin(cid, { mode: 'recursive', name: 'holiday' })
        expect(await ipfs.statuses([cid])).toEqual([own('recursive')])
        expect(await find(cid)).toMatchObject({ mode: 'recursive', isOwn: true })
      }
      for (const _ of [1, 2]) {
        await ipfs.unpin(cid)
        expect(await ipfs.statuses([cid])).toEqual([UNPINNED])
        expect(await find(cid)).toBeUndefined()
      }
    })

    it('returns the states of many CIDs in their order', async () => {
      const cids = await Promise.all(['a', 'b', 'c', 'd', 'e', 'f'].map((text) => fixture.store(`many ${text}`)))
      const [a, b, , d, , f] = cids as [CID, CID, CID, CID, CID, CID]
      await ipfs.pin(b, { mode: 'recursive' })
      await ipfs.pin(d, { mode: 'direct' })
      await ipfs.pin(f, { mode: 'recursive' })

      expect(await ipfs.statuses(cids)).toEqual([
        UNPINNED,
        own('recursive'),
        UNPINNED,
        own('direct'),
        UNPINNED,
        own('recursive'),
      ])
      expect(await ipfs.statuses([f, a, f])).toEqual([own('recursive'), UNPINNED, own('recursive')])
      expect(await ipfs.statuses([])).toEqual([])
      await ipfs.unpin(d)
      expect(await ipfs.statuses([d])).toEqual([UNPINNED])
    })

    it('makes a direct pin recursive, but does not make a recursive pin direct', async () => {
      const cid = await fixture.store('modes')
      await ipfs.pin(cid, { mode: 'direct' })
      expect(await ipfs.statuses([cid])).toEqual([own('direct')])
      await ipfs.pin(cid, { mode: 'recursive' })
      expect(await ipfs.statuses([cid])).toEqual([own('recursive')])
      await ipfs.pin(cid, { mode: 'direct' })
      expect(await ipfs.statuses([cid])).toEqual([own('recursive')])
      await ipfs.unpin(cid)
      expect(await ipfs.statuses([cid])).toEqual([UNPINNED])
    })

    it("does not change a user's pin, even if the pinset has the same CID for a while", async () => {
      for (const [userMode, mode, after] of [
        ['recursive', 'recursive', 'recursive'],
        ['recursive', 'direct', 'recursive'],
        ['direct', 'direct', 'direct'],
        ['direct', 'recursive', 'recursive'],
      ] as const) {
        const cid = await fixture.store(`of the user: ${userMode} ${mode}`)
        await fixture.pinAsUser(cid, userMode)
        expect(await ipfs.statuses([cid])).toEqual([foreign(userMode)])
        await ipfs.pin(cid, { mode })
        await ipfs.unpin(cid)
        expect(await ipfs.statuses([cid])).toEqual([foreign(after)])
        expect(await find(cid)).toMatchObject({ mode: after, isOwn: false })
      }
    })

    it('does not remove a pin that a user has made again', async () => {
      const cid = await fixture.store('adopted')
      await ipfs.pin(cid, { mode: 'recursive' })
      await fixture.pinAsUser(cid, 'recursive')
      await ipfs.unpin(cid)
      expect(await ipfs.statuses([cid])).toEqual([foreign('recursive')])
    })

    it('pin() ends with its signal, and then pins nothing', async () => {
      const { missing } = fixture
      const reason = new Error('no longer wanted')
      const abort = new AbortController()
      const pinning = ipfs.pin(missing, { mode: 'recursive', signal: abort.signal })
      setImmediate(() => abort.abort(reason))
      await expect(pinning).rejects.toBe(reason)
      await expect(ipfs.pin(missing, { mode: 'recursive', signal: abort.signal })).rejects.toBe(reason)
      expect(await ipfs.statuses([missing])).toEqual([UNPINNED])
    })
  })
}
