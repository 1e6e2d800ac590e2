import { createIdempotencyKey, InvalidRequestError, RefusedError } from '@pinset/replica'
import { MemoryDisk } from '@pinset/storage/testing'
import { buffer } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'

import { ACCOUNTS, balanceOn, bank, createCluster, type Deposit, ONE } from './accounts.ts'
import { createDirectory, LOOPBACK, startCounter, sumOf } from './programs.ts'

const withKey = () => ({ idempotencyKey: createIdempotencyKey() })

describe('a write with an idempotency key', { timeout: 60_000 }, () => {
  it('takes effect once, although a read does not show it before the repetition', async () => {
    const directory = createDirectory()
    const disk = new MemoryDisk({ location: directory })
    const node = await startCounter({ listen: LOOPBACK, directory, storage: () => disk.mount() })
    await node.propose(0)
    const synced = Promise.withResolvers<void>()
    disk.intercept = () => synced.promise

    const key = withKey()
    try {
      await expect(node.propose(1, { ...key, signal: AbortSignal.timeout(50) })).rejects.toThrow('timeout')
      expect(await sumOf(node)).toBe(0)
    } finally {
      synced.resolve()
    }

    expect((await node.propose(1, key)).outcome).toBe(1)
    expect(await sumOf(node)).toBe(1)
  })

  it('gets its first response after a restart, a snapshot and a rollback, and a watch shows it once', async () => {
    const start = createCluster()
    const key = withKey()
    const founder = await start('a', bank)
    const backup = await buffer(founder.backup())
    const first = await founder.propose(ONE, key)

    const [a, b] = [await start('a', bank), await start('b', bank)]
    const next = b.watch()[Symbol.asyncIterator]().next()
    const other = { name: 'bob', amount: 7 }
    expect(await Promise.all([b.propose(other), b.propose(ONE, key)])).toMatchObject([{ outcome: 7 }, first])
    expect((await next).value).toMatchObject({ commands: [other] })

    await (a.leader() === a.peerId ? a : b).rollback(backup)
    expect(await a.propose(ONE, key)).toEqual(first)
    expect(await balanceOn(b)).toBeUndefined()
  })

  it('gets its first response although prepare refuses it now', async () => {
    const node = await createCluster()<Deposit, number>('a', {
      ...bank,
      prepare(deposit, context) {
        if (context.all(ACCOUNTS).has(deposit.name)) throw new Error('this account exists')
        return { ...deposit, amount: Math.random() }
      },
    })
    const key = withKey()

    expect(await node.propose(ONE, key)).toEqual(await node.propose(ONE, key))
    await expect(node.propose(ONE, withKey())).rejects.toThrow('this account exists')
  })

  it('is refused if the key is malformed, too old, or that of another command', async () => {
    const node = await createCluster()('a', bank)
    const key = withKey()
    await node.propose(ONE, key)

    await expect(node.propose(ONE, { idempotencyKey: 'one' })).rejects.toThrow(InvalidRequestError)
    await expect(node.propose(ONE, { idempotencyKey: '018bcfe5-6800-7abc-8def-0123456789ab' })).rejects.toThrow('older')
    await expect(node.propose({ ...ONE, amount: 2 }, key)).rejects.toThrow(RefusedError)
    expect(await balanceOn(node)).toBe(1)
  })

  it.each([false, true])('changes nothing if its outcome cannot be stored (unchecked: %s)', async (unchecked) => {
    const outcomes: Record<string, unknown> = {
      date: [new Date(0)],
      map: new Map(),
      bigint: 1n,
      large: 'x'.repeat(4096),
    }
    const node = await createCluster()<Deposit, unknown>('a', {
      ...bank,
      unchecked,
      apply(deposit, context) {
        bank.apply(ONE, context)
        return outcomes[deposit.name]
      },
    })

    for (const name of Object.keys(outcomes)) {
      await expect(node.propose({ ...ONE, name }, withKey())).rejects.toThrow('plain JSON')
    }
    expect(node.all(ACCOUNTS).size).toBe(0)

    const key = withKey()
    expect(await node.propose(ONE, key)).toEqual(await node.propose(ONE, key))
  })
})
