import type { AppendEntries, Message } from '@pinset/raft'
import { describe, expect, it } from 'vitest'

import { CommitNotices } from '../../src/driver/commit-notices.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

const base = { from: 'a', term: 1, readRound: 0 } as const
const notice = (to: string, commitIndex: number): AppendEntries => ({
  ...base,
  kind: 'appendEntries',
  to,
  prev: { term: 1, index: 9 },
  entries: [],
  commitIndex,
})
const heartbeat = (to: string, commitIndex: number): Message => ({ ...base, kind: 'heartbeat', to, commitIndex })

function setUp() {
  const clock = new VirtualClock()
  const sent: string[] = []
  const notices = new CommitNotices(clock, ({ to, commitIndex }) => void sent.push(`${to} ${commitIndex}`))
  return { clock, sent, notices }
}

describe('CommitNotices', () => {
  it('tells of a commit after a moment, and once of the newest', () => {
    const { clock, sent, notices } = setUp()
    notices.add(notice('b', 3))
    notices.add(notice('b', 4))
    notices.add(notice('c', 4))
    expect(sent).toEqual([])
    clock.advance(5)
    expect(sent).toEqual(['b 4', 'c 4'])
  })

  it('says nothing when another message tells as much, and else leaves before it', () => {
    const { clock, sent, notices } = setUp()
    for (const to of ['b', 'c']) notices.add(notice(to, 4))
    notices.beforeSending(heartbeat('b', 4))
    notices.beforeSending(heartbeat('c', 3))
    clock.advance(5)
    expect(sent).toEqual(['c 4'])
  })

  it('tells a peer at once whose callers wait', () => {
    const { sent, notices } = setUp()
    notices.awaitedBy('b')
    for (const to of ['b', 'c']) notices.add(notice(to, 4))
    expect(sent).toEqual(['b 4'])
  })
})
