/**
 * Tests the invariants about requests, allocated peers, expiry and repinning of pins. Each must accept correct
 * behaviour and find its violation.
 */
import {
  DEFAULT_PIN_OPTIONS,
  EMPTY_STATE_META,
  type IndexKey,
  type PeerId,
  type Pin,
  type Row,
} from '@pinset/interface'
import { toPlacement } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { describe, expect, it } from 'vitest'

import { MemoryStateStore } from '../../../../packages/replica/test/fakes/memory-state-store.ts'
import { checkIndexes } from './complete-indexes.ts'
import { checkCounts } from './counted-holders.ts'
import { checkExpired } from './expired-pins.ts'
import { unfinishedPin } from './finished-pins.ts'
import { LeaderTasks } from './leader-duties.ts'
import { checkListed } from './listed-requests.ts'
import { checkAllocations } from './pin-holders.ts'
import { checkWanted } from './wanted-pins.ts'

const cid = CID.parse('bafkqaaa')
const pin: Pin = { ...DEFAULT_PIN_OPTIONS, cid, placement: { kind: 'everywhere' }, timestampMs: 1 }
const [a, b, c] = ['a', 'b', 'c'] as PeerId[] as [PeerId, PeerId, PeerId]

describe('pin allocated peers', () => {
  const factors = { replicationFactorMin: 2, replicationFactorMax: 3 }

  it.each([
    ['too few', [a]],
    ['too many', [a, b, c, 'd' as PeerId]],
    ['one of them twice', [a, b, b]],
  ])('checkHolders() finds %s', (_, allocations) => {
    expect(() => checkAllocations({ ...factors, allocations })).toThrow('pin holders: a pin for 2 to 3 holders has')
  })

  it('checkHolders() finds an allocated peer that is no member, and allocated peers of a pin of all peers', () => {
    checkAllocations({ ...factors, allocations: [a, b] }, [a, b, c])
    checkAllocations({ ...factors, allocations: [a, b, c] }, [a, b, c])
    expect(() => checkAllocations({ ...factors, allocations: [a, b] }, [a, c])).toThrow('b was chosen')
    const everywhere = { replicationFactorMin: -1, replicationFactorMax: -1 }
    checkAllocations({ ...everywhere, allocations: [] }, [a])
    expect(() => checkAllocations({ ...everywhere, allocations: [a] })).toThrow('for 0 to 0 holders')
  })
})

describe('expired pins', () => {
  it('checkExpired() finds a pin that was removed before its time, or that has none', () => {
    checkExpired({ cid, expireAtMs: 100 }, 100)
    expect(() => checkExpired({ cid, expireAtMs: 101 }, 100)).toThrow('expires at 101, and was removed at 100')
    expect(() => checkExpired({ cid, expireAtMs: null }, 100)).toThrow('never expires')
  })
})

describe('wanted pins', () => {
  const request = { ...DEFAULT_PIN_OPTIONS, cid, version: 0, isPartial: false }
  const alice = { ...request, owner: 'alice', createdMs: 1, name: 'site' }
  const bob = { ...request, owner: 'bob', createdMs: 2, mode: 'direct', expireAtMs: 5 } as const
  const wanted = { requests: [alice, bob], peers: [], bytes: 10, modifiedIndex: 3 }
  const record = { ...wanted, pin: { ...pin, name: 'site', timestampMs: 2, bytes: 10 } }

  it.each([
    ['wanted pins', { requests: [bob] }],
    ['wanted pins', { requests: [alice, { ...bob, owner: 'alice' }] }],
    ['creation times', { requests: [alice, { ...bob, createdMs: 3 }] }],
    ['strongest options', { pin: { ...record.pin, expireAtMs: 5 } }],
    ['strongest options', { pin: { ...record.pin, mode: 'direct' as const } }],
  ])('checkWanted() finds a violation of "%s"', (rule, wrong) => {
    checkWanted('a', cid, wanted, record)
    expect(() => checkWanted('a', cid, wanted, { ...record, ...wrong })).toThrow(`${rule}: `)
  })

  it('checkListed() finds a missing request, and a wrong order', () => {
    const all = [alice, bob, { ...alice, createdMs: 7 }] as const
    checkListed({ by: 'name' }, [all[2], alice], all)
    expect(() => checkListed({ by: 'name' }, [alice], all)).toThrow('indexes: ')
    expect(() => checkListed({ by: 'owner', owner: 'alice' }, [alice, all[2]], all)).toThrow('out of order')
  })
})

