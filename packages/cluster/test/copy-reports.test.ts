/** The tracker with the reporter of `@pinset/privacy`. */
import { NoLeaderError, type Pin, silentLogger } from '@pinset/interface'
import { CopyReporter } from '@pinset/privacy'
import { CID } from 'multiformats/cid'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { memberOf, pinOf } from '../../members/test/support/samples.ts'
import {
  becomes,
  consensus,
  eventually,
  ipfs,
  startTracker,
  stopTracker,
  tracker,
  useTracker,
} from '../../tracker/test/tracker-fixture.ts'

useTracker((log, node) => new CopyReporter({ consensus: log, ipfs: node, logger: silentLogger }))

const DAG_PB = 0x70
const QUICK = { reportTurnMs: 20 }

/** A pin that the node has to measure. */
function folder(name: string, bytes: number, options: Parameters<typeof pinOf>[1] = {}): Pin {
  const cid = CID.createV1(DAG_PB, pinOf(name).cid.multihash)
  ipfs.bytes.set(cid.toString(), bytes)
  return pinOf(name, { cid, ...options })
}

const sizes = async (): Promise<unknown[]> => (await consensus.allPins()).map(({ bytes }) => bytes)
const expectSizes = (expected: unknown[]): Promise<void> =>
  eventually(async () => expect(await sizes()).toEqual(expected))

describe('the sizes of copies', () => {
  it('are written in batches', async () => {
    const expected = Array.from({ length: 120 }, (_, n) => n)
    for (const n of expected) await consensus.put(folder(`${n}`, n))
    const writes = vi.spyOn(consensus, 'logUpdates')
    const ready = Promise.withResolvers<void>()
    consensus.caughtUp = ready.promise
    await startTracker({ ...QUICK })
    await eventually(() => expect(ipfs.pinned.size).toBe(expected.length))
    ready.resolve()
    await expectSizes(expected)
    expect(writes.mock.calls.flatMap(([updates]) => updates)).toHaveLength(expected.length)
    expect(writes.mock.calls.length).toBeLessThan(expected.length / 2)
  })

  it('stay unknown without a complete copy', async () => {
    ipfs.immediate = false
    await startTracker(QUICK)
    const [absent, present] = [folder('absent', 5), folder('present', 0)]
    ipfs.local.add(present.cid.toString())
    for (const pin of [absent, present]) await consensus.put(pin)
    await expectSizes([undefined, 0])
  })

  it('are written after a change of the leader, and after a restart', async () => {
    const write = vi.spyOn(consensus, 'logUpdates').mockRejectedValue(new NoLeaderError('no leader'))
    await startTracker(QUICK)
    await consensus.put(folder('a', 7))
    await eventually(() => expect(write.mock.calls.length).toBeGreaterThan(1))
    await stopTracker()
    write.mockRestore()
    await startTracker(QUICK)
    await expectSizes([7])
  })

  it('are left to the first holder of a pin for a while', async () => {
    const [first, self] = [memberOf('first').peerId, memberOf('self').peerId]
    const factors = { replicationFactorMin: 1, replicationFactorMax: 64 }
    const others = Array.from({ length: 63 }, (_, n) => memberOf(`other-${n}`).peerId)
    await startTracker({ reportTurnMs: 100 })
    const late = folder('late', 1, { ...factors, allocations: [...others, self] })
    await consensus.put(late)
    await becomes(late, 'pinned')
    await consensus.put(folder('second', 2, { ...factors, allocations: [first, self] }))
    await expectSizes([undefined, 2])
  })

  it('do not wait for a large pin, or for one that the node cannot measure', async () => {
    const [large, odd, small] = [folder('large', 1e12), folder('odd', 2), folder('small', 3)]
    const measure = ipfs.sizes.bind(ipfs)
    const read = Promise.withResolvers<void>()
    onTestFinished(() => read.resolve())
    ipfs.sizes = async (pins) => {
      if (pins.some(({ cid }) => cid.equals(odd.cid))) throw new Error('cannot measure')
      if (pins.some(({ cid }) => cid.equals(large.cid))) await read.promise
      return await measure(pins)
    }
    await startTracker(QUICK)
    for (const pin of [large, odd, small]) await consensus.put(pin)
    await expectSizes([undefined, undefined, 3])
    read.resolve()
    await expectSizes([1e12, undefined, 3])
  })

  it('are those of the first block after the last recursive request is removed, and the node keeps only this block', async () => {
    await startTracker(QUICK)
    const pin = folder('a', 1000)
    ipfs.local.add(pin.cid.toString())
    await consensus.logPin({ ...pin, owner: 'alice' })
    await consensus.logPin({ ...pin, owner: 'bob', mode: 'direct' })
    await expectSizes([1000])
    ipfs.bytes.set(pin.cid.toString(), 10)
    await consensus.logUnpin(pin.cid, { owner: 'alice' })
    await expectSizes([10])
    expect(ipfs.pinned.get(pin.cid.toString())?.mode).toBe('direct')
  })

  it('count as queued bytes until they have arrived', async () => {
    ipfs.immediate = false
    await startTracker(QUICK)
    const pin = folder('a', 1000, { bytes: 1000 })
    await consensus.put(pin)
    await eventually(() => expect(ipfs.fetching.size).toBe(1))
    const fetch = ipfs.fetching.get(pin.cid.toString())
    fetch?.options.onProgress?.({ blocks: 1, bytes: 300 })
    expect(tracker.queuedBytes).toBe(700)
    fetch?.finish()
    await becomes(pin, 'pinned')
    expect(tracker.queuedBytes).toBe(0)
  })
})
