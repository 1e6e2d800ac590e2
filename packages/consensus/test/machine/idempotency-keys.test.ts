import { NO_MEMBERS, OverloadedError } from '@pinset/interface'
import type { PrepareContext } from '@pinset/replica'
import { isDeepStrictEqual } from 'node:util'
import { describe, expect, it } from 'vitest'

import { IDEMPOTENCY_LIMITS } from '../../../replica/src/codec/limits.ts'
import { PIN_KEYS } from '../../src/machine/idempotency-table.ts'
import { bench, type MachineBench, record, tables } from '../fakes/machine-bench.ts'
import { type Envelope, envelope, idempotency, type KeyedRequest, pinOp, START_MS, unpinOp } from '../fakes/samples.ts'

/** Decoding changes the order of properties. */
function isEqual(one: unknown, other: unknown): boolean {
  const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value))
  return isDeepStrictEqual(plain(one), plain(other))
}

/** A command that only tells the time. Its serial is new in each entry. */
function passTime(machine: MachineBench, timeMs: number): void {
  const serial = machine.nextIndex + 100
  machine.run(unpinOp(99, envelope(serial, { origin: 'b', lowWater: serial - 1, timeMs })))
}

function readQueue({ store }: MachineBench) {
  const key = new Uint8Array(0)
  return PIN_KEYS.queue.decode(store.get({ table: PIN_KEYS.queue.name, key }) as Uint8Array, key)
}

