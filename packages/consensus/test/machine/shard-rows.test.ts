/** Shards change in the same command as their root. */
import { MAX_SHARDS, PIN_LIMITS, SHARD_OWNER } from '@pinset/interface'
import { allocationsOf, shardsOf, visibilityOf } from '@pinset/model'
import { describe, expect, it } from 'vitest'

import { LOG_LIMITS } from '../../../replica/src/codec/limits.ts'
import { commandCodec } from '../../src/codec/command-codec.ts'
import { type LoggedRequest, shardToRequest } from '../../src/codec/pin-codec.ts'
import { bench, type MachineBench, record, usage } from '../fakes/machine-bench.ts'
import { cidOf, envelope, idempotency, type Operation, peer, pinOp, unpinOp } from '../fakes/samples.ts'

const [a, b] = [peer('a'), peer('b')]
const [ROOT, TOP, OWN, SHARED, NEXT_ROOT, NEXT_TOP] = [1, 2, 3, 4, 5, 6]
const copies = (count: number) => ({ replicationFactorMin: count, replicationFactorMax: count })
let serial = 0

function pin(root: number, options: Partial<LoggedRequest> = {}): Operation {
  return pinOp(root, envelope(++serial), {
    owner: 'alice',
    visibility: 'private',
    bytes: 200,
    ...copies(1),
    ...options,
  })
}

function unpin(root: number, selector: { readonly owner?: string } = {}): Operation {
  return unpinOp(root, envelope(++serial), selector)
}

function sharded(operation: Operation, numbers: readonly number[], holders = [a], bytes = 100): Operation {
  const shards = numbers.map((each, at) => shardToRequest({ cid: cidOf(each), bytes, holders: at > 0 ? holders : [] }))
  return { ...operation, shards }
}

function benchWithRoot(options: Partial<LoggedRequest> = {}): MachineBench {
  const machine = bench()
  machine.run(sharded(pin(ROOT, options), [TOP, OWN, SHARED]))
  return machine
}

const shardPins = (machine: MachineBench) => [TOP, OWN, SHARED].map((shard) => record(machine, shard)?.pin)
const visibilities = (machine: MachineBench) => shardPins(machine).map((shard) => shard && visibilityOf(shard))

