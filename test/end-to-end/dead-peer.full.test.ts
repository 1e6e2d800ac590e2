import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { cidOf, SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

/**
 * Kills the peer.
 *
 * @returns the others.
 */
async function kill(cluster: SpawnedCluster, dead: SpawnedPeer): Promise<readonly [SpawnedPeer, SpawnedPeer]> {
  await dead.kill()
  return cluster.peers.filter((peer) => peer !== dead) as [SpawnedPeer, SpawnedPeer]
}

/** Pins a CID that nobody has, and waits until its peers look for it. */
async function pinUnknown(peer: SpawnedPeer, text: string, ...options: readonly string[]): Promise<void> {
  await peer.must('pin', 'add', cidOf(text), '--no-status', ...options)
  await until('the search has begun', async () =>
    Object.values(await peer.statuses(cidOf(text))).every((status) => /^(pinning|pin_error|remote)$/u.test(status)),
  )
}

const onlyOn = ({ name }: SpawnedPeer): readonly string[] => ['--replication', '1', '--allocations', name]

describe('pinset peers rm of a dead peer (N=3)', () => {
  it('removes a follower, although CIDs that nobody has were pinned before and after its death', async () => {
    await using cluster = await SpawnedCluster.of(3)
    const dead = await cluster.follower()
    const leader = await cluster.leader()
    await pinUnknown(leader, 'before')
    await pinUnknown(leader, 'before, twice', '--replication', '2')
    await kill(cluster, dead)
    await leader.must('pin', 'add', cidOf('at once'), '--no-status', ...onlyOn(dead))
    await until('the peer is missed', async () => (await leader.cluster()).quorum.reachable === 2)
    await leader.must('pin', 'add', cidOf('later'), '--no-status')
    await leader.must('pin', 'add', cidOf('later, twice'), '--no-status', '--replication', '2')
    const imported = JSON.stringify({ cid: cidOf('imported'), timestamp: '2020-01-01T00:00:00Z' })
    await (await leader.fetch('/pins', { method: 'POST', body: imported })).text()
    await leader.must('peers', 'rm', dead.name)
    expect((await leader.cluster()).members).toHaveLength(2)
    expect((await leader.pins()).size).toBe(6)
  })

  it('names only the pins that the former leader may have, also after all others have restarted', async () => {
    await using cluster = await SpawnedCluster.of(3)
    const dead = await cluster.leader()
    const { peerId } = dead.runFile
    const path = join(cluster.directory, 'diary')
    writeFileSync(path, 'only here')
    await dead.must('add', '--quieter', path, ...onlyOn(dead))
    await dead.must('pin', 'add', cidOf('nobody else searched'), '--name', 'older', '--no-status', ...onlyOn(dead))
    await pinUnknown(dead, 'before')
    const others = await kill(cluster, dead)
    const [one] = others
    await one.must('pin', 'add', cidOf('after'), '--no-status')
    await one.must('pin', 'set', 'older', '--metadata', 'changed=later')
    // Afterwards, all requests for this CID are newer than the death.
    await one.must('pin', 'add', cidOf('nobody else searched'), '--name', 'renamed', '--no-status')
    await one.must('rm', 'older', '--no-status')
    for (const { directory } of others) {
      await until('the silence is noted', async () => readFileSync(join(directory, 'last-seen.json')).includes(peerId))
    }
    await Promise.all(others.map((peer) => peer.stop()))
    await Promise.all(others.map((peer) => peer.start()))
    await cluster.leader(others)

    const { code, stderr } = await one.cli('peers', 'rm', dead.name)
    expect(stderr).toMatch(/only copy of these 2 pins: (diary, renamed|renamed, diary)\./u)
    expect(code).toBe(2)
    for (const name of ['diary', 'renamed']) await one.must('rm', name, '--no-status')
    await one.must('peers', 'rm', dead.name)
  })
})
