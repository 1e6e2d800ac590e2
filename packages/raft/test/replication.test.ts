import { describe, expect, it } from 'vitest'

import type { AppendEntries, EntryId, Message } from '../src/index.ts'
import { append, Bench } from './bench.ts'
import { Cluster, ELECTION_TICKS, HEARTBEAT_TICKS, type NodeOptions } from './cluster.ts'
import { diskWith, noop, op } from './disk.ts'

const ABC = ['a', 'b', 'c']

function ack(from: string, term: number, matchIndex: number): Message {
  return { kind: 'appendEntriesResponse', from, to: 'a', term, readRound: 0, outcome: { kind: 'accepted', matchIndex } }
}

function refusal(from: string, term: number, rejectedIndex: number, hint: EntryId): Message {
  return {
    kind: 'appendEntriesResponse',
    from,
    to: 'a',
    term,
    readRound: 0,
    outcome: { kind: 'rejected', rejectedIndex, hint },
  }
}

function beat(from: string, term: number): Message {
  return { kind: 'heartbeatResponse', from, to: 'a', term, readRound: 0 }
}

/** The leader of term `t`, one of three nodes, before the first response. */
function leader(terms: readonly number[] = [], options: NodeOptions = {}): Bench {
  const bench = new Bench('a', diskWith(ABC, [], terms), options)
  bench.step({ kind: 'campaign' })
  bench.receive({ kind: 'preVoteResponse', from: 'b', to: 'a', term: bench.status.term + 1, granted: true })
  bench.receive({ kind: 'requestVoteResponse', from: 'b', to: 'a', term: bench.status.term, granted: true })
  return bench
}

function appends(bench: Bench, to = 'b'): AppendEntries[] {
  return bench
    .sent()
    .filter((message): message is AppendEntries => message.kind === 'appendEntries' && message.to === to)
}

function progress(bench: Bench, id = 'b') {
  const found = bench.status.progress.find((item) => item.id === id)
  if (found === undefined) throw new Error(`no progress of ${id}`)
  return found
}

