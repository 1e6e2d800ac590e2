import { CorruptError, InvalidRequestError, PIN_LIMITS } from '@pinset/interface'
import { pb } from '@pinset/protocol'
import * as fc from 'fast-check'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { describe, expect, it } from 'vitest'

import { LOG_LIMITS, UpgradeRequiredError } from '../../../replica/src/codec/limits.ts'
import {
  decodeBatch,
  decodeEntries,
  decodeOperation,
  encodeBatch,
  encodeOperation,
  type Operation,
} from '../../src/codec/entry-codec.ts'
import { idempotencyKeyTimeMs, parseIdempotencyKey } from '../../src/codec/fields.ts'
import { encodeRequest, type LoggedRequest } from '../../src/codec/pin-codec.ts'
import { decodeProposedOperation, encodeProposedOperation } from '../../src/codec/rpc-codec.ts'
import { fingerprintOf } from '../../src/codec/rpc-messages.ts'
import {
  cidOf,
  DECODED_OR_REFUSED,
  entryOf,
  envelope,
  keyOf,
  loggedOf,
  operationsEntry,
  peer,
  pinOp,
  START_MS,
  unpinOp,
  verdict,
} from '../fakes/samples.ts'

const text = (maxLength: number) => fc.string({ unit: 'grapheme', maxLength })
const peerId = fc.stringMatching(/^[A-Za-z0-9]{1,60}$/).map(peer)

const owner = fc.constantFrom('', 'alice')
const requestId = fc.nat(9).map((number) => `${cidOf(number).toString()}-0123456789abcdef`)
const optional = <Value>(value: fc.Arbitrary<Value>) => fc.option(value, { nil: undefined })

const pin = fc.record({
  cid: fc.nat(1000).map(cidOf),
  replicationFactorMin: fc.integer({ min: -1, max: 64 }),
  replicationFactorMax: fc.integer({ min: -1, max: 64 }),
  name: text(20),
  mode: fc.constantFrom('recursive' as const, 'direct' as const),
  userAllocations: fc.array(peerId, { maxLength: 3 }),
  expireAtMs: fc.option(fc.maxSafeNat()),
  metadata: fc.dictionary(
    fc.oneof(
      text(10).filter((key) => key.length > 0),
      fc.constantFrom('__proto__', 'constructor'),
    ),
    text(20),
    { maxKeys: 4 },
  ),
  pinUpdate: fc.option(fc.nat(1000).map(cidOf)),
  origins: fc.array(
    fc.nat(9).map((number) => `/ip4/10.0.0.${number}/p2p/x`),
    { maxLength: 3 },
  ),
  allocations: fc.array(peerId, { maxLength: 3 }),
  owner,
  createdMs: fc.maxSafeNat(),
  version: fc.nat(),
  keep: fc.nat(),
  source: text(20),
  isPartial: fc.boolean(),
  successor: optional(requestId),
  bytes: optional(fc.nat()),
})

const someEnvelope = fc
  .record({
    startedMs: fc.maxSafeNat(),
    origin: peerId,
    storageId: fc.stringMatching(/^[a-f0-9]{1,32}$/),
    lowWater: fc.nat(1_000_000),
    ahead: fc.integer({ min: 1, max: 100 }),
    idempotency: fc.option(
      fc.record({
        key: fc.nat(100).map((number) => keyOf(START_MS, number)),
        fingerprint: fc.uint8Array({ minLength: 32, maxLength: 32 }),
      }),
    ),
    timeMs: fc.maxSafeNat(),
    ifModifiedIndex: fc.option(fc.maxSafeNat()),
    actor: text(4).filter((name) => Buffer.byteLength(name) <= 64),
    ifNameUnchangedSince: fc.option(fc.maxSafeNat()),
    isNew: fc.boolean(),
    isUpload: fc.boolean(),
  })
  .map(({ ahead, ...rest }) => envelope(rest.lowWater + ahead, rest))

