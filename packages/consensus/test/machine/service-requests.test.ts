/** Requests of the Pinning Service API, which are in the metadata of their pin. */
import { type Pin, PIN_LIMITS, type ServiceRequest } from '@pinset/interface'
import { metadataOf, requestsIn } from '@pinset/model'
import { describe, expect, it } from 'vitest'

import type { Operation } from '../../src/codec/entry-codec.ts'
import { bench, type MachineBench, record } from '../fakes/machine-bench.ts'
import { envelope, pinOf, pinOp, serviceRequest, START_MS, unpinOp } from '../fakes/samples.ts'

const one = serviceRequest(1)
const two = serviceRequest(2, { owner: 'alice', meta: { app: 'photos' } })

function stored(machine: MachineBench): Pin {
  const { pin } = record(machine, 1) ?? {}
  if (pin === undefined) throw new Error('the CID is not pinned')
  return pin
}

function add(serial: number, request: ServiceRequest, options: Partial<Pin> = {}): Operation {
  return pinOp(1, envelope(serial, { serviceRequest: request.id }), { ...options, metadata: metadataOf(request) })
}

function remove(serial: number, { id }: ServiceRequest, timeMs = START_MS): Operation {
  return unpinOp(1, envelope(serial, { serviceRequest: id, timeMs }))
}

describe('requests of the Pinning Service API', () => {
  it('stay when somebody else pins the CID with other options, alone or in a list', () => {
    const machine = bench()
    machine.run(add(1, one), add(2, two))
    machine.run(pinOp(1, envelope(3), { name: 'mine', metadata: { k: 'v' }, expireAtMs: START_MS * 2 }))
    expect(stored(machine)).toMatchObject({ name: 'mine', metadata: { k: 'v' }, expireAtMs: null })
    expect(requestsIn(stored(machine).metadata)).toEqual([one, two])
    machine.run({ kind: 'pin-many', version: 1, envelope: envelope(4), pins: [pinOf(1, { name: 'list' })] })
    expect(requestsIn(stored(machine).metadata)).toEqual([one, two])
    expect(machine.run(pinOp(1, envelope(5), { name: 'list' }))[0]).toMatchObject({ changed: false })
  })

  it('leave the options of the pin as they are', () => {
    const machine = bench()
    const options = { name: 'mine', metadata: { k: 'v' }, replicationFactorMin: 1, replicationFactorMax: 2 }
    const origins = Array.from({ length: PIN_LIMITS.maxOrigins }, (_, at) => `/ip4/10.0.0.${at}/p2p/x`)
    const [origin = '', ...others] = origins
    machine.run(pinOp(1, envelope(1), { ...options, mode: 'direct', origins: others }))
    machine.run(add(2, one, { name: 'other', origins: [origin] }), add(3, two, { origins: ['/ip4/10.0.1.1/p2p/x'] }))
    expect(stored(machine)).toMatchObject({
      ...options,
      mode: 'recursive',
      origins: ['/ip4/10.0.1.1/p2p/x', ...origins.slice(0, -1)],
      metadata: { k: 'v', ...metadataOf(one), ...metadataOf(two) },
    })
  })

  it.each(['1e300', 'Infinity', '-1', '1.5', 'abc', ''])('keep the pin if an imported list says until %j', (keep) => {
    const machine = bench()
    machine.run(pinOp(1, envelope(1), { metadata: { ...metadataOf(one), 'pinset.keep': keep } }), remove(2, one))
    expect(stored(machine)).toMatchObject({ expireAtMs: null, metadata: {} })
  })

  it('are all there after an import of an older list', () => {
    const machine = bench()
    machine.run(add(1, one), pinOp(1, envelope(2), { metadata: metadataOf(two) }))
    expect(requestsIn(stored(machine).metadata)).toEqual([one, two])
    machine.run(remove(3, one))
    expect(requestsIn(stored(machine).metadata)).toEqual([two])
    expect(machine.run(remove(4, two), remove(5, two))).toMatchObject([{ kind: 'unpinned' }, { kind: 'not-pinned' }])
    expect(record(machine, 1)).toBeNull()
  })

  it('are gone when somebody unpins the CID', () => {
    const machine = bench()
    machine.run(add(1, one), unpinOp(1, envelope(2)), pinOp(1, envelope(3)))
    expect(stored(machine)).toEqual(pinOf(1))
    expect(machine.run(remove(4, one)), 'removes no pin of somebody else').toEqual([{ kind: 'not-pinned' }])
    expect(stored(machine)).toEqual(pinOf(1))
  })

  it.each([
    ['for ever', null, START_MS, pinOf(1)],
    ['until a later time', START_MS + 5, START_MS, pinOf(1, { expireAtMs: START_MS + 5 })],
    ['until an earlier time', START_MS + 5, START_MS + 5, undefined],
  ])('end with the pin, unless somebody else wants it: %s', (_, expireAtMs, nowMs, left) => {
    const pin = pinOp(1, envelope(1), { expireAtMs })
    for (const operations of [
      [pin, add(2, one)],
      [add(2, one), pin],
    ]) {
      const machine = bench()
      machine.run(...operations)
      expect(stored(machine).expireAtMs).toBeNull()
      machine.run(remove(3, one, nowMs))
      expect(record(machine, 1)?.pin).toEqual(left)
    }
  })

  it('are refused when the metadata of the pin has no room for them, and the other way round', () => {
    const machine = bench()
    machine.run(add(1, one))
    const metadata = Object.fromEntries(Array.from({ length: PIN_LIMITS.maxMetadataEntries }, (_, at) => [`${at}`, '']))
    const refusal = { kind: 'refused', reason: expect.stringContaining('use less metadata') }
    expect(machine.run(pinOp(1, envelope(2), { metadata }))).toEqual([refusal])
    const many = { kind: 'pin-many', version: 1, envelope: envelope(3), pins: [pinOf(1, { metadata })] } as const
    const [first] = machine.run(many)
    expect(first).toMatchObject({ refused: [{ reason: refusal.reason }] })
    expect(machine.run(many)).toEqual([first])
    expect(stored(machine).metadata).toEqual(metadataOf(one))
    machine.run(unpinOp(1, envelope(4)), pinOp(1, envelope(5), { metadata }))
    expect(machine.run(add(6, one))).toEqual([refusal])
  })
})
