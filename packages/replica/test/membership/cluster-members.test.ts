import { type Member, type PeerId, silentLogger } from '@pinset/interface'
import { createPlainSigner } from '@pinset/transport/testing'
import { describe, expect, it } from 'vitest'

import { encodeAdmissionRecord } from '../../src/codec/membership-codec.ts'
import { Peerset } from '../../src/driver/peerset.ts'
import { ClusterMembers } from '../../src/membership/cluster-members.ts'
import type { Joiner } from '../../src/membership/joiner.ts'
import { voucherText } from '../../src/membership/vouchers.ts'
import { CLUSTER_ID, committed, HandClock, MemberRpc } from '../fakes/member-rpc.ts'
import { partOfRuntime } from '../support/part-of-runtime.ts'
import { member, membershipEntry, peer } from '../support/samples.ts'

/** Peer a of epoch 2, whose log holds the membership (a b c) at 5; election timeout: one second. */
function setUp() {
  const rpc = new MemberRpc()
  const clock = new HandClock()
  const members = [member('a'), member('b'), member('c')]
  const record = { clusterId: CLUSTER_ID, epoch: 2, index: 5, members }
  const identity = { storageId: 's1', clusterId: CLUSTER_ID, epoch: 2, admission: encodeAdmissionRecord(record) }
  const base = { term: 0, index: 0, membership: new Uint8Array(0), membershipIndex: 0 }
  const boot = { base, memberships: [{ index: 5, data: membershipEntry(5, members).data }] }
  const peerset = new Peerset({ peerId: peer('a'), identity, boot, lastTerm: () => 1 })
  peerset.committed(5)
  const state = { leader: null as PeerId | null, news: 0 }
  const duplicatedBy: PeerId[] = []
  const warnings: string[] = []
  const replica = partOfRuntime({
    peerId: peer('a'),
    storage: { identity },
    signer: createPlainSigner(peer('a')),
    driver: { haltCause: null },
    clock,
    logger: { ...silentLogger, warn: (message: string) => void warnings.push(message) },
    timing: { electionTimeoutMs: 1_000 },
    peerset,
    get leader() {
      return state.leader
    },
    duplicated: (by: PeerId) => void duplicatedBy.push(by),
  })
  const joiner = { contacted: () => {} } as unknown as Joiner
  const cluster = new ClusterMembers(
    replica,
    joiner,
    { rpc, dialer: { setPeers: () => {}, setSecrets: () => {} } },
    () => {
      state.news += 1
    },
  )
  const tell = (by: string, index: number, listed: readonly Member[], epoch = 2): void =>
    void rpc.responses.set(by, committed(index, listed, { epoch }))
  /** This peer shows a voucher of b. */
  const introduce = async (name: string, { index = 5, epoch = 2, by = name } = {}): Promise<void> => {
    const signed = await createPlainSigner(peer('b')).sign(voucherText({ ...identity, epoch }, index))
    const voucher = { signer: peer('b'), index, ...signed }
    await cluster.introduced(peer(by), { member: member(name), voucher }, new AbortController().signal)
  }
  return { introduce, cluster, rpc, clock, state, peerset, duplicatedBy, warnings, tell }
}

