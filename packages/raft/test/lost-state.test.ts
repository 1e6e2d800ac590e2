import { describe, expect, it } from 'vitest'

import { Cluster, ELECTION_TICKS, type TestNode } from './cluster.ts'

/** a leads. All three nodes have applied three entries, and have compacted their logs. */
function compacted(): Cluster {
  const cluster = Cluster.of(['a', 'b', 'c'])
  cluster.elect('a')
  cluster.propose('a', 'x')
  cluster.run(3)
  for (const node of cluster.nodes.values()) node.step({ kind: 'compact', index: 3 })
  return cluster
}

function restartWithoutState(node: TestNode): void {
  node.disk.state = []
  node.disk.stateIndex = 0
  node.restart()
}

function countRestores({ readys }: TestNode): number {
  return readys.filter(({ restore }) => restore !== null).length
}

describe('a node without a state', () => {
  it('gets a snapshot at the base of its log, although nothing is written', () => {
    const cluster = compacted()
    restartWithoutState(cluster.node('b'))
    cluster.run(ELECTION_TICKS)

    expect(cluster.node('b').status).toMatchObject({ appliedIndex: 3, vote: 'a' })
    cluster.checkAll()
  })

  it('confirms entries, applies none, and keeps those after the snapshot', () => {
    const cluster = compacted()
    const [a, b] = [cluster.node('a'), cluster.node('b')]
    cluster.cut('c')
    a.manualApply = true
    b.disk.stateIndex = 0
    b.step({ kind: 'discardState' })
    cluster.propose('a', 'y')
    cluster.settle()
    expect(b.status).toMatchObject({ commitIndex: 4, appliedIndex: 3 })

    cluster.run(ELECTION_TICKS)
    expect(countRestores(b)).toBe(1)
    b.step({ kind: 'applied', index: 3 })
    expect(b.status).toMatchObject({ base: { index: 3 }, appliedIndex: 4 })
  })

  it('refuses a snapshot from before the base of its log', () => {
    const cluster = compacted()
    const b = cluster.node('b')
    restartWithoutState(b)
    const snapshot = { ...cluster.snapshotOf(cluster.node('a')), index: 2 }
    b.step({ kind: 'message', message: { kind: 'installSnapshot', from: 'a', to: 'b', term: 2, snapshot } })

    expect(b.status.receipt).toBeNull()
  })

  it('votes, but does not campaign', () => {
    const cluster = compacted()
    cluster.node('a').crash()
    restartWithoutState(cluster.node('b'))
    cluster.tick('b', 3 * ELECTION_TICKS)
    expect(cluster.messages).toEqual([])

    cluster.run(4 * ELECTION_TICKS)
    expect(cluster.leader().id).toBe('c')
    expect(cluster.node('b').status.appliedIndex).toBe(4)
  })

  it('passes its entries on if no other node can win', () => {
    const cluster = compacted()
    cluster.cut('c')
    cluster.propose('a', 'only on a and b')
    cluster.settle()
    cluster.cut('a')
    restartWithoutState(cluster.node('b'))
    cluster.run(14 * ELECTION_TICKS)

    expect(cluster.leader().id).toBe('c')
    expect(cluster.node('b').disk.state).toContainEqual({ term: 2, index: 4 })
  })

  it('as the leader, takes no proposal, sends no snapshot, and lets a voter with a state take over', () => {
    const cluster = compacted()
    const [a, b] = [cluster.node('a'), cluster.node('b')]
    b.step({ kind: 'discardState' })
    cluster.tick('a', 2)
    cluster.settle()
    a.step({ kind: 'discardState' })
    cluster.propose('a', 'y')
    cluster.run(4 * ELECTION_TICKS)

    expect(a.dropped).toMatchObject([{ reason: 'busy' }])
    expect(a.readys.flatMap(({ snapshotsNeeded }) => snapshotsNeeded)).toEqual([])
    expect(cluster.leader().id).toBe('c')
    expect([a, b].map(countRestores)).toEqual([1, 1])
  })
})
