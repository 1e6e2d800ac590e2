import { field, message, type ValueOf } from '@pinset/protocol'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'

import { UpgradeRequiredError } from '../../src/codec/limits.ts'
import {
  decodeAdmissionRecord,
  decodeMembershipEntry,
  encodeAdmissionRecord,
  membershipOf,
  toRaftMembership,
} from '../../src/codec/membership-codec.ts'
import { DECODED_OR_REFUSED, member, membershipEntry, verdict } from '../fakes/samples.ts'

const members = [member('a'), member('b', { suffrage: 'learner', addresses: [] })]
const { data } = membershipEntry(1, members)

/** The same fields without any limits. */
const anyMember = message('member', {
  peerId: [1, field.text()],
  storageId: [2, field.text()],
  name: [3, field.text()],
  addresses: [4, field.list(field.text(), 99)],
  suffrage: [5, field.uint()],
  wanted: [6, field.uint()],
  supportedVersion: [7, field.uint()],
})
const anyEntry = message('membership', {
  version: [1, field.uint()],
  next: [2, field.list(anyMember, 99)],
  cause: [
    3,
    message('cause', {
      op: [1, field.uint()],
      requestId: [3, field.bytes()],
      timeMs: [5, field.uint()],
    }),
  ],
  secrets: [7, field.list(field.bytes(), 2)],
  users: [6, field.list(message('user', { name: [1, field.text()], rest: [2, field.bytes()] }), 99)],
})
const good = anyEntry.decode(data)
const changed = (changes: Partial<ValueOf<typeof anyEntry>>): Uint8Array => anyEntry.encode({ ...good, ...changes })

describe('membership-codec', () => {
  it('decodeMembershipEntry() gives back the membership and its cause', () => {
    expect(decodeMembershipEntry(data)).toMatchObject({
      version: 1,
      next: { members },
      cause: { op: 'add-peer' },
    })
    expect(toRaftMembership(data)).toEqual({ voters: ['a'], learners: ['b'] })
  })

  it('decodeMembershipEntry() requires an upgrade for what it does not know, but who takes part can still be read', () => {
    for (const newer of [changed({ version: 2 }), changed({ cause: { ...good.cause, op: 8 } })]) {
      expect(() => decodeMembershipEntry(newer)).toThrow(UpgradeRequiredError)
      expect(toRaftMembership(newer)).toEqual({ voters: ['a'], learners: ['b'] })
    }
  })

  it('decodeMembershipEntry() refuses memberships that are none, and names the field', () => {
    const [first, second] = good.next
    if (first === undefined || second === undefined) throw new Error('no members')
    const broken: [string, Uint8Array][] = [
      ['no voter', changed({ next: [] })],
      ['no voter', changed({ next: [second] })],
      ['out of order or twice', changed({ next: [second, first] })],
      ['out of order or twice', changed({ next: [first, first] })],
      ['members[0].suffrage', changed({ next: [{ ...first, suffrage: 3 }] })],
      ['members[0].peerId', changed({ next: [{ ...first, peerId: '' }] })],
      ['members[0].storageId', changed({ next: [{ ...first, storageId: 'x/y' }] })],
      ['members[0].supportedVersion', changed({ next: [{ ...first, supportedVersion: 0 }] })],
      ['more than 64 items', changed({ next: Array.from({ length: 65 }, () => first) })],
      ['membership.secrets', changed({ secrets: [new Uint8Array(3)] })],
    ]
    for (const [why, bytes] of broken) expect(() => decodeMembershipEntry(bytes), why).toThrow(why)
  })

  it('membershipOf() decodes or refuses mutated bytes', () => {
    fc.assert(
      fc.property(fc.nat(data.length - 1), fc.nat(255), fc.nat(255), (at, value, next) => {
        const mutated = data.slice()
        mutated[at] = value
        mutated[(at + 1) % data.length] = next
        expect(verdict(() => membershipOf(mutated))).toMatch(DECODED_OR_REFUSED)
      }),
      { numRuns: 2000 },
    )
  })

  it('decodeAdmissionRecord() gives back the record and refuses others', () => {
    const record = { clusterId: 'ab'.repeat(32), epoch: 1, index: 7, members }
    expect(decodeAdmissionRecord(encodeAdmissionRecord(record))).toEqual(record)
    expect(() => encodeAdmissionRecord({ ...record, clusterId: 'x' })).toThrow('admission.clusterId')
    expect(() => encodeAdmissionRecord({ ...record, epoch: 0 })).toThrow('admission.epoch')
    expect(() => encodeAdmissionRecord({ ...record, index: 0 })).toThrow('admission.index')
    expect(() => encodeAdmissionRecord({ ...record, members: [] })).toThrow('no voter')
  })
})
