/** The memory and the work of streams. The DAGs are small, and reach only low limits. */
import * as dagPb from '@ipld/dag-pb'
import { cidOf, DagLimitError, DagWalk, exportDag, type GetBlock } from '@pinset/dag'
import { UnixFS } from 'ipfs-unixfs'
import type { CID } from 'multiformats/cid'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'

import {
  asFile,
  createDescriber,
  type DirectoryNode,
  ExpansionLimit,
  readEntries,
  readFile,
  readNode,
  writeCar,
  writeTar,
} from '../src/index.ts'

interface Part {
  readonly cid: CID
  readonly bytes: number
}

class Blocks {
  reads = 0
  readonly #blocks = new Map<string, Uint8Array>()
  readonly get: GetBlock = async (cid) => {
    this.reads += 1
    return this.#blocks.get(cid.toString()) as Uint8Array
  }

  /** All leaves of one size share their memory. Nothing here checks hashes. */
  leaves(count: number, bytes: number, seed = ''): Part[] {
    const block = new Uint8Array(bytes)
    return Array.from({ length: count }, (_, at) => {
      const cid = cidOf(Buffer.from(`${seed} ${bytes} ${at}`), 'raw', 'sha2-256', 1)
      this.#blocks.set(cid.toString(), block)
      return { cid, bytes }
    })
  }

