/** How long blocks stay without a pin, and which go first. */
import * as dagCbor from '@ipld/dag-cbor'
import { type Block, carHeader, carSection, cidOf } from '@pinset/dag'
import { IncompleteDagError, silentLogger } from '@pinset/interface'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'

import { packedBlocks, rot } from '../../../test/support/pack-files.ts'
import { bytesOf } from '../../ipfs-connector/test/samples.ts'
import { createBlockHandlers, Leases } from '../src/calls/block-calls.ts'
import type { Call } from '../src/calls/call-server.ts'
import { createChangeHandlers } from '../src/calls/pin-calls.ts'
import { type IpfsNode, openNode } from '../src/node.ts'
import type { NodeSettings } from '../src/settings.ts'

const [MINUTE_MS, DAY_MS] = [60_000, 86_400_000]
const KB = 1000
const { signal } = new AbortController()

interface Dag extends Block {
  /** The root comes last. */
  readonly blocks: readonly Block[]
}

let seed = 0
let directory: string
let node: IpfsNode
let skippedMs: number

function createLeaf(): Block {
  seed += 1
  const bytes = bytesOf(10 * KB, seed)
  return { cid: cidOf(bytes, 'raw', 'sha2-256', 1), bytes }
}

function createDag(size: number, shared: readonly Block[] = []): Dag {
  const leaves = [...shared, ...Array.from({ length: size / (10 * KB) }, createLeaf)]
  const bytes = dagCbor.encode(leaves.map(({ cid }) => cid))
  const root = { cid: cidOf(bytes, 'dag-cbor', 'sha2-256', 1), bytes }
  return { ...root, blocks: [...leaves, root] }
}

async function start(settings: Partial<NodeSettings> = {}, logger = silentLogger): Promise<void> {
  node = await openNode({ logger }, { directory, listen: [], leaseMs: 7 * DAY_MS, ...settings })
}

async function upload(blocks: readonly Block[], transfer = node.store.begin()): Promise<void> {
  try {
    for (const { cid, bytes } of blocks) await transfer.put(cid, bytes)
    await transfer.flush()
  } finally {
    transfer[Symbol.dispose]()
  }
}

async function pin(dag: Dag): Promise<Dag> {
  const hold = node.store.begin(dag.cid)
  await upload(dag.blocks)
  await node.pins.addPresent([{ cid: dag.cid, isRecursive: true, clusterId: '' }])
  hold[Symbol.dispose]()
  return dag
}

function remove(dag: Dag): Dag {
  node.pins.remove(dag.cid)
  skippedMs += 1000
  return dag
}

/** Lets the node run for this time, and resolves when it has done what is due then. */
async function pass(ms: number): Promise<void> {
  skippedMs += ms
  const { garbage } = node
  const done = new AbortController()
  // As the peer does.
  garbage.next(done.signal).then(
    () => garbage.permit({ signal }),
    () => {},
  )
  await garbage.collectIfDue()
  done.abort()
}

const countStored = (blocks: readonly Block[]): number =>
  blocks.filter(({ cid }) => node.store.size(cid) !== undefined).length
const areComplete = (...dags: readonly Dag[]): boolean[] => dags.map(({ cid }) => node.store.isComplete(cid))

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'pinset-leases-'))
  skippedMs = 0
  const now = performance.now.bind(performance)
  vi.spyOn(performance, 'now').mockImplementation(() => now() + skippedMs)
})
afterEach(async () => {
  await node.close()
  vi.restoreAllMocks()
  rmSync(directory, { recursive: true })
})

