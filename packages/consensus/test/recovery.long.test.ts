/** The majority of a cluster is lost for good, and one peer goes on alone. */
import { openStorage } from '@pinset/storage'
import { describe, expect, it, onTestFinished } from 'vitest'

import { newestMembership, recoverCluster } from '../../replica/src/internal.ts'
import { readStoredPinset } from '../src/stored-pinset.ts'
import { invitationOf, ticketOf } from './fakes/samples.ts'
import { ConsensusCluster, type ConsensusPeer, namesIn, requestOf, until } from './support/consensus-cluster.ts'

async function startCluster(): Promise<ConsensusCluster> {
  const cluster = await ConsensusCluster.start(3)
  onTestFinished(() => cluster.stop())
  return cluster
}

async function recover(peer: ConsensusPeer): Promise<void> {
  const storage = await openStorage(peer.disk.mount(), { mayReplace: false })
  await recoverCluster(storage, { peerId: peer.peerId, name: 'a', timeMs: Date.now() })
  await storage.close()
}

describe('recoverCluster()', () => {
  it('a survivor keeps all pins, takes writes and accepts new peers; an old peer stays out', async () => {
    const cluster = await startCluster()
    const leader = await cluster.leader()
    const [survivor, lost] = cluster.peers.filter((peer) => peer !== leader) as [ConsensusPeer, ConsensusPeer]
    await leader.consensus.logPin(await requestOf('before'))
    await leader.consensus.logDefaults({ replication: { min: 1, max: 2 } })
    await cluster.agreed()
    await Promise.all(cluster.peers.map((peer) => peer.crash()))
    await recover(survivor)
    await survivor.start()
    await survivor.consensus.logPin(await requestOf('after'))
    expect(survivor.status).toMatchObject({ role: 'leader', members: [{ peerId: survivor.peerId }] })
    expect(survivor.status.replication).toEqual({ min: 1, max: 2 })

    // The old invitations have ended.
    const ticket = ticketOf('new')
    await survivor.consensus.changeSettings({ kind: 'add-invitation', invitation: invitationOf(ticket) })
    const newcomer = await cluster.add({ join: { addresses: [survivor.address], ticket } })
    await newcomer.start()
    await until(() => newcomer.status.members.filter(({ suffrage }) => suffrage === 'voter').length === 2)
    expect(await namesIn(await newcomer.consensus.state({ consistency: 'linearizable' }))).toEqual(['after', 'before'])

    await lost.start()
    await until(() => lost.status.isLeftBehind)
    await expect(lost.consensus.logPin(await requestOf('too late'))).rejects.toThrow(/recovered without this peer/)
    await expect(survivor.consensus.addPeer(lost.address)).rejects.toHaveProperty('diagnosis.code', 'other-epoch')
    expect(survivor.status.members).toHaveLength(2)
  })

  it('does not stop a majority that only could not be reached', async () => {
    const cluster = await startCluster()
    const leader = await cluster.leader()
    const [cutOff, other] = cluster.peers.filter((peer) => peer !== leader) as [ConsensusPeer, ConsensusPeer]
    await cluster.agreed()
    await cutOff.crash()
    await recover(cutOff)
    await cutOff.start()
    await cutOff.consensus.logPin(await requestOf('alone'))

    await leader.crash()
    await until(() => other.status.isLeftBehind)
    await leader.start()
    await other.consensus.logPin(await requestOf('together'))
    await until(() => !other.status.isLeftBehind)
    for (const peer of [leader, other]) {
      expect(await namesIn(await peer.consensus.state({ consistency: 'linearizable' }))).toEqual(['together'])
    }
    expect(await namesIn(await cutOff.consensus.state({ consistency: 'linearizable' }))).toEqual(['alone'])
  })

  it('entries that were not committed count, too, because another peer may have acknowledged them', async () => {
    const cluster = await startCluster()
    const leader = await cluster.leader()
    await Promise.all(cluster.peers.filter((peer) => peer !== leader).map((peer) => peer.crash()))
    const { length } = leader.disk.records('consensus/log')
    void leader.consensus.logPin(await requestOf('open')).catch(() => {})
    await until(() => leader.disk.records('consensus/log').length > length)
    await leader.crash()

    const storage = await openStorage(leader.disk.mount(), { mayReplace: false })
    expect(await readStoredPinset(storage, [])).toMatchObject({ count: 1 })
    expect(newestMembership(storage).members).toHaveLength(3)
    await storage.close()
    await recover(leader)
    await leader.start()
    expect(await namesIn(await leader.consensus.state({ consistency: 'linearizable' }))).toEqual(['open'])
  })

  it('two peers that were both recovered do not become one cluster, because their logs contradict each other', async () => {
    const cluster = await startCluster()
    const [one, two] = cluster.peers as [ConsensusPeer, ConsensusPeer]
    await cluster.agreed()
    await Promise.all(cluster.peers.map((peer) => peer.crash()))
    for (const peer of [one, two]) {
      await recover(peer)
      await peer.start()
      await peer.consensus.logPin(await requestOf(`only on ${peer.peerId}`))
    }
    expect(two.status.epoch).toBeGreaterThan(one.status.epoch)
    await expect(one.consensus.addPeer(two.address)).rejects.toHaveProperty('diagnosis.code', 'other-epoch')
    await expect(two.consensus.addPeer(one.address)).rejects.toHaveProperty('diagnosis.code', 'other-epoch')
  })

  it('works on a peer without a vote', async () => {
    const cluster = await startCluster()
    const leader = await cluster.leader()
    const learner = await cluster.follower()
    await leader.consensus.changeMember(learner.peerId, { vote: 'off' })
    await until(() => learner.status.role === 'learner')
    await leader.consensus.logPin(await requestOf('x'))
    await cluster.agreed()
    await Promise.all(cluster.peers.map((peer) => peer.crash()))
    await recover(learner)
    await learner.start()
    await learner.consensus.ready()
    expect(learner.status.role).toBe('leader')
    expect(await namesIn(await learner.consensus.state({ consistency: 'linearizable' }))).toEqual(['x'])
  })
})
