import { describe, expect, it } from 'vitest'

import { Cluster, ELECTION_TICKS, HEARTBEAT_TICKS } from './cluster.ts'

function ledByA(voters = ['a', 'b', 'c'], learners: readonly string[] = []): Cluster {
  const cluster = Cluster.of(voters, { learners })
  cluster.elect('a')
  cluster.run(HEARTBEAT_TICKS)
  cluster.log.length = 0
  return cluster
}

function close(cluster: Cluster, node: string, ...reporters: readonly string[]): void {
  for (const id of reporters) cluster.node(id).step({ kind: 'unreachable', node, cause: 'closed' })
}

function preVotes(cluster: Cluster): readonly string[] {
  return cluster.log.filter((line) => line.includes(' preVote '))
}

describe('a closed connection to the leader', () => {
  it('makes the first voter the leader after one tick', () => {
    const cluster = ledByA(['a', 'b', 'c', 'd', 'e'])
    cluster.node('a').crash()
    close(cluster, 'a', 'b', 'c', 'd', 'e')
    cluster.run(1)
    expect(cluster.leader().status).toMatchObject({ id: 'b', term: 3 })
    cluster.run(3 * ELECTION_TICKS)
    expect(preVotes(cluster).filter((line) => !line.startsWith('b->'))).toEqual([])
  })

  it('makes the next voter the leader if the first one lacks entries', () => {
    const cluster = ledByA()
    cluster.cut('b')
    cluster.propose('a', 'x')
    cluster.settle()
    cluster.node('a').crash()
    cluster.heal()
    close(cluster, 'a', 'b', 'c')
    cluster.run(1 + HEARTBEAT_TICKS)
    expect(cluster.leader().status).toMatchObject({ id: 'c', term: 3 })
  })

  it('makes a voter ask again, because the others may notice the loss later', () => {
    const cluster = ledByA()
    cluster.node('a').crash()
    close(cluster, 'a', 'b')
    cluster.run(2 * HEARTBEAT_TICKS)
    expect(cluster.node('b').status.role).toBe('pre-candidate')
    close(cluster, 'a', 'c')
    cluster.run(1)
    expect(cluster.leader().status).toMatchObject({ id: 'b', term: 3 })
  })

  it('does not split the votes if two voters ask at the same time', () => {
    const cluster = ledByA()
    cluster.node('a').crash()
    close(cluster, 'a', 'b', 'c')
    cluster.tick('c', 1 + HEARTBEAT_TICKS)
    cluster.tick('b')
    expect(['b', 'c'].map((id) => cluster.node(id).status.role)).toEqual(['pre-candidate', 'pre-candidate'])
    cluster.settle()
    expect(cluster.leader().status).toMatchObject({ id: 'b', term: 3 })
  })

  it('causes early pre-votes only for two election timeouts', () => {
    const cluster = ledByA()
    cluster.cut('b')
    close(cluster, 'a', 'b')
    cluster.run(2 * ELECTION_TICKS)
    cluster.log.length = 0
    cluster.run(ELECTION_TICKS / 2)
    expect(preVotes(cluster)).toEqual([])
  })

  it('does not depose a leader that the other voters hear', () => {
    const cluster = ledByA()
    cluster.passes = ({ from, to }) => [from, to].includes('c')
    close(cluster, 'a', 'b')
    close(cluster, 'b', 'a')
    cluster.run(3 * ELECTION_TICKS)
    expect(preVotes(cluster)).not.toEqual([])
    cluster.heal()
    cluster.run(HEARTBEAT_TICKS)
    for (const { status } of cluster.nodes.values()) expect(status).toMatchObject({ leader: 'a', term: 2 })
  })

  it('has no more effect once the leader is heard again', () => {
    const cluster = ledByA()
    close(cluster, 'a', 'b', 'c')
    cluster.tick('a', HEARTBEAT_TICKS)
    cluster.settle()
    cluster.run(3 * ELECTION_TICKS)
    expect(preVotes(cluster)).toEqual([])
  })

  it('does not make a learner or a passive node campaign', () => {
    const cluster = ledByA(['a', 'b'], ['c'])
    close(cluster, 'a', 'b', 'c')
    for (let ticks = 0; ticks < ELECTION_TICKS; ticks++) {
      cluster.node('b').step({ kind: 'tick', passive: true })
      cluster.tick('c')
    }
    expect(preVotes(cluster)).toEqual([])
  })

  it('is not the same as dropped messages, or a closed connection to another node', () => {
    const cluster = ledByA()
    cluster.node('b').step({ kind: 'unreachable', node: 'a', cause: 'dropped' })
    close(cluster, 'c', 'b')
    cluster.tick('b')
    expect(cluster.node('b').status).toMatchObject({ role: 'follower', leader: 'a' })
  })
})
