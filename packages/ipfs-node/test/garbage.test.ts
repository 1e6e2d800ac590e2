import * as dagCbor from '@ipld/dag-cbor'
import { blockLinks, CidSet } from '@pinset/dag'
import { ClassicLevel } from 'classic-level'
import * as fc from 'fast-check'
import type { CID } from 'multiformats/cid'
import { existsSync } from 'node:fs'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'

import { must } from '../../kubo-rpc/test/samples.ts'
import type { Bitswap } from '../src/bitswap/bitswap.ts'
import { BlockFiles } from '../src/blockstore/block-files.ts'
import { BlockStore } from '../src/blockstore/block-store.ts'
import { cidOf } from '../src/blockstore/codecs.ts'
import { WriteGuard } from '../src/blockstore/write-guard.ts'
import { NodeError } from '../src/errors.ts'
import { PinTable } from '../src/pins/pin-table.ts'
import { Pins } from '../src/pins/pins.ts'
import { until } from './test-nodes.ts'

interface Block {
  readonly cid: CID
  readonly bytes: Uint8Array
}

function blockOf(value: unknown): Block {
  const bytes = dagCbor.encode(value)
  return { cid: cidOf(bytes, 'dag-cbor', 'sha2-256', 1), bytes }
}

/** Each list has the numbers of earlier blocks that a block links to, so DAGs overlap. */
const dags = fc.array(fc.array(fc.nat(), { maxLength: 4 }), { minLength: 3, maxLength: 25 }).map((shape) => {
  const blocks: Block[] = []
  for (const [index, links] of shape.entries()) {
    const below = index === 0 ? [] : links.map((link) => blocks[link % index]?.cid)
    // Every third block is large enough for a file.
    blocks.push(blockOf({ index, below, text: 'x'.repeat(index % 3 === 0 ? 20_000 : 0) }))
  }
  return blocks
})
const steps = fc.array(
  fc.record({
    kind: fc.constantFrom('pin', 'pin', 'pin direct', 'unpin', 'unpin', 'import', 'collect', 'give up'),
    target: fc.nat(),
    /** Steps with the same number run at the same time. */
    round: fc.nat(3),
  }),
  { minLength: 8, maxLength: 24 },
)
/** The part of all blocks that fits on the disk. */
const roominess = fc.constantFrom(0.4, 0.6, 0.8, 2)

describe('garbage collection', () => {
  it('deletes exactly the unneeded blocks, with any other calls at the same time, even when the disk is full', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'pinset-garbage-'))
    const db = new ClassicLevel<string, unknown>(join(directory, 'data'), { valueEncoding: 'json' })
    let run = 0
    try {
      await fc.assert(
        fc.asyncProperty(dags, steps, roominess, async (blocks, plan, share) => {
          const capacity = share * blocks.reduce((sum, { bytes }) => sum + bytes.byteLength, 0)
          run += 1
          await db.clear()
          const store = new BlockStore({
            directory: join(directory, String(run)),
            reservedBytes: 0,
            freeBytes: async () => capacity - (await store.usage()).bytes,
            onPut: () => {},
            freeUpSpace: async () => (await collect(pins)) > 0,
          })
          await store.open()
          const table = new PinTable(db)
          const bitswap = bitswapOf(blocks)
          const pins = new Pins({ table, store, bitswap }, { onPin: () => {}, onUnpin: () => {} })
          await play(blocks, plan, { store, table, pins })
          await store.close()
        }),
        { numRuns: 15 },
      )
    } finally {
      await db.close()
      await rm(directory, { recursive: true })
    }
  }, 60_000)
})

/** @returns the number of deleted blocks. */
async function collect(pins: Pins): Promise<number> {
  let count = 0
  for await (const _ of pins.collectGarbage(new AbortController().signal)) count += 1
  return count
}

/** Another node that has all blocks. */
function bitswapOf(blocks: readonly Block[]): Pick<Bitswap, 'get'> {
  const known = new Map(blocks.map(({ cid, bytes }) => [cid.toString(), bytes]))
  return {
    get: async (cid, { transfer, signal }) => {
      const here = await transfer.get(cid)
      if (here !== undefined) return here
      await new Promise(setImmediate)
      signal?.throwIfAborted()
      const bytes = must(known.get(cid.toString()))
      await transfer.put(cid, bytes)
      return bytes
    },
  }
}

async function play(
  blocks: readonly Block[],
  plan: readonly { readonly kind: string; readonly target: number; readonly round: number }[],
  { store, table, pins }: { readonly store: BlockStore; readonly table: PinTable; readonly pins: Pins },
): Promise<void> {
  const signal = new AbortController().signal
  const act = async (kind: string, cid: CID): Promise<void> => {
    if (kind === 'pin') await pins.add(cid, { isRecursive: true, name: '', signal })
    else if (kind === 'pin direct') await pins.add(cid, { isRecursive: false, name: '', signal })
    else if (kind === 'give up') await pins.add(cid, { isRecursive: true, name: '', signal: AbortSignal.timeout(1) })
    else if (kind === 'unpin') await pins.remove(cid, true)
    else if (kind === 'collect') await collect(pins)
    else {
      const transfer = store.begin()
      try {
        for (const block of blocks) await transfer.put(block.cid, block.bytes)
        await transfer.settle()
        await pins.addWritten(cid, '')
      } finally {
        transfer.end()
      }
    }
  }
  for (const round of [0, 1, 2, 3]) {
    const together = plan.filter((step) => step.round === round)
    await Promise.all(
      together.map(async ({ kind, target }) => {
        const { cid } = must(blocks[target % blocks.length])
        try {
          await act(kind, cid)
        } catch (err) {
          // The CID was not pinned, or already pinned recursively, or the call was aborted.
          if (!(err instanceof NodeError) && (err as Error).name !== 'TimeoutError') throw err
        }
      }),
    )
    await checkPinned(table, store)
  }
  // An aborted pin may still write the block that it was waiting for.
  await until(async () => {
    await collect(pins)
    return (await store.usage()).blocks === (await checkPinned(table, store))
  })
}

