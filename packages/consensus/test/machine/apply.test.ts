import { OverloadedError, RefusedError } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { describe, expect, it } from 'vitest'

import { LOG_LIMITS } from '../../../replica/src/codec/limits.ts'
import { agreedVersion, whyTooOld } from '../../../replica/src/membership/quorum.ts'
import { checkStateVersion } from '../../../replica/src/state/apply-entry.ts'
import { highestSerial } from '../../../replica/src/state/origins.ts'
import type { Envelope, Operation } from '../../src/codec/entry-codec.ts'
import { IDEMPOTENCY_LIMITS } from '../../src/codec/limits.ts'
import { REFUSALS } from '../../src/machine/refusals.ts'
import { originRowKey } from '../../src/machine/rows.ts'
import { admitProposal } from '../../src/writes/proposer.ts'
import { bench, MachineBench, record, tables } from '../fakes/machine-bench.ts'
import {
  cidOf,
  entryOf,
  envelope,
  idempotency,
  member,
  operationsEntry,
  pinOf,
  pinOp,
  START_MS,
  unpinOp,
} from '../fakes/samples.ts'

describe('applyEntries: outcomes', () => {
  it('pins, and tells the index at which it did', () => {
    const machine = bench()
    expect(machine.run(pinOp(1, envelope(1)))).toMatchObject([
      { kind: 'pinned', pin: pinOf(1), modifiedIndex: 2, changed: true },
    ])
    expect(record(machine, 1)).toMatchObject({ pin: pinOf(1), modifiedIndex: 2 })
    expect(machine.store.meta.pinCount).toBe(1)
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
    expect(machine.store.meta.pinCount).toBe(0)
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

  it('tells which pins changed, each once, as they are at the end of the write', () => {
    const machine = bench()
    machine.run(pinOp(9, envelope(1)))
    const applied = machine.apply([
      operationsEntry(3, [pinOp(1, envelope(2)), pinOp(2, envelope(3)), unpinOp(9, envelope(4))]),
      operationsEntry(4, [
        unpinOp(1, envelope(5)),
        pinOp(2, envelope(6), { name: 'x' }),
        pinOp(2, envelope(7), { name: 'x' }),
      ]),
    ])
    expect(applied.pinned).toEqual([pinOf(2, { name: 'x' })])
    expect(applied.unpinned.map(String)).toEqual([cidOf(9).toString()])
  })

  it('takes a CIDv0 and a CIDv1 of one multihash for two pins', () => {
    const machine = bench()
    const v0 = CID.parse('QmbWqxBEKC3P8tqsKc98xmWNzrzDtRLMiMPL8wBuTGsMnR')
    machine.run(pinOp(1, envelope(1), { cid: v0 }))
    expect(machine.run(unpinOp(v0.toV1(), envelope(2)))).toEqual([{ kind: 'not-pinned' }])
    expect(machine.run(unpinOp(v0, envelope(3)))).toMatchObject([{ kind: 'unpinned' }])
  })

  it('refuses entries that do not follow the applied index', () => {
    const machine = bench()
    expect(() => machine.apply([entryOf(3, 'noop')])).toThrow('entry 3 of term 1 follows 1')
  })
})

describe('applyEntries: exactly once', () => {
  it('answers a repeated request as the first time, without effect, after others have changed the pin', () => {
    const machine = bench()
    const late = pinOp(1, envelope(1))
    machine.run(late)
    machine.run(unpinOp(1, envelope(2)))
    const applied = machine.apply([operationsEntry(4, [late])])
    expect(applied.entries[0]?.operations[0]).toMatchObject({
      outcome: { kind: 'pinned', modifiedIndex: 2, changed: true },
      revision: 2,
      repeated: true,
    })
    expect(record(machine, 1)).toBeNull()
  })

  it('answers a repeated pin with the pin of the repetition when another was written since, never with that one', () => {
    const machine = bench()
    const mine = pinOp(1, envelope(1), { metadata: { of: 'me' } })
    const first = machine.run(mine)
    machine.run(pinOp(1, envelope(2), { metadata: { of: 'another' } }))
    expect(machine.run(mine)).toEqual(first)
    expect(record(machine, 1)?.pin.metadata).toEqual({ of: 'another' })
  })

  it('answers every kind of outcome again', () => {
    const machine = bench()
    machine.run(pinOp(1, envelope(1), { name: 'kept' }))
    const operations = [
      pinOp(1, envelope(2), { name: 'kept' }),
      pinOp(1, envelope(3), { name: 'kept', mode: 'direct' }),
      pinOp(1, envelope(4, { ifModifiedIndex: 77 })),
      unpinOp(1, envelope(5)),
      unpinOp(1, envelope(6)),
      pinOp(1, envelope(7)),
    ]
    const first = machine.run(...operations)
    expect(first.map(({ kind }) => kind)).toEqual(['pinned', 'refused', 'conflict', 'unpinned', 'not-pinned', 'pinned'])
    const digest = machine.store.meta.digest
    expect(machine.run(...operations).slice(1)).toEqual(first.slice(1))
    expect(machine.store.meta.digest).toEqual(digest)
  })

  it('forgets answers up to the low-water mark, and lets no late copy of them take effect', () => {
    const machine = bench()
    const late = pinOp(1, envelope(1))
    machine.run(late, unpinOp(1, envelope(2)))
    expect(tables(machine)).toEqual({ origin: 1, owner: 1, request: 1 })
    machine.run(pinOp(2, envelope(3, { lowWater: 2 })))
    expect(tables(machine)).toEqual({ pin: 1, origin: 1, owner: 1 })
    expect(machine.run(late)).toMatchObject([{ kind: 'refused', reason: REFUSALS.serialForgotten }])
    expect(record(machine, 1)).toBeNull()
  })

  it('never takes the low-water mark back', () => {
    const machine = bench()
    machine.run(pinOp(1, envelope(9, { lowWater: 8 })))
    machine.run(pinOp(2, envelope(10, { lowWater: 3 })))
    expect(machine.run(pinOp(3, envelope(7)))).toMatchObject([{ kind: 'refused', reason: REFUSALS.serialForgotten }])
    expect(highestSerial(machine.store.getManyNow([originRowKey({ peerId: 'a', storageId: 's1' })])[0])).toBe(10)
  })

  it('keeps origins apart, by peer and by database', () => {
    const machine = new MachineBench()
    machine.members([member('a'), member('b')])
    expect(machine.run(pinOp(1, envelope(1)), pinOp(2, envelope(1, { origin: 'b' })))).toMatchObject([
      { changed: true },
      { changed: true },
    ])
    expect(machine.run(pinOp(3, envelope(1, { storageId: 's2' })))).toMatchObject([
      { kind: 'refused', reason: expect.stringContaining('not a member') },
    ])
  })

  it('refuses more open requests than it can remember, without effect', () => {
    const machine = bench()
    for (let serial = 1; serial <= LOG_LIMITS.maxOpenRequests; serial += 512) {
      machine.run(...Array.from({ length: 512 }, (_, at) => unpinOp(1, envelope(serial + at))))
    }
    const next = LOG_LIMITS.maxOpenRequests + 1
    expect(machine.run(pinOp(1, envelope(next)))).toMatchObject([
      { kind: 'refused', reason: expect.stringContaining('too many') },
    ])
    expect(record(machine, 1)).toBeNull()
    expect(machine.run(pinOp(1, envelope(next, { lowWater: 5 })))).toMatchObject([{ kind: 'pinned' }])
    for (const { value } of machine.store.ordered()) expect(value.length).toBeLessThan(64 * 1024)
  })

  it('keeps the responses of an origin that leaves, and refuses what still comes from it', () => {
    const machine = new MachineBench()
    machine.members([member('a'), member('b')])
    machine.run(pinOp(1, envelope(1, { origin: 'b' })), unpinOp(1, envelope(2, { origin: 'b' })), pinOp(2, envelope(1)))
    machine.members([member('a')])
    expect(tables(machine)).toEqual({ pin: 1, origin: 2, owner: 1, request: 1 })
    expect(machine.run(pinOp(1, envelope(1, { origin: 'b' })))).toMatchObject([{ kind: 'refused' }])
    expect(record(machine, 1)).toBeNull()
  })

  it('applies each request once when its origin was removed and added again', () => {
    const machine = new MachineBench()
    machine.members([member('a'), member('b')])
    const pin = pinOp(1, envelope(2, { origin: 'b' }))
    machine.run(pin)
    machine.members([member('a')])
    machine.run(unpinOp(1, envelope(1)))
    machine.members([member('a'), member('b')])
    expect(machine.run(pin)).toMatchObject([{ kind: 'pinned' }])
    expect(record(machine, 1)).toBeNull()
    // This request was open when its origin was removed.
    machine.run(pinOp(2, envelope(1, { origin: 'b' })))
    expect(record(machine, 2)).not.toBeNull()
  })

  it('refuses a serial that was used for another request, whatever the first outcome was', () => {
    const machine = bench()
    const print = (byte: number): Pick<Envelope, 'fingerprint'> => ({ fingerprint: new Uint8Array(32).fill(byte) })
    machine.run(pinOp(9, envelope(100, print(1)), { name: 'old' }))
    const firsts: Record<string, Operation> = {
      pinned: pinOp(1, envelope(1, print(1))),
      'not-pinned': unpinOp(8, envelope(2, print(1))),
      unpinned: unpinOp(9, envelope(3, print(1))),
      conflict: pinOp(1, envelope(4, { ...print(1), ifModifiedIndex: 77 })),
      refused: pinOp(1, envelope(5, print(1)), { mode: 'direct' }),
    }
    for (const [kind, operation] of Object.entries(firsts)) {
      expect(machine.run(operation), kind).toMatchObject([{ kind }])
    }
    for (const [kind, { envelope: first }] of Object.entries(firsts)) {
      const { serial } = first.requestId
      const others = [pinOp(1, envelope(serial, print(2)), { name: 'new' }), unpinOp(1, envelope(serial, print(2)))]
      for (const other of others) {
        expect(machine.run(other), kind).toMatchObject([
          { kind: 'refused', reason: expect.stringContaining('another request') },
        ])
      }
    }
    expect(record(machine, 1)).toMatchObject({ pin: { name: '' } })
  })
})

describe('admit-proposal', () => {
  const context = { members: [member('a'), member('b')], idempotencyKeys: 0 }

  it('admitProposal() admits requests of members only', () => {
    expect(admitProposal(envelope(1), context)).toBeNull()
    expect(admitProposal(envelope(1, { origin: 'c' }), context)).toBeInstanceOf(RefusedError)
    expect(admitProposal(envelope(1, { storageId: 's2' }), context)).toBeInstanceOf(RefusedError)
  })

  it('admitProposal() refuses keys when the table is full, and nothing else', () => {
    const full = { ...context, idempotencyKeys: IDEMPOTENCY_LIMITS.maxKeys }
    expect(admitProposal(envelope(1, { idempotency: idempotency(1) }), full)).toBeInstanceOf(OverloadedError)
    expect(admitProposal(envelope(1), full)).toBeNull()
  })

  it('whyTooOld() names the members that cannot apply a version', () => {
    expect(whyTooOld(context.members, 1)).toBeNull()
    expect(whyTooOld([member('a'), { ...member('b'), supportedVersion: 2 }], 2)).toMatch(
      /newer release of Pinset on a;/,
    )
    const named = [
      { ...member('a'), name: 'zoe' },
      { ...member('b'), name: 'bob' },
    ]
    expect(whyTooOld(named, 2)).toMatch(/newer release of Pinset on bob and zoe;/)
    expect(agreedVersion(context.members)).toBe(1)
  })

  it('checkStateVersion() refuses a state of a newer version', () => {
    const machine = bench()
    machine.run(pinOp(1, envelope(1)))
    expect(machine.store.meta.operationVersion).toBe(1)
    checkStateVersion(machine.store.meta)
    expect(() => checkStateVersion({ ...machine.store.meta, operationVersion: 2 })).toThrow(
      'a newer release of Pinset has written this data directory',
    )
  })
})
