/** The peer reads large blocks from the packs of its node. */
import type { Block } from '@pinset/dag'
import { FrameSocket, RangeReader } from '@pinset/ipfs-connector'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, constants, openSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'

import { packedBlocks, rot } from '../../../test/support/pack-files.ts'
import { isWindows } from '../../../test/support/tools.ts'
import { readPacks } from '../../ipfs-connector/src/built-in/pack-reads.ts'
import { leaf, parent, readable, store, storeAndPin } from '../../ipfs-connector/test/conformance/blocks.ts'
import { read } from '../../ipfs-connector/test/reading.ts'
import { bytesOf, collect, must } from '../../ipfs-connector/test/samples.ts'
import { connectTo, type TestNode, TestNodes, until } from './test-nodes.ts'

const BLOCK_BYTES = 256 << 10

const nodes = new TestNodes()
afterEach(async () => {
  vi.restoreAllMocks()
  await nodes.close()
})

const largeBlocks = (count: number): Block[] => Array.from({ length: count }, () => leaf(BLOCK_BYTES))

/** Counts the bytes of blocks that pass a socket from now on. */
function countSentBytes(): () => number {
  const { write } = Object.getOwnPropertyDescriptors(FrameSocket.prototype)
  let sentBytes = 0
  vi.spyOn(FrameSocket.prototype, 'write').mockImplementation(function (this: FrameSocket, bytes) {
    sentBytes += bytes.length
    return must(write.value).call(this, bytes)
  })
  return () => sentBytes
}

/** Opening this pipe waits until somebody writes. */
function createPipe({ directory }: Pick<TestNode, 'directory'>): string {
  const path = join(directory, 'pipe')
  execFileSync('mkfifo', [path])
  return path
}

describe('large blocks', () => {
  it('of a file pass no socket, and the node reads one byte for many of them', async () => {
    const node = await nodes.start()
    const content = Buffer.from(bytesOf(32 * BLOCK_BYTES, 1))
    const cid = await node.add(content, 'cid-version=0')
    const root = must(packedBlocks(node.directory).at(-1))
    expect(root.cid.toV0().toString()).toBe(cid)
    const sentBytes = countSentBytes()
    const reads = vi.spyOn(must(node.running).store.disk, 'read')

    expect((await read(node.ipfs, root.cid)).equals(content)).toBe(true)

    expect(sentBytes()).toBe(4 + root.bytes.length)
    const [first, ...others] = reads.mock.calls.map(([{ length }]) => length)
    expect([first, new Set(others)]).toEqual([root.bytes.length, new Set([1])])
    expect(others.length).toBeLessThanOrEqual(5)
  })

  it('are read only as fast as the caller takes them', async () => {
    const [node, block] = [await nodes.start(), leaf(1 << 20)]
    await store(node.ipfs, block)
    const reads = vi.spyOn(RangeReader.prototype, 'read')

    const cids = Array.from({ length: 64 }, () => block.cid)
    const paused = node.ipfs.blocks(cids, { unchecked: true })
    await paused.next()
    await node.id()

    expect(reads.mock.calls.filter(([{ length }]) => length > 1)).toHaveLength(2)
    await paused.return(undefined)
  })

  it('are hashed, and the node records their damage', async () => {
    const node = await nodes.start()
    const [sound, rotten] = [leaf(BLOCK_BYTES), leaf(BLOCK_BYTES)]
    const pin = await storeAndPin(node.ipfs, parent(sound, rotten), sound, rotten)
    rot(must(packedBlocks(node.directory).find(({ cid }) => cid.equals(rotten.cid))))

    expect(await readable(node.ipfs, sound, rotten)).toEqual([true, false])
    expect((await node.ipfs.state()).store.damagedPins.map(String)).toEqual([pin.cid.toString()])
  })

  it('come from the node if compaction moves them during a read', async () => {
    const [node, blocks] = [await nodes.start(), largeBlocks(12)]
    await storeAndPin(node.ipfs, parent(...blocks), ...blocks)
    const cids = blocks.map(({ cid }) => cid)
    const { disk, index } = must(node.running).store
    const chunks: Buffer[] = []

    for await (const chunk of node.ipfs.blocks(cids, { unchecked: true })) {
      chunks.push(Buffer.from(chunk))
      if (chunks.length > 1) continue
      expect(await disk.compact(must(index.packs()[0]).id, new AbortController().signal)).toBe(true)
    }

    const frames = blocks.flatMap(({ bytes }) => [Uint8Array.of(0, 4, 0, 0), bytes])
    expect(Buffer.concat(chunks).equals(Buffer.concat(frames))).toBe(true)
    expect(must(node.running).store.damagedBlocks).toBe(0)
  })

  it('come from the node if compaction has cut their pack', async () => {
    const [node, block] = [await nodes.start(), leaf(BLOCK_BYTES)]
    await store(node.ipfs, block)
    const { disk, index } = must(node.running).store
    const [range] = must(await disk.fileRanges([must(index.location(block.cid.multihash.bytes))]))
    vi.spyOn(disk, 'fileRanges').mockResolvedValueOnce([{ ...must(range), start: must(range).start + 1 }])

    const chunks = await collect(copied(node.ipfs.blocks([block.cid], { unchecked: true })))

    expect(Buffer.concat(chunks).subarray(4).equals(block.bytes)).toBe(true)
  })
})

