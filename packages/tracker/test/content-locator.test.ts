import { IpfsError, type Pin } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { raceSignal } from 'race-signal'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

import { STAT } from '../../members/src/calls/methods.ts'
import { memberOf, pinOf } from '../../members/test/support/samples.ts'
import { stepOf } from '../src/machine/copy-row.ts'
import { CopyStore } from '../src/store/copy-store.ts'
import { CopyTable } from '../src/store/copy-table.ts'
import { OVER_QUOTA } from '../src/workers/quota-guard.ts'
import {
  becomes,
  consensus,
  eventually,
  ipfs,
  pinSome,
  responseFor,
  rpc,
  stallQueues,
  startTracker,
  stopTracker,
  tracker,
  useTracker,
  watchWrites,
} from './tracker-fixture.ts'

useTracker()

const BOB = memberOf('bob')
/** No search gives its slot away, and no pause ends by itself. */
const STUCK = { firstSliceMs: 3_600_000, retryDelayMs: 1, maxRetryDelayMs: 3_600_000 }

const BYTES = { small: 1_000, photo: 1 << 20, large: 1e9 }

const askedCids = (request: unknown): readonly CID[] => (request as { cids: readonly CID[] }).cids

/** @param measure - gives the exact size of the pins. */
function respond(size: keyof typeof BYTES, measure?: () => Promise<number>): void {
  rpc.respond(BOB.peerId, STAT, async ({ cids, needs }) => {
    const stored = {
      has: 'all',
      estimatedBytes: BYTES[size],
      bytes: needs === 'size' ? await measure?.() : undefined,
    } as const
    const dags = cids.map((cid) => (ipfs.available.has(cid.toString()) ? stored : ({ has: 'nothing' } as const)))
    return { node: { id: 'node of bob', usedBytes: ipfs.available.size }, dags }
  })
}

async function fillWithDeadPins(): Promise<void> {
  await pinSome(2_000, 'dead')
  await eventually(() => expect(ipfs.fetching.size).toBe(2))
}

async function waits(pin: Pin): Promise<void> {
  await consensus.put(pin)
  await eventually(() => expect(rpc.requests.flatMap(askedCids).map(String)).toContain(pin.cid.toString()))
}

