import { type AddedEntry, MAX_CIDS_ASKED } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { PendingEntries } from '../src/index.ts'

function createEntry(path: string): AddedEntry {
  return { path, cid: CID.createV1(0x55, identity.digest(Buffer.from(path))), contentBytes: 1, dagBytes: 1 }
}

describe('PendingEntries', () => {
  it.each([0, 1, MAX_CIDS_ASKED, MAX_CIDS_ASKED + 1])('keeps the order if the node lacks entry %i', async (missing) => {
    vi.useFakeTimers({ toFake: ['performance'] })
    onTestFinished(() => void vi.useRealTimers())
    const entries = Array.from({ length: 3 * MAX_CIDS_ASKED }, (_, at) => createEntry(String(at)))
    const hasBlocks = vi.fn<(cids: readonly CID[]) => Promise<boolean[]>>(async (cids) =>
      cids.map((cid) => cid !== entries[missing]?.cid),
    )
    const pending = new PendingEntries()
    for (const entry of entries) pending.add(entry)

    expect(await pending.takeStored(hasBlocks)).toEqual([])
    expect(hasBlocks).not.toHaveBeenCalled()

    vi.advanceTimersByTime(500)
    expect(await pending.takeStored(hasBlocks)).toEqual(entries.slice(0, missing))
    expect(pending.takeAll()).toEqual(entries.slice(missing))
  })

  it('releases no entry if the node fails', async () => {
    vi.useFakeTimers({ toFake: ['performance'] })
    onTestFinished(() => void vi.useRealTimers())
    const pending = new PendingEntries()
    pending.add(createEntry('a'))
    vi.advanceTimersByTime(500)

    expect(await pending.takeStored(() => Promise.reject(new Error('the node is down')))).toEqual([])
    expect(pending.takeAll()).toHaveLength(1)
  })
})
