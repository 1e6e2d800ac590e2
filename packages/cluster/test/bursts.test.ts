import { describe, expect, it } from 'vitest'

import { pinOf } from './fakes/samples.ts'
import { becomes, consensus, eventually, ipfs, pinSome, startTracker, tracker, useTracker } from './tracker-fixture.ts'

useTracker()

describe('PinTracker in a burst of writes', () => {
  const film = pinOf('film')
  /** Lasts for half a minute. */
  const beginBurst = (): void => tracker.pace.count(1e40)

  it('pins everything afterwards, although nobody asks for it', async () => {
    await startTracker()
    await pinSome(300, 'film')
    await eventually(() => expect(ipfs.pinned.size).toBe(300))
  })

  it('counts new pins as queued, and pins them when somebody asks for a status', async () => {
    await startTracker()
    await eventually(() => expect(tracker.isBehind).toBe(false))
    beginBurst()
    await consensus.put(film)
    for (let turn = 0; turn < 20; turn += 1) expect((await tracker.counts(1)).byStatus).toEqual({ pin_queued: 1 })
    await becomes(film, 'pinned')
  })

  it('pins an upload at once', async () => {
    await startTracker()
    beginBurst()
    await consensus.put(film, { isUpload: true })
    await eventually(() => expect(ipfs.pinned.size).toBe(1))
  })

  it('pins at once with a Kubo, which may collect garbage at any time', async () => {
    ipfs.ownCollections = undefined
    await startTracker()
    await eventually(() => expect(tracker.isBehind).toBe(false))
    beginBurst()
    await consensus.put(film)
    await eventually(() => expect(ipfs.pinned.size).toBe(1))
  })

  it('does not count the copy of a removed pin for a new pin', async () => {
    await startTracker()
    await consensus.put(film)
    await eventually(async () => expect((await tracker.counts(1)).byStatus).toEqual({ pinned: 1 }))
    beginBurst()
    await consensus.logUnpin(film.cid)
    await consensus.put(pinOf('next'))
    expect((await tracker.counts(1)).byStatus).toEqual({ pin_queued: 1, unpin_queued: 1 })
  })
})
