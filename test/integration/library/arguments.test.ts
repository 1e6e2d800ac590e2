/** The mistakes that JavaScript allows. `as never` lets them pass the compiler. */
import { recoverPinset, startPinset } from '@pinset/consensus'
import { InvalidRequestError, recoverReplica, restoreReplica, startReplica } from '@pinset/replica'
import { testMachine } from '@pinset/replica/testing'
import { readdirSync } from 'node:fs'
import { describe, expect, it, onTestFinished } from 'vitest'

import { AUDIT, type Bank, bankOn, createCluster, ONE, TAGGED } from './accounts.ts'
import { createDirectory, createSecret, LOOPBACK } from './programs.ts'

const machine = bankOn(TAGGED)
const SETTINGS = { listen: LOOPBACK, secret: createSecret(), mode: { kind: 'found' } } as const

async function expectRefusal(name: string, call: () => unknown): Promise<void> {
  const result = await Promise.resolve()
    .then(call)
    .catch((error: unknown) => error)

  expect
    .soft(result instanceof InvalidRequestError && result.message, String(result))
    .toEqual(expect.stringContaining(name))
}

describe('a wrong argument gets an error that names it', () => {
  it.each([
    ['mode', { mode: undefined }],
    ['mode', { mode: 'found' }],
    ['kind', { mode: { kind: 'create' } }],
    ['addresses', { mode: { kind: 'join' } }],
    ['addresses', { mode: { kind: 'join', addresses: LOOPBACK[0] } }],
    ['addresses', { mode: { kind: 'found', addresses: LOOPBACK } }],
    ['listen', { listen: undefined }],
    ['listen', { listen: LOOPBACK[0] }],
    ['libp2p', { libp2p: undefined }],
    ['machine', { machine: undefined }],
    ['tables', { machine: { ...machine, tables: undefined } }],
    ['apply', { machine: { ...machine, apply: undefined } }],
    ['version', { machine: { ...machine, version: '2' } }],
    ['"electionTimeout"', { electionTimeout: 5 }],
    ['"leaderWait"', { limits: { leaderWait: 5 } }],
    ['leaderWaitMs', { limits: { leaderWaitMs: '5' } }],
  ])('at the start, before the directory is touched: %s (%#)', async (name, wrong) => {
    const directory = createDirectory()

    await expectRefusal(name, async () => {
      const node = await startReplica({ ...SETTINGS, machine, directory, ...wrong } as never)
      await node.stop()
    })
    expect(readdirSync(directory)).toEqual([])
  })

  it('in a range', async () => {
    const node = await createCluster()('a', machine)
    for (const name of ['ann', 'bob']) await node.propose({ name, amount: 1 })
    const { cursor } = await node.range(TAGGED, { limit: 1 })

    const mistakes = {
      '"gt"': [{ gt: 'a' }],
      '"prefx"': [{ prefx: 'a' }],
      options: ['b', null, Buffer.from('b')],
      equals: [{ index: 'tag', equals: undefined }, { equals: 3 }],
      prefix: [{ prefix: undefined }],
      cursor: [
        { cursor: 'x' },
        { cursor: 'null' },
        { cursor: '' },
        { cursor, reverse: true },
        { cursor, index: 'tag' },
      ],
    }
    for (const [name, cases] of Object.entries(mistakes)) {
      for (const options of cases) await expectRefusal(name, () => node.range(TAGGED, options as never))
    }
  })

  it('in the other methods of a node', async () => {
    const node = await createCluster()('a', machine)

    await expectRefusal('consistency', () => node.get(TAGGED, ['a'], { consistency: 'linearisable' as never }))
    await expectRefusal('keys', () => node.get(TAGGED, 'a' as never))
    await expectRefusal('table', () => node.get('account' as never, ['a']))
    await expectRefusal('change', () => node.changeMember(node.peerId, 'off' as never))
    await expectRefusal('"from"', () => node.watch({ from: 1 } as never))
    await expectRefusal('backup', () => node.rollback('file' as never))
    await expectRefusal('options', () => node.propose(ONE, AbortSignal.abort() as never))
  })

  it('in a pinset', async () => {
    const cid = 'bafkqac3imvwgy3zao5xxe3de'
    const options = { ...SETTINGS, directory: createDirectory(), admit: undefined }
    const node = await startPinset(options)
    onTestFinished(() => node.stop())

    await expectRefusal('cids', () => node.find(cid as never))
    await expectRefusal('"name"', () => node.logPin({ cid }, { name: 'x' } as never))
    await expectRefusal('"forse"', () => recoverPinset({ ...options, forse: true } as never))
  })

  it('in the functions that need no node', async () => {
    const options = { ...SETTINGS, machine, directory: createDirectory() }

    await expectRefusal('commands', () => testMachine({ machine } as never))
    await expectRefusal('backup', () => restoreReplica({ ...options, backup: 'file' as never }))
    await expect(recoverReplica(options)).rejects.toThrow('has no data of a cluster')
  })

  it('in the result of prepare', async () => {
    const node = await createCluster()('a', { ...machine, prepare: () => undefined as never })

    await expectRefusal('`prepare`', () => node.propose(ONE))
  })

  it('in the key of a row or an index, and the command changes nothing', async () => {
    const audited: Bank = {
      ...machine,
      tables: [TAGGED, AUDIT],
      apply(deposit, context) {
        context.rows.set(AUDIT, 'last', deposit.amount)
        return machine.apply(deposit, context)
      },
    }
    const node = await createCluster()('a', audited)

    await expectRefusal('index "tag"', () => node.propose({ ...ONE, tags: [7 as never] }))
    await expectRefusal('the row 7', () => node.propose({ ...ONE, name: 7 as never }))
    expect((await node.get(AUDIT, ['last'])).values).toEqual([undefined])
    expect((await node.propose(ONE)).outcome).toBe(1)
  })
})