describe('PinTracker: what somebody has comes first', () => {
  beforeEach(() => {
    ipfs.immediate = false
    consensus.members.push(BOB)
  })

  it.each(['small', 'large'] as const)(
    'fetches a %s pin that a member has, while all searches are stuck',
    async (size) => {
      respond(size)
      await startTracker(STUCK)
      await fillWithDeadPins()
      const pin = pinOf('a')
      ipfs.available.add(pin.cid.toString())
      const fetch = vi.spyOn(ipfs, 'fetch')
      await consensus.put(pin)
      await becomes(pin, 'pinned')
      expect(fetch.mock.calls).toMatchObject([[[{ cid: pin.cid }], { holderNodes: ['node of bob'] }]])
    },
  )

  it('fetches a pin whose origin returns, while all searches are stuck', async () => {
    respond('large')
    await startTracker(STUCK)
    await fillWithDeadPins()
    const pin = pinOf('a', { origins: ['/ip4/10.0.0.1/tcp/4001'] })
    await waits(pin)
    ipfs.available.add(pin.cid.toString())
    await becomes(pin, 'pinned')
  })

  it('ends a search that brings nothing when a source appears', async () => {
    respond('large')
    await startTracker(STUCK)
    const pin = pinOf('a')
    await consensus.put(pin)
    await becomes(pin, 'pinning')
    ipfs.available.add(pin.cid.toString())
    await becomes(pin, 'pinned')
  })

  it('pins an absent pin whose content comes to its own node, while all searches are stuck', async () => {
    respond('large')
    await startTracker(STUCK)
    await consensus.putAll([pinOf('dead 1'), pinOf('dead 2')])
    await eventually(() => expect(ipfs.fetching.size).toBe(2))
    const pin = pinOf('a')
    await waits(pin)
    await eventually(() => expect(rpc.requests.slice(-5).flatMap(askedCids)).toEqual([]))

    ipfs.local.add(pin.cid.toString())
    await becomes(pin, 'pinned')
  })

  it('asks a member that returns at once, however long the pause has become', async () => {
    await startTracker(STUCK)
    await fillWithDeadPins()
    const pin = pinOf('a')
    // Each reading of the clock makes the pin look a day older.
    let nowMs = Date.now()
    using _ = vi.spyOn(Date, 'now').mockImplementation(() => {
      nowMs += 86_400_000
      return nowMs
    })
    await waits(pin)
    await eventually(async () =>
      expect((await tracker.counts(2_001)).byStatus).toEqual({ pinning: 2, pin_queued: 1_999 }),
    )
    ipfs.available.add(pin.cid.toString())
    respond('large')
    await becomes(pin, 'pinned')
  })

  it('does not end all pauses again and again for a member that fails only real requests', async () => {
    rpc.respond(BOB.peerId, STAT, ({ cids }) => {
      if (cids.length > 0) throw new Error('too slow')
      return { node: { id: 'bob', usedBytes: 0 }, dags: [] }
    })
    using skip = vi.spyOn(CopyStore.prototype, 'skip')
    await startTracker(STUCK)
    await consensus.put(pinOf('a'))
    await eventually(() => expect(rpc.calls.length).toBeGreaterThan(8))
    expect(skip).toHaveBeenCalledTimes(1)
  })

  it('asks about absent pins again only when a member has more blocks, and writes no row for them', async () => {
    respond('small')
    await startTracker(STUCK)
    await fillWithDeadPins()
    const countAsked = (): number => rpc.requests.flatMap(askedCids).length
    /** Waits until the tracker has sent only probes for a while. */
    const untilQuiet = (): Promise<void> =>
      eventually(() => expect(rpc.requests.slice(-20).flatMap(askedCids)).toEqual([]))
    await eventually(() => expect(new Set(rpc.requests.flatMap(askedCids).map(String)).size).toBe(2_000))
    await untilQuiet()
    const [asked, calls] = [countAsked(), rpc.calls.length]
    await eventually(() => expect(rpc.calls.length).toBeGreaterThan(calls + 50))
    expect(countAsked()).toBe(asked)

    using write = vi.spyOn(CopyTable.prototype, 'write')
    // The pause after the last sweep has passed.
    const now = performance.now.bind(performance)
    using _ = vi.spyOn(performance, 'now').mockImplementation(() => now() + 600_000)
    const found = pinOf('dead 1000')
    ipfs.available.add(found.cid.toString())
    await becomes(found, 'pinned')
    expect(new Set(write.mock.calls.flatMap(([rows]) => [...(rows?.keys() ?? [])])).size).toBe(1)
  })

  it.each([
    ['the node knows no outsider', true, 'public'],
    ['the pins are private', false, 'private'],
  ] as const)('makes no first search if %s', async (_, isAlone, visibility) => {
    respond('small')
    ipfs.isAlone = isAlone
    using written = watchWrites()
    await startTracker(STUCK)
    await eventually(() => expect(tracker.isBehind).toBe(false))

    await consensus.put(pinOf('a', { visibility }))
    await eventually(() => expect(ipfs.fetching.size).toBe(1))
    expect(new Set(written.rows().map((row) => row && stepOf(row)))).toEqual(new Set(['search']))
  })

  describe('a list of absent pins', () => {
    async function importList(): Promise<void> {
      await startTracker(STUCK)
      await eventually(() => expect(tracker.isBehind).toBe(false))
      using _ = stallQueues()
      await pinSome(100, 'dead')
    }

    it('fails without attempts if nobody else can be asked, and still gets content that comes later', async () => {
      respond('small')
      ipfs.isAlone = true
      using fetch = vi.spyOn(ipfs, 'fetch')
      await importList()

      await eventually(async () => expect((await tracker.counts(100)).byStatus).toEqual({ pin_error: 100 }))
      expect(fetch.mock.calls.length).toBeLessThan(50)
      const pin = pinOf('dead 50')
      expect(await responseFor(pin)).toMatchObject({ errorCode: 'ERR_NOT_ARRIVED' })

      // The last sweep has ended, and the pause after it has passed.
      await eventually(() => expect(rpc.requests.slice(-20).flatMap(askedCids)).toEqual([]))
      const now = performance.now.bind(performance)
      using _ = vi.spyOn(performance, 'now').mockImplementation(() => now() + 600_000)
      ipfs.available.add(pin.cid.toString())
      await becomes(pin, 'pinned')
    })

    it('gets one search at a time if it is long, until an outsider can be asked', async () => {
      respond('small')
      ipfs.isAlone = true
      await startTracker(STUCK)
      await eventually(() => expect(tracker.isBehind).toBe(false))
      {
        using _ = stallQueues()
        await pinSome(1_100, 'dead')
      }
      await eventually(async () => expect((await tracker.counts(1_100)).byStatus).toEqual({ pin_error: 1_100 }))

      await stopTracker()
      ipfs.mostFetching = 0
      await startTracker(STUCK)
      await eventually(() => expect(ipfs.mostFetching).toBe(1))

      ipfs.isAlone = false
      await eventually(() => expect(ipfs.fetching.size).toBe(2))
    })

    it.each([
      ['an outsider may have them', false],
      ['a member does not respond', true],
    ])('waits for its searches if %s', async (_, isAlone) => {
      if (!isAlone) respond('small')
      ipfs.isAlone = isAlone
      await importList()

      await eventually(() => expect(ipfs.fetching.size).toBe(2))
      expect((await tracker.counts(100)).byStatus).toEqual({ pinning: 2, pin_queued: 98 })
    })
  })

  it('fetches small pins with a few calls', async () => {
    respond('small')
    await startTracker()
    const apply = vi.spyOn(ipfs, 'apply')
    {
      using _ = stallQueues()
      for (const { cid } of await pinSome(1_000, 'small')) ipfs.available.add(cid.toString())
    }

    await eventually(() => expect(ipfs.pinned.size).toBe(1_000))
    expect(apply.mock.calls.filter(([{ fetches }]) => fetches !== undefined)).toHaveLength(2)
    // The second batch needs no question if the first one has found its source in time.
    expect(rpc.calls.length).toBeLessThanOrEqual(2)
  })

  it('fetches the pins of an owner with a quota together, as far as their measured sizes fit', async () => {
    respond('small', async () => 2_000)
    await consensus.logQuota('alice', { maxBytes: 40_000 })
    await startTracker(STUCK)
    const pins = Array.from({ length: 25 }, (_, n) => ({ ...pinOf(`photo ${n}`), owner: 'alice' }))
    for (const { cid } of pins) {
      ipfs.available.add(cid.toString())
      ipfs.bytes.set(cid.toString(), 2_000)
    }

    using fetch = vi.spyOn(ipfs, 'fetch')
    {
      using _ = stallQueues()
      await consensus.putAll(pins)
    }

    await eventually(async () => {
      const responses = await Promise.all(pins.map(responseFor))
      expect(responses.filter(({ status }) => status === 'pinned')).toHaveLength(20)
      expect(responses.filter(({ error }) => error === OVER_QUOTA)).toHaveLength(5)
    })
    expect(fetch.mock.calls[0]?.[0]).toHaveLength(20)
  })

  it('fetches no batch whose quota has shrunk while it waited', async () => {
    await consensus.logQuota('alice', { maxBytes: 40_000 })
    const pin = { ...pinOf('photo'), owner: 'alice' }
    ipfs.available.add(pin.cid.toString())
    ipfs.bytes.set(pin.cid.toString(), 2_000)
    respond('small', async () => {
      await consensus.logQuota('alice', { maxBytes: 1_500 })
      return 2_000
    })

    await startTracker(STUCK)
    await consensus.put(pin)
    await eventually(async () => expect(await responseFor(pin)).toMatchObject({ error: OVER_QUOTA }))
    expect(ipfs.pinned.size).toBe(0)
  })

  it('frees the quota of a batch that brings nothing', async () => {
    const [lost, next] = [pinOf('lost'), pinOf('next')]
    rpc.respondStat(BOB.peerId, () => ({ has: 'all', estimatedBytes: 1, bytes: 2_000 }))
    await consensus.logQuota('alice', { maxBytes: 2_000 })
    await startTracker(STUCK)

    ipfs.failing.add(lost.cid.toString())
    await consensus.put({ ...lost, owner: 'alice' })
    await eventually(() => expect(ipfs.fetching.size).toBe(1))

    ipfs.available.add(next.cid.toString())
    await consensus.put({ ...next, owner: 'alice' })
    await becomes(next, 'pinned')
  })

  it.each([
    [3_000, 1],
    [2_000, 2],
  ])('counts only the complete pins of an aborted batch: %i more bytes', async (bytes, pinned) => {
    const [done, stuck, removed, next] = [pinOf('done'), pinOf('stuck'), pinOf('removed'), pinOf('next')]
    rpc.respondStat(BOB.peerId, () => ({ has: 'all', estimatedBytes: 1, bytes: 1_000 }))
    await consensus.logQuota('alice', { maxBytes: 3_000 })
    await startTracker(STUCK)
    await eventually(() => expect(tracker.isBehind).toBe(false))

    ipfs.available.add(done.cid.toString())
    {
      using _ = stallQueues()
      await consensus.putAll([done, stuck, removed].map((pin) => ({ ...pin, owner: 'alice' })))
    }
    await eventually(() => expect([ipfs.pinned.size, ipfs.fetching.size]).toEqual([1, 2]))

    // The complete pin gets no size, so only its reservation counts.
    vi.spyOn(consensus, 'logUpdates').mockRejectedValue(new Error('no leader'))
    await consensus.logUnpins([stuck.cid, removed.cid])
    await becomes(removed, 'unpinned')
    ipfs.bytes.set(next.cid.toString(), bytes)
    rpc.respondStat(BOB.peerId, () => ({ has: 'all', estimatedBytes: 1, bytes }))
    ipfs.available.add(next.cid.toString())
    await consensus.put({ ...next, owner: 'alice' })

    await becomes(next, pinned === 2 ? 'pinned' : 'pin_error')
    expect(ipfs.pinned.size).toBe(pinned)
  })

  describe('a batch on a slow line', () => {
    const CHECK_MS = 2 * STUCK.firstSliceMs

    afterEach(() => void vi.useRealTimers())

    async function startBatch(estimatedBytes = BYTES.photo / 2): Promise<void> {
      rpc.respondStat(BOB.peerId, () => ({ has: 'root', estimatedBytes }))
      await startTracker(STUCK)
      await eventually(() => expect(tracker.isBehind).toBe(false))
      vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
      {
        using _ = stallQueues()
        await pinSome(16, 'photo')
      }

      await eventually(() => expect(ipfs.fetching.size).toBe(16))
    }

    /** Reports the total so far, and returns whether the call still runs after the next check. */
    function continuesAfter(mebibytes: number): boolean {
      const [call] = ipfs.fetching.values()
      call?.options.onProgress?.({ blocks: 1, bytes: mebibytes * 2 ** 20 })
      vi.advanceTimersByTime(CHECK_MS)
      return call?.options.signal?.aborted === false
    }

    it('continues while its data arrives, and ends when it stops', async () => {
      await startBatch()
      expect([3, 6, 6].map(continuesAfter)).toEqual([true, true, false])
    })

    it('continues with tiny pins while any data arrives', async () => {
      await startBatch(1024)
      expect([1, 2, 2].map((pins) => continuesAfter(pins / 1024))).toEqual([true, true, false])
    })

    it('ends when far more arrives than its pins have declared', async () => {
      await startBatch()
      expect(continuesAfter(20)).toBe(false)
    })

    it('sends the waiting pins of a dead source back to the members, instead of trying each batch', async () => {
      await startBatch()
      {
        using _ = stallQueues()
        await pinSome(100, 'later')
      }
      await eventually(() => expect(tracker.backlog).toBe(84))

      rpc.respond(BOB.peerId, STAT, () => Promise.reject(new Error('bob is off')))
      expect(continuesAfter(0)).toBe(false)
      await eventually(() => expect(tracker.backlog).toBe(0))
    })

    it('is split to fit the line, although no pin is complete yet', async () => {
      await startBatch()
      using fetch = vi.spyOn(ipfs, 'fetch')
      expect(continuesAfter(1.5)).toBe(false)
      await eventually(() => expect(fetch.mock.calls.map(([pins]) => pins.length)).toEqual([3, 3]))
    })
  })

  describe('many absent pins with one origin', () => {
    const origins = ['/ip4/10.0.0.1/tcp/4001']
    const pins = Array.from({ length: 150 }, (_, n) => pinOf(`dead ${n}`, { origins }))

    beforeEach(async () => {
      rpc.respondStat(BOB.peerId, () => ({ has: 'nothing' }))
      await startTracker({ ...STUCK, maxRetryDelayMs: 100 })
      await eventually(() => expect(tracker.isBehind).toBe(false))

      {
        using _ = stallQueues()
        await consensus.putAll(pins)
        vi.setSystemTime(Date.now() + 86_400_000)
      }

      await eventually(() => expect(new Set(rpc.requests.flatMap(askedCids).map(String)).size).toBe(pins.length))
      return () => vi.useRealTimers()
    })

    it('cost only small questions, which reach the older pins too', async () => {
      using ask = vi.spyOn(ipfs, 'askOrigins')
      const listAsked = (): string[][] => ask.mock.calls.map(([asked]) => asked.map(({ cid }) => cid.toString()))

      await eventually(() => expect(new Set(listAsked().flat()).size).toBe(pins.length))
      expect(Math.max(...listAsked().map(({ length }) => length))).toBe(20)
    })

    it('arrive after a few questions when the origin returns', async () => {
      using ask = vi.spyOn(ipfs, 'askOrigins')
      for (const { cid } of pins) ipfs.available.add(cid.toString())

      await eventually(() => expect(ipfs.pinned.size).toBe(pins.length))
      expect(ask.mock.calls.length).toBeLessThan(5)
    })

    it('arrive when a member gets them', async () => {
      using _ = vi.spyOn(ipfs, 'askOrigins').mockImplementation(async (asked) => asked.map(() => false))
      for (const { cid } of pins) ipfs.available.add(cid.toString())
      respond('small')

      await eventually(() => expect(ipfs.pinned.size).toBe(pins.length))
    })

    it.each([
      ['is off', 0],
      ['confirms one pin at a time', 1],
    ])('do not delay other origins if theirs %s', async (_, hits) => {
      const other = pinOf('other', { origins: ['/ip4/10.0.0.2/tcp/4001'] })
      using ask = vi.spyOn(ipfs, 'askOrigins')
      await waits(other)
      vi.setSystemTime(Date.now() + 86_400_000)
      await eventually(() => expect(ask.mock.lastCall?.[0]).toHaveLength(21))

      ask.mockClear().mockImplementation(async (asked) => {
        const confirmed = new Set(asked.filter(({ cid }) => !cid.equals(other.cid)).slice(0, hits))
        return asked.map((pin) => confirmed.has(pin))
      })
      await eventually(() => expect(ask.mock.calls.length).toBeGreaterThan(50))
      const later = ask.mock.calls.slice(1, 50).flatMap(([asked]) => asked)
      expect(later.some(({ cid }) => cid.equals(other.cid))).toBe(true)
    })
  })

  it('completes the other small pins of a batch if one does not arrive, and reports this one', async () => {
    rpc.respondStat(BOB.peerId, () => ({ has: 'root', estimatedBytes: 1 }))
    await startTracker({ firstSliceMs: 10, silentMs: 0 })
    const [lost, ...others] = (await pinSome(5, 'small')) as [Pin, ...Pin[]]
    for (const { cid } of others) ipfs.available.add(cid.toString())
    for (const pin of others) await becomes(pin, 'pinned')
    await eventually(async () => expect(await responseFor(lost)).toMatchObject({ errorCode: 'ERR_NOT_ARRIVED' }))
  })
})

