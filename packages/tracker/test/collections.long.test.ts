/** The pin tracker and the garbage collections of a real built-in node, while the tracker's work still waits. */
import type { Block } from '@pinset/dag'
import { type Lease, type Pin, silentLogger } from '@pinset/interface'
import { toPlacement } from '@pinset/model'
import { setTimeout } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'

import { leaf, parent, readable, store } from '../../ipfs-connector/test/conformance/blocks.ts'
import { carOf, collect as readAll, file, must, streamOf } from '../../ipfs-connector/test/samples.ts'
import { type TestNode, TestNodes } from '../../ipfs-node/test/test-nodes.ts'
import { IpfsWatch } from '../../members/src/ipfs/ipfs-watch.ts'
import { FakeRpc } from '../../members/test/support/fake-rpc.ts'
import { memberOf, pinOf } from '../../members/test/support/samples.ts'
import { type SoloConsensus, startConsensus } from '../../members/test/support/solo-consensus.ts'
import { PinTracker } from '../src/pin-tracker.ts'
import { reportSizes } from './size-reports.ts'
import { stallQueues as stallQueuesUntilDisposed } from './tracker-fixture.ts'

const WAIT = { timeout: 10_000, interval: 5 }
const { signal } = new AbortController()

let nodes: TestNodes
let node: TestNode
let consensus: SoloConsensus
let watch: IpfsWatch
let tracker: PinTracker

beforeEach(async () => {
  nodes = new TestNodes()
  node = await nodes.start({ awaitReconciliation: true })
  const { ipfs } = node
  consensus = await startConsensus()
  watch = new IpfsWatch({ ipfs, logger: silentLogger })
  tracker = new PinTracker(
    {
      consensus,
      ipfs,
      watch,
      rpc: new FakeRpc(),
      logger: silentLogger,
      reporter: reportSizes(consensus, ipfs),
    },
    {
      directory: await nodes.directory(),
      concurrency: 2,
      isAllocatedHere: ({ placement }) => placement.kind === 'everywhere',
    },
  )
  await watch.start()
  await tracker.start()
  await tracker.reconciled(signal)
  await expect.poll(() => tracker.isBehind, WAIT).toBe(false)
})
afterEach(async () => {
  await tracker.stop()
  await watch.stop()
  await nodes.close()
})

function stallQueues(): void {
  onTestFinished(stallQueuesUntilDisposed()[Symbol.dispose])
}

async function pinInBurst({ cid }: Block, options: Partial<Pin> = {}, owner = ''): Promise<void> {
  tracker.pace.count(1000)
  await consensus.put({ ...pinOf('file', options), cid, owner })
}

async function upload(): Promise<{ readonly block: Block; readonly endRequest: () => Promise<void> }> {
  const block = leaf()
  const lease = Promise.withResolvers<Lease>()
  const entries = streamOf([file('a.car', carOf([block], [block]))])
  await readAll(node.ipfs.add(entries, { format: 'car', onLease: lease.resolve }))
  return { block, endRequest: tracker.uploads.begin(await lease.promise) }
}

function delayUnpins(): void {
  const { apply } = node.ipfs
  vi.spyOn(node.ipfs, 'apply').mockImplementation(async (batch, options) => {
    if (batch.unpins?.length) await setTimeout(300)
    return await apply(batch, options)
  })
}

