import { createClient } from '@pinset/client'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { cidOf, PinsetCluster, SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

async function pinSome(peer: SpawnedPeer, label: string, count: number): Promise<string[]> {
  const cids = Array.from({ length: count }, (_, n) => cidOf(`${label} ${n}`))
  await Promise.all(
    cids.map(async (cid) => {
      const response = await peer.fetch(`/pins/${cid}`, { method: 'POST' })
      expect(response.status).toBe(200)
      await response.arrayBuffer()
    }),
  )
  return cids
}

/**
 * Waits until a new peer is a voter.
 *
 * @returns the pins that it had at that time.
 */
async function pinsWhenVoter(newcomer: SpawnedPeer): Promise<Set<string>> {
  return until(`${newcomer.name} is a voter`, async () => {
    const { peerId, members } = await newcomer.cluster()
    return members.some((member) => member.peerId === peerId && member.suffrage === 'voter')
      ? newcomer.pins()
      : undefined
  })
}

describe('membership: grow and shrink (N=3 to 5 and back)', () => {
  it('one peer joins with an invitation, another is added by its address, a follower and the leader are removed, and a needed peer is not removed', async () => {
    await using cluster = await PinsetCluster.of(3)
    const pins = await pinSome(cluster.peer(2), 'before', 50)

    // Join with an invitation.
    const fourth = await cluster.add()
    const held = await pinsWhenVoter(fourth)
    expect(pins.filter((cid) => !held.has(cid))).toEqual([])
    await cluster.allVoters(4)

    // Add by address: this peer has the secret and waits.
    const secret = join(cluster.peer(1).directory, 'cluster.key')
    const fifth = await cluster.add(['--wait', '--secret', secret])
    expect((await fifth.cluster()).relation).toBe('joining')
    const [address] = fifth.runFile.addresses
    await cluster.peer(3).must('peers', 'add', address ?? '')
    const heldByFifth = await pinsWhenVoter(fifth)
    expect(pins.filter((cid) => !heldByFifth.has(cid))).toEqual([])
    await cluster.allVoters(5)
    await cluster.agree()

    // Remove a follower, then the leader.
    const removed = await cluster.follower()
    const rest = cluster.peers.filter((peer) => peer !== removed)
    const asking = rest[0] ?? fifth
    await asking.must('peers', 'rm', removed.runFile.peerId)
    await cluster.allVoters(4, rest)
    await until(
      'the removed peer knows that it was removed',
      async () => (await removed.cluster()).relation === 'removed',
    )
    const logged = removed.log.length

    const leader = await cluster.leader(rest)
    const remaining = rest.filter((peer) => peer !== leader)
    await (remaining[0] ?? fifth).must('peers', 'rm', leader.runFile.peerId)
    await cluster.allVoters(3, remaining)
    const more = await pinSome(remaining[1] ?? fifth, 'after', 20)
    await cluster.agree(remaining)
    for (const peer of remaining) {
      const all = await peer.pins()
      expect([...pins, ...more].filter((cid) => !all.has(cid))).toEqual([])
    }

    // If one of three peers has stopped, the other two are needed.
    const [down, asked, needed] = remaining as [SpawnedPeer, SpawnedPeer, SpawnedPeer]
    await down.stop()
    await until('one of three is missing', async () => {
      const { quorum } = await asked.cluster()
      return quorum.reachable === 2 && quorum.tolerates === 0
    })
    const refused = await asked.cli('peers', 'rm', needed.runFile.peerId)
    expect(refused.code).toBe(2)
    expect(refused.stderr).toMatch(new RegExp(`Start ${down.name} again, or remove it first .*--force`))
    await pinSome(asked, 'still writable', 1)

    // A restart needs no flag.
    await down.start()
    await cluster.allVoters(3, remaining)
    await cluster.agree(remaining)
    expect(removed.log.slice(logged), 'a removed peer needs no leader').not.toContain('There is no leader')
  })

  it('a cluster of one accepts writes as soon as it is ready, and its only peer cannot be removed', async () => {
    await using cluster = await PinsetCluster.of(1)
    expect(await cluster.peer(1).cluster()).toMatchObject({ role: 'leader', quorum: { reachable: 1 } })
    expect(cluster.peer(1).log).not.toContain('There is no leader')
    const [cid] = await pinSome(cluster.peer(1), 'alone', 1)
    expect(await cluster.peer(1).pins()).toContain(cid)
    const refused = await cluster.peer(1).cli('peers', 'rm', cluster.peer(1).runFile.peerId)
    expect(refused.code).toBe(2)
    expect(refused.stderr).toMatch(/last|only/)
    expect((await cluster.peer(1).cluster()).members).toHaveLength(1)
  })

  it('a stolen secret is replaced while everything runs, and a peer that was away still comes back', async () => {
    await using cluster = await PinsetCluster.of(3)
    const stolen = join(cluster.directory, 'stolen')
    writeFileSync(stolen, await cluster.peer(1).must('invite'))
    const away = await cluster.follower()
    const others = cluster.peers.filter((peer) => peer !== away) as [SpawnedPeer, SpawnedPeer]
    await away.stop()
    expect(await others[0].must('cluster', 'new-secret')).toContain(`${away.name} did not get the new one yet`)
    for (const peer of others) await peer.stop()
    await Promise.all(cluster.peers.map((peer) => peer.start()))
    await until('all peers have the new secret', async () => {
      const statuses = await Promise.all(cluster.peers.map((peer) => peer.cluster()))
      return statuses.every(({ secretIsChanging }) => !secretIsChanging)
    })
    await cluster.allVoters(3)
    const thief = await cluster.add(['--join', stolen])
    await until('the thief is refused', async () => thief.log.includes('has another secret'))
    const friend = await cluster.add()
    await cluster.allVoters(4, [...others, away, friend])
  })

  it('a peer whose API is open to other machines can invite another peer, and both know the same users', async () => {
    await using cluster = new SpawnedCluster()
    const first = await cluster.add(['--api', '0.0.0.0:0'])
    const file = join(cluster.directory, 'invitation')
    writeFileSync(file, await first.must('invite'))
    const second = await cluster.add(['--join', file, '--api', '0.0.0.0:0'])
    await cluster.allVoters(2)
    expect((await second.cluster()).clusterId).toBe((await first.cluster()).clusterId)

    const headers = { authorization: `Bearer ${await first.must('users', 'add', 'ci', '--scope', 'read')}`.trim() }
    const statusOf = async (peer: typeof first, sent: Record<string, string> = headers): Promise<number> =>
      (await peer.fetch('/id', { headers: sent })).status
    expect(await statusOf(first, {})).toBe(401)
    await until('both peers know the user', async () => (await statusOf(second)) === 200)
    expect(await statusOf(first)).toBe(200)
    const added = (await first.must('add', '-Q', 'README.md')).trim()
    const client = createClient({ url: first.runFile.api, token: headers.authorization.slice('Bearer '.length) })
    const path = new URL(await client.link(added)).pathname
    const open = async (peer: typeof first): Promise<number> => (await fetch(`${peer.runFile.api}${path}`)).status
    expect([await open(first), await open(second)]).toEqual([200, 200])
    await second.must('users', 'rm', 'ci')
    await until('both peers refuse the token', async () => (await statusOf(first)) === 401)
    expect(await statusOf(second)).toBe(401)
    expect([await open(first), await open(second)]).toEqual([403, 403])
    const ofThisMachine = new URL(await first.must('link', 'README.md'))
    await first.stop()
    await first.start()
    expect((await fetch(`${first.runFile.api}${ofThisMachine.pathname}`)).status).toBe(200)
  })
})
