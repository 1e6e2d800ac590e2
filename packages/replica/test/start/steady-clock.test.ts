import { silentLogger } from '@pinset/interface'
import { LevelEnvironment, StateFile } from '@pinset/storage'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { startSteadyClock, type SteadyClock } from '../../src/start/steady-clock.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

const HOUR_MS = 3_600_000
const YEAR = 365 * 24

let directory: string
let steady: SteadyClock
let runMs: number
let wallMs: number

async function start(): Promise<void> {
  const clock = { nowMs: () => runMs, wallMs: () => wallMs, setTimer: () => () => {} }
  const file = new StateFile({ environment: new LevelEnvironment(directory), logger: silentLogger }, 'clock.json')
  steady = await startSteadyClock(clock, { file, knownMs: 0, appliedIndex: () => 0 })
}

/** @returns how many hours the steady clock is behind the clock of the system afterwards. */
function run(hours: number): number {
  runMs += hours * HOUR_MS
  wallMs += hours * HOUR_MS
  return (wallMs - steady.nowMs()) / HOUR_MS
}

function jump(hours: number): number {
  wallMs += hours * HOUR_MS
  return run(0)
}

async function restartAfter(hours: number): Promise<void> {
  await steady.stop()
  wallMs += hours * HOUR_MS
  runMs = 0
  await start()
}

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'pinset-clock-'))
  ;[runMs, wallMs] = [0, 1_800_000_000_000]
  await start()
})
afterEach(async () => {
  await steady.stop()
  await rm(directory, { recursive: true })
})

describe('the steady clock', () => {
  it('ignores a jump that is corrected in time, in both directions', () => {
    expect([jump(YEAR), run(23), jump(-YEAR)]).toEqual([YEAR, YEAR, 0])
    expect([jump(-YEAR), run(48), jump(YEAR)]).toEqual([-YEAR, -YEAR, 0])
  })

  it('follows a short shutdown after as long as it took, and a long one after 24 hours, also with restarts', async () => {
    await restartAfter(2)
    expect([run(1), run(1)]).toEqual([2, 0])
    await restartAfter(YEAR)
    expect(run(20)).toBe(YEAR)
    await restartAfter(0)
    expect([run(3), run(1)]).toEqual([YEAR, 0])
  })

  it('writes its file only after a change of the state, or during a jump', async () => {
    const clock = Object.assign(new VirtualClock(), { wallMs: (): number => wallMs + clock.nowMs() })
    const file = new StateFile({ environment: new LevelEnvironment(directory), logger: silentLogger }, 'idle.json')
    const writes: unknown[] = []
    const write = file.write.bind(file)
    file.write = (value) => {
      writes.push(value)
      return write(value)
    }

    let index = 1
    const idle = await startSteadyClock(clock, { file, knownMs: 0, appliedIndex: () => index })
    const countWritesInAnHour = async (): Promise<number> => {
      const before = writes.length
      clock.advance(HOUR_MS)
      await expect.poll(() => clock.timerCount).toBe(1)
      return writes.length - before
    }

    expect(await countWritesInAnHour()).toBe(0)
    index += 1
    expect([await countWritesInAnHour(), await countWritesInAnHour()]).toEqual([1, 0])
    wallMs += YEAR * HOUR_MS
    expect([await countWritesInAnHour(), await countWritesInAnHour()]).toEqual([1, 1])
    await idle.stop()
  })

  it('lets a second jump wait for its own time', () => {
    expect([jump(1), jump(YEAR), run(1), run(23), run(1)]).toEqual([1, YEAR + 1, YEAR, YEAR, 0])
  })

  it('stays within a week on a machine that runs for eight hours each day', async () => {
    for (let day = 0; day < 20; day += 1) {
      await restartAfter(16)
      expect(run(8)).toBeLessThan(7 * 24)
    }
  })
})
