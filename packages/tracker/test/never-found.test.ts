import type { Pin } from '@pinset/interface'
import { toPlacement } from '@pinset/model'
import { beforeEach, describe, expect, it } from 'vitest'

import { memberOf, pinOf } from '../../members/test/support/samples.ts'
import {
  becomes,
  consensus,
  eventually,
  ipfs,
  rpc,
  startTracker,
  stopTracker,
  tracker,
  useTracker,
} from './tracker-fixture.ts'

useTracker()

describe('the state never-found of an open copy', () => {
  const pin = pinOf('a')
  const key = pin.cid.toString()
  const isAllocatedHere = ({ placement }: Pin): boolean => placement.kind === 'everywhere'

  beforeEach(() => {
    ipfs.immediate = false
    consensus.members.push(memberOf('other'))
    rpc.respondStat(memberOf('other').peerId, () => ({ has: 'nothing' }))
  })

  async function start(): Promise<void> {
    await startTracker({ isAllocatedHere, retryDelayMs: 600_000 })
    await eventually(() => expect(tracker.isBehind).toBe(false))
    await tracker.counts(0) // by now, it knows whether the peer has caught up
  }

  /** The response once the IPFS node searches for the content. */
  async function isNeverFound(): Promise<boolean> {
    await eventually(() => expect(ipfs.fetching.get(key)?.options.signal?.aborted).toBe(false))
    const [copy] = await tracker.openCopies(null, 1)
    return copy?.has === 'never-found'
  }

  it('names a new pin for which no data has come, also after a restart and a change of its options', async () => {
    await start()
    await consensus.put(pin)
    expect(await isNeverFound()).toBe(true)
    ipfs.fetching.get(key)?.fail(new Error('nothing came'))
    await becomes(pin, 'pin_error')
    await stopTracker()
    await start()
    await consensus.put({ ...pin, metadata: { a: '1' } })
    expect(await isNeverFound()).toBe(true)
    await stopTracker()
    await start()
    expect(await isNeverFound()).toBe(true)
  })

  it('does not name a pin after data has come, also after a restart', async () => {
    await start()
    await consensus.put(pin)
    await isNeverFound()
    ipfs.fetching.get(key)?.options.onProgress?.({ blocks: 1, bytes: 100 })
    expect(await isNeverFound()).toBe(false)
    await stopTracker()
    await start()
    expect(await isNeverFound()).toBe(false)
  })

  it.each([
    ['new', false],
    ['pinned by CID before', true],
  ])('does not name an upload that is %s', async (_, isPinned) => {
    await start()
    if (isPinned) {
      await consensus.put(pin)
      await isNeverFound()
    }
    await consensus.put(pin, { isUpload: true })
    expect(await isNeverFound()).toBe(false)
  })

  it('does not name a pin after a change that this peer has missed', async () => {
    await start()
    await consensus.put(pin)
    await isNeverFound()
    await consensus.silently(() => consensus.put(pin, { isUpload: true }))
    expect(await isNeverFound()).toBe(false)
  })

  it('does not name a pin that other peers held first', async () => {
    await start()
    await consensus.put({ ...pin, placement: toPlacement({ allocations: [memberOf('other').peerId] }) })
    await consensus.put(pin)
    expect(await isNeverFound()).toBe(false)
  })

  it('does not name a pin that this peer sees while it catches up', async () => {
    const caughtUp = Promise.withResolvers<void>()
    consensus.caughtUp = caughtUp.promise
    await start()
    await consensus.put(pin)
    caughtUp.resolve()
    expect(await isNeverFound()).toBe(false)
  })

  it('does not name a pin that this peer once had', async () => {
    await start()
    await consensus.put(pin)
    await isNeverFound()
    ipfs.fetching.get(key)?.finish()
    await becomes(pin, 'pinned')
    ipfs.pinned.clear()
    await tracker.recover(pin.cid)
    expect(await isNeverFound()).toBe(false)
  })

  it('does not name a pin that was made while a member was away', async () => {
    consensus.members.push(memberOf('away'))
    await start()
    await consensus.put({ ...pin, timestampMs: Date.now() })
    expect(await isNeverFound()).toBe(false)
  })

  it('does not name a pin whose first block a member has', async () => {
    rpc.respondStat(memberOf('other').peerId, () => ({ has: 'root', estimatedBytes: 1e9 }))
    await start()
    await consensus.put(pin)
    expect(await isNeverFound()).toBe(false)
  })
})
