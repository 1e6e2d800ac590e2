import { CorruptError } from '@pinset/interface'
import * as fc from 'fast-check'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { describe, expect, it } from 'vitest'

import { choice, field, message, type ValueOf } from '../src/index.ts'

const inner = message('inner', { serial: [1, field.uint({ min: 1 })], note: [2, field.text({ max: 1000 })] })

/** A message with a field of every type. */
const everything = message('everything', {
  number: [1, field.uint()],
  difference: [2, field.sint({ min: -(2 ** 52), max: 2 ** 52 })],
  isOn: [3, field.bool],
  checksum: [4, field.fixed32],
  data: [5, field.bytes()],
  text: [6, field.text({ max: 100_000 })],
  peer: [7, field.id(/^[a-z0-9]+$/, 64)],
  mode: [8, field.word({ fast: 1, slow: 2 })],
  cid: [9, field.cid(100)],
  limit: [10, field.optional(field.uint())],
  names: [11, field.list(field.text(), 5)],
  parts: [12, field.list(inner, 5)],
  labels: [13, field.textMap({ maxEntries: 5, maxKeyBytes: 100, maxValueBytes: 100 })],
  wrapped: [14, field.part('value', field.uint())],
})
type Everything = ValueOf<typeof everything>

const text = fc.string({ unit: 'grapheme', maxLength: 20 })
const value: fc.Arbitrary<Everything> = fc.record({
  number: fc.maxSafeNat(),
  difference: fc.integer({ min: -(2 ** 40), max: 2 ** 40 }),
  isOn: fc.boolean(),
  checksum: fc.integer({ min: 0, max: 0xffff_ffff }),
  data: fc.oneof(
    fc.uint8Array({ maxLength: 300 }),
    fc.nat(100_000).map((length) => new Uint8Array(length).fill(7)),
  ),
  text: fc.oneof(
    text,
    fc.nat(50_000).map((length) => 'x'.repeat(length)),
  ),
  peer: fc.stringMatching(/^[a-z0-9]{1,64}$/),
  mode: fc.constantFrom('fast', 'slow'),
  cid: fc
    .constantFrom(
      'QmbWqxBEKC3P8tqsKc98xmWNzrzDtRLMiMPL8wBuTGsMnR',
      'bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku',
    )
    .map((each) => CID.parse(each)),
  limit: fc.option(fc.maxSafeNat()),
  names: fc.array(text, { maxLength: 5 }),
  parts: fc.array(fc.record({ serial: fc.integer({ min: 1 }), note: text }), { maxLength: 5 }),
  labels: fc.dictionary(fc.stringMatching(/^\w{1,9}$/), text, { maxKeys: 5, noNullPrototype: true }),
  wrapped: fc.nat(),
})

/** @returns null if the bytes are refused. */
function decodeOrNull(bytes: Uint8Array): Everything | null {
  try {
    return everything.decode(bytes)
  } catch (error) {
    if (error instanceof CorruptError) return null
    throw error
  }
}

