import { pinStored } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { packedBlocks, packFiles, rot } from '../../../test/support/pack-files.ts'
import { bytesOf, must } from '../../ipfs-connector/test/samples.ts'
import { ReadOnlyStore } from '../src/blockstore/read-only-store.ts'
import { KuboNode, type TestNode, TestNodes } from './test-nodes.ts'

const nodes = new TestNodes()
afterEach(() => nodes.close())

/** Four leaves and their root. */
const content = bytesOf(1_000_000, 1)

const damagedPins = async ({ ipfs }: TestNode): Promise<string[]> => (await ipfs.state()).store.damagedPins.map(String)

async function restart(node: TestNode, change: () => void): Promise<TestNode> {
  await node.running?.close()
  change()
  return await nodes.start({ directory: node.directory, awaitReconciliation: true })
}

describe('verification', () => {
  it('finds damaged and missing blocks of pins, and fetches them from other nodes', async () => {
    const [node, other] = [await nodes.start(), await nodes.start()]
    const cid = await node.add(content)
    await other.connect(node)
    await other.pin(cid)
    expect(await node.verify(cid)).toMatchObject({ repaired: 0, lost: [] })

    const blocks = packedBlocks(node.directory)
    rot(must(blocks[0]))
    truncateSync(must(blocks.at(-1)).file, must(blocks.at(-1)).start)
    expect(await node.verify(cid)).toMatchObject({ repaired: 2, lost: [] })
    expect(await node.verify(cid)).toMatchObject({ repaired: 0, lost: [] })
    await other.running?.close()
    expect((await node.cat(cid)).equals(content)).toBe(true)
  })

  it('names the blocks that no other node has, and remembers the damage until it is repaired', async () => {
    let node = await nodes.start()
    const cid = await node.add(content)
    const damaged = must(packedBlocks(node.directory)[1])
    rot(damaged)
    expect((await node.verify(cid, 100)).lost.map(String)).toEqual([damaged.cid.toString()])
    node = await restart(node, () => {})
    expect(await damagedPins(node)).toEqual([cid])
    const { lost, copy } = await node.verify(cid, 100)
    expect([lost.join(), copy.state]).toEqual([damaged.cid.toString(), 'damaged'])

    await node.add(content)
    expect(await damagedPins(node)).toEqual([])
    expect(await node.verify(cid, 100)).toMatchObject({ blocks: 5, lost: [] })
  })

  it('keeps a block that could not be read for a while, and the blocks below it', async () => {
    const node = await nodes.start()
    const cid = await node.add(content)
    const root = must(packedBlocks(node.directory).at(-1))
    const sound = readFileSync(root.file)
    rot(root)
    expect((await node.verify(cid, 100)).lost.map(String)).toEqual([cid])
    expect(await node.collectGarbage()).toEqual([])

    writeFileSync(root.file, sound)
    expect(await node.verify(cid, 100)).toMatchObject({ blocks: 5, repaired: 0, lost: [] })
    expect(await damagedPins(node)).toEqual([])
  })
})

describe('the directory of the blocks', () => {
  it('notices a deleted pack at the next health check, and also its return', async () => {
    const node = await nodes.start()
    const cid = await node.add(content)
    const pack = must(packFiles(node.directory)[0])
    renameSync(pack, join(node.directory, 'away'))
    expect(await damagedPins(node)).toEqual([cid])
    renameSync(join(node.directory, 'away'), pack)
    expect(await damagedPins(node)).toEqual([])
  })

  it('fails the health check when it was replaced', async () => {
    const node = await nodes.start()
    renameSync(join(node.directory, 'blocks'), join(node.directory, 'away'))
    mkdirSync(join(node.directory, 'blocks'))
    await expect(node.ipfs.state()).rejects.toThrow(/was deleted or replaced/u)
  })

  it('fails the health check when its disk refuses a write', async () => {
    const directory = await nodes.directory()
    mkdirSync(join(directory, 'blocks', 'disk-check'), { recursive: true })
    const node = await nodes.start({ directory })
    const health = (): Promise<string> => node.ipfs.state().then(() => 'works', String)
    await expect.poll(health, { timeout: 10_000 }).toMatch(/does not work/u)
  })

  it('is not created again in a folder that has become empty', async () => {
    const settings = { directory: await nodes.directory(), marker: join(await nodes.directory(), 'marker') }
    await (await nodes.start(settings)).running?.close()
    rmSync(settings.directory, { recursive: true })
    mkdirSync(settings.directory)
    await expect(nodes.start(settings)).rejects.toThrow(/seems not to be mounted/u)
  })

  it.each([
    ['deleted', (path: string) => rmSync(path)],
    ['overwritten', (path: string) => writeFileSync(path, bytesOf(50_000, 3))],
  ])('rebuilds an index that was %s, and deletes nothing before the pins are back', async (_, damage) => {
    let node = await nodes.start()
    const cid = await node.add(content)
    node = await restart(node, () => damage(join(node.directory, 'blocks', 'index.sqlite')))
    await expect(node.collectGarbage()).rejects.toThrow(/has not compared its pins/u)

    const missing = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy'
    const pins = [cid, missing].map((text) => ({ cid: CID.parse(text), mode: 'recursive' as const, name: '' }))
    expect(await pinStored(node.ipfs, pins)).toEqual([expect.objectContaining({}), undefined])
    await node.ipfs.reconciled((await node.ipfs.state()).store.instance)
    expect(await node.collectGarbage()).toEqual([])
    expect((await node.cat(cid)).equals(content)).toBe(true)
  })

  it('loses nothing if the index is older than a compaction', async () => {
    let node = await nodes.start()
    const removed = await node.add(bytesOf(3_000_000, 4))
    const cid = await node.add(content)
    const [index, old] = [join(node.directory, 'blocks', 'index.sqlite'), join(node.directory, 'old')]
    await node.running?.close()
    cpSync(index, old)
    node = await nodes.start({ directory: node.directory })
    await node.unpin(removed)
    await node.collectGarbage()
    expect(packedBlocks(node.directory)).toHaveLength(5)

    node = await restart(node, () => cpSync(old, index))
    expect(await damagedPins(node)).toEqual([removed])
    expect((await node.cat(cid)).equals(content)).toBe(true)
  })

  it('gives every sound block to an offline reader, even without an index and after a damaged length', async () => {
    const node = await nodes.start()
    await node.add(content)
    await node.running?.close()
    const [first, second, ...others] = packedBlocks(node.directory)
    const { file, start, bytes } = must(first)
    writeFileSync(file, readFileSync(file).fill(0, start + bytes.length, start + bytes.length + 4))
    rmSync(join(node.directory, 'blocks', 'index.sqlite'))

    using store = new ReadOnlyStore(join(node.directory, 'blocks'))
    expect(await store.get(must(second).cid)).toBeUndefined()
    for (const block of others) expect(block.bytes.equals(must(await store.get(block.cid)))).toBe(true)
  })

  it.skipIf(!hasKubo)('has packs that Kubo imports', async () => {
    await using kubo = await TestKubo.start()
    const node = await nodes.start()
    const cid = await node.add(content)
    const other = new KuboNode(await kubo.url())
    for (const path of packFiles(node.directory)) await other.importCar(readFileSync(path))
    expect((await other.cat(cid, { offline: true })).equals(content)).toBe(true)
  })
})
