import {
  type Committed,
  OverloadedError,
  type PeerId,
  type PinOutcome,
  type PinRequest,
  silentLogger,
  NO_MEMBERS,
} from '@pinset/interface'
import { setImmediate as turn } from 'node:timers/promises'
import { describe, expect, it, type TestContext } from 'vitest'

import { VirtualClock } from '../../consensus/test/support/virtual-clock.ts'
import { Allocator } from '../src/allocator/allocator.ts'
import { INFO, UNFINISHED } from '../src/rpc/methods.ts'
import { FakeConsensus } from './fakes/fake-consensus.ts'
import { FakeRpc } from './fakes/fake-rpc.ts'
import { toResponse, memberOf, pinOf } from './fakes/samples.ts'

const member = memberOf('a')

/** Takes only every second write. */
class BusyConsensus extends FakeConsensus {
  #writes = 0

  override async logPin(request: PinRequest): Promise<Committed<PinOutcome>> {
    this.#writes += 1
    if (this.#writes % 2 === 1) throw new OverloadedError('too many writes')
    const pin = { ...request, allocations: [member.peerId], timestampMs: 1 }
    this.put(pin)
    return { outcome: { kind: 'pinned', pin, modifiedIndex: 1, changed: true }, revision: 1 }
  }
}

/** Asks the allocator for the allocated peers, like the leader. */
class AllocatingConsensus extends FakeConsensus {
  allocate: Allocator['allocate'] = () => []

