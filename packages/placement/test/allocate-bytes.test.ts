import { type PeerId, type RebalancePlan, silentLogger } from '@pinset/interface'
import { allocationsOf } from '@pinset/model'
import { setImmediate as turn } from 'node:timers/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { INFO, OVERLAP, STATUS, UNFINISHED } from '../../members/src/calls/methods.ts'
import { FakeRpc } from '../../members/test/support/fake-rpc.ts'
import { cidOf, memberOf, pinOf, toResponse, withReports } from '../../members/test/support/samples.ts'
import { startConsensus } from '../../members/test/support/solo-consensus.ts'
import { VirtualClock } from '../../replica/test/support/virtual-clock.ts'
import type { Unit } from '../src/allocator/allocate.ts'
import { Allocator } from '../src/allocator/allocator.ts'
import { CUT } from '../src/allocator/calls.ts'
import { plan as planCopies } from '../src/allocator/plan.ts'
import { findRemovalRefusal } from '../src/allocator/removal-trial.ts'
import { VersionGroups } from '../src/allocator/version-groups.ts'

const GB = 1e9
const idOf = (name: string): PeerId => memberOf(name).peerId
const nameOf = (peerId: PeerId): string => peerId.replace('peer-', '')
const { signal } = new AbortController()

/** All sizes are in GB. */
interface Disk {
  free: number
  used?: number
  queued?: number
  reclaimable?: number
  writeError?: string
  isKubo?: boolean
  tags?: Record<string, string>
}

