/** An ordinary mistake in a state machine gets an error, never a wrong answer. */
import { InvalidRequestError, type Rows, type StateMachine, type Table } from '@pinset/replica'
import { randomInt, randomUUID } from 'node:crypto'
import { describe, expect, it } from 'vitest'

import {
  ACCOUNTS,
  AUDIT,
  balanceOn,
  bank,
  type Bank,
  bankWithBonus,
  createCluster,
  type Deposit,
  ONE,
} from './accounts.ts'

const startWith = (apply: Bank['apply']) => createCluster()('a', { ...bank, apply })

describe('an apply that is async', () => {
  it('does not compile, and does not start', async () => {
    // @ts-expect-error Not even `void` takes a promise.
    const machine: StateMachine<Deposit, void> = { ...bank, async apply() {} }
    await expect(createCluster()('a', machine)).rejects.toThrow('cannot be async')
  })

  it('acknowledges none of 100 commands if it only returns a promise', async () => {
    // @ts-expect-error As in JavaScript.
    const node = await startWith((deposit, context) => Promise.resolve().then(() => bank.apply(deposit, context)))
    const results = await Promise.allSettled(Array.from({ length: 100 }, () => node.propose(ONE)))

    expect(results.filter(({ status }) => status === 'fulfilled')).toEqual([])
    expect(node.status().haltedReason).toContain('cannot be async')
    expect(node.all(ACCOUNTS).size).toBe(0)
  })

  it('cannot use the rows after its return', async () => {
    const kept = new Set<Rows>()
    const node = await startWith((_deposit, { rows }) => Math.sign(kept.add(rows).size))
    await node.propose(ONE)

    for (const rows of kept) expect(() => rows.set(ACCOUNTS, 'ann', undefined)).toThrow('after `apply` had returned')
  })
})

describe('an apply that is not deterministic', () => {
  const calls: number[] = []

  it.each([
    ['Math.random()', () => Math.random()],
    ['node:crypto', () => randomInt(2 ** 47)],
    ['a variable', () => calls.push(0)],
  ])('with %s fails even on a single node, and a corrected program goes on', async (_source, bonus) => {
    const start = createCluster()
    const node = await start('a', bankWithBonus(bonus))

    await expect(node.propose(ONE)).rejects.toThrow('two calls differ in the row "ann" of the table account')
    expect(await balanceOn(await start('a', { ...bank, version: 2, versionOf: () => 2 }))).toBe(1)
  })

  it('is looked for without a change of the globals', async () => {
    const seen = new Set<unknown>()
    const node = await startWith(() => Math.sign(seen.add(Date).add(Math.random).size))
    await node.propose(ONE)

    expect(seen.size).toBe(2)
  })

  it('fails if only the outcome differs', async () => {
    const node = await createCluster()('a', { ...bank, tookEffect: () => true, apply: () => randomUUID() })
    await expect(node.propose(ONE)).rejects.toThrow('differ in the outcome')
  })

  it('is not suspected for a date from the context', async () => {
    const node = await createCluster()('a', {
      ...bank,
      tookEffect: () => true,
      apply: (_deposit, { timeMs }) => new Date(timeMs),
    })
    expect((await node.propose(ONE)).outcome).toBeInstanceOf(Date)
  })

  it('fails if it takes turns with a variable of the program', async () => {
    const calls: unknown[] = []
    const node = await startWith((deposit) => calls.push(deposit) % 2)
    await expect(node.propose(ONE)).rejects.toThrow('not deterministic')
  })
})

