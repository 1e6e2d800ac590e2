/** What the report of a holder does to the requests without a visibility. */
import { visibilityOf } from '@pinset/model'
import { describe, expect, it } from 'vitest'

import type { LoggedRequest, LoggedUpdate } from '../../src/codec/pin-codec.ts'
import { reservedRowBytes } from '../../src/machine/pin-row-codec.ts'
import { withProvenance } from '../../src/machine/pin-row.ts'
import { PINS } from '../../src/machine/pin-table.ts'
import { bench, record } from '../fakes/machine-bench.ts'
import { cidOf, envelope, type Operation, pinOp, unpinOp } from '../fakes/samples.ts'

let serial = 0
const pin = (owner: string, options: Partial<LoggedRequest> = {}): Operation =>
  pinOp(1, envelope(++serial), { owner, ...options })
const unpin = (owner: string): Operation => unpinOp(1, envelope(++serial), { owner })

function report(provenance: LoggedUpdate['provenance'], ifMode: LoggedUpdate['ifMode'] = 'recursive'): Operation {
  const updates = [{ cid: cidOf(1), allocations: [], provenance, ifMode }]
  return { ...envelope(++serial), request: { kind: 'update-many', updates } }
}

const [DIRECT, PRIVATE] = [{ mode: 'direct' }, { visibility: 'private' }] as const

describe('a pin without a visibility', () => {
  it.each([
    ['private', 'before its report', [pin('a')]],
    ['public', 'if it is foreign', [pin('a'), report('foreign')]],
    ['private', 'if it was uploaded', [pin('a'), report('uploaded'), report('foreign')]],
    ['private', 'if a private request came first', [pin('a'), pin('b', PRIVATE), report('foreign')]],
    ['public', 'if a private request came later', [pin('a'), report('foreign'), pin('b', PRIVATE)]],
    ['private', 'if its owner hides it', [pin('a'), report('foreign'), pin('a', PRIVATE)]],
    ['public', 'if it has joined a foreign pin', [pin('a'), report('foreign'), pin('b'), unpin('a')]],
    ['private', 'if the publisher has left', [pin('a', { visibility: 'public' }), pin('b'), unpin('a')]],
    ['private', 'if it gets more blocks', [pin('a', DIRECT), report('foreign', 'direct'), pin('b')]],
    ['private', 'after a report about fewer blocks', [pin('a', DIRECT), pin('b'), report('foreign', 'direct')]],
  ])('is %s %s', (visibility, _, operations) => {
    const machine = bench()
    machine.run(...operations)

    const found = record(machine, 1)
    expect(found && visibilityOf(found.pin)).toBe(visibility)
  })

  // Nothing can refuse a report, and a row above its limit would halt every peer.
  it.each(['foreign', 'uploaded'] as const)('has room in its row for the report %s', (provenance) => {
    const machine = bench()
    machine.run(...Array.from({ length: 150 }, (_, length) => pin('a', { name: 'n'.repeat(length) })))
    const row = { requests: record(machine, 1)?.requests ?? [], allocations: [], modifiedIndex: 1 }

    const reported = withProvenance(row, provenance, () => true)
    expect(PINS.encode(reported).length).toBeLessThanOrEqual(reservedRowBytes(row))
  })
})
