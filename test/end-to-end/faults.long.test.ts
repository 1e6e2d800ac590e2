/** All tests use one cluster, in this order. */
import { createClient } from '@pinset/client'
import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { checkKey } from '../simulation/linearizability/checker.ts'
import { explain } from '../simulation/linearizability/explain.ts'
import { type Operation, partitionByKey, Recorder } from '../simulation/linearizability/history.ts'
import { findRevisionOutOfOrder } from '../simulation/linearizability/revision-order.ts'
import { expectAllHold, streamOfPins } from '../support/processes/acknowledged-pins.ts'
import { EventWatcher } from '../support/processes/event-watcher.ts'
import { Register } from '../support/processes/registers.ts'
import { cidOf, PinsetCluster, SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

let cluster: PinsetCluster

beforeAll(async () => {
  cluster = await PinsetCluster.of(3)
})
afterAll(() => cluster[Symbol.asyncDispose]())

describe('fault: a follower is off (N=3)', () => {
  it('the leader and the other follower show the true place of each member in Raft, and none for this one', async () => {
    const off = await cluster.follower()
    const running = cluster.peers.filter((peer) => peer !== off)
    await off.stop()

    for (const asked of running) {
      await until(`${asked.name} shows what each member says`, async () => {
        const shown = (await asked.must('cluster', 'status')).replaceAll(/ +/gu, ' ')
        for (const peer of running) {
          const { role, term, commitIndex } = await peer.cluster()
          expect(shown).toContain(
            `${peer.name} : voter | reachable | ${role} | term ${term} | index ${commitIndex} | lag 0`,
          )
        }
        return shown.includes(`${off.name} : voter | UNREACHABLE | - | term - | index - | lag - | snapshot - | /ip4/`)
      })
    }
    await off.start()
    await cluster.agree()
  })
})

describe('fault: kill -9 (N=3)', () => {
  it('of the leader, then of all three, while pins are written: writes work again, and no acknowledged pin is lost', async () => {
    const leader = await cluster.leader()
    const [follower, other] = cluster.peers.filter((peer) => peer !== leader)
    if (follower === undefined || other === undefined) throw new Error('there must be two followers')
    const stream = streamOfPins(follower, 'leader')
    await until('pins are being acknowledged', async () => stream.acknowledged.length >= 50)
    await leader.kill()
    const before = stream.acknowledged.length
    await until('pins are acknowledged again', async () => stream.acknowledged.length >= before + 50)
    await stream.stop()
    await cluster.agree([follower, other])
    await expectAllHold([follower, other], stream.acknowledged)

    await leader.start()
    await cluster.agree()
    await expectAllHold(cluster.peers, stream.acknowledged)

    const second = streamOfPins(await cluster.follower(), 'all')
    await until('pins are being acknowledged', async () => second.acknowledged.length >= 100)
    await Promise.all(cluster.peers.map((peer) => peer.kill()))
    await second.stop()

    await Promise.all(cluster.peers.map((peer) => peer.start()))
    await cluster.allVoters(3)
    await cluster.agree()
    await expectAllHold(cluster.peers, [...stream.acknowledged, ...second.acknowledged])
    await cluster.peer(1).must('pin', 'add', cidOf('after the crash'))
  })
})

/** Checks every CID alone, and then the revisions of all CIDs. */
function expectLinearizable(operations: readonly Operation[]): void {
  const histories = partitionByKey(operations)
  expect(histories.size).toBeGreaterThan(0)
  for (const [cid, history] of histories) {
    const { kind } = checkKey(history)
    expect(kind, `${cid}: ${kind === 'not-linearizable' ? explain(history) : kind}`).toBe('linearizable')
  }
  expect(findRevisionOutOfOrder(operations)).toBeNull()
}

describe('fault: repeated kill -9 (N=3, one or two peers at a time)', () => {
  it('each pin has the last acknowledged value or a later one, the responses to all clients are linearizable, and a client that follows misses nothing', async () => {
    const stop = new AbortController()
    const recorder = new Recorder()
    const registers = Array.from({ length: 8 }, (_, n) => new Register(n, recorder))
    const writers = registers.map((register) => register.write(cluster, stop.signal))
    const watcher = new EventWatcher()
    const following = new AbortController()
    const followed = watcher.follow(cluster, following.signal)
    for (let kill = 0; kill < 4; kill += 1) {
      const before = registers.map(({ acknowledged }) => acknowledged)
      await until('every register has a new value', async () => {
        return registers.every(({ acknowledged }, n) => acknowledged !== before[n])
      })
      const victims = [0, 1].slice(0, 1 + (kill % 2)).map((next) => cluster.peer(1 + ((kill + next) % 3)))
      await Promise.all(victims.map((peer) => peer.kill()))
      await Promise.all(victims.map((peer) => peer.start()))
    }
    stop.abort()
    await Promise.all(writers)
    await cluster.agree()
    for (const { cid, acknowledged, open } of registers) {
      for (const peer of cluster.peers) {
        const { name = '' } = (await (await peer.fetch(`/allocations/${cid}`)).json()) as { name?: string }
        expect([acknowledged, ...open], `${cid} on ${peer.name}`).toContain(name)
      }
    }
    for (const register of registers) {
      for (const cid of register.cids) {
        for (const peer of cluster.peers) expect(await register.read(peer, cid)).toBe(true)
      }
    }
    expectLinearizable(recorder.operations)

    await until('the watcher has the same pins', async () =>
      isDeepStrictEqual(watcher.names, await namesOn(cluster.peer(1))),
    )
    following.abort()
    await followed
    expectEachOnce(watcher, recorder.operations)
  })
})

async function namesOn(peer: SpawnedPeer): Promise<ReadonlyMap<string, string>> {
  const names = new Map<string, string>()
  for await (const { cid, name } of createClient({ url: peer.runFile.api }).pins()) names.set(cid.toString(), name)
  return names
}

/** The watcher has got every change since its list, in order, and none twice. */
function expectEachOnce({ changes, listed, breaks }: EventWatcher, operations: readonly Operation[]): void {
  const revisions = changes.map((change) => Number.parseInt(change, 10))
  expect(revisions).toEqual(revisions.toSorted((a, b) => a - b))
  expect(new Set(changes).size).toBe(changes.length)
  const written = operations.flatMap(({ key, call, fate }) => {
    if (call.kind !== 'pin' || fate.kind !== 'answered' || fate.response.kind !== 'pinned') return []
    const { revision, modifiedIndex } = fate.response
    return revision === modifiedIndex && Number(revision) > listed ? `${revision} ${key} ${call.content}` : []
  })
  expect(written.length).toBeGreaterThan(0)
  expect(written.filter((change) => !changes.includes(change))).toEqual([])
  expect(breaks).toBeGreaterThan(0)
}

describe('fault: an old copy of a data directory is restored (N=3, follower)', () => {
  it('the peer reports this, gets the newest state, and then takes part again', async () => {
    const follower = await cluster.follower()
    expect(await follower.stop()).toBe(0)
    expect(() => follower.runFile).toThrow(/ENOENT/)
    const copy = join(cluster.directory, 'copy')
    cpSync(follower.directory, copy, { recursive: true })
    await follower.start()
    await cluster.agree()
    const cids = Array.from({ length: 30 }, (_, n) => cidOf(`after the copy ${n}`))
    for (const cid of cids) expect((await follower.fetch(`/pins/${cid}`, { method: 'POST' })).status).toBe(200)
    await cluster.agree()
    await follower.stop()
    rmSync(follower.directory, { recursive: true })
    cpSync(copy, follower.directory, { recursive: true })
    await follower.start()
    // The leader notices it. After an election, the new leader does not, but then the next write of this peer repeats a
    // request number.
    await until('the peer reports lost data', async () => {
      if (!follower.log.includes('Was an old copy of')) {
        await follower.fetch(`/pins/${cidOf('after the old copy')}`, { method: 'POST' })
      }
      return follower.log.includes('Was an old copy of')
    })
    await until('it gets a new database', async () => follower.log.includes('does not use its former database'))
    await cluster.allVoters(3)
    await cluster.agree()
    await expectAllHold(cluster.peers, cids)
  })
})

describe('fault: two processes run with copies of one data directory (N=3, follower)', () => {
  it('at most one of them takes part, and the other reports the reason; the original comes back, and no acknowledged pin is lost', async () => {
    const original = await cluster.follower()
    const others = cluster.peers.filter((peer) => peer !== original)
    await original.stop()
    const clone = new SpawnedPeer('clone', cluster.directoryOf('clone'))
    cpSync(original.directory, clone.directory, { recursive: true })
    rmSync(join(clone.directory, 'ports.json')) // Both processes run on this machine, so the copy needs other ports.
    cluster.peers.push(clone)
    const stream = streamOfPins(await cluster.leader(others), 'clone')
    const known = original.log.length
    await Promise.all([original.start(), clone.start()])
    await until('one of them reports that there are two', async () =>
      /another process (?:has taken|takes) part|still takes part with its former database/.test(
        original.log.slice(known) + clone.log,
      ),
    )
    const before = stream.acknowledged.length
    await until('pins are acknowledged meanwhile', async () => stream.acknowledged.length >= before + 20)

    await original.stop()
    await clone.stop()
    await original.start()
    const all = [...others, original]
    await cluster.allVoters(3, all)
    await stream.stop()
    await cluster.agree(all)
    await expectAllHold(all, stream.acknowledged)
  })
})

describe('fault: copies of all machines are started (N=3)', () => {
  it('the copies halt, and the originals keep their databases and take writes, also after a crash', async () => {
    const originals = cluster.peers.slice(0, 3)
    await Promise.all(originals.map((peer) => peer.stop()))
    const copies = originals.map(({ name, directory }) => {
      const copy = new SpawnedPeer(`copy of ${name}`, `${directory}-copy`)
      cpSync(directory, copy.directory, { recursive: true })
      rmSync(join(copy.directory, 'ports.json'))
      return copy
    })
    cluster.peers.push(...copies)
    await Promise.all(originals.map((peer) => peer.start()))
    for (const peer of originals) {
      await until('all hear each other', async () => (await peer.cluster()).quorum.reachable === 3)
    }
    const stream = streamOfPins(await cluster.leader(originals), 'copies')
    const { membershipIndex } = await cluster.peer(1).cluster()

    await Promise.all(copies.map((copy) => copy.start()))
    for (const copy of copies) {
      await until(`the ${copy.name} halts`, async () => (await copy.cluster()).role === 'halted')
    }
    for (const peer of originals) expect((await peer.cluster()).role).not.toBe('halted')
    expect(await copies[0]?.must('cluster', 'status')).toContain('Stop this process')

    const crashed = await cluster.follower(originals)
    const restartedCopy = copies.at(originals.indexOf(crashed)) as SpawnedPeer
    await restartedCopy.stop()
    await restartedCopy.start()
    expect((await restartedCopy.cluster()).role).toBe('halted')
    await restartedCopy.stop()

    await crashed.kill()
    await crashed.start()
    const before = stream.acknowledged.length
    await until('pins are acknowledged', async () => stream.acknowledged.length >= before + 20)
    await stream.stop()

    expect(await cluster.agree(originals)).toMatchObject({ membershipIndex })
    await expectAllHold(originals, stream.acknowledged)
  })
})
