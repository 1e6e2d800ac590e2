import { describe, expect, it } from 'vitest'

import type { RaftMembership } from '../src/index.ts'
import { Bench } from './bench.ts'
import { Cluster, ELECTION_TICKS } from './cluster.ts'
import { Disk, diskWith, encodeMembership, text } from './disk.ts'

const ABC = ['a', 'b', 'c']

function membershipOf(cluster: Cluster, id: string): RaftMembership | undefined {
  return cluster.node(id).status.membership?.membership
}

function lastDrop(cluster: Cluster, id: string) {
  return cluster.node(id).dropped.at(-1)
}

describe('membership', () => {
  it('a learner is added, gets all entries, is promoted, and counts', () => {
    const cluster = Cluster.of(['a'])
    cluster.elect('a')
    cluster.add('b')
    cluster.change('a', ['a'], ['b'])
    cluster.settle()
    cluster.run(5)
    expect(cluster.node('b').status).toMatchObject({ role: 'follower', leader: 'a', commitIndex: 3 })
    cluster.change('a', ['a', 'b'])
    cluster.settle()
    expect(cluster.node('a').status.membership).toMatchObject({ committed: true, membership: { voters: ['a', 'b'] } })
    cluster.cut('b')
    const before = cluster.node('a').status.commitIndex
    cluster.propose('a', 'x')
    cluster.settle()
    expect(cluster.node('a').status.commitIndex).toBe(before)
  })

  it('a learner gets entries but does not count', () => {
    const cluster = Cluster.of(ABC, { learners: ['l'] })
    cluster.elect('a')
    cluster.run(3)
    cluster.passes = (message) => [message.from, message.to].every((id) => id === 'a' || id === 'l')
    const before = cluster.node('a').status.commitIndex
    cluster.propose('a', 'x')
    cluster.settle()
    expect(cluster.node('l').status.lastId.index).toBe(before + 1)
    expect(cluster.node('a').status.commitIndex).toBe(before)
  })

  it('a change is refused until the leader has committed an entry of its term (P28)', () => {
    const cluster = Cluster.of(ABC)
    const node = cluster.node('a')
    node.step({ kind: 'campaign' })
    while (node.status.role !== 'leader') cluster.deliver()
    cluster.messages = []
    cluster.change('a', ['a', 'b'])
    expect(lastDrop(cluster, 'a')).toMatchObject({ reason: 'refused', detail: expect.stringContaining('term 2') })
    expect(node.status.membership?.index).toBe(1)
  })

  it('a second change is refused until the first one is committed (P29)', () => {
    const cluster = Cluster.of(ABC)
    cluster.elect('a')
    cluster.cut('a')
    cluster.change('a', [...ABC, 'd'])
    cluster.change('a', [...ABC, 'd', 'e'])
    expect(lastDrop(cluster, 'a')).toMatchObject({
      reason: 'refused',
      detail: expect.stringContaining('not committed'),
    })
  })

  it.each([
    ['two voters added', ['a', 'b', 'c', 'd', 'e'], [], 'one node'],
    ['a voter replaced', ['a', 'b', 'd'], [], 'one node'],
    ['two learners added', ABC, ['d', 'e'], 'one node'],
    ['no voters', [], ['a', 'b', 'c'], 'not a membership'],
  ])('%s is refused', (_name, voters, learners, detail) => {
    const cluster = Cluster.of(ABC)
    cluster.elect('a')
    cluster.change('a', voters, learners)
    expect(lastDrop(cluster, 'a')).toMatchObject({ reason: 'refused', detail: expect.stringContaining(detail) })
    expect(cluster.node('a').status.membership?.index).toBe(1)
  })

  it('invalid bytes are refused', () => {
    const cluster = Cluster.of(ABC)
    const leader = cluster.elect('a')
    leader.step({ kind: 'proposeMembership', data: text('{'), expectedIndex: 1, context: 5 })
    expect(lastDrop(cluster, 'a')).toMatchObject({ context: 5, reason: 'refused' })
  })

  it('a change of an older membership is refused', () => {
    const cluster = Cluster.of(ABC)
    const leader = cluster.elect('a')
    leader.step({ kind: 'proposeMembership', data: encodeMembership([...ABC, 'd']), expectedIndex: 9, context: 5 })
    expect(lastDrop(cluster, 'a')).toMatchObject({
      context: 5,
      reason: 'refused',
      detail: expect.stringContaining('at 1, not 9'),
    })
  })

  it('Ready reports a membership that has replaced another one at the same index', () => {
    const disk = diskWith(ABC, [], [1])
    disk.entries.push({ term: 1, index: 3, kind: 'membership', data: encodeMembership([...ABC, 'd']) })
    const { raft } = new Bench('a', disk)
    const [first] = disk.entries
    while (raft.hasReady()) raft.takeReady()
    raft.step({
      kind: 'message',
      message: {
        kind: 'appendEntries',
        from: 'b',
        to: 'a',
        term: 2,
        prev: { term: 1, index: 1 },
        commitIndex: 1,
        readRound: 0,
        entries: [
          { term: 2, index: 2, kind: 'noop', data: text('') },
          { term: 2, index: 3, kind: 'membership', data: encodeMembership([...ABC, 'e']) },
        ],
      },
    })
    const before = [{ index: 1, data: first?.data }]
    expect(raft.takeReady().membership).toMatchObject({ index: 3, membership: { voters: [...ABC, 'e'] }, before })
  })

  it('the same members with other data are accepted', () => {
    const cluster = Cluster.of(ABC)
    const leader = cluster.elect('a')
    const data = text(JSON.stringify({ voters: ABC, learners: [], note: 'new address' }))
    leader.step({ kind: 'proposeMembership', data, expectedIndex: 1, context: 5 })
    cluster.settle()
    expect(leader.status.membership).toMatchObject({ index: 3, committed: true, data })
  })

  it('Ready reports each new membership once, with its data', () => {
    const cluster = Cluster.of(ABC)
    cluster.elect('a')
    cluster.change('a', ['a', 'b'])
    cluster.settle()
    for (const id of ['a', 'b']) {
      expect(cluster.node(id).readys.flatMap(({ membership }) => (membership ? [membership] : []))).toMatchObject([
        { index: 3, data: encodeMembership(['a', 'b']), membership: { voters: ['a', 'b'], learners: [] } },
      ])
    }
  })

  it('when a membership entry is deleted, Ready reports the earlier membership (P30)', () => {
    const cluster = Cluster.of(ABC)
    cluster.elect('a')
    cluster.cut('a')
    cluster.change('a', [...ABC, 'd'])
    expect(membershipOf(cluster, 'a')?.voters).toContain('d')
    cluster.run(3 * ELECTION_TICKS)
    cluster.heal()
    cluster.run(2 * ELECTION_TICKS)
    expect(membershipOf(cluster, 'a')?.voters).toEqual(ABC)
    const told = cluster.node('a').readys.flatMap(({ membership }) => (membership ? [membership.index] : []))
    expect(told).toEqual([3, 1])
  })

  it('only one of two leaders can change the membership at the same time (P28)', () => {
    // s1 leads term 2 and appends a change that no other node gets. Then s2 leads and makes another change.
    const cluster = Cluster.of(['1', '2', '3', '4'])
    cluster.elect('1')
    cluster.cut('1')
    cluster.change('1', ['1', '2', '3', '4', '5'])
    cluster.run(3 * ELECTION_TICKS)
    const second = cluster.leader()
    expect(second.id).not.toBe('1')
    const others = ['1', '2', '3', '4'].filter((id) => id !== '1')
    cluster.change(second.id, others)
    cluster.settle()
    expect(second.status.membership).toMatchObject({ committed: true })
    // The first leader needs three of its five voters. It has itself and the new one.
    cluster.add('5')
    cluster.passes = (message) => [message.from, message.to].every((id) => id === '1' || id === '5')
    cluster.run(6 * ELECTION_TICKS)
    expect(cluster.node('1').status.role).not.toBe('leader')
    cluster.heal()
    cluster.run(3 * ELECTION_TICKS)
    const memberships = ['2', '3', '4'].map((id) => membershipOf(cluster, id)?.voters)
    expect(new Set(memberships.map(String)).size).toBe(1)
    expect(memberships[0]).toEqual(others)
  })

  it('a removed leader leads until its removal is committed, and does not count itself (P31)', () => {
    const cluster = Cluster.of(ABC)
    const leader = cluster.elect('a')
    cluster.run(3)
    cluster.passes = (message) => message.to !== 'c' && message.from !== 'c'
    const context = cluster.change('a', ['b', 'c'])
    cluster.settle()
    // The leader and one of the other two voters have the entry, but the leader does not count.
    expect(leader.accepted.has(context)).toBe(true)
    expect(leader.status).toMatchObject({ role: 'leader', membership: { committed: false } })
    cluster.heal()
    cluster.run(HEAL_TICKS)
    expect(leader.status.role).toBe('follower')
    expect(cluster.leader().id).not.toBe('a')
    expect(leader.status.membership).toMatchObject({ committed: true })
  })

  it('a removed leader refuses proposals', () => {
    const cluster = Cluster.of(ABC)
    cluster.elect('a')
    cluster.cut('a')
    cluster.change('a', ['b', 'c'])
    cluster.propose('a', 'x')
    expect(lastDrop(cluster, 'a')).toMatchObject({ reason: 'busy' })
  })

  it('a removed leader asks another node to take over at once', () => {
    const cluster = Cluster.of(ABC)
    cluster.elect('a')
    cluster.run(3)
    cluster.change('a', ['b', 'c'])
    cluster.settle()
    expect(['b', 'c']).toContain(cluster.leader().id)
  })

  it('a leader that becomes a learner steps down in the same way', () => {
    const cluster = Cluster.of(ABC)
    cluster.elect('a')
    cluster.run(3)
    cluster.change('a', ['b', 'c'], ['a'])
    cluster.run(3 * ELECTION_TICKS)
    expect(cluster.leader().id).not.toBe('a')
    expect(cluster.node('a').status).toMatchObject({ role: 'follower', leader: cluster.leader().id })
  })

  it('a removed node that alone has this entry can still win and commit it (thesis §4.2.2)', () => {
    const cluster = Cluster.of(['a', 'b'])
    cluster.elect('a')
    cluster.run(3)
    cluster.passes = () => false
    cluster.change('a', ['b'])
    cluster.messages = []
    cluster.node('a').crash()
    cluster.node('a').restart()
    cluster.heal()
    cluster.run(8 * ELECTION_TICKS)
    expect(cluster.leader().id).toBe('b')
    expect(cluster.node('b').status.membership).toMatchObject({ committed: true, membership: { voters: ['b'] } })
    cluster.node('a').crash()
    cluster.node('a').restart()
    cluster.run(8 * ELECTION_TICKS)
    expect(cluster.leader().id).toBe('b')
  })

  it('a removed follower learns about its removal, and then gets no more messages', () => {
    const cluster = Cluster.of(ABC)
    const leader = cluster.elect('a')
    cluster.run(3)
    cluster.change('a', ['a', 'b'])
    cluster.settle()
    cluster.run(3)
    expect(cluster.node('c').status.membership).toMatchObject({ committed: true, membership: { voters: ['a', 'b'] } })
    expect(leader.status.progress.map(({ id }) => id)).toEqual(['b'])
    const before = cluster.log.length
    cluster.run(5)
    expect(cluster.log.slice(before).filter((line) => line.includes('->c'))).toEqual([])
  })

  it('a node that does not know about its removal disturbs nobody (P23)', () => {
    const cluster = Cluster.of(ABC)
    const leader = cluster.elect('a')
    cluster.run(3)
    cluster.cut('c')
    cluster.change('a', ['a', 'b'])
    cluster.run(12 * ELECTION_TICKS)
    cluster.heal()
    const { term } = leader.status
    cluster.run(10 * ELECTION_TICKS)
    expect(leader.status).toMatchObject({ role: 'leader', term })
  })

  it('a node that is added again gets all entries again, because it may have lost them (P40)', () => {
    const cluster = Cluster.of(ABC)
    const leader = cluster.elect('a')
    cluster.run(3)
    cluster.cut('c')
    cluster.change('a', ['a', 'b'])
    cluster.settle()
    expect(leader.status.progress.map(({ id }) => id)).toEqual(['b'])
    cluster.change('a', ABC)
    cluster.settle()
    expect(leader.status.progress).toMatchObject([
      { id: 'b', matchIndex: 4 },
      { id: 'c', matchIndex: 0 },
    ])
  })

  it('a node that is added again in the same moment in which its removal is committed also gets all entries (P40)', () => {
    const cluster = Cluster.of(ABC)
    const { raft } = cluster.elect('a')
    cluster.propose('a', 'x')
    cluster.settle()
    cluster.cut('c')
    cluster.change('a', ['a', 'b'])
    while (!cluster.messages.some(({ kind, to }) => kind === 'appendEntriesResponse' && to === 'a')) cluster.deliver()
    for (const message of cluster.messages) {
      if (message.to === 'a') raft.step({ kind: 'message', message })
    }
    const data = encodeMembership(['a', 'b'], ['c'])
    raft.step({ kind: 'proposeMembership', data, expectedIndex: 4, context: 99 })
    expect(raft.status()).toMatchObject({ commitIndex: 4, membership: { index: 5 } })
    expect(raft.status().progress.find(({ id }) => id === 'c')).toMatchObject({ matchIndex: 0 })
  })

  it('a new leader completes a removal and then forgets the node', () => {
    const cluster = Cluster.of(['a', 'b', 'c', 'd'])
    cluster.elect('a')
    cluster.run(3)
    cluster.passes = (message) => message.kind !== 'appendEntriesResponse' && message.to !== 'd'
    cluster.change('a', ABC)
    cluster.settle()
    cluster.node('a').crash()
    cluster.passes = (message) => message.to !== 'd'
    cluster.run(3 * ELECTION_TICKS)
    cluster.passes = () => true
    expect(cluster.leader().status.membership).toMatchObject({ committed: true, membership: { voters: ABC } })
    expect(cluster.leader().status.progress.map(({ id }) => id)).not.toContain('d')
  })

  it('a promoted learner that does not know it yet still votes (P25)', () => {
    const cluster = Cluster.of(['a', 'b'], { learners: ['c'] })
    cluster.elect('a')
    cluster.run(3)
    cluster.passes = (message) => message.to !== 'c'
    cluster.change('a', ABC)
    cluster.settle()
    expect(cluster.node('a').status.membership).toMatchObject({ committed: true })
    cluster.node('a').crash()
    cluster.heal()
    cluster.messages = []
    cluster.run(4 * ELECTION_TICKS)
    expect(cluster.leader().id).toBe('b')
    expect(membershipOf(cluster, 'c')?.voters).toEqual(ABC)
  })

  it('a message with an invalid membership is ignored', () => {
    const bench = new Bench('a', diskWith(ABC))
    const before = bench.raft.describe()
    bench.receive({
      kind: 'appendEntries',
      from: 'b',
      to: 'a',
      term: 1,
      prev: { term: 1, index: 1 },
      commitIndex: 3,
      readRound: 0,
      entries: [
        { term: 1, index: 2, kind: 'operations', data: text('x') },
        { term: 1, index: 3, kind: 'membership', data: text('?') },
      ],
    })
    expect(bench.raft.describe().split('\n').slice(1)).toEqual(before.split('\n').slice(1))
    expect(bench.sent()).toEqual([])
  })

  it('a new, empty node gets the whole log', () => {
    const cluster = Cluster.of(['a'])
    cluster.elect('a')
    cluster.add('n', new Disk())
    cluster.change('a', ['a'], ['n'])
    cluster.run(10)
    expect(cluster.node('n').disk.entries).toEqual(cluster.node('a').disk.entries)
  })
})

const HEAL_TICKS = 3 * ELECTION_TICKS