const selector = fc.record({
  owner: optional(owner),
  requestId: optional(requestId),
  ifRequestExists: optional(requestId),
})
/** In a list, the allocations of a pin are a sorted set. Half of the pins have the options of the first, except for one. */
const pins = fc
  .tuple(
    fc.array(pin, { minLength: 1, maxLength: 2 }),
    fc.constantFrom('owner', 'keep', 'source', 'isPartial', 'successor'),
  )
  .map(([all, field]) => all.map((each, at) => (at % 2 === 0 ? each : { ...(all[0] ?? each), [field]: each[field] })))
  .map((all) => all.map((each) => ({ ...each, allocations: [...new Set(each.allocations)].sort() })))

const operation: fc.Arbitrary<Operation> = fc.oneof(
  fc.tuple(someEnvelope, pin).map(([at, value]) => pinOp(0, at, value)),
  fc.tuple(someEnvelope, fc.nat(1000), selector).map(([at, cid, selected]) => unpinOp(cid, at, selected)),
  fc.record({ kind: fc.constant('pin-many'), version: fc.constant(1), envelope: someEnvelope, pins }),
)

const good = encodeOperation(pinOp(1, envelope(1)))

/** The generated class checks no limits. */
function changed(changes: object): Uint8Array {
  return pb.PinOperation.encode(Object.assign(pb.PinOperation.decode(good), changes)).finish()
}

/** With a body (field 4) that is not a message. */
function withBrokenBody(changes: object): Uint8Array {
  return Uint8Array.of(...changed({ ...changes, pin: null }), 0x22, 1, 0xff)
}

