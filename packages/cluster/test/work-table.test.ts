import type { KeyValueEnvironment, KeyValueReader, KeyValueStore } from '@pinset/storage'
import { MemoryDisk } from '@pinset/storage/testing'
import { describe, expect, it } from 'vitest'

import { type Work, WorkTable } from '../src/tracker/work-table.ts'
import { cidOf } from './fakes/samples.ts'

function workOf(name: string, change: Partial<Work> = {}): Work {
  const work = {
    cid: cidOf(name),
    wanted: 'pin',
    revision: 1,
    sinceMs: 1,
    attempts: 0,
    error: '',
    dueMs: 0,
    search: 'unknown',
    neededBytes: 0,
    damage: 'none',
  } as const
  return { ...work, ...change }
}

const FAILED = { attempts: 1, error: 'no data' }

const textsOf = (works: readonly Work[]): readonly string[] =>
  works.map(({ cid, error }) => `${cid.toString()} ${error}`)

/** An environment that counts the rows that are read from ranges. */
function counting(environment: KeyValueEnvironment): {
  readonly environment: KeyValueEnvironment
  rows: number
  beforeRange: () => Promise<void>
} {
  const counted = { environment: { ...environment, open }, rows: 0, beforeRange: async () => {} }
  async function open(...options: Parameters<KeyValueEnvironment['open']>): Promise<KeyValueStore> {
    const store = await environment.open(...options)
    const snapshot = store.snapshot.bind(store)
    store.snapshot = () => watched(snapshot())
    return watched(store)
  }
  function watched<Reader extends KeyValueReader>(reader: Reader): Reader {
    const range = reader.range.bind(reader)
    reader.range = async function* (...wanted) {
      await counted.beforeRange()
      for await (const chunk of range(...wanted)) {
        counted.rows += chunk.length
        yield chunk
      }
    }
    return reader
  }
  return counted
}

describe('WorkTable', () => {
  it('finds the rows with a rare status without reading the others', async () => {
    const counted = counting(new MemoryDisk().mount())
    const table = await WorkTable.open(counted.environment)
    const all = Array.from({ length: 1000 }, (_, n) => workOf(`${n}`, n === 500 ? FAILED : {}))
    await table.write(
      all.map((after) => ({ before: null, after })),
      7,
    )
    expect(textsOf(await table.page(['pin_error'], null, 10))).toEqual(textsOf(all.slice(500, 501)))
    expect(await table.page(['unpin_error', 'damaged'], null, 10)).toEqual([])
    expect(counted.rows).toBe(1)
  })

  it('has one row for each CID, also after its status has changed', async () => {
    const table = await WorkTable.open(new MemoryDisk().mount())
    const [a, b] = [workOf('a'), workOf('b')]
    const failed = { ...a, ...FAILED }
    await table.write(
      [a, b].map((after) => ({ before: null, after })),
      1,
    )
    await table.write([{ before: a, after: failed }], 2)
    expect(await table.get([a.cid, b.cid])).toEqual([failed, b])
    expect(table.counts).toEqual({ pin_queued: 1, pin_error: 1 })
    expect(textsOf(await table.page(['pin_queued', 'pin_error'], null, 10))).toEqual([...textsOf([failed, b])].sort())
    await table.write([{ before: failed, after: null }], 3)
    expect(await table.get([a.cid, b.cid])).toEqual([undefined, b])
  })

  it('reads a row without the newer fields', async () => {
    const environment = new MemoryDisk().mount()
    const table = await WorkTable.open(environment)
    const work = workOf('a', { search: 'not-found', damage: 'none' })
    await table.write([{ before: null, after: work }], 1)
    await table.close()
    const store = await environment.open('tracker', { create: false })
    // `wanted` is 1, `revision` is 1, and `since_ms` is 1.
    const value = Uint8Array.of(0x08, 1, 0x10, 1, 0x18, 1)
    await store.batch([{ kind: 'put', key: Uint8Array.of(1, ...work.cid.bytes), value }], { sync: false })
    await store.close()
    expect(await (await WorkTable.open(environment)).get([work.cid])).toEqual([workOf('a')])
  })

  it('lists a row also while its status changes', async () => {
    const counted = counting(new MemoryDisk().mount())
    const table = await WorkTable.open(counted.environment)
    const queued = workOf('a')
    const failed = { ...queued, ...FAILED }
    await table.write(
      [failed, workOf('b')].map((after) => ({ before: null, after })),
      1,
    )
    let ranges = 0
    counted.beforeRange = async () => {
      ranges += 1
      if (ranges === 2) await table.write([{ before: failed, after: queued }], 2)
    }
    expect(await table.page(['pin_queued', 'pin_error'], null, 10)).toHaveLength(2)
  })
})