describe('a write that does not fit', () => {
  it('deletes the oldest removed content, and only as much as it needs', async () => {
    await start({ maxBytes: 600 * KB })
    const thesis = await pin(createDag(30 * KB))
    const previews: Dag[] = []
    for (let count = 0; count < 5; count += 1) previews.push(remove(await pin(createDag(100 * KB))))
    remove(thesis)
    await pin(createDag(100 * KB))
    expect(areComplete(thesis, ...previews)).toEqual([true, false, true, true, true, true])
  })

  it('gives a tentative upload the space of garbage, but not of removed content', async () => {
    await start({ maxBytes: 600 * KB })
    const removed = remove(await pin(createDag(300 * KB)))
    await upload(createDag(200 * KB).blocks)
    const add = (bytes: number): Promise<void> => {
      const transfer = node.store.begin()
      transfer.makeTentative()
      return upload(createDag(bytes).blocks, transfer)
    }

    await add(200 * KB)
    await expect(add(400 * KB)).rejects.toThrow(/no space from removed content/u)
    expect(areComplete(removed)).toEqual([true])
  })

  it('uses the space of deleted blocks before it deletes more', async () => {
    await start({ maxBytes: 2000 * KB })
    const thesis = await pin(createDag(1800 * KB))
    await upload(createDag(150 * KB).blocks)
    for await (const _ of node.garbage.collect({ expiredMs: Infinity, signal }));
    expect((await node.store.space.usage()).bytes, 'too little garbage for a compaction').toBeGreaterThan(1950 * KB)
    remove(thesis)
    expect(await node.garbage.freeUpSpace(100 * KB)).toBe(true)
    expect(areComplete(thesis)).toEqual([true])
  })

  it('deletes more if a pack cannot be compacted', async () => {
    await start({ maxBytes: 400 * KB })
    const [oldest, damaged] = [remove(await pin(createDag(100 * KB))), await pin(createDag(100 * KB))]
    await node.close()
    for (const block of packedBlocks(directory)) {
      if (block.cid.equals(damaged.cid)) rot(block)
    }
    await start({ maxBytes: 400 * KB })
    const [older, young] = [remove(await pin(createDag(100 * KB))), remove(await pin(createDag(50 * KB)))]
    await pin(createDag(80 * KB))
    expect(areComplete(oldest, older, young)).toEqual([false, false, true])
  })
})

describe('a reservation', () => {
  it('lets the later of two fetches fail before removed content is deleted', async () => {
    await start({ maxBytes: 1000 * KB })
    const [removed, first, second] = [remove(await pin(createDag(200 * KB))), createDag(600 * KB), createDag(600 * KB)]
    using early = node.store.begin(first.cid)
    using late = node.store.begin(second.cid)
    early.reserve(600 * KB)
    late.reserve(600 * KB)
    await Promise.allSettled([upload(first.blocks.toReversed(), early), upload(second.blocks.toReversed(), late)])

    expect(areComplete(removed, first, second)).toEqual([true, true, false])
  })

  /** 600 kB are free and 400 kB are removed. One fetch reserves 500 kB, and a later fetch 600 kB. */
  async function overbook() {
    await start({ maxBytes: 1000 * KB })
    const [removed, first, second] = [remove(await pin(createDag(400 * KB))), createDag(500 * KB), createDag(600 * KB)]
    const [early, late] = [node.store.begin(first.cid), node.store.begin(second.cid)]
    early.reserve(500 * KB)
    late.reserve(600 * KB)

    const rest = second.blocks.toReversed()
    for (const { cid, bytes } of rest.splice(0, 46)) await late.put(cid, bytes)
    await late.flush()
    return { removed, first, second, early, late, rest }
  }

  it('keeps removed content while the later fetch pauses', async () => {
    const { removed, first, early, late, rest } = await overbook()
    const looks = vi.spyOn(node.store, 'size')
    const fetching = upload(first.blocks.toReversed(), early)
    await vi.waitUntil(() => looks.mock.calls.length > 0, { timeout: 20_000 }) // Space has run out.

    await expect(upload(rest, late)).rejects.toThrow('Other downloads')
    await fetching
    expect(areComplete(removed, first)).toEqual([true, true])
  })

  it('leaves a stalled later fetch its blocks, which may be the last copy', async () => {
    const { first, second, early } = await overbook()
    skippedMs += MINUTE_MS
    await upload(first.blocks.toReversed(), early)

    expect(countStored(second.blocks)).toBe(46)
  })

  it.each(['stalled', 'ended'])('does not count after its fetch has %s', async (state) => {
    const { second, early, late, rest } = await overbook()
    if (state === 'ended') early[Symbol.dispose]()
    else skippedMs += MINUTE_MS
    await upload(rest, late)

    expect(areComplete(second)).toEqual([true])
  })

  it('keeps removed content from the later fetch after the earlier fetch has taken the room', async () => {
    await start({ maxBytes: 1000 * KB })
    const [removed, first, second] = [remove(await pin(createDag(200 * KB))), createDag(600 * KB), createDag(600 * KB)]
    const [early, late] = [node.store.begin(first.cid), node.store.begin(second.cid)]
    early.reserve(600 * KB)
    late.reserve(600 * KB)
    await pin(first)
    early.endAsPinned()

    await expect(upload(second.blocks.toReversed(), late)).rejects.toThrow('Other downloads')
    expect(areComplete(removed)).toEqual([true])
  })
})

