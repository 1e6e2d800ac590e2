/** Operations on many pins that have a condition. */
import { describe, expect, it } from 'vitest'

import { bench, record } from '../fakes/machine-bench.ts'
import { cidOf, envelope, loggedOf, type Operation, pinOp, unpinOp } from '../fakes/samples.ts'

function list(serial: number, ifModifiedIndex: number | null, numbers: readonly number[], name = 'list'): Operation {
  const pins = numbers.map((number) => loggedOf(number, { name }))
  return { ...envelope(serial, { ifModifiedIndex }), request: { kind: 'pin-many', pins } }
}

const refusalOf = (number: number): object => ({
  cid: cidOf(number),
  code: 'changed-meanwhile',
  reason: 'somebody else has changed this pin meanwhile',
})

function unpins(serial: number, ifModifiedIndex: number | null, numbers: readonly number[]): Operation {
  const removals = numbers.map((number) => ({ cid: cidOf(number) }))
  return { ...envelope(serial, { ifModifiedIndex }), request: { kind: 'unpin-many', removals } }
}

describe('a list of unpins', () => {
  it('removes the pins that have not changed after the revision', () => {
    const machine = bench()
    machine.run(list(1, null, [1, 2, 3]))
    const revision = machine.nextIndex - 1
    machine.run(pinOp(2, envelope(2), { name: 'newer' }))
    expect(machine.run(unpins(3, revision, [1, 2, 4]))).toEqual([{ kind: 'pinned-many', refused: [refusalOf(2)] }])
    expect([1, 2, 3].map((number) => record(machine, number)?.pin.name)).toEqual([undefined, 'newer', 'list'])
    expect(machine.run(unpins(4, null, [1, 2, 3]))).toEqual([{ kind: 'pinned-many', refused: [] }])
    expect([1, 2, 3].map((number) => record(machine, number))).toEqual([null, null, null])
  })
})

describe('a list with a condition', () => {
  it('writes only pins that do not exist, for revision 0', () => {
    const machine = bench()
    machine.run(pinOp(1, envelope(1), { name: 'mine' }))
    expect(machine.run(list(2, 0, [1, 2]))).toEqual([{ kind: 'pinned-many', refused: [refusalOf(1)] }])
    expect([1, 2].map((number) => record(machine, number)?.pin.name)).toEqual(['mine', 'list'])
  })

  it('replaces only pins that exist and have not changed after the revision', () => {
    const machine = bench()
    machine.run(list(1, null, [1, 2, 3], 'old'))
    const revision = machine.nextIndex - 1
    machine.run(pinOp(1, envelope(2), { name: 'newer' }), unpinOp(2, envelope(3)))
    const refused = [refusalOf(1), refusalOf(2)]
    expect(machine.run(list(4, revision, [1, 2, 3]))).toEqual([{ kind: 'pinned-many', refused }])
    expect([1, 2, 3].map((number) => record(machine, number)?.pin.name)).toEqual(['newer', undefined, 'list'])
  })

  it('leaves a pin that is already as requested', () => {
    const machine = bench()
    machine.run(list(1, null, [1]))
    const before = record(machine, 1)
    expect(machine.run(list(2, machine.nextIndex - 1, [1]))).toEqual([{ kind: 'pinned-many', refused: [] }])
    expect(record(machine, 1)).toEqual(before)
  })
})
