import { describe, expect, it } from 'vitest'

import { pinOf } from '../../members/test/support/samples.ts'
import {
  consensus,
  eventually,
  ipfs,
  pinSome,
  stallQueues,
  startTracker,
  tracker,
  useTracker,
} from './tracker-fixture.ts'

useTracker()

describe('PinTracker in a burst of writes', () => {
  const film = pinOf('film')
  const beginBurst = (): void => tracker.pace.count(1000)

  it('pins everything afterwards, although nobody asks for it', async () => {
    await startTracker()
    await pinSome(300, 'film')
    await eventually(() => expect(ipfs.pinned.size).toBe(300))
  })

  it.each([false, true])('pins while the burst goes on, although nobody asks (upload: %s)', async (isUpload) => {
    await startTracker()
    await eventually(() => expect(tracker.isBehind).toBe(false))
    beginBurst()
    await consensus.put(film, { isUpload })

    await eventually(() => {
      beginBurst()
      expect(ipfs.pinned.size).toBe(1)
    })
  })

  it('counts new pins as queued', async () => {
    await startTracker()
    await eventually(() => expect(tracker.isBehind).toBe(false))
    using _ = stallQueues()
    beginBurst()
    await consensus.put(film)
    for (let turn = 0; turn < 20; turn += 1) expect((await tracker.counts(1)).byStatus).toEqual({ pin_queued: 1 })
  })

  it('does not count the copy of a removed pin for a new pin', async () => {
    await startTracker()
    await consensus.put(film)
    await eventually(async () => expect((await tracker.counts(1)).byStatus).toEqual({ pinned: 1 }))
    using _ = stallQueues()
    beginBurst()
    await consensus.logUnpin(film.cid)
    await consensus.put(pinOf('next'))
    expect((await tracker.counts(1)).byStatus).toEqual({ pin_queued: 1, unpin_queued: 1 })
  })
})
