import { OverloadedError } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'

import { pinOf } from '../../members/test/support/samples.ts'
import {
  responseFor,
  becomes,
  consensus,
  directory,
  eventually,
  ipfs,
  pinSome,
  startTracker,
  stopTracker,
  tracker,
  useTracker,
} from './tracker-fixture.ts'

useTracker()

describe('PinTracker', () => {
  describe('content without data does not delay other pins', () => {
    it('pins a new CID at once although hundreds of others have no data', async () => {
      ipfs.immediate = false
      await startTracker({ firstSliceMs: 1000 })
      await pinSome(500, 'dead')
      await eventually(() => expect(ipfs.fetching.size).toBeGreaterThan(0))
      const living = pinOf('living')
      ipfs.local.add(living.cid.toString())
      await consensus.put(living)
      await becomes(living, 'pinned')
      expect(ipfs.pinned.size).toBe(1)
    })

    it('continues to fetch slow content while others begin', async () => {
      ipfs.immediate = false
      await startTracker({ concurrency: 1, firstSliceMs: 1 })
      const slow = pinOf('slow')
      await consensus.put(slow)
      await eventually(() => expect(ipfs.fetching.size).toBe(1))
      ipfs.fetching.get(slow.cid.toString())?.options.onProgress?.({ blocks: 1, bytes: 10 })
      const quick = pinOf('quick')
      await consensus.put(quick)
      await eventually(() => expect(ipfs.fetching.size).toBe(2))
      expect(await tracker.counts(2)).toEqual({ byStatus: { pinning: 2 }, arrivingBytes: 10 })
      for (const fetch of ipfs.fetching.values()) fetch.finish()
      await becomes(slow, 'pinned')
      await becomes(quick, 'pinned')
      expect(ipfs.calls).toHaveLength(2)
    })

    it('ends the long turn of a pin whose data has stopped, if another pin waits', async () => {
      ipfs.immediate = false
      const fetch = ipfs.fetch.bind(ipfs)
      vi.spyOn(ipfs, 'fetch').mockImplementation(async (pins, options) => {
        options?.onProgress?.({ blocks: 1, bytes: 10 })
        return await fetch(pins, options)
      })
      await startTracker({ concurrency: 1, firstSliceMs: 10 })

      await pinSome(3, 'damaged')

      await eventually(() => expect(ipfs.calls.length).toBeGreaterThan(5))
    })

    it('frees the slot of a long search whose data has come late and has stopped, if another pin waits', async () => {
      ipfs.immediate = false
      ipfs.isAlone = true
      const fetch = vi.spyOn(ipfs, 'fetch')
      await startTracker({ concurrency: 1, firstSliceMs: 10, retryDelayMs: 1 })
      await eventually(() => expect(tracker.isBehind).toBe(false))
      await consensus.put(pinOf('damaged'))
      await eventually(() => expect(ipfs.fetching.size).toBe(1))
      const waiting = pinOf('waiting')
      await consensus.put(waiting)
      await becomes(waiting, 'pin_queued')

      fetch.mock.calls[0]?.[1]?.onProgress?.({ blocks: 1, bytes: 10 })

      await becomes(waiting, 'pinning')
    })

    it('fetches no more pins at the same time than configured', async () => {
      ipfs.immediate = false
      await startTracker({ concurrency: 3 })
      const pins = await pinSome(10, 'p')
      await eventually(() => expect(ipfs.fetching.size).toBe(3))
      while (ipfs.pinned.size < pins.length) {
        for (const fetch of ipfs.fetching.values()) fetch.finish()
        await new Promise(setImmediate)
      }
      expect(ipfs.mostFetching).toBe(3)
    })

    it('sends pins of stored content, and unpins, in a few batches', async () => {
      const [pinning, unpinning] = [vi.spyOn(ipfs, 'pinStored'), vi.spyOn(ipfs, 'unpin')]
      await startTracker()
      await tracker.reconciled(new AbortController().signal)
      await eventually(() => expect(tracker.isBehind).toBe(false))
      const pins = await pinSome(300, 'p')
      for (const { cid } of pins) ipfs.local.add(cid.toString())
      await eventually(() => expect(ipfs.pinned.size).toBe(300))
      await Promise.all(pins.map(({ cid }) => consensus.logUnpin(cid)))
      await eventually(() => expect(ipfs.pinned.size).toBe(0))
      expect(pinning.mock.calls.length + unpinning.mock.calls.length).toBeLessThan(6)
    })

    it('finds the changes that did not fit into its memory', async () => {
      await startTracker()
      await eventually(() => expect(tracker.isBehind).toBe(false))
      const [first, last] = [pinOf('first'), pinOf('last')]
      await consensus.silently(() => consensus.put(first))
      const { revision } = consensus
      const changes = Array.from({ length: 16_385 }, (_, n) => {
        return { cid: CID.createV1(n, first.cid.multihash), record: undefined, revision, owners: [], actor: '' }
      })
      consensus.emit('record:apply', { revision, changes })
      expect(tracker.isBehind).toBe(true)
      await consensus.put(last)
      for (const pin of [first, last]) await becomes(pin, 'pinned')
    })
  })

  describe('remembers', () => {
    it('continues with the same jobs after a restart, without comparing everything', async () => {
      ipfs.immediate = false
      await startTracker()
      await pinSome(100, 'queued')
      await eventually(async () => expect((await tracker.counts(100)).byStatus).toEqual({ pin_queued: 98, pinning: 2 }))
      await stopTracker()

      ipfs.immediate = true
      vi.spyOn(ipfs, 'copies').mockRejectedValue(new Error('no comparison'))
      await startTracker()
      await eventually(() => expect(ipfs.pinned.size).toBe(100))
    })

    it('continues after a moment in which the pinset was not readable', async () => {
      ipfs.immediate = false
      await startTracker()
      await pinSome(10, 'queued')
      await eventually(async () => expect((await tracker.counts(10)).byStatus).toMatchObject({ pinning: 2 }))
      await stopTracker()

      ipfs.immediate = true
      const reading = vi.spyOn(consensus, 'state').mockRejectedValue(new OverloadedError('too many views are open'))
      await startTracker()
      await eventually(() => expect(reading.mock.calls.length).toBeGreaterThan(1))
      reading.mockRestore()
      await eventually(() => expect(ipfs.pinned.size).toBe(10))
    })

    it('shows a pin as queued, not as pinned, if it was applied right before a crash', async () => {
      await startTracker()
      const pin = pinOf('a')
      await consensus.put(pin)
      await becomes(pin, 'pinned')
      await stopTracker()
      const late = pinOf('late')
      await consensus.put(late)
      ipfs.immediate = false
      await startTracker()
      expect(await responseFor(late)).toMatchObject({ status: 'pin_queued' })
      expect(await responseFor(pin)).toMatchObject({ status: 'pinned' })
      await eventually(() => expect(ipfs.fetching.has(late.cid.toString())).toBe(true))
      ipfs.fetching.get(late.cid.toString())?.finish()
      await becomes(late, 'pinned')
    })

    it('starts again with an empty table if its file is damaged', async () => {
      await startTracker()
      await consensus.put(pinOf('a'))
      await becomes(pinOf('a'), 'pinned')
      await stopTracker()
      await writeFile(join(directory, 'copies.sqlite'), 'no database'.repeat(1_000))
      ipfs.pinned.clear()
      await startTracker()
      await eventually(() => expect(ipfs.pinned.size).toBe(1))
    })
  })
})
