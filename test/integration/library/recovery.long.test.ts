/** What is left after a loss or a halt. */
import { recoverReplica, restoreReplica, StoppedError } from '@pinset/replica'
import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'

import { type Account, ACCOUNTS, balanceOn, type Bank, bank, bankOn, ONE, POLL, TAGGED } from './accounts.ts'
import { Host, SECRET, startVoters } from './hosts.ts'

describe('recoverReplica', { timeout: 90_000 }, () => {
  /** Each deposit gets its own entry. */
  const machine: Bank = { ...bank, fingerprint: 'bank', keys: ({ name }) => [[ACCOUNTS, name]] }
  const halting: Bank = { ...machine, apply: () => expect.unreachable() }

  it('refuses the longer log of an old leader while a survivor has acknowledged writes', async () => {
    const hosts = await startVoters(machine, machine, machine, machine, machine)
    const old = hosts.find(({ node }) => node.leader() === node.peerId) as Host
    const others = hosts.filter((host) => host !== old)
    const [survivor, ...lost] = others as [Host, ...Host[]]

    await Promise.all(others.map((host) => host.stop()))
    const signal = AbortSignal.timeout(1000)
    await Promise.allSettled(Array.from({ length: 100 }, () => old.node.propose(ONE, { signal })))
    await old.stop()

    await Promise.all(others.map((host) => host.start(machine)))
    await survivor.node.ready()
    await Promise.all(Array.from({ length: 50 }, () => survivor.node.propose(ONE)))
    await Promise.all(lost.map((host) => host.stop()))
    await expect(recoverReplica({ directory: old.directory, machine })).rejects.toThrow('newer changes')

    await survivor.stop()
    await old.start(machine)
    expect(await recoverReplica({ directory: survivor.directory, machine })).toMatchObject({ warnings: [] })
    expect(await balanceOn(await survivor.start(machine))).toBe(50)
  })

  it('refuses a copy of a node that still runs', async () => {
    const [[host], copy] = [await startVoters(machine, machine, machine), await Host.create()]
    await host.stop()
    cpSync(host.directory, copy.directory, { recursive: true })
    await (await host.start(machine)).ready()
    await host.node.propose(ONE)

    await expect(recoverReplica({ directory: copy.directory, machine })).rejects.toThrow('may be a copy')
  })

  async function haltOthers([sound, ...others]: readonly [Host, ...Host[]]): Promise<string> {
    await sound.node.propose(ONE)
    for (const { node } of others) await expect.poll(() => node.status().role, POLL).toBe('halted')
    await sound.stop()
    return sound.directory
  }

  it('does not count a voter that responds but has halted', async () => {
    const directory = await haltOthers(await startVoters(machine, halting))
    expect(await recoverReplica({ directory, machine })).toMatchObject({ warnings: [] })
  })

  it('refuses while the halted voters could become a second cluster', async () => {
    const directory = await haltOthers(await startVoters(machine, halting, halting))
    await expect(recoverReplica({ directory, machine })).rejects.toThrow('second cluster')
  })
})

describe('a new index', () => {
  it('is built again if damage has cut its keys from the database', async () => {
    const [host] = await startVoters(bank)
    for (let at = 0; at < 8; at++) await host.node.propose({ name: `${at}`, amount: 1, tags: ['needle'] })
    await host.start(bankOn(TAGGED))
    await host.stop()

    const [path = ''] = globSync(`${host.directory}/consensus/state-*/*.log`)
    const bytes = readFileSync(path)
    bytes.write('o', bytes.indexOf('needle'))
    writeFileSync(path, bytes)

    const node = await host.start(bankOn(TAGGED))
    expect((await node.range(TAGGED, { index: 'tag', equals: 'needle' })).rows).toHaveLength(8)
  })

  it('is not built again after a snapshot, a rollback or a restore', async () => {
    const machine = bankOn(TAGGED)
    const [[first], joined, restored] = [await startVoters(machine), await Host.create(), await Host.create()]
    await first.node.propose(ONE)
    await first.node.rollback(await buffer(first.node.backup()))
    await (await joined.start(machine, { mode: { kind: 'join', addresses: [first.address] } })).ready()
    await restoreReplica({ directory: restored.directory, machine, secret: SECRET, backup: first.node.backup() })

    const lines: string[] = []
    const logger = { debug() {}, info: (line: string) => void lines.push(line), warn() {}, error() {} }
    for (const host of [first, joined, restored]) await host.start(machine, { logger })
    expect(lines.join()).not.toContain('indexes')
  })
})

describe('a backup', () => {
  it('of another cluster is refused by a rollback', async () => {
    const [[a], [b]] = [await startVoters(bank), await startVoters(bank)]
    await b.node.propose(ONE)

    await expect(b.node.rollback(a.node.backup())).rejects.toThrow(`cluster ${a.node.status().clusterId}`)
    expect(await balanceOn(b.node)).toBe(1)
  })

  it('from the future is refused by a rollback', async () => {
    const [[host], copy] = [await startVoters(bank), await Host.create()]
    await host.stop()
    cpSync(host.directory, copy.directory, { recursive: true })
    await host.start()
    for (let count = 0; count < 10; count++) await host.node.propose(ONE)

    await expect((await copy.start()).rollback(host.node.backup())).rejects.toThrow('has reached only')
  })

  it('has the last stored state of a node that cannot encode a row, also after a restart', async () => {
    const encode = (account: Account): Uint8Array => {
      if (account.balance < 0) throw new Error('a wrong sum')
      return ACCOUNTS.encode(account)
    }
    const table = { ...ACCOUNTS, encodeLater: true, encode }
    const machine = { ...bankOn(table), unchecked: true }
    const [host] = await startVoters(machine)
    await host.node.propose(ONE)
    await host.start(machine)
    // The node may halt before or after its response.
    await host.node.propose({ name: 'bob', amount: -1 }).catch(() => {})
    const minRevision = host.node.status().commitIndex
    await expect(buffer(host.node.backup({ minRevision }))).rejects.toThrow(StoppedError)

    for (const backup of [await buffer(host.node.backup()), await buffer((await host.start(machine)).backup())]) {
      const restored = await Host.create()
      await restoreReplica({ directory: restored.directory, machine, secret: SECRET, backup })
      expect(await balanceOn(await restored.start())).toBe(1)
    }
  })
})
