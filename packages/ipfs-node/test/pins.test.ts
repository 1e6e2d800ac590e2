import type { Block } from '@pinset/dag'
import { NoSpaceError, NotArrivedError } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { describe, expect, it, vi } from 'vitest'

import { packedBlocks, rot } from '../../../test/support/pack-files.ts'
import { bytesOf, must } from '../../ipfs-connector/test/samples.ts'
import { joinNodes, nodeAddress, nodeId, openTestNode, parentBlock, putBlocks, rawBlock, toPin } from './open-nodes.ts'

const inline = ({ cid, bytes }: Block): Block => ({ cid: CID.createV1(cid.code, identity.digest(bytes)), bytes })
const COPY = { bytes: expect.any(Number) as unknown, checkedMs: expect.any(Number) as unknown }
const [one, two] = [rawBlock('one'), rawBlock('two')]

describe('PinTable', () => {
  it('has separate pins for both versions of a CID', async () => {
    const { table } = (await openTestNode()).pins
    const first = { ...toPin(one), cid: CID.parse('QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn') }
    const second = { ...first, cid: first.cid.toV1() }
    table.put(first)
    expect(table.get(second.cid)).toBeUndefined()

    table.put(second)
    table.delete(first.cid)
    expect([table.get(first.cid), table.get(second.cid)]).toEqual([undefined, second])
  })

  it('lists each pin once, although listed pins change or go between the pages', async () => {
    const { table } = (await openTestNode()).pins
    const three = rawBlock('three')
    for (const block of [one, two, three]) table.put(toPin(block))

    const first = table.page(null, 0, 2)
    table.put({ ...toPin(one), isRecursive: false })
    table.delete(two.cid)
    const listed = [...first.cids, ...table.page(null, first.position, 2).cids]

    expect(listed.map(String)).toEqual([one, two, three].map(({ cid }) => cid.toString()))
  })
})

describe('Pins.addPresent', () => {
  it('pins an identity CID without a fetch, if its links are stored and it is not too long', async () => {
    const node = await openTestNode()
    await putBlocks(node, [one])
    const blocks = [two, parentBlock([one, inline(two)]), parentBlock([two]), rawBlock('x'.repeat(129))]
    const pins = blocks.map(inline).map(toPin)
    expect(await node.pins.addPresent(pins)).toEqual([COPY, COPY, undefined, undefined])
    expect(pins.map(({ cid }) => node.pins.table.get(cid) !== undefined)).toEqual([true, true, false, false])
  })

  it('pins nothing that is damaged or arrives during the sync', async () => {
    const node = await openTestNode()
    await putBlocks(node, [one])
    vi.spyOn(node.store, 'sync').mockImplementationOnce(async () => {
      rot(must(packedBlocks(node.directory)[0]))
      await node.store.get(one.cid)
      await putBlocks(node, [two])
    })

    const pins = [toPin(one), { ...toPin(one), isRecursive: false }, toPin(two)]
    expect(await node.pins.addPresent(pins)).toEqual([undefined, undefined, undefined])
    expect([...node.pins.table.list()]).toEqual([])
  })

  it('makes a recursive pin direct only if it may', async () => {
    const { pins } = await openTestNode()
    const pin = { ...toPin(inline(one)), clusterId: 'first' }
    await pins.addPresent([pin, { ...pin, isRecursive: false, clusterId: 'second' }])
    expect(pins.table.get(pin.cid)).toEqual({ ...pin, clusterId: 'second' })
    await pins.addPresent([{ ...pin, isRecursive: false, clusterId: 'third', mayWeaken: true }])
    expect(pins.table.get(pin.cid)).toEqual({ ...pin, isRecursive: false, clusterId: 'third' })
  })
})