describe('the reclaimable bytes', () => {
  /** In kB, without the bytes of roots and headers. */
  async function report(): Promise<number> {
    skippedMs += MINUTE_MS
    const { reclaimableBytes = 0 } = await node.store.space.reportStorage()
    return 10 * Math.floor(reclaimableBytes / (10 * KB))
  }

  it('follow pins and unpins, and count a shared block once, also after a restart', async () => {
    await start()
    const shared = createLeaf()
    const [first, second] = [await pin(createDag(20 * KB, [shared])), createDag(40 * KB, [shared])]
    await upload(second.blocks)
    expect(await report()).toBe(40)
    await pin(second)
    expect(await report()).toBe(0)
    remove(first)
    expect(await report()).toBe(20)
    remove(second)
    await node.close()
    await start()
    expect(await report()).toBe(70)
  })

  it('give no room beyond the limit', async () => {
    await start()
    await pin(createDag(50 * KB))
    remove(await pin(createDag(50 * KB)))
    await node.close()

    await start({ maxBytes: 75 * KB })

    expect(await report()).toBe(20)
  })

  it('do not grow during a compaction', async () => {
    await start()
    remove(await pin(createDag(500 * KB)))
    await pin(createDag(2500 * KB))
    const interrupted = new AbortController()
    const { index } = node.store
    const truncatePack = index.truncatePack.bind(index)
    vi.spyOn(index, 'truncatePack').mockImplementation((pack, bytes) => {
      interrupted.abort()
      return truncatePack(pack, bytes)
    })

    await expect(Array.fromAsync(node.garbage.collect({ signal: interrupted.signal }))).rejects.toThrow('abort')

    expect(await report()).toBe(500)
  })

  it('leave out a running fetch', async () => {
    await start()
    const { cid, blocks } = createDag(30 * KB)
    const fetch = node.store.begin(cid)
    for (const block of blocks.slice(1)) await fetch.put(block.cid, block.bytes)
    await fetch.flush()
    expect(await report()).toBe(0)
    fetch[Symbol.dispose]()
    expect(await report()).toBe(20)
  })

  it('are counted once for many refusals, and again after an unpin', async () => {
    await start({ maxBytes: 1000 * KB })
    const measure = async (): Promise<number | undefined> =>
      (await node.store.space.measureUnlessFits(2000 * KB))?.reclaimableBytes
    const pinned = await pin(createDag(50 * KB))
    remove(await pin(createDag(30 * KB)))
    await measure()
    await upload([createLeaf()])

    const all = vi.spyOn(node.store.db, 'all')
    expect(await measure()).toBeCloseTo(40 * KB, -4)
    expect(all.mock.calls.filter(([sql]) => sql.includes('links'))).toEqual([])
    await node.pins.table.change(() => remove(pinned))
    expect(await measure()).toBeCloseTo(90 * KB, -4)
  })

  it('are not counted again while nothing changes', async () => {
    await start()
    remove(await pin(createDag(30 * KB)))
    await report()
    const all = vi.spyOn(node.store.db, 'all')
    expect(await report()).toBe(30)
    expect(all.mock.calls.filter(([sql]) => sql.includes('links'))).toEqual([])
  })
})

