/** The second release of a program. */
import { DivergedError, RefusedError } from '@pinset/replica'
import { describe, expect, it } from 'vitest'

import {
  ACCOUNTS,
  AUDIT,
  balanceOn,
  bank,
  bankOn,
  bankWithBonus,
  bankWithoutDebts,
  createCluster,
  type Deposit,
  ONE,
  POLL,
  TAGGED,
} from './accounts.ts'

const DEBT = { ...ONE, amount: -1 }

describe('an index that is added or changed later', () => {
  it('has the old rows, on old nodes and on new ones', async () => {
    const start = createCluster()
    const old = await start('a', bank)
    await Promise.all(Array.from({ length: 20 }, (_, at) => old.propose({ name: `${at}`, amount: 1, tags: ['x'] })))

    for (const name of ['a', 'b']) {
      const node = await start(name, bankOn(TAGGED))
      expect((await node.range(TAGGED, { index: 'tag', equals: 'x' })).rows).toHaveLength(20)
    }

    const changed = { ...TAGGED, indexes: { tag: () => 'y' } }
    const node = await start('b', bankOn(changed))
    expect((await node.range(changed, { index: 'tag', equals: 'y' })).rows).toHaveLength(20)
  })
})

describe('a changed apply', () => {
  it('with a new version takes effect when all nodes have it, and a new node gets the same state', async () => {
    const corrected = {
      ...bankWithBonus((version) => (version < 2 ? 0 : 9)),
      version: 2,
      versionOf: ({ amount }: Deposit) => (amount === 0 ? 2 : 1),
    }
    const start = createCluster()
    await start('a', bank)
    const b = await start('b', corrected)
    expect((await b.propose(ONE)).outcome).toBe(1)

    const a = await start('a', corrected)
    // This command is refused until the cluster knows of the upgrade.
    await expect.poll(() => a.propose({ name: 'bob', amount: 0 }), POLL).toBeDefined()
    expect((await b.propose(ONE)).outcome).toBe(11)
    expect([await balanceOn(a), await balanceOn(await start('c', corrected))]).toEqual([11, 11])
  })

  it('is not used for the old log by a new node', async () => {
    const changed = { ...bankWithBonus(() => 9), version: 2, versionOf: () => 2 }
    const start = createCluster()
    await (await start('a', bank)).propose(ONE)
    await start('a', changed)

    expect(await balanceOn(await start('b', changed))).toBe(1)
  })

  it('without a new version does not start, unless it is declared to be the same', async () => {
    const changed = bankWithBonus(() => 0)
    const start = createCluster()
    await start('a', bank)

    const message = await start('a', changed).then(() => 'started', String)
    expect(message).toContain('increase the version of the state machine to 2')

    const [, fingerprint = ''] = /fingerprint: "(\w+)"/u.exec(message) ?? []
    await start('a', { ...changed, fingerprint })
  })

  it('without a new version cannot join and cannot be added, until it is corrected', async () => {
    const start = createCluster()
    const a = await start('a', bank)

    const warned = Promise.withResolvers<unknown>()
    const b = await start(
      'b',
      bankWithBonus(() => 9),
      (_, fields) => warned.resolve(fields),
    )
    expect(await warned.promise).toMatchObject({ err: { message: expect.stringContaining('a changed `apply`') } })
    await expect(a.addPeer(b.addresses[0] ?? '')).rejects.toThrow('a changed `apply`')
    expect(a.members()).toHaveLength(1)

    await start('b', bank)
  })

  it('outside of the fingerprint shows in the status, and ends linearizable reads', async () => {
    const start = createCluster()
    const [a, b] = [
      await start(
        'a',
        bankWithBonus(() => 0),
      ),
      await start(
        'b',
        bankWithBonus(() => 9),
      ),
    ]
    await expect.poll(() => b.status().quorum.size, POLL).toBe(2)
    await a.propose(ONE)

    await expect.poll(() => a.members().map(({ obstacle }) => obstacle?.kind), POLL).toEqual(['diverged', 'diverged'])
    for (const node of [a, b]) await expect(balanceOn(node)).rejects.toThrow(DivergedError)
  })
})

describe('a new command or table', () => {
  it('with a new version is refused until all nodes know it, and other writes go on', async () => {
    const start = createCluster()
    await start('a', bankWithoutDebts)
    const b = await start('b', bankWithoutDebts)
    const a = await start('a', { ...bank, version: 2, versionOf: ({ amount }) => (amount < 0 ? 2 : 1) })

    await expect(a.propose(DEBT)).rejects.toThrow(RefusedError)
    expect((await b.propose(ONE)).outcome).toBe(1)
  })

  it('without a new version shows the node that cannot read the command, until that node is upgraded', async () => {
    const start = createCluster()
    const [a, b] = [await start('a', bank), await start('b', bankWithoutDebts)]
    await a.changeMember(b.peerId, { vote: 'off' })
    await a.propose(DEBT)

    await expect
      .poll(() => a.members().find(({ name }) => name === 'b')?.obstacle, POLL)
      .toMatchObject({ kind: 'unreadable', detail: expect.stringContaining('unknown command') })
    expect(await balanceOn(await start('b', bank))).toBe(-1)
  })

  it('without a new version does not start with the table', async () => {
    const start = createCluster()
    await start('a', bank)
    const audited = { ...bank, tables: [ACCOUNTS, AUDIT] }

    await expect(start('a', audited)).rejects.toThrow('the table audit is new')
    await start('a', { ...audited, version: 2, versionOf: () => 2 })
  })
})
