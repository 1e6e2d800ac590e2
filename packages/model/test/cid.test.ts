import * as fc from 'fast-check'
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { describe, expect, it } from 'vitest'

import { attempt, bytesKey, cidFromBytes, cidText, parseCid } from '../src/index.ts'

describe('cid.ts', () => {
  it.each([0, 1, 2, 3, 4, 32, 127, 128, 5000])('reads and writes a digest of %i bytes like multiformats', (length) => {
    const digest = Uint8Array.from({ length }, (_, at) => 255 - at * 7)
    for (const codec of [0x55, 0x80, 0x0129]) {
      for (const hash of [0x00, 0x12, 0x80, 0xb220]) {
        const cid = CID.createV1(codec, createDigest(hash, digest))
        expect(cidText(cid)).toBe(cid.toString())
        expect(parseCid(cid.toString())).toEqual(cid)
        expect(cidFromBytes(cid.bytes)).toEqual(cid)
        expect(() => cidFromBytes(cid.bytes.subarray(0, -1))).toThrow(Error)
      }
    }
  })

  it('accepts the same texts in base32 as multiformats', () => {
    const texts = fc.string({ unit: fc.constantFrom(...'aaabeq27A1=ü'.split('')), maxLength: 6 })
    fc.assert(
      fc.property(fc.constantFrom('bafkqa', 'bafkqaaa', 'bafkqaal', 'bafkqaat'), texts, (start, end) => {
        expect(attempt(() => parseCid(start + end))?.bytes).toEqual(attempt(() => CID.parse(start + end))?.bytes)
      }),
      { numRuns: 1000 },
    )
  })
})

describe('bytesKey', () => {
  it.each([0, 36, 4097, 1_000_000])('has one character for each of %i bytes', (length) => {
    const bytes = Uint8Array.from({ length }, (_, at) => at * 7)
    expect(bytesKey(bytes)).toBe(Buffer.from(bytes).toString('latin1'))
  })
})
