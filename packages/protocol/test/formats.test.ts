import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import * as z from 'zod'

import {
  describeExtension,
  describeProtoFiles,
  findBreaks,
  listAdditions,
  listOpenVersions,
} from '../../../scripts/formats/records.ts'
import { describeSchema } from '../src/describe-schema.ts'
import { field, neededExtensionVersion, neededVersion, pb } from '../src/index.ts'

const lines = describeProtoFiles(join(import.meta.dirname, '..', '..', '..'))

describe('neededVersion()', () => {
  // As if versions 2, 3 and 4 had added these parts.
  const later = ['field Pin 17 ', 'field PinsetRequest 6 ', 'value PinMode 2 '].map((start) =>
    lines.filter((line) => line.startsWith(start)),
  )
  const first = [...lines.filter((line) => !later.flat().includes(line)), describeExtension('old', 'Pin')]
  const additions = listAdditions([first, ...later, [describeExtension('new', 'Pin')]])

  it.each([
    ['an old command', 1, { pin: { name: 'a' } }],
    ['a new field with its default', 1, { pin: { mode: 1, version: 0 } }],
    ['a new field', 2, { pin: { name: 'a', version: 2 } }],
    ['a new command', 3, { setQuota: {} }],
    ['a new value of an enum', 4, { pin: { mode: 2, version: 2 } }],
  ])('%s needs version %i', (_what, version, request) => {
    const bytes = pb.PinsetCommand.encode({ request, actor: 'a' }).finish()
    expect(neededVersion('PinsetCommand', bytes, additions)).toBe(version)
  })

  it.each([
    ['old', { name: 'a' }, 1],
    ['old', { version: 2 }, 2],
    ['new', {}, 5],
  ])('the %s extension with the command %j needs version %i', (name, command, version) => {
    expect(neededExtensionVersion(name, pb.Pin.encode(command).finish(), additions)).toBe(version)
  })
})

describe('the next version of the formats', () => {
  const name = field.text({ max: 8 })
  const describeCall = (shape: z.ZodRawShape) => describeSchema('json a.b request', field.list(z.object(shape), 2))
  const breaksOf = (shape: z.ZodRawShape) => findBreaks([describeCall({ name })], describeCall(shape))

  it('is the only version that may be recorded after a release', () => {
    expect(listOpenVersions([lines], 1)).toEqual([2])
    expect(listOpenVersions([lines, []], 1)).toEqual([2, 3])
  })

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