describe('an almost full disk', () => {
  it('keeps removed content while a young upload without a pin has the space', async () => {
    await start({ maxBytes: 1000 * KB })
    const [removed, unpinned] = [remove(await pin(createDag(100 * KB))), createDag(860 * KB)]
    await pass(DAY_MS)
    await upload(unpinned.blocks)
    await pass(MINUTE_MS)
    expect(areComplete(removed, unpinned)).toEqual([true, true])
    await pass(10 * MINUTE_MS)
    expect(areComplete(removed, unpinned)).toEqual([true, false])
  })

  it('keeps removed content while a tentative fetch has the space', async () => {
    await start({ maxBytes: 1000 * KB })
    const [removed, film] = [remove(await pin(createDag(100 * KB))), createDag(860 * KB)]
    using fetch = node.store.begin(film.cid)
    fetch.makeTentative()
    for (const { cid, bytes } of film.blocks) await fetch.put(cid, bytes)
    await fetch.flush()
    await pass(DAY_MS)
    expect(areComplete(removed)).toEqual([true])
  })

  it('loses the oldest removed content, but no upload of the last minutes', async () => {
    await start({ maxBytes: 1000 * KB })
    const [old, young] = [remove(await pin(createDag(100 * KB))), remove(await pin(createDag(100 * KB)))]
    await pin(createDag(760 * KB))
    await pass(MINUTE_MS)
    expect(areComplete(old, young)).toEqual([true, true])
    await pass(10 * MINUTE_MS)
    expect(areComplete(old, young)).toEqual([false, true])
    expect(await node.store.space.bytesToFreeIfAlmostFull()).toBe(0)
  })
})

describe('a lease', () => {
  it('begins at the removal of a pin, and ends by itself', async () => {
    await start()
    const dag = await pin(createDag(30 * KB))
    await pass(30 * DAY_MS)
    remove(dag)
    await pass(6.9 * DAY_MS)
    expect(areComplete(dag)).toEqual([true])
    await pass(0.2 * DAY_MS)
    expect(await node.store.space.usage()).toMatchObject({ blocks: 0, bytes: 0 })
  })

  it('begins when a recursive pin becomes direct', async () => {
    await start()
    const dag = await pin(createDag(30 * KB))
    await pass(30 * DAY_MS)
    await node.pins.addPresent([{ cid: dag.cid, isRecursive: false, clusterId: '', mayWeaken: true }])
    await pass(6.9 * DAY_MS)
    expect(countStored(dag.blocks)).toBe(4)
    await pass(0.2 * DAY_MS)
    expect(countStored(dag.blocks)).toBe(1)
  })

  it('keeps the blocks that it shares with an older one', async () => {
    await start()
    const [linked, uploaded] = [createLeaf(), createLeaf()]
    const old = remove(await pin(createDag(30 * KB, [linked, uploaded])))
    const young = await pin(createDag(30 * KB, [linked]))
    await pass(3 * DAY_MS)
    remove(young)
    await upload([uploaded])
    await pass(5 * DAY_MS)
    expect([countStored(old.blocks), countStored([uploaded]), ...areComplete(young)]).toEqual([2, 1, true])
  })

  it.each(['upload', 'fetch'])('begins again at the end of a long %s that has made no pin', async (kind) => {
    await start()
    const { cid, blocks } = createDag(30 * KB)
    const arrived = kind === 'upload' ? blocks.slice(0, 2) : blocks.slice(2).toReversed()
    const transfer = kind === 'upload' ? node.store.begin() : node.store.begin(cid)
    for (const block of arrived) await transfer.put(block.cid, block.bytes)
    await transfer.flush()
    await pass(8 * DAY_MS)
    await pass(3 * DAY_MS)
    transfer[Symbol.dispose]()
    await pass(6.9 * DAY_MS)
    expect(countStored(blocks)).toBe(2)
    await pass(0.2 * DAY_MS)
    expect(countStored(blocks)).toBe(0)
  })

  it('goes on after a restart, whatever the date is', async () => {
    await start()
    const dag = remove(await pin(createDag(30 * KB)))
    await pass(4 * DAY_MS)
    await node.close()
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 1000 * DAY_MS })
    onTestFinished(() => void vi.useRealTimers())
    await start()
    await pass(2.9 * DAY_MS)
    expect(areComplete(dag)).toEqual([true])
    await pass(0.2 * DAY_MS)
    expect(areComplete(dag)).toEqual([false])
  })

  it('begins anew for all blocks when the index is lost, and does not end before the peer has reconciled', async () => {
    await start()
    const dag = await pin(createDag(30 * KB))
    await pass(30 * DAY_MS)
    await node.close()
    rmSync(join(directory, 'blocks', 'index.sqlite'))
    await start()
    await pass(6.9 * DAY_MS)
    expect(areComplete(dag)).toEqual([true])
    await node.close()
    await start({ awaitReconciliation: true })
    await pass(30 * DAY_MS)
    expect(areComplete(dag)).toEqual([true])
    node.garbage.allow()
    await pass(0)
    expect(areComplete(dag)).toEqual([false])
  })
})

