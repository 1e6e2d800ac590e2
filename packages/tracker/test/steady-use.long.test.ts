/** Counts the calls, rows and passes of the pin tracker, so that they cannot return unnoticed. */
import type { Pin } from '@pinset/interface'
import { rmSync } from 'node:fs'
import { describe, expect, it, vi } from 'vitest'

import { findUnapplied } from '../../consensus/src/unapplied.ts'
import { KUBO_POLICY } from '../../ipfs-connector/src/kubo/kubo-connector.ts'
import { memberOf, pinOf } from '../../members/test/support/samples.ts'
import { SYSTEM_CLOCK } from '../../resources/src/waiting/clock.ts'
import type { PinTrackerInit } from '../src/context.ts'
import { CopyStore } from '../src/store/copy-store.ts'
import { CopyTable, rowKey } from '../src/store/copy-table.ts'
import { BATCH_ROWS } from '../src/workers/jobs.ts'
import {
  becomes,
  consensus,
  directory,
  eventually,
  ipfs,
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
const { signal } = new AbortController()

function sizedPins(count: number, bytes = 1): readonly Pin[] {
  return Array.from({ length: count }, (_, n) => pinOf(`file ${n}`, { bytes }))
}

/** Bob says that he has every CID, with this size. */
function addBob(bytes: number): void {
  consensus.members.push(BOB)
  rpc.respondStat(BOB.peerId, () => ({ has: 'root', estimatedBytes: bytes }))
}

async function startQuietly(init?: Partial<PinTrackerInit>): Promise<void> {
  await startTracker(init)
  await eventually(() => expect(tracker.isBehind).toBe(false))
  await tracker.reconciled(signal)
}

/** The tracker gets all pins at once, however slow the writes are. */
async function putTogether(pins: readonly Pin[]): Promise<void> {
  using _ = stallQueues()
  await consensus.putAll(pins)
}

async function untilAllPinned(count: number): Promise<void> {
  await eventually(async () => expect((await tracker.counts(count)).byStatus).toEqual({ pinned: count }))
}

/** Call this while the tracker is stopped. */
async function readTable(): Promise<{ readonly rows: number; readonly isCompared: boolean }> {
  const table = new CopyTable(directory, () => {})
  await table.open()
  const rows = table.counts.reduce((sum, count) => sum + count.rows, 0)
  await table.close()
  return { rows, isCompared: table.notes.nodePins !== undefined }
}

describe('a pin that succeeds', () => {
  it('needs one call for each batch of stored content, no row, and no read of the pinset', async () => {
    const pins = sizedPins(600)
    for (const { cid } of pins) ipfs.local.add(cid.toString())
    await startQuietly()
    const [pinStored, find] = [vi.spyOn(ipfs, 'pinStored'), vi.spyOn(consensus, 'find')]
    using written = watchWrites()

    await putTogether(pins)
    await untilAllPinned(600)

    expect(pinStored.mock.calls.flatMap(([batch]) => batch)).toHaveLength(600)
    expect(pinStored.mock.calls.length).toBeLessThanOrEqual(3)
    expect([...written.rows(), ...find.mock.calls.flatMap(([cids]) => cids)]).toEqual([])
  })

  it('needs no row for a snapshot, a report, a move to this peer or an unpin', async () => {
    addBob(1)
    await startQuietly({ reportTurnMs: 1, isAllocatedHere: ({ placement }) => placement.kind === 'everywhere' })
    const pins = Array.from({ length: 100 }, (_, n) => pinOf(`file ${n}`))
    using written = watchWrites()

    await consensus.asSnapshot(() => consensus.putAll(pins))
    await consensus.put(pinOf('moved', { allocations: [BOB.peerId] }))
    await consensus.put(pinOf('moved'))
    await eventually(async () =>
      expect((await consensus.allPins()).filter(({ bytes }) => bytes === 1)).toHaveLength(101),
    )

    await consensus.logUnpins(pins.map(({ cid }) => cid))
    await untilAllPinned(1)
    expect([ipfs.pinned.size, written.rows()]).toEqual([1, []])
  })

  it('needs no question if the member that had the last pin has it', async () => {
    addBob(1)
    await startQuietly()
    for (const pin of sizedPins(3)) {
      ipfs.available.add(pin.cid.toString())
      await consensus.put(pin)
      await becomes(pin, 'pinned')
    }
    expect(rpc.calls).toHaveLength(1)
  })

  it('is fetched in a batch that its bytes limit, also if it is a photo', async () => {
    addBob(1 << 20)
    await startQuietly()
    const fetch = vi.spyOn(ipfs, 'fetch')

    await putTogether(sizedPins(100, 1 << 20))
    await untilAllPinned(100)

    const batches = fetch.mock.calls.map(([batch]) => batch.length)
    expect(batches.length).toBeLessThanOrEqual(8)
    expect(Math.max(...batches)).toBeLessThanOrEqual(64)
  })

  it.each([
    ['the built-in node', false],
    ['a Kubo', true],
  ])('leaves no row with %s, and its status has the last check', async (_, isKubo) => {
    if (isKubo) ipfs.policy = KUBO_POLICY
    await startQuietly()
    await consensus.putAll(sizedPins(3))
    await untilAllPinned(3)

    expect((await responseFor(pinOf('file 0'))).copy?.checkedMs).toBeGreaterThan(0)
    await stopTracker()
    expect(await readTable()).toMatchObject({ rows: 0 })
  })

  it('is repaired when a status finds that the node has lost it', async () => {
    await startQuietly()
    await consensus.putAll(sizedPins(1))
    await untilAllPinned(1)

    ipfs.immediate = false
    ipfs.pinned.clear()
    expect(await responseFor(pinOf('file 0'))).toMatchObject({ status: 'pin_error', copy: { state: 'missing' } })
    await eventually(() => expect(ipfs.fetching.size).toBe(1))
  })
})

describe('the second holder of a pin', () => {
  it('leaves the report to a first holder that is late, and takes over when its reports end', async () => {
    const reportTurnMs = 600_000
    using open = vi.spyOn(CopyStore.prototype, 'open')
    addBob(1)
    await startQuietly({ reportTurnMs })
    const store = open.mock.contexts[0] as CopyStore
    const allocations = [BOB.peerId, consensus.status().peerId]
    const [early, late] = [pinOf('early', { allocations }), pinOf('late', { allocations })]
    await consensus.putAll([early, late])
    await untilAllPinned(2)

    using clock = vi.spyOn(Date, 'now').mockReturnValue(new Date().getTime() + reportTurnMs)
    await consensus.logUpdates([{ cid: early.cid, bytes: 1 }])
    store.skip(2 * reportTurnMs)
    await eventually(() => expect(store.waitMs('report') / reportTurnMs).toBeCloseTo(1, 0))

    clock.mockReturnValue(Date.now() + 3 * reportTurnMs)
    store.skip(reportTurnMs)
    await eventually(async () => expect(await consensus.allPins()).toMatchObject([{ bytes: 1 }, { bytes: 1 }]))
  })
})

describe('a list of absent pins', () => {
  it('writes each row once, and after its first batch makes no attempt to pin', async () => {
    ipfs.isAlone = true
    await startQuietly({ retryDelayMs: 600_000 })
    const pinStored = vi.spyOn(ipfs, 'pinStored')
    using written = watchWrites()

    for (const pins of [100, 200]) {
      await putTogether(Array.from({ length: 100 }, (_, n) => pinOf(`absent ${pins + n}`)))
      await eventually(async () => expect((await tracker.counts(pins)).byStatus).toEqual({ pin_error: pins }))
    }
    expect([written.rows().length, pinStored.mock.calls.length]).toEqual([200, 1])
  })
})

describe('new pins that exceed one batch', () => {
  it('use both workers, one for the newest pins and one for the oldest', async () => {
    const pins = sizedPins(100, 1 << 20)
    addBob(1 << 20)
    ipfs.immediate = false
    await startQuietly({ firstSliceMs: 3_600_000 })
    const fetch = vi.spyOn(ipfs, 'fetch')

    await putTogether(pins)
    await eventually(() => expect(fetch).toHaveBeenCalledTimes(2))

    const fetched = fetch.mock.calls.map(([batch]) => new Set(batch.map(({ cid }) => cid.toString())))
    expect(fetched).toEqual(
      [pins.slice(-8), pins.slice(0, 8)].map((batch) => new Set(batch.map(({ cid }) => cid.toString()))),
    )
    expect((await tracker.counts(100)).byStatus).toEqual({ pinning: 16, pin_queued: 84 })
  })
})

describe('a new pin whose batch still runs', () => {
  const pin = pinOf('slow', { bytes: 1 })

  async function startBatch(): Promise<void> {
    addBob(1)
    ipfs.immediate = false
    await startQuietly({ firstSliceMs: 3_600_000 })
    await consensus.put(pin)
    await eventually(() => expect(ipfs.fetching.size).toBe(1))
  }

  it('is counted and listed as unfinished', async () => {
    await startBatch()

    expect((await tracker.counts(1)).byStatus).toEqual({ pinning: 1 })
    expect(await tracker.unfinished(new Set(['pinning']), null, 10)).toEqual([pin.cid])
    expect(await tracker.complete([pin.cid])).toEqual([])
  })

  it('ends this batch when it is removed', async () => {
    await startBatch()
    await consensus.logUnpin(pin.cid)

    await becomes(pin, 'unpinned')
    expect([ipfs.fetching.size, ipfs.pinned.size]).toEqual([0, 0])
  })

  it('is not taken for complete after a crash', async () => {
    await startBatch()
    const later = pinOf('later', { bytes: 1 })
    ipfs.local.add(later.cid.toString())
    await consensus.put(later)
    await becomes(later, 'pinned')

    // The table gets no more rows, as in a crash.
    const persist = vi.spyOn(CopyStore.prototype, 'forgetChanges').mockResolvedValue()
    await stopTracker().finally(() => persist.mockRestore())
    vi.spyOn(ipfs, 'copies').mockRejectedValue(new Error('no comparison'))
    await startTracker()

    await eventually(() => expect(ipfs.fetching.has(pin.cid.toString())).toBe(true))
  })
})

describe('an absent pin that is removed and pinned again while the changes gather', () => {
  it('does not count as complete', async () => {
    const pin = pinOf('absent')
    vi.spyOn(ipfs, 'fetch').mockRejectedValue(new Error('nobody has it'))
    await startQuietly({ maxRetryDelayMs: 1 })
    await consensus.put(pin)
    await becomes(pin, 'pin_error')

    // The gathering never ends.
    const setTimer = SYSTEM_CLOCK.setTimer.bind(SYSTEM_CLOCK)
    using timers = vi.spyOn(SYSTEM_CLOCK, 'setTimer')
    timers.mockImplementation((delayMs, callback) => (delayMs === 400 ? () => {} : setTimer(delayMs, callback)))
    tracker.pace.count(1000)
    await consensus.put(pinOf('another'))
    await eventually(() => expect(timers).toHaveBeenCalledWith(400, expect.anything()))

    await consensus.logUnpin(pin.cid)
    await becomes(pin, 'unpinned')
    await consensus.put(pin)

    expect(await tracker.complete([pin.cid])).toEqual([])
  })
})

describe('an absent pin whose removal is applied again after a crash', () => {
  it('does not count as complete, also when it is pinned again', async () => {
    const pin = pinOf('absent')
    vi.spyOn(ipfs, 'fetch').mockRejectedValue(new Error('nobody has it'))
    await startQuietly({ maxRetryDelayMs: 1 })
    await consensus.put(pin)
    await becomes(pin, 'pin_error')
    await stopTracker()

    // The removal has reached the log and the table, but not the stored pinset.
    const table = new CopyTable(directory, () => {})
    await table.open()
    await table.write(new Map([[rowKey(pin.cid), undefined]]))
    await table.close()
    const unapplied = await findUnapplied([], async (visit) => {
      visit({ request: { kind: 'unpin', removal: { cid: pin.cid } } } as Parameters<typeof visit>[0])
      const lastIndex = consensus.position().revision + 1
      return { lastIndex, isComplete: true, isDecided: () => false, isDataLost: () => false }
    })
    vi.spyOn(consensus, 'unapplied').mockResolvedValue(unapplied)
    vi.spyOn(ipfs, 'copies').mockRejectedValue(new Error('no comparison'))

    vi.spyOn(consensus, 'ready').mockRejectedValue(new Error('this peer still catches up'))
    await startTracker()
    expect(await tracker.complete([pin.cid])).toEqual([])

    await consensus.logUnpin(pin.cid)
    await consensus.put(pin)
    await becomes(pin, 'pin_error')

    expect(await tracker.complete([pin.cid])).toEqual([])
  })
})

describe('a pin that an unapplied entry only repeats', () => {
  it('still gets its size', async () => {
    const pin = pinOf('repeated')
    ipfs.immediate = false
    await startQuietly()
    await consensus.put(pin)
    await stopTracker()

    const unapplied = { lastIndex: consensus.revision, pins: () => [pin], unpins: () => [], mayChange: () => true }
    vi.spyOn(consensus, 'unapplied').mockResolvedValue(unapplied)
    ipfs.immediate = true
    await startTracker()

    await eventually(async () => expect(await consensus.allPins()).toMatchObject([{ bytes: 1 }]))
  })
})

describe('a start', () => {
  const PINS = sizedPins(5)
  const NOTED = { indexId: 'index', atStart: 7, now: 7 }

  async function fillAndStop(): Promise<void> {
    ipfs.pinChanges = NOTED
    using note = vi.spyOn(CopyStore.prototype, 'note')
    await startQuietly()
    await consensus.putAll(PINS)
    await untilAllPinned(PINS.length)
    await eventually(() => expect(note.mock.lastCall?.[0].nodePins).toBeDefined())
    await stopTracker()
    expect(await readTable()).toEqual({ rows: 0, isCompared: true })
  }

  it('gets the later changes from the log, and reads neither the pinset nor the pins of the node', async () => {
    await fillAndStop()
    const added = pinOf('added', { bytes: 1 })
    await consensus.put(added)
    await consensus.logUnpin(pinOf('file 0').cid)
    const passes = [vi.spyOn(consensus, 'state'), vi.spyOn(ipfs, 'copies'), vi.spyOn(ipfs, 'ownPins')]
    const reconciled = vi.spyOn(ipfs, 'reconciled')

    await startTracker()
    await untilAllPinned(PINS.length)

    expect([...ipfs.pinned.keys()]).toEqual([...PINS.slice(1), added].map(({ cid }) => cid.toString()))
    expect(reconciled).toHaveBeenCalled()
    expect(passes.map(({ mock }) => mock.calls.length)).toEqual([0, 0, 0])
  })

  it.each([
    ['an older index', { ...NOTED, atStart: 6 }],
    ['an empty disk', { indexId: 'new', atStart: 0, now: 0 }],
    ['a rebuilt index', { ...NOTED, indexId: 'another' }],
  ])('compares all pins if the node has %s', async (_, pinChanges) => {
    await fillAndStop()
    ipfs.pinChanges = pinChanges
    ipfs.pinned.clear()

    await startTracker()
    await eventually(() => expect(ipfs.pinned.size).toBe(PINS.length))
  })

  it('removes what a snapshot has removed while the tracker did not run', async () => {
    await fillAndStop()
    await consensus.asSnapshot(() => consensus.logUnpin(pinOf('file 0').cid))

    await startTracker()
    await eventually(() => expect(ipfs.pinned.size).toBe(PINS.length - 1))
  })

  it('finds all pins again without its table', async () => {
    await fillAndStop()
    rmSync(directory, { recursive: true })
    ipfs.pinned.clear()

    await startTracker()
    await eventually(() => expect(ipfs.pinned.size).toBe(PINS.length))
  })

  it('begins no pass of the scrub before it is due', async () => {
    const scrub = { intervalMs: 86_400_000, bytesPerSecond: 1e9 }
    await fillAndStop()
    await startTracker({ scrub })
    await eventually(() => expect(tracker.oldestCheckMs).not.toBeNull())
    await stopTracker()
    const state = vi.spyOn(consensus, 'state')

    await startTracker({ scrub })
    await untilAllPinned(PINS.length)
    expect(tracker.oldestCheckMs).not.toBeNull()
    expect(state).not.toHaveBeenCalled()
  })
})

describe('a snapshot whose batch still runs', () => {
  it('is listed again after a crash', async () => {
    addBob(1)
    ipfs.immediate = false
    await startQuietly({ firstSliceMs: 3_600_000 })
    await consensus.asSnapshot(() => consensus.putAll(sizedPins(3)))
    await eventually(() => expect([ipfs.fetching.size, tracker.isBehind]).toEqual([3, false]))

    const persist = vi.spyOn(CopyStore.prototype, 'forgetChanges').mockResolvedValue()
    await stopTracker().finally(() => persist.mockRestore())
    vi.spyOn(ipfs, 'copies').mockRejectedValue(new Error('no comparison'))
    await startTracker()

    await eventually(() => expect(ipfs.fetching.size).toBe(3))
  })
})

describe('a rollback', () => {
  it('brings back a pin that is neither shown as complete nor as lost', async () => {
    const pin = pinOf('old', { bytes: 1 })
    await startQuietly()
    await consensus.put(pin)
    await becomes(pin, 'pinned')
    const backup = Buffer.concat(await Array.fromAsync(consensus.backup()))
    await consensus.logUnpin(pin.cid)
    await becomes(pin, 'unpinned')

    ipfs.immediate = false
    await consensus.rollback(backup)

    expect((await tracker.counts(1)).byStatus).not.toHaveProperty('pinned')
    expect(await tracker.complete([pin.cid])).toEqual([])
    await eventually(() => expect(ipfs.fetching.size).toBe(1))
    expect(await responseFor(pin)).toMatchObject({ status: 'pinning', copy: { state: 'fetching' } })
  })
})

describe('the backlog', () => {
  it('counts the pins that wait for a member, and no absent pins', async () => {
    addBob(1)
    ipfs.immediate = false
    await startQuietly({ firstSliceMs: 3_600_000 })

    // Two batches run.
    await consensus.putAll(sizedPins(2 * BATCH_ROWS + 100))
    await eventually(() => expect(tracker.backlog).toBeGreaterThanOrEqual(100))
    await eventually(() => expect(tracker.backlog + ipfs.fetching.size).toBe(2 * BATCH_ROWS + 100))
    const { backlog } = tracker

    rpc.respondStat(BOB.peerId, () => ({ has: 'nothing' }))
    const absent = pinOf('absent')
    await consensus.put(absent)
    await becomes(absent, 'pinning')
    expect(tracker.backlog).toBe(backlog)
  })
})
