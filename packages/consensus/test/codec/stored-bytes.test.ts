import { describe, expect, it } from 'vitest'

import { toHex } from '../../../replica/src/codec/fields.ts'
import { decodeMembershipEntry } from '../../../replica/src/codec/membership-codec.ts'
import { decodeOperation } from '../../src/codec/entry-codec.ts'
import { fingerprintOf } from '../../src/codec/rpc-messages.ts'
import { encodeExpiryQueue, encodeIdempotencyRow, encodeOriginRow, encodePinRow } from '../../src/machine/rows.ts'
import { cidOf, envelope, loggedOf, member, membershipEntry, peer, pinOp, unpinOp } from '../fakes/samples.ts'

const successor = `${cidOf(3).toString()}-0123456789abcdef`
const pin = loggedOf(1, {
  owner: 'o',
  version: 2,
  keep: 3,
  source: 's',
  isPartial: true,
  successor,
  name: 'é',
  metadata: { 9: 'a', 10: 'b' },
  expireAtMs: 0,
  pinUpdate: cidOf(2),
  origins: ['/o'],
  userAllocations: [peer('u')],
  allocations: [peer('a')],
})
const pins = [pin, loggedOf(2, { bytes: 0 })]
const fingerprint = new Uint8Array(32).fill(1)
const finished = {
  kind: 'refused',
  revision: 9,
  modifiedIndex: 3,
  reason: 2,
  createdMs: 5,
  fingerprint: fingerprint.slice(0, 8),
} as const

/** An encoder without protobufjs wrote these bytes. Never change them: peers have such bytes on disk. */
describe('stored bytes', () => {
  it.each([
    [
      'a pin row',
      encodePinRow({ requests: [{ ...pin, bytes: undefined }], allocations: [peer('a')], bytes: 7, modifiedIndex: 5 }),
      '0a2401701220000000000000000000000000000000000000000000000000000000000000000112ad012202c3a92801320175380042070a02313012016242060a01391201614a2401701220000000000000000000000000000000000000000000000000000000000000000252022f6f7a016f800180d095ffbc318801029001039a010173a00101aa014c626166796265696161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616d2d3031323334353637383961626364656618052201612807',
    ],
    [
      'an origin row',
      encodeOriginRow({ lowWater: 4, open: new Map([[6, finished]]) }),
      '080410091a140802180220032802320801010101010101013805',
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
      fingerprintOf({ request: { kind: 'pin-many', pins }, ifModifiedIndex: null, isNew: false }),
      'cafedb9650510bf1d154e05665aaa9cb12f25effd21e62c88b54b8fdb88cb5c1',
    ],
  ])('%s has the same bytes in every version', (_, bytes, hex) => {
    expect(toHex(bytes)).toBe(hex)
  })

  it.each([
    [
      'pin',
      pinOp(1, envelope(1)),
      '080110011a3412090a01611202733118012080d095ffbc313220000000000000000000000000000000000000000000000000000000000000000022300a240170122000000000000000000000000000000000000000000000000000000000000000012801800180d095ffbc31',
    ],
    [
      'unpin',
      unpinOp(1, envelope(2)),
      '080210011a3412090a01611202733118022080d095ffbc313220000000000000000000000000000000000000000000000000000000000000000022260a24017012200000000000000000000000000000000000000000000000000000000000000001',
    ],
    [
      'pin-many',
      { kind: 'pin-many', version: 1, envelope: envelope(3), pins },
      '080810011a3412090a01611202733118032080d095ffbc3132200000000000000000000000000000000000000000000000000000000000000000229a020a9e012801320175380042070a02313012016242060a01391201614a2401701220000000000000000000000000000000000000000000000000000000000000000252022f6f7a016f9001039a010173a00101aa014c626166796265696161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616d2d303132333435363738396162636465660a022801122401701220000000000000000000000000000000000000000000000000000000000000000112240170122000000000000000000000000000000000000000000000000000000000000000021a02c3a91a002201612a01012a0100300130013880d095ffbc313880d095ffbc314000400148024800',
    ],
    [
      'unpin-many',
      {
        kind: 'unpin-many',
        version: 1,
        envelope: envelope(4),
        removals: [{ cid: cidOf(1), owner: '', requestId: successor }],
      },
      '081210011a3412090a01611202733118042080d095ffbc313220000000000000000000000000000000000000000000000000000000000000000022760a2401701220000000000000000000000000000000000000000000000000000000000000000112001a4c626166796265696161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616d2d30313233343536373839616263646566',
    ],
    [
      'update-many',
      {
        kind: 'update-many',
        version: 1,
        envelope: envelope(5),
        updates: [{ cid: cidOf(1), bytes: 7, allocations: [peer('a')] }],
      },
      '081410011a3412090a01611202733118052080d095ffbc3132200000000000000000000000000000000000000000000000000000000000000000222b0a2401701220000000000000000000000000000000000000000000000000000000000000000110071a0161',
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
