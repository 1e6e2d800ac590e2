import { parseDenyRule } from '@pinset/dag'
import { expect, it } from 'vitest'

import { toCommand } from '../src/codec/command-codec.ts'
import { findUnapplied } from '../src/unapplied.ts'

it('reports a deny rule that is in the log, but not applied', async () => {
  const unapplied = await findUnapplied(async (visit) => {
    visit(toCommand({ kind: 'deny', rules: [parseDenyRule('/ipns/example.org')], remove: false }, {}))
    return { lastIndex: 1, isComplete: true, isDecided: () => false, isDataLost: () => false }
  })
  expect(unapplied.mayChange({ kind: 'denylist' })).toBe(true)
})
