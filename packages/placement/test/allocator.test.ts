import { OverloadedError, type PeerId, type Pin, silentLogger, NO_MEMBERS } from '@pinset/interface'
import { allocationsOf, toPlacement } from '@pinset/model'
import { setImmediate as turn } from 'node:timers/promises'
import { describe, expect, it, type TestContext, vi } from 'vitest'

import { INFO, type PeerResponse, type PinInfoResponse, STATUS, UNFINISHED } from '../../members/src/calls/methods.ts'
import { FakeRpc } from '../../members/test/support/fake-rpc.ts'
import { memberOf, pinOf, toResponse, withReports } from '../../members/test/support/samples.ts'
import { startConsensus } from '../../members/test/support/solo-consensus.ts'
import { VirtualClock } from '../../replica/test/support/virtual-clock.ts'
import { Allocator } from '../src/allocator/allocator.ts'

const member = memberOf('a')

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
  it('warns and goes on after a failure, and stops asking the members when it does not lead any more', async () => {
    const clock = new VirtualClock()
    const consensus = await startConsensus()
    consensus.members.push(member)
    consensus.state = () => Promise.reject(new OverloadedError('too many views'))
    const rpc = new FakeRpc()
    rpc.respond(member.peerId, INFO, () => toResponse({}))
    const warnings: string[] = []
    const logger = { ...silentLogger, warn: (text: string) => void warnings.push(text) }
    const allocator = new Allocator(withReports({ consensus, rpc, clock, logger }), { repinAfterMs: 60_000 })
    const leadership = new AbortController()
    const leading = allocator.leaderTask({ term: 1, signal: leadership.signal })
    for (let second = 0; second < 3; second++) {
      await turn()
      clock.advance(1000)
    }
    leadership.abort()
    await leading
    expect(warnings).toEqual(Array(2).fill('Cannot reallocate pins; trying again'))
    expect(clock.timerCount).toBe(0)
  })

  it('never chooses a peer that was just removed', async ({ onTestFinished }) => {
    const clock = new VirtualClock()
    const consensus = await startConsensus()
    let members = [member, memberOf('b')]
    consensus.peers = () => ({ index: 10 - members.length, membership: { ...NO_MEMBERS, members } })
    const rpc = new FakeRpc()
    for (const { peerId } of members) rpc.respond(peerId, INFO, () => toResponse({}))
    const allocator = new Allocator(withReports({ consensus, rpc, clock, logger: silentLogger }), {
      repinAfterMs: 60_000,
    })
    lead(allocator, onTestFinished)
    await turn()
    const request = { cid: pinOf('one').cid, min: 1, max: 2, userAllocations: [], present: [] }
    expect(allocator.allocate(request)).toHaveLength(2)
    members = [member]
    expect(allocator.allocate(request)).toEqual([member.peerId])
  })

  it('gives all pins of a replaced peer to its successor, and to nobody else while the successor is expected', async ({
    onTestFinished,
  }) => {
    const clock = new VirtualClock()
    const [old, next, others] = [memberOf('old').peerId, memberOf('next'), [member, memberOf('b'), memberOf('c')]]
    const replaced = [{ peerId: old, successor: next.peerId }]
    const consensus = await startConsensus({ replaced })
    let at = { index: 1, membership: { ...NO_MEMBERS, members: others, returning: [next], replaced } }
    consensus.peers = () => at
    const rpc = new FakeRpc()
    for (const { peerId } of [...others, next]) rpc.respond(peerId, INFO, () => toResponse({}))
    const options = { replicationFactorMin: 1, replicationFactorMax: 1, allocations: [old] }
    for (let n = 0; n < 8; n++) {
      await consensus.put(pinOf(`pin ${n}`, { ...options, userAllocations: n < 4 ? [old] : [] }))
    }
    const allocator = new Allocator(withReports({ consensus, rpc, clock, logger: silentLogger }), {
      repinAfterMs: 60_000,
    })
    lead(allocator, onTestFinished)
    const namedSoon = async (): Promise<readonly PeerId[]> => {
      for (let second = 0; second < 5; second++) {
        await turn()
        clock.advance(1000)
        await turn()
      }
      return (await consensus.allPins()).flatMap((pin) => allocationsOf(pin).concat(pin.userAllocations))
    }

    expect(await namedSoon()).toEqual(Array.from({ length: 12 }, () => old))
    at = { index: 2, membership: { ...at.membership, members: [...others, next], returning: [] } }
    expect(await namedSoon()).toEqual(Array.from({ length: 12 }, () => next.peerId))
  })

  it('soon tries again to move a pin when the cluster was too busy', async ({ onTestFinished }) => {
    const clock = new VirtualClock()
    const consensus = await startConsensus()
    vi.spyOn(consensus, 'logUpdates').mockRejectedValueOnce(new OverloadedError('too many writes'))
    consensus.members.push(member)
    const rpc = new FakeRpc()
    rpc.respond(member.peerId, INFO, () => toResponse({}))
    const removed = 'peer-removed' as PeerId
    await consensus.put(pinOf('one', { replicationFactorMin: 1, replicationFactorMax: 1, allocations: [removed] }))
    const allocator = new Allocator(withReports({ consensus, rpc, clock, logger: silentLogger }), {
      repinAfterMs: 60_000,
    })
    lead(allocator, onTestFinished)
    for (let second = 0; second < 5; second++) {
      await turn()
      clock.advance(1000)
      await turn()
    }
    expect((await consensus.allPins()).map((each) => allocationsOf(each))).toEqual([[member.peerId]])
    expect((await allocator.leave(removed)).problem).toBe('')
  })

  it('keeps the allocations that a user chooses while it moves the pin', async ({ onTestFinished }) => {
    const [clock, consensus, rpc] = [new VirtualClock(), await startConsensus(), new FakeRpc()]
    consensus.members.push(member, memberOf('b'))
    for (const { peerId } of consensus.members) rpc.respond(peerId, INFO, () => toResponse({}))
    const pin = pinOf('one', { replicationFactorMin: 1, replicationFactorMax: 1, allocations: ['removed' as PeerId] })
    await consensus.put(pin)
    const logUpdates = consensus.logUpdates.bind(consensus)
    let chosen: readonly PeerId[] = []
    consensus.logUpdates = async (updates, options) => {
      chosen = consensus.members.map(({ peerId }) => peerId).filter((peerId) => peerId !== updates[0]?.allocations?.[0])
      await consensus.put({ ...pin, placement: toPlacement({ allocations: chosen }) })
      return await logUpdates(updates, options)
    }
    lead(
      new Allocator(withReports({ consensus, rpc, clock, logger: silentLogger }), { repinAfterMs: 60_000 }),
      onTestFinished,
    )
    for (let second = 0; second < 5; second++) {
      await turn()
      clock.advance(1000)
      await turn()
    }
    expect((await consensus.allPins()).map((each) => allocationsOf(each))).toEqual([chosen])
  })

  it('moves the pins of a peer that is gone, also when a user has pinned something a moment before', async ({
    onTestFinished,
  }) => {
    const clock = new VirtualClock()
    const consensus = await startConsensus()
    const gone = memberOf('gone')
    consensus.members.push(member, gone)
    const rpc = new FakeRpc()
    rpc.respond(member.peerId, INFO, () => toResponse({}))
    const pin = pinOf('one', { replicationFactorMin: 1, replicationFactorMax: 1, allocations: [gone.peerId] })
    await consensus.put(pin)
    const allocator = new Allocator(withReports({ consensus, rpc, clock, logger: silentLogger }), {
      repinAfterMs: 3_950,
    })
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
    expect((await consensus.allPins()).map((each) => allocationsOf(each))).toEqual([[member.peerId]])
  })

  it('reads the pins of a lost peer again only when a member could take them', async ({ onTestFinished }) => {
    const [clock, consensus, rpc] = [new VirtualClock(), await startConsensus(), new FakeRpc()]
    const [gone, added] = [memberOf('gone'), memberOf('added')]
    consensus.members.push(member, gone)
    for (const { peerId } of [member, added]) rpc.respond(peerId, INFO, () => toResponse())
    const allocations = [member.peerId, gone.peerId]
    await consensus.put(pinOf('x', { replicationFactorMin: 2, replicationFactorMax: 2, allocations }))
    // Each failed attempt has one warning.
    const warn = vi.fn<() => void>()
    const components = withReports({ consensus, rpc, clock, logger: { ...silentLogger, warn } })
    const allocator = new Allocator(components, { repinAfterMs: 5_000 })
    lead(allocator, onTestFinished)
    const pass = async (seconds: number): Promise<void> => {
      for (let second = 0; second < seconds; second++) {
        await turn()
        clock.advance(1000)
        await turn()
      }
    }

    await pass(300)
    expect(warn).toHaveBeenCalledTimes(1)
    expect(allocator.unplacedCopies).toBe(1)

    consensus.members.push(added)
    await pass(5)
    expect(allocationsOf((await consensus.allPins())[0])).toContain(added.peerId)
  })

  it('moves the pins of a leaving peer when there are enough others, also soon after a refusal', async ({
    onTestFinished,
  }) => {
    const clock = new VirtualClock()
    const consensus = await startConsensus()
    const [leaving, added] = [memberOf('leaving'), memberOf('added')]
    consensus.members.push(member, leaving)
    const allocations = [member.peerId, leaving.peerId]
    await consensus.put(pinOf('x', { replicationFactorMin: 2, replicationFactorMax: 2, allocations }))
    const rpc = new FakeRpc()
    for (const { peerId } of [member, leaving, added]) rpc.respond(peerId, INFO, () => toResponse())
    const allocator = new Allocator(withReports({ consensus, rpc, clock, logger: silentLogger }), {
      repinAfterMs: 60_000,
    })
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
})