describe('a damaged pin in a rebuilt index', () => {
  it.each(['inner', 'root'])('keeps the blocks below its lost %s block until it is repaired', async (kind) => {
    await start()
    const inner = await pin(createDag(30 * KB))
    const root = await pin(createDag(0, [inner]))
    const removed = remove(await pin(createDag(30 * KB)))
    const lost = kind === 'root' ? root : inner
    await node.close()
    for (const block of packedBlocks(directory)) {
      if (block.cid.equals(lost.cid)) rot(block)
    }
    rmSync(join(directory, 'blocks', 'index.sqlite'))
    const warnings: string[] = []
    await start({ awaitReconciliation: true }, { ...silentLogger, warn: (message) => void warnings.push(message) })
    const restore = async ({ cid }: Block): Promise<unknown> =>
      await createChangeHandlers(node).apply(
        {
          clusterId: '',
          pins: [{ cid, mode: 'recursive', keepsIncomplete: true }],
          unpins: [],
          fetches: [],
          holderNodes: [],
          stallMs: 0,
        },
        { signal, send: (_progress) => {} } as Call,
      )
    await restore(root)
    node.garbage.allow()
    // A hand-over asks for the same, also for content that has never arrived.
    await restore(createDag(10 * KB))
    for (const _ of [1, 2]) await pass(8 * DAY_MS)
    expect(countStored(inner.blocks.slice(0, -1))).toBe(3)
    expect(warnings).toEqual([expect.stringContaining('a pin lacks blocks')])

    await upload([lost])
    await pass(MINUTE_MS)
    expect(areComplete(root, removed)).toEqual([true, false])
  })
})

describe('an upload in parts', () => {
  it('keeps a part that has named its root too early', async () => {
    await start({ maxBytes: 1000 * KB })
    await pin(createDag(800 * KB))
    remove(await pin(createDag(100 * KB)))
    const dag = createDag(160 * KB)
    const { importBlocks } = createBlockHandlers(node, new Leases(node))
    const send = async (blocks: readonly Block[]): Promise<unknown> => {
      const call: Pick<Call, 'read' | 'report' | 'signal'> = {
        signal,
        report() {},
        async *read(onRoots) {
          yield Buffer.concat([carHeader([dag.cid]), ...blocks.flatMap(carSection)])
          onRoots([dag.cid])
        },
      }
      return await importBlocks({ lease: 'upload' }, call as Call)
    }

    await expect(send(dag.blocks.slice(8))).rejects.toThrow(IncompleteDagError)
    await send(dag.blocks.slice(0, 8))

    expect(areComplete(dag)).toEqual([true])
  })

  it('keeps its first part if removed content has just enough space for the second', async () => {
    await start({ maxBytes: 1000 * KB })
    await pin(createDag(800 * KB))
    remove(await pin(createDag(100 * KB)))
    const dag = createDag(160 * KB)

    for (const blocks of [dag.blocks.slice(0, 8), dag.blocks.slice(8)]) {
      const part = node.store.begin()
      part.keepAsPart()
      await upload(blocks, part)
    }

    expect(areComplete(dag)).toEqual([true])
  })
})