describe('operation-codec', () => {
  it('decodeOperation() gives back what encodeOperation() was given', () => {
    fc.assert(
      fc.property(operation, (value) => {
        const decoded = decodeOperation(encodeOperation(value))
        expect(decoded).toEqual(value)
      }),
      { numRuns: 500 },
    )
  })

  it('decodeBatch() decodes or refuses mutated bytes, and never throws anything else @long', () => {
    const batch = fc
      .array(operation, { minLength: 1, maxLength: 3 })
      .map((operations) => encodeBatch(operations.map(encodeOperation)))
    const edits = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 4 })
    let refused = 0
    fc.assert(
      fc.property(batch, edits, fc.boolean(), (bytes, changes, cut) => {
        const mutated = cut ? bytes.slice(0, (changes[0]?.[0] ?? 0) % bytes.length) : bytes.slice()
        for (const [at, value] of changes) if (mutated.length > 0) mutated[at % mutated.length] = value
        const said = verdict(() => decodeBatch(mutated).map(encodeOperation))
        expect(said).toMatch(DECODED_OR_REFUSED)
        if (said !== 'decoded') refused += 1
      }),
      { numRuns: 2000 },
    )
    expect(refused).toBeGreaterThan(100)
  })

  it('decodeBatch() decodes or refuses random bytes', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), (bytes) => {
        expect(verdict(() => decodeBatch(bytes))).toMatch(DECODED_OR_REFUSED)
      }),
      { numRuns: 2000 },
    )
  })

  it('decodeOperation() of an unknown number or version requires an upgrade, whatever its body is', () => {
    expect(() => decodeOperation(withBrokenBody({ kind: 3 }))).toThrow(UpgradeRequiredError)
    expect(() => decodeOperation(withBrokenBody({ version: 2 }))).toThrow(UpgradeRequiredError)
    expect(() => decodeOperation(changed({ version: 0 }))).toThrow(CorruptError)
  })

  it('decodeEntries() stops before the entry that it cannot read and names it, and skips nothing', () => {
    const unknown = encodeBatch([changed({}), changed({ version: 9 })])
    const entries = [
      operationsEntry(1, [pinOp(1, envelope(1))]),
      entryOf(2, 'operations', unknown),
      operationsEntry(3, [pinOp(2, envelope(2))]),
    ]
    const { decoded, stopped } = decodeEntries(entries)
    expect(decoded.map(({ entry }) => entry.index)).toEqual([1])
    expect(stopped).toBeInstanceOf(UpgradeRequiredError)
    expect(stopped?.message).toMatch(/^entry 2 of term 1: operation 1 of version 9/)
  })

  it('what decodeOperation() would refuse is not encoded; the error names the field', () => {
    const at = envelope(1)
    // multiformats creates a CID of version 0 with any hash function, but decodes it only with SHA-256.
    const unreadable = CID.createV0(Digest.create(0x13, new Uint8Array(64)) as never)
    const encodePin = (options: Partial<LoggedRequest>): Uint8Array => encodeOperation(pinOp(1, at, options))
    const broken: [string, () => Uint8Array][] = [
      ['pin.cid', () => encodePin({ cid: unreadable })],
      [
        'removals[0].cid',
        () => encodeOperation({ kind: 'unpin-many', version: 1, envelope: at, removals: [{ cid: unreadable }] }),
      ],
      ['removal.ifRequestExists', () => encodeOperation(unpinOp(1, at, { ifRequestExists: 'no-0123456789abcdef' }))],
      ['pin.owner', () => encodePin({ owner: 'a\0b' })],
      ['envelope.requestId.serial', () => encodeOperation(pinOp(1, envelope(5, { lowWater: 5 })))],
      ['envelope.requestId.serial', () => encodeOperation(pinOp(1, envelope(LOG_LIMITS.maxSerialWindow + 1)))],
      ['envelope.requestId.startedMs', () => encodeOperation(pinOp(1, envelope(1, { startedMs: -1 })))],
      ['envelope.idempotencyKey', () => encodeOperation(pinOp(1, { ...at, idempotencyKey: new Uint8Array(16) }))],
      ['pin.name', () => encodePin({ name: 'é'.repeat(PIN_LIMITS.maxNameBytes / 2 + 1) })],
      ['pin.replicationFactorMin', () => encodePin({ replicationFactorMin: -2 })],
      ['pin.metadata', () => encodePin({ metadata: { key: 'x'.repeat(PIN_LIMITS.maxMetadataValueBytes + 1) } })],
      ['pin.allocations', () => encodePin({ allocations: [peer('not a peer')] })],
    ]
    for (const [field, encode] of broken) {
      expect(encode, field).toThrow(InvalidRequestError)
      expect(encode, field).toThrow(field)
    }
  })

  it('decodeOperation() names the field that is wrong', () => {
    const broken: [string, Uint8Array][] = [
      ['operation.envelope: missing', Uint8Array.of(0x08, 1, 0x10, 1)],
      ['operation.envelope.timeMs', changed({ envelope: { ...envelope(1), timeMs: 2 ** 63 } })],
      [
        'operation.envelope.requestId.peerId: missing',
        changed({ envelope: { ...envelope(1), requestId: { serial: 1 } } }),
      ],
      ['operation.pin: missing', changed({ pin: null })],
    ]
    for (const [why, bytes] of broken) {
      expect(() => decodeOperation(bytes), why).toThrow(CorruptError)
      expect(() => decodeOperation(bytes), why).toThrow(why)
    }
  })

  it('encodeOperation() refuses more than 32 KiB', () => {
    const large = Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`key-${at}`, 'x'.repeat(1000)]))
    expect(() => encodeOperation(pinOp(1, envelope(1), { metadata: large }))).toThrow('operation: ')
  })

  it('encodeRequest() is a function of the pin, whatever the order of its metadata', () => {
    const one = encodeRequest(loggedOf(1, { metadata: { a: '1', b: '2' } }))
    const other = encodeRequest(loggedOf(1, { metadata: { b: '2', a: '1' } }))
    expect(one).toEqual(other)
  })

  it('encodeBatch() refuses no operations, and more than 256 KiB', () => {
    const metadata = Object.fromEntries(Array.from({ length: 30 }, (_, at) => [`k${at}`, 'x'.repeat(1000)]))
    const large = encodeOperation(pinOp(1, envelope(1), { metadata }))
    expect(() => encodeBatch(Array.from({ length: 20 }, () => large))).toThrow(InvalidRequestError)
    expect(() => encodeBatch([])).toThrow(InvalidRequestError)
  })

  it('encodeBatch() gives bytes of their own, which keep nothing else in memory', () => {
    const data = encodeBatch([encodeOperation(unpinOp(1, envelope(1)))])
    expect(data.buffer.byteLength).toBe(data.length)
  })

  it('decodeOperation() gives a CID that does not keep the entry in memory', () => {
    const bytes = encodeOperation(unpinOp(1, envelope(1)))
    const decoded = decodeOperation(bytes)
    expect(decoded.kind === 'unpin' && decoded.removal.cid.bytes.buffer).not.toBe(bytes.buffer)
  })

  it('decodeOperation() keeps the CID as it was given, version 0 or 1', () => {
    const v0 = CID.parse('QmbWqxBEKC3P8tqsKc98xmWNzrzDtRLMiMPL8wBuTGsMnR')
    const decoded = decodeOperation(encodeOperation(unpinOp(v0, envelope(1))))
    expect(decoded.kind === 'unpin' && decoded.removal.cid.toString()).toBe(v0.toString())
    expect(v0.toV1().bytes).not.toEqual(v0.bytes)
  })
})

