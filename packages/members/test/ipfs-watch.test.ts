import { type IpfsState, type IpfsStorage, silentLogger } from '@pinset/interface'
import { afterEach, describe, expect, it, vi } from 'vitest'

import { IpfsWatch, type IpfsWatchInit } from '../src/ipfs/ipfs-watch.ts'
import { FakeIpfs } from './support/fake-ipfs.ts'

/** Tests decide when the node tells its storage. */
class MeasuredIpfs extends FakeIpfs {
  measure = (): Promise<IpfsStorage> => Promise.reject(new Error('not known'))

  override async state(): Promise<IpfsState> {
    return { ...(await super.state()), storage: await this.measure().catch(() => undefined) }
  }
}

describe('IpfsWatch', () => {
  const ipfs = new MeasuredIpfs()
  let watch: IpfsWatch

  async function start(init: IpfsWatchInit): Promise<void> {
    watch = new IpfsWatch({ ipfs, logger: silentLogger }, { intervalMs: 1, ...init })
    await watch.start()
  }

  afterEach(() => watch.stop())

  it.each([
    ['keeps the last known storage', 60_000, { usedBytes: 1, freeBytes: 2 }],
    ['forgets the storage after a while', 3, null],
  ])('%s when the node does not tell it any more', async (_, storageIntervals, expected) => {
    ipfs.measure = async () => ({ usedBytes: 1, freeBytes: 2 })
    await start({ storageIntervals })
    await vi.waitFor(() => expect(watch.storage).not.toBeNull())
    let failures = 0
    ipfs.measure = () => {
      failures += 1
      return Promise.reject(new Error('busy'))
    }
    await vi.waitFor(() => expect([failures > 1, watch.storage]).toEqual([true, expected]))
  })

  it('keeps the storage during a burst of checks that report none', async () => {
    ipfs.measure = async () => ({ usedBytes: 1, freeBytes: 2 })
    await start({ intervalMs: 60_000 })
    await watch.check()

    ipfs.measure = () => Promise.reject(new Error('busy'))
    for (let checks = 0; checks < 100; checks += 1) await watch.check()

    expect(watch.storage).toEqual({ usedBytes: 1, freeBytes: 2 })
  })

  it('still knows the storage right after its process was suspended for an hour', async () => {
    ipfs.measure = async () => ({ usedBytes: 1, freeBytes: 2 })
    await start({ intervalMs: 60_000 })
    await watch.check()

    const laterMs = performance.now() + 3_600_000
    using _ = vi.spyOn(performance, 'now').mockReturnValue(laterMs)
    expect(watch.storage).toEqual({ usedBytes: 1, freeBytes: 2 })

    ipfs.measure = () => Promise.reject(new Error('busy'))
    await watch.check()
    expect(watch.storage).toEqual({ usedBytes: 1, freeBytes: 2 })
  })
})
