import { type Codec, CorruptError, type PeerId, RefusedError } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import type { MembershipChange } from '../src/codec/membership-change.ts'
import { CONSENSUS_METHODS } from '../src/codec/rpc-codec.ts'
import type { LeaderResponse } from '../src/codec/rpc-messages.ts'

const { changeMembership, readIndex } = CONSENSUS_METHODS
const peerId = 'a' as PeerId
const newcomer = { peerId, storageId: 's', name: 'a', site: '', addresses: [], supportedVersion: 1 }
const requestId = { peerId, storageId: 's', startedMs: 1, serial: 1, lowWater: 0 }
const hash = new Uint8Array(32).fill(7)
const invitation = { name: '', ticketHash: hash, createdMs: 1, expireAtMs: 2, mayBeAway: false, used: null }

const sent = <Value>(codec: Codec<Value>, value: Value): Value => codec.decode(codec.encode(value))

describe('the calls of consensus', () => {
  it.each<MembershipChange>([
    { kind: 'add-peer', newcomer, mayBeAway: true, ticket: null },
    { kind: 'add-peer', newcomer, mayBeAway: false, ticket: new Uint8Array(0) },
    { kind: 'rm-peer', peerId, force: false },
    { kind: 'promote-peer', peerId, storageId: 's' },
    { kind: 'demote-peer', peerId },
    { kind: 'change-member', peerId, vote: 'off', mayBeAway: null },
    { kind: 'update-peer', newcomer },
    { kind: 'new-secret', secret: hash },
    { kind: 'rm-old-secret' },
    { kind: 'add-invitation', invitation },
    { kind: 'rm-invitation', invited: '' },
  ])('carry the change $kind', (change) => {
    expect(sent(changeMembership.request, { change, requestId })).toEqual({ change, requestId })
  })

  it.each<LeaderResponse>([
    { kind: 'taken' },
    { kind: 'unchanged', revision: 0 },
    { kind: 'retry', detail: '' },
    { kind: 'refused', error: new RefusedError('no') },
    { kind: 'lost', detail: 'gone' },
  ])('carry the response $kind', (response) => {
    expect(sent(changeMembership.response, response)).toEqual(response)
  })

  it.each(['9007199254740993', '1.5', '-1', '"5"', 'null'])('refuse %s as an index', (index) => {
    expect(() => readIndex.response.decode(Buffer.from(`{"body":${index}}`))).toThrow(CorruptError)
  })
})