describe('a changed value', () => {
  it('is the same object in each read of its row', async () => {
    const node = await startWith((deposit, context) => {
      const [from, to] = [context.rows.get(ACCOUNTS, deposit.name), context.rows.get(ACCOUNTS, deposit.name)]
      if (from === undefined || to === undefined) return bank.apply(deposit, context)

      from.balance -= 10
      to.balance += 10
      for (const account of [from, to]) context.rows.set(ACCOUNTS, deposit.name, account)
      return to.balance
    })
    await node.propose(ONE)
    await node.propose(ONE)

    expect(await balanceOn(node)).toBe(1)
  })

  it('refuses the command if apply has read the row and has not set it', async () => {
    const node = await startWith((deposit, context) => {
      const account = context.rows.get(ACCOUNTS, deposit.name)
      if (account === undefined) return bank.apply(deposit, context)
      account.balance += deposit.amount
      return account.balance
    })
    await node.propose(ONE)

    await expect(node.propose(ONE)).rejects.toThrow('the row "ann" of the table account was changed')
    expect(await balanceOn(node)).toBe(1)
  })

  it('refuses the command if apply has set the row before the change', async () => {
    const node = await startWith(({ name, amount }, { rows }) => {
      const account = { balance: 0 }
      rows.set(ACCOUNTS, name, account)
      account.balance = amount
      return amount
    })

    await expect(node.propose(ONE)).rejects.toThrow('but not stored')
    expect(await balanceOn(node)).toBeUndefined()
  })

  it('does not reach the state from prepare, an outcome or a reader, even in a Map of bytes', async () => {
    type Value = Map<string, Uint8Array>
    const table: Table<Value> = {
      name: 'bytes',
      inMemory: true,
      encode: (value) => value.get('bytes') ?? new Uint8Array(),
      decode: (bytes) => new Map([['bytes', bytes]]),
    }
    const spoil = (value: Value | undefined): void => {
      value?.get('bytes')?.fill(9)
      value?.clear()
    }
    const node = await createCluster()<Uint8Array, Value>('a', {
      tables: [table],
      encode: (bytes) => bytes,
      decode: (bytes) => bytes,
      async prepare(command, context) {
        spoil(context.all(table).get('key'))
        spoil((await context.get(table, ['key']))[0])
        return command
      },
      apply(bytes, { rows }) {
        const value = rows.get(table, 'key') ?? new Map([['bytes', bytes]])
        rows.set(table, 'key', value)
        return value
      },
    })

    spoil((await node.propose(Uint8Array.of(1))).outcome)
    spoil((await node.get(table, ['key'])).values[0])
    spoil(node.all(table).get('key'))
    spoil((await node.range(table)).rows[0]?.value)

    const { outcome } = await node.propose(Uint8Array.of(2))
    const { values } = await node.get(table, ['key'])
    const seen = [outcome, values[0], node.all(table).get('key')]
    expect(seen.map((value) => value?.get('bytes')?.[0])).toEqual([1, 1, 1])
  })

  it('does not change a command that was proposed, and apply may change its own copy', async () => {
    const node = await startWith((deposit, context) => {
      deposit.amount *= 2
      return bank.apply(deposit, context)
    })
    const command = { ...ONE }
    const proposing = node.propose(command)
    command.amount = 100

    expect((await proposing).outcome).toBe(2)
  })
})

describe('a table that is not declared', () => {
  it('is named in the error of apply and of each read', async () => {
    const node = await startWith((_deposit, { rows }) => rows.get(AUDIT, '') ?? 0)

    expect(() => node.all({ ...ACCOUNTS })).toThrow('the table account is unknown')
    await expect(node.get(AUDIT, [''])).rejects.toThrow('the table audit is unknown')
    await expect(node.range(AUDIT)).rejects.toThrow('the table audit is unknown')
    await expect(node.propose(ONE)).rejects.toThrow('the table audit is unknown')
  })
})

describe('a row or a key that is too large', () => {
  it('refuses only its command, on all nodes, and changes nothing', async () => {
    const machine: Bank = {
      ...bank,
      apply(deposit, context) {
        const balance = bank.apply({ ...deposit, name: ONE.name }, context)
        context.rows.set(ACCOUNTS, `note ${deposit.name}`, { balance, tags: ['x'.repeat(deposit.amount)] })
        return balance
      },
    }
    const start = createCluster()
    const [a, b] = [await start('a', machine), await start('b', machine)]

    const commands = [ONE, { ...ONE, amount: 192 * 1024 }, { ...ONE, name: 'x'.repeat(1020) }, ONE]
    const results = await Promise.all(commands.map((command) => b.propose(command).catch((error: unknown) => error)))

    expect(results.map((result) => result instanceof InvalidRequestError)).toEqual([false, true, true, false])
    expect(String(results[1])).toContain('the row "note ann" of the table account would have')
    expect(String(results[2])).toContain('a key of 1025 bytes')
    expect([await balanceOn(a), await balanceOn(b)]).toEqual([2, 2])
  })
})
