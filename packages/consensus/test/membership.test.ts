import { NotFoundError, type PeerId, RefusedError } from '@pinset/interface'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'

import { CONSENSUS_METHODS } from '../../replica/src/codec/rpc-codec.ts'
import {
  ConsensusCluster,
  type ConsensusPeer,
  namesIn,
  requestOf,
  until,
  votersOf,
} from './support/consensus-cluster.ts'

type Finally = (release: () => Promise<void>) => void

async function startCluster(
  finallyDo: Finally,
  ...args: Parameters<typeof ConsensusCluster.start>
): Promise<ConsensusCluster> {
  const cluster = await ConsensusCluster.start(...args)
  finallyDo(() => cluster.stop())
  return cluster
}

async function settled(
  cluster: ConsensusCluster,
  voters: number,
  peers: readonly ConsensusPeer[] = cluster.running,
): Promise<void> {
  await until(
    () =>
      peers.every(
        ({ status }) =>
          votersOf(status) === voters && status.members.length === voters && !status.pending && status.leader !== null,
      ),
    () => cluster.describe(),
  )
}

describe.concurrent('PinsetConsensus: membership', () => {
  it('two voters that leave at once do not hand over to each other for ever', async ({ onTestFinished }) => {
    const cluster = await startCluster(onTestFinished, 2)
    const [leader, follower] = [await cluster.leader(), await cluster.follower()]
    const { term } = leader.status

    const leaving = [leader, follower].map((peer) => peer.consensus.rmPeer(peer.peerId))
    await Promise.any(leaving)
    expect(leader.status.term).toBeLessThanOrEqual(term + 4)
  })

  it('the leader does not count on a voter whose disk hangs at its start', async ({ expect, onTestFinished }) => {
    const cluster = await startCluster(onTestFinished, 3)
    const [leader, hanging] = [await cluster.leader(), await cluster.follower()]
    await cluster.agreed()
    await hanging.stop()

    const disk = Promise.withResolvers<void>()
    hanging.disk.intercept = () => disk.promise
    const starting = hanging.start()
    try {
      // Right after the start, the leader may not have reached the voter yet.
      const reachedAtMs = performance.now() + 10 * cluster.electionTimeoutMs
      const isNoticed = (): boolean => performance.now() > reachedAtMs && leader.status.quorum.tolerates === 0
      await expect.poll(isNoticed, { timeout: 15_000 }).toBe(true)
    } finally {
      disk.resolve()
      await starting
    }
  })

  it('a follower does not count on a voter that only the leader cannot hear', async ({ onTestFinished }) => {
    const cluster = await startCluster(onTestFinished, 3)
    const [leader, cutOff] = [await cluster.leader(), await cluster.follower()]
    const witness = cluster.running.find((peer) => peer !== leader && peer !== cutOff)

    cluster.network.cut(leader.peerId, cutOff.peerId)
    await until(() => witness?.status.members.some(({ obstacle }) => obstacle?.kind === 'cut-off'))
    expect(witness?.status.quorum.tolerates).toBe(0)
  })

  it('addPeer() of a peer that waits makes it a learner, then a voter that holds all pins', async ({
    onTestFinished,
  }) => {
    const cluster = await startCluster(onTestFinished, 1)
    const leader = await cluster.leader()
    for (let number = 0; number < 20; number += 1) {
      await leader.consensus.logPin(await requestOf(`pin ${number}`))
    }
    const newcomer = await cluster.add()
    await newcomer.start()
    expect(newcomer.status).toMatchObject({ relation: 'joining', clusterId: null, members: [] })
    const suffrages: string[] = []
    newcomer.consensus.events.on('membership:change', ({ membership }) => {
      const suffrage = membership.members.find(({ peerId }) => peerId === newcomer.peerId)?.suffrage
      if (suffrage !== undefined) {
        suffrages.push(suffrage)
      }
    })
    const added = await leader.consensus.addPeer(newcomer.address)
    expect(added.peerId).toBe(newcomer.peerId)
    await newcomer.consensus.ready()
    await settled(cluster, 2)
    expect(suffrages).toEqual(['learner', 'voter'])
    await cluster.agreed()
    expect(await namesIn(await newcomer.consensus.state())).toHaveLength(20)
    expect(newcomer.status.clusterId).toBe(leader.status.clusterId)
    await newcomer.consensus.logPin(await requestOf('by the newcomer'))
  })

  it('addPeer() again gives the index in force and changes nothing', async ({ onTestFinished }) => {
    const cluster = await startCluster(onTestFinished, 2)
    await settled(cluster, 2)
    const follower = await cluster.follower()
    const { membershipIndex } = follower.status
    const added = await follower.consensus.addPeer((await cluster.leader()).address)
    expect(added.revision).toBe(membershipIndex)
    expect(follower.status.membershipIndex).toBe(membershipIndex)
  })

  it('a request to add a peer does not replace a database that was added after the request', async ({
    onTestFinished,
  }) => {
    const cluster = await startCluster(onTestFinished, 2)
    await settled(cluster, 2)
    const leader = await cluster.leader()
    const follower = await cluster.follower()
    const peerId = '12D3KooWnew' as PeerId
    const add = (storageId: string, serial: number) => {
      const newcomer = {
        peerId,
        storageId,
        name: 'new',
        addresses: [`/memory/${peerId}/p2p/${peerId}`],
        site: '',
        supportedVersion: 1,
      }
      const requestId = { peerId: follower.peerId, storageId: 'any', startedMs: 0, serial, lowWater: 1 }
      const change = { kind: 'add-peer', newcomer, mayBeAway: false, ticket: null } as const
      return follower.running?.transport.call(leader.peerId, CONSENSUS_METHODS.changeMembership, { change, requestId })
    }
    const [present, lost] = await Promise.all([add('present', 2), add('lost', 3)])
    expect(present).toEqual({ kind: 'taken' })
    expect(lost).toMatchObject({ kind: 'refused' })
    expect(leader.status.members.map((member) => member.peerId)).toContain(peerId)
  })

  it('addPeer() refuses a peer of another cluster, naming both', async ({ onTestFinished }) => {
    const cluster = await startCluster(onTestFinished, 1)
    const leader = await cluster.leader()
    const foreign = await cluster.add({ founds: true })
    await foreign.start()
    const refused = leader.consensus.addPeer(foreign.address)
    await expect(refused).rejects.toBeInstanceOf(RefusedError)
    await expect(refused).rejects.toThrow(String(foreign.status.clusterId))
  })

  it('a newcomer gets the whole state by snapshot when the log was compacted', async ({ onTestFinished }) => {
    const limits = { compactAfterEntries: 30, trailingEntries: 5 }
    const cluster = await startCluster(onTestFinished, 1, { limits })
    const leader = await cluster.leader()
    const requests = await Promise.all(Array.from({ length: 120 }, (_, number) => requestOf(`pin ${number}`)))
    for (const request of requests) {
      await leader.consensus.logPin(request)
    }
    await leader.consensus.logUnpin((await requestOf('pin 0')).cid)
    await leader.stop()
    await leader.start()
    const { storage } = leader.running ?? {}
    expect(storage?.log.boot.base.index).toBeGreaterThan(50)

    const newcomer = await cluster.add({ limits, join: { addresses: [leader.address] } })
    const installed: number[] = []
    await newcomer.start()
    newcomer.consensus.events.on('snapshot:install', ({ revision }) => installed.push(revision))
    await newcomer.consensus.ready()
    await settled(cluster, 2)
    await cluster.agreed()
    expect(installed).toHaveLength(1)
    expect(await namesIn(await newcomer.consensus.state())).toHaveLength(119)
    await newcomer.crash()
    await newcomer.start()
    await newcomer.consensus.ready()
    expect(await namesIn(await newcomer.consensus.state())).toHaveLength(119)
  })

  it('a follower that was away too long is brought up to date by snapshot, which replaces its state', async ({
    onTestFinished,
  }) => {
    const limits = { compactAfterEntries: 30, trailingEntries: 5 }
    const cluster = await startCluster(onTestFinished, 3, { limits })
    const leader = await cluster.leader()
    await leader.consensus.logPin(await requestOf('unpinned while away'))
    await cluster.agreed()
    const away = await cluster.follower()
    await away.stop()
    await leader.consensus.logUnpin((await requestOf('unpinned while away')).cid)
    for (let number = 0; number < 100; number += 1) {
      await leader.consensus.logPin(await requestOf(`pin ${number}`))
    }
    await away.start()
    await away.consensus.ready()
    await cluster.agreed()
    const names = await namesIn(await away.consensus.state())
    expect(names).toHaveLength(100)
    expect(names).not.toContain('unpinned while away')
  })

  it('rmPeer() of a follower: the rest go on, the removed peer knows it and stays readable', async ({
    onTestFinished,
  }) => {
    const cluster = await startCluster(onTestFinished, 3)
    const leader = await cluster.leader()
    const follower = await cluster.follower()
    await leader.consensus.logPin(await requestOf('one'))
    await cluster.agreed()
    await leader.consensus.rmPeer(follower.peerId)
    await until(
      () => follower.status.relation === 'removed',
      () => cluster.describe(),
    )
    await settled(
      cluster,
      2,
      cluster.peers.filter((peer) => peer !== follower),
    )
    await leader.consensus.logPin(await requestOf('two'))
    expect(await namesIn(await follower.consensus.state())).toEqual(['one'])
    await expect(follower.consensus.logPin(await requestOf('three'))).rejects.toThrow('removed')
    await expect(leader.consensus.rmPeer(follower.peerId)).rejects.toBeInstanceOf(NotFoundError)
  })

  it('rmPeer() of a peer that was off: it learns its fate from the others, and never campaigns', async ({
    onTestFinished,
  }) => {
    const cluster = await startCluster(onTestFinished, 3)
    const leader = await cluster.leader()
    const follower = await cluster.follower()
    await follower.stop()
    await leader.consensus.rmPeer(follower.peerId)
    // The leader gives up telling it after ten election timeouts.
    const forgetsMs = performance.now() + 12 * cluster.electionTimeoutMs
    await until(() => performance.now() > forgetsMs)
    await follower.start()
    await until(
      () => follower.status.relation === 'removed',
      () => cluster.describe(),
    )
    expect(leader.status.role).toBe('leader')
  })

  it('rmPeer() of the leader, asked of itself: leadership goes to another peer and the leader is removed', async ({
    onTestFinished,
  }) => {
    const cluster = await startCluster(onTestFinished, 3)
    const leader = await cluster.leader()
    await leader.consensus.logPin(await requestOf('one'))
    await leader.consensus.rmPeer(leader.peerId)
    await until(
      () => leader.status.relation === 'removed',
      () => cluster.describe(),
    )
    const rest = cluster.peers.filter((peer) => peer !== leader)
    await settled(cluster, 2, rest)
    const [one, two] = rest as [ConsensusPeer, ConsensusPeer]
    await one.consensus.logPin(await requestOf('two'))
    expect(await namesIn(await two.consensus.state({ consistency: 'linearizable' }))).toEqual(['one', 'two'])
  })

  it('rmPeer() listens for a silent voter before it refuses', async ({ onTestFinished }) => {
    const cluster = await startCluster(onTestFinished, 3)
    await settled(cluster, 3)
    const silent = await cluster.follower()
    cluster.network.isolate(silent.peerId)
    const others = cluster.peers.filter((peer) => peer !== silent)
    await until(
      () => others.every(({ status }) => status.quorum.reachable === 2),
      () => cluster.describe(),
    )
    const leader = await cluster.leader()
    const leaving = others.find((peer) => peer !== leader) as ConsensusPeer
    await expect(leader.consensus.rmPeer(leaving.peerId)).rejects.toThrow('only 1 of 2 voters')

    await Promise.all([
      leader.consensus.rmPeer(leaving.peerId),
      setImmediate().then(() => cluster.network.heal(silent.peerId)),
    ])
    await settled(cluster, 2, [leader, silent])
  })

  it('a restart needs no more than the storage: members, cluster and pins are found again', async ({
    onTestFinished,
  }) => {
    const cluster = await startCluster(onTestFinished, 3)
    await (await cluster.leader()).consensus.logPin(await requestOf('one'))
    await cluster.agreed()
    await Promise.all(cluster.peers.map((peer) => peer.stop()))
    for (const peer of cluster.peers) {
      peer.options = {}
    }
    await Promise.all(cluster.peers.map((peer) => peer.start()))
    await Promise.all(cluster.peers.map((peer) => peer.consensus.ready()))
    await settled(cluster, 3)
    expect(await namesIn(await (await cluster.follower()).consensus.state())).toEqual(['one'])
  })
})
