import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import * as z from 'zod'

import { describeProtoFiles, findBreaks, listAdditions } from '../../../scripts/formats/records.ts'
import { describeSchema } from '../src/describe-schema.ts'
import { field, neededVersion, pb } from '../src/index.ts'

const lines = describeProtoFiles(join(import.meta.dirname, '..'))

describe('neededVersion()', () => {
  // As if versions 2, 3 and 4 had added these parts.
  const later = ['field User 8 ', 'field PinsetRequest 10 ', 'value Scope 4 '].map((start) =>
    lines.filter((line) => line.startsWith(start)),
  )
  const additions = listAdditions([lines.filter((line) => !later.flat().includes(line)), ...later])
  const addUser = (user: object): object => ({ user: { addUser: { user } } })

  it.each([
    ['an old command', 1, { pin: { name: 'a' } }],
    ['a new field with its default', 1, addUser({ scope: 1, visibility: 0 })],
    ['a new field', 2, addUser({ name: 'ci', visibility: 2 })],
    ['a new command', 3, { deny: {} }],
    ['a new value of an enum', 4, addUser({ scope: 4, visibility: 2 })],
  ])('%s needs version %i', (_what, version, request) => {
    const bytes = pb.PinsetCommand.encode({ request, actor: 'a' }).finish()
    expect(neededVersion('PinsetCommand', bytes, additions)).toBe(version)
  })
})

describe('the next version of the formats', () => {
  const name = field.text({ max: 8 })
  const describeCall = (shape: z.ZodRawShape) => describeSchema('json a.b request', field.list(z.object(shape), 2))
  const breaksOf = (shape: z.ZodRawShape) => findBreaks([describeCall({ name })], describeCall(shape))

  it('may add an optional field, or a call', () => {
    expect(breaksOf({ name, more: z.object({ name }).optional() })).toEqual([])
    expect(findBreaks([lines], [...lines, ...describeCall({ name })])).toEqual([])
  })

  it('may not require a new field, remove a field or change a limit', () => {
    expect(breaksOf({ name, more: name })).toEqual([expect.stringContaining('make it optional')])
    expect(breaksOf({})).toEqual([expect.stringContaining('changed or removed')])
    expect(breaksOf({ name: field.text({ max: 9 }) })).toEqual([expect.stringContaining('text 0..8')])
  })
})
