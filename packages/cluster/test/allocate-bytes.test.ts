import { type PeerId, silentLogger } from '@pinset/interface'
import { setImmediate as turn } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'

import { VirtualClock } from '../../replica/test/support/virtual-clock.ts'
import { Allocator } from '../src/allocator/allocator.ts'
import { INFO } from '../src/rpc/methods.ts'
import { FakeRpc } from './fakes/fake-rpc.ts'
import { cidOf, memberOf, pinOf, toResponse, withReports } from './fakes/samples.ts'
import { startConsensus } from './solo-consensus.ts'

const GB = 1e9
const idOf = (name: string): PeerId => memberOf(name).peerId
const nameOf = (peerId: PeerId): string => peerId.replace('peer-', '')
const { signal } = new AbortController()

/** All sizes are in GB. */
interface Disk {
  free: number
  used?: number
  queued?: number
}

async function leaderOf(disks: Readonly<Record<string, Disk>>) {
  const [clock, consensus, rpc] = [new VirtualClock(), await startConsensus(), new FakeRpc()]
  for (const [name, disk] of Object.entries(disks)) {
    consensus.members.push(memberOf(name))
    rpc.respond(idOf(name), INFO, () => {
      const { free, used = 0, queued = 0 } = disk
      return toResponse({ storage: { usedBytes: used * GB, freeBytes: free * GB }, queuedBytes: queued * GB })
    })
  }
  const allocator = new Allocator(withReports({ consensus, rpc, clock, logger: silentLogger }), {
    repinAfterMs: 60_000,
  })
  const leadership = new AbortController()
  const leading = allocator.leaderTask({ term: 1, signal: leadership.signal }).catch(() => {})
  onTestFinished(async () => {
    leadership.abort()
    await leading
  })
  await turn()
  let count = 0
  return {
    allocator,
    consensus,
    /** The names of the peers for a new pin. */
    place(size: number, { min = 1, max = 1, related = [] as string[] } = {}): string {
      const request = { cid: cidOf(`${count++}`), min, max, userAllocations: [], present: [] }
      return allocator
        .allocate({ ...request, bytes: size * GB, related: related.map(idOf) })
        .map(nameOf)
        .join()
    },
    async pass(seconds: number): Promise<void> {
      for (let second = 0; second < seconds; second++) {
        clock.advance(1000)
        await turn()
      }
    },
  }
}

function tally(names: readonly string[]): Record<string, number> {
  return Object.fromEntries([...Map.groupBy(names, String)].map(([name, { length }]) => [name, length]))
}

describe('Allocator: pins of known size', () => {
  it('leaves out a peer without room, even if the pin then has fewer copies than its maximum', async () => {
    const leader = await leaderOf({ a: { free: 900 }, b: { free: 900 }, small: { free: 9, used: 500 } })
    for (let n = 0; n < 20; n++) expect(leader.place(10, { min: 2, max: 3 })).toBe('a,b')
    expect(leader.place(1, { min: 2, max: 3 })).toBe('a,b,small')
  })

  it('reaches the minimum with a peer that may have the blocks, and refuses a pin that is larger than the disks', async () => {
    const leader = await leaderOf({ a: { free: 900 }, b: { free: 100, used: 600 }, tiny: { free: 50 } })
    expect(leader.place(600, { min: 2, max: 3 })).toBe('a,b')
    expect(() => leader.place(800, { min: 2, max: 2 })).toThrow('b: it can store only 700 GB, and the pin has 800 GB')
  })

  it('spreads a burst by size, before any peer has reported it', async () => {
    const leader = await leaderOf({ a: { free: 105 }, b: { free: 105 }, c: { free: 45 } })
    expect(tally(Array.from({ length: 24 }, () => leader.place(10)))).toEqual({ a: 10, b: 10, c: 4 })
  })

  it('counts the bytes that a peer still fetches for an earlier leader', async () => {
    const leader = await leaderOf({ a: { free: 900, queued: 850 }, b: { free: 200 } })
    expect(leader.place(100)).toBe('b')
  })

  it('gives the space back when the reports show that it was not needed', async () => {
    const leader = await leaderOf({ a: { free: 100 }, b: { free: 80 } })
    expect([leader.place(60), leader.place(10)]).toEqual(['a', 'b'])
    await leader.pass(10)
    expect(leader.place(60)).toBe('a')
  })

  it('keeps a new version on the peers of the old one, unless they are full', async () => {
    const leader = await leaderOf({ old: { free: 100, used: 600 }, full: { free: 1, used: 900 }, empty: { free: 900 } })
    expect(leader.place(601, { min: 2, max: 2, related: ['old', 'full'] })).toBe('empty,old')
    expect(leader.place(10, { related: ['old'] })).toBe('old')
  })

  it('plans a rebalance with the real sizes, and carries out this plan', async () => {
    const leader = await leaderOf({ a: { free: 20, used: 100 }, added: { free: 120 }, tiny: { free: 5 } })
    const onA = { replicationFactorMin: 1, replicationFactorMax: 1, allocations: [idOf('a')] }
    for (let n = 0; n < 10; n++) await leader.consensus.put(pinOf(`${n}`, { ...onA, bytes: 10 * GB }))
    const plan = await leader.allocator.rebalance(true, signal)
    expect(plan).toMatchObject({ pins: 5, copies: 5, bytes: 50 * GB, unknownSizes: 0 })
    const moving = leader.allocator.rebalance(false, signal)
    await leader.pass(3)
    expect(await moving).toEqual(plan)
    const holders = (await leader.consensus.allPins()).flatMap(({ allocations }) => allocations.map(nameOf))
    expect(tally(holders)).toEqual({ a: 5, added: 5 })
  })

  it('says in a plan how many sizes are unknown', async () => {
    const leader = await leaderOf({ full: { free: 0, used: 100 }, added: { free: 100 } })
    const onFull = { replicationFactorMin: 1, replicationFactorMax: 1, allocations: [idOf('full')] }
    await leader.consensus.put(pinOf('known', { ...onFull, bytes: 7 }))
    await leader.consensus.put(pinOf('unknown', onFull))
    expect(await leader.allocator.rebalance(true, signal)).toMatchObject({ copies: 2, bytes: 7, unknownSizes: 1 })
  })
})
