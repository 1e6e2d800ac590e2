/** A healthy majority writes while a fault lasts, and every peer names the member that does not advance. */
import { spawn, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { rmSync } from 'node:fs'
import { describe, expect, it } from 'vitest'

import { delaySyncs, HANGING_MS } from '../support/processes/slow-syncs.ts'
import {
  cidOf,
  inlineCidOf,
  ipfsNodeOf,
  PinsetCluster,
  SpawnedCluster,
  SpawnedPeer,
  until,
} from '../support/processes/spawned-cluster.ts'
import { checkAbility, hasTools, isRoot } from '../support/tools.ts'

const canTrace =
  hasTools('strace') &&
  checkAbility('slow syncs', isRoot && spawnSync('strace', ['true']).status === 0, 'strace cannot attach to a peer')
const canMount =
  hasTools('unshare', 'mount') &&
  checkAbility(
    'a snapshot on a full disk',
    spawnSync('unshare', ['-rm', 'mount', '-t', 'tmpfs', 'tmpfs', '/mnt']).status === 0,
    'this computer cannot mount a small file system',
  )

/** Moves the databases of the peer in `$0` to a disk with little free space, and then runs a command. */
const ON_FULL_DISK = `
  mount -t tmpfs -o size=16m tmpfs /mnt
  cp -a "$0/consensus" /mnt
  mount --bind /mnt/consensus "$0/consensus"
  cat /dev/zero > /mnt/filler
  truncate --size=-200K /mnt/filler
  exec "$@"`

async function pin(peer: SpawnedPeer, text: string, query = ''): Promise<void> {
  const response = await peer.fetch(`/pins/${inlineCidOf(text)}?${query}`, { method: 'POST' })
  const body = await response.text()
  if (!response.ok) throw new Error(body)
}

async function expectObstacle(
  peers: readonly SpawnedPeer[],
  member: SpawnedPeer,
  kind: string,
  text: string,
): Promise<void> {
  for (const peer of peers) {
    await until(`${peer.name} knows the obstacle`, async () => {
      const { members, quorum } = await peer.client.cluster()
      const { obstacle } = members.find(({ name }) => name === member.name) ?? {}
      return obstacle?.kind === kind && quorum.reachable === 2 && quorum.tolerates === 0
    })
    expect((await peer.cli('cluster', 'status')).stdout).toContain(`${member.name} ${text}`)
    expect(await (await peer.fetch('/metrics')).text()).toContain(`obstacle="${kind}"`)
    expect(await (await peer.fetch('/health/alerts')).text()).toContain(`${member.name} ${text}`)
    expect(peer.log).toContain(`${member.name} ${text}`)
  }

  expect((await member.cli('peers', 'ls')).stderr).toContain('may lack the newest changes')
  const ready = await member.fetch('/ready')
  expect([ready.status, await ready.text()]).toEqual([503, expect.stringContaining(text)])
}

async function untilHealthy(cluster: SpawnedCluster): Promise<void> {
  for (const peer of cluster.peers) {
    await until('one failure is tolerated', async () => (await peer.cluster()).quorum.tolerates === 1)
  }
  await cluster.agree()
}

async function visit(peer: SpawnedPeer, path: string): Promise<number> {
  const response = await fetch(`${peer.runFile.gateway}${path}`, { signal: AbortSignal.timeout(4_000) })
  await response.arrayBuffer()
  return response.status
}

describe.runIf(canTrace)('syncs', () => {
  it('that hang on the leader stop no write, and protect the other voters from removal', async () => {
    await using cluster = await PinsetCluster.of(3)
    const [leader, follower] = [await cluster.leader(), await cluster.follower()]
    {
      await using _ = await delaySyncs([leader.runFile.pid], HANGING_MS)
      for (const text of 'abc') await pin(follower, text)
      await expectObstacle(cluster.peers, leader, 'disk', 'waits for its disk')

      const removal = await follower.fetch(`/peers/${follower.runFile.peerId}`, { method: 'DELETE' })
      expect(await removal.text()).toContain(`${leader.name} waits for its disk`)
    }
    await untilHealthy(cluster)
    expect((await leader.pins()).size).toBe(3)
  })

  it.each([1, 3])('that take two seconds on all of %i voters cause no election', async (count) => {
    await using cluster = await PinsetCluster.of(count)
    const leader = await cluster.leader()
    await using _ = await delaySyncs(
      cluster.peers.map(({ runFile }) => runFile.pid),
      2_000,
    )
    const { term } = await leader.cluster()
    for (const text of 'abcd') await pin(leader, text)
    expect((await leader.cluster()).term).toBe(term)
  })

  it('that take two seconds on all voters still allow an election', async () => {
    await using cluster = await PinsetCluster.of(3)
    const [leader, follower] = [await cluster.leader(), await cluster.follower()]
    const others = cluster.peers.filter((peer) => peer !== leader)
    await using _ = await delaySyncs(
      others.map(({ runFile }) => runFile.pid),
      2_000,
    )
    await leader.kill()
    await expect(until('a write succeeds', () => pin(follower, 'a').then(() => true))).resolves.toBe(true)
  })
})

it.runIf(canMount)('names a member whose snapshot does not fit, until it has space', async () => {
  await using cluster = await PinsetCluster.of(3)
  const [first, second, away] = [cluster.peer(1), cluster.peer(2), cluster.peer(3)]
  await away.stop()
  for (const peer of [first, second]) {
    await peer.stop()
    await peer.start({ PINSET_LOG_COMPACT_AFTER_ENTRIES: '100', PINSET_LOG_TRAILING_ENTRIES: '10' })
  }
  for (let count = 0; count < 250; count += 1) {
    await pin(first, `${count}`, [1, 2, 3].map((key) => `meta-${key}=${randomBytes(500).toString('hex')}`).join('&'))
  }

  const full = new SpawnedPeer(away.name, away.directory, {
    ...away.host,
    spawn: (command, args, options) =>
      args.includes('start')
        ? spawn('unshare', ['-rm', 'sh', '-c', ON_FULL_DISK, away.directory, command, ...args], options)
        : spawn(command, args, options),
  })
  cluster.peers[2] = full
  await full.start()
  await expectObstacle(cluster.peers, full, 'snapshot-failed', 'cannot store a snapshot')
  expect(await (await full.fetch('/metrics')).text()).toMatch(/^pinset_member_obstacle\{.*"snapshot-failed".* 1$/mu)

  rmSync(`/proc/${full.runFile.pid}/root/mnt/filler`)
  await untilHealthy(cluster)
  expect((await full.pins()).size).toBe(250)
})

it('lets a gateway wait for no hanging IPFS node, and give 503 instead of 404 when it is cut off', async () => {
  await using cluster = await SpawnedCluster.of(2)
  const [peer, other] = [cluster.peer(1), cluster.peer(2)]
  const unknown = `/ipfs/${cidOf('unknown')}`
  const known = `/ipfs/${inlineCidOf('known')}`
  await pin(peer, 'known', 'visibility=public')
  await until('the gateway is ready', async () => (await visit(peer, unknown)) === 404)

  const node = ipfsNodeOf(other)
  process.kill(node, 'SIGSTOP')
  try {
    await until('the node is known to be down', async () => other.log.includes('The IPFS node does not answer'))
    expect([await visit(peer, unknown), await visit(other, unknown), await visit(other, known)]).toEqual([
      404, 503, 503,
    ])
  } finally {
    process.kill(node, 'SIGCONT')
  }

  await other.kill()
  for (const path of [unknown, '/ipns/example.org/']) expect(await visit(peer, path)).toBe(503)
  expect(await visit(peer, known)).toBe(200)
})
