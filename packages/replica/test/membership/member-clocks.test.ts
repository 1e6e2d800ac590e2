import { silentLogger } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { MemberClocks } from '../../src/membership/member-clocks.ts'
import { partOfRuntime } from '../support/part-of-runtime.ts'
import { member, START_MS } from '../support/samples.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

const DAY_MS = 24 * 60 * 60_000

/** The clock of a, whose error in days is given first, after it has heard the others. */
function clocksOf(errors: readonly (number | null)[]) {
  const clock = new VirtualClock()
  let readings = 0
  const members = errors.map((_, at) => member('abcde'[at] ?? ''))
  const told: string[] = []
  const tell = (message: string): void => void told.push(message)
  let ownError = errors[0] ?? 0
  const clocks = new MemberClocks(
    partOfRuntime({
      peerId: members[0]?.peerId,
      clock: {
        nowMs: () => clock.nowMs(),
        wallMs: () => {
          readings += 1
          return START_MS + ownError * DAY_MS + readings
        },
      },
      peerset: { members },
      logger: { ...silentLogger, info: tell, warn: tell },
    }),
  )
  for (const [at, { peerId }] of members.entries()) {
    const error = errors[at] ?? null
    if (at > 0 && error !== null) clocks.heard(peerId, START_MS + error * DAY_MS)
  }
  clocks.check()
  const daysOf = (timeMs: number): number => Math.round((timeMs - START_MS) / DAY_MS) + 0
  return {
    days: daysOf(clocks.nowMs()),
    passed: daysOf(clocks.passedMs()),
    told,
    correct: () => {
      ownError = 0
      clocks.check()
    },
  }
}

describe('MemberClocks', () => {
  it.each([
    ['400 days ahead of two others', [400, 0, 0], 0],
    ['400 days behind two others', [-400, 0, 0], 0],
    ['right, beside one that is wrong', [0, 400, 0], 0],
    ['in the middle of five', [1, 0, 0, 400, 400], 1],
    ['alone', [400], 400],
    ['one of two, and nobody knows which one is right', [400, 0], 400],
    ['of three, and one was not heard', [400, 0, null], 400],
  ])('proposes a time within the clocks of a majority: %s', (_, errors, days) => {
    expect(clocksOf(errors).days).toEqual(days)
  })

  it.each([
    [[400], 400],
    [[400, 0], 0],
    [[400, 0, 0], 0],
    [[400, 0, null], 0],
    [[400, 400, 0], 400],
    [[-400, 0, 0], 0],
    [[400, null, null], -Infinity],
  ])('a time has passed when the clocks of a majority say so: %j', (errors, days) => {
    expect(clocksOf(errors).passed).toBe(days)
  })

  it('says that the clock of this peer is wrong, what to do, and when it is right again', () => {
    const { told, correct } = clocksOf([400, 0, 0])
    expect(told).toEqual([expect.stringMatching(/ahead of the clocks of the other peers; set it/)])
    correct()
    expect(told.slice(1)).toEqual(['the clock of this peer is right again'])
    expect(clocksOf([0, 400, 0]).told).toEqual([])
  })
})