describe('replication', () => {
  it('the leader sends entries before they are on its own disk', () => {
    const bench = leader([], { manualSync: false })
    bench.receive(ack('b', 2, 2))
    bench.node.manualSync = true
    bench.sent()
    bench.cluster.propose('a', 'x')
    expect(appends(bench).map(({ entries }) => entries.length)).toEqual([1])
    expect(bench.status.durableIndex).toBe(2)
  })

  it('the leader counts itself only for entries on its own disk (P9)', () => {
    const bench = leader()
    bench.receive(ack('b', 2, 2))
    bench.node.manualSync = true
    bench.cluster.propose('a', 'x')
    bench.receive(ack('b', 2, 3))
    expect(bench.status.commitIndex).toBe(2)
    bench.node.sync()
    expect(bench.status.commitIndex).toBe(3)
  })

  it('a leader with a slow disk commits entries, but does not apply them yet (P9)', () => {
    const bench = leader()
    bench.receive(ack('b', 2, 2))
    bench.node.manualSync = true
    bench.cluster.propose('a', 'x')
    bench.receive(ack('b', 2, 3))
    bench.receive(ack('c', 2, 3))
    expect(bench.status).toMatchObject({ commitIndex: 3, appliedIndex: 2 })
    bench.node.sync()
    expect(bench.status.appliedIndex).toBe(3)
  })

  it('a single voter commits entries only after they are on disk (P9)', () => {
    const bench = new Bench('a', diskWith(['a']))
    bench.step({ kind: 'campaign' })
    bench.node.manualSync = true
    bench.cluster.propose('a', 'x')
    expect(bench.status).toMatchObject({ commitIndex: 2, appliedIndex: 2 })
    bench.node.crash()
    bench.node.restart()
    expect(bench.status.lastId.index).toBe(2)
  })

  it('sends one message first, and after the response sends without waiting', () => {
    const bench = leader()
    expect(appends(bench)).toHaveLength(1)
    for (const value of ['x', 'y']) bench.cluster.propose('a', value)
    expect(appends(bench)).toHaveLength(0)
    expect(progress(bench)).toMatchObject({ state: 'probe', paused: true })
    bench.receive(ack('b', 2, 2))
    expect(appends(bench).map(({ prev, entries }) => [prev.index, entries.length])).toEqual([[2, 2]])
    bench.cluster.propose('a', 'z')
    expect(appends(bench).map(({ prev, entries }) => [prev.index, entries.length])).toEqual([[4, 1]])
    expect(progress(bench)).toMatchObject({ state: 'replicate', matchIndex: 2, nextIndex: 6, inflight: 2 })
  })

  it('several proposals share one message and one write', () => {
    const bench = leader()
    bench.receive(ack('b', 2, 2))
    bench.sent()
    for (let at = 0; at < 5; at += 1) bench.raft.step({ kind: 'propose', data: op(1, 1).data, context: at })
    const ready = bench.raft.takeReady()
    expect(ready.accepted.map(({ context, id }) => [context, id.index])).toEqual([
      [0, 3],
      [1, 4],
      [2, 5],
      [3, 6],
      [4, 7],
    ])
    expect(ready.persist.map(({ entries }) => entries?.length)).toEqual([5])
    expect(
      ready.send.flatMap((message) => (message.kind === 'appendEntries' ? [[message.to, message.entries.length]] : [])),
    ).toEqual([['b', 5]])
  })

  it('stops at the limit of messages without answers, and continues after a response', () => {
    const bench = leader([], { maxInflightMessages: 2 })
    bench.receive(ack('b', 2, 2))
    bench.sent()
    for (const value of ['1', '2', '3', '4']) bench.cluster.propose('a', value)
    expect(appends(bench)).toHaveLength(2)
    expect(progress(bench)).toMatchObject({ inflight: 2, paused: true })
    bench.receive(ack('b', 2, 3))
    expect(appends(bench).map(({ entries }) => entries.map(({ index }) => index))).toEqual([[5, 6]])
  })

  it('stops at the limit of bytes without answers', () => {
    const bench = leader([], { maxBytesPerMessage: 200, maxInflightBytes: 200 })
    bench.receive(ack('b', 2, 2))
    bench.sent()
    for (let at = 0; at < 4; at += 1) bench.cluster.propose('a', 'x'.repeat(100))
    expect(appends(bench)).toHaveLength(2)
    expect(progress(bench).inflightBytes).toBe(2 * 132)
  })

  it('limits the entries and bytes of a message, and sends a large entry alone', () => {
    const bench = leader([], { maxEntriesPerMessage: 3, maxBytesPerMessage: 200 })
    bench.sent()
    for (const size of [1, 1, 1, 1, 500, 100, 100]) bench.cluster.propose('a', 'x'.repeat(size))
    bench.receive(ack('b', 2, 2))
    expect(appends(bench).map(({ entries }) => entries.length)).toEqual([3, 1, 1, 1, 1])
  })

  it('recovers after all messages were lost, even without new proposals (P13)', () => {
    const bench = leader([], { maxInflightMessages: 2 })
    bench.receive(ack('b', 2, 2))
    for (const value of ['1', '2', '3']) bench.cluster.propose('a', value)
    bench.sent() // lost
    bench.receive(beat('b', 2))
    const [empty] = appends(bench)
    expect(empty).toMatchObject({ prev: { index: 4 }, entries: [] })
    bench.receive(refusal('b', 2, 4, { term: 2, index: 2 }))
    expect(appends(bench).map(({ prev, entries }) => [prev.index, entries.length])).toEqual([[2, 3]])
  })

  it('sends again after a response to a heartbeat, if the first message was lost (P13)', () => {
    const bench = leader()
    bench.sent() // lost
    bench.receive(beat('b', 2))
    expect(appends(bench)).toHaveLength(1)
    expect(appends(bench)).toHaveLength(0)
  })

  it('sends only one message to an unreachable node', () => {
    const bench = leader()
    bench.receive(ack('b', 2, 2))
    bench.cluster.propose('a', 'x')
    bench.sent()
    bench.step({ kind: 'unreachable', node: 'b', cause: 'dropped' })
    expect(progress(bench)).toMatchObject({ state: 'probe', matchIndex: 2, nextIndex: 3, inflight: 0 })
  })

  it('an old refusal does not move the progress back (P12)', () => {
    const bench = leader([1, 1, 1])
    bench.receive(ack('b', 2, 5))
    bench.sent()
    bench.receive(refusal('b', 2, 4, { term: 1, index: 1 }))
    bench.receive(refusal('b', 2, 5, { term: 1, index: 2 }))
    expect(progress(bench)).toMatchObject({ state: 'replicate', matchIndex: 5, nextIndex: 6 })
    expect(appends(bench)).toEqual([])
  })

  it('a response that confirms unknown entries changes nothing', () => {
    const bench = leader()
    bench.receive(ack('b', 2, 2))
    const before = bench.raft.describe()
    bench.receive(ack('c', 2, 99))
    expect(bench.raft.describe()).toBe(before)
  })

  it('answers of an earlier term do not count', () => {
    const bench = leader([1, 1])
    bench.receive(ack('b', 1, 4))
    expect(progress(bench).matchIndex).toBe(0)
  })

  it('a late or repeated answer does not move the progress back (P12)', () => {
    const bench = leader()
    for (const value of ['x', 'y']) bench.cluster.propose('a', value)
    bench.receive(ack('b', 2, 4))
    bench.receive(ack('b', 2, 2))
    bench.receive(ack('b', 2, 4))
    expect(progress(bench)).toMatchObject({ matchIndex: 4, nextIndex: 5 })
  })

  it('finds the last common entry with one refusal for each term', () => {
    const bench = new Bench('a', diskWith(ABC, [], [1, 3, 3, 5, 5, 5, 5, 5], 5))
    bench.step({ kind: 'campaign' })
    bench.receive({ kind: 'preVoteResponse', from: 'b', to: 'a', term: 6, granted: true })
    bench.receive({ kind: 'requestVoteResponse', from: 'b', to: 'a', term: 6, granted: true })
    bench.sent()
    // The follower has the terms 1 1 1 1 2 2, so the leader skips its entries of terms 3 and 5.
    bench.receive(refusal('b', 6, 9, { term: 2, index: 7 }))
    expect(appends(bench)[0]?.prev).toEqual({ term: 1, index: 2 })
  })

  it('reports a commit at once, before the next heartbeat', () => {
    const bench = leader()
    bench.receive(ack('b', 2, 2))
    bench.receive(ack('c', 2, 2))
    bench.cluster.propose('a', 'x')
    bench.sent()
    bench.receive(ack('b', 2, 3))
    expect(appends(bench, 'c').map(({ entries, commitIndex }) => [entries.length, commitIndex])).toEqual([[0, 3]])
  })

  it('a heartbeat never commits more than its receiver has confirmed (P4)', () => {
    const bench = leader()
    for (const value of ['x', 'y']) bench.cluster.propose('a', value)
    bench.receive(ack('b', 2, 4))
    bench.sent()
    bench.tick(HEARTBEAT_TICKS)
    const beats = bench
      .sent()
      .flatMap((message) => (message.kind === 'heartbeat' ? [[message.to, message.commitIndex]] : []))
    expect(beats).toEqual([
      ['b', 4],
      ['c', 0],
    ])
  })

  it('a node that does not lead drops proposals, and says who leads', () => {
    const bench = new Bench('a', diskWith(ABC))
    bench.receive({ kind: 'heartbeat', from: 'b', to: 'a', term: 1, commitIndex: 0, readRound: 0 })
    const context = bench.cluster.propose('a', 'x')
    expect(bench.node.dropped).toEqual([{ context, reason: 'not-leader', leader: 'b', detail: expect.any(String) }])
  })

  it('a new leader replaces uncommitted entries of the old one', () => {
    const cluster = Cluster.of(ABC)
    cluster.elect('a')
    cluster.cut('a')
    for (const value of ['lost 1', 'lost 2', 'lost 3']) cluster.propose('a', value)
    cluster.run(2 * ELECTION_TICKS)
    const leader = cluster.leader()
    expect(leader.id).not.toBe('a')
    cluster.propose(leader.id, 'kept')
    cluster.settle()
    cluster.heal()
    cluster.run(20)
    expect(cluster.node('a').disk.entries).toEqual(leader.disk.entries)
    expect(cluster.node('a').disk.entries.map((entry) => new TextDecoder().decode(entry.data))).not.toContain('lost 1')
  })

  it('reads old entries from disk for a slow follower', () => {
    const cluster = Cluster.of(ABC, {
      maxCachedBytes: 200,
      maxBytesPerMessage: 150,
      maxInflightBytes: 300,
      maxApplyingBytes: 200,
    })
    cluster.elect('a')
    cluster.cut('c')
    for (let at = 0; at < 50; at += 1) cluster.propose('a', `value ${at}`)
    cluster.settle()
    cluster.heal()
    cluster.run(40)
    expect(cluster.node('a').status.cachedBytes).toBeLessThanOrEqual(200)
    expect(cluster.node('c').disk.entries).toEqual(cluster.node('a').disk.entries)
    expect(cluster.node('c').disk.stateIndex).toBe(52)
    expect(cluster.node('a').readys.some(({ loads }) => loads.length > 0)).toBe(true)
  })

  it('reads once at a time for each node, and ignores other entries', () => {
    const bench = new Bench('a', diskWith(ABC, [], [1, 1, 1, 1]))
    bench.node.manualLoads = true
    bench.receive(append(1, { term: 1, index: 5 }, [], 5))
    expect(bench.node.pendingLoads).toMatchObject([{ request: 1, from: 1, to: 5 }])
    bench.receive(append(1, { term: 1, index: 5 }, [op(1, 6)], 6))
    expect(bench.node.pendingLoads).toHaveLength(1)
    bench.step({ kind: 'entriesLoaded', request: 77, entries: [op(9, 1)] })
    bench.step({ kind: 'entriesLoaded', request: 1, entries: [op(9, 1)] })
    expect(bench.node.disk.stateIndex).toBe(0)
    bench.node.pendingLoads.shift()
    bench.node.completeLoads()
    expect(bench.node.disk.stateIndex).toBe(6)
  })

  it('does not delete entries that are being read', () => {
    const bench = leader([2, 2, 2], {})
    bench.node.manualLoads = true
    bench.receive(refusal('b', 3, 4, { term: 1, index: 1 }))
    bench.receive(ack('b', 3, 1))
    expect(bench.node.pendingLoads).toMatchObject([{ from: 2, to: 4 }])
    bench.sent()
    const replacing = append(4, { term: 1, index: 1 }, [op(4, 2)], 0)
    bench.receive(replacing)
    expect(bench.sent()).toEqual([])
    expect(bench.status.lastId.index).toBe(5)
    bench.node.completeLoads()
    bench.receive(replacing)
    expect(bench.sent()).toMatchObject([{ outcome: { kind: 'accepted', matchIndex: 2 } }])
    expect(bench.node.disk.entries.slice(1)).toEqual([op(4, 2)])
  })

  it('a new leader sends its first entry to all nodes at once', () => {
    expect(appends(leader())).toMatchObject([{ prev: { term: 1, index: 1 }, entries: [noop(2, 2)] }])
  })
})
