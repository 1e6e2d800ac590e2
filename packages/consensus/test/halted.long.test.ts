/** What a peer does, says and leaves behind when its disk fails. */
import { describe, expect, it } from 'vitest'

import { CONSENSUS_METHODS } from '../../replica/src/codec/rpc-codec.ts'
import { ConsensusCluster, type ConsensusPeer, namesIn, requestOf, until } from './support/consensus-cluster.ts'

function fail(peer: ConsensusPeer, database: RegExp, phase: 'write' | 'sync', code = 'EIO'): void {
  peer.disk.intercept = (event) => {
    if (database.test(event.database) && event.phase === phase) {
      throw Object.assign(new Error(`${code}: it failed`), { code })
    }
  }
}

function usedBytes({ disk }: ConsensusPeer): number {
  return disk
    .databases()
    .flatMap((name) => disk.records(name))
    .reduce((sum, { key, value }) => sum + key.length + value.length, 0)
}

describe('a peer whose disk fails', () => {
  it('a failed write of the binding to a cluster halts a peer that joins, and it says why', async () => {
    const cluster = await ConsensusCluster.start(1)
    try {
      const leader = await cluster.leader()
      const newcomer = await cluster.add()
      await newcomer.start()
      fail(newcomer, /log$/, 'sync')
      await leader.consensus.addPeer(newcomer.address)
      await until(() => newcomer.status.haltedReason)

      expect(newcomer.status).toMatchObject({ relation: 'joining', role: 'halted' })
      expect(newcomer.status.haltedReason).toMatch(/cannot write the log/)
    } finally {
      await cluster.stop()
    }
  })

  it('a halted voter is no longer reachable, on the leader and on followers, although it still answers calls', async () => {
    const cluster = await ConsensusCluster.start(3)
    try {
      const leader = await cluster.leader()
      const halted = await cluster.follower()
      fail(halted, /log$/, 'sync', 'ENOSPC')
      await leader.consensus.logPin(await requestOf('one'))
      await until(() => halted.status.haltedReason)
      for (const peer of cluster.peers.filter((each) => each !== halted)) {
        await until(() => peer.status.quorum.reachable === 2, cluster.describe.bind(cluster))
        await peer.running?.transport.call(halted.peerId, CONSENSUS_METHODS.membership, null)
        expect(peer.status.quorum).toEqual({ size: 2, reachable: 2, tolerates: 0 })
      }
      expect(halted.status.quorum).toEqual({ size: 2, reachable: 2, tolerates: 0 })
    } finally {
      await cluster.stop()
    }
  })

  it('a cluster of one whose disk had failed can be read, and goes on when it is started again', async () => {
    const cluster = await ConsensusCluster.start(1)
    try {
      const peer = await cluster.leader()
      await peer.consensus.logPin(await requestOf('kept'))
      fail(peer, /log$/, 'sync')
      await expect(peer.consensus.logPin(await requestOf('one'))).rejects.toThrow(/this peer has halted/)
      expect(await namesIn(await peer.consensus.state())).toEqual(['kept'])
      await peer.stop()
      peer.disk.intercept = null
      await peer.start()
      await (await cluster.leader()).consensus.logPin(await requestOf('two'))
      expect(await namesIn(await peer.consensus.state())).toEqual(expect.arrayContaining(['kept', 'two']))
    } finally {
      await cluster.stop()
    }
  })

  it.each([1, 3])('disk full (N=%i, all of them at once): with room again they lead and serve', async (size) => {
    const cluster = await ConsensusCluster.start(size)
    try {
      const acknowledged: string[] = []
      const halted = () => cluster.peers.map(({ status }) => status.haltedReason).filter((reason) => reason !== null)
      for (const peer of cluster.peers) peer.disk.capacityBytes = usedBytes(peer) + 8192
      // Without a quorum nothing more is written, not even by those that still could.
      const isOver = () => halted().length > size / 2
      for (let count = 0; !isOver(); count += 1) {
        const leader = await until(() => cluster.peers.find(({ status }) => status.role === 'leader' || isOver()))
        const name = `pin ${count}`
        await leader.consensus.logPin(await requestOf(name), { signal: AbortSignal.timeout(500) }).then(
          () => acknowledged.push(name),
          () => undefined,
        )
      }
      for (const reason of halted()) {
        expect(reason).toMatch(/ENOSPC.*read-only until there is room. Free some disk space/)
      }
      for (const peer of cluster.peers) {
        await peer.crash()
        peer.disk.capacityBytes = Infinity
      }
      for (const peer of cluster.peers) await peer.start()
      const next = await cluster.leader()
      await next.consensus.logPin(await requestOf('after'))

      expect(acknowledged.length).toBeGreaterThan(0)
      expect(await namesIn(await next.consensus.state())).toEqual(expect.arrayContaining([...acknowledged, 'after']))
    } finally {
      await cluster.stop()
    }
  })

  it('disk full (N=3, the leader): another peer leads, acknowledged pins stay, and the full one says why', async () => {
    const cluster = await ConsensusCluster.start(3)
    try {
      const leader = await cluster.leader()
      leader.disk.capacityBytes = usedBytes(leader) + 8192
      const acknowledged: string[] = []
      for (let count = 0; leader.status.haltedReason === null; count += 1) {
        const name = `pin ${count}`
        await leader.consensus.logPin(await requestOf(name)).then(
          () => acknowledged.push(name),
          () => undefined,
        )
      }
      const others = cluster.peers.filter((peer) => peer !== leader)
      const heir = await until(() => others.find(({ status }) => status.role === 'leader'))
      await heir.consensus.logPin(await requestOf('after'))

      expect(leader.status.haltedReason).toMatch(/ENOSPC/)
      expect(leader.status.role).not.toBe('leader')
      expect(acknowledged.length).toBeGreaterThan(0)
      expect(await namesIn(await heir.consensus.state())).toEqual(expect.arrayContaining([...acknowledged, 'after']))
    } finally {
      await cluster.stop()
    }
  })
})