describe('Allocator: a peer that cannot complete a pin', () => {
  const [source, first, second] = [memberOf('source'), memberOf('first'), memberOf('second')]
  const complete = { status: 'pinned', error: '' } as const
  const failed = { status: 'pin_error', error: 'no data has come' } as const

  /** @param infoOf - the status of the pin on a peer to which it is allocated. */
  async function clusterWith(
    pin: Pin,
    infoOf: (peerId: PeerId) => Partial<PinInfoResponse>,
    onTestFinished: TestContext['onTestFinished'],
    reportOf?: (peerId: PeerId) => Partial<PeerResponse>,
  ): Promise<{ allocator: Allocator; history: string[]; pass: (seconds: number) => Promise<void> }> {
    const clock = new VirtualClock()
    const consensus = await startConsensus()
    const rpc = new FakeRpc()
    consensus.members.push(source, first, second)
    await consensus.put(pin)
    const history: string[] = []
    let allocations = allocationsOf(pin)
    consensus.events.on('record:apply', ({ changes: [change] }) => {
      if (change === undefined) return

      allocations = allocationsOf(change.record?.pin)
      history.push(allocations.join())
    })
    const empty = {
      status: 'remote',
      timestampMs: 0,
      error: '',
      attemptCount: 0,
      ipfsPeerId: '',
      ipfsAddresses: [],
    } as const
    for (const { peerId } of consensus.members) {
      rpc.respond(peerId, INFO, () =>
        toResponse({
          pins: { byStatus: { pin_error: 1 }, arrivingBytes: 0 },
          ...reportOf?.(peerId),
        }),
      )
      rpc.respond(peerId, UNFINISHED, () => (infoOf(peerId).status === 'pinned' ? [] : [pin.cid]))
      rpc.respond(peerId, STATUS, () => [{ ...empty, ...(allocations.includes(peerId) && infoOf(peerId)) }])
    }
    const allocator = new Allocator(withReports({ consensus, rpc, clock, logger: silentLogger }), {
      repinAfterMs: 60_000,
    })
    lead(allocator, onTestFinished)
    const pass = async (seconds: number): Promise<void> => {
      for (let count = 0; count < seconds; count++) {
        await turn()
        clock.advance(1000)
        await turn()
      }
    }
    return { allocator, history, pass }
  }

  const on = (...members: readonly { peerId: PeerId }[]): Pin => {
    const allocations = members.map(({ peerId }) => peerId).sort()
    const { length } = members
    return pinOf('film', {
      replicationFactorMin: length,
      replicationFactorMax: length,
      allocations,
      userAllocations: allocations,
    })
  }

  it('is replaced after `repinAfter`, and the pin does not return to it', async ({ onTestFinished }) => {
    const infoOf = (peerId: PeerId): Partial<PinInfoResponse> => (peerId === source.peerId ? complete : failed)
    const { allocator, history, pass } = await clusterWith(on(source, first), infoOf, onTestFinished)
    await pass(50)
    expect(history).toEqual([])
    expect(await allocator.rebalance(true, new AbortController().signal)).toMatchObject({ pins: 1, copies: 1 })
    await pass(600)
    expect(history).toEqual([allocationsOf(on(source, second)).join()])
  })

  it('stays while data arrives', async ({ onTestFinished }) => {
    let bytes = 0
    const infoOf = (peerId: PeerId): Partial<PinInfoResponse> => {
      if (peerId === source.peerId) return complete
      bytes += 1
      return { ...failed, progress: { blocks: 1, bytes } }
    }
    const { history, pass } = await clusterWith(on(source, first), infoOf, onTestFinished)
    await pass(200)
    expect(history).toEqual([])
  })

  it('stays if nobody has the content', async ({ onTestFinished }) => {
    const { history, pass } = await clusterWith(on(source, first), () => failed, onTestFinished)
    await pass(200)
    expect(history).toEqual([])
  })

  const withRoom = (freeBytes: number) => ({ storage: { usedBytes: 1e6, freeBytes, limit: 'a limit' } })
  it.for([
    ['has more room', withRoom(50_000), withRoom(200_000)],
    ['can write again', { ...withRoom(50_000), writeError: 'read-only' }, withRoom(50_000)],
  ] as const)('gets the pin again when it %s', async ([, before, after], { onTestFinished }) => {
    let report: Partial<PeerResponse> = before
    const { history, pass } = await clusterWith(
      { ...on(first), bytes: 100_000 },
      (peerId) => (peerId === first.peerId && report === after ? complete : { ...failed, errorCode: 'ERR_NO_SPACE' }),
      onTestFinished,
      (peerId) => (peerId === first.peerId ? report : withRoom(50_000)),
    )
    await pass(100)
    expect(history).toHaveLength(2)

    report = after
    await pass(60)

    expect(history.slice(2)).toEqual([first.peerId])
  })

  it('is replaced at once if the pin does not fit, and each peer tries once an hour', async ({ onTestFinished }) => {
    const { history, pass } = await clusterWith(
      on(first),
      () => ({ ...failed, errorCode: 'ERR_NO_SPACE' }),
      onTestFinished,
    )
    await pass(5)
    expect(history).toHaveLength(1)
    await pass(3500)
    expect(history.toSorted()).toEqual([second.peerId, source.peerId])
    await pass(200)
    expect(history[2]).toBe(first.peerId)
  })
})
