/**
 * The pin tracker with a real built-in node that loses pins and blocks. The bytes that the node can read are the judge.
 */
import { type IpfsConnector, type Pin, silentLogger } from '@pinset/interface'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { raceSignal } from 'race-signal'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

import { leaf, parent, readable, store } from '../../ipfs-connector/test/conformance/blocks.ts'
import { builtInNode } from '../../ipfs-connector/test/conformance/kinds.ts'
import type { NodeUnderTest } from '../../ipfs-connector/test/conformance/node.ts'
import { IpfsWatch } from '../../members/src/ipfs/ipfs-watch.ts'
import { FakeRpc } from '../../members/test/support/fake-rpc.ts'
import { pinOf } from '../../members/test/support/samples.ts'
import { type SoloConsensus, startConsensus } from '../../members/test/support/solo-consensus.ts'
import { PinTracker } from '../src/pin-tracker.ts'
import { reportSizes } from './size-reports.ts'

const WAIT = { timeout: 10_000, interval: 5 }

describe('PinTracker: reconciliation', () => {
  const [sound, other] = [leaf(), leaf()]
  const root = parent(sound, other)
  const pin: Pin = { ...pinOf('files'), cid: root.cid }
  let directory: string
  let node: NodeUnderTest
  let ipfs: IpfsConnector
  let consensus: SoloConsensus
  let watch: IpfsWatch
  let tracker: PinTracker

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'pinset-tracker-'))
    node = await builtInNode.start()
    ipfs = node.connector
    consensus = await startConsensus()
    // Only the tests ask for health checks, so the tracker never sees that the node is down.
    watch = new IpfsWatch({ ipfs, logger: silentLogger }, { intervalMs: 3_600_000 })
    tracker = createTracker()
    await store(ipfs, root, sound, other)
    await watch.start()
  })
  afterEach(async () => {
    await tracker.stop()
    await watch.stop()
    await node.close()
    await rm(directory, { recursive: true })
  })

  const createTracker = (): PinTracker =>
    new PinTracker(
      {
        consensus,
        ipfs,
        watch,
        rpc: new FakeRpc(),
        logger: silentLogger,
        reporter: reportSizes(consensus, ipfs),
      },
      { directory, concurrency: 2, retryDelayMs: 1, isAllocatedHere: () => true },
    )
  const statusOf = async ({ cid }: Pin): Promise<unknown> =>
    (await tracker.statuses([{ cid, record: (await consensus.find([cid])).records[0] }]))[0]
  const becomes = async (status: object): Promise<void> => {
    await expect.poll(() => statusOf(pin), WAIT).toMatchObject(status)
  }
  const collectGarbage = (): Promise<unknown> => vi.waitFor(() => ipfs.collectGarbage(), WAIT)

  async function startWithCopy(): Promise<void> {
    await consensus.put(pin)
    await tracker.start()
    await becomes({ status: 'pinned' })
    await tracker.reconciled(AbortSignal.timeout(WAIT.timeout))
  }

  it('restores lost pins before the node collects garbage, also of a copy that cannot be repaired', async () => {
    await startWithCopy()
    node.damage(other.bytes)
    await node.losePins()
    await watch.check()
    await collectGarbage()
    expect(await ipfs.findPins([root.cid])).toMatchObject([{ mode: 'recursive' }])
    expect(await readable(ipfs, root, sound)).toEqual([true, true])
    await becomes({ copy: { state: 'damaged' } })
  })

  it.each([
    ['the pinset may lack pins', false],
    ['an entry of the log cannot be read', true],
  ])('lets the node collect no garbage while %s', async (_, isUnreadable) => {
    const caughtUp = Promise.withResolvers<void>()
    let isKnown = false
    if (isUnreadable) {
      consensus.unapplied = async () => ({
        lastIndex: 0,
        pins: () => (isKnown ? [] : null),
        unpins: () => [],
        mayChange: () => true,
      })
    } else {
      consensus.caughtUp = caughtUp.promise
    }
    await node.losePins()
    await watch.check()
    await tracker.start()
    try {
      await expect.poll(() => tracker.isBehind, WAIT).toBe(false)
      await expect(tracker.reconciled(AbortSignal.timeout(300))).rejects.toThrow(
        isUnreadable ? 'cannot read its log' : 'aborted',
      )
      await expect(ipfs.collectGarbage()).rejects.toThrow(/has not compared its pins/u)
      await consensus.asSnapshot(async () => {
        await consensus.put(pin)
        isKnown = true
      })
    } finally {
      caughtUp.resolve()
    }
    await collectGarbage()
    expect(await readable(ipfs, root, sound, other)).toEqual([true, true, true])
  })

  it.each([
    ['collects garbage if its log has', true],
    ['collects no garbage if its log lacks', false],
  ])('cannot catch up, and %s the pins that its state has lost', async (_, hasPins) => {
    await startWithCopy()
    await tracker.stop()
    await node.losePins()
    await watch.check()
    const garbage = leaf()
    await store(ipfs, garbage)
    const lastIndex = hasPins ? consensus.revision : 0
    consensus = await startConsensus()
    consensus.caughtUp = new Promise(() => {})
    consensus.unapplied = async () => ({
      lastIndex,
      pins: () => (hasPins ? [pin] : []),
      unpins: () => [],
      mayChange: () => true,
    })
    tracker = createTracker()
    await tracker.start()
    await expect.poll(() => tracker.isBehind, WAIT).toBe(false)
    const limit = AbortSignal.timeout(hasPins ? WAIT.timeout : 300)
    await tracker.reconciled(limit).then(collectGarbage, () => {})
    expect(await readable(ipfs, root, sound, other, garbage)).toEqual([true, true, true, !hasPins])
  })

  it('pins stored content before a collection, even if its job has not ended', async () => {
    await tracker.start()
    await tracker.reconciled(AbortSignal.timeout(WAIT.timeout))
    const apply = ipfs.apply.bind(ipfs)
    vi.spyOn(ipfs, 'apply').mockImplementation(async (batch, options = {}) => {
      if (options.isThorough === true) return await apply(batch, options)
      if (batch.fetches?.length) await raceSignal(new Promise(() => {}), options.signal)
      return { pinned: [undefined], unpinned: [], fetched: Promise.resolve([]) }
    })
    await consensus.put(pin)
    await becomes({ status: 'pinning' })
    await tracker.reconciled(AbortSignal.timeout(WAIT.timeout))
    await ipfs.collectGarbage()
    expect(await readable(ipfs, root, sound, other)).toEqual([true, true, true])
  })

  it('shows the damage that a reader has found, and repairs the copy when its bytes come back', async () => {
    await startWithCopy()
    node.damage(other.bytes)
    expect(await readable(ipfs, other)).toEqual([false])
    await watch.check()
    // A status would ask the node, and find the damage by itself.
    await expect.poll(() => tracker.damage, WAIT).toEqual({ damaged: 1, missing: 0 })
    await becomes({ copy: { state: 'damaged' } })
    await store(ipfs, other)
    await becomes({ status: 'pinned' })
  })
})
