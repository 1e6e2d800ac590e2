import { type Member, NO_MEMBERS } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { type LeaderView, PromotionWatch } from '../../src/membership/promotions.ts'
import { member, peer } from '../support/samples.ts'

const learner = { suffrage: 'learner' } as const
const members = [member('a'), member('b', learner)]

function view(
  nowMs: number,
  changes: Partial<LeaderView> & { readonly match?: number; readonly members?: readonly Member[] } = {},
): LeaderView {
  const { match = 1000, members: those = members, ...rest } = changes
  return {
    nowMs,
    newest: { index: 900, membership: { ...NO_MEMBERS, members: those } },
    membershipCommitted: true,
    matchIndex: () => match,
    healthOf: () => 'caught-up',
    connectionReports: () => new Map(),
    ...rest,
  }
}

const promote = { kind: 'promote-peer', peerId: peer('b'), storageId: 's1' }

describe('PromotionWatch', () => {
  it('promotes a learner that has been caught up for two election timeouts', () => {
    const watch = new PromotionWatch(peer('a'), 1_000, 60_000)
    expect(watch.observe(view(0))).toBeNull()
    expect(watch.observe(view(1_999))).toBeNull()
    expect(watch.observe(view(2_000))).toEqual(promote)
  })

  it('begins to count anew when the learner falls behind, goes silent, or is wiped', () => {
    const interruptions: readonly ((watch: PromotionWatch) => void)[] = [
      (watch) => void watch.observe(view(1_000, { healthOf: () => 'behind' })),
      (watch) => void watch.observe(view(1_000, { healthOf: () => 'failed' })),
      (watch) =>
        void watch.observe(view(1_000, { members: [member('a'), member('b', { ...learner, storageId: 's2' })] })),
    ]
    for (const interrupt of interruptions) {
      const watch = new PromotionWatch(peer('a'), 1_000, 60_000)
      watch.observe(view(0))
      interrupt(watch)
      expect(watch.observe(view(2_500))).toBeNull()
      expect(watch.observe(view(4_500))).toEqual(promote)
    }
  })

  it('lets no better learner whose state is not confirmed block another one', () => {
    const watch = new PromotionWatch(peer('a'), 1_000, 60_000)
    const changes = { members: [...members, member('c', { ...learner, site: 'elsewhere' })] }
    watch.observe(view(0, changes))
    expect(watch.observe(view(2_000, changes))).toEqual({ ...promote, peerId: peer('c') })

    watch.postpone(peer('c'))
    for (const nowMs of [3_000, 4_000, 9_000]) expect(watch.observe(view(nowMs, changes))).toEqual(promote)
  })

  it('prefers a learner with direct connections to one that a voter reaches only through the leader', () => {
    const watch = new PromotionWatch(peer('a'), 1_000, 60_000)
    const changes = {
      members: [...members, member('c', learner), member('d')],
      connectionReports: () =>
        new Map([[peer('b'), ['c', 'd'].map((name) => ({ peerId: peer(name), relay: peer('a') }))]]),
    }
    watch.observe(view(0, changes))
    expect(watch.observe(view(2_000, changes))).toEqual({ ...promote, peerId: peer('c') })
  })

  it('proposes nothing while a membership is uncommitted, but keeps counting', () => {
    const watch = new PromotionWatch(peer('a'), 1_000, 60_000)
    watch.observe(view(0))
    expect(watch.observe(view(3_000, { membershipCommitted: false }))).toBeNull()
    expect(watch.observe(view(3_001))).toEqual(promote)
  })

  it('replaces a voter only after it was silent without a break', () => {
    const watch = new PromotionWatch(peer('a'), 1_000, 60_000)
    const six = 'abcdef'.split('').map((name) => member(name, name === 'b' ? learner : {}))
    const silent = { members: six, healthOf: (id: string) => (id === 'c' ? 'failed' : 'caught-up') } as const
    watch.observe(view(0, silent))
    watch.observe(view(30_000, { members: six }))
    watch.observe(view(31_000, silent))
    expect(watch.observe(view(90_999, silent))).toBeNull()
    expect(watch.observe(view(91_000, silent))).toEqual(promote)
  })

  it('removes the old secret when the change is on the disk of every member', () => {
    const secrets = [new Uint8Array(32), new Uint8Array(32)]
    const newest = { index: 900, membership: { ...NO_MEMBERS, members: [member('a'), member('b')], secrets } }
    const watch = new PromotionWatch(peer('a'), 1_000, 60_000)
    const matches = (match: number | null) => (peerId: string) => (peerId === 'a' ? 1000 : match)
    for (const match of [null, 899]) expect(watch.observe(view(0, { newest, matchIndex: matches(match) }))).toBeNull()
    const removal = { kind: 'rm-old-secret' }
    expect(watch.observe(view(0, { newest, matchIndex: matches(900) }))).toEqual(removal)
  })
})
