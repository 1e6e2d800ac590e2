/** Each request of an owner has a millisecond of its own. */
import { uniqueTimeOf } from '@pinset/model'
import { describe, expect, it } from 'vitest'

import type { LoggedRequest } from '../../src/codec/pin-codec.ts'
import { bench, type MachineBench, record, tables } from '../fakes/machine-bench.ts'
import { cidOf, envelope, loggedOf, type Operation } from '../fakes/samples.ts'

const range = (from: number, length: number): number[] => Array.from({ length }, (_, at) => from + at)

function list(serial: number, numbers: readonly number[], options: Partial<LoggedRequest>): Operation {
  return { ...envelope(serial), request: { kind: 'pin-many', pins: numbers.map((each) => loggedOf(each, options)) } }
}

function unpins(serial: number, numbers: readonly number[]): Operation {
  const removals = numbers.map((number) => ({ cid: cidOf(number) }))
  return { ...envelope(serial), request: { kind: 'unpin-many', removals } }
}

function timesOf(machine: MachineBench, numbers: readonly number[]): number[] {
  return numbers.flatMap((number) => record(machine, number)?.requests.map(uniqueTimeOf) ?? [])
}

describe('the unique time of a request', () => {
  it('is the first free millisecond from its date on, and leaves the date as it is', () => {
    const machine = bench()
    machine.run(list(1, [1], { createdMs: 1300 }))
    machine.run(list(2, range(2, 400), { createdMs: 1000 }))
    machine.run(list(3, [402], { createdMs: 1100 }))
    machine.run(list(4, [403], { createdMs: 999 }))

    expect(timesOf(machine, range(1, 403))).toEqual([1300, ...range(1000, 300), ...range(1301, 101), 999])
    expect(record(machine, 401)?.requests).toMatchObject([{ createdMs: 1000 }])
  })

  it('does not depend on other owners, and stays when the options change', () => {
    const machine = bench()
    machine.run(list(1, [1, 2], { createdMs: 1000, owner: 'alice' }))
    machine.run(list(2, [3], { createdMs: 1000, owner: 'bob' }))
    machine.run(unpins(3, [1]))
    machine.run(list(4, [2], { createdMs: 1000, owner: 'alice', metadata: { is: 'changed' } }))

    expect(timesOf(machine, [2, 3])).toEqual([1001, 1000])
  })

  it('is free again after a removal, and leaves no row', () => {
    const machine = bench()
    machine.run(list(1, range(1, 400), { createdMs: 1000 }))
    machine.run(unpins(2, [5]))
    machine.run(list(3, [401, 402], { createdMs: 1000 }))
    expect(timesOf(machine, [401, 402])).toEqual([1004, 1400])

    machine.run(unpins(4, range(1, 402)))
    expect(tables(machine)['unique-times']).toBeUndefined()
  })
})
