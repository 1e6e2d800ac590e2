import { type PinStatus, silentLogger } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { describe, expect, it, vi } from 'vitest'

import { cidOf, pinOf } from '../../members/test/support/samples.ts'
import {
  responseFor,
  becomes,
  consensus,
  eventually,
  ipfs,
  limitPages,
  pinSome,
  startTracker,
  tracker,
  useTracker,
} from './tracker-fixture.ts'

useTracker()

describe('PinTracker: reports', () => {
  it('does not report a pin as complete before it has read its table, nor after it has stopped', async () => {
    ipfs.immediate = false
    const pin = pinOf('a')
    await consensus.put(pin)
    const check = async (): Promise<void> => {
      await expect(responseFor(pin)).rejects.toThrow('starting or stopping')
      await expect(tracker.unfinished(new Set(['pin_queued']), null, 1)).rejects.toThrow('starting or stopping')
      await expect(tracker.counts(1)).rejects.toThrow('starting or stopping')
    }

    await check()
    await startTracker()
    await becomes(pin, 'pinning')
    await tracker.stop()
    await check()
  })

  it('does not report a pin as complete while it does not know the newest change of the pin', async () => {
    await startTracker()
    const pin = pinOf('a')
    await consensus.put(pin)
    await becomes(pin, 'pinned')
    await consensus.silently(() => consensus.put(pinOf('a', { name: 'changed' })))
    expect(await responseFor(pin)).toMatchObject({ status: 'pin_queued' })
  })

  it('check() says pinned only after an old copy was read again, and does not wait for a long check', async () => {
    await startTracker()
    const pin = pinOf('a')
    await consensus.put(pin)
    await becomes(pin, 'pinned')
    const copy = { state: 'complete', bytes: 1, checkedMs: Date.now() - 601_000 } as const
    vi.spyOn(ipfs, 'copies').mockResolvedValue([copy])
    const reading = Promise.withResolvers<void>()
    const verify = vi.spyOn(ipfs, 'verify').mockImplementation(async () => {
      await reading.promise
      return { blocks: 1, repaired: 0, lost: [], copy: { ...copy, checkedMs: Date.now() } }
    })
    const [record] = (await consensus.find([pin.cid])).records
    const request = { cid: pin.cid, releaseId: 1, maxAgeMs: 600_000, bases: [] }
    const check = () => tracker.check([{ cid: pin.cid, record }], [request], new AbortController().signal)
    expect(await check()).toMatchObject([{ status: 'pinning' }])
    reading.resolve()
    expect(await check()).toMatchObject([{ status: 'pinned' }])
    expect(verify).toHaveBeenCalledOnce()
  })

  it('reads a copy again for a release if its last check is in doubt', async () => {
    const pin = pinOf('a')
    await startTracker()
    await consensus.put(pin)
    await becomes(pin, 'pinned')
    const copy = { state: 'complete', bytes: 1, checkedMs: Date.now(), needsRecheck: true } as const
    vi.spyOn(ipfs, 'copies').mockResolvedValue([copy])
    const verify = vi.spyOn(ipfs, 'verify')

    const [record] = (await consensus.find([pin.cid])).records
    const request = { cid: pin.cid, releaseId: 1, maxAgeMs: 600_000, bases: [] }
    await tracker.check([{ cid: pin.cid, record }], [request], new AbortController().signal)
    expect(verify).toHaveBeenCalledOnce()
  })

  it('does not take the result of a check for a pin whose mode has changed meanwhile', async () => {
    await startTracker()
    await consensus.put(pinOf('a'))
    await becomes(pinOf('a'), 'pinned')
    const verify = ipfs.verify.bind(ipfs)
    ipfs.verify = async (pin) => {
      const result = await verify(pin)
      await consensus.put({ ...pinOf('a', { mode: 'direct' }), owner: 'alice' })
      await consensus.logUnpin(pin.cid, { owner: '' })
      await becomes(pin, 'pinned')
      return result
    }
    await tracker.verify([], new AbortController().signal)
    expect(await responseFor(pinOf('a'))).toMatchObject({ status: 'pinned' })
    expect(await tracker.complete([cidOf('a')])).toEqual([])
  })

  it('says that no data arrives for a while, even if the other lines are empty', async () => {
    ipfs.immediate = false
    await startTracker({ silentMs: 50 })
    const pin = pinOf('a')
    await consensus.put(pin)
    await eventually(async () =>
      expect(await responseFor(pin)).toMatchObject({
        status: 'pinning',
        error: 'no data has come yet.',
        errorCode: 'ERR_NOT_ARRIVED',
      }),
    )
  })

  describe('reports failures', () => {
    it('reports in every status that its disk has failed, and does not disturb the rest of the peer', async () => {
      limitPages(30)
      ipfs.immediate = false
      const pins = Array.from({ length: 3_000 }, (_, n) => pinOf(`p ${n}`))
      await consensus.putAll(pins)
      await startTracker()
      await eventually(async () =>
        expect(await responseFor(pinOf('p 0'))).toMatchObject({
          status: 'pin_error',
          error: expect.stringContaining('free some disk space') as string,
        }),
      )
      expect(tracker.hasFailedWrite, 'so the peer starts a new tracker when there is room').toBe(true)
    })

    it('pins stored content before a garbage collection, also if its table cannot be written', async () => {
      limitPages(30)
      ipfs.immediate = false
      await startTracker()
      await tracker.reconciled(new AbortController().signal)
      await pinSome(3_000, 'filler')
      await eventually(() => expect(tracker.hasFailedWrite).toBe(true))
      const key = cidOf('a').toString()
      ipfs.local.add(key)
      await consensus.put(pinOf('a'))
      await tracker.reconciled(new AbortController().signal)
      expect(ipfs.pinned.has(key)).toBe(true)
    })

    it('shows why a pin has failed and how often, even during the next attempt', async () => {
      ipfs.immediate = false
      await startTracker()
      const pin = pinOf('a')
      const key = pin.cid.toString()
      await consensus.put(pin)
      for (const attempt of [1, 2, 3]) {
        await eventually(() => expect(ipfs.fetching.size).toBe(1))
        ipfs.fetching.get(key)?.fail(new Error(`nobody has it (${attempt})`))
        await eventually(() => expect(ipfs.calls).toHaveLength(attempt + 1))
        await eventually(() => expect(ipfs.fetching.size).toBe(1))
        ipfs.fetching.get(key)?.options.onProgress?.({ blocks: attempt, bytes: 1 })
        expect(await responseFor(pin)).toMatchObject({
          status: 'pin_error',
          error: `nobody has it (${attempt})`,
          attemptCount: attempt,
          progress: { blocks: attempt },
        })
      }
      ipfs.fetching.get(key)?.finish()
      await becomes(pin, 'pinned')
    })

    it('lets pins wait while the IPFS node does not answer, and reports this', async () => {
      await startTracker()
      const done = pinOf('done')
      await consensus.put(done)
      await becomes(done, 'pinned')
      ipfs.broken = new Error('connection refused')
      const pin = pinOf('a')
      await consensus.put(pin)
      for (const each of [pin, done]) {
        await eventually(async () =>
          expect(await responseFor(each)).toMatchObject({
            status: 'pin_error',
            error: 'the IPFS node does not answer: connection refused',
            attemptCount: 0,
          }),
        )
      }
      ipfs.broken = undefined
      await becomes(pin, 'pinned')
    })

    it('names at most 10 failed pins per hour in the log', async () => {
      const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now())
      const warnings: string[] = []
      const logger = { ...silentLogger, warn: (text: string) => void warnings.push(text) }
      await startTracker({ retryDelayMs: 3_600_000, maxRetryDelayMs: 3_600_000 }, logger)
      for (let n = 0; n < 100; n++) ipfs.failing.add(cidOf(`dead ${n}`).toString())
      await pinSome(100, 'dead')
      await eventually(async () => expect((await tracker.counts(100)).byStatus).toEqual({ pin_error: 100 }))
      expect(warnings).toHaveLength(10)
      expect(warnings[0]).toContain('`pinset status --filter error`')

      clock.mockReturnValue(Date.now() + 3_600_000)
      ipfs.failing.add(cidOf('later 0').toString())
      await pinSome(1, 'later')
      await eventually(() => expect(warnings[10]).toContain(cidOf('later 0').toString()))
      clock.mockRestore()
    })

    it('tries a recovered pin again at once', async () => {
      ipfs.immediate = false
      await startTracker({ retryDelayMs: 3_600_000, maxRetryDelayMs: 3_600_000 })
      const pin = pinOf('a')
      await consensus.put(pin)
      await eventually(() => expect(ipfs.fetching.size).toBe(1))
      ipfs.fetching.get(pin.cid.toString())?.fail(new Error('nobody has it'))
      await becomes(pin, 'pin_error')
      ipfs.immediate = true
      await tracker.recover(pin.cid)
      await becomes(pin, 'pinned')
    })

    it('tries a failed pin again soon after the clock of the machine was set back', async () => {
      const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 365 * 24 * 3_600_000)
      const failing = vi.spyOn(ipfs, 'fetch').mockRejectedValue(new Error('no data'))
      await startTracker()
      const pin = pinOf('a')
      await consensus.put(pin)
      await becomes(pin, 'pin_error')
      clock.mockRestore()
      failing.mockRestore()
      await eventually(() => expect(ipfs.pinned.size).toBe(1))
    })

    it('lists and counts unfinished pins', async () => {
      ipfs.immediate = false
      await startTracker({ concurrency: 1 })
      const pins = await pinSome(3, 'p')
      await eventually(async () =>
        expect(await tracker.counts(3)).toEqual({ byStatus: { pin_queued: 2, pinning: 1 }, arrivingBytes: 0 }),
      )
      const sorted = pins.map(({ cid }) => cid).toSorted((a, b) => Buffer.compare(a.bytes, b.bytes))
      const all = new Set<PinStatus>(['pin_queued', 'pinning'])
      expect((await tracker.unfinished(all, null, 10)).map(String)).toEqual(sorted.map(String))
      expect((await tracker.unfinished(all, sorted[0] ?? null, 1)).map(String)).toEqual([String(sorted[1])])
      expect(await tracker.unfinished(new Set(['pinning']), null, 10)).toHaveLength(1)
      expect(await tracker.unfinished(new Set(['unpin_error']), null, 10)).toEqual([])
      expect(await responseFor({ cid: cidOf('never heard of') })).toMatchObject({ status: 'unpinned' })
    })

    it('lists each unfinished pin once, page by page', async () => {
      ipfs.immediate = false
      await startTracker({ firstSliceMs: 3_600_000 })
      const pins = await pinSome(600, 'dead')
      await eventually(async () =>
        expect((await tracker.counts(600)).byStatus).toEqual({ pin_queued: 598, pinning: 2 }),
      )
      for (const [statuses, count] of [
        [['pin_queued', 'pinning'], 600],
        [['pin_queued'], 598],
      ] as const) {
        const listed: CID[] = []
        for (let page: readonly CID[] = []; listed.length === 0 || page.length === 25; listed.push(...page)) {
          page = await tracker.unfinished(new Set(statuses), listed.at(-1) ?? null, 25)
        }
        const sorted = pins.map(({ cid }) => cid).toSorted((a, b) => Buffer.compare(a.bytes, b.bytes))
        const isListed = new Set(listed.map(String))
        expect(listed).toHaveLength(count)
        expect(listed.map(String)).toEqual(sorted.map(String).filter((cid) => isListed.has(cid)))
      }
    })
  })
})
