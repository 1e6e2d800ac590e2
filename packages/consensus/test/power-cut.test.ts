import { expect, it } from 'vitest'

import { ConsensusCluster, namesIn, requestOf } from './support/consensus-cluster.ts'

it('after a power cut a peer lists the acknowledged pins at once, without any other peer', async () => {
  const cluster = await ConsensusCluster.start(3)
  try {
    const survivor = await cluster.follower()
    const leader = await cluster.leader()
    const names = Array.from({ length: 20 }, (_, at) => `pin ${String(at).padStart(2, '0')}`)
    for (const name of names) await leader.consensus.logPin(await requestOf(name))
    // A follower learns with the next entry that an entry is committed.
    await leader.consensus.logPin(await requestOf('the newest'))
    await Promise.all(cluster.peers.map((peer) => peer.crash()))

    await survivor.start()
    expect(survivor.status.leader).toBeNull()
    expect(await namesIn(await survivor.consensus.state())).toEqual(expect.arrayContaining(names))
    expect((await survivor.consensus.unapplied()).lastIndex).toBe(survivor.consensus.lastIndex())
  } finally {
    await cluster.stop()
  }
})