/** Checks that every block of every pin is on disk. @returns the number of these blocks. */
async function checkPinned(table: PinTable, store: BlockStore): Promise<number> {
  const needed = new Set<string>()
  for await (const { cid: root, isRecursive } of table.list()) {
    const waiting = [root]
    for (let cid = waiting.pop(); cid !== undefined; cid = waiting.pop()) {
      const bytes = await store.get(cid)
      if (bytes === undefined) throw new Error(`a block of pin ${root.toString()} is gone`)
      needed.add(cid.toString())
      if (isRecursive) waiting.push(...blockLinks(cid, bytes))
    }
  }
  return needed.size
}

it('keeps a block whose transfer ends while pins are being listed', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'pinset-garbage-'))
  try {
    const store = new BlockStore({ directory, onPut: () => {} })
    await store.open()
    const bytes = Buffer.from('new')
    const cid = cidOf(bytes, 'raw', 'sha2-256', 1)
    const transfer = store.begin()
    await transfer.put(cid, bytes)
    await transfer.settle()
    const collection = store.collectGarbage(async () => {
      transfer.end()
      return new CidSet()
    })
    for await (const { digest } of collection) expect(digest).toBeUndefined()
    expect(Buffer.from((await store.get(cid)) ?? [])).toEqual(bytes)
    await store.close()
  } finally {
    await rm(directory, { recursive: true })
  }
})

it('fetches a pinned block again that the disk has lost, and keeps the blocks below', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'pinset-garbage-'))
  const db = new ClassicLevel<string, unknown>(join(directory, 'data'), { valueEncoding: 'json' })
  try {
    const leaf = blockOf({ text: 'leaf' })
    const root = blockOf({ leaf: leaf.cid, text: 'x'.repeat(20_000) }) // large enough for a file
    const store = new BlockStore({ directory: join(directory, 'blocks'), onPut: () => {} })
    await store.open()
    const pins = new Pins(
      { table: new PinTable(db), store, bitswap: bitswapOf([leaf, root]) },
      { onPin: () => {}, onUnpin: () => {} },
    )
    await pins.add(root.cid, { isRecursive: true, name: '', signal: new AbortController().signal })
    const names = await readdir(join(directory, 'blocks'), { recursive: true })
    const file = join(directory, 'blocks', must(names.find((name) => /\w{68}$/.test(name))))
    await rm(file)
    expect(await store.get(root.cid)).toBeUndefined()

    expect(await collect(pins)).toBe(0)
    expect(Buffer.from((await store.get(root.cid)) ?? []).equals(root.bytes)).toBe(true)
    await until(() => existsSync(file))
    await store.close()
  } finally {
    await db.close()
    await rm(directory, { recursive: true })
  }
})

it('says what to do when the disk is full, and can still remove pins then', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'pinset-full-'))
  try {
    const store = new BlockStore({ directory, onPut: () => {}, reservedBytes: Number.MAX_SAFE_INTEGER })
    await store.open()
    const bytes = Buffer.from('no room')
    const transfer = store.begin()
    await transfer.put(cidOf(bytes, 'raw', 'sha2-256', 1), bytes)
    const other = store.begin()
    expect(await other.get(cidOf(bytes, 'raw', 'sha2-256', 1))).toEqual(bytes)

    await expect(transfer.settle()).rejects.toThrow(/no space left on the disk.*remove pins/)
    await expect(other.settle()).rejects.toThrow(/no space left/)
    await store.close()
  } finally {
    await rm(directory, { recursive: true })
  }
})

it('deletes garbage when a quota refuses a file, although the disk has free bytes', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'pinset-quota-'))
  const write = vi.spyOn(BlockFiles.prototype, 'write')
  try {
    write.mockRejectedValueOnce(Object.assign(new Error('quota exceeded'), { code: 'EDQUOT' }))
    const freeUpSpace = vi.fn<() => Promise<boolean>>(async () => true)
    const store = new BlockStore({ directory, onPut: () => {}, freeUpSpace })
    await store.open()
    const bytes = Buffer.alloc(100_000)
    const transfer = store.begin()
    await transfer.put(cidOf(bytes, 'raw', 'sha2-256', 1), bytes)
    await transfer.settle()
    expect(freeUpSpace).toHaveBeenCalledOnce()
    await store.close()
  } finally {
    write.mockRestore()
    await rm(directory, { recursive: true })
  }
})

it('reports no write as successful after a failed write to a database', async () => {
  const failures: unknown[] = []
  const guard = new WriteGuard((err) => failures.push(err))
  const full = new Error('IO error: No space left on device')
  const behind = Promise.withResolvers<void>()
  const writes = [guard.write(() => Promise.reject(full)), guard.write(() => behind.promise)]
  await expect(writes[0]).rejects.toMatchObject({ code: 'ENOSPC' })
  behind.resolve()
  await expect(writes[1]).rejects.toBe(full)
  await expect(guard.write(() => Promise.reject(new Error('not called')))).rejects.toBe(full)
  expect(failures).toEqual([full])
})
