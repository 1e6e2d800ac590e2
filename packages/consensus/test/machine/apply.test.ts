import { CID } from 'multiformats/cid'
import { describe, expect, it } from 'vitest'

import { bench, record } from '../fakes/machine-bench.ts'
import { cidOf, type Envelope, envelope, operationsEntry, pinOf, pinOp, START_MS, unpinOp } from '../fakes/samples.ts'

describe('applyCommand', () => {
  it('pins, and tells the index at which it did', () => {
    const machine = bench()
    expect(machine.run(pinOp(1, envelope(1)))).toMatchObject([
      { kind: 'pinned', pin: pinOf(1), modifiedIndex: 2, changed: true },
    ])
    expect(record(machine, 1)).toMatchObject({ pin: pinOf(1), modifiedIndex: 2 })
    expect(machine.totals.pins).toBe(1)
  })

  it('leaves an equal pin as it is, with its old index and time', () => {
    const machine = bench()
    machine.run(pinOp(1, envelope(1)))
    const again = pinOp(1, envelope(2, { timeMs: START_MS + 5 }), { createdMs: 0 })
    expect(machine.run(again)).toMatchObject([{ kind: 'pinned', pin: pinOf(1), modifiedIndex: 2, changed: false }])
    expect(record(machine, 1)?.modifiedIndex).toBe(2)
  })

  it('counts an upload as a change, even if the pin stays the same', () => {
    const machine = bench()
    machine.run(pinOp(1, envelope(1)))
    expect(machine.run(pinOp(1, envelope(2, { isUpload: true })))).toMatchObject([{ changed: true }])
  })

  it('replaces a request whole: nothing of the old options stays', () => {
    const machine = bench()
    machine.run(pinOp(1, envelope(1), { metadata: { k: 'v' }, expireAtMs: 5, allocations: ['a' as never] }))
    machine.run(pinOp(1, envelope(2)))
    expect(record(machine, 1)?.pin).toEqual(pinOf(1))
  })

  it('keeps options of one pin out of the others in the same batch and in the same write', () => {
    const machine = bench()
    const full = {
      name: 'full',
      metadata: { k: 'v' },
      expireAtMs: 7,
      mode: 'direct',
      origins: ['/ip4/1.2.3.4/p2p/x'],
      pinUpdate: cidOf(9),
      userAllocations: ['b' as never],
      allocations: ['a' as never],
    } as const
    machine.apply([
      operationsEntry(2, [pinOp(1, envelope(1), full), pinOp(2, envelope(2))]),
      operationsEntry(3, [pinOp(3, envelope(3)), pinOp(4, envelope(4), full), pinOp(5, envelope(5))]),
    ])
    for (const plain of [2, 3, 5]) expect(record(machine, plain)?.pin).toEqual(pinOf(plain))
    for (const rich of [1, 4]) expect(record(machine, rich)?.pin).toEqual(pinOf(rich, full))
  })

  it('refuses to make a recursive pin direct, and allows the reverse', () => {
    const machine = bench()
    machine.run(pinOp(1, envelope(1)), pinOp(2, envelope(2), { mode: 'direct' }))
    expect(machine.run(pinOp(1, envelope(3), { mode: 'direct' }))[0]).toMatchObject({
      kind: 'refused',
      reason: expect.stringContaining('unpin it first'),
    })
    expect(record(machine, 1)?.pin.mode).toBe('recursive')
    expect(machine.run(pinOp(2, envelope(4)))[0]).toMatchObject({ kind: 'pinned', changed: true })
  })

  it('unpins with the pin that was there, and says not-pinned when there was none', () => {
    const machine = bench()
    machine.run(pinOp(1, envelope(1), { name: 'x' }))
    expect(machine.run(unpinOp(1, envelope(2)), unpinOp(1, envelope(3)))).toEqual([
      { kind: 'unpinned', pin: pinOf(1, { name: 'x' }) },
      { kind: 'not-pinned' },
    ])
    expect(record(machine, 1)).toBeNull()
    expect(machine.totals.pins).toBe(0)
  })

  it('holds ifModifiedIndex against what earlier operations of the batch wrote', () => {
    const machine = bench()
    const only = (serial: number, ifModifiedIndex: number): Envelope => envelope(serial, { ifModifiedIndex })
    expect(
      machine.run(
        pinOp(1, only(1, 0)),
        pinOp(1, only(2, 0), { name: 'x' }),
        unpinOp(1, only(3, 1)),
        unpinOp(2, only(4, 7)),
      ),
    ).toMatchObject([
      { kind: 'pinned' },
      { kind: 'conflict', modifiedIndex: 2 },
      { kind: 'conflict', modifiedIndex: 2 },
      { kind: 'conflict', modifiedIndex: 0 },
    ])
    expect(machine.run(pinOp(1, only(5, 2), { name: 'y' }), unpinOp(3, only(6, 0)))).toMatchObject([
      { kind: 'pinned', changed: true },
      { kind: 'not-pinned' },
    ])
    expect(machine.run(unpinOp(1, only(7, 3)))).toMatchObject([{ kind: 'unpinned' }])
  })

  it('takes a CIDv0 and a CIDv1 of one multihash for two pins', () => {
    const machine = bench()
    const v0 = CID.parse('QmbWqxBEKC3P8tqsKc98xmWNzrzDtRLMiMPL8wBuTGsMnR')
    machine.run(pinOp(1, envelope(1), { cid: v0 }))
    expect(machine.run(unpinOp(v0.toV1(), envelope(2)))).toEqual([{ kind: 'not-pinned' }])
    expect(machine.run(unpinOp(v0, envelope(3)))).toMatchObject([{ kind: 'unpinned' }])
  })
})