describe('idempotency-key', () => {
  it('parseIdempotencyKey() reads UUIDs of version 7 only, and their time can be told', () => {
    const key = parseIdempotencyKey('018bcfe5-6800-7abc-8def-0123456789ab')
    expect(idempotencyKeyTimeMs(key)).toBe(START_MS)
    expect(idempotencyKeyTimeMs(keyOf(START_MS + 12_345, 1))).toBe(START_MS + 12_345)
    for (const text of [
      '',
      'x',
      '018bcfe5-6800-4abc-8def-0123456789ab',
      '018bcfe5-6800-7abc-0def-0123456789ab',
      '018bcfe568007abc8def0123456789ab',
    ]) {
      expect(() => parseIdempotencyKey(text), text).toThrow('not a UUID of version 7')
    }
  })

  it('fingerprintOf() differs for every part of the request', () => {
    const asked = {
      request: { kind: 'unpin', removal: { cid: cidOf(1) } },
      ifModifiedIndex: null,
      isNew: false,
    } as const
    const pin = loggedOf(1)
    const others: readonly Parameters<typeof fingerprintOf>[0][] = [
      asked,
      { ...asked, request: { kind: 'pin', pin } },
      { ...asked, request: { kind: 'pin-many', pins: [pin] } },
      { ...asked, request: { kind: 'unpin', removal: { cid: cidOf(2) } } },
      { ...asked, request: { kind: 'unpin', removal: { cid: cidOf(1), owner: '' } } },
      { ...asked, request: { kind: 'pin', pin: { ...pin, owner: 'alice' } } },
      { ...asked, request: { kind: 'unpin-many', removals: [{ cid: cidOf(1) }] } },
      { ...asked, ifModifiedIndex: 0 },
      { ...asked, isNew: true },
    ]
    const prints = others.map((each) => Buffer.from(fingerprintOf(each)).toString('hex'))
    expect(new Set(prints).size).toBe(others.length)
    expect(fingerprintOf({ ...asked })).toEqual(fingerprintOf(asked))
  })

  it('the fingerprint is the same in each attempt, whichever peer leads', () => {
    const pin = loggedOf(1)
    const pins = [
      { a: '1', b: '2' },
      { b: '2', a: '1' },
    ].map((metadata) => ({ ...pin, metadata }))
    const asked = { ...envelope(1), request: { kind: 'pin-many', pins } } as const
    const fingerprint = fingerprintOf(asked)
    expect(decodeProposedOperation(encodeProposedOperation({ ...asked, fingerprint })).fingerprint).toEqual(fingerprint)
  })
})
