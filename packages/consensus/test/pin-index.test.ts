/** Allocated peers of pins, and finding pins by allocated peer, name, due time and request, in clusters that run. */
import {
  DEFAULT_PIN_OPTIONS,
  type IndexedRequest,
  NotFoundError,
  type PeerId,
  type Pin,
  PIN_MANY_LIMITS,
  type PinRequest,
  type PinsetView,
  type PinsOptions,
  type RequestSelection,
} from '@pinset/interface'
import { allocationsOf } from '@pinset/model'
import { describe, expect, it } from 'vitest'

import { cidOf, ConsensusCluster, type ConsensusPeer, requestOf } from './support/consensus-cluster.ts'

const IN_2100 = Date.UTC(2100)

async function pinsOf(view: PinsetView, options: PinsOptions): Promise<readonly Pin[]> {
  const pins: Pin[] = []
  for await (const { pin } of view.pins(options)) pins.push(pin)
  return pins
}

async function requestsOf(peer: ConsensusPeer, options: RequestSelection): Promise<readonly IndexedRequest[]> {
  await using view = await peer.consensus.state()
  const requests: IndexedRequest[] = []
  for await (const request of view.requests(options)) requests.push(request)
  return requests
}

describe.concurrent('the holders of pins', () => {
  it('are chosen by the leader, by the default factors that any peer has set', async ({ onTestFinished }) => {
    const cluster = await ConsensusCluster.start(3)
    onTestFinished(() => cluster.stop())
    const [first, second, third] = cluster.peers.map(({ peerId }) => peerId).toSorted() as [PeerId, PeerId, PeerId]
    const { consensus } = await cluster.follower()
    const factors = (min: number, max = min): object => ({ replicationFactorMin: min, replicationFactorMax: max })
    const allocate = async (...args: Parameters<typeof consensus.logPin>): Promise<unknown> => {
      const { outcome } = await consensus.logPin(...args)
      return outcome.kind === 'pinned' ? allocationsOf(outcome.pin) : outcome
    }
    const request = await requestOf('x', factors(0))
    expect(await allocate(request)).toEqual([])
    await consensus.logDefaults({ replication: { min: 1, max: 2 } })
    expect(consensus.status().replication).toEqual({ min: 1, max: 2 })
    expect(await allocate(request)).toEqual([first, second])
    expect(await allocate(await requestOf('x', factors(-1)))).toEqual([])
    const old = await requestOf('old', factors(1))
    expect(await allocate(old)).toEqual([first])
    const next = { ...old, cid: await cidOf('next'), pinUpdate: old.cid }
    expect(await allocate(next)).toEqual([first])
    await expect(consensus.logPin({ ...next, pinUpdate: await cidOf('unknown') })).rejects.toThrow(NotFoundError)

    const cids = await Promise.all(Array.from({ length: PIN_MANY_LIMITS.maxPins }, (_, at) => cidOf(`many ${at}`)))
    const many = (count: number): PinRequest[] =>
      cids.map((cid) => ({ ...DEFAULT_PIN_OPTIONS, ...factors(count), cid }))
    await consensus.logPins(many(3))
    await consensus.logPins(many(2).slice(1))
    const { records } = await consensus.find(cids)
    expect(allocationsOf(records[0]?.pin)).toEqual([first, second, third])
    expect(records.slice(1).every((record) => allocationsOf(record?.pin).join() === [first, second].join())).toBe(true)

    await using view = await consensus.state()
    expect([first, second, third].map((peer) => view.assignedTo(peer))).toEqual([
      { allocated: 502, allocatedBytes: 0, everywhere: 1, bytes: 0, unknownSizes: 503 },
      { allocated: 500, allocatedBytes: 0, everywhere: 1, bytes: 0, unknownSizes: 501 },
      { allocated: 1, allocatedBytes: 0, everywhere: 1, bytes: 0, unknownSizes: 2 },
    ])
    const byThird = await pinsOf(view, { select: { by: 'allocation', peerId: third } })
    expect(byThird.map(({ cid }) => cid.toString())).toEqual([cids[0]?.toString()])
  })
})

describe.concurrent('the indexes of the pinset', () => {
  it('find pins by name, due time and request, on a peer that got the log, a snapshot, or starts again', async ({
    onTestFinished,
  }) => {
    const limits = { compactAfterEntries: 30, trailingEntries: 5 }
    const cluster = await ConsensusCluster.start(1, { limits })
    onTestFinished(() => cluster.stop())
    const founder = await cluster.leader()
    for (let at = 0; at < 100; at += 1) {
      const name = at % 20 === 0 ? 'same' : 'sam'
      await founder.consensus.logPin(await requestOf(`${at}`, { name, expireAtMs: at < 5 ? IN_2100 + 10 - at : null }))
    }
    await founder.consensus.logUnpin(await cidOf('3'))
    await founder.consensus.logUnpin(await cidOf('20'))
    const cid = await cidOf('wanted')
    const asked = (at: number): IndexedRequest => ({
      cid,
      owner: at === 3 ? 'alice' : 'al',
      name: `request ${at}`,
      createdMs: at,
    })
    for (const at of [1, 2, 3, 4]) await founder.consensus.logPin({ ...DEFAULT_PIN_OPTIONS, ...asked(at) })
    await founder.stop()
    await founder.start()

    const found = async (peer: ConsensusPeer, options: PinsOptions): Promise<readonly (number | null)[]> => {
      await using view = await peer.consensus.state({ consistency: 'linearizable' })
      return (await pinsOf(view, options)).map(({ expireAtMs }) => expireAtMs && expireAtMs - IN_2100)
    }
    const check = async (peer: ConsensusPeer): Promise<void> => {
      await peer.consensus.ready()
      const named = await found(peer, { select: { by: 'name', name: 'same' } })
      expect(named.map(String).toSorted()).toEqual(['10', 'null', 'null', 'null'])
      expect(await found(peer, { select: { by: 'text', text: 'SAME' } })).toEqual(named)
      expect(await found(peer, { select: { by: 'due', beforeMs: IN_2100 + 10 } })).toEqual([6, 8, 9])
      expect(await found(peer, { select: { by: 'due', beforeMs: IN_2100 + 10 }, limit: 2 })).toEqual([6, 8])
      expect(await found(peer, { select: { by: 'name', name: 'sa' } })).toEqual([])
      expect(await requestsOf(peer, { by: 'owner', owner: 'al' })).toEqual([4, 2, 1].map(asked))
      expect(await requestsOf(peer, { by: 'owner', owner: 'alice' })).toEqual([asked(3)])
      expect(await requestsOf(peer, { by: 'owner', owner: 'al', beforeMs: 4, afterMs: 1 })).toEqual([asked(2)])
      expect(await requestsOf(peer, { by: 'name', name: 'request 3' })).toEqual([asked(3)])
      expect(await found(peer, { select: { by: 'owner', owner: 'al' } })).toEqual([null])
    }
    await check(founder)
    const newcomer = await cluster.add({ limits, join: { addresses: [founder.address] } })
    const installed = Promise.withResolvers<void>()
    await newcomer.start()
    newcomer.consensus.events.on('snapshot:install', () => installed.resolve())
    await installed.promise
    await check(newcomer)
    await newcomer.crash()
    await newcomer.start()
    await check(newcomer)
  })
})