describe('ClusterMembers', () => {
  it('refusal() lets members in with their database only, and asks nobody', () => {
    const { cluster, rpc } = setUp()
    expect(cluster.refusal(peer('b'), 's1')).toBeNull()
    expect(cluster.refusal(peer('b'), 's2')).toMatch(/s2, not s1.*other-database/)
    expect(cluster.refusal(peer('x'), 's1')).toBe('x is not a member here')
    expect(rpc.asked).toEqual([])
  })

  it('an introduction needs a present voucher of this epoch, and is about the caller', async () => {
    const { cluster, introduce } = setUp()
    await expect(introduce('d', { index: 4 })).rejects.toThrow('has not proven')
    await expect(introduce('d', { epoch: 1 })).rejects.toThrow('has not proven')
    await expect(introduce('d', { by: 'x' })).rejects.toThrow('speaks for itself')
    expect(cluster.isMember(peer('d'))).toBe(false)

    await introduce('d')
    expect(cluster.refusal(peer('d'), 's1')).toBeNull()
  })

  it('an introduction ends when a later membership is committed', async () => {
    const { cluster, introduce, peerset } = setUp()
    await introduce('d')
    peerset.learn(committed(9, [member('a'), member('c')]))
    expect(cluster.isMember(peer('d'))).toBe(false)
    await expect(introduce('d', { index: 9 }), 'b is removed').rejects.toThrow('has not proven')
  })

  it('an introduction counts only until another peer leads', async () => {
    const { cluster, introduce, state, clock } = setUp()
    await introduce('d')
    await introduce('e')
    state.leader = peer('d')
    const stop = cluster.watch()
    await clock.advance(1_000)
    await introduce('f')
    expect(['d', 'e', 'f'].filter((name) => cluster.isMember(peer(name)))).toEqual(['d'])
    await stop()
  })

  it('duplicated() believes members only', () => {
    const { cluster, duplicatedBy } = setUp()
    cluster.duplicated(peer('x'))
    cluster.duplicated(peer('b'))
    expect(duplicatedBy).toEqual(['b'])
  })

  it('a peer that knows no leader asks the members, and lets in whom they name; then it asks those, too', async () => {
    const { cluster, rpc, clock, state, tell } = setUp()
    tell('b', 9, [member('a'), member('b'), member('d')])
    const stop = cluster.watch()
    await clock.advance(1_000)
    expect(rpc.asked).toEqual(['b', 'c'])
    expect(cluster.refusal(peer('d'), 's1')).toBeNull()
    expect(cluster.refusal(peer('d'), 's2')).toContain('lost its data')
    expect(cluster.isMember(peer('d'))).toBe(true)
    expect(state.news).toBe(1)
    await clock.advance(5_000)
    expect(rpc.asked.slice(2)).toEqual(['b', 'c', 'd'])
    await stop()
    expect(clock.timers).toBe(0)
  })

  it('a peer that knows a leader asks nobody; when it loses the leader it waits two election timeouts', async () => {
    const { cluster, rpc, clock, state } = setUp()
    state.leader = peer('b')
    const stop = cluster.watch()
    await clock.advance(60_000)
    state.leader = null
    await clock.advance(1_000)
    expect(rpc.asked).toEqual([])
    await clock.advance(1_000)
    expect(rpc.asked).toEqual(['b', 'c'])
    await stop()
  })

  it('a peer whose leader is not a known member asks, so that it can accept a snapshot from this leader', async () => {
    const { cluster, rpc, clock, state, tell } = setUp()
    state.leader = peer('d')
    tell('b', 9, [member('a'), member('b'), member('d')])
    const stop = cluster.watch()
    await clock.advance(60_000)
    expect(cluster.refusal(peer('d'), 's1')).toBeNull()
    expect(rpc.asked).toEqual(['b', 'c'])
    await stop()
  })

  it('answers of another cluster or an earlier epoch are not believed', async () => {
    const { cluster, rpc, clock, tell } = setUp()
    tell('b', 9, [member('d')], 1)
    rpc.responses.set('c', committed(9, [member('d')], { epoch: 2, clusterId: 'cd'.repeat(32) }))
    const stop = cluster.watch()
    await clock.advance(1_000)
    expect(rpc.asked).toEqual(['b', 'c'])
    expect(cluster.isMember(peer('d'))).toBe(false)
    await stop()
  })

  it('a peer without a leader finds out that a member has gone on alone, until it has a leader again', async () => {
    const { cluster, clock, state, peerset, tell } = setUp()
    tell('b', 9, [member('b')], 3)
    const stop = cluster.watch()
    await clock.advance(1_000)
    expect(peerset).toMatchObject({ relation: 'member', isLeftBehind: true })
    state.leader = peer('c')
    await clock.advance(5_000)
    expect(peerset).toMatchObject({ relation: 'member', isLeftBehind: false })
    expect(state.news).toBe(2)
    await stop()
  })

  it('a peer that was removed learns it, and then asks only once a minute', async () => {
    const { cluster, rpc, clock, peerset, tell } = setUp()
    tell('c', 9, [member('b'), member('c')])
    const stop = cluster.watch()
    await clock.advance(1_000)
    expect(peerset.relation).toBe('removed')
    const asked = rpc.asked.length
    await clock.advance(59_000)
    expect(rpc.asked.length).toBe(asked)
    await clock.advance(1_000)
    expect(rpc.asked.length).toBe(2 * asked)
    await stop()
  })

  it('a peer that no member answers for a minute says once what to do', async () => {
    const { cluster, clock, warnings } = setUp()
    const stop = cluster.watch()
    await clock.advance(50_000)
    expect(warnings).toEqual([])
    await clock.advance(100_000)
    expect(warnings).toEqual(['No other member answers [members-silent]'])
    await stop()
  })

  it('stop() ends a question that is on its way', async () => {
    const { cluster, rpc, clock } = setUp()
    rpc.responses.set('b', null)
    rpc.responses.set('c', null)
    const stop = cluster.watch()
    await clock.advance(1_000)
    expect(rpc.asked.length).toBe(2)
    await stop()
    expect(clock.timers).toBe(0)
  })
})