describe('PinTracker: content that its node may store', () => {
  const pin = pinOf('stored')
  beforeEach(() => {
    ipfs.immediate = false
    consensus.members.push(BOB)
  })

  /** Afterwards, the tracker guesses that Bob has the next pins. */
  async function fetchFromBob(): Promise<Pin> {
    const fetched = pinOf('of bob')
    respond('small')
    ipfs.available.add(fetched.cid.toString())
    await startTracker(STUCK)
    await consensus.put(fetched)
    await becomes(fetched, 'pinned')
    return fetched
  }

  it.each(['is down', 'fails at its first call'])('counts as kept after a restart, if the node %s', async (fault) => {
    ipfs.local.add(pin.cid.toString())
    await startTracker()
    await consensus.put({ ...pin, bytes: 1 })
    await becomes(pin, 'pinned')
    await stopTracker()
    await consensus.put({ ...pin, name: 'another request' })

    if (fault === 'is down') ipfs.broken = new IpfsError('off')
    const real = ipfs.pinStored.bind(ipfs)
    vi.spyOn(ipfs, 'pinStored').mockImplementation((pins) => {
      ipfs.broken = new IpfsError('off')
      return real(pins)
    })
    await startTracker()

    await eventually(() => expect([tracker.isBehind, ipfs.broken?.message]).toEqual([false, 'off']))
    await becomes(pin, 'pin_error')
    expect(await responseFor(pin)).toMatchObject({ keepsCopy: true })
  })

  it('counts as kept while a guess runs', async () => {
    await fetchFromBob()
    const never = Promise.withResolvers<never>().promise
    const hanging = vi.spyOn(ipfs, 'apply').mockImplementation((_, options) => raceSignal(never, options?.signal))

    await consensus.silently(() => consensus.put(pin))
    await tracker.retry([pin.cid], false, AbortSignal.timeout(10_000))

    await eventually(() => expect(hanging).toHaveBeenCalledOnce())
    expect(await responseFor(pin)).toMatchObject({ status: 'pinning', keepsCopy: true })
  })

  it('counts as kept until its download shows progress', async () => {
    rpc.respondStat(BOB.peerId, () => ({ has: 'root', estimatedBytes: BYTES.large }))
    await startTracker(STUCK)
    await consensus.put(pin)
    await eventually(() => expect(ipfs.fetching.size).toBe(1))
    expect(await responseFor(pin)).toMatchObject({ keepsCopy: true })

    ipfs.fetching.get(pin.cid.toString())?.options.onProgress?.({ blocks: 2, bytes: 100 })

    expect(await responseFor(pin)).not.toHaveProperty('keepsCopy')
  })

  it.each(['small', 'large'] as const)('is pinned before a later unpin on a Kubo: %s', async (size) => {
    ipfs.policy = { ...ipfs.policy, collectsByItself: true }
    const old = await fetchFromBob()
    respond(size)
    ipfs.local.add(pin.cid.toString())
    const download = Promise.withResolvers<void>()
    const unpinned = Promise.withResolvers<readonly string[]>()
    const real = ipfs.apply.bind(ipfs)
    vi.spyOn(ipfs, 'apply').mockImplementation(async (batch, options) => {
      if (batch.unpins?.length) unpinned.resolve([...ipfs.pinned.keys()])
      const fetched = download.promise.then(async () => (await real({ fetches: batch.fetches }, options)).fetched)
      return { ...(await real({ unpins: batch.unpins }, options)), fetched }
    })
    await consensus.put({ ...pin, bytes: BYTES[size] })
    await becomes(pin, 'pinning')

    using writes = watchWrites()
    await consensus.logUnpin(old.cid)
    const countPauses = (): number => writes.rows().filter((row) => row?.stage.state === 'unpinning').length
    const untilPausedOrUnpinned = (pauses: number): Promise<void> =>
      eventually(() => expect(countPauses() >= pauses || !ipfs.pinned.has(old.cid.toString())).toBe(true))
    await untilPausedOrUnpinned(1)
    await consensus.put({ ...pin, bytes: BYTES[size], name: 'another request' })
    await untilPausedOrUnpinned(countPauses() + 2)
    download.resolve()

    expect(await unpinned.promise).toContain(pin.cid.toString())
  })

  it('holds up no unpin on a Kubo when the peer collects garbage', async () => {
    ipfs.policy = { ...ipfs.policy, collectsByItself: true }
    const old = await fetchFromBob()
    respond('large')
    await consensus.put({ ...pin, bytes: BYTES.large })
    await eventually(() => expect(ipfs.fetching.size).toBe(1))
    await consensus.logUnpin(old.cid)

    const pinned = await tracker.guardCollection(async () => [...ipfs.pinned.keys()], AbortSignal.timeout(10_000))

    expect(pinned).toEqual([])
  })

  it('holds up no unpin on a Kubo once the members have said that they lack it', async () => {
    ipfs.policy = { ...ipfs.policy, collectsByItself: true }
    const old = await fetchFromBob()
    rpc.respondStat(BOB.peerId, () => ({ has: 'nothing' }))
    await consensus.put({ ...pin, bytes: BYTES.large })

    await consensus.logUnpin(old.cid)

    await eventually(() => expect(ipfs.pinned.has(old.cid.toString())).toBe(false))
  })
})

describe('PinTracker: a running search', () => {
  it.each(['report', 'snapshot'])('begins again when a %s makes its pin private', async (way) => {
    const pin = pinOf('a', { visibility: undefined })
    ipfs.immediate = false
    await startTracker(STUCK)
    await consensus.put(pin)
    await eventually(() => expect(ipfs.fetching.size).toBe(1))

    const report = () => consensus.logUpdates([{ cid: pin.cid, provenance: 'uploaded', ifMode: pin.mode }])
    await (way === 'report' ? report() : consensus.asSnapshot(report))

    await eventually(() => expect(ipfs.fetching.get(pin.cid.toString())?.options.visibility).toBe('private'))
  })
})
