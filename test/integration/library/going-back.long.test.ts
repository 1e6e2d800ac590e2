/** Which builds may use a directory. */
import { UpgradeRequiredError } from '@pinset/replica'
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { runInThisContext } from 'node:vm'
import { describe, expect, it } from 'vitest'

import { balanceOn, type Bank, bank, bankWithBonus, ONE } from './accounts.ts'
import { Host, startVoters } from './hosts.ts'

const NEW_COMMAND = { ...ONE, amount: 0 }
const second: Bank = {
  ...bankWithBonus((version) => (version < 2 ? 0 : 100)),
  version: 2,
  versionOf: ({ amount }) => (amount === 0 ? 2 : 1),
}

async function expectRefusal(host: Host, error: string | typeof UpgradeRequiredError): Promise<void> {
  await host.stop()
  const files = host.listFiles()
  await expect(host.start(bank)).rejects.toThrow(error)
  expect(host.listFiles()).toEqual(files)
}

describe('the older release', { timeout: 90_000 }, () => {
  it('starts again with all writes, also after all nodes were upgraded', async () => {
    const hosts = await startVoters(bank, bank, bank)
    for (const machine of [second, bank]) {
      for (const host of hosts) {
        await (await host.start(machine)).ready()
        await host.node.propose(ONE)
      }
    }
    for (const { node } of hosts) expect(await balanceOn(node)).toBe(6)

    const upgraded = await hosts[0].start(second)
    await upgraded.ready()
    await expect(upgraded.propose(NEW_COMMAND)).rejects.toThrow('needs a newer release')
  })

  it('starts on a node that has joined with the newer release', async () => {
    const [[first], late] = [await startVoters(bank), await Host.create()]
    await first.node.propose(ONE)
    await (await late.start(second, { mode: { kind: 'join', addresses: [first.address] } })).ready()

    expect(await balanceOn(await late.start(bank))).toBe(1)
  })

  it('is refused once a new command has come, with the log or with a snapshot', async () => {
    const [a, b] = await startVoters(bank, bank)
    for (const host of [a, b]) await (await host.start(second)).ready()
    await b.node.propose(NEW_COMMAND)

    const late = await Host.create()
    await expect(
      a.node.addPeer((await late.start(bank, { mode: { kind: 'wait' } })).addresses[0] ?? ''),
    ).rejects.toThrow('newer release')
    await (await late.start(second, { mode: { kind: 'join', addresses: [a.address] } })).ready()
    for (const host of [a, b, late]) await expectRefusal(host, UpgradeRequiredError)
  })

  it('does not decide what a command does right after the first new command', async () => {
    const [host] = await startVoters(bank)
    const node = await host.start({ ...second, keys: () => second.tables.map((table) => [table, ONE.name]) })
    await node.ready()

    await Promise.all([node.propose(NEW_COMMAND), node.propose(ONE)])
    expect(await balanceOn(node)).toBe(201)
  })
})

describe('a start', () => {
  it('refuses the directory of a build that recorded no version, and changes nothing', async () => {
    const [host] = await startVoters(bank)
    rmSync(join(host.directory, 'version.json'), { force: true })
    await expectRefusal(host, '[older-directory]')
  })

  it('needs versionOf from version 2 on', async () => {
    const host = await Host.create()
    await expect(host.start({ ...bank, version: 2 })).rejects.toThrow('versionOf')
    expect(readdirSync(host.directory)).toEqual([])
  })

  it('accepts other comments and another layout in apply, but no other text in a string', async () => {
    // The compiler of the tests would remove the differences.
    const withApply = (code: string): Bank => ({ ...bank, apply: runInThisContext(code) })
    const [host] = await startVoters(withApply(`(deposit) => { return Number('// 1'); }`))

    await host.start(withApply(`(deposit    ) => {\n  // It's new.\n  return Number(/* too */ "// 1",)\n}`))
    await expect(host.start(withApply(`(deposit) => { return Number('// 2'); }`))).rejects.toThrow('a changed `apply`')
  })
})