describe('leader duties', () => {
  const expiry = { node: 'a', kind: 'unpin', cid: 'x', ifModifiedIndex: 7 }

  it('committed() finds a write of a duty in another term, and knows the writes of users', () => {
    const leaderTasks = new LeaderTasks()
    leaderTasks.asked(expiry, 3, 100)
    leaderTasks.asked(expiry, 5, 50)
    expect(leaderTasks.committed(expiry, 3)?.passedMs).toBe(100)
    leaderTasks.committed(expiry, 5)
    expect(leaderTasks.committed({ ...expiry, ifModifiedIndex: null }, 4)).toBeNull()
    expect(() => leaderTasks.committed(expiry, 4)).toThrow('in term 4; the duty of a that made it ran in 3, 5')
  })

  it('committed() does not blame a duty for an equal write of a user', () => {
    const leaderTasks = new LeaderTasks()
    leaderTasks.asked(expiry, 3, 100)
    leaderTasks.askedByUser({ ...expiry, node: 'b' })
    expect(() => leaderTasks.committed(expiry, 4)).toThrow('in term 4')
    leaderTasks.askedByUser(expiry)
    expect(leaderTasks.committed(expiry, 4)).toBeNull()
  })

  it('asked() finds a write that would undo the changes of users', () => {
    expect(() => new LeaderTasks().asked({ ...expiry, ifModifiedIndex: null }, 3, 100)).toThrow('has no condition')
  })
})

describe('finished pins', () => {
  it('unfinishedPin() finds an expired pin, and one that has too few members as allocated peers', () => {
    const placed = {
      ...pin,
      replicationFactorMin: 2,
      replicationFactorMax: 2,
      placement: toPlacement({ allocations: [a, b] }),
      expireAtMs: 100,
    }
    const [first, second, third] = [
      { peerId: a, mayBeAway: false },
      { peerId: b, mayBeAway: false },
      { peerId: c, mayBeAway: false },
    ] as const
    const away = { peerId: c, mayBeAway: true } as const
    expect(unfinishedPin([pin, placed], [first, second, third], 100)).toBeNull()
    expect(unfinishedPin([pin, placed], [first], 100), 'the cluster is too small').toBeNull()
    expect(unfinishedPin([pin, placed], [first, away], 100), 'the other peer gets no new pins').toBeNull()
    expect(unfinishedPin([pin, placed], [first, third], 100)).toContain('needs 2 holders, and only [a] are members')
    expect(unfinishedPin([pin, placed], [first, second, third], 101)).toContain('expired at 100, and is still there')
  })
})

describe('counted allocated peers', () => {
  it('checkCounts() finds a wrong count, and an allocated peer that the view does not know', () => {
    const pins = [pin, { ...pin, placement: toPlacement({ allocations: [a, b] }) }]
    const assignedTo = () => ({ allocated: 1, allocatedBytes: 0, everywhere: 1, bytes: 0, unknownSizes: 2 })
    checkCounts({ allocatedPeers: [a, b], assignedTo }, pins)
    expect(() => checkCounts({ allocatedPeers: [a], assignedTo }, pins)).toThrow('counted holders')
    expect(() => checkCounts({ allocatedPeers: [a, b, c], assignedTo }, pins)).toThrow('c has 0 pins')
    expect(() => checkCounts({ allocatedPeers: [a, b], assignedTo }, [...pins, pin])).toThrow('2 of all peers')
  })
})

describe('indexes', () => {
  const row: Row = { table: 'pin', key: Uint8Array.of(1), value: Uint8Array.of(1) }
  const keysOf = ({ key }: Row): readonly IndexKey[] => [{ index: 'name', key }]
  const stateWith = async (puts: readonly IndexKey[]): Promise<MemoryStateStore> => {
    const state = new MemoryStateStore()
    await state.write({ puts: [row], deletes: [], index: { puts, deletes: [] }, meta: EMPTY_STATE_META })
    return state
  }

  it('checkIndexes() finds a missing key, and the key of a pin that is gone', async () => {
    await checkIndexes('a', await stateWith(keysOf(row)), keysOf)
    await expect(checkIndexes('a', await stateWith([]), keysOf)).rejects.toThrow('does not have the key name 01')
    const old: IndexKey = { index: 'due', key: Uint8Array.of(2) }
    await expect(checkIndexes('a', await stateWith([...keysOf(row), old]), keysOf)).rejects.toThrow(
      'has the key due 02, which no pin has',
    )
  })
})