describe('idempotency keys', () => {
  const MINUTE = 60_000

  /** Entries without any other effect, one a minute. */
  function passUntil(machine: MachineBench, minutes: number): void {
    const untilMs = START_MS + minutes * MINUTE
    for (let timeMs = machine.store.meta.committedTimeMs; timeMs < untilMs;) {
      timeMs = Math.min(timeMs + MINUTE, untilMs)
      passTime(machine, timeMs)
    }
  }

  it('gives the first answer again to the same key, from another origin and with other allocations too', () => {
    const machine = bench()
    const first = machine.run(pinOp(1, envelope(1, { idempotency: idempotency(1) }), { name: 'first' }))
    const again = pinOp(1, envelope(1, { origin: 'b', idempotency: idempotency(1) }), {
      name: 'first',
      allocations: ['b' as never],
    })
    expect(machine.run(again)).toEqual([{ ...first[0], revision: 2 }])
    expect(record(machine, 1)?.modifiedIndex).toBe(2)
    expect(tables(machine)['idempotency']).toBe(1)
  })

  it('gives the removed pin again to a repeated unpin', () => {
    const machine = bench()
    machine.run(pinOp(1, envelope(1), { name: 'x' }))
    const first = machine.run(unpinOp(1, envelope(2, { idempotency: idempotency(1) })))
    expect(machine.run(unpinOp(1, envelope(3, { idempotency: idempotency(1) })))).toEqual([
      { ...first[0], revision: 3 },
    ])
  })

  it('refuses a key that was used for another request', () => {
    const machine = bench()
    machine.run(pinOp(1, envelope(1, { idempotency: idempotency(1) })))
    expect(machine.run(pinOp(2, envelope(2, { idempotency: idempotency(1, START_MS, 2) })))).toMatchObject([
      { kind: 'refused', code: 'key-of-another-request', reason: expect.stringContaining('another request') },
    ])
    expect(record(machine, 2)).toBeNull()
  })

  it('answers for 15 minutes of committed time, and lets the key never pass for a new one after that', () => {
    const machine = bench()
    const at = (serial: number, minutes: number, key = idempotency(1)): Envelope =>
      envelope(serial, { idempotency: key, timeMs: START_MS + minutes * MINUTE })
    machine.run(pinOp(1, at(1, 0)))
    machine.run(unpinOp(1, envelope(2)))
    for (const [serial, minutes] of [
      [3, 14.9],
      [4, 19.9],
    ] as const) {
      passUntil(machine, minutes)
      expect(machine.run(pinOp(1, at(serial, minutes)))).toMatchObject([{ kind: 'pinned', modifiedIndex: 2 }])
    }
    for (const [serial, minutes] of [
      [5, 20],
      [6, 25],
      [7, 60],
    ] as const) {
      passUntil(machine, minutes)
      expect(machine.run(pinOp(1, at(serial, minutes)))).toEqual([{ kind: 'expired' }])
    }
    expect(record(machine, 1)).toBeNull()
    expect(tables(machine)['idempotency']).toBeUndefined()
  })

  it('never takes effect twice at any two times, for a key of any time', () => {
    const wrong: string[] = []
    for (const keyMinutes of [-16, -15, -14, -1, 0, 4, 5, 6]) {
      for (const gap of [0, 0.5, 1, 4, 5, 10, 14, 14.5, 15, 16, 19, 19.5, 20, 20.5, 25]) {
        const machine = bench()
        const key = idempotency(1, START_MS + keyMinutes * MINUTE)
        const use = (serial: number, minutes: number) =>
          machine.run(pinOp(1, envelope(serial, { idempotency: key, timeMs: START_MS + minutes * MINUTE })))[0]
        const first = use(1, 0)
        machine.run(unpinOp(1, envelope(2)))
        passUntil(machine, gap)
        const second = use(3, gap)
        const took = first?.kind === 'pinned'
        expect(took, `key at ${keyMinutes} min`).toBe(keyMinutes > -15 && keyMinutes <= 5)
        // One that was refused the first time may be good the second time.
        if (took && (record(machine, 1) !== null || (gap < 15 && !isEqual(second, { ...first, revision: 2 })))) {
          wrong.push(`key at ${keyMinutes} min, again after ${gap}`)
        }
      }
    }
    expect(wrong).toEqual([])
  })

  it('goes by committed time, which goes back only when an entry is more than a minute behind', () => {
    const machine = bench()
    const pin = (serial: number, minutes: number) =>
      machine.run(
        pinOp(2, envelope(serial, { idempotency: idempotency(serial), timeMs: START_MS + minutes * MINUTE })),
      )[0]?.kind
    expect(pin(1, 15)).toBe('expired')
    expect(pin(2, 14)).toBe('expired')
    expect(readQueue(machine).timeMs).toBe(START_MS + 15 * MINUTE)
    expect(pin(3, 13.9)).toBe('pinned')
    expect(readQueue(machine).timeMs).toBe(START_MS + 13.9 * MINUTE)
  })

  it('accepts new keys again, and no used key twice, after a wrong clock was corrected', () => {
    for (const wrong of [[400 * 24 * 60], [-400 * 24 * 60], [60], [-60], [16], [50, 100]]) {
      const machine = bench()
      const pin = (serial: number, number: number, minutes: number, key: KeyedRequest) =>
        machine.run(pinOp(number, envelope(serial, { idempotency: key, timeMs: START_MS + minutes * MINUTE })))[0]?.kind
      expect(pin(1, 1, 0, idempotency(1))).toBe('pinned')
      for (const [at, minutes] of [...wrong, ...wrong.slice(-1)].entries()) {
        machine.run(unpinOp(1, envelope(2 + at, { timeMs: START_MS + minutes * MINUTE })))
      }
      expect(pin(9, 2, 1, idempotency(2, START_MS + MINUTE)), 'a new key').toBe('pinned')
      expect(pin(10, 1, 2, idempotency(1)), 'the first answer').toBe('pinned')
      expect(record(machine, 1), 'takes effect once').toBeNull()
    }
  })

  it('deletes a row at the very time at which it is due', () => {
    const machine = bench()
    machine.run(pinOp(1, envelope(1, { idempotency: idempotency(1) })))
    passUntil(machine, 19.5)
    passTime(machine, START_MS + 20 * MINUTE - 1)
    expect(tables(machine)['idempotency']).toBe(1)
    passTime(machine, START_MS + 20 * MINUTE)
    expect(tables(machine)['idempotency']).toBeUndefined()
  })

  it('deletes expired rows a bounded number at a time, until none is left', () => {
    const machine = bench()
    const total = 30
    for (let first = 1; first <= total; first += 10) {
      const serials = Array.from({ length: 10 }, (_, at) => first + at)
      machine.run(
        ...serials.map((serial) =>
          unpinOp(1, envelope(serial, { lowWater: serial - 1, idempotency: idempotency(serial) })),
        ),
      )
    }
    expect(tables(machine)).toEqual({
      origin: 1,
      idempotency: total,
      expiry: total,
      'expiry-queue': 1,
      'replica-skipped': 3,
    })
    passUntil(machine, 19.5)
    const later = START_MS + 20 * MINUTE
    let writes = 0
    let before = total
    while (before > 0 && writes < 100) {
      passTime(machine, later)
      const queue = readQueue(machine)
      const left = queue.tail - queue.head
      expect(before - left).toBeLessThanOrEqual(IDEMPOTENCY_LIMITS.expiredPerCommand)
      expect(tables(machine)['idempotency'] ?? 0).toBe(left)
      before = left
      writes += 1
    }
    expect(writes).toBe(Math.ceil(total / IDEMPOTENCY_LIMITS.expiredPerCommand))
    expect(tables(machine)).toEqual({ origin: 2, 'expiry-queue': 1, 'replica-skipped': expect.any(Number) })
  })

  it('reads nothing of the queue while nothing is due', () => {
    const machine = bench()
    machine.run(
      ...Array.from({ length: 200 }, (_, at) => unpinOp(1, envelope(at + 1, { idempotency: idempotency(at) }))),
    )
    const before = machine.store.rowsRead
    machine.run(pinOp(1, envelope(300)))
    expect(machine.store.rowsRead - before).toBe(
      ['origin', 'expiry-queue', 'pin', 'owner', 'totals', 'unique-times'].length,
    )
  })

  it('refuses new keys while the table is full, but never the commands that let old keys expire', () => {
    const full = {
      head: 0,
      tail: IDEMPOTENCY_LIMITS.maxKeys,
      headDueMs: START_MS + MINUTE,
      skippedMs: 0,
      timeMs: START_MS,
    }
    const prepare =
      (key: KeyedRequest | null, timeMs: number, queue = full) =>
      () => {
        const context = { timeMs, membership: NO_MEMBERS, all: () => new Map([['', queue]]) }
        return bench().machine.prepare?.(
          unpinOp(1, envelope(1, { idempotency: key })),
          context as unknown as PrepareContext,
        )
      }
    expect(prepare(idempotency(1), START_MS)).toThrow(OverloadedError)
    expect(prepare(null, START_MS)).not.toThrow()
    expect(prepare(idempotency(1), START_MS + MINUTE), 'committed time must move').not.toThrow()
    expect(prepare(idempotency(1), START_MS, { ...full, headDueMs: START_MS }), 'a key is due').not.toThrow()
  })
})
