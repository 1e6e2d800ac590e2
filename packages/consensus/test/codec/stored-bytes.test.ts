import { describe, expect, it } from 'vitest'

import { toHex } from '../../../replica/src/codec/fields.ts'
import { decodeMembershipEntry } from '../../../replica/src/codec/membership-codec.ts'
import { SUBMITTERS } from '../../../replica/src/state/submitters.ts'
import { commandCodec, toCommand } from '../../src/codec/command-codec.ts'
import type { PinsetRequest } from '../../src/codec/pin-codec.ts'
import { PIN_KEYS } from '../../src/machine/idempotency-table.ts'
import { PINS } from '../../src/machine/pin-table.ts'
import { TOTALS } from '../../src/machine/totals.ts'
import { cidOf, loggedOf, member, membershipEntry, peer } from '../fakes/samples.ts'

const successor = `${cidOf(3).toString()}-0123456789abcdef`
const pin = loggedOf(1, {
  owner: 'o',
  version: 2,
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
const idempotencyKey = '018bcfe5-6800-7abc-8def-0123456789ab'

/** Never change these bytes: peers have such bytes on disk. */
describe('stored bytes', () => {
  it.each([
    [
      'a pin row',
      PINS.encode({ requests: [{ ...pin, bytes: undefined }], allocations: [peer('a')], bytes: 7, modifiedIndex: 5 }),
      '0a2401701220000000000000000000000000000000000000000000000000000000000000000112a6012202c3a92801320175380042070a02313012016242060a01391201614a2401701220000000000000000000000000000000000000000000000000000000000000000252022f6f7a016f800180d095ffbc31880102a00101aa014c626166796265696161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616d2d3031323334353637383961626364656618052201612807',
    ],
    ['a submitter row', SUBMITTERS.encode({ lowWater: 4, offsets: [2] }), '0804120102'],
    [
      'the totals',
      TOTALS.encode({
        pins: 1,
        sums: [{ peerId: 'a', pins: 1, bytes: 2, unknownSizes: 3 }],
        shards: 0,
        shardsIndex: 0,
      }),
      '080112090a0161100118022003',
    ],
    [
      'an idempotency row',
      PIN_KEYS.keys.encode({ fingerprint, revision: 2, outcome: { kind: 'conflict', modifiedIndex: 0 }, dueMs: 7 }),
      '0a20010101010101010101010101010101010101010101010101010101010101010110021a0218002007',
    ],
    [
      'the expiry queue',
      PIN_KEYS.queue.encode({ timeMs: 0, head: 1, tail: 2, headDueMs: 3, skippedMs: -(2 ** 40) }),
      '08011002180320ffffffffff3f',
    ],
    [
      'a fingerprint',
      toCommand({ kind: 'pin-many', pins }, { idempotencyKey }).idempotency?.fingerprint as Uint8Array,
      'df6995c52f1680a34183558357dd11f53083246bd2619799310b710ede6cca7e',
    ],
  ])('%s has the same bytes in every version', (_, bytes, hex) => {
    expect(toHex(bytes)).toBe(hex)
  })

  it.each<[string, PinsetRequest, string]>([
    [
      'pin',
      { kind: 'pin', pin: loggedOf(1) },
      '0a320a300a240170122000000000000000000000000000000000000000000000000000000000000000012801800180d095ffbc3118002a05616c696365',
    ],
    [
      'unpin',
      { kind: 'unpin', removal: { cid: cidOf(1) } },
      '0a2812260a2401701220000000000000000000000000000000000000000000000000000000000000000118002a05616c696365',
    ],
    [
      'pin-many',
      { kind: 'pin-many', pins },
      '0a96021a93020a97012801320175380042070a02313012016242060a01391201614a2401701220000000000000000000000000000000000000000000000000000000000000000252022f6f7a016fa00101aa014c626166796265696161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616d2d303132333435363738396162636465660a022801122401701220000000000000000000000000000000000000000000000000000000000000000112240170122000000000000000000000000000000000000000000000000000000000000000021a02c3a91a002201612a01012a0100300130013880d095ffbc313880d095ffbc31400040014802480018002a05616c696365',
    ],
    [
      'unpin-many',
      { kind: 'unpin-many', removals: [{ cid: cidOf(1), owner: '', requestId: successor }] },
      '0a7a22780a760a2401701220000000000000000000000000000000000000000000000000000000000000000112001a4c626166796265696161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616161616d2d3031323334353637383961626364656618002a05616c696365',
    ],
    [
      'update-many',
      { kind: 'update-many', updates: [{ cid: cidOf(1), bytes: 7, allocations: [peer('a')] }] },
      '0a2f2a2d0a2b0a2401701220000000000000000000000000000000000000000000000000000000000000000110071a016118002a05616c696365',
    ],
  ])('a stored %s command can be read', (_, request, hex) => {
    expect(commandCodec.decode(fromHex(hex))).toEqual(toCommand(request, { actor: 'alice', ifModifiedIndex: 0 }))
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
