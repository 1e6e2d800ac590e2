import { type Member, type PeerId, NO_MEMBERS } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { encodeAdmissionRecord, encodeMembershipEntry } from '../../src/codec/membership-codec.ts'
import { Peerset, type ReportedMembers } from '../../src/driver/peerset.ts'
import { CLUSTER_ID } from '../fakes/member-rpc.ts'
import { member } from '../support/samples.ts'

const own = 'b' as PeerId

function entryOf(members: readonly Member[], secrets: readonly Uint8Array[] = []): Uint8Array {
  const requestId = { peerId: 'a', storageId: 's1', startedMs: 0, serial: 1, lowWater: 0 }
  const cause = { op: 'add-peer' as const, requestId, timeMs: 1 }
  return encodeMembershipEntry({ version: 1, next: { ...NO_MEMBERS, members, secrets }, cause })
}

const withSelf = entryOf([member('a'), member('b')])
const withoutSelf = entryOf([member('a')])

const TERM = 5

/** @param admittedAt - index of the membership that admitted this peer; 0: it founded the cluster. */
function createPeerset(memberships: readonly { index: number; data: Uint8Array }[] = [], admittedAt = 0): Peerset {
  const base = { term: 0, index: 0, membership: new Uint8Array(0), membershipIndex: 0 }
  const record = {
    clusterId: CLUSTER_ID,
    epoch: 1,
    index: admittedAt,
    members: [member('a'), member('b'), member('d')],
  }
  const admission = admittedAt === 0 ? new Uint8Array(0) : encodeAdmissionRecord(record)
  const identity = { storageId: 's1', admission }
  return new Peerset({ peerId: own, identity, boot: { base, memberships }, lastTerm: () => TERM })
}

function told(index: number, members: readonly Member[], appliedIndex = index, appliedTerm = TERM): ReportedMembers {
  return { index, members, appliedIndex, appliedTerm }
}

function names(members: readonly Member[]): string {
  return [...new Set(members.map(({ peerId }) => peerId))].sort().join(' ')
}

describe('Peerset', () => {
  it('relation is joining until the log reaches the membership that admitted this peer', () => {
    const peerset = createPeerset([], 4)
    expect(peerset.relation).toBe('joining')
    peerset.update(1, withoutSelf)
    peerset.committed(1)
    expect(peerset.relation).toBe('joining')
    peerset.update(4, withSelf)
    expect(peerset.relation).toBe('member')
  })

  it('a new peer does not use older secrets that are at the beginning of its log', () => {
    const [old, present] = [new Uint8Array(32).fill(1), new Uint8Array(32).fill(2)]
    const peerset = createPeerset([], 4)
    peerset.update(1, entryOf([member('a')], [old]))
    peerset.committed(1)
    expect(peerset.secrets).toEqual([])
    peerset.update(4, entryOf([member('a'), member('b')], [present]))
    expect(peerset.secrets).toEqual([present])
  })

  it('relation is removed once the removal is committed, and not before', () => {
    const peerset = createPeerset([{ index: 4, data: withSelf }])
    peerset.committed(4)
    peerset.update(9, withoutSelf)
    expect(peerset.relation).toBe('member')
    peerset.committed(9)
    expect(peerset.relation).toBe('removed')
  })

  it('known are all members since the last committed change, as the log has them now', () => {
    const [ab, b, bc] = [withSelf, entryOf([member('b')]), entryOf([member('b'), member('c')])]
    const peerset = createPeerset([{ index: 4, data: ab }])
    peerset.committed(4)
    peerset.update(12, b, [{ index: 4, data: ab }])
    expect(names(peerset.known)).toBe('a b')
    peerset.update(10, bc, [{ index: 4, data: ab }]) // In place of the one at 12.
    expect(names(peerset.known)).toBe('a b c')
    peerset.committed(10)
    expect(names(peerset.known)).toBe('b c')
  })

  it('known are those of the admission, too, until the log has reached it', () => {
    const peerset = createPeerset([], 4)
    expect(names(peerset.known)).toBe('a b d')
    peerset.update(1, withoutSelf)
    peerset.committed(1)
    expect(names(peerset.known)).toBe('a b d')
    peerset.update(4, withSelf)
    peerset.committed(4)
    expect(names(peerset.known)).toBe('a b')
  })

  it('known are no peers that were removed before this peer was admitted', () => {
    const peerset = createPeerset([], 4)
    const withRemoved = { index: 2, data: entryOf([member('a'), member('c')]) }
    peerset.update(withRemoved.index, withRemoved.data)
    expect(names(peerset.known)).toBe('a b d')
    peerset.update(4, withSelf, [withRemoved])
    expect(names(peerset.known)).toBe('a b d')
  })

  it('known are those that a member has told, until the log has reached them', () => {
    const peerset = createPeerset([{ index: 4, data: withSelf }])
    peerset.committed(4)
    expect(peerset.learn(told(8, [member('b'), member('c')]))).toBe(true)
    expect(peerset.learn(told(8, [member('b'), member('c')]))).toBe(false)
    expect(peerset.learn(told(6, [member('b'), member('x')]))).toBe(false)
    expect(names(peerset.known)).toBe('a b c')
    peerset.update(9, withSelf)
    peerset.committed(9)
    expect(names(peerset.known)).toBe('a b')
  })

  it('learn() proves a removal when the history told reaches the newest membership in the log', () => {
    const peerset = createPeerset([{ index: 4, data: withSelf }])
    peerset.committed(4)
    peerset.update(8, withSelf)
    peerset.learn(told(6, [member('a')], 7))
    expect(peerset.relation).toBe('member')
    peerset.learn(told(6, [member('a'), member('b')], 8))
    expect(peerset.relation).toBe('member')
    peerset.learn(told(6, [member('a'), member('b', { storageId: 's2' })], 9))
    expect(peerset.relation).toBe('removed')
  })

  it('learn() proves a removal when the history told is of a later term than the whole log', () => {
    const peerset = createPeerset([{ index: 4, data: withSelf }])
    peerset.update(80, withSelf)
    peerset.learn(told(6, [member('a')], 7, TERM))
    expect(peerset.relation).toBe('member')
    peerset.learn(told(6, [member('a')], 7, TERM + 1))
    expect(peerset.relation).toBe('removed')
  })

  it('learn() proves nothing to a new peer when the history told ends before its admission', () => {
    const peerset = createPeerset([], 8)
    peerset.learn(told(6, [member('a')], 7))
    expect(peerset.relation).toBe('joining')
    peerset.learn(told(9, [member('a')]))
    expect(peerset.relation).toBe('removed')
  })

  it('a removal that was told ends when the log shows another membership, or when a member tells a later addition', () => {
    const peerset = createPeerset([{ index: 4, data: withSelf }])
    peerset.learn(told(9, [member('a')]))
    expect(peerset.relation).toBe('removed')
    peerset.learn(told(12, [member('a'), member('b')]))
    expect(peerset.relation).toBe('member')
    peerset.learn(told(14, [member('a')]))
    peerset.update(16, withSelf)
    expect(peerset.relation).toBe('member')
  })

  it('relation is joining when a member tells that this peer was added again, until the log shows it', () => {
    const peerset = createPeerset([{ index: 4, data: withSelf }])
    peerset.update(9, withoutSelf)
    peerset.committed(9)
    expect(peerset.relation).toBe('removed')
    peerset.learn(told(12, [member('a'), member('b')]))
    expect(peerset.relation).toBe('joining')
    peerset.update(12, withSelf)
    expect(peerset.relation).toBe('member')
  })
})
