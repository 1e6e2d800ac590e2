import { expect, it } from 'vitest'

import { INFO, type PinInfoResponse, STATUS } from '../src/rpc/methods.ts'
import { toResponse } from './fakes/samples.ts'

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
