import { describe, expect, it } from 'vitest'

import { startTicking } from '../../src/driver/ticker.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

describe('startTicking', () => {
  it('ticks at regular times until it is ended', () => {
    const clock = new VirtualClock()
    let ticks = 0
    const stop = startTicking(clock, 50, () => {
      ticks += 1
    })
    clock.advance(1_000)
    expect(ticks).toBe(20)
    stop()
    stop()
    clock.advance(1_000)
    expect(ticks).toBe(20)
    expect(clock.timerCount).toBe(0)
  })

  it('a stall of three seconds delivers one tick, not sixty', () => {
    const clock = new VirtualClock()
    let ticks = 0
    startTicking(clock, 50, () => {
      ticks += 1
    })
    clock.stall(3_000)
    clock.advance(0)
    expect(ticks).toBe(1)
    clock.advance(100)
    expect(ticks).toBe(3)
  })
})
