import { describe, expect, it } from 'vitest'

import type { Health, NodeId } from '../src/index.ts'
import { Cluster, ELECTION_TICKS } from './cluster.ts'

const ABC = ['a', 'b', 'c']

/** A cluster that `a` leads. */
function led(voters = ABC, learners: readonly NodeId[] = []): Cluster {
  const cluster = Cluster.of(voters, { learners })
  cluster.elect('a')
  cluster.run(4)
  return cluster
}

function hangDisk(cluster: Cluster, id: NodeId): void {
  cluster.node(id).manualSync = true
}

function healthOf(cluster: Cluster, id: NodeId): Health | undefined {
  return cluster.node('a').status.progress.find((progress) => progress.id === id)?.health
}

/** Each write takes two to three election timeouts. The leader gets a proposal at each tick. */
function runWithSlowDisks(cluster: Cluster, ticks: number, slow = [...cluster.nodes.keys()]): void {
  const writes = new Map<NodeId, { readonly operations: number; readonly endTick: number }>()
  for (const id of slow) hangDisk(cluster, id)

  for (let tick = 0; tick < ticks; tick += 1) {
    for (const [id, node] of cluster.nodes) {
      const write = writes.get(id)
      if (write !== undefined && write.endTick <= tick) {
        writes.delete(id)
        node.sync(write.operations)
      } else if (write === undefined && node.writing.length > 0) {
        writes.set(id, { operations: node.writing.length, endTick: tick + (2 + cluster.random()) * ELECTION_TICKS })
      }
      if (node.status.role === 'leader') cluster.propose(id, 'x')
    }
    cluster.run(1)
  }
}

describe('a leader', () => {
  it('hands over within one election timeout when its disk hangs', () => {
    const cluster = led()
    hangDisk(cluster, 'a')
    cluster.propose('a', 'x')
    cluster.run(ELECTION_TICKS)
    const { id, term } = cluster.leader().status
    expect(id).not.toBe('a')

    cluster.run(30 * ELECTION_TICKS)
    expect(cluster.leader().status).toMatchObject({ id, term })
    expect(cluster.node('a').status.overdue).toBe('write')
  })

  it('hands over when its state machine hangs', () => {
    const cluster = led()
    cluster.node('a').manualApply = true
    cluster.propose('a', 'x')
    cluster.run(11 * ELECTION_TICKS)
    expect(cluster.leader().id).not.toBe('a')
    expect(cluster.node('a').status.overdue).toBe('apply')
  })

  it('hands over when its state machine hangs while a voter waits for a snapshot', () => {
    const cluster = led()
    cluster.cut('c')
    for (const value of 'xy') cluster.propose('a', value)
    cluster.settle()
    cluster.node('a').step({ kind: 'compact', index: 4, forcedIndex: 4 })

    cluster.passes = ({ kind }) => kind !== 'installSnapshot'
    cluster.node('a').manualApply = true
    cluster.propose('a', 'z')
    cluster.run(11 * ELECTION_TICKS)
    expect(cluster.leader().id).toBe('b')
  })

  it('hands over when its disk hangs while the quorum needs a voter that waits for a snapshot', () => {
    const cluster = led()
    cluster.cut('c')
    for (const value of 'xy') cluster.propose('a', value)
    cluster.settle()
    cluster.node('a').step({ kind: 'compact', index: 4, forcedIndex: 4 })

    cluster.passes = ({ kind }) => kind !== 'installSnapshot'
    hangDisk(cluster, 'a')
    cluster.propose('a', 'z')
    cluster.run(11 * ELECTION_TICKS)
    expect(cluster.leader().id).toBe('b')
  })

  it('does not swap places for ever with another voter whose state machine hangs', () => {
    const cluster = led([...ABC, 'd', 'e'])
    for (const id of ['a', 'b']) cluster.node(id).manualApply = true
    cluster.propose('a', 'x')
    cluster.run(20 * ELECTION_TICKS)
    expect(['c', 'd', 'e']).toContain(cluster.leader().id)
  })

  it('hands over when its connections carry less than the load', () => {
    const cluster = Cluster.of(ABC, { maxEntriesPerMessage: 1, maxInflightMessages: 1 })
    const leader = cluster.elect('a')
    for (let tick = 0; tick < 30 * ELECTION_TICKS && leader.status.role === 'leader'; tick += 1) {
      for (const value of 'xyz') cluster.propose('a', value)
      for (const id of ABC) cluster.tick(id)
      // Each message takes one tick.
      for (let left = cluster.messages.length; left > 0; left -= 1) cluster.deliver()
    }

    cluster.settle()
    expect(cluster.leader().id).not.toBe('a')
  })

  it('stays while a burst takes as long as its bytes need on a slow line', () => {
    const cluster = Cluster.of(ABC, { maxEntriesPerMessage: 1, maxInflightMessages: 1 })
    const leader = cluster.elect('a')
    for (let count = 0; count < 8 * ELECTION_TICKS; count += 1) cluster.propose('a', 'x'.repeat(10_000))
    for (let tick = 0; tick < 20 * ELECTION_TICKS; tick += 1) {
      for (const id of ABC) cluster.tick(id)
      for (let left = cluster.messages.length; left > 0; left -= 1) cluster.deliver()
    }

    expect(leader.status).toMatchObject({ role: 'leader', term: 2, uncommittedBytes: 0 })
  })

  it('does not repeat large entries while it waits for the response to a probe', () => {
    const cluster = led()
    let sentEntries = 0
    cluster.passes = (message) => {
      if (message.to === 'c' && message.kind === 'appendEntries') sentEntries += message.entries.length
      return message.from !== 'c' || message.kind === 'heartbeatResponse'
    }
    cluster.node('a').step({ kind: 'unreachable', node: 'c', cause: 'dropped' })
    cluster.propose('a', 'x'.repeat(10_000))
    cluster.run(ELECTION_TICKS)

    expect(sentEntries).toBe(0)
  })

  it('stays as the sole voter, however long its disk hangs', () => {
    const cluster = led(['a'], ['b'])
    hangDisk(cluster, 'a')
    cluster.propose('a', 'x')
    cluster.run(30 * ELECTION_TICKS)
    expect(cluster.node('a').status).toMatchObject({ role: 'leader', term: 2 })
  })

  it.each(['a', 'b'])('releases a healthy majority when its own quorum needs the hanging disk of %s', (hanging) => {
    const cluster = led([...ABC, 'd', 'e'])
    hangDisk(cluster, hanging)
    cluster.passes = ({ from, to }) => !['ad', 'ae', 'da', 'ea'].includes(from + to)
    cluster.propose('a', 'x')
    cluster.run(20 * ELECTION_TICKS)
    expect(cluster.leader().id).not.toBe('a')
  })
})

