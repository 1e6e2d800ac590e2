import { BACKUP_SIGNATURE, type ClusterStatus } from '@pinset/interface'
import { LevelEnvironment, openStorage } from '@pinset/storage'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { describe, expect, it } from 'vitest'

import { StateDigest } from '../../packages/replica/src/state/digests.ts'
import { cidOf, PinsetCluster, SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

const LINEARIZABLE = '/allocations?consistency=linearizable'

/** Leaves the state of a stopped peer as if its release had ignored all commands about users. */
async function dropUsers({ directory }: SpawnedPeer): Promise<void> {
  const storage = await openStorage(new LevelEnvironment(directory))
  try {
    await using snapshot = await storage.state.snapshot()
    const deletes = (await Array.fromAsync(snapshot.rows({ table: 'user' }))).flat()
    expect(deletes).not.toEqual([])

    const digest = new StateDigest(snapshot.meta.digest)
    for (const row of deletes) digest.remove(row)
    const meta = { ...snapshot.meta, digest: digest.bytes() }
    await storage.state.write({ puts: [], deletes, index: { puts: [], deletes: [] }, meta }, { sync: true })
  } finally {
    await storage.close()
  }
}

/** Afterwards only the first peer has the user `builder`. Returns its token. */
async function splitStates(cluster: SpawnedCluster): Promise<string> {
  const token = (await cluster.peer(1).must('users', 'add', 'builder')).trim()
  await cluster.agree()
  await Promise.all(cluster.peers.map((peer) => peer.stop()))
  for (const peer of cluster.peers.slice(1)) await dropUsers(peer)
  await Promise.all(cluster.peers.map((peer) => peer.start()))
  return token
}

async function untilOutvoted(peer: SpawnedPeer): Promise<void> {
  await until('the status names the command', async () =>
    /verify\s+--replace/u.test((await peer.cli('cluster', 'status')).stdout),
  )
}

/** Runs `counter-node.ts`. */
async function startCounter(directory: string, step: string, members: readonly string[] = []) {
  const child = fork(join(import.meta.dirname, 'counter-node.ts'), [directory, step, ...members], {
    execArgv: [],
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    timeout: 180_000,
  })
  const ended = once(child, 'exit')
  const [{ url, addresses }] = (await once(child, 'message')) as [{ url: string; addresses: string[] }]
  const call = async (path: string, method = 'GET'): Promise<unknown> => (await fetch(url + path, { method })).json()

  return {
    addresses,
    add: () => call('/', 'POST'),
    read: () => call('/'),
    status: () => call('/status') as Promise<ClusterStatus>,
    async [Symbol.asyncDispose]() {
      child.kill()
      await ended
    },
  }
}

describe('peers with different states', () => {
  it('one of three gets the state of the majority with one command and keeps its log, and a new peer gets this state too', async () => {
    await using cluster = await PinsetCluster.of(3)
    const odd = cluster.peer(1)
    await odd.must('pin', 'add', cidOf('earlier'))
    await splitStates(cluster)

    await untilOutvoted(odd)
    expect((await odd.cli('pin', 'add', cidOf('refused'))).stderr).toContain('different state')
    expect(await odd.must('verify', '--replace')).toContain('3 of 3 peers hold the same 1 pin')
    await cluster.agree()
    expect(await odd.must('users', 'ls')).not.toContain('builder')
    expect(existsSync(join(odd.directory, 'consensus.set-aside'))).toBe(false)
    expect(odd.log).not.toMatch(/halted|Check the disk/)

    const folder = join(odd.directory, 'backups')
    const file = join(folder, ...readdirSync(folder).filter((name) => name.startsWith('outvoted-')))
    await odd.must('pin', 'rm', cidOf('earlier'))
    expect(await odd.must('state', 'import', '--pins-only', '--dry-run', file)).toContain(cidOf('earlier'))
    const saved = readFileSync(file)
    expect(gunzipSync(saved.subarray(BACKUP_SIGNATURE.length)).includes('builder')).toBe(true)

    const newcomer = await cluster.add()
    await cluster.allVoters(4)
    await newcomer.must('pin', 'add', cidOf('later'))
    await cluster.agree()
    for (const peer of cluster.peers) expect((await peer.fetch(LINEARIZABLE)).status).toBe(200)
  })

  it('two voters show the difference and refuse linearizable reads, until one gives up its vote', async () => {
    await using cluster = await SpawnedCluster.of(2)
    const [kept, other] = [cluster.peer(1), cluster.peer(2)]
    const token = await splitStates(cluster)

    for (const peer of cluster.peers) {
      await until('the read is refused', async () =>
        (await (await peer.fetch(LINEARIZABLE)).text()).includes('has a different state'),
      )
      expect((await peer.fetch(LINEARIZABLE)).status).toBe(503)
      expect((await peer.fetch('/ready')).status).toBe(503)
      expect((await peer.fetch('/allocations')).ok).toBe(true)
    }
    const { stdout } = await kept.cli('cluster', 'status')
    expect(stdout).toContain('pinset peers set NAME vote off')
    expect(stdout).toContain('2 of 2 voters reachable')
    expect(JSON.stringify(await other.cli('ipfs', 'gc', '--local'))).toContain('deletes no content')
    expect((await fetch(`${other.runFile.gateway}/ipfs/bafkqaaa`)).status).toBe(503)
    const headers = { authorization: `Bearer ${token}` }
    expect((await fetch(`${kept.runFile.api}/allocations`, { headers })).status).toBe(503)
    expect((await fetch(`${kept.runFile.api}/health`, { headers })).status).toBe(204)
    expect((await kept.cli('state', 'export')).stderr).toContain('different state')

    // Without the other voter, a restart could not find the difference again.
    await Promise.all(cluster.peers.map((peer) => peer.stop()))
    await other.start()
    expect(JSON.stringify(await other.cli('ipfs', 'gc', '--local'))).toContain('deletes no content')
    await kept.start()

    expect((await other.cli('verify', '--replace')).stderr).toContain('no majority')
    await kept.must('peers', 'set', other.name, 'vote', 'off')
    await untilOutvoted(other)
    await other.must('verify', '--replace')
    await cluster.agree()
    await kept.must('peers', 'set', other.name, 'vote', 'auto')
    await cluster.allVoters(2)
    expect(await other.must('users', 'ls')).toContain('builder')
    for (const peer of cluster.peers) expect((await peer.fetch(LINEARIZABLE)).ok).toBe(true)
  })
})

describe('a program with its own state machine', () => {
  it('adds a node after a release has changed apply()', async () => {
    await using cluster = new PinsetCluster()
    {
      await using old = await startCounter(cluster.directoryOf('a'), '1')
      await old.add()
    }
    await using a = await startCounter(cluster.directoryOf('a'), '10')
    await using b = await startCounter(cluster.directoryOf('b'), '10', a.addresses)

    await until('b votes', async () => (await a.status()).quorum.size === 2)
    await b.add()
    expect([await a.read(), await b.read()]).toEqual([11, 11])
  })

  it('gives no linearizable read if apply() stores random numbers', async () => {
    await using cluster = new PinsetCluster()
    await using a = await startCounter(cluster.directoryOf('a'), 'random')
    await using b = await startCounter(cluster.directoryOf('b'), 'random', a.addresses)
    await using c = await startCounter(cluster.directoryOf('c'), 'random', a.addresses)
    await until('all vote', async () => (await a.status()).quorum.tolerates === 1)

    await a.add()
    for (const node of [a, b, c]) {
      await until('the read is refused', async () => String(await node.read()).startsWith('DivergedError'))
    }
    await until('a shows all three', async () =>
      (await a.status()).members.every(({ obstacle }) => obstacle?.kind === 'diverged'),
    )
    expect((await a.status()).quorum.tolerates).toBe(0)
  })
})
