import { describe, expect, it } from 'vitest'

import { until } from '../../support/processes/spawned-cluster.ts'
import { canMakeMachines, MachineCluster } from './machines.ts'
import {
  addPeersWithShortLog,
  countTransfers,
  LARGE_WRITE_BYTES,
  leaveOneSurvivor,
  limitAllUplinks,
  pin,
  writeOnce,
} from './returning-voter.ts'

describe.skipIf(!canMakeMachines())('Raft on slow uplinks', () => {
  it.each([
    { who: 'a voter', peers: 3, megabits: 1, stateBytes: 2_300_000 },
    { who: 'a voter and a learner', peers: 4, megabits: 2, stateBytes: 3_000_000 },
  ])('brings back $who at $megabits Mbit/s, with one election and one transfer each', async (setting) => {
    await using cluster = new MachineCluster()
    await addPeersWithShortLog(cluster, setting.peers)
    for (const { name } of cluster.peers.slice(3)) await cluster.peer(1).must('peers', 'set', name, 'vote', 'off')
    const away = cluster.peers.slice(2)
    const survivor = await leaveOneSurvivor(cluster, away, setting.stateBytes)
    const { term } = await survivor.cluster()
    const { length } = survivor.log

    limitAllUplinks(cluster, setting.megabits)
    await Promise.all(away.map((peer) => peer.start()))
    await writeOnce((signal) => pin(survivor, 0, signal))
    await cluster.agree([survivor, ...away])

    const log = survivor.log.slice(length)
    expect(await survivor.cluster()).toMatchObject({ term: term + 1 })
    expect(countTransfers(log)).toBe(away.length)
    expect(log).toMatch(/peer-3 is catching up \(it has received .+ of a snapshot\)/)
  })

  it('goes on with a transfer after an election, and reports no recovery meanwhile', async () => {
    await using cluster = new MachineCluster()
    await addPeersWithShortLog(cluster, 3)
    const returning = cluster.peer(3)
    const survivor = await leaveOneSurvivor(cluster, [returning], 2_300_000)
    const { length } = survivor.log
    limitAllUplinks(cluster, 1)

    await returning.start()
    await until('the status shows received bytes', async () =>
      JSON.stringify(await survivor.cluster()).includes('it has received'),
    )
    process.kill(returning.runFile.pid, 'SIGSTOP')
    await until('the leader steps down', async () => (await survivor.cluster()).leader === null)
    process.kill(returning.runFile.pid, 'SIGCONT')
    await cluster.leader([survivor, returning])
    expect(survivor.log.slice(length)).not.toContain('peer-3 keeps up')

    await writeOnce((signal) => pin(survivor, 0, signal))
    expect(countTransfers(survivor.log.slice(length))).toBe(1)
  })

  it('commits 100 large writes at once without an election, through the leader and through a follower', async () => {
    await using cluster = await MachineCluster.of(3)
    const { term } = await cluster.agree()
    limitAllUplinks(cluster, 2)

    for (const peer of [await cluster.leader(), await cluster.follower()]) {
      await Promise.all(Array.from({ length: 100 }, () => pin(peer, LARGE_WRITE_BYTES)))
      expect(await cluster.agree()).toMatchObject({ term })
    }
  })
})
