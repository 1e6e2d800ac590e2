/** Several requests for one CID, of one owner and of several. */
import { REQUEST_LIMITS, type StoredRequest } from '@pinset/interface'
import { requestIdOf } from '@pinset/model'
import { describe, expect, it } from 'vitest'

import type { LoggedRequest, LoggedUpdate } from '../../src/codec/pin-codec.ts'
import { bench, type MachineBench, record, usage } from '../fakes/machine-bench.ts'
import { cidOf, envelope, type Operation, peer, pinOp, START_MS, unpinOp } from '../fakes/samples.ts'

const [a, b, c] = [peer('a'), peer('b'), peer('c')]
const EVERYWHERE = { replicationFactorMin: -1, replicationFactorMax: -1 }
const placedOn = (...peers: LoggedRequest['allocations']) => ({
  replicationFactorMin: peers.length,
  replicationFactorMax: peers.length,
  placement: { kind: 'peers', peers },
})
const copies = (...allocations: LoggedRequest['allocations']): Partial<LoggedRequest> => ({
  replicationFactorMin: allocations.length,
  replicationFactorMax: allocations.length,
  allocations,
})

/** A request whose creation time the machine chooses. */
function add(serial: number, options: Partial<LoggedRequest>, at: Parameters<typeof envelope>[1] = {}): Operation {
  return pinOp(1, envelope(serial, at), { createdMs: 0, ...options })
}

function update(serial: number, fields: Partial<LoggedUpdate>): Operation {
  const updates = [{ cid: cidOf(1), allocations: [], ...fields }]
  return { ...envelope(serial), request: { kind: 'update-many', updates } }
}

const requestsOf = (machine: MachineBench): readonly StoredRequest[] => record(machine, 1)?.requests ?? []
const idOf = (machine: MachineBench, at: number): string => requestIdOf(requestsOf(machine).at(at) as StoredRequest)
const timeOf = (outcome: ReturnType<MachineBench['run']>[number]): unknown =>
  outcome.kind === 'pinned' ? outcome.request.createdMs : outcome

describe('the requests for one CID', () => {
  it('give the pin the strongest of their options, until they are removed', () => {
    const machine = bench()
    const weak = { mode: 'direct', expireAtMs: 2 * START_MS, visibility: 'private' } as const
    machine.run(
      add(1, { owner: 'bob', name: 'site', visibility: 'public', ...copies(a, b) }),
      add(2, { owner: 'alice', ...weak, ...copies(b) }),
    )
    const strong = { mode: 'recursive', expireAtMs: null, visibility: 'public', name: 'site' }
    expect(record(machine, 1)?.pin).toMatchObject({ ...strong, ...placedOn(a, b) })
    machine.run(unpinOp(1, envelope(3), { owner: 'bob' }))
    expect(record(machine, 1)?.pin).toMatchObject({ ...weak, name: '', ...placedOn(a) })
    expect(machine.run(unpinOp(1, envelope(4), { owner: 'bob' }))).toEqual([{ kind: 'not-pinned' }])
    machine.run(unpinOp(1, envelope(5), { owner: 'alice' }))
    expect(record(machine, 1)).toBeNull()
  })

  it('show an owner no name, metadata or origin of another owner', () => {
    const machine = bench()
    machine.run(add(1, { owner: 'bob', name: 'secret', metadata: { secret: '1' }, origins: ['/dns/secret'] }))
    const outcomes = machine.run(add(2, { owner: 'alice' }), unpinOp(1, envelope(3), { owner: 'alice' }))
    expect(outcomes).toMatchObject([{ kind: 'pinned' }, { kind: 'unpinned' }])
    expect(JSON.stringify(outcomes)).not.toMatch(/secret|bob/u)
  })

  it('are removed by id only for their owner, and only while the named successor exists', () => {
    const machine = bench()
    machine.run(add(1, { owner: 'alice', name: 'old' }), add(2, { owner: 'alice', name: 'new' }))
    const [old, next] = [idOf(machine, 0), idOf(machine, 1)]
    const outcomes = machine.run(
      unpinOp(1, envelope(3), { owner: 'bob', requestId: old }),
      unpinOp(1, envelope(4), { ifRequestExists: next }),
      unpinOp(1, envelope(5), { requestId: old, ifRequestExists: next }),
      unpinOp(1, envelope(6), { requestId: next, ifRequestExists: old }),
    )
    expect(outcomes.map(({ kind }) => kind)).toEqual(['not-pinned', 'conflict', 'unpinned', 'conflict'])
    expect(requestsOf(machine)).toMatchObject([{ name: 'new' }])
  })

  it('keep their allocations while another request wants all peers', () => {
    const machine = bench()
    machine.run(add(1, { name: 'two', ...copies(b, c) }), add(2, { name: 'all', ...EVERYWHERE }))
    expect(record(machine, 1)?.pin).toMatchObject({ ...EVERYWHERE, placement: { kind: 'everywhere' } })
    machine.run(unpinOp(1, envelope(3), { requestId: idOf(machine, 1) }))
    expect(record(machine, 1)?.pin).toMatchObject(placedOn(b, c))
  })

  it('stay on the peers that their owner has chosen, whatever another owner asks for', () => {
    const machine = bench()
    machine.run(
      add(1, { owner: 'alice', ...copies(c), userAllocations: [c] }),
      add(2, { owner: 'bob', ...copies(a, b), userAllocations: [a, b] }),
    )
    expect(record(machine, 1)?.pin).toMatchObject(placedOn(a, c))
    machine.run(unpinOp(1, envelope(3), { owner: 'bob' }))
    expect(record(machine, 1)?.pin).toMatchObject(placedOn(c))
  })

  it('of one user cannot fill the row, and can still be changed at the limit', () => {
    const machine = bench()
    const large = { owner: 'alice', metadata: { text: 'x'.repeat(1000) } }
    const count = Math.ceil(REQUEST_LIMITS.maxBytesPerCidAndOwner / 1000)
    const outcomes = machine.run(...Array.from({ length: count }, (_, at) => add(at + 1, large, { isNew: true })))
    expect(outcomes.at(-1)).toMatchObject({ kind: 'refused', code: 'too-many-requests' })
    const others = machine.run(add(100, { ...large, owner: 'bob' }), add(101, { owner: 'alice' }))
    expect(others).toMatchObject([{ changed: true }, { changed: true }])
  })
})

