import { CorruptError } from '@pinset/interface'
import { expect, it } from 'vitest'

import { INFO, LAST_SEEN, type PinInfoResponse, STATUS } from '../src/calls/methods.ts'
import { toResponse } from './support/samples.ts'

it('a peer reports its state without the total size if content claims an impossible size', () => {
  const pins = { byStatus: { pinning: 1 }, arrivingBytes: 5 }
  const peer = INFO.response.encode(toResponse({ pins: { ...pins, arrivingTotalBytes: 2 ** 60 } }))
  expect(INFO.response.decode(peer).pins).toEqual(pins)

  const progress = { blocks: 2, bytes: 5 }
  const info: PinInfoResponse = {
    status: 'pinning',
    timestampMs: 1,
    error: '',
    attemptCount: 0,
    ipfsPeerId: '',
    ipfsAddresses: [],
    progress,
  }
  const statuses = STATUS.response.encode([{ ...info, progress: { ...progress, totalBytes: 2 ** 60 } }])
  expect(STATUS.response.decode(statuses)).toEqual([info])
})

const sent = (body: unknown): Uint8Array => Buffer.from(JSON.stringify({ body, more: 1 }))

it('a peer reads the response of a newer version, which has other fields and words', () => {
  const known = { timestampMs: 1, error: '', attemptCount: 0, ipfsPeerId: '', ipfsAddresses: [] }
  const newer = { ...known, status: 'archived', copy: { state: 'on-tape' }, shelf: 7 }
  expect(STATUS.response.decode(sent([newer]))).toEqual([{ ...known, status: 'undefined' }])

  const { body } = JSON.parse(Buffer.from(INFO.response.encode(toResponse({}))).toString()) as { body: object }
  const pins = { byStatus: { pinned: 1, archived: 2 }, arrivingBytes: 0 }
  const report = INFO.response.decode(sent({ ...body, pins, gateway: 'ftp://example.org' }))
  expect(report.pins.byStatus).toEqual({ pinned: 1 })
  expect(report.gateway).toBeUndefined()
})

it('a peer refuses JSON that has other types than its schema', () => {
  const flags = { isRecordEnough: false, withNodePins: false }
  for (const cids of [undefined, null, 5, 'text', {}, [5], [''], [['AVUAAA==']], Array(129).fill('AVUAAA==')]) {
    expect(() => STATUS.request.decode(sent(cids))).toThrow(CorruptError)
    expect(() => STATUS.request.decode(sent({ ...flags, cids }))).toThrow(CorruptError)
  }
  expect(STATUS.request.decode(sent({ ...flags, cids: ['AVUAAA=='] })).cids.join()).toBe('bafkqaaa')
  expect(() => LAST_SEEN.request.decode(sent({ peerId: ['alice'] }))).toThrow(CorruptError)
  expect(() => STATUS.request.decode(Uint8Array.of(0xff))).toThrow(CorruptError)
})
