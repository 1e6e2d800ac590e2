import { describe, expect, it } from 'vitest'

import { decodeOperation } from '../../src/codec/entry-codec.ts'
import { toHex } from '../../src/codec/fields.ts'
import { decodeMembershipEntry } from '../../src/codec/membership-codec.ts'
import { encodePinContent } from '../../src/codec/pin-codec.ts'
import { fingerprintOf } from '../../src/codec/rpc-messages.ts'
import { encodeExpiryQueue, encodeIdempotencyRow, encodeOriginRow, encodePinRow } from '../../src/machine/rows.ts'
import { cidOf, envelope, member, membershipEntry, peer, pinOf, pinOp, unpinOp } from '../fakes/samples.ts'

const pin = pinOf(1, {
  name: 'é',
  metadata: { 9: 'a', 10: 'b' },
  expireAtMs: 0,
  pinUpdate: cidOf(2),
  origins: ['/o'],
  userAllocations: [peer('u')],
  allocations: [peer('a')],
})
const pins = [pin, pinOf(2)]
const fingerprint = new Uint8Array(32).fill(1)
const finished = {
  kind: 'refused',
  revision: 9,
  modifiedIndex: 3,
  reason: 2,
  fingerprint: fingerprint.slice(0, 8),
} as const

/** An encoder without protobufjs wrote these bytes. Never change them: peers have such bytes on disk. */
describe('stored bytes', () => {
  it.each([
    [
      'a pin row',
      encodePinRow({ content: encodePinContent(pin), timestampMs: 2 ** 41, modifiedIndex: 5 }),
      '0a6f0a240170122000000000000000000000000000000000000000000000000000000000000000012202c3a92801320175380042070a02313012016242060a01391201614a2401701220000000000000000000000000000000000000000000000000000000000000000252022f6f5a0161108080808080401805',
    ],
    [
      'an origin row',
      encodeOriginRow({ lowWater: 4, open: new Map([[6, finished]]) }),
      '080410091a12080218022003280232080101010101010101',
    ],
    [
      'an idempotency row',
      encodeIdempotencyRow({ fingerprint, revision: 2, outcome: { kind: 'conflict', modifiedIndex: 0 }, dueMs: 7 }),
      '0a20010101010101010101010101010101010101010101010101010101010101010110021a0218002007',
    ],
    [
      'the expiry queue',
      encodeExpiryQueue({ head: 1, tail: 2, headDueMs: 3, skippedMs: -(2 ** 40) }),
      '08011002180320ffffffffff3f',
    ],
    [
      'a fingerprint',
      fingerprintOf({ request: { kind: 'pin-many', pins }, ifModifiedIndex: null, serviceRequest: '' }),
      'c00162baa894987c3eb4dadc10da9d922219832d7dc50130168ffc9020ee2b77',
    ],
  ])('%s has the same bytes in every version', (_, bytes, hex) => {
    expect(toHex(bytes)).toBe(hex)
  })

  it.each([
    [
      'pin',
      pinOp(1, envelope(1)),
      '080110011a3412090a01611202733118012080d095ffbc313220000000000000000000000000000000000000000000000000000000000000000022310a280a2401701220000000000000000000000000000000000000000000000000000000000000000128011080d095ffbc31',
    ],
    [
      'unpin',
      unpinOp(1, envelope(2)),
      '080210011a3412090a01611202733118022080d095ffbc313220000000000000000000000000000000000000000000000000000000000000000022260a24017012200000000000000000000000000000000000000000000000000000000000000001',
    ],
    [
      'pin-many',
      { kind: 'pin-many', version: 1, envelope: envelope(3), pins },
      '080810011a3412090a01611202733118032080d095ffbc313220000000000000000000000000000000000000000000000000000000000000000022b5010a422801320175380042070a02313012016242060a01391201614a2401701220000000000000000000000000000000000000000000000000000000000000000252022f6f0a022801122401701220000000000000000000000000000000000000000000000000000000000000000112240170122000000000000000000000000000000000000000000000000000000000000000021a02c3a91a002201612a01012a0100300130013880d095ffbc313880d095ffbc31',
    ],
    [
      'unpin-many',
      { kind: 'unpin-many', version: 1, envelope: envelope(4), cids: [cidOf(1)] },
      '081210011a3412090a01611202733118042080d095ffbc31322000000000000000000000000000000000000000000000000000000000000000002224017012200000000000000000000000000000000000000000000000000000000000000001',
    ],
  ])('a stored %s operation can be read', (_, operation, hex) => {
    expect(decodeOperation(fromHex(hex))).toEqual(operation)
  })

  it('a stored membership can be read', () => {
    const stored = fromHex(
      '0801122c0a0161120273311a0161221a2f6970342f3132372e302e302e312f7463702f312f7032702f612801300138011a1408031a090a01611202733118012880d095ffbc31',
    )
    expect(decodeMembershipEntry(stored)).toEqual(decodeMembershipEntry(membershipEntry(1, [member('a')]).data))
  })
})

function fromHex(hex: string): Uint8Array {
  return Uint8Array.from(Buffer.from(hex, 'hex'))
}
