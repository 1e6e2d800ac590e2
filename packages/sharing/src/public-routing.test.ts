import { parseCid } from '@pinset/model'
import { setImmediate as turn } from 'node:timers/promises'
import { expect, it } from 'vitest'

import { createPublicRouting } from './public-routing.ts'

const RECORD = { owner: '', name: 'site', bytes: Uint8Array.of(1), expiresMs: Infinity }

/** @param unappliedKind - what an unapplied entry may change. */
function findRecord(unappliedKind?: string, started = Promise.resolve()): Promise<unknown> {
  const served = { started, candidates: async () => [{ cid: parseCid('bafkqaaa') }] }
  const peer = { consensus: { all: () => new Map() }, served }
  const routing = createPublicRouting(peer as never, [{ findRecords: () => [RECORD] }], {
    mayChange: ({ kind }) => kind === unappliedKind,
  })
  return routing.findRecord('key')
}

it.each(['extension', 'name', 'pin'])('serves no record while an unapplied entry may change its %s', async (kind) => {
  await expect(findRecord(kind)).rejects.toMatchObject({ code: 'ERR_NO_LEADER' })
})

it('serves a record only after the wait for the catch-up', async () => {
  const started = Promise.withResolvers<void>()
  const found = findRecord(undefined, started.promise)
  expect(await Promise.race([found, turn('waits')])).toBe('waits')
  started.resolve()
  expect(await found).toBe(RECORD)
})