describe('the shards of a pin', () => {
  it('have the copies of their root, below a top for all peers, and do not count for its owner', () => {
    const machine = benchWithRoot()

    const onA = { ...copies(1), placement: { peers: [a] }, bytes: 100 }
    expect(shardPins(machine)).toMatchObject([{ ...copies(-1), placement: { kind: 'everywhere' } }, onA, onA])
    expect(usage(machine, 'alice')).toMatchObject({ pins: 1, bytes: 200 })

    machine.run(sharded(pin(ROOT, copies(2)), [TOP, OWN, SHARED], [a, b]))
    expect(shardPins(machine).map((shard) => allocationsOf(shard))).toEqual([[], [a, b], [a, b]])
  })

  it('stay in place for the next version, and go with their last root', () => {
    const machine = benchWithRoot()
    machine.run(sharded(pin(NEXT_ROOT), [NEXT_TOP, SHARED], [b]), pin(ROOT, { owner: 'bob' }))

    machine.run(unpin(ROOT, { owner: 'alice' }))
    expect(machine.totals.shards).toBe(4)
    machine.run(unpin(ROOT, { owner: 'bob' }))
    expect(shardPins(machine)).toMatchObject([undefined, undefined, { placement: { peers: [a] } }])
    machine.run(unpin(NEXT_ROOT))
    expect(machine.totals).toMatchObject({ pins: 0, shards: 0 })
  })

  it('are in the outcome of a repeated request', () => {
    const machine = bench()
    const run = () => machine.run({ ...sharded(pin(ROOT), [TOP, OWN]), idempotency: idempotency(1) })
    const placement = { kind: 'shards', shards: [cidOf(TOP), cidOf(OWN)] }

    expect(run()).toMatchObject([{ pin: { placement } }])
    expect(run()).toMatchObject([{ pin: { placement } }])
  })

  it('are replaced only by those of an upload', () => {
    const machine = benchWithRoot()
    machine.run(sharded(pin(ROOT), [NEXT_TOP, SHARED]))
    expect(record(machine, NEXT_TOP)).toBeNull()

    machine.run({ ...sharded(pin(ROOT), [NEXT_TOP, SHARED], [b]), isUpload: true })
    expect(shardsOf(record(machine, ROOT)?.pin)?.join()).toBe([NEXT_TOP, SHARED].map(cidOf).join())
    expect(shardPins(machine)).toMatchObject([undefined, undefined, { placement: { peers: [a] } }])
    expect(machine.totals.shards).toBe(2)
  })

  it('are public exactly while one of their roots is', () => {
    const machine = benchWithRoot({ visibility: 'public' })
    expect(visibilities(machine)).toEqual(['public', 'public', 'public'])

    machine.run(sharded(pin(NEXT_ROOT, { visibility: 'public' }), [NEXT_TOP, SHARED]), pin(ROOT))
    expect(visibilities(machine)).toEqual(['private', 'private', 'public'])
    machine.run(pin(NEXT_ROOT, { owner: 'bob' }), unpin(NEXT_ROOT, { owner: 'alice' }))
    expect(visibilities(machine)).toEqual(['private', 'private', 'private'])
  })

  it('make their root foreign only together', () => {
    const machine = benchWithRoot({ visibility: undefined })

    for (const cid of shardsOf(record(machine, ROOT)?.pin) ?? []) {
      expect(record(machine, ROOT)?.pin.isForeign).toBeUndefined()
      const updates = [{ cid, allocations: [], provenance: 'foreign' }] as const
      machine.run({ ...envelope(++serial), request: { kind: 'update-many', updates } })
    }

    expect(record(machine, ROOT)?.pin.isForeign).toBe(true)
    expect(visibilities(machine)).toEqual(['public', 'public', 'public'])
  })

  it('cannot be removed without their root', () => {
    const outcomes = benchWithRoot().run(unpin(OWN), unpin(OWN, { owner: SHARD_OWNER }))

    expect(outcomes).toEqual([{ kind: 'not-pinned' }, { kind: 'not-pinned' }])
  })

  it.each([
    ['a request of their owner', pin(OWN, { owner: SHARD_OWNER }), 'is-shard'],
    ['shards for a shard', sharded(pin(OWN), [NEXT_TOP, SHARED]), 'is-shard'],
    ['a root as a shard', sharded(pin(NEXT_ROOT), [NEXT_TOP, ROOT]), 'changed-meanwhile'],
    ['named peers', pin(ROOT, { userAllocations: [b] }), 'shards-on-named-peers'],
    ['all peers', pin(ROOT, copies(-1)), 'shards-everywhere'],
    ['more copies without peers', pin(ROOT, copies(2)), 'shards-lack-peers'],
  ])('stay as they are after the refusal of %s', (_, operation, code) => {
    const machine = benchWithRoot()
    const readRows = () => [ROOT, TOP, OWN, SHARED, NEXT_ROOT, NEXT_TOP].map((each) => record(machine, each))
    const before = readRows()

    expect(machine.run(operation)).toMatchObject([{ kind: 'refused', code }])
    expect(readRows()).toEqual(before)
  })

  it('fit into one command, also 256 shards on 64 peers', () => {
    const { maxMetadataValueBytes, maxNameBytes, maxReplicationFactor } = PIN_LIMITS
    const peers = Array.from({ length: maxReplicationFactor }, (_, at) => peer(`12D3KooW${at}`.padEnd(52, 'x'))).sort()
    const numbers = Array.from({ length: MAX_SHARDS }, (_, at) => TOP + at)
    const texts = { name: 'n'.repeat(maxNameBytes), metadata: { note: 'm'.repeat(maxMetadataValueBytes) } }
    const operation = sharded(pin(ROOT, { ...texts, ...copies(peers.length) }), numbers, peers, 2 ** 40)
    const machine = bench()

    expect(commandCodec.encode(operation).length).toBeLessThan(LOG_LIMITS.maxCommandBytes)
    expect(machine.run(operation)).toMatchObject([{ kind: 'pinned' }])
    expect(allocationsOf(record(machine, OWN)?.pin)).toEqual(peers)
    expect(machine.totals.shards).toBe(MAX_SHARDS)
  })
})
