import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'

import { expectAllHold, streamOfPins } from '../../support/processes/acknowledged-pins.ts'
import { cidOf, pinset, type SpawnedPeer, until } from '../../support/processes/spawned-cluster.ts'
import { canMakeMachines, MachineCluster } from './machines.ts'

/** Runs a command exactly as it is in the README. */
async function run(peer: SpawnedPeer, command: string): Promise<string> {
  const { code, stdout, stderr } = await pinset(command.split(' ').slice(1), { host: peer.host })
  expect({ code, stderr }, command).toEqual({ code: 0, stderr: '' })
  return stdout.trim()
}

interface JournalLine {
  readonly level: number
  readonly msg: string
}

const WARN = 40
/** Warnings that are correct on a very busy computer. */
const BUSY = /There is no leader|does not answer|no answer from|waited too long/

function warningsOf(peer: SpawnedPeer): string[] {
  const lines = peer.log.split('\n').filter((line) => line !== '')
  return lines.map((line) => JSON.parse(line) as JournalLine).flatMap(({ level, msg }) => (level >= WARN ? [msg] : []))
}

describe.skipIf(!canMakeMachines())('three machines', () => {
  let cluster: MachineCluster
  let journals: string
  let warnings: readonly string[]

  beforeAll(async () => {
    cluster = new MachineCluster()
    const [first, second, third] = ['oak', 'elm', 'ash'].map((name) => cluster.addMachine(name))
    if (first === undefined || second === undefined || third === undefined) throw new Error('there must be three')
    await run(first, 'pinset init')
    await first.start()
    const invitation = await run(first, 'pinset invite')
    for (const peer of [second, third]) {
      writeFileSync(join(cluster.directoryOf(peer.name), 'invitation'), invitation)
      await run(peer, 'pinset init --join invitation')
      await peer.start()
    }
    await cluster.allVoters(3)
    journals = cluster.peers.map(({ log }) => log).join('')
    warnings = cluster.peers.flatMap(warningsOf).filter((warning) => !BUSY.test(warning))
  })

  afterEach(async () => {
    cluster.heal()
    await cluster.allVoters(3)
  })

  afterAll(async () => {
    await cluster[Symbol.asyncDispose]()
  })

  it('become a cluster with the commands in the README, without a warning', async () => {
    expect(warnings).toEqual([])
    expect(journals).not.toMatch(/127\.0\.0\.1|"stack"/)
    const status = await run(cluster.peer(3), 'pinset cluster status')
    for (const peer of cluster.peers) expect(status).toContain(`/ip4/${cluster.addressOf(peer)}/tcp/9096/p2p/`)
    expect(status).not.toContain('127.0.0.1')
  })

  it('all have the content that one of them adds, and each can return it', async () => {
    const [first, ...others] = cluster.peers as [SpawnedPeer, ...SpawnedPeer[]]
    writeFileSync(join(cluster.directoryOf(first.name), 'letter.txt'), 'Dear all')
    const added = JSON.parse(await first.must('add', 'letter.txt', '--wait', '--json')) as { cid: string }
    for (const peer of others) expect(await peer.must('cat', added.cid)).toBe('Dear all')
  })

  it('lose no acknowledged pin when the leader loses the other peers but not its clients', async () => {
    const leader = await cluster.leader()
    const others = cluster.peers.filter((peer) => peer !== leader)
    const streams = cluster.peers.map((peer) => streamOfPins(peer, `cut off ${peer.name}`))
    await until('pins are acknowledged', async () => streams.every(({ acknowledged }) => acknowledged.length > 5))
    cluster.isolate(leader)
    await cluster.leader(others)
    await expectService(streams.filter((_, position) => cluster.peers[position] !== leader))
    cluster.heal()
    await expectService(streams)
    await expectNothingLost(streams)
  })

  it('lose no acknowledged pin while packets are lost in one direction', async () => {
    const [a, b, c] = cluster.peers as [SpawnedPeer, SpawnedPeer, SpawnedPeer]
    const streams = [a, b].map((peer) => streamOfPins(peer, `one way ${peer.name}`))
    cluster.lose({ from: a, to: b, percent: 15 })
    cluster.lose({ from: b, to: c })
    await expectService(streams.slice(0, 1)) // The first machine reaches the leader in any case.
    cluster.heal()
    await expectService(streams)
    await expectNothingLost(streams)
  })

  it('lose no acknowledged pin while a cable is pulled out and plugged in repeatedly', async () => {
    const [a, b] = cluster.peers as [SpawnedPeer, SpawnedPeer]
    const streams = [a, b].map((peer) => streamOfPins(peer, `flapping ${peer.name}`))
    for (let round = 0; round < 3; round += 1) {
      cluster.setCable(a, 'out')
      await expectService(streams.slice(1))
      cluster.setCable(a, 'in')
      await expectService(streams.slice(1))
    }
    await expectService(streams)
    await expectNothingLost(streams)
  })

  it('report which machine does not answer when one is switched off', async () => {
    const [observer, off] = cluster.peers as [SpawnedPeer, SpawnedPeer]
    const before = warningsOf(observer).length
    cluster.setCable(off, 'out')
    const said = await until('the log reports the machine', async () =>
      warningsOf(observer)
        .slice(before)
        .find((warning) => warning.includes('cannot be reached')),
    )
    expect(said).toContain(`no answer from /ip4/${cluster.addressOf(off)}/tcp/9096: is that machine on`)
    expect(await run(observer, 'pinset cluster status')).toMatch(new RegExp(`> ${off.name} .* UNREACHABLE`))
  })

  it('answer reads without waiting for a machine that is off, and ask it again when it is back', async () => {
    const asking = await cluster.leader()
    const off = await cluster.follower()
    const { peerId } = off.runFile
    const { api, pinningService } = asking.runFile
    writeFileSync(join(cluster.directoryOf(asking.name), 'note.txt'), 'A note')
    const { cid } = JSON.parse(await asking.must('add', 'note.txt', '--wait', '--json')) as { cid: string }
    const read = async (url: string, method = 'GET'): Promise<string> => {
      const response = await asking.host.fetch(url, { method })
      expect(response.ok, url).toBe(true)
      return await response.text()
    }
    const urls = ['/pins', `/pins/${cid}`, '/peers', '/health/graph', '/monitor/metrics/ping'].map((path) => api + path)
    const readAll = (): Promise<string[]> => Promise.all([...urls, `${pinningService}/pins`].map((url) => read(url)))

    cluster.isolate(off)
    const gone = new RegExp(`${off.name} cannot be reached`, 'u')
    await until('the connection is closed', async () => /no answer from/u.test(await read(`${api}/peers`)))
    // Waiting for the machine would take 5 s for each call. A busy computer may delay some rounds, but not all of them.
    await until('a round of reads is quick', async () => {
      const startMs = performance.now()
      for (let round = 0; round < 3; round += 1) expect((await readAll())[1]).toMatch(gone)
      const collected = await asking.fetch('/ipfs/gc', { method: 'POST' })
      expect(collected.ok).toBe(true)
      expect(await collected.text()).toMatch(gone)
      return performance.now() - startMs < 4000
    })
    expect((await asking.statuses(cid))[peerId]).toBe('cluster_error')
    expect(await read(`${pinningService}/pins?cid=${cid}`)).toContain('"status":"pinned"')

    // The machine may have the only copy of a private pin. That must not stop the pin of an unknown CID.
    const only = `replication=1&user-allocations=${peerId}&visibility=private`
    cluster.heal()
    await until('the machine has a status again', async () => (await asking.statuses(cid))[peerId] === 'pinned')
    await until('the machine gets a pin', async () => {
      const pin = JSON.parse(await read(`${api}/pins/${cid}?name=note.txt&${only}`, 'POST')) as {
        allocations: string[]
      }
      return pin.allocations.join() === peerId
    })
    cluster.isolate(off)
    await until('the machine is gone again', async () => gone.test(await read(`${api}/pins/${cid}`)))
    expect(await read(`${api}/pins/${cidOf('unknown')}`, 'POST')).toContain(`"cid":"${cidOf('unknown')}"`)
  })

  type Stream = ReturnType<typeof streamOfPins>

  async function expectService(streams: readonly Stream[]): Promise<void> {
    const before = streams.map(({ acknowledged }) => acknowledged.length)
    await until('each of these peers acknowledges pins', async () =>
      streams.every(({ acknowledged }, position) => acknowledged.length > (before[position] ?? 0) + 5),
    )
  }

  async function expectNothingLost(streams: readonly Stream[]): Promise<void> {
    await Promise.all(streams.map((stream) => stream.stop()))
    await cluster.agree()
    await expectAllHold(
      cluster.peers,
      streams.flatMap(({ acknowledged }) => acknowledged),
    )
  }
})
