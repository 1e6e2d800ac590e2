/** A peer that cannot read its state when it applies an entry. The log of the peer is whole. */
import { readError } from '@pinset/storage/testing'
import { describe, expect, it } from 'vitest'

import { cidOf, ConsensusCluster, type ConsensusPeer, requestOf, until } from './support/consensus-cluster.ts'

/** Every read of the state fails on these peers while they apply the next entry. */
async function failToApply(cluster: ConsensusCluster, peers: readonly ConsensusPeer[]): Promise<void> {
  for (const { disk } of peers) {
    disk.interceptRead = ({ database, isOfSnapshot }) => {
      if (database.includes('state') && !isOfSnapshot) throw readError()
      return undefined
    }
  }
  const leader = await cluster.leader()
  leader.consensus.logUnpin(await cidOf('unread')).catch(() => {})
  await until(() => peers.every(({ status }) => status.haltedReason !== null))
  for (const { disk } of peers) disk.interceptRead = null
}

describe('a peer that cannot read its state', () => {
  it('halts and says why, and the others go on', async () => {
    const cluster = await ConsensusCluster.start(3)
    try {
      const peer = await cluster.leader()
      await failToApply(cluster, [peer])
      expect(peer.status).toMatchObject({ role: 'halted', haltedReason: expect.stringMatching(/EIO/) })
      await until(
        () => cluster.running.some(({ status }) => status.role === 'leader'),
        () => cluster.describe(),
      )
      const other = await cluster.follower()
      const { outcome } = await other.consensus.logPin(await requestOf('after'))
      expect(outcome.kind).toBe('pinned')
    } finally {
      await cluster.stop()
    }
  })

  it('votes again after a restart, also when a majority had halted', async () => {
    const cluster = await ConsensusCluster.start(3)
    try {
      const leader = await cluster.leader()
      const halted = [leader, await cluster.follower()]
      await failToApply(cluster, halted)
      for (const peer of halted) {
        await peer.stop()
        await peer.start()
      }
      const { outcome } = await (await cluster.leader()).consensus.logPin(await requestOf('after'))
      expect(outcome.kind).toBe('pinned')
      await cluster.agreed()
    } finally {
      await cluster.stop()
    }
  })
})
