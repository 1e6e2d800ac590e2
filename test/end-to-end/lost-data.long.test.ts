import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { expectAllHold, streamOfPins } from '../support/processes/acknowledged-pins.ts'
import { flipByte } from '../support/processes/damaged-log.ts'
import { cidOf, PinsetCluster, until } from '../support/processes/spawned-cluster.ts'

const NODE_OPTIONS = `--import=${new URL('./kill-after-rename.mjs', import.meta.url).href}`

describe('fault: a byte of the Raft log changes while a peer is stopped (N=3, follower)', () => {
  it('the peer gets a new database and all pins, and votes again, even if it is killed several times on the way', async () => {
    await using cluster = await PinsetCluster.of(3)
    const follower = await cluster.follower()
    const leader = await cluster.leader()
    const stream = streamOfPins(leader, 'damage')
    await until('pins are acknowledged', async () => stream.acknowledged.length >= 100)
    await follower.must('cluster', 'new-secret')
    await follower.stop()
    flipByte(follower)
    // The peer finds a leader, chooses a new storage id, moves the old database away, and creates a new database. It
    // dies after each step.
    for (const KILL_AFTER_RENAME of ['cluster.replaceable.json', 'cluster.json', 'consensus.set-aside', 'consensus']) {
      await follower.start({ NODE_OPTIONS, KILL_AFTER_RENAME }).catch(() => {})
      await until(`the peer dies after ${KILL_AFTER_RENAME}`, async () => !follower.isReady)
      expect(follower.signal).toBe('SIGKILL')
    }
    const { membershipIndex } = await leader.cluster()
    await follower.start()
    await until(
      'the leader begins to replace the member',
      async () => (await leader.cluster()).membershipIndex > membershipIndex,
    )
    await follower.kill()
    await follower.start()
    await cluster.allVoters(3)
    await stream.stop()
    await cluster.agree()
    await expectAllHold(cluster.peers, stream.acknowledged)
    expect(existsSync(join(follower.directory, 'consensus.set-aside', 'log'))).toBe(true)
    // Without one of the other peers, its vote is needed.
    await (await cluster.leader()).stop()
    await follower.must('pin', 'add', cidOf('with its vote'))
  })
})

describe('fault: the Raft logs of a majority are damaged (N=3)', () => {
  it('the peers keep their databases and show their pins, and one of them can go on alone', async () => {
    await using cluster = await PinsetCluster.of(3)
    const stream = streamOfPins(await cluster.leader(), 'majority')
    await until('pins are acknowledged', async () => stream.acknowledged.length >= 20)
    await stream.stop()
    await cluster.agree()
    const damaged = cluster.peers.slice(0, 2)
    await Promise.all(damaged.map((peer) => peer.stop()))
    damaged.forEach(flipByte)
    await Promise.all(damaged.map((peer) => peer.start({ PINSET_LOG: 'debug' })))
    for (const peer of damaged) {
      expect(await peer.cluster()).toMatchObject({ role: 'halted', relation: 'member' })
      await until('it has asked for a leader', async () => peer.log.includes('has confirmed no leader'))
      expect([...(await peer.pins())]).toEqual(expect.arrayContaining([...stream.acknowledged]))
      expect(existsSync(join(peer.directory, 'consensus.set-aside'))).toBe(false)
    }
    await Promise.all(cluster.peers.map((peer) => peer.stop()))
    const survivor = cluster.peer(1)
    await survivor.must('cluster', 'recover', '--yes')
    await survivor.start()
    await survivor.must('pin', 'add', cidOf('alone'))
    await expectAllHold([survivor], stream.acknowledged)
  })
})