  override async logPin(request: PinRequest): Promise<Committed<PinOutcome>> {
    const { cid, replicationFactorMin: min, replicationFactorMax: max, userAllocations } = request
    const { records } = await this.find([cid])
    const present = records[0]?.pin.allocations ?? []
    const pin = { ...request, allocations: this.allocate({ cid, min, max, userAllocations, present }), timestampMs: 1 }
    this.put(pin)
    return { outcome: { kind: 'pinned', pin, modifiedIndex: 1, changed: true }, revision: 1 }
  }
}

/** Runs the leader task of the leader until the test ends. */
function lead(allocator: Allocator, onTestFinished: TestContext['onTestFinished']): void {
  const leadership = new AbortController()
  const leaderTask = allocator.leaderTask({ term: 1, signal: leadership.signal }).catch(() => {})
  onTestFinished(async () => {
    leadership.abort()
    await leaderTask
  })
}

describe('Allocator', () => {
  it('stops asking the members when its duty has failed, because the duty starts again', async () => {
    const clock = new VirtualClock()
    const consensus = new FakeConsensus()
    consensus.members.push(member)
    consensus.state = () => Promise.reject(new OverloadedError('too many views'))
    const rpc = new FakeRpc()
    rpc.respond(member.peerId, INFO, () => toResponse({}))
    const allocator = new Allocator({ consensus, rpc, clock, logger: silentLogger }, { repinAfterMs: 60_000 })
    const { signal } = new AbortController()
    const failure = allocator.leaderTask({ term: 1, signal }).catch((error: unknown) => error)
    await turn()
    clock.advance(1000)
    expect(await failure).toBeInstanceOf(OverloadedError)
    expect(clock.timerCount).toBe(0)
  })

  it('never chooses a peer that was just removed', async ({ onTestFinished }) => {
    const clock = new VirtualClock()
    const consensus = new FakeConsensus()
    let members = [member, memberOf('b')]
    consensus.peers = () => ({ index: 10 - members.length, membership: { ...NO_MEMBERS, members } })
    const rpc = new FakeRpc()
    for (const { peerId } of members) rpc.respond(peerId, INFO, () => toResponse({}))
    const allocator = new Allocator({ consensus, rpc, clock, logger: silentLogger }, { repinAfterMs: 60_000 })
    lead(allocator, onTestFinished)
    await turn()
    const request = { cid: pinOf('one').cid, min: 1, max: 2, userAllocations: [], present: [] }
    expect(allocator.allocate(request)).toHaveLength(2)
    members = [member]
    expect(allocator.allocate(request)).toEqual([member.peerId])
  })

  it('soon tries again to move a pin when the cluster was too busy', async ({ onTestFinished }) => {
    const clock = new VirtualClock()
    const consensus = new BusyConsensus()
    consensus.members.push(member)
    const rpc = new FakeRpc()
    rpc.respond(member.peerId, INFO, () => toResponse({}))
    const removed = 'peer-removed' as PeerId
    consensus.put(pinOf('one', { replicationFactorMin: 1, replicationFactorMax: 1, allocations: [removed] }))
    const allocator = new Allocator({ consensus, rpc, clock, logger: silentLogger }, { repinAfterMs: 60_000 })
    lead(allocator, onTestFinished)
    for (let second = 0; second < 5; second++) {
      await turn()
      clock.advance(1000)
      await turn()
    }
    expect((await consensus.all()).map(({ allocations }) => allocations)).toEqual([[member.peerId]])
    expect((await allocator.leave(removed)).problem).toBe('')
  })

  it('moves the pins of a peer that is gone, also when a user has pinned something a moment before', async ({
    onTestFinished,
  }) => {
    const clock = new VirtualClock()
    const consensus = new AllocatingConsensus()
    const gone = memberOf('gone')
    consensus.members.push(member, gone)
    const rpc = new FakeRpc()
    rpc.respond(member.peerId, INFO, () => toResponse({}))
    const pin = pinOf('one', { replicationFactorMin: 1, replicationFactorMax: 1, allocations: [gone.peerId] })
    consensus.put(pin)
    const allocator = new Allocator({ consensus, rpc, clock, logger: silentLogger }, { repinAfterMs: 3_950 })
    consensus.allocate = (request) => allocator.allocate(request)
    lead(allocator, onTestFinished)
    const pass = async (ms: number): Promise<void> => {
      clock.advance(ms)
      await turn()
      await turn()
    }
    await turn()
    for (let second = 0; second < 3; second++) await pass(1000)
    await pass(920)
    allocator.allocate({ cid: pin.cid, min: 1, max: 1, userAllocations: [], present: [] })
    await pass(80)
    for (let second = 0; second < 3; second++) await pass(1000)
    expect((await consensus.all()).map(({ allocations }) => allocations)).toEqual([[member.peerId]])
  })

  it('moves the pins of a leaving peer when there are enough others, also soon after a refusal', async ({
    onTestFinished,
  }) => {
    const clock = new VirtualClock()
    const consensus = new AllocatingConsensus()
    const [leaving, added] = [memberOf('leaving'), memberOf('added')]
    consensus.members.push(member, leaving)
    const allocations = [member.peerId, leaving.peerId]
    consensus.put(pinOf('x', { replicationFactorMin: 2, replicationFactorMax: 2, allocations }))
    const rpc = new FakeRpc()
    for (const { peerId } of [member, leaving, added]) rpc.respond(peerId, INFO, () => toResponse())
    const allocator = new Allocator({ consensus, rpc, clock, logger: silentLogger }, { repinAfterMs: 60_000 })
    consensus.allocate = (request) => allocator.allocate(request)
    lead(allocator, onTestFinished)
    const leave = async (): Promise<{ readonly pins: number; readonly problem: string }> => {
      for (let second = 0; second < 5; second++) {
        const left = await allocator.leave(leaving.peerId)
        if (left.pins === 0 || left.problem !== '') return left
        clock.advance(1000)
        await turn()
        await turn()
      }
      throw new Error('neither moved nor refused')
    }
    expect(await leave()).toMatchObject({ pins: 1, problem: expect.stringContaining('not enough peers') as string })
    expect(allocator.unplacedCopies).toBe(1)
    consensus.members.push(added)
    expect(await leave()).toMatchObject({ pins: 0, problem: '' })
    expect(allocator.unplacedCopies).toBe(0)
  })

  it('gives pins to other peers that an allocated peer cannot complete because its disk is full', async ({
    onTestFinished,
  }) => {
    const clock = new VirtualClock()
    const consensus = new AllocatingConsensus()
    const full = memberOf('full')
    consensus.members.push(member, full)
    const factors = { replicationFactorMin: 1, replicationFactorMax: 1, allocations: [full.peerId] }
    const [large, complete] = [pinOf('large', factors), pinOf('complete', factors)]
    consensus.put(large)
    consensus.put(complete)
    const rpc = new FakeRpc()
    rpc.respond(member.peerId, INFO, () => toResponse())
    rpc.respond(full.peerId, INFO, () => toResponse({ storage: { usedBytes: 1e9, freeBytes: 0 } }))
    rpc.respond(full.peerId, UNFINISHED, () => [large.cid])
    const allocator = new Allocator({ consensus, rpc, clock, logger: silentLogger }, { repinAfterMs: 60_000 })
    consensus.allocate = (request) => allocator.allocate(request)
    lead(allocator, onTestFinished)
    for (let second = 0; second < 5; second++) {
      await turn()
      clock.advance(1000)
      await turn()
    }
    const { records } = await consensus.find([large.cid, complete.cid])
    expect(records.map((record) => record?.pin.allocations)).toEqual([[member.peerId], [full.peerId]])
  })
})
