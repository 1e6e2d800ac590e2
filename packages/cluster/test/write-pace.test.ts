import { describe, expect, it } from 'vitest'

import { WritePace } from '../src/monitor/write-pace.ts'

function createPace() {
  let nowMs = 0
  const pace = new WritePace(() => nowMs)
  /** @returns the seconds in which work was put off. */
  const run = (seconds: number, changesPerSecond: number, isList = false): number => {
    let putOffMs = 0
    for (const endMs = nowMs + seconds * 1000; nowMs < endMs; nowMs += 10) {
      if (changesPerSecond > 0) pace.count(changesPerSecond / 100, isList)
      putOffMs += Math.min(10, pace.putOffMs())
    }
    return Math.round(putOffMs / 1000)
  }
  return { pace, run }
}

describe('WritePace', () => {
  it('lets the work for a lone pin begin at once', () => {
    const { pace } = createPace()
    pace.count(1)
    expect([pace.putOffMs(), pace.gatherMs()]).toEqual([0, 0])
  })

  it('gathers the work for a stream, but does not put it off', () => {
    const { pace, run } = createPace()
    expect(run(10, 100)).toBe(0)
    expect([pace.gatherMs(), pace.share()]).toEqual([400, 0.1])
  })

  it('puts work off until shortly after a burst', () => {
    const { run } = createPace()
    expect([run(10, 5_000), run(10, 0)]).toEqual([10, 1])
  })

  it('puts work off for at most half a minute, and saves this time up again only between bursts', () => {
    const { run } = createPace()
    expect([run(100, 5_000), run(6, 0), run(100, 5_000), run(100, 0), run(100, 5_000)]).toEqual([30, 0, 5, 0, 30])
  })

  it('puts work off for up to an hour during an import', () => {
    const { run } = createPace()
    expect([run(3_500, 5_000, true), run(200, 5_000, true)]).toEqual([3_500, 99])
  })

  it('puts a single pin off for at most half a minute during an import', () => {
    const { pace, run } = createPace()
    run(120, 5_000, true)
    pace.count(1)
    expect(run(100, 5_000, true)).toBe(29)
  })

  it('puts nothing off until all lasting hurries have ended', () => {
    const { pace, run } = createPace()
    const hurries = [pace.keepHurrying(), pace.keepHurrying()]
    const putOff = hurries.map((hurry) => {
      using _ = hurry
      return run(5, 5_000)
    })
    expect([...putOff, run(5, 5_000)]).toEqual([0, 0, 5])
  })

  it('wakes the work when somebody waits for it', () => {
    const { pace, run } = createPace()
    let wakes = 0
    pace.onHurry(() => {
      wakes += 1
    })
    run(1, 5_000)
    pace.hurry()
    pace.hurry()
    expect([wakes, run(2, 5_000), run(2, 5_000)]).toEqual([1, 0, 2])
  })
})