  file(parts: readonly Part[]): Part {
    const node = new UnixFS({ type: 'file', blockSizes: parts.map(({ bytes }) => BigInt(bytes)) })
    const links = parts.map(({ cid }) => ({ Hash: cid }))
    return { cid: this.#put(node, links), bytes: Number(node.fileSize()) }
  }

  /** A shard has only other shards as its links. */
  directory(parts: readonly Part[], isShard = false): Part {
    const type = isShard ? { type: 'hamt-sharded-directory' as const, fanout: 256n } : { type: 'directory' as const }
    const links = parts.map(({ cid }, at) => ({ Hash: cid, Name: at.toString(16).padStart(isShard ? 2 : 4, '0') }))
    return { cid: this.#put(new UnixFS(type), links), bytes: 0 }
  }

  #put(node: UnixFS, links: dagPb.PBLink[]): CID {
    const block = dagPb.encode({ Data: node.marshal(), Links: links })
    const cid = cidOf(block, 'dag-pb', 'sha2-256', 1)
    this.#blocks.set(cid.toString(), block)
    return cid
  }
}

type Stream = (blocks: Blocks, cid: CID, limit?: ExpansionLimit) => AsyncGenerator<{ readonly length: number }>

const MIB = 1 << 20
const file: Stream = async function* ({ get }, cid, limit = new ExpansionLimit()) {
  const node = asFile(await readNode(get, cid))
  limit.check(cid, node)
  yield* readFile(get, node, undefined, limit)
}
const listing: Stream = async function* ({ get }, cid, limit) {
  yield* readEntries(get, { cid, node: (await readNode(get, cid)) as DirectoryNode }, limit)
}
const tar: Stream = ({ get }, cid, limit) => writeTar(get, cid, 'root', limit)
const car =
  (scope: 'all' | 'entity', hasDuplicates: boolean): Stream =>
  ({ get }, target, limit) =>
    writeCar(get, { path: [], target, scope, hasDuplicates }, limit)
const REPEATING = { file, tar, 'CAR with duplicates': car('all', true), 'CAR of an entity': car('entity', true) }
const ALL = { ...REPEATING, CAR: car('all', false), export: ({ get }: Blocks, cid: CID) => exportDag(get, cid) }

const low = (): ExpansionLimit => new ExpansionLimit({ freeRepeats: 10, freeBytes: MIB })
const times = (count: number, parts: readonly Part[]): Part[] => Array.from({ length: count }, () => parts).flat()

/** Each level links four times to the level below. */
function nested(levels: number, leaves: readonly Part[], join: (parts: Part[]) => Part): CID {
  let top = join(times(4, leaves))
  for (let level = 1; level < levels; level += 1) top = join(times(4, [top]))
  return top.cid
}

/** Takes chunks until it has this many bytes, and then lets all pending reads finish. */
async function take(stream: ReturnType<Stream>, bytes = Infinity): Promise<number> {
  let taken = 0
  for (let next = await stream.next(); next.done !== true; next = await stream.next()) {
    taken += next.value.length
    if (taken >= bytes) break
  }
  for (let turn = 0; turn < 20; turn += 1) await setImmediate()
  return taken
}

describe.each(Object.entries(ALL))('a stream: %s', (_, stream) => {
  it('reads at most 17 MiB ahead of a consumer that pauses', async () => {
    const blocks = new Blocks()
    const parts = ['a', 'b', 'c'].map((seed) => blocks.file(blocks.leaves(200, MIB, seed)))
    const chunks = stream(blocks, blocks.file(parts).cid)
    for (let taken = 0; taken < 400 * MIB;) {
      taken += await take(chunks, 37 * MIB)
      // Five reads are for the blocks above the leaves.
      expect(blocks.reads - 5 - Math.floor(taken / MIB)).toBeLessThanOrEqual(17)
    }
    await chunks.return(undefined)
  })

  it('does not read more ahead in a deep DAG', async () => {
    const blocks = new Blocks()
    let top = blocks.file(blocks.leaves(20, MIB))
    for (let level = 0; level < 50; level += 1) top = blocks.file([top, ...blocks.leaves(20, MIB, String(level))])
    const chunks = stream(blocks, top.cid)
    await take(chunks, MIB)
    expect(blocks.reads - 52).toBeLessThanOrEqual(33)
    await chunks.return(undefined)
  })

  it('shares its read-ahead with other streams, and gives it back at its end', async () => {
    const blocks = new Blocks()
    const { cid } = blocks.file(blocks.leaves(100, MIB / 4))
    const countReads = async (count: number): Promise<number> => {
      const streams = Array.from({ length: count }, () => stream(blocks, cid))
      blocks.reads = 0
      for (const chunks of streams) await take(chunks, MIB / 4)
      for (const chunks of streams) await chunks.return(undefined)
      return blocks.reads
    }
    const alone = await countReads(1)
    expect(await countReads(20)).toBeLessThan((20 * alone) / 2)
    expect(await countReads(1)).toBe(alone)
  })
})

describe.each(Object.entries(REPEATING))('the expansion limit of a stream: %s', (_, stream) => {
  it('allows a sparse file of 4 GiB', async () => {
    const blocks = new Blocks()
    const cid = nested(7, blocks.leaves(1, MIB / 4), (parts) => blocks.file(parts))
    expect(await take(stream(blocks, cid))).toBeGreaterThanOrEqual(4096 * MIB)
  })

  it.each([
    ['tiny parts', 1, 0],
    ['mostly empty parts', 1024, 10],
    ['too much content', MIB, 0],
  ])('stops a file that repeats %s', async (_kind, bytes, empty) => {
    const blocks = new Blocks()
    const leaves = [...blocks.leaves(1, bytes), ...times(empty, blocks.leaves(1, 0))]
    const cid = nested(7, leaves, (parts) => blocks.file(parts))
    await expect(take(stream(blocks, cid, low()))).rejects.toThrow(DagLimitError)
  })

  it('allows any file without repetition', async () => {
    const blocks = new Blocks()
    const { cid } = blocks.file([...blocks.leaves(2000, 1), ...blocks.leaves(20, MIB)])
    expect(await take(stream(blocks, cid, low()))).toBeGreaterThan(20 * MIB)
  })
})

describe('the expansion limit of directories', () => {
  const archives = Object.entries({ tar, CAR: car('all', true) })

  it.each(archives)('stops repeated folders in a %s, also if their files have content', async (_, stream) => {
    const blocks = new Blocks()
    const cid = nested(7, blocks.leaves(1, 4096), (parts) => blocks.directory(parts))
    await expect(take(stream(blocks, cid, new ExpansionLimit({ freeRepeats: 10 })))).rejects.toThrow(DagLimitError)
  })

  it.each(archives)('allows 50 copies of a folder in a %s', async (_, stream) => {
    const blocks = new Blocks()
    const { cid } = blocks.directory(times(50, [blocks.directory(blocks.leaves(20, 1000))]))
    expect(await take(stream(blocks, cid, low()))).toBeGreaterThan(1_000_000)
  })

  it.each(Object.entries({ listing, tar, CAR: car('entity', true) }))(
    'stops repeated shards without entries in a %s',
    async (_, stream) => {
      const blocks = new Blocks()
      const cid = nested(7, [], (parts) => blocks.directory(parts, true))
      await expect(take(stream(blocks, cid, low()))).rejects.toThrow(DagLimitError)
    },
  )

  it.each(['all', 'entity'] as const)(
    'reads a repeated block once for the scope %s without duplicates',
    async (scope) => {
      const blocks = new Blocks()
      const cid = nested(7, blocks.leaves(1, 1), (parts) => blocks.file(parts))
      await take(car(scope, false)(blocks, cid, low()))
      expect(blocks.reads).toBeLessThanOrEqual(8 * 4)
    },
  )
})

describe('a listing', () => {
  it('reads a block once, although all entries link to it', async () => {
    const blocks = new Blocks()
    const { cid } = blocks.directory(times(100, [blocks.file(blocks.leaves(3, 10))]))
    const describeLink = createDescriber(blocks.get)
    const sizes: number[] = []
    for await (const links of readEntries(blocks.get, {
      cid,
      node: (await readNode(blocks.get, cid)) as DirectoryNode,
    })) {
      for (const { contentBytes } of await Promise.all(links.map(describeLink))) sizes.push(contentBytes)
    }
    expect(sizes).toEqual(Array.from({ length: 100 }, () => 30))
    expect(blocks.reads).toBe(2)
  })
})

describe('DagWalk', () => {
  it('refuses more waiting links than its memory allows, and forgets the visited ones', async () => {
    const blocks = new Blocks()
    using walk = new DagWalk(blocks.get, { maxPendingBytes: 10_000 })
    for (let round = 0; round < 5; round += 1) {
      walk.add(blocks.leaves(20, 1))
      while ((await walk.next()) !== undefined);
    }
    expect(() => walk.add(blocks.leaves(30, 1))).toThrow(DagLimitError)
  })

  it('lets the event loop run, although all blocks are in memory', async () => {
    const blocks = new Blocks()
    const leaves = blocks.leaves(1, 1)
    using walk = new DagWalk(blocks.get)
    const loop = { hasRun: false }
    void setImmediate().then(() => {
      loop.hasRun = true
    })
    for (let steps = 0; !loop.hasRun && steps < 2_000_000; steps += 1) {
      walk.add(leaves)
      await walk.next()
    }
    expect(loop.hasRun).toBe(true)
  })
})
