import type { ReplicaStatus, ReplicaMemberStatus, PeerId } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { describeQuorum } from '../src/status.ts'
import { member } from './support/samples.ts'

function statusOf(leader: string | null, reachable: readonly string[]): ReplicaStatus {
  const members = ['a', 'b', 'c'].map((name): ReplicaMemberStatus => ({
    ...member(name),
    wanted: 'voter',
    addresses: [],
    reachable: reachable.includes(name),
    matchIndex: null,
    appliedIndex: null,
    respondedAtMs: null,
  }))
  return {
    relation: 'member',
    isLeftBehind: false,
    haltedReason: null,
    leader: leader as PeerId | null,
    members,
    quorum: { size: 2, reachable: reachable.length, tolerates: reachable.length - 2 },
    votingSuspended: false,
  } as Partial<ReplicaStatus> as ReplicaStatus
}

describe('describeQuorum', () => {
  it('says who leads when somebody does: the call has failed for another reason', () => {
    expect(describeQuorum(statusOf('a', ['a', 'b', 'c']))).toBe('3 of 3 voters reachable, and a leads')
    expect(describeQuorum(statusOf('a', ['a', 'b']))).toBe('2 of 3 voters reachable, and a leads; missing c')
  })

  it('says that nobody does, and whether a quorum is missing', () => {
    expect(describeQuorum(statusOf(null, ['a', 'b']))).toBe(
      'no leader: 2 of 3 voters reachable, but none leads yet; missing c',
    )
    expect(describeQuorum(statusOf('a', ['a']))).toBe('no quorum: 1 of 3 voters reachable; start b or c')
  })
})
