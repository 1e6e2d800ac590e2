import { CommitOutcomeUnknownError, type TemporaryPin } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { pinOf } from './fakes/samples.ts'
import { becomes, consensus, eventually, ipfs, startTracker, tracker, useTracker } from './tracker-fixture.ts'

useTracker()

describe('PinTracker: the temporary pin of an upload', () => {
  const pin = pinOf('uploaded')
  const key = pin.cid.toString()

  /** @returns a list that tells, at the end of the temporary pin, whether the content has another pin. */
  async function endUpload(): Promise<readonly boolean[]> {
    const ends: boolean[] = []
    const remove: TemporaryPin['remove'] = async () => void ends.push(ipfs.pinned.has(key))
    await tracker.uploads.end({ roots: [pin.cid], remove, abandon() {} })
    return ends
  }

  it('stays until the job of its root has pinned the content', async () => {
    await startTracker()
    ipfs.immediate = false
    consensus.put(pin, { isUpload: true })
    const ends = await endUpload()
    await eventually(() => {
      ipfs.fetching.get(key)?.finish()
      expect(ends).toHaveLength(1)
    })
    expect(ends).toEqual([true])
  })

  it('stays while a write of its request may still be committed', async () => {
    await startTracker()
    const caughtUp = Promise.withResolvers<void>()
    consensus.caughtUp = caughtUp.promise
    tracker.uploads.addWrite(pin.cid, Promise.reject(new CommitOutcomeUnknownError('the leader is gone')))
    const ends = await endUpload()
    consensus.put(pinOf('later'))
    await becomes(pinOf('later'), 'pinned').finally(() => {
      consensus.put(pin, { isUpload: true })
      caughtUp.resolve()
    })
    await eventually(() => expect(ends).toHaveLength(1))
    expect(ends).toEqual([true])
  })
})