describe.each<[string, () => Promise<unknown>]>([
  ['on request', () => tracker.guardCollection((options) => node.ipfs.collectGarbage(options), signal)],
  ['that the node wants', () => must(node.running).garbage.freeUpSpace(Number.MAX_SAFE_INTEGER, 1)],
])('a garbage collection %s', (_, collect) => {
  it('keeps the stored content of pins that wait, also if they have moved meanwhile', async () => {
    const [garbage, waiting, moved] = [leaf(), leaf(), leaf()]
    await store(node.ipfs, garbage, waiting, moved)
    // Only the preparation can pin now.
    stallQueues()
    for (const block of [waiting, moved]) await pinInBurst(block)
    await pinInBurst(moved, { placement: toPlacement({ allocations: [memberOf('other').peerId] }) })
    await collect()
    expect(await readable(node.ipfs, garbage, waiting, moved)).toEqual([false, true, true])
  })

  it('keeps the stored content of a waiting pin that fits into its quota, and only that', async () => {
    const [small, large] = [leaf(100), leaf(2000)]
    await store(node.ipfs, small, large)
    await consensus.logQuota('alice', { maxBytes: 1000 })
    stallQueues()
    for (const block of [small, large]) await pinInBurst(block, {}, 'alice')
    await collect()
    expect(await readable(node.ipfs, small, large)).toEqual([true, false])
  })

  it('keeps the stored part of an incomplete pin that fits into its quota, and only that', async () => {
    const [small, large] = [leaf(100), leaf(2000)]
    const [fitting, tooLarge] = [parent(small, leaf()), parent(large, leaf())]
    await store(node.ipfs, fitting, tooLarge, small, large)
    await consensus.logQuota('alice', { maxBytes: 1000 })
    stallQueues()
    await pinInBurst(fitting, {}, 'alice')
    await pinInBurst(tooLarge, {}, 'alice')
    await collect()
    expect(await readable(node.ipfs, small, large)).toEqual([true, false])
  })

  it('counts the incomplete pins of all its steps for a quota', async () => {
    const files = Array.from({ length: 600 }, () => leaf(1000))
    const roots = files.map((block) => parent(block, leaf()))
    const partBytes = 1000 + must(roots[0]).bytes.length
    await store(node.ipfs, ...roots, ...files)
    await consensus.logQuota('alice', { maxBytes: 10_000 })
    stallQueues()
    await Promise.all(roots.map((root) => pinInBurst(root, {}, 'alice')))
    await collect()
    expect((await readable(node.ipfs, ...files)).filter(Boolean)).toHaveLength(Math.floor(10_000 / partBytes))
  })

  it('keeps content that is pinned while the peer looks it up', async () => {
    const block = leaf()
    await store(node.ipfs, block)
    stallQueues()
    const find = consensus.find.bind(consensus)
    vi.spyOn(consensus, 'find').mockImplementation(async (cids, options) => {
      const found = await find(cids, options)
      if (cids.length > 0) await pinInBurst(block)
      return found
    })
    await collect()
    expect(await readable(node.ipfs, block)).toEqual([true])
  })

  it('deletes an upload without a pin whose request has ended in a stream of changes', async () => {
    vi.spyOn(tracker.pace, 'batchDelayMs').mockReturnValue(400)
    const [first, second, open] = [await upload(), await upload(), await upload()]
    await first.endRequest()
    // After the first lease has ended, the tracker rests.
    await expect.poll(() => tracker.uploads.roots, WAIT).toBe(2)
    await second.endRequest()
    await collect()
    expect(await readable(node.ipfs, first.block, second.block, open.block)).toEqual([false, false, true])
  })

  it('deletes an upload whose pin was just removed in a stream of changes', async () => {
    vi.spyOn(tracker.pace, 'batchDelayMs').mockReturnValue(400)
    const { block, endRequest } = await upload()
    await pinInBurst(block)
    await endRequest()
    await tracker.uploads.flush(signal)
    await consensus.logUnpin(block.cid)
    await collect()
    expect(await readable(node.ipfs, block)).toEqual([false])
  })

  it('waits for a removal that is on its way to the node', async () => {
    const block = leaf()
    await store(node.ipfs, block)
    await pinInBurst(block)
    await tracker.reconciled(signal)
    delayUnpins()
    await consensus.logUnpin(block.cid)
    await collect()
    expect(await readable(node.ipfs, block)).toEqual([false])
  })

  it('lets the tracker pin stored content while it runs', async () => {
    const [lastStep, end] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    vi.spyOn(must(node.running).store.space, 'createBallast').mockImplementationOnce(async () => {
      lastStep.resolve()
      await end.promise
    })
    const collecting = collect()
    try {
      await lastStep.promise
      const block = leaf()
      await store(node.ipfs, block)
      await pinInBurst(block)
      await expect.poll(() => node.pinned(), WAIT).toEqual([block.cid.toString()])
    } finally {
      end.resolve()
      await collecting
    }
  })
})

describe('a fetch that has filled the store', () => {
  it('keeps its blocks only if its pin has had a complete copy', async () => {
    const [repair, download] = [parent(leaf()), parent(leaf())]
    await store(node.ipfs, repair, download)
    stallQueues()
    await pinInBurst(repair, { bytes: 1000 })
    await pinInBurst(download)

    const cids = [repair.cid, download.cid]
    const wanted = await tracker.reconciled(signal)
    expect(await wanted.find(cids, cids)).toEqual(['recursive', undefined])
  })
})

describe('an upload that does not fit', () => {
  it('gets the space of a pin that was just removed, although the node knows of no garbage', async () => {
    const { garbage } = must(node.running)
    const block = leaf(1000)
    await store(node.ipfs, block)
    await pinInBurst(block)
    expect(await garbage.freeUpSpace(500, 500)).toBe(false)

    delayUnpins()
    await consensus.logUnpin(block.cid)
    expect(await garbage.freeUpSpace(500, 500)).toBe(true)
  })

  it('spares content whose pin was removed before the node had it', async () => {
    const [removed, junk] = [leaf(1000), leaf(1000)]
    await store(node.ipfs, removed, junk)
    delayUnpins()
    await pinInBurst(removed)
    await consensus.logUnpin(removed.cid)

    await must(node.running).garbage.freeUpSpace(500, 500)
    expect(await readable(node.ipfs, removed, junk)).toEqual([true, false])
  })
})
