import { NoSpaceError, type OwnCollections, type Pin, silentLogger } from '@pinset/interface'
import { toPlacement } from '@pinset/model'
import { describe, expect, it, vi } from 'vitest'

import { KUBO_POLICY } from '../../ipfs-connector/src/kubo/kubo-connector.ts'
import { cidOf, memberOf, pinOf } from '../../members/test/support/samples.ts'
import type { Row } from '../src/machine/copy-row.ts'
import {
  responseFor,
  becomes,
  consensus,
  eventually,
  ipfs,
  pinSome,
  startTracker,
  stopTracker,
  tracker,
  useTracker,
  watchWrites,
} from './tracker-fixture.ts'

useTracker()

describe('PinTracker', () => {
  describe('follows the pinset', () => {
    it('pins added pins and unpins removed pins', async () => {
      await startTracker()
      const pin = pinOf('a')
      await consensus.put(pin)
      await becomes(pin, 'pinned')
      await consensus.logUnpin(pin.cid)
      await becomes(pin, 'unpinned')
      expect(ipfs.pinned.size).toBe(0)
    })

    it('shows an error for a pin that the node refuses to remove, until it is removed', async () => {
      await startTracker()
      const [denied, other] = [pinOf('denied'), pinOf('other')]
      for (const pin of [denied, other]) await consensus.put(pin)
      for (const pin of [denied, other]) await becomes(pin, 'pinned')
      ipfs.denied.add(denied.cid.toString())
      for (const { cid } of [denied, other]) await consensus.logUnpin(cid)
      await becomes(other, 'unpinned')
      await becomes(denied, 'unpin_error')
      ipfs.denied.clear()
      await becomes(denied, 'unpinned')
      expect(ipfs.pinned.size).toBe(0)
    })

    it('stops fetching when the pin is removed, and leaves no pin on the node', async () => {
      ipfs.immediate = false
      await startTracker()
      const pin = pinOf('a')
      await consensus.put(pin)
      await eventually(() => expect(ipfs.fetching.size).toBe(1))
      await consensus.logUnpin(pin.cid)
      await eventually(() => expect(ipfs.calls.at(-1)).toBe(`unpin ${pin.cid.toString()}`))
      await becomes(pin, 'unpinned')
      expect(ipfs.pinned.size).toBe(0)
    })

    it('pins a CID that is added again while it is being unpinned', async () => {
      ipfs.immediate = false
      await startTracker()
      const pin = pinOf('a')
      await consensus.put(pin)
      await eventually(() => expect(ipfs.fetching.size).toBe(1))
      await consensus.logUnpin(pin.cid)
      await consensus.put(pin)
      ipfs.immediate = true
      for (const fetch of ipfs.fetching.values()) fetch.finish()
      await becomes(pin, 'pinned')
      expect(ipfs.pinned.size).toBe(1)
    })

    it('fetches a direct pin again when it becomes recursive', async () => {
      await startTracker()
      const direct = pinOf('a', { mode: 'direct' })
      await consensus.put(direct)
      await becomes(direct, 'pinned')
      await consensus.put(pinOf('a', { mode: 'recursive' }))
      await eventually(() => expect(ipfs.pinned.get(direct.cid.toString())?.mode).toBe('recursive'))
    })

    it('tries again while a pin should fit, because other downloads may have taken its space', async () => {
      ipfs.immediate = false
      await startTracker()
      // The node has room for 1 TB.
      const pin = pinOf('a', { bytes: 500e9 })
      const key = pin.cid.toString()
      await consensus.put(pin)

      for (const attempt of [1, 2, 3]) {
        await eventually(() => expect(ipfs.calls.filter((call) => call === `pin ${key}`)).toHaveLength(attempt))
        ipfs.immediate = attempt === 3
        ipfs.fetching.get(key)?.fail(new NoSpaceError('the disk is full'))
      }

      await becomes(pin, 'pinned')
    })

    it.each([0, 1_000])('soon waits for more room if a pin of %i bytes keeps filling the disk', async (bytes) => {
      using writes = watchWrites()
      ipfs.immediate = false
      await startTracker()
      const pin = pinOf('a', { bytes })
      const key = pin.cid.toString()
      await consensus.put(pin)

      // The node has room for 1 TB.
      const isWaiting = (row?: Row): boolean => row?.stage.state === 'blocked' && row.stage.neededBytes > 1e12
      await eventually(() => {
        ipfs.fetching.get(key)?.fail(new NoSpaceError('the disk is full'))
        expect(writes.rows().some(isWaiting)).toBe(true)
      })

      expect(ipfs.calls.filter((call) => call === `pin ${key}`).length).toBeLessThan(10)
    })

    it('searches again at once when a pin gets an origin', async () => {
      ipfs.immediate = false
      await startTracker()
      const pin = pinOf('a')
      await consensus.put(pin)
      await eventually(() => expect(ipfs.fetching.size).toBe(1))
      const origins = ['/ip4/10.0.0.1/tcp/4001']
      await consensus.put(pinOf('a', { origins }))
      await eventually(() => expect(ipfs.fetching.get(pin.cid.toString())?.options.origins).toEqual(origins))
    })

    it('does not fetch a pin that belongs to other peers', async () => {
      const before = pinOf('before the start')
      await consensus.put(before)
      await startTracker({ isAllocatedHere: ({ cid }) => cid.equals(cidOf('mine')) })
      const pin = pinOf('a')
      await consensus.put(pin)
      await becomes(pin, 'remote')
      await becomes(before, 'remote')
      await consensus.put(pinOf('mine'))
      await becomes(pinOf('mine'), 'pinned')
      expect(ipfs.pinned.size).toBe(1)
    })

    it('pins at once, but removes nothing before the peer has caught up', async () => {
      const { promise, resolve } = Promise.withResolvers<void>()
      consensus.caughtUp = promise
      const [old, removed, missing] = [pinOf('only in the newest pinset'), pinOf('removed'), pinOf('missing')]
      for (const { cid } of [old, removed]) ipfs.pinned.set(cid.toString(), { cid, mode: 'recursive' })
      await consensus.put(removed)
      await startTracker()
      await consensus.logUnpin(removed.cid)
      await consensus.put(missing)
      await eventually(() => expect(ipfs.pinned.size).toBe(3))
      // Each of these jobs gives a removal another turn.
      for (const name of ['one', 'two', 'three']) {
        await consensus.put({ ...missing, name })
        await becomes(missing, 'pinned')
      }
      expect(ipfs.calls.filter((call) => call.startsWith('unpin'))).toEqual([])

      await consensus.put(old)
      resolve()
      await eventually(() => expect(ipfs.pinned.size).toBe(2))
      expect(ipfs.pinned.has(removed.cid.toString())).toBe(false)
    })
  })

  describe('finds missed changes', () => {
    it('finds differences that arose while the peer was stopped', async () => {
      const missing = pinOf('missing')
      const surplus = pinOf('surplus')
      await consensus.put(missing)
      ipfs.pinned.set(surplus.cid.toString(), { cid: surplus.cid, mode: 'recursive' })
      await startTracker()
      await eventually(() => expect([...ipfs.pinned.keys()]).toEqual([missing.cid.toString()]))
    })

    it("does not remove a user's own pins from the IPFS node", async () => {
      const { cid } = pinOf('of the user')
      ipfs.foreign.set(cid.toString(), 'recursive')
      const surplus = pinOf('surplus').cid
      ipfs.pinned.set(surplus.toString(), { cid: surplus, mode: 'recursive' })
      await startTracker()
      await eventually(() => expect(ipfs.pinned.size).toBe(0))
      expect(ipfs.calls).toEqual([`unpin ${surplus.toString()}`])
    })

    it('removes and hands over what a snapshot has removed and moved', async () => {
      ipfs.policy = KUBO_POLICY
      await startTracker({ isAllocatedHere: ({ placement }) => placement.kind === 'everywhere' })
      // Without a size, a row would wait for its report, and that step reads the pinset too.
      const [removed, moved] = ['removed', 'moved'].map((name) => ({ ...pinOf(name), bytes: 1 })) as [Pin, Pin]
      for (const pin of [removed, moved]) await consensus.put(pin)
      for (const pin of [removed, moved]) await becomes(pin, 'pinned')
      await consensus.asSnapshot(async () => {
        await consensus.logUnpin(removed.cid)
        await consensus.put({ ...moved, placement: toPlacement({ allocations: [memberOf('other').peerId] }) })
      })
      await becomes(removed, 'unpinned')
      await eventually(() => expect(ipfs.calls).toContain(`unpin ${removed.cid.toString()}`))
      await eventually(async () =>
        expect(await responseFor(moved)).toMatchObject({ status: 'unpin_queued', copy: { state: 'complete' } }),
      )
    })

    it('is not current until it has found the copies that a snapshot has moved', async () => {
      await startTracker({ isAllocatedHere: ({ placement }) => placement.kind === 'everywhere' })
      const [moved, added] = [pinOf('moved', { bytes: 1 }), pinOf('added', { bytes: 1 })]
      await consensus.put(moved)
      await becomes(moved, 'pinned')
      const listing = Promise.withResolvers<void>()
      ipfs.mayList = listing.promise

      await consensus.asSnapshot(() =>
        consensus.putAll([{ ...moved, placement: toPlacement({ allocations: [memberOf('other').peerId] }) }, added]),
      )
      await becomes(added, 'pinned')
      const wasCurrent = tracker.isCurrent
      listing.resolve()

      expect(wasCurrent).toBe(false)
      await eventually(() => expect(tracker.isCurrent).toBe(true))
      expect((await tracker.counts(1)).byStatus).toEqual({ pinned: 1, unpin_queued: 1 })
    })

    it('does not take an old copy for lacking because the node is silent after a snapshot', async () => {
      const messages: string[] = []
      await startTracker({}, { ...silentLogger, debug: (message) => void messages.push(message) })
      const pin = pinOf('old', { bytes: 1 })
      await consensus.put(pin)
      await becomes(pin, 'pinned')
      ipfs.broken = new Error('the node is off')
      await becomes(pin, 'pin_error')

      await consensus.asSnapshot(async () => {})
      await eventually(async () => {
        expect(await tracker.unfinished(new Set(['pin_queued']), null, 1)).toEqual([])
        expect(messages.join()).toContain('missed changes')
      })

      ipfs.broken = undefined
      await eventually(() => expect(tracker.isBehind).toBe(false))
      await becomes(pin, 'pinned')
    })

    it('says that it keeps the copy of an unfinished pin, also while its node does not work', async () => {
      await startTracker()
      const [kept, lacking] = [pinOf('kept', { bytes: 1 }), pinOf('lacking')]
      await consensus.put(kept)
      await becomes(kept, 'pinned')
      ipfs.broken = new Error('the node is off')
      await becomes(kept, 'pin_error')

      await consensus.putAll([{ ...kept, name: 'second request' }, lacking])
      expect(await responseFor(kept)).toHaveProperty('keepsCopy', true)
      expect(await responseFor(lacking)).not.toHaveProperty('keepsCopy')
    })

    it('stops fetching what a snapshot has removed', async () => {
      ipfs.immediate = false
      await startTracker()
      const pin = pinOf('removed')
      await consensus.put(pin)
      await becomes(pin, 'pinning')

      await consensus.asSnapshot(() => consensus.logUnpin(pin.cid))
      await becomes(pin, 'unpinned')
    })

    it('lets the IPFS node collect garbage only after a preparation that has succeeded', async () => {
      const notice = Promise.withResolvers<void>()
      const collections = ipfs.ownCollections as OwnCollections
      vi.spyOn(collections, 'next').mockReturnValueOnce(notice.promise).mockResolvedValueOnce()
      const run = vi.spyOn(collections, 'run')
      await startTracker()
      const prepare = vi.spyOn(tracker, 'reconciled').mockRejectedValueOnce(new Error('the disk is busy'))
      notice.resolve()
      await eventually(() => expect(run).toHaveBeenCalledOnce())
      expect(prepare).toHaveBeenCalledTimes(2)
    })

    it('pins the stored content of a snapshot that arrives just before a garbage collection', async () => {
      await startTracker()
      await eventually(() => expect(tracker.isBehind).toBe(false))
      const pin = pinOf('from the snapshot')
      ipfs.local.add(pin.cid.toString())
      const find = consensus.find.bind(consensus)
      vi.spyOn(consensus, 'find').mockImplementation(async (cids, options) => {
        if (options?.consistency !== 'linearizable') return await find(cids, options)
        await consensus.asSnapshot(() => consensus.put(pin))
        return await find(cids, options)
      })
      expect(await tracker.guardCollection(async () => ipfs.pinned.size, new AbortController().signal)).toBe(1)
    })

    it('does not pin a copy again that a hand-over removes just before a garbage collection', async () => {
      await startTracker({ retryDelayMs: 600_000, isAllocatedHere: ({ placement }) => placement.kind === 'everywhere' })
      const pin = pinOf('moved', { bytes: 1 })
      ipfs.local.add(pin.cid.toString())
      await consensus.put(pin)
      await becomes(pin, 'pinned')
      await consensus.put({ ...pin, placement: toPlacement({ allocations: [memberOf('other').peerId] }) })
      await eventually(async () => expect(await responseFor(pin)).toMatchObject({ attemptCount: 1 }))
      // The hand-over deletes the row only after the pin.
      ipfs.pinned.clear()
      expect(await tracker.guardCollection(async () => ipfs.pinned.size, new AbortController().signal)).toBe(0)
    })

    it('removes an adopted pin with its CID, but adopts only what the pinset has', async () => {
      await startTracker()
      const pins = [pinOf('listed'), pinOf('not in the pinset')] as const
      for (const { cid } of pins) ipfs.foreign.set(cid.toString(), 'recursive')
      await consensus.put(pins[0])
      expect(await tracker.adopt([pins[0].cid, pins[1].cid], 0, new AbortController().signal)).toEqual([pins[0].cid])
      await consensus.logUnpin(pins[0].cid)
      await becomes(pins[0], 'unpinned')
      expect([...ipfs.pinned.keys(), ...ipfs.foreign.keys()]).toEqual([pins[1].cid.toString()])
    })

    it('logs that a pin of somebody else keeps the content', async () => {
      const warnings: string[] = []
      await startTracker({}, { ...silentLogger, warn: (message) => void warnings.push(message) })
      const { cid } = pinOf('a')
      ipfs.foreign.set(cid.toString(), 'recursive')
      await consensus.put(pinOf('a'))
      await consensus.logUnpin(cid)
      await becomes({ cid }, 'unpinned')
      expect(warnings.join()).toContain(`ipfs pin rm ${cid.toString()}`)
    })

    it('pins what a snapshot has added', async () => {
      await startTracker()
      const pin = pinOf('from the snapshot')
      await consensus.asSnapshot(() => consensus.put(pin))
      await becomes(pin, 'pinned')
      expect(ipfs.pinned.has(pin.cid.toString())).toBe(true)
    })

    it('pins a CID again that is missing on a Kubo', async () => {
      ipfs.policy = { ...KUBO_POLICY, reconcileIntervalMs: 5 }
      await startTracker()
      const pin = pinOf('a')
      await consensus.put(pin)
      await becomes(pin, 'pinned')
      ipfs.pinned.clear()
      await eventually(() => expect(ipfs.pinned.size).toBe(1))
    })

    it('does not ask the IPFS node about pins that the tracker already works on', async () => {
      ipfs.policy = { ...KUBO_POLICY, reconcileIntervalMs: 5 }
      const asking = vi.spyOn(ipfs, 'copies')
      const [here, missing] = [pinOf('here'), pinOf('missing')]
      ipfs.immediate = false
      ipfs.local.add(here.cid.toString())
      await startTracker()
      // The comparison after a start asks about all pins.
      await tracker.reconciled(new AbortController().signal)
      for (const pin of [here, missing]) await consensus.put(pin)
      await becomes(here, 'pinned')
      asking.mockClear()
      await eventually(() => expect(asking.mock.calls.length).toBeGreaterThan(3))
      expect(new Set(asking.mock.calls.flatMap(([pins]) => pins.map(({ cid }) => String(cid))))).toEqual(
        new Set([here.cid.toString()]),
      )
    })

    it('checks a pin again when it is recovered, even if it seemed complete', async () => {
      await startTracker()
      const pin = pinOf('a')
      await consensus.put(pin)
      await becomes(pin, 'pinned')
      ipfs.pinned.clear()
      await tracker.recover(pin.cid)
      await becomes(pin, 'pinned')
      expect(ipfs.pinned.size).toBe(1)
    })
  })

  it('stop() while the pinset is being read is not reported as a failure', async () => {
    ipfs.immediate = false
    await startTracker()
    await pinSome(10, 'queued')
    await eventually(async () => expect((await tracker.counts(10)).byStatus).toMatchObject({ pinning: 2 }))
    await stopTracker()

    const errors: string[] = []
    const reading = vi.spyOn(consensus, 'find').mockImplementation(async (_, { signal } = {}) => {
      signal?.throwIfAborted()
      const { promise, reject } = Promise.withResolvers<never>()
      signal?.addEventListener('abort', () => reject(signal.reason as Error))
      return await promise
    })
    await startTracker({}, { ...silentLogger, error: (message) => void errors.push(message) })
    await eventually(() => expect(reading.mock.calls.length).toBeGreaterThan(2))
    await stopTracker()
    expect(errors).toEqual([])
  })

  it('stop() ends a fetch that would never end', async () => {
    ipfs.immediate = false
    await startTracker()
    await consensus.put(pinOf('a'))
    await eventually(() => expect(ipfs.fetching.size).toBe(1))
    await tracker.stop()
    expect(ipfs.fetching.size).toBe(0)
  })
})
