import { NO_MEMBERS, silentLogger } from '@pinset/interface'
import { MemoryDisk } from '@pinset/storage/testing'
import { expect, it, onTestFinished, vi } from 'vitest'

import { watchLastSeen } from '../src/reports/last-seen.ts'
import { memberOf } from './support/samples.ts'

it('knows to one tick how far the log was at the last contact, and rarely takes a sample of an idle log', async () => {
  const { peerId } = memberOf('b')
  const world = { nowMs: 1000, heardMs: 1000, lastIndex: 5, tick: (): void => {} }
  vi.spyOn(performance, 'now').mockImplementation(() => world.nowMs)
  onTestFinished(() => void vi.restoreAllMocks())

  const environment = new MemoryDisk().mount()
  const sinceHeardMs = vi.fn<() => number>(() => world.nowMs - world.heardMs)
  const watch = await watchLastSeen({
    consensus: {
      peers: () => ({ index: 1, membership: { ...NO_MEMBERS, members: [memberOf('b')] } }),
      lastIndex: () => world.lastIndex,
      onTick(listener) {
        world.tick = listener
        return () => {}
      },
    },
    dialer: { sinceHeardMs },
    rpc: { handle: () => () => {} },
    environment,
    logger: silentLogger,
  })
  const tick = ({ isHeard = false, lastIndex = world.lastIndex }): void => {
    if (isHeard) world.heardMs = world.nowMs + 10
    world.lastIndex = lastIndex
    world.nowMs += 50
    world.tick()
  }

  await watch.start()
  for (let ticks = 0; ticks < 20; ticks++) tick({ isHeard: true })
  expect(sinceHeardMs).toHaveBeenCalledTimes(3)

  tick({ lastIndex: 6 })
  tick({ isHeard: true })
  tick({ lastIndex: 7 })
  tick({})
  await watch.stop()
  const saved = (await environment.readFile('last-seen.json')) ?? undefined
  expect(JSON.parse(new TextDecoder().decode(saved))).toEqual({ [peerId]: 6 })
})
