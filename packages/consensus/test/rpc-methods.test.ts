import { InvalidRequestError, RefusedError, type RpcMethod } from '@pinset/interface'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'

import { LOG_LIMITS } from '../../replica/src/codec/limits.ts'
import type { Newcomer } from '../../replica/src/codec/membership-change.ts'
import { CONSENSUS_METHODS } from '../../replica/src/codec/rpc-codec.ts'
import { type LeaderResponse } from '../../replica/src/codec/rpc-messages.ts'
import { countForOneCall } from '../../replica/src/writes/forwarder.ts'
import { decodeProposedOperation, encodeProposedOperation } from '../src/codec/rpc-codec.ts'
import { fingerprintOf, type ProposedOperation } from '../src/codec/rpc-messages.ts'
import {
  cidOf,
  DECODED_OR_REFUSED,
  invitationOf,
  keyOf,
  loggedOf,
  member,
  peer,
  START_MS,
  ticketOf,
  verdict,
} from './fakes/samples.ts'

const bytes = (value: number): Uint8Array => new Uint8Array(32).fill(value)
const newcomer: Newcomer = {
  peerId: peer('b'),
  storageId: 's1',
  name: 'b',
  site: 'berlin',
  addresses: ['/ip4/1.2.3.4/tcp/1/p2p/b'],
  supportedVersion: 1,
}
const clusterId = 'ab'.repeat(32)
const requestId = { peerId: 'a', storageId: 's1', startedMs: 0, serial: 7, lowWater: 3 }
const request = loggedOf(1, { name: 'x', metadata: { k: 'v' } })
const pinIt = proposed({
  requestId,
  idempotencyKey: keyOf(START_MS, 1),
  ifModifiedIndex: 0,
  actor: 'alice',
  ifNameUnchangedSince: 0,
  isNew: true,
  isUpload: true,
  request: { kind: 'pin', pin: request },
})
const unpinIt = proposed({
  requestId,
  idempotencyKey: null,
  ifModifiedIndex: null,
  actor: '',
  ifNameUnchangedSince: null,
  isNew: false,
  isUpload: false,
  request: { kind: 'unpin', removal: { cid: cidOf(1) } },
})
const replies: readonly LeaderResponse[] = [
  { kind: 'taken' },
  { kind: 'unchanged', revision: 3 },
  { kind: 'not-now', detail: 'not the leader' },
  { kind: 'refused', error: new RefusedError('no') },
  { kind: 'lost', detail: 'leadership was lost' },
]
const record = { clusterId, epoch: 1, index: 3, members: [member('a')] }

/** Values of every method, requests and responses. */
const samples: readonly [RpcMethod<never, never>, readonly unknown[], readonly unknown[]][] = [
  sample(
    CONSENSUS_METHODS.identify,
    [null],
    [
      { self: newcomer, clusterId: null, epoch: 0 },
      { self: newcomer, clusterId, epoch: 1 },
    ],
  ),
  sample(
    CONSENSUS_METHODS.join,
    [
      { newcomer, clusterId, ticket: ticketOf('bob'), mayBeAway: true },
      { newcomer, clusterId, ticket: new Uint8Array(0), mayBeAway: false },
    ],
    [record],
  ),
  sample(
    CONSENSUS_METHODS.membership,
    [null],
    [
      { clusterId, epoch: 1, index: 3, members: record.members, appliedIndex: 3, appliedTerm: 1 },
      { clusterId, epoch: 1, index: 3, members: record.members, appliedIndex: 1000, appliedTerm: 2 },
      { clusterId, epoch: 1, index: 0, members: [], appliedIndex: 0, appliedTerm: 0 },
    ],
  ),
  sample(
    CONSENSUS_METHODS.propose,
    [{ operations: [pinIt, unpinIt].map(encodeProposedOperation) }, { operations: [] }],
    [replies],
  ),
  sample(CONSENSUS_METHODS.confirmLeader, [null], [{ ...record, appliedIndex: 3, appliedTerm: 1 }]),
  sample(CONSENSUS_METHODS.readIndex, [null], [17]),
  sample(
    CONSENSUS_METHODS.checkpoints,
    [null],
    [
      { checkpoints: [], timeMs: 0 },
      {
        checkpoints: [{ index: 1024, head: new Uint8Array(32).fill(1), digest: new Uint8Array(32).fill(2) }],
        timeMs: 1_800_000_000_000,
      },
    ],
  ),
  sample(
    CONSENSUS_METHODS.changeMembership,
    [
      { change: { kind: 'add-peer', newcomer, mayBeAway: true, ticket: null }, requestId },
      { change: { kind: 'add-peer', newcomer, mayBeAway: false, ticket: ticketOf('bob') }, requestId },
      { change: { kind: 'add-peer', newcomer, mayBeAway: false, ticket: new Uint8Array(0) }, requestId },
      { change: { kind: 'update-peer', newcomer }, requestId },
      { change: { kind: 'rm-peer', peerId: peer('b'), force: false }, requestId },
      { change: { kind: 'change-member', peerId: peer('b'), vote: 'off', mayBeAway: null }, requestId },
      { change: { kind: 'change-member', peerId: peer('b'), vote: null, mayBeAway: false }, requestId },
      { change: { kind: 'demote-peer', peerId: peer('b') }, requestId },
      { change: { kind: 'set-replication', replication: { min: -1, max: -1 } }, requestId },
      { change: { kind: 'new-secret', secret: bytes(1) }, requestId },
      { change: { kind: 'rm-old-secret' }, requestId },
      { change: { kind: 'add-invitation', invitation: invitationOf(ticketOf('bob')) }, requestId },
      { change: { kind: 'rm-invitation', invited: 'bob' }, requestId },
    ],
    replies,
  ),
]

