import { NO_MEMBERS } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { EntryCodec } from '../../src/codec/entry-codec.ts'
import { type LeaderResponse } from '../../src/codec/rpc-messages.ts'
import { Forwarder } from '../../src/writes/forwarder.ts'
import { notes } from '../support/notes-machine.ts'
import { peer, requestId } from '../support/samples.ts'

describe('Forwarder', () => {
  it('says that a request had no effect if the leader changes before the request was sent', () => {
    const nobody = () => {
      throw new Error('not asked')
    }
    const own = {
      peerId: peer('a'),
      proposer: { submit: nobody },
      peerset: { newest: { index: 0, membership: NO_MEMBERS } },
      codec: new EntryCodec(notes),
      changes: { make: nobody },
    }
    const forwarder = new Forwarder({ call: nobody }, { schedule: () => {} }, own)
    const responses: LeaderResponse['kind'][] = []
    const request = { command: { key: 'a', value: '1' }, requestId: requestId(1) }
    forwarder.send(peer('b'), request, ({ kind }) => responses.push(kind))
    expect(responses).toEqual([])
    forwarder.send(peer('c'), request, () => {})
    expect(responses).toEqual(['retry'])
  })
})