describe('creation times', () => {
  it('increase for each owner, and stay when the options change', () => {
    const machine = bench()
    const outcomes = machine.run(
      add(1, { name: 'site' }),
      add(2, { name: 'site' }, { isNew: true }),
      add(3, { name: 'site', owner: 'alice' }),
      add(4, { name: 'site', version: 3 }, { timeMs: START_MS + 50 }),
      add(5, { name: 'site', createdMs: START_MS, version: 5 }, { timeMs: START_MS + 50 }),
      add(6, { name: 'site', createdMs: 7 }),
      add(7, { name: 'site', createdMs: START_MS + 99 }, { isNew: true }),
    )
    expect(outcomes.map(timeOf)).toEqual([START_MS, START_MS + 1, START_MS, START_MS + 1, START_MS, 7, START_MS + 99])
    expect(requestsOf(machine)).toHaveLength(5)
  })
})

describe('a condition on a name', () => {
  it('fails after a write of this owner and name, also for another CID and in the same entry', () => {
    const machine = bench()
    const ifNameUnchangedSince = machine.nextIndex - 1
    const version = (cid: number, owner: string): Operation =>
      pinOp(cid, envelope(cid, { ifNameUnchangedSince }), { name: 'site', owner })
    const kinds = machine.run(version(1, 'alice'), version(2, 'alice'), version(3, 'bob')).map(({ kind }) => kind)
    expect(kinds).toEqual(['pinned', 'conflict', 'pinned'])
  })
})

describe('sizes', () => {
  it('cause no event, and count once for each owner', () => {
    const machine = bench()
    machine.run(add(1, { owner: 'alice' }), add(2, { owner: 'alice', name: 'again' }), add(3, { owner: 'bob' }))
    machine.run(update(4, { bytes: 100 }))
    expect(machine.changes).toHaveLength(3)
    expect(record(machine, 1)).toMatchObject({ pin: { bytes: 100 }, modifiedIndex: 2 })
    expect(usage(machine, 'alice')).toMatchObject({ pins: 2, bytes: 100 })
    expect(usage(machine, 'bob')).toMatchObject({ pins: 1, bytes: 100 })
  })

  it('are forgotten when the mode of the pin changes', () => {
    const machine = bench()
    machine.run(add(1, { owner: 'alice', mode: 'direct', bytes: 10 }), add(2, { owner: 'bob' }))
    expect(record(machine, 1)?.pin.bytes).toBeUndefined()
    machine.run(update(3, { bytes: 100 }))
    expect(['alice', 'bob'].map((owner) => usage(machine, owner).bytes)).toEqual([0, 100])
    machine.run(unpinOp(1, envelope(4), { owner: 'bob' }))
    expect(record(machine, 1)?.pin.bytes).toBeUndefined()
  })
})
