import { NO_SETTINGS } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { bench, type MachineBench, record, tables } from '../fakes/machine-bench.ts'
import { cidOf, envelope, loggedOf, type Operation, pinOp, unpinOp } from '../fakes/samples.ts'

const SITE = { owner: '', name: 'site' }
const settings = { ...NO_SETTINGS, keep: 2 }

let serial = 0
function next(options: Parameters<typeof envelope>[1] = {}) {
  serial += 1
  return envelope(serial, options)
}

/** A write by somebody who reads the name now. */
function decided(machine: MachineBench, cid: number, versions = 0): Operation {
  const names = [{ ...SITE, settings, versions }]
  return pinOp(cid, next({ ifNameUnchangedSince: machine.nextIndex - 1, names }), SITE)
}

const listed = (cid: number, name = 'site'): Operation => ({
  ...next(),
  request: { kind: 'pin-many', pins: [loggedOf(cid, { name })] },
})
const unlisted = (cid: number): Operation => ({
  ...next(),
  request: { kind: 'unpin-many', removals: [{ cid: cidOf(cid) }] },
})

describe('a name with settings', () => {
  it('accepts only writes that were decided from its present row', () => {
    const machine = bench()
    const stale = decided(machine, 2)
    machine.run(decided(machine, 1))

    const published = pinOp(1, next(), { ...SITE, visibility: 'public' })
    const conflict = { kind: 'conflict' }
    expect(machine.run(stale, pinOp(3, next(), SITE), published)).toMatchObject([conflict, conflict, conflict])
    expect(machine.run(listed(4))).toMatchObject([{ refused: [{ code: 'name-conflict' }] }])
    expect(machine.run(decided(machine, 2))).toMatchObject([{ kind: 'pinned' }])
  })

  it('loses its row with its last version', () => {
    const machine = bench()
    machine.run(listed(1))
    machine.run(decided(machine, 2, 1))
    machine.run(unpinOp(2, next()))
    expect(tables(machine)['name-settings']).toBe(1)

    machine.run(unlisted(1))
    expect(tables(machine)['name-settings']).toBeUndefined()
  })

  it.each<[string, () => Operation[], string]>([
    ['a list', () => [listed(3)], 'conflict'],
    ['a removal', () => [unpinOp(1, next())], 'conflict'],
    ['a list of removals', () => [unlisted(1)], 'conflict'],
    ['a forgotten list', () => [listed(3), ...Array.from({ length: 40 }, (_, at) => listed(4 + at, 'x'))], 'conflict'],
    ['a list with other names', () => [listed(3, 'x')], 'pinned'],
  ])('gets its row only if the writer has seen all versions: %s', (_, meanwhile, kind) => {
    const machine = bench()
    machine.run(listed(1))
    const write = decided(machine, 2, 1)
    machine.run(...meanwhile())
    expect(machine.run(write)).toMatchObject([{ kind }])
  })
})

describe('a rename', () => {
  it('moves nothing if a row would become too large', () => {
    const machine = bench()
    const name = { owner: 'alice', name: 'site' }
    machine.run(pinOp(1, next(), name), ...Array.from({ length: 33 }, () => pinOp(2, next({ isNew: true }), name)))

    const rename = { ...name, to: 'x'.repeat(1024), cids: [cidOf(1), cidOf(2)], references: [] }
    expect(machine.run({ ...next(), request: { kind: 'rename', ...rename } })).toMatchObject([{ kind: 'refused' }])
    expect(record(machine, 1)?.pin.name).toBe('site')
  })
})
