import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

import { FakeRpc } from '../../members/test/support/fake-rpc.ts'
import { memberOf, withReports } from '../../members/test/support/samples.ts'
import { startConsensus } from '../../members/test/support/solo-consensus.ts'
import { LogReserve } from '../src/writes/log-reserve.ts'

const RESERVE_BYTES = 48 << 20

async function createReserve(freeBytes: number) {
  const [consensus, self, disk] = [await startConsensus(), memberOf('self'), { freeBytes }]
  consensus.members.push(self)
  const components = withReports({ consensus, rpc: new FakeRpc(), freeLogBytes: async () => disk.freeBytes })
  return { reserve: new LogReserve(components, self.peerId), disk }
}

/**
 * Asks like a stream of pins.
 *
 * @returns the time until the first pin has to wait, or Infinity.
 */
async function measureRoomMs(reserve: LogReserve): Promise<number> {
  for (let ms = 0; ms < 30_000; ms += 10) {
    if (!reserve.hasRoom()) return ms
    await vi.advanceTimersByTimeAsync(10)
  }
  return Infinity
}

describe('LogReserve.hasRoom', () => {
  beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }))
  afterEach(() => void vi.useRealTimers())

  it('is true only shortly after a check that has passed', async () => {
    const { reserve } = await createReserve(100e9)
    expect(reserve.hasRoom()).toBe(false)
    await reserve.check()
    expect(reserve.hasRoom()).toBe(true)
    vi.advanceTimersByTime(1_000)
    expect(reserve.hasRoom()).toBe(false)
  })

  it('is false after a check that has failed', async () => {
    const { reserve } = await createReserve(RESERVE_BYTES - 1)
    await expect(reserve.check()).rejects.toMatchObject({ code: 'ERR_NO_SPACE' })
    expect(reserve.hasRoom()).toBe(false)
  })

  it('stays true in a stream of pins, until the disk is full', async () => {
    const { reserve, disk } = await createReserve(100e9)
    await reserve.check()
    expect(await measureRoomMs(reserve)).toBe(Infinity)
    disk.freeBytes = 0
    expect(await measureRoomMs(reserve)).toBeLessThanOrEqual(11_000)
    await expect(reserve.check()).rejects.toMatchObject({ code: 'ERR_NO_SPACE' })
  })

  it('ends before a fast log can have used the room above the reserve', async () => {
    const { reserve, disk } = await createReserve(RESERVE_BYTES + 10e6)
    await reserve.check()
    disk.freeBytes = 0
    expect(await measureRoomMs(reserve)).toBeLessThanOrEqual(220)
  })
})
