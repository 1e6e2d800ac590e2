import { silentLogger } from '@pinset/interface'
import { setImmediate as turn } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { INFO, type PeerResponse } from '../../members/src/calls/methods.ts'
import { FakeRpc } from '../../members/test/support/fake-rpc.ts'
import { memberOf, toResponse, withReports } from '../../members/test/support/samples.ts'
import { type SoloConsensus, startConsensus } from '../../members/test/support/solo-consensus.ts'
import { VirtualClock } from '../../replica/test/support/virtual-clock.ts'
import { Candidates } from '../src/allocator/candidates.ts'

const [a, b] = [memberOf('a'), memberOf('b')]

describe('Candidates', () => {
  let clock: VirtualClock
  let consensus: SoloConsensus
  let rpc: FakeRpc
  let candidates: Candidates
  let leadership: AbortController
  let following: Promise<void>

  function lead(): void {
    leadership = new AbortController()
    following = candidates.watch(leadership.signal)
  }

  async function stopLeading(): Promise<void> {
    leadership.abort()
    await following
  }

  async function pass(seconds: number): Promise<void> {
    await turn()
    for (let second = 0; second < seconds; second++) {
      clock.advance(1000)
      await turn()
    }
  }

  function responseB(response: PeerResponse): void {
    rpc.respond(b.peerId, INFO, () => response)
  }

  function silenceB(): void {
    rpc.respond(b.peerId, INFO, () => Promise.reject(new Error('peer-b cannot be reached')))
  }

  function problemOfB(): string | null | undefined {
    return candidates.list(clock.nowMs())[1]?.problem
  }

  function goneB(): number {
    return candidates.goneMs(b.peerId, clock.nowMs())
  }

  beforeEach(async () => {
    clock = new VirtualClock()
    consensus = await startConsensus()
    consensus.members.push(a, b)
    rpc = new FakeRpc()
    rpc.respond(a.peerId, INFO, () => toResponse())
    responseB(toResponse({ tags: { site: 'berlin' }, storage: { usedBytes: 5, freeBytes: 10 ** 9 } }))
    candidates = new Candidates(withReports({ consensus, rpc, clock, logger: silentLogger }), { maxIdleMs: 30_000 })
  })

  afterEach(async () => {
    await stopLeading()
    expect(clock.timerCount, 'no timer is left').toBe(0)
  })

  it('list() returns the tags and the free space of every member, once they have answered', async () => {
    lead()
    expect(candidates.isReady).toBe(false)
    expect(candidates.list(clock.nowMs())[1]).toMatchObject({ name: 'b', tags: {}, freeBytes: null, problem: null })
    await pass(0)
    expect(candidates.isReady).toBe(true)
    expect(candidates.list(clock.nowMs())).toMatchObject([
      { peerId: a.peerId, name: 'a', tags: {}, freeBytes: 10 ** 11, capacityBytes: 101e9, problem: null },
      {
        peerId: b.peerId,
        name: 'b',
        tags: { site: 'berlin' },
        freeBytes: 10 ** 9,
        capacityBytes: 10 ** 9 + 5,
        problem: null,
      },
    ])
  })

  it('list() knows the site of a member that has never answered', async () => {
    consensus.members[1] = { ...b, site: 'paris' }
    silenceB()
    lead()
    await pass(0)
    expect(candidates.list(clock.nowMs())[1]?.tags).toEqual({ site: 'paris' })
  })

  it('asks every member again after 10 s, and a new member within a second', async () => {
    consensus.members.pop()
    lead()
    await pass(9)
    expect(rpc.calls).toEqual([`${a.peerId} ${INFO.name}`])
    consensus.members.push(b)
    await pass(1)
    expect(rpc.calls.slice(1)).toEqual([`${a.peerId} ${INFO.name}`, `${b.peerId} ${INFO.name}`])
    expect(candidates.isReady).toBe(true)
  })

  it.each([
    ['its IPFS node does not answer', { ipfs: null }],
    ['its pin tracker has stopped', { trackerError: 'the disk is full' }],
    ['its disk is full', { storage: { usedBytes: 0, freeBytes: 31_999_999 } }],
    ['its disk is full', { storage: { usedBytes: 99_100_000_000, freeBytes: 900_000_000 } }],
    [null, { storage: { usedBytes: 98_900_000_000, freeBytes: 1_100_000_000 } }],
    [null, { storage: null }],
  ])('list() says %j for a peer with %j', async (problem, changes) => {
    responseB(toResponse(changes))
    lead()
    await pass(0)
    expect(problemOfB()).toBe(problem)
  })

  it('list() has a problem for a peer that may be away, so that its pins do not move when it is switched off and on', async () => {
    consensus.members[1] = { ...b, suffrage: 'learner', mayBeAway: true }
    lead()
    await pass(0)
    expect(problemOfB()).toMatch(/may be away/)
    consensus.members[1] = { ...b, suffrage: 'learner', vote: 'off' }
    expect(problemOfB(), 'a peer without a vote stores like all others').toBeNull()
  })

  it('a peer may be silent for 30 s, then list() and goneMs() say for how long, until it answers again', async () => {
    lead()
    await pass(0)
    silenceB()
    await pass(30)
    expect([problemOfB(), goneB()]).toEqual([null, 0])
    await pass(1)
    expect([problemOfB(), goneB()]).toEqual(['no answer for 31 s', 31_000])
    await pass(169)
    expect([problemOfB(), goneB()]).toEqual(['no answer for 3 min', 200_000])
    responseB(toResponse())
    await pass(1)
    expect([problemOfB(), goneB()]).toEqual([null, 0])
  })

  it.each([
    ['IPFS node', { ipfs: null }],
    ['pin tracker', { trackerError: 'the disk is full' }],
  ])('goneMs() counts the time without a working %s', async (_, changes) => {
    lead()
    await pass(5)
    responseB(toResponse(changes))
    await pass(55)
    expect(goneB()).toBe(60_000)
  })

  it('a new leader waits only a second for a member that does not answer, and does not use it then', async () => {
    rpc.respond(b.peerId, INFO, () => new Promise(() => {}))
    lead()
    await pass(0)
    expect([candidates.isReady, problemOfB()]).toEqual([false, null])
    await pass(1)
    expect([candidates.isReady, problemOfB(), goneB()]).toEqual([true, 'no answer for 1 s', 1_000])
  })

  it('does not blame a member when this process was suspended', async () => {
    lead()
    await pass(0)
    const { promise, reject } = Promise.withResolvers<PeerResponse>()
    rpc.respond(b.peerId, INFO, () => promise)
    await pass(10)
    clock.stall(600_000)
    reject(new Error('no answer in time'))
    await turn()
    expect([problemOfB(), goneB()]).toEqual([null, 0])
  })

  it('forgets all answers when this peer stops to lead', async () => {
    lead()
    await pass(0)
    await stopLeading()
    await pass(1)
    expect(candidates.isReady).toBe(false)
    silenceB()
    lead()
    await pass(0)
    expect([candidates.isReady, problemOfB()]).toEqual([true, 'no answer for 1 s'])
  })
})