describe('slow disks on all voters', () => {
  it.each([1, 2, 3, 5])('let %i voters elect a leader and keep it', (count) => {
    for (let seed = 1; seed <= 8; seed += 1) {
      const cluster = Cluster.of([...ABC, 'd', 'e'].slice(0, count), { seed })
      runWithSlowDisks(cluster, 60 * ELECTION_TICKS)
      const { term, commitIndex } = cluster.leader().status
      expect(term).toBeLessThanOrEqual(4)
      expect(commitIndex).toBeGreaterThan(20 * ELECTION_TICKS)
    }
  })
})

describe('slow disks on all voters but one', () => {
  it('let the voters elect a leader and keep it', () => {
    for (let seed = 1; seed <= 8; seed += 1) {
      const cluster = Cluster.of(ABC, { seed })
      runWithSlowDisks(cluster, 40 * ELECTION_TICKS, ['b', 'c'])
      expect(cluster.leader().status.term).toBeLessThanOrEqual(5)
    }
  })
})

describe('a follower with a hanging disk', () => {
  it('is first late, then behind, then stalled, until it takes an entry', () => {
    const cluster = led()
    hangDisk(cluster, 'c')
    cluster.propose('a', 'x')
    const seen = [0, 2, 2, 7].map((timeouts) => {
      cluster.run(timeouts * ELECTION_TICKS)
      return healthOf(cluster, 'c')
    })
    expect(seen).toEqual(['caught-up', 'unknown', 'behind', 'stalled'])

    cluster.node('c').sync()
    cluster.run(4)
    expect(healthOf(cluster, 'c')).toBe('caught-up')
  })

  it('does not pile up responses', () => {
    const cluster = led()
    hangDisk(cluster, 'c')
    cluster.propose('a', 'x')
    cluster.run(11 * ELECTION_TICKS)
    const { length } = cluster.node('c').held
    cluster.run(11 * ELECTION_TICKS)
    expect(cluster.node('c').held).toHaveLength(length)
  })

  it('lets nobody begin a term that needs its vote', () => {
    const cluster = led()
    hangDisk(cluster, 'c')
    cluster.propose('a', 'x')
    cluster.settle()
    cluster.cut('a')
    cluster.run(20 * ELECTION_TICKS)
    expect(ABC.map((id) => cluster.node(id).status.term)).toEqual([2, 2, 2])
  })

  it('holds the log back only until it is stalled', () => {
    const cluster = led()
    const compact = (): number => {
      cluster.node('a').step({ kind: 'compact', index: 5 })
      return cluster.node('a').status.base.index
    }
    hangDisk(cluster, 'c')
    for (const value of 'xyz') cluster.propose('a', value)
    cluster.settle()
    expect(compact()).toBe(2)
    cluster.run(11 * ELECTION_TICKS)
    expect(compact()).toBe(5)
  })
})

describe('catching up', () => {
  it('counts a learner as caught up through bursts of any size', () => {
    const cluster = led(['a'], ['b'])
    for (let burst = 0; burst < 5; burst += 1) {
      for (let count = 0; count < 200; count += 1) cluster.propose('a', 'x')
      cluster.tick('a', 3)
      expect(healthOf(cluster, 'b')).toBe('caught-up')
      cluster.run(ELECTION_TICKS)
    }
  })

  it.each([
    ['has arrived', true, 0, 4],
    ['has broken off a moment ago', false, 5, 4],
    ['has broken off long ago', false, 61, 6],
  ])('compacts the log after a snapshot that %s', (_, received, silentTimeouts, baseIndex) => {
    const cluster = led()
    const leader = cluster.node('a')
    cluster.cut('c')
    for (const value of 'xy') cluster.propose('a', value)
    cluster.settle()
    leader.step({ kind: 'compact', index: 4, forcedIndex: 4 })

    cluster.passes = ({ kind }) => kind !== 'installSnapshot'
    cluster.run(4)
    cluster.cut('c')
    leader.step({ kind: 'snapshotSent', to: 'c', received })
    for (const value of 'xy') cluster.propose('a', value)
    cluster.run(silentTimeouts * ELECTION_TICKS + 1)

    leader.step({ kind: 'compact', index: 6 })
    expect(leader.status.base.index).toBe(baseIndex)
  })
})