describe('message', () => {
  it('decode(encode(value)) returns the value, and messages do not overwrite each other', () => {
    fc.assert(
      fc.property(fc.array(value, { minLength: 1, maxLength: 4 }), (values) => {
        const encoded = values.map((each) => everything.encode(each))
        expect(encoded.map((each) => everything.decode(each))).toEqual(values)
      }),
      { numRuns: 60 },
    )
  })

  it('decode() of random bytes returns a value that can be encoded, or throws a CorruptError', () => {
    const edits = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 4 })
    fc.assert(
      fc.property(value, edits, fc.nat(), (original, changes, cut) => {
        const bytes = everything.encode({ ...original, data: new Uint8Array(3), text: 'x' }).slice()
        for (const [at, byte] of changes) bytes[at % bytes.length] = byte
        const decoded = decodeOrNull(cut % 2 === 0 ? bytes : bytes.slice(0, cut % bytes.length))
        const again = decoded === null ? null : everything.decode(everything.encode(decoded))
        expect(again).toEqual(decoded)
      }),
      { numRuns: 1000 },
    )
  })

  it('uses the encoding of protobuf', () => {
    // The examples of https://protobuf.dev/programming-guides/encoding/
    expect([...message('Test1', { a: [1, field.uint()] }).encode({ a: 150 })]).toEqual([0x08, 0x96, 0x01])
    expect([...message('Test2', { b: [2, field.text()] }).encode({ b: 'testing' })]).toEqual([
      0x12, 0x07, 0x74, 0x65, 0x73, 0x74, 0x69, 0x6e, 0x67,
    ])
    const zigzag = message('zigzag', { n: [1, field.sint({ min: -(2 ** 31), max: 2 ** 31 - 1 })] })
    expect([...zigzag.encode({ n: -2 })]).toEqual([0x08, 0x03])
  })

  it('skips the fields of newer versions, and uses the last value of a repeated field', () => {
    const newer = message('newer', { serial: [1, field.uint()], extra: [5, field.text()], more: [6, field.fixed32] })
    const bytes = newer.encode({ serial: 7, extra: 'x', more: 1 })
    expect(inner.decode(bytes)).toEqual({ serial: 7, note: '' })
    expect(inner.decode(Uint8Array.of(...bytes, 0x08, 9))).toEqual({ serial: 9, note: '' })
  })

  it('names the wrong field when decoding and encoding', () => {
    const outer = message('outer', { parts: [1, field.list(inner, 2)] })
    const parts = [{ serial: 1, note: '' }]
    expect(() => outer.encode({ parts: [...parts, { serial: 0, note: '' }] })).toThrow(
      'outer.parts[1].serial: 0 is not',
    )
    expect(() => outer.encode({ parts: [...parts, ...parts, ...parts] })).toThrow('outer.parts: 3 items')
    expect(() => outer.decode(Uint8Array.of(0x0a, 0))).toThrow('outer.parts[0].serial: missing')
    expect(() => outer.decode(Uint8Array.of(0x0a, 9))).toThrow('outer.parts[0]: the message ends too early')
    expect(() => inner.decode(Uint8Array.of(0x0d, 0, 0, 0, 0))).toThrow('1 is known here with another type')
  })
})

describe('message with values that decode() would refuse', () => {
  const small = message('small', {
    cid: [1, field.cid(40)],
    text: [2, field.text()],
    labels: [3, field.textMap({ maxEntries: 5, maxKeyBytes: 9, maxValueBytes: 9 })],
  })
  const cidOf = (length: number): CID => CID.createV1(0x55, identity.digest(new Uint8Array(length)))
  const value = { cid: cidOf(36), text: '\u{1f600}', labels: {} }

  it.each<[string, Partial<typeof value>, string]>([
    ['a CID that is too long', { cid: cidOf(37) }, 'small.cid: 41 bytes, must be 1 to 40'],
    ['half a surrogate pair', { text: 'a\ud800' }, 'small.text: not a Unicode text'],
    [
      'keys that UTF-8 cannot tell apart',
      { labels: { '\ud800': '', '\ud801': '' } },
      'small.labels.key: not a Unicode',
    ],
  ])('encode() refuses %s', (_, changes, message) => {
    expect(small.decode(small.encode(value))).toEqual(value)
    expect(() => small.encode({ ...value, ...changes })).toThrow(message)
  })

  it('encode() corrects a note for people instead of refusing it', () => {
    const note = message('note', { text: [1, field.note(30)] })
    expect(note.decode(note.encode({ text: '123456789\u{1f600}' }))).toEqual({ text: '123456789\ufffd' })
  })
})

describe('choice', () => {
  it('has one of its kinds, with the fields of that kind', () => {
    const frame = choice('frame', { part: [1, inner], credit: [2, field.uint(), 'bytes'] })
    for (const each of [{ kind: 'part', serial: 1, note: 'x' } as const, { kind: 'credit', bytes: 0 } as const])
      expect(frame.decode(frame.encode(each))).toEqual(each)
    expect(() => frame.decode(new Uint8Array(0))).toThrow('frame: not of a known kind')
  })
})
