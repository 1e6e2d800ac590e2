/** The default replication factors and the default visibility. */
import { NoLeaderError } from '@pinset/interface'
import { describe, expect, it, onTestFinished } from 'vitest'

import { ConsensusCluster, requestOf } from './support/consensus-cluster.ts'

async function startCluster(size: number): Promise<ConsensusCluster> {
  const cluster = await ConsensusCluster.start(size, { limits: { leaderWaitMs: 2_000 } })
  onTestFinished(() => cluster.stop())
  return cluster
}

describe('the defaults for pins', () => {
  it('change one by one, and a crash does not bring back an old one', async () => {
    const peer = await (await startCluster(1)).leader()
    expect(await peer.consensus.defaultVisibility()).toBeUndefined()
    await peer.consensus.logDefaults({ visibility: 'public', replication: { min: 1, max: 2 } })
    await peer.consensus.logDefaults({ visibility: 'private' })

    await peer.crash()
    await peer.start()
    expect(peer.status).toMatchObject({ visibility: 'private', replication: { min: 1, max: 2 } })
  })

  it('a peer that has missed a change does not publish', async () => {
    const cluster = await startCluster(3)
    const [leader, follower] = [await cluster.leader(), await cluster.follower()]
    await follower.consensus.logDefaults({ visibility: 'public' })
    expect(await follower.consensus.defaultVisibility()).toBe('public')

    cluster.network.isolate(follower.peerId)
    await leader.consensus.logDefaults({ visibility: 'private' })
    await expect(follower.consensus.defaultVisibility()).rejects.toThrow(NoLeaderError)
  })

  it('a new leader uses factors that it has not applied yet', async () => {
    const cluster = await startCluster(3)
    const leader = await cluster.leader()
    const others = cluster.peers.filter((peer) => peer !== leader)
    const request = await requestOf('a')

    // The others never hear of the commit.
    leader.consensus.events.on('entries:apply', () => cluster.network.isolate(leader.peerId))
    await leader.consensus.logDefaults({ replication: { min: 2, max: 2 } })
    await Promise.all(cluster.peers.map((peer) => peer.crash()))
    await Promise.all(others.map((peer) => peer.start()))

    for (const { outcome } of await Promise.all(others.map((peer) => peer.consensus.logPin(request)))) {
      expect(outcome).toMatchObject({ request: { replicationFactorMin: 2 } })
    }
  })
})
