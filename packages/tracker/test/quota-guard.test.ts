import type { Pin } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { pinOf } from '../../members/test/support/samples.ts'
import { OVER_QUOTA } from '../src/workers/quota-guard.ts'
import {
  becomes,
  consensus,
  eventually,
  ipfs,
  responseFor,
  startTracker,
  stopTracker,
  tracker,
  useTracker,
} from './tracker-fixture.ts'

useTracker()

/** Only the guard lets a failed pin continue. */
const SLOW_RETRIES = { retryDelayMs: 600_000, quotaPauseMs: 2, sizeTurnMs: 20, concurrency: 4 }

async function start(): Promise<void> {
  await consensus.logQuota('alice', { maxBytes: 1000 })
  await startTracker(SLOW_RETRIES)
  await tracker.reconciled(new AbortController().signal)
}

async function pin(name: string, bytes: number, owner = 'alice', options: Partial<Pin> = {}): Promise<Pin> {
  const wanted = pinOf(name, options)
  ipfs.bytes.set(wanted.cid.toString(), bytes)
  await consensus.put({ ...wanted, owner })
  return wanted
}

async function arrives({ cid }: Pin, bytes: number): Promise<void> {
  await eventually(() => expect(ipfs.fetching.has(cid.toString())).toBe(true))
  ipfs.fetching.get(cid.toString())?.options.onProgress?.({ blocks: 2, bytes, totalBytes: 1 })
}

const expectStopped = (stopped: Pin): Promise<void> =>
  eventually(async () => expect(await responseFor(stopped)).toMatchObject({ status: 'pin_error', error: OVER_QUOTA }))

describe('a pin of unknown size', () => {
  it('stops when it exceeds the quota, whatever it declares, and continues when the quota is raised', async () => {
    ipfs.immediate = false
    await start()
    const film = await pin('film', 5000)
    await arrives(film, 1001)
    await expectStopped(film)
    expect(ipfs.fetching.size).toBe(0)

    ipfs.immediate = true
    await tracker.recover(film.cid)
    await expectStopped(film)
    expect(ipfs.calls.filter((call) => call.startsWith('pin '))).toHaveLength(1)
    await consensus.logQuota('alice', { maxBytes: 5000 })
    await becomes(film, 'pinned')
  })

  it('shares the free bytes with the other pins that arrive', async () => {
    ipfs.immediate = false
    await start()
    const [one, two] = [await pin('one', 5000), await pin('two', 5000)]
    await arrives(one, 600)
    await arrives(two, 600)
    await expectStopped(two)
    const three = await pin('three', 1)
    await expectStopped(three)
    expect(ipfs.calls).not.toContain(`pin ${three.cid.toString()}`)

    ipfs.local.add(three.cid.toString())
    await consensus.logUnpin(two.cid)
    await becomes(three, 'pinned')
  })

  it('is not kept beyond the quota if many arrive without progress', async () => {
    await start()
    const names = Array.from({ length: 30 }, (_, n) => `${n}`)
    for (const name of names) ipfs.local.add(pinOf(name).cid.toString())
    const pins = await Promise.all(names.map((name) => pin(name, 300)))
    await eventually(async () => {
      const responses = await Promise.all(pins.map(responseFor))
      expect(responses.filter(({ status }) => status === 'pinned')).toHaveLength(3)
      expect(responses.filter(({ error }) => error === OVER_QUOTA)).toHaveLength(27)
      expect(ipfs.pinned.size).toBe(3)
      await using view = await consensus.state()
      expect(await view.usage('alice')).toMatchObject({ bytes: 900, unknownSizes: 27 })
    })
  })

  it('arrives if another owner has room, but not for an owner that wants only its first block', async () => {
    await start()
    const film = await pin('film', 5000)
    await expectStopped(film)
    await pin('film', 5000, '', { mode: 'direct' })
    await expectStopped(film)
    await pin('film', 5000, 'bob')
    await becomes(film, 'pinned')
  })

  it('keeps the first block when another owner removes the recursive request, also without room', async () => {
    await start()
    const film = await pin('film', 500, 'alice', { mode: 'direct' })
    await becomes(film, 'pinned')
    await pin('film', 500, 'bob')
    await eventually(() => expect(ipfs.pinned.get(film.cid.toString())?.mode).toBe('recursive'))
    await becomes(film, 'pinned')
    await consensus.logQuota('alice', { maxBytes: 1 })
    await consensus.logUnpin(film.cid, { owner: 'bob' })
    await eventually(async () => {
      expect(ipfs.pinned.get(film.cid.toString())?.mode).toBe('direct')
      expect(await responseFor(film)).toMatchObject({ status: 'pinned' })
    })
  })

  it('never costs a copy: a pin of the node stays, and a pin with a size is fetched', async () => {
    await start()
    const old = pinOf('old')
    ipfs.pinned.set(old.cid.toString(), { cid: old.cid, mode: 'recursive' })
    await becomes(await pin('old', 5000), 'pinned')

    // The quota was higher when the pinset accepted this pin.
    await stopTracker()
    await consensus.logQuota('alice', { maxBytes: 10_000 })
    const known = await pin('known', 5000, 'alice', { bytes: 5000 })
    await start()
    await becomes(known, 'pinned')
    expect(ipfs.calls.filter((call) => call.startsWith('unpin'))).toEqual([])
  })
})
