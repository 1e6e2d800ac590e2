import { type LeaderTask, silentLogger } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { LeaderTasks } from '../src/leader-tasks.ts'
import { realClock } from './support/test-replicas.ts'

/** Writes down when it begins and ends. */
function recorder(log: string[]): LeaderTask {
  return ({ term, signal }) =>
    new Promise((_, reject) => {
      log.push(`begin ${term}`)
      signal.addEventListener('abort', () => {
        log.push(`end ${term}`)
        reject(signal.reason as Error)
      })
    })
}

describe('LeaderDuties', () => {
  it('runs each duty once per leadership, and ends it before the next one begins', async () => {
    const log: string[] = []
    const leading = new LeaderTasks(realClock, silentLogger, 1)
    leading.add(recorder(log))
    leading.changed(null)
    expect(log).toEqual([])
    leading.changed(3)
    leading.changed(3)
    leading.changed(5)
    expect(log).toEqual(['begin 3', 'end 3', 'begin 5'])
    leading.changed(null)
    leading.changed(null)
    expect(log.at(-1)).toBe('end 5')
    await leading.stop()
    leading.changed(7)
    expect(log).toHaveLength(4)
  })

  it('starts a duty again that has failed, but not after the leadership has ended', async () => {
    const leading = new LeaderTasks(realClock, silentLogger, 1)
    let runs = 0
    const third = new Promise<void>((resolve) => {
      leading.add(async () => {
        runs += 1
        if (runs === 3) resolve()
        throw new Error('the disk is slow')
      })
    })
    leading.changed(1)
    await third
    await leading.stop()
    expect(runs).toBe(3)
  })
})
