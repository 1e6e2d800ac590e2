import { silentLogger } from '@pinset/interface'
import { fetchPins, pinStored, unpinAll } from '@pinset/model'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { type CountedKubo, startCountedKubo } from '../../../test/support/kubo/counted-kubo.ts'
import { hasKubo } from '../../../test/support/kubo/test-kubo.ts'
import { LevelEnvironment } from '../../storage/src/index.ts'
import { KuboConnector } from '../src/index.ts'
import { fetchPin, leaf, parent, pinOf, store, storeAndPin } from './conformance/blocks.ts'
import { flipBit } from './conformance/kinds.ts'
import { collect, file, must, streamOf } from './samples.ts'

describe.skipIf(!hasKubo)('the calls to a Kubo', () => {
  const resources = new AsyncDisposableStack()
  let counted: CountedKubo
  let path: string
  let ipfs: KuboConnector

  async function connect(): Promise<void> {
    const directory = new LevelEnvironment(path)
    ipfs = new KuboConnector({ api: counted.url, clusterId: () => '0123456789abcdef', directory, logger: silentLogger })
    await ipfs.id()
  }

  async function restart(): Promise<void> {
    await ipfs.stop()
    await connect()
  }

  /** Leaves out the size of the repository and the wantlist, which are read by time. */
  async function countCalls(work: () => Promise<unknown>): Promise<Record<string, number>> {
    counted.calls.clear()
    await work()
    for (const call of ['repo/stat', 'bitswap/wantlist']) counted.calls.delete(call)
    return Object.fromEntries(counted.calls)
  }

  beforeAll(async () => {
    counted = await startCountedKubo(resources)
    path = resources.adopt(await mkdtemp(join(tmpdir(), 'pinset-calls-')), (made) => rm(made, { recursive: true }))
    await connect()
    resources.defer(() => ipfs.stop())
  })
  afterAll(() => resources.disposeAsync())

  it('are three for a single pin and its size, and one of them reads it', async () => {
    const block = leaf()
    await store(ipfs, block)

    const calls = await countCalls(async () => {
      await fetchPins(ipfs, [{ ...pinOf(block), mayWeaken: true }])
      expect(await ipfs.sizes([pinOf(block)])).toEqual([100])
    })
    expect(calls).toEqual({ 'pin/ls': 1, 'pin/add': 1, 'block/get': 1 })
  })

  it('are three for each pin of a batch, and one for each batch of absent content', async () => {
    const blocks = Array.from({ length: 10 }, () => leaf())
    const cids = blocks.map(({ cid }) => cid)
    expect(await countCalls(() => ipfs.stat(cids))).toEqual({ refs: 1 })
    const pins = blocks.map((block) => pinOf(block))
    expect(await countCalls(() => pinStored(ipfs, pins))).toEqual({ refs: 1 })

    await store(ipfs, ...blocks)
    expect(await countCalls(() => fetchPins(ipfs, pins))).toEqual({ 'pin/ls': 10, 'pin/add': 10, 'block/get': 10 })
  })

  it('are shared by the members that ask about stored content, but still show its deletion', async () => {
    const blocks = [parent(leaf()), leaf(), leaf(7)]
    const cids = blocks.map(({ cid }) => cid)
    await store(ipfs, ...blocks)
    expect(await countCalls(() => Promise.all([ipfs.stat(cids), ipfs.stat(cids)]))).toEqual({
      refs: 2,
      'dag/stat': 2,
      'block/get': 1,
    })

    await counted.kubo.call(`block/rm?arg=${String(cids[0])}`)
    expect(await ipfs.stat(cids)).toMatchObject([
      { has: 'nothing' },
      { has: 'all', bytes: 100 },
      { has: 'all', bytes: 7 },
    ])
  })

  it.each([0, 1] as const)("find a direct pin of Kubo's owner in a batch, with CID version %i", async (cidVersion) => {
    const { cid } = must((await collect(ipfs.add(streamOf([file('own', 'of the owner')]), { cidVersion })))[0])
    const other = leaf()
    await store(ipfs, other)
    await ipfs.findPins([cid, other.cid])
    await counted.kubo.call(`pin/add?arg=${cid.toString()}&recursive=false&name=mine`)

    await fetchPins(ipfs, [pinOf({ cid }), pinOf(other)])
    expect(await unpinAll(ipfs, [cid, other.cid])).toEqual(['kept', 'unpinned'])
  })

  it("find a pin that Kubo's owner makes while the content is hashed", async () => {
    const blocks = [leaf(), leaf()] as const
    await store(ipfs, ...blocks)
    let pinning: Promise<unknown> | undefined
    counted.beforeCall.set('block/get', async () => {
      pinning ??= counted.kubo.call(`pin/add?arg=${blocks[0].cid.toString()}&name=mine`)
      await pinning
    })

    await pinStored(ipfs, [pinOf(blocks[0]), pinOf(blocks[1])])
    counted.beforeCall.clear()
    expect(await unpinAll(ipfs, [blocks[0].cid, blocks[1].cid])).toEqual(['kept', 'unpinned'])
  })

  it('skip what a version shares with the previous version, and give it its own name', async () => {
    const shared = leaf()
    const versions = [parent(shared), parent(shared, shared), parent(shared, shared, shared)] as const
    const [first, second, third] = versions
    await store(ipfs, shared, ...versions)
    await fetchPin(ipfs, first.cid, { name: 'site 1' })
    await fetchPin(ipfs, second.cid, { name: 'site 2', oldVersion: first.cid })

    const calls = await countCalls(() => fetchPin(ipfs, third.cid, { name: 'site 3', oldVersion: second.cid }))
    expect(calls).toMatchObject({ 'pin/update': 1, 'pin/add': 1, 'block/get': 1 })

    await unpinAll(ipfs, [first.cid, second.cid])
    await counted.kubo.call('repo/gc')
    const names = (await counted.kubo.call('pin/ls?type=recursive&names=true')).match(/site [^"]+/gu)
    expect(names).toEqual([`site 3 ${third.cid.toString()}`])
    expect(await ipfs.has([third.cid])).toEqual([true])
  })

  it('begin no pin of absent content, because it would hold up garbage collection', async () => {
    const impatient = new KuboConnector({ api: counted.url, clusterId: () => '0', stallMs: 50, logger: silentLogger })
    resources.defer(() => impatient.stop())
    expect(await countCalls(() => fetchPins(impatient, [pinOf(leaf())]))).not.toHaveProperty('pin/add')
  })

  it('do not read a verified copy again after a restart, but put its check in doubt', async () => {
    const child = leaf()
    const pin = await storeAndPin(ipfs, parent(child), child)
    const [before] = await ipfs.copies([pin])
    expect(before).not.toHaveProperty('needsRecheck')
    await restart()

    expect(await ipfs.copies([pin])).toEqual([{ ...before, needsRecheck: true }])
    expect(await countCalls(() => pinStored(ipfs, [pin]))).toEqual({ refs: 1, 'pin/ls': 1 })
    expect(await countCalls(() => fetchPin(ipfs, pin.cid))).not.toHaveProperty('block/get')
  })

  it('read a damaged copy again after a restart', async () => {
    const child = leaf()
    const pin = await storeAndPin(ipfs, parent(child), child)
    flipBit(join(dirname(counted.kubo.socket), 'blocks'), child.bytes)
    expect(await ipfs.verify(pin, { sinceMs: Date.now(), repairTimeoutMs: 0 })).toMatchObject({
      copy: { state: 'damaged' },
    })
    await restart()

    expect(await pinStored(ipfs, [pin])).toEqual([undefined])
  })

  it.each([pinStored, fetchPins])('read a copy whose damage only the tracker remembers (%#)', async (makePins) => {
    const child = leaf()
    const pin = await storeAndPin(ipfs, parent(child), child)
    await restart()

    expect(await countCalls(() => makePins(ipfs, [{ ...pin, isDamaged: true }]))).toHaveProperty('block/get', 2)
  })

  it('read a copy again whose pin was lost in between', async () => {
    const pin = await storeAndPin(ipfs, leaf())
    const anchor = await counted.kubo.findPin(pin.cid.toString())
    await counted.kubo.call(`pin/rm?arg=${anchor}`)
    expect(await ipfs.copies([pin])).toEqual([{ state: 'missing' }])
    await counted.kubo.call(`pin/add?arg=${anchor}`)
    await restart()

    expect(await ipfs.copies([pin])).toMatchObject([{ checkedMs: 0 }])
  })
})