async function leaderOf(disks: Readonly<Record<string, Disk>>) {
  const [clock, consensus, rpc] = [new VirtualClock(), await startConsensus(), new FakeRpc()]
  /** The sizes of the blocks of each pin, by their labels. */
  const blocks = new Map<string, Record<string, number>>()
  for (const [name, disk] of Object.entries(disks)) {
    consensus.members.push(memberOf(name))
    rpc.respond(idOf(name), INFO, () => {
      const { free, used = 0, queued = 0, reclaimable = 0, tags = {}, writeError } = disk
      const storage = { usedBytes: used * GB, freeBytes: free * GB, reclaimableBytes: reclaimable * GB }
      return toResponse({
        storage,
        queuedBytes: queued * GB,
        isMeasured: true,
        tags,
        ...(writeError && { writeError }),
        ...(disk.isKubo && { ipfs: { id: name, addresses: [], servesEverybody: true } }),
        revision: consensus.position().revision,
      })
    })
    rpc.respond(idOf(name), OVERLAP, (cids) => {
      const pins = cids.map((cid) => blocks.get(cid.toString()) ?? {})
      return Array.from(new Map(pins.flatMap((pin) => Object.entries(pin))), ([label, bytes]) => ({
        bytes,
        roots: pins.flatMap((pin, at) => (label in pin ? at : [])),
      }))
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
  const admit = (unit: Partial<Unit> = {}, uploadId?: string) =>
    allocator.uploads.admit(
      { kind: 'whole', unit: { cid: cidOf('x'), min: 1, max: 1, userAllocations: [], present: [], ...unit } },
      { uploadId, signal },
    )
  return {
    admit,
    allocator,
    clock,
    consensus,
    rpc,
    /** The names of the peers for a new pin. */
    place(size: number, { min = 1, max = 1, related = [] as string[] } = {}): string {
      const request = { cid: cidOf(`${count++}`), min, max, userAllocations: [], present: [] }
      return allocator
        .allocate({ ...request, bytes: size * GB, related: related.map(idOf) })
        .map(nameOf)
        .join()
    },
    /** Writes versions of a name. With `areAlike`, they share all their blocks. */
    async put(
      pins: number,
      size: number,
      on: string,
      { name = '', areAlike = true, factors = {}, newBlocks = 0 } = {},
    ): Promise<void> {
      for (let n = 0; n < pins; n++) {
        const pin = pinOf(`${count++}`, { ...factors, name, bytes: size * GB, allocations: on.split(',').map(idOf) })
        const sharedBytes = areAlike ? (size * GB) / (1 + newBlocks) : 0
        blocks.set(pin.cid.toString(), { [`shared ${sharedBytes}`]: sharedBytes, [count]: size * GB - sharedBytes })
        await consensus.put(pin)
      }
    },
    /** The number of pins, by their peers. */
    async placements(name?: string): Promise<Record<string, number>> {
      const pins = (await consensus.allPins()).filter((pin) => name === undefined || pin.name === name)
      return tally(pins.map((each) => allocationsOf(each).map(nameOf).join()))
    },
    async rebalance(): Promise<RebalancePlan> {
      const moving = allocator.rebalance(false, signal)
      await this.pass(3)
      return await moving
    },
    /** Resolves with the reason for a refusal. */
    async tryRemoval(name: string): Promise<string | undefined> {
      const { candidates } = await admit()
      const leaving = candidates.map((each) =>
        each.name === name ? { ...each, problem: 'leaves', isLost: true } : each,
      )
      const groups = new VersionGroups({ consensus, rpc, clock, logger: silentLogger })
      const findGroups = groups.createSearch({ listMembers: () => Object.keys(disks).map(idOf), signal })
      return await findRemovalRefusal({ consensus, clock, findGroups }, idOf(name), leaving, signal)
    },
    async freeOf(name: string): Promise<number> {
      const { candidates } = await admit()
      return (candidates.find((each) => each.name === name)?.freeBytes ?? NaN) / GB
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

  it('refuses a new pin that fits on too few peers, unless they may have its blocks', async () => {
    const leader = await leaderOf({ a: { free: 900 }, b: { free: 100, used: 600 }, tiny: { free: 50 } })
    expect(() => leader.place(600, { min: 2, max: 3 })).toThrow('b: it has room for 93.0 GB, and the pin has 600 GB')
    expect(leader.place(600, { min: 2, max: 3, related: ['b'] })).toBe('a,b')
    expect(() => leader.place(800, { min: 2, max: 2 })).toThrow('b: it can store only 700 GB, and the pin has 800 GB')
  })

  it('accepts other pins while a peer fetches versions that fit only because they share blocks', async () => {
    const leader = await leaderOf({ a: { free: 400, used: 600, queued: 3 * 600 } })
    expect(leader.place(1)).toBe('a')
    expect(() => leader.place(500)).toThrow('a: it has room for 390 GB')
  })

  it('needs no room on the peer that has received an upload, but does not prefer it', async () => {
    const { admit } = await leaderOf({ kubo: { free: 40, used: 60 }, b: { free: 100 } })
    const upload = { cid: cidOf('x'), userAllocations: [], present: [], bytes: 60 * GB, holder: idOf('kubo') }
    expect((await admit({ ...upload, min: 2, max: 2 })).decision.kind).toBe('placed')
    expect((await admit(upload)).decision).toMatchObject({ peers: [[idOf('b')]] })
  })

  it('reserves nothing for the shards of a refused pin', async () => {
    const leader = await leaderOf({ a: { free: 80, used: 20 }, b: { free: 15 } })
    const root = { cid: cidOf('root'), bytes: 20 * GB }
    const shard = { root, needsRoom: true, min: 2, max: 2, userAllocations: [], present: [idOf('a')], bytes: 10 * GB }
    const shards = ['first', 'second'].map((text) => ({ ...shard, cid: cidOf(text) }))
    expect(() => leader.allocator.allocateAll(shards)).toThrow('b has room for 14.8')
    expect(await leader.freeOf('b')).toBe(15)
  })

  it('reserves room only for an upload, until its sender is silent', async () => {
    const leader = await leaderOf({ a: { free: 100 } })
    await leader.admit({ bytes: 100 * GB })
    expect(await leader.freeOf('a')).toBe(100)

    for (const size of [70, 60]) await leader.admit({ bytes: size * GB }, 'upload')
    await leader.pass(6)
    leader.allocator.uploads.renew('upload', new Map())
    await leader.pass(6)
    expect(await leader.freeOf('a')).toBe(40)

    await leader.pass(3)
    expect(await leader.freeOf('a')).toBe(100)
  })

  it.each([10, 0.25])('fills unequal disks to the same share with pins of %d GB, and ignores garbage', async (size) => {
    const leader = await leaderOf({
      a: { free: 0, used: 400, reclaimable: 400 },
      b: { free: 300 },
      c: { free: 120, used: 80 },
      d: { free: 100 },
    })
    for (let n = 0; n < 210 / size; n++) leader.place(size, { min: 2, max: 2 })
    for (const [name, capacity] of Object.entries({ a: 400, b: 300, c: 200, d: 100 })) {
      expect(Math.abs((await leader.freeOf(name)) / capacity - 0.5)).toBeLessThan(0.02)
    }
  })

  it('counts a pin once while it is reserved, queued and stored', async () => {
    const a: Disk = { free: 100 }
    const leader = await leaderOf({ a })
    leader.place(30)
    await leader.pass(2)
    leader.place(10)
    for (const report of [{ queued: 30 }, { queued: 10, used: 30, free: 70 }, { queued: 0, used: 40, free: 60 }]) {
      Object.assign(a, report)
      await leader.pass(4)
      expect(await leader.freeOf('a')).toBe(60)
    }
  })

  it('finds room for two copies of 400 shards that fill 85 % of the disks', async () => {
    const sizes = Object.entries({ a: 80, b: 120, c: 200, d: 250, e: 290 })
    const leader = await leaderOf(Object.fromEntries(sizes.map(([name, free]) => [name, { free }])))
    const firstCopies = Array.from({ length: 400 }, () => idOf(leader.place(1)))
    for (const [at, peerId] of firstCopies.entries()) {
      leader.allocator.allocate({
        cid: cidOf(`${at}`),
        min: 2,
        max: 2,
        userAllocations: [],
        present: [peerId],
        bytes: GB,
      })
    }
    for (const [name, capacity] of sizes) expect((await leader.freeOf(name)) / capacity).toBeCloseTo(0.15, 1)
  })

  it('fills small disks with shards beside a disk that is much larger', async () => {
    const leader = await leaderOf({ large: { free: 1600, used: 14_400 }, b: { free: 500 }, c: { free: 500 } })
    const shard = { needsRoom: true, min: 2, max: 2, userAllocations: [], present: [], bytes: 10 * GB }

    leader.allocator.allocateAll(Array.from({ length: 85 }, (_, at) => ({ ...shard, cid: cidOf(`${at}`) })))

    expect(await leader.freeOf('large')).toBe(1600 - 850)
  })

  it('spreads a burst by size, before any peer has reported it', async () => {
    const leader = await leaderOf({ a: { free: 105 }, b: { free: 105 }, c: { free: 45 } })
    expect(tally(Array.from({ length: 24 }, () => leader.place(10)))).toEqual({ a: 10, b: 10, c: 4 })
  })

  it('counts an upload once if a report has contained it before its end', async () => {
    const disk = { free: 100, used: 0 }
    const leader = await leaderOf({ a: disk })
    const unit = { cid: cidOf('x'), bytes: 40 * GB, min: 1, max: 1, userAllocations: [], present: [] }
    await leader.allocator.uploads.admit({ kind: 'whole', unit }, { uploadId: 'upload', root: unit.cid, signal })
    Object.assign(disk, { free: 60, used: 40 })
    await leader.pass(5)
    leader.allocator.uploads.release('upload')
    await leader.pass(1)

    const { candidates } = await leader.admit({ bytes: 10 * GB })
    expect(candidates).toMatchObject([{ freeBytes: 60 * GB }])
  })

  it.each(['whole', 'shards'] as const)('gives stored blocks no room that an upload has reserved: %s', async (kind) => {
    const leader = await leaderOf({ a: { free: 90, used: 10, reclaimable: 10 }, b: { free: 50 } })
    await leader.admit({ bytes: 95 * GB }, 'other')
    const { candidates } = await leader.admit()

    const stored = { bytes: 10 * GB, related: [idOf('a')], parts: [{ peerId: idOf('a'), storedBytes: 10 * GB }] }
    const unit = { ...stored, cid: cidOf('x'), min: 1, max: 1, userAllocations: [], present: [], needsRoom: true }
    const demand = kind === 'whole' ? { kind, unit } : { kind, units: [unit], topBytes: 0 }
    expect(planCopies(demand, candidates)).toMatchObject({ peers: [[idOf('b')]] })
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
    const holders = (await leader.consensus.allPins()).flatMap((each) => allocationsOf(each).map(nameOf))
    expect(tally(holders)).toEqual({ a: 5, added: 5 })
  })

  it('says in a plan how many sizes are unknown', async () => {
    const leader = await leaderOf({ full: { free: 0, used: 10 }, added: { free: 100 } })
    const onFull = { replicationFactorMin: 1, replicationFactorMax: 1, allocations: [idOf('full')] }
    await leader.consensus.put(pinOf('known', { ...onFull, bytes: 7 }))
    await leader.consensus.put(pinOf('unknown', onFull))
    expect(await leader.allocator.rebalance(true, signal)).toMatchObject({ copies: 2, bytes: 7, unknownSizes: 1 })
  })
})

describe('the trial of a removal', () => {
  it('is not refused for the sizes of unnamed pins that share blocks', async () => {
    const leader = await leaderOf({ a: { free: 100, used: 105 }, b: { free: 45, used: 105 } })
    await leader.put(5, 100, 'a')

    expect(await leader.tryRemoval('a')).toBeUndefined()
  })

  it('does not mistake several new copies of a pin for shared blocks', async () => {
    const disks = { old: { free: 50, used: 80 }, b: { free: 40, used: 100 }, c: { free: 40, used: 100 } }
    const leader = await leaderOf(disks)
    const factors = { replicationFactorMin: 1, replicationFactorMax: 2 }
    for (const size of [30, 50]) await leader.put(1, size, 'old', { factors })

    expect(await leader.tryRemoval('old')).toMatch(/50.* or more cannot fit/u)
  })

  it('counts shared blocks of versions once, and no queued bytes', async () => {
    const leader = await leaderOf({ old: { free: 50, used: 110 }, b: { free: 15, used: 100, queued: 50 } })
    await leader.put(5, 1, 'old', { name: 'site' })
    await leader.put(2, 10, 'old', { name: 'site' })
    expect(await leader.tryRemoval('old')).toBeUndefined()

    await leader.put(1, 10, 'old', { name: 'other' })
    expect(await leader.tryRemoval('old')).toMatch(/^at least 21.* must move.*b has room for 13\.8/u)
  })

  it('counts each version that shares no blocks', async () => {
    const leader = await leaderOf({ old: { free: 50, used: 30 }, b: { free: 15, used: 100 } })
    await leader.put(3, 10, 'old', { name: 'site', areAlike: false })
    expect(await leader.tryRemoval('old')).toMatch(/^at least 30.* must move/u)
  })

  it('needs no room for a name whose first versions have moved', async () => {
    const leader = await leaderOf({ old: { free: 50, used: 10 }, b: { free: 5, used: 10 } })
    for (const holder of ['old', 'b']) await leader.put(2, 10, holder, { name: 'site' })
    expect(await leader.tryRemoval('old')).toBeUndefined()
  })

  it('needs no more room than the leaving peer uses', async () => {
    const leader = await leaderOf({ old: { free: 50, used: 10 }, b: { free: 15 }, tiny: { free: 1 } })
    await leader.put(5, 10, 'old')
    expect(await leader.tryRemoval('old')).toBeUndefined()
  })

  it('reads only counters if the allocated pins fit on each peer', async () => {
    const leader = await leaderOf({ old: { free: 50, used: 110 }, b: { free: 15, used: 100 } })
    await leader.consensus.put(pinOf('for all peers', { bytes: 100 * GB }))
    await leader.put(1, 10, 'old')
    const reads = vi.spyOn(leader.consensus, 'state')
    expect(await leader.tryRemoval('old')).toBeUndefined()
    expect(reads).toHaveBeenCalledOnce()
  })

  it('pauses between pages of pins', async () => {
    const leader = await leaderOf({ old: { free: 50, used: 300 }, b: { free: 15 } })
    await leader.put(300, 1, 'old')
    let pauses = 0
    const setTimer = leader.clock.setTimer.bind(leader.clock)
    vi.spyOn(leader.clock, 'setTimer').mockImplementation((delayMs, callback) => {
      pauses += 1
      setImmediate(() => leader.clock.advance(1))
      return setTimer(delayMs, callback)
    })
    expect(await leader.tryRemoval('old')).toContain('cannot fit')
    expect(pauses).toBe(1)
  })
})

describe('Allocator: moves', () => {
  it('takes only the surplus from a full disk, and nothing when the reports change afterwards', async () => {
    const disks = { full: { free: 0, used: 100 }, added: { free: 300, used: 0 } }
    const leader = await leaderOf(disks)
    await leader.put(100, 1, 'full')
    await leader.rebalance()
    expect(await leader.placements()).toEqual({ full: 25, added: 75 })
    expect(await leader.rebalance()).toMatchObject({ pins: 0 })

    Object.assign(disks.full, { free: 73, used: 25 })
    Object.assign(disks.added, { free: 230, used: 75 })
    await leader.pass(10)
    expect(await leader.rebalance()).toMatchObject({ pins: 0 })
  })

  it('gives a peer no more than it has room for', async () => {
    const leader = await leaderOf({ a: { free: 100, used: 100 }, shared: { free: 135, used: 865 } })
    await leader.put(10, 10, 'a')
    await leader.rebalance()
    expect(await leader.placements()).toEqual({ a: 7, shared: 3 })
  })

  it('adds no copy that would leave no room for the headers of its blocks', async () => {
    const leader = await leaderOf({ a: { free: 100, used: 100 }, b: { free: 100 } })
    await leader.put(1, 100, 'a', { factors: { replicationFactorMin: 1, replicationFactorMax: 2 } })
    expect(await leader.rebalance()).toMatchObject({ pins: 0 })
  })

  it.each(['site', 'rack'])('separates copies with the same %s, also at the cost of the balance', async (tag) => {
    const here = { free: 900, tags: { [tag]: 'here' } }
    const leader = await leaderOf({ a: here, b: here, c: { free: 100, tags: { [tag]: 'there' } } })
    await leader.put(6, 10, 'a,b')
    await leader.rebalance()
    expect(await leader.placements()).toEqual({ 'a,c': 3, 'b,c': 3 })
    expect(await leader.rebalance()).toMatchObject({ pins: 0 })
  })

  it('brings versions together again, and counts them once', async () => {
    const leader = await leaderOf({ a: { free: 30, used: 10 }, b: { free: 20, used: 20 } })
    await leader.put(8, 10, 'a', { name: 'site' })
    await leader.put(2, 10, 'b', { name: 'site' })
    await leader.put(1, 10, 'b')
    expect(await leader.rebalance()).toMatchObject({ pins: 2 })
    expect(await leader.placements('site')).toEqual({ a: 10 })
  })

  it('spreads pins of one name that share no blocks', async () => {
    const leader = await leaderOf({ a: { free: 100 }, b: { free: 200 } })
    await leader.put(24, 10, 'removed', { name: 'label', areAlike: false })
    await leader.pass(3)
    expect(await leader.placements()).toEqual({ a: 8, b: 16 })
  })

  it('takes no copy from a full peer that lacks one version', async () => {
    const leader = await leaderOf({ a: { free: 90, used: 10 }, b: { free: 0, used: 10 } })
    const site = { name: 'site', factors: { replicationFactorMin: 1, replicationFactorMax: 2 } }
    await leader.put(4, 10, 'a,b', site)
    await leader.put(1, 10, 'a', site)
    expect(await leader.rebalance()).toMatchObject({ pins: 0 })
  })

  it('spreads the versions in a repair if no peer has room for all', async () => {
    const leader = await leaderOf({ a: { free: 12 }, b: { free: 12 }, c: { free: 12 } })
    await leader.put(3, 10, 'removed', { name: 'site', newBlocks: 1 })
    await leader.pass(3)
    expect(await leader.placements()).toEqual({ a: 1, b: 1, c: 1 })
  })

  it('moves only as many failed shards as the other peers have room for', async () => {
    const leader = await leaderOf({ full: { free: 0, used: 50 }, b: { free: 15, used: 50 } })
    const { consensus, rpc } = leader
    const shards = ['top', 'one', 'two'].map((text) => ({ cid: cidOf(text), bytes: 10 * GB, holders: [] }))
    const cids = shards.slice(1).map(({ cid }) => cid)
    await consensus.put(pinOf('root', { replicationFactorMin: 1, replicationFactorMax: 1 }), { shards })
    await consensus.logUpdates(cids.map((cid) => ({ cid, allocations: [idOf('full')] })))

    const failure = { status: 'pin_error', error: 'no room', errorCode: 'ERR_NO_SPACE', attemptCount: 1 } as const
    rpc.respond(idOf('full'), INFO, () => toResponse({ pins: { byStatus: { pin_error: 2 }, arrivingBytes: 0 } }))
    rpc.respond(idOf('full'), UNFINISHED, () => cids)
    rpc.respond(idOf('full'), STATUS, ({ cids: asked }) =>
      asked.map(() => ({ ...failure, timestampMs: 0, ipfsPeerId: '', ipfsAddresses: [] })),
    )
    await leader.pass(30)

    expect(await leader.placements()).toMatchObject({ full: 1, b: 1 })
  })

  it('repairs while a member does not compare the versions', async () => {
    const leader = await leaderOf({ a: { free: 100 } })
    leader.rpc.respond(idOf('a'), OVERLAP, () => new Promise<never>(() => {}))
    await leader.put(3, 10, 'removed', { name: 'site' })
    await leader.pass(34)
    expect(await leader.placements()).toEqual({ a: 3 })
  })

  it('keeps versions that nobody can compare together, and says so in a rebalance', async () => {
    const leader = await leaderOf({ a: { free: 100 }, b: { free: 100 }, c: { free: 100 } })
    for (const name of ['a', 'b', 'c']) {
      leader.rpc.respond(idOf(name), OVERLAP, () => Promise.reject(new Error('too large')))
    }
    await leader.put(4, 10, 'a,removed', { name: 'site' })
    await leader.pass(3)

    await expect(leader.allocator.rebalance(false, signal)).rejects.toThrow('4 pins did not move')
    expect(Object.values(await leader.placements())).toEqual([4])
  })

  it('waits for a slow cut, and takes a peer without room only after the cut has failed', async () => {
    const leader = await leaderOf({ a: { free: 90, used: 10 }, b: { free: 8, used: 50 }, c: { free: 8, used: 60 } })
    leader.rpc.respond(idOf('a'), CUT, () => true)
    await leader.put(1, 10, 'a,removed')
    await leader.pass(130)
    expect(await leader.placements()).toEqual({ 'a,removed': 1 })

    leader.rpc.respond(idOf('a'), CUT, () => false)
    await leader.pass(65)
    expect(await leader.placements()).not.toHaveProperty('a,removed')
  })

  it('leaves the room of an upload alone in a rebalance', async () => {
    const leader = await leaderOf({ a: { free: 10, used: 90 }, added: { free: 100 } })
    await leader.put(9, 10, 'a')
    await leader.admit({ bytes: 90 * GB }, 'upload')

    expect(await leader.rebalance()).toMatchObject({ pins: 0 })
  })

  it('compares no versions that no peer can take', async () => {
    const leader = await leaderOf({ a: { free: 100 } })
    await leader.put(3, 10, 'a,removed', { name: 'site' })
    await leader.pass(3)
    expect(leader.allocator.unplacedCopies).toBe(3)
    expect(leader.rpc.calls.join()).not.toContain(OVERLAP.name)
  })

  it('gives all versions of a name to the same peer in a repair, and reserves their blocks once', async () => {
    const leader = await leaderOf({ a: { free: 100 }, b: { free: 25 }, c: { free: 25 } })
    const names = ['one', 'two', 'three', 'four']
    for (const name of names) await leader.put(5, 10, 'a,removed', { name })
    await leader.pass(3)
    for (const name of names) expect(Object.values(await leader.placements(name))).toEqual([5])
    expect([await leader.freeOf('b'), await leader.freeOf('c')]).toEqual([5, 5])
  })
})

describe('a member that cannot write', () => {
  it('keeps only the pins that name it in a rebalance', async () => {
    const leader = await leaderOf({ a: { free: 10, writeError: 'read-only' }, b: { free: 10 } })
    await leader.put(1, 1, 'a', { name: 'named', factors: { userAllocations: [idOf('a')] } })
    await leader.put(1, 1, 'a', { name: 'other' })

    await leader.rebalance()

    expect([await leader.placements('named'), await leader.placements('other')]).toEqual([{ a: 1 }, { b: 1 }])
  })
})

describe('a refusal for lack of room', () => {
  const ADVICE = 'On kubo, Kubo keeps removed and moved content until a garbage collection; see `pinset ipfs gc --help`'
  const unit = { cid: cidOf('x'), bytes: 20 * GB, min: 2, max: 2, userAllocations: [], present: [] }
  const named = { ...unit, userAllocations: ['a', 'kubo'].map(idOf), needsNamedPeers: true }
  const shard = { ...unit, root: { cid: cidOf('root'), bytes: 20 * GB } }

  describe.each([0, 5])('names a Kubo with %i GB free', (free) => {
    const disks = { a: { free: 100 }, b: { free: 5, used: 95 }, kubo: { free, used: 95, isKubo: true } }

    it.each([
      ['a whole pin', { kind: 'whole', unit }],
      ['a pin with named peers', { kind: 'whole', unit: named }],
      ['content that is not cut yet', { kind: 'divided', unit }],
      ['shards', { kind: 'shards', units: [shard], topBytes: 0 }],
    ] as const)('for %s', async (_, demand) => {
      const { candidates } = await (await leaderOf(disks)).admit()

      expect(planCopies(demand, candidates)).toMatchObject({ reason: expect.stringContaining(ADVICE) })
    })

    it('for a named peer that may be away', async () => {
      const { candidates } = await (await leaderOf(disks)).admit()
      const away = { mayBeAway: true, problem: 'it may be away for long', isFull: false }
      const members = candidates.map((each) => (each.name === 'kubo' ? { ...each, ...away } : each))

      const decision = planCopies({ kind: 'whole', unit: named }, members)

      expect(decision).toMatchObject({ reason: expect.stringContaining(ADVICE) })
    })

    it('for the removal of a peer', async () => {
      const leader = await leaderOf({ ...disks, a: { free: 80, used: 20 } })
      await leader.put(1, 20, 'a')

      expect(await leader.tryRemoval('a')).toContain(ADVICE)
    })
  })

  it.each([
    ['a built-in node is full', { free: 5, used: 95 }, unit],
    ['the Kubo has room', { free: 100, isKubo: true }, { ...unit, min: 3, max: 3 }],
    ['the peers are too few', { free: 5, used: 95, isKubo: true }, { ...unit, bytes: 10 * GB, min: 4, max: 4 }],
    ['the Kubo cannot write', { free: 5, used: 95, isKubo: true, writeError: 'read-only' }, unit],
    ['the Kubo is not named', { free: 5, used: 95, isKubo: true }, { ...named, userAllocations: ['a', 'b'].map(idOf) }],
  ])('advises no garbage collection if %s', async (_, third, asked) => {
    const { candidates } = await (await leaderOf({ a: { free: 100 }, b: { free: 5, used: 95 }, third })).admit()

    const decision = planCopies({ kind: 'whole', unit: asked }, candidates)

    expect(decision).toMatchObject({ kind: 'refused', reason: expect.not.stringContaining('ipfs gc') })
  })
})
