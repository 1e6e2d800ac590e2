import { describe, expect, it } from 'vitest'

import { askedOf } from '../../../consensus/src/codec/rpc-messages.ts'
import { type LeaderResponse } from '../../src/codec/rpc-messages.ts'
import { Forwarder } from '../../src/writes/forwarder.ts'
import { cidOf, envelope, peer } from '../support/samples.ts'

describe('Forwarder', () => {
  it('says that a request had no effect if the leader changes before the request was sent', () => {
    const nobody = () => {
      throw new Error('not asked')
    }
    const own = { peerId: peer('a'), proposer: { submit: nobody }, changes: { make: nobody } }
    const forwarder = new Forwarder({ call: nobody }, { schedule: () => {} }, own)
    const responses: LeaderResponse['kind'][] = []
    const { requestId } = envelope(1)
    const request = { ...askedOf({ kind: 'unpin', removal: { cid: cidOf(1) } }, {}), requestId }
    forwarder.send(peer('b'), request, ({ kind }) => responses.push(kind))
    expect(responses).toEqual([])
    forwarder.send(peer('c'), request, () => {})
    expect(responses).toEqual(['not-now'])
  })
})
