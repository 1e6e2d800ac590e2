import { DEFAULT_PIN_OPTIONS, InvalidRequestError, type PinRequest } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { describe, expect, it } from 'vitest'

import { validatePinRequest } from '../src/checks/validate-pin.ts'

const cid = CID.parse('bafybeigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi')
const request: PinRequest = { cid, ...DEFAULT_PIN_OPTIONS }

describe('validatePinRequest', () => {
  it('validatePinRequest() accepts valid requests', () => {
    const named = { ...request, name: 'Wörter, 👩‍🚀 and spaces', metadata: { key: '' } }
    expect(validatePinRequest(named)).toBe(named)
  })

  it.each([
    [-1, -1],
    [0, 0],
    [2, 0],
    [0, 64],
    [2, 2],
    [1, 3],
  ])('validatePinRequest() accepts the replication factors %d and %d', (replicationFactorMin, replicationFactorMax) => {
    const expireAtMs = Date.now() + 60_000
    const replicated = { ...request, replicationFactorMin, replicationFactorMax, expireAtMs, pinUpdate: cid }
    expect(validatePinRequest(replicated)).toBe(replicated)
  })

  it.each<[string, Partial<PinRequest>, RegExp]>([
    ['factors in the wrong order', { replicationFactorMin: 3, replicationFactorMax: 2 }, /smallest \(3\) is more than/],
    ['one factor for all peers', { replicationFactorMin: 2, replicationFactorMax: -1 }, /both must be -1/],
    ['a negative factor', { replicationFactorMin: -2 }, /factor -2 must be from 1 to 64, or -1 for all peers/],
    ['a factor above 64', { replicationFactorMax: 65 }, /factor 65 must be from 1 to 64/],
    ['a time in the past', { expireAtMs: Date.UTC(2020, 0, 1) }, /expire at 2020-01-01 00:00:00 UTC, which is not/],
    ['a time that clients cannot read', { expireAtMs: 8e15 }, /after the year 9999/],
    ['an escape sequence in a name', { name: '\u001b[2J' }, /the name contains the unprintable character U\+001B/],
    ['a C1 control in a name', { name: '\u009b2J' }, /U\+009B/],
    [
      'a line separator in metadata',
      { metadata: { key: 'a\u2028b' } },
      /the metadata value of "key" contains .* U\+2028/,
    ],
    ['a new line in a metadata key', { metadata: { 'a\nb': '' } }, /the metadata key "a\\nb" contains .* U\+000A/],
    ['a piece of Filecoin', { cid: CID.createV1(0xf101, createDigest(0x1012, new Uint8Array(32))) }, /its payload/],
    ['a piece in version 2', { cid: CID.createV1(0x55, createDigest(0x1011, new Uint8Array(34))) }, /its payload/],
    ['half a surrogate pair', { metadata: { '\ud800': '' } }, /U\+D800/],
  ])('validatePinRequest() refuses %s', (_, changes, message) => {
    expect(() => validatePinRequest({ ...request, ...changes })).toThrow(InvalidRequestError)
    expect(() => validatePinRequest({ ...request, ...changes })).toThrow(message)
  })
})