describe('Pins.addMany', () => {
  it('reports garbage only when a recursive pin becomes direct', async ({ signal }) => {
    const node = await openTestNode()
    const pinRemoved = vi.spyOn(node.garbage, 'pinRemoved')
    const pin = { ...toPin(inline(one)), mayWeaken: true }
    for (const _ of [1, 2]) await node.pins.addMany([pin], { signal })
    expect(pinRemoved).not.toHaveBeenCalled()
    await node.pins.addMany([{ ...pin, isRecursive: false }], { signal })
    expect(pinRemoved).toHaveBeenCalledOnce()
  })

  it('fetches many small pins from a source with one sync, and without Bitswap', async ({ signal }) => {
    const [node, source] = await Promise.all([openTestNode(), openTestNode()])
    await joinNodes([node, source])
    const leaves = Array.from({ length: 200 }, (_, n) => rawBlock(`leaf ${n}`))
    const [whole, direct] = [parentBlock([one]), parentBlock([two])]
    await putBlocks(source, [...leaves, one, two, whole, direct])
    let syncs = 0
    const sync = node.store.sync.bind(node.store)
    node.store.sync = () => {
      syncs += 1
      return sync()
    }
    await source.libp2p.unhandle('/ipfs/bitswap/1.2.0')

    const pins = [...[...leaves, whole].map(toPin), { ...toPin(direct), isRecursive: false }]
    const progress = { blocks: 0, bytes: 0 }
    expect(await node.pins.addMany(pins, { signal, holderNodes: [nodeId(source)], progress })).toEqual(
      pins.map(() => COPY),
    )
    expect([...node.pins.table.list()]).toHaveLength(pins.length)
    expect({ syncs, blocks: progress.blocks }).toEqual({ syncs: 1, blocks: pins.length + 1 })
    expect(node.store.size(two.cid)).toBeUndefined()
  })

  it('says why a pin has not arrived', async ({ signal }) => {
    const node = await openTestNode()
    const [result] = await node.pins.addMany([{ ...toPin(one), origins: ['nonsense'] }], { signal, stallMs: 10 })
    expect(result).toBeInstanceOf(NotArrivedError)
    expect((result as Error).message).toMatch(/No block of bafk\w+ came for 0.01 s; .*"nonsense"/u)
  })

  it('pins the small pins beside one that does not fit', async ({ signal }) => {
    const [node, source] = await Promise.all([openTestNode({ maxBytes: 100_000 }), openTestNode()])
    await joinNodes([node, source])
    const blocks = [one, rawBlock(bytesOf(200_000, 1)), two]
    await putBlocks(source, blocks)
    const results = await node.pins.addMany(blocks.map(toPin), { signal, holderNodes: [nodeId(source)] })
    expect(results).toEqual([COPY, expect.any(NoSpaceError), COPY])
  })

  it('fetches from an origin', async ({ signal }) => {
    const [node, origin] = await Promise.all([openTestNode({ isPrivate: false }), openTestNode({ isPrivate: false })])
    await putBlocks(origin, [one])
    expect(await node.pins.addMany([{ ...toPin(one), origins: [nodeAddress(origin)] }], { signal })).toEqual([COPY])
  })

  it('counts the bytes of a root once, although its first write finds no space', async ({ signal }) => {
    const [node, origin] = await Promise.all([openTestNode({ isPrivate: false }), openTestNode({ isPrivate: false })])
    await putBlocks(origin, [one])
    vi.spyOn(node.store.space, 'takeFreeSpace').mockResolvedValueOnce(1)

    const progress = { blocks: 0, bytes: 0 }
    await node.pins.addMany([{ ...toPin(one), origins: [nodeAddress(origin)] }], { signal, progress })
    expect(progress).toMatchObject({ blocks: 2, bytes: one.bytes.length })
  })
})

describe('Pins.askOrigins', () => {
  it('asks an outsider only about public pins, and stores nothing', async ({ signal }) => {
    const [node, origin] = await Promise.all([openTestNode(), openTestNode({ isPrivate: false })])
    const [large, secret] = [rawBlock(bytesOf(5_000, 1)), rawBlock('secret')]
    await putBlocks(origin, [one, large, secret])
    const open = [one, large, two].map(({ cid }) => ({ cid, state: 'public' as const, mode: 'recursive' as const }))
    node.access.changeRoots(open, 'first')
    const pins = [one, large, two, secret].map(({ cid }) => ({ cid, origins: ['nonsense', nodeAddress(origin)] }))
    // On a busy computer, a call may end before the origin has responded.
    let answers: boolean[] = []
    while (answers.filter(Boolean).length < 2) answers = await node.pins.askOrigins(pins, signal)
    expect(answers).toEqual([true, true, false, false])
    expect(packedBlocks(node.directory)).toEqual([])
  })
})

describe('BlockStore.readUnchecked', () => {
  it('reads into the given buffer, and leaves it to `get` to record damage', async () => {
    const node = await openTestNode()
    await putBlocks(node, [one, two])
    const into = Buffer.alloc(100)
    const read = await Promise.all(
      [one, two, two].map(({ cid }, at) => node.store.readUnchecked(cid, into.subarray(3 * at))),
    )
    expect([read.join(), into.toString('utf8', 0, 9)]).toEqual(['one,two,two', 'onetwotwo'])
    rot(must(packedBlocks(node.directory)[0]))
    expect(await node.store.readUnchecked(one.cid)).toHaveLength(3)
    expect(await node.store.get(one.cid)).toBeUndefined()
    expect(await node.store.readUnchecked(one.cid)).toBeUndefined()
  })
})
