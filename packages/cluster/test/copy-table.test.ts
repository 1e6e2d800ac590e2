import * as fc from 'fast-check'
import { CID } from 'multiformats/cid'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

import type { Row } from '../src/tracker/copy-row.ts'
import { CopyTable, type NewWork, rowKey } from '../src/tracker/copy-table.ts'
import { cidOf } from './fakes/samples.ts'
import { limitPages } from './tracker-fixture.ts'

let directory: string
let table: CopyTable
const interrupted: string[] = []

async function open(): Promise<void> {
  const onInterrupt = (rows: readonly Pick<Row, 'key'>[]): void => void interrupted.push(...rows.map(({ key }) => key))
  table = new CopyTable({ directory, onChange() {}, onInterrupt, onFailure() {} })
  await table.open()
}

const work = (name: string, more: Partial<NewWork> = {}): NewWork => ({ cid: cidOf(name), queue: 'new', ...more })
const rowOf = async (name: string): Promise<Row | undefined> => (await table.find([cidOf(name)]))[0]

describe('CopyTable', () => {
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'pinset-table-'))
    interrupted.length = 0
    await open()
  })
  afterEach(async () => {
    await table.close()
    await rm(directory, { recursive: true })
  })

  it('gives a row to one step at a time, and ignores the result if its work has begun anew', async () => {
    await table.begin([work('a')])
    const [row] = (await table.take('new', 10)) as [Row]
    await table.begin([work('a', { queue: 'unpin' })])
    expect(interrupted).toEqual([row.key])
    expect(await table.take('unpin', 10)).toEqual([])
    await table.finish([[row, { queue: null, mode: 'recursive' }]])
    expect(await table.take('unpin', 10)).toMatchObject([{ mode: null, status: 'unpinning' }])
  })

  it('gives CIDs that keep no large buffer in memory, because the list of changed pins keeps them', async () => {
    // Only version 0 is a view of the bytes that it was decoded from.
    await table.begin([work('a', { cid: CID.createV1(0x70, cidOf('a').multihash).toV0() })])
    const [{ cid }] = (await table.take('new', 10)) as [Row]
    expect(cid.bytes.buffer.byteLength).toBeLessThanOrEqual(1024)
  })

  it.each([
    ['a CID', Buffer.from(cidOf('a').bytes)],
    ['its schema', Buffer.from('eckedMs INTEGER')],
  ])('begins empty again after a flipped bit in %s', async (where, damaged) => {
    await table.begin([work('a')])
    await table.close()
    const file = join(directory, 'copies.sqlite')
    const bytes = await readFile(file)
    for (let at = bytes.indexOf(damaged); at >= 0; at = bytes.indexOf(damaged)) bytes[at + 3] = damaged.readUint8(3) ^ 1
    await writeFile(file, bytes)
    await open()
    // The start finds a damaged schema. Only a read finds a damaged row.
    const found = await Array.fromAsync(table.pages()).catch((error: unknown) => error)
    expect(found).toMatchObject(where === 'its schema' ? [] : { code: 'ERR_CORRUPT' })
    await table.close()
    await open()
    expect(await Array.fromAsync(table.pages())).toEqual([])
  })

  it('keeps a row in its queue if its work has begun anew there', async () => {
    await table.begin([work('a')])
    const [row] = (await table.take('new', 10)) as [Row]
    await table.begin([work('a')])
    await table.finish([[row, { queue: null }]])
    expect(await table.take('new', 10)).toHaveLength(1)
  })

  it('gives out urgent work first, then the newest, and a paused row only when it is due', async () => {
    for (const each of [work('paused'), work('urgent', { isUrgent: true }), work('old'), work('new')]) {
      await table.begin([each])
      table.skip(1)
    }
    await table.change([[(await rowOf('paused')) as Row, { dueMs: table.nowMs + 3_600_000 }]])
    const next = async (): Promise<string> => String((await table.take('new', 1))[0]?.cid)
    expect([await next(), await next(), await next()]).toEqual(['urgent', 'new', 'old'].map(cidOf).map(String))
    expect(await table.take('new', 1)).toEqual([])
    table.skip(3_600_000)
    expect(await next()).toBe(String(cidOf('paused')))
  })

  it('begins the gathered work before any later read or write', async () => {
    const key = rowKey(cidOf('a'))
    table.gathered.set(key, { cid: key, queue: 'unpin' })
    expect(await rowOf('a')).toMatchObject({ queue: 'unpin' })

    const [row] = (await table.take('unpin', 1)) as [Row]
    table.gathered.set(key, { cid: key, queue: 'new', completeMode: 'recursive' })
    await table.finish([[row, null]])
    expect(await rowOf('a')).toMatchObject({ queue: 'new', mode: null })

    table.gathered.set(key, { cid: key, queue: 'unpin' })
    await table.begin([work('a', { queue: 'hand-over' })])
    expect(await rowOf('a')).toMatchObject({ queue: 'hand-over' })
  })

  it('keeps its rows and its revision across a restart, and frees the rows that were taken', async () => {
    await table.begin([work('a')], 7)
    await table.take('new', 1)
    await table.close()
    await open()
    expect(table.revision).toBe(7)
    expect(await table.take('new', 1)).toHaveLength(1)
  })

  it('never has a revision whose rows a failure has undone', async () => {
    await table.close()
    const restore = limitPages(30)
    await open()
    await table.begin([work('a')], 5)
    const many = Array.from({ length: 5_000 }, (_, n) => work(`${n}`))
    await Promise.all([table.begin(many, 6), table.begin([], 7)])
    expect(table.failure).toMatchObject({ code: 'ENOSPC' })
    expect(await rowOf('0'), 'it stays readable').toBeUndefined()
    await table.close()
    restore()
    await open()
    expect(table.revision).toBe((await rowOf('a')) === undefined ? 0 : 5)
  })

  it('ends its thread while it is not used, and loses nothing', async () => {
    await table.close()
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    try {
      await open()
      await table.begin([work('a')])
      expect(vi.getTimerCount()).toBe(1)
      vi.runAllTimers()
      expect(await rowOf('a')).toMatchObject({ status: 'pin_queued' })
    } finally {
      vi.useRealTimers()
    }
  })

  it('has counts and lists that match its rows after any steps', async () => {
    const queue = fc.constantFrom('new', 'unpin', 'hand-over')
    const change = fc.constantFrom(
      null,
      { queue: null },
      { queue: 'found' } as const,
      { errorCode: 'ERR_IPFS' } as const,
    )
    const damage = fc.constantFrom(undefined, 'none', 'damaged', 'missing')
    const step = fc.record({ name: fc.nat(20), queue, damage, pinBytes: fc.nat(9), change })
    await fc.assert(
      fc.asyncProperty(fc.array(step), async (steps) => {
        for (const { name, change: result, ...more } of steps) {
          await table.begin([work(`${name}`, more)])
          if (name % 2 === 0) await table.finish((await table.take(more.queue, 2)).map((row) => [row, result]))
        }
        const rows: Row[] = []
        for await (const page of table.pages()) rows.push(...page)
        const counts = await table.counts()
        expect(counts.reduce((sum, count) => sum + count.rows, 0)).toBe(rows.length)
        for (const count of counts) {
          expect(rows.filter((row) => row.status === count.status && row.damage === count.damage)).toHaveLength(
            count.rows,
          )
        }
        const statuses = ['pin_error', 'unpin_queued'] as const
        expect(await table.list(statuses, null, 100)).toEqual(
          rows.filter(({ status }) => statuses.some((each) => each === status)),
        )
      }),
      { numRuns: 20 },
    )
  })
})
