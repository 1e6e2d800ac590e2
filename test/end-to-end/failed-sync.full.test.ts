import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { expectAllHold } from '../support/processes/acknowledged-pins.ts'
import { cidOf, PinsetCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'
import { checkAbility, hasTools, isRoot } from '../support/tools.ts'

const canTrace =
  hasTools('strace') &&
  checkAbility('failed syncs', isRoot && spawnSync('strace', ['true']).status === 0, 'strace cannot attach to a peer')

/** Lets the syncs of the present files of the Raft logs fail, until the result is called. */
async function failSyncs(peers: readonly SpawnedPeer[]): Promise<() => Promise<void>> {
  const targets = peers.flatMap(({ pid, directory }) => {
    const log = join(directory, 'consensus', 'log')
    const paths = readdirSync(log).flatMap((name) => (name.endsWith('.log') ? ['-P', join(log, name)] : []))
    return ['-p', String(pid), ...paths]
  })
  const fault = ['-e', 'trace=fdatasync', '-e', 'inject=fdatasync:error=EIO']
  const strace = spawn('strace', ['-f', ...targets, ...fault], { stdio: ['ignore', 'ignore', 'pipe'] })
  const ended = once(strace, 'exit')
  let output = ''
  strace.stderr.setEncoding('utf8').on('data', (text: string) => {
    output += text
  })
  await until('strace has attached', async () => peers.every(({ pid }) => output.includes(`${pid} attached`)))
  return async () => {
    strace.kill()
    await ended
  }
}

describe.runIf(canTrace)('fault: a sync of the Raft log fails on a majority (N=3)', () => {
  let cluster: PinsetCluster
  beforeAll(async () => {
    cluster = await PinsetCluster.of(3)
  })
  afterAll(() => cluster[Symbol.asyncDispose]())

  it.each([2, 3])('the cluster serves again by itself, with the same databases (%i peers fail)', async (count) => {
    const leader = await cluster.leader()
    const [before, after] = [cidOf(`before ${count}`), cidOf(`after ${count}`)]
    await leader.must('pin', 'add', before)
    const { membershipIndex } = await cluster.agree()
    const failing = [leader, ...cluster.peers.filter((peer) => peer !== leader)].slice(0, count)
    const logged = failing.map(({ log }) => log.length)
    const endFault = await failSyncs(failing)
    try {
      await leader.fetch(`/pins/${cidOf(`during ${count}`)}`, { method: 'POST' })
      await until('the syncs have failed', async () =>
        failing.every(({ log }, at) => log.slice(logged[at]).includes('cannot write the log')),
      )
    } finally {
      await endFault()
    }
    for (const peer of cluster.peers) {
      await until(`${peer.name} writes`, async () => (await peer.fetch(`/pins/${after}`, { method: 'POST' })).ok)
    }
    expect(await cluster.agree()).toMatchObject({ membershipIndex })
    await expectAllHold(cluster.peers, [before, after])
    expect(cluster.peers.filter(({ directory }) => existsSync(join(directory, 'consensus.set-aside')))).toEqual([])
  })
})
