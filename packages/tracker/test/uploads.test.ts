import { CommitOutcomeUnknownError, type Lease } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { pinOf } from '../../members/test/support/samples.ts'
import {
  becomes,
  consensus,
  eventually,
  ipfs,
  limitPages,
  pinSome,
  startTracker,
  tracker,
  useTracker,
} from './tracker-fixture.ts'

useTracker()

describe('PinTracker: the lease of an upload', () => {
  const pin = pinOf('uploaded')
  const key = pin.cid.toString()

  /** @returns a list that tells, at the end of the lease, whether the content has another pin. */
  async function endUpload(roots = [pin.cid]): Promise<readonly boolean[]> {
    const ends: boolean[] = []
    const release: Lease['release'] = async () => void ends.push(ipfs.pinned.has(key))
    await tracker.uploads.begin({ roots, release, abandon() {} })()
    await tracker.uploads.flush(new AbortController().signal)
    return ends
  }

  it('stays until the job of its root has pinned the content', async () => {
    await startTracker()
    ipfs.immediate = false
    await consensus.put(pin, { isUpload: true })
    const ends = await endUpload()
    await eventually(() => {
      ipfs.fetching.get(key)?.finish()
      expect(ends).toHaveLength(1)
    })
    expect(ends).toEqual([true])
  })

  // A second write moves the row of a new pin from memory into the table, which has the old copy.
  it.each([1, 2])('stays while an older pin of the same content is being removed (writes: %i)', async (writes) => {
    await startTracker()
    await consensus.put(pin)
    await becomes(pin, 'pinned')
    const unpin = ipfs.unpin.bind(ipfs)
    const [begun, allowed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    ipfs.unpin = async (cids) => {
      const results = await unpin(cids)
      begun.resolve()
      await allowed.promise
      return results
    }
    await consensus.logUnpin(pin.cid)
    await begun.promise
    for (let count = 0; count < writes; count += 1) await consensus.put(pin, { isUpload: true })
    const ends = await endUpload().finally(allowed.resolve)
    await eventually(() => expect(ends).toHaveLength(1))
    expect(ends).toEqual([true])
  })

  it('stays while the table cannot be written', async () => {
    limitPages(30)
    await startTracker()
    await pinSome(3_000, 'filler')
    await eventually(() => expect(tracker.hasFailedWrite).toBe(true))
    await consensus.put(pin, { isUpload: true })
    const ends = await endUpload()
    // Each of these requests makes the tracker look at all leases.
    for (const _ of [1, 2]) await endUpload([])
    expect(ends).toEqual([])
  })

  it('ends with its request if the pinset does not want the content', async () => {
    await startTracker()
    expect([await endUpload(), tracker.uploads.roots]).toEqual([[false], 0])
  })

  it('stays while a write of its request may still be committed', async () => {
    await startTracker()
    const caughtUp = Promise.withResolvers<void>()
    consensus.caughtUp = caughtUp.promise
    tracker.uploads.addWrite(pin.cid, Promise.reject(new CommitOutcomeUnknownError('the leader is gone')))
    const ends = await endUpload()
    await consensus.put(pinOf('later'))
    try {
      await becomes(pinOf('later'), 'pinned')
      await consensus.put(pin, { isUpload: true })
    } finally {
      caughtUp.resolve()
    }
    await eventually(() => expect(ends).toHaveLength(1))
    expect(ends).toEqual([true])
  })
})