describe.skipIf(isWindows)('a disk that hangs after the node has named a pack', () => {
  it('gets one thread of the peer, and the node sends the blocks until the disk responds', async () => {
    const [node, blocks] = [await nodes.start(), largeBlocks(10)]
    await store(node.ipfs, ...blocks)
    const path = createPipe(node)
    const ranges = vi.spyOn(must(node.running).store.disk, 'fileRanges')
    ranges.mockImplementation(async (locations) => locations.map((location) => ({ ...location, path })))
    const listeners = process.listenerCount('exit')
    const second = connectTo(node.api)
    onTestFinished(() => second.stop())

    // The node runs in this process, so it can send blocks only while a thread is free.
    const results = await Promise.all([
      readable(node.ipfs, ...blocks.slice(0, 4)),
      readable(second, ...blocks.slice(4, 8)),
    ])
    expect(results.flat()).toEqual(Array<boolean>(8).fill(true))

    const reads = vi.spyOn(RangeReader.prototype, 'read')
    expect(await readable(node.ipfs, must(blocks[8]))).toEqual([true])
    expect(reads.mock.calls.filter(([range]) => range.path === path)).toEqual([])

    const writer = openSync(path, constants.O_RDWR)
    onTestFinished(() => closeSync(writer))
    await until(() => process.listenerCount('exit') === listeners)
    ranges.mockRestore()
    const sentBytes = countSentBytes()
    expect(await readable(node.ipfs, must(blocks[9]))).toEqual([true])
    expect(sentBytes()).toBe(0)
  })

  it('gets no second thread for another pack', async () => {
    const directory = await nodes.directory()
    const [hanging, sound] = [createPipe({ directory }), join(directory, 'sound')]
    writeFileSync(sound, 'x')
    const listeners = process.listenerCount('exit')
    const askNode = vi.fn<() => AsyncIterable<Uint8Array>>(async function* () {})

    const blocks = [hanging, sound].map((path) => ({ cid: leaf().cid, path, start: 0, length: 1 }))
    await Promise.all(blocks.map((block) => collect(readPacks([block], askNode))))

    const writer = openSync(hanging, constants.O_RDWR)
    onTestFinished(() => closeSync(writer))
    await until(() => process.listenerCount('exit') === listeners)
    expect(askNode).toHaveBeenCalledTimes(2)
  })

  it('does not keep the process from ending', async () => {
    const path = createPipe({ directory: await nodes.directory() })
    const module = new URL('../../ipfs-connector/src/built-in/pack-reads.ts', import.meta.url)
    const program = `import { readPacks, settlePackReads } from ${JSON.stringify(module)}
      void readPacks([{ path: ${JSON.stringify(path)}, start: 0, length: 1 }], () => []).next()
      await settlePackReads()
      process.exit(0)`

    const child = spawn(process.execPath, ['-C', 'pinset-source', '--input-type=module', '--eval', program])
    onTestFinished(() => void child.kill('SIGKILL'))

    expect(await once(child, 'exit')).toEqual([null, 'SIGKILL'])
  })
})

/** A chunk of the node is valid only until the next one. */
async function* copied(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) yield Buffer.from(chunk)
}