function proposed(operation: Omit<ProposedOperation, 'fingerprint'>): ProposedOperation {
  return { ...operation, fingerprint: fingerprintOf(operation) }
}

function sample<Request, Response>(
  method: RpcMethod<Request, Response>,
  requests: readonly Request[],
  responses: readonly Response[],
) {
  return [method as unknown as RpcMethod<never, never>, requests, responses] as [
    RpcMethod<never, never>,
    readonly unknown[],
    readonly unknown[],
  ]
}

describe('rpc-methods', () => {
  it('every method gives back its requests and responses, and is named after this package', () => {
    expect(samples.length).toBe(Object.keys(CONSENSUS_METHODS).length)
    for (const [method, requests, responses] of samples) {
      expect(method.name).toMatch(/^consensus\.[a-zA-Z]+$/)
      for (const value of requests)
        expect(method.request.decode(method.request.encode(value as never)), method.name).toEqual(value)
      for (const value of responses)
        expect(method.response.decode(method.response.encode(value as never)), method.name).toEqual(value)
    }
  })

  it('only the methods for a peer that wants to join are open', () => {
    const open = Object.values(CONSENSUS_METHODS).filter(({ policy }) => policy === 'open')
    expect(open.map(({ name }) => name)).toEqual([
      'consensus.identify',
      'consensus.join',
      'consensus.membership',
      'consensus.confirmLeader',
    ])
  })

  it('every method decodes or refuses mutated bytes', () => {
    const codecs = samples.flatMap(([method, requests, responses]) => [
      ...requests.map((value) => ({ codec: method.request, bytes: method.request.encode(value as never) })),
      ...responses.map((value) => ({ codec: method.response, bytes: method.response.encode(value as never) })),
    ])
    fc.assert(
      fc.property(
        fc.constantFrom(...codecs),
        fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 3 }),
        fc.nat(40),
        ({ codec, bytes }, edits, cut) => {
          const mutated = bytes.slice(0, Math.max(0, bytes.length - (cut > 20 ? cut - 20 : 0)))
          for (const [at, value] of edits) if (mutated.length > 0) mutated[at % mutated.length] = value
          expect(verdict(() => codec.decode(mutated))).toMatch(DECODED_OR_REFUSED)
        },
      ),
      { numRuns: 3000 },
    )
  })

  it('membership tells at least its own index', () => {
    const { response: codec } = CONSENSUS_METHODS.membership
    const told = { clusterId, epoch: 1, index: 3, members: record.members, appliedIndex: 2, appliedTerm: 1 }
    expect(() => codec.encode(told)).toThrow('membership.appliedIndex')
  })

  it('propose refuses more than a batch, and a serial that is too far ahead', () => {
    const { request: codec } = CONSENSUS_METHODS.propose
    expect(decodeProposedOperation(encodeProposedOperation(pinIt))).toEqual(pinIt)
    const operations = Array.from({ length: LOG_LIMITS.maxBatchOperations + 1 }, () => Uint8Array.of(1))
    expect(() => codec.encode({ operations })).toThrow('propose.operations')
    const tooFar = { ...unpinIt, requestId: { ...requestId, serial: 2 ** 40 } }
    expect(() => encodeProposedOperation(tooFar)).toThrow('serial')
  })

  it('countForOneCall() takes what one call accepts', () => {
    const large: ProposedOperation = {
      ...pinIt,
      request: {
        kind: 'pin',
        pin: {
          ...request,
          metadata: Object.fromEntries(Array.from({ length: 20 }, (_, at) => [`k${at}`, 'x'.repeat(1000)])),
        },
      },
    }
    const operations = Array.from({ length: 30 }, () => encodeProposedOperation(large))
    const count = countForOneCall(operations.map((encoded) => ({ encoded })))
    expect(count).toBeGreaterThan(5)
    expect(count).toBeLessThan(30)
    const { request: codec } = CONSENSUS_METHODS.propose
    expect(codec.encode({ operations: operations.slice(0, count) }).length).toBeLessThanOrEqual(
      LOG_LIMITS.maxBatchBytes,
    )
    expect(() => codec.encode({ operations })).toThrow(InvalidRequestError)
  })
})
