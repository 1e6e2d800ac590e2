import { CorruptError } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { FramePacer } from '../src/network/frame-pacer.ts'
import { createSendWindowGroup } from '../src/network/send-window.ts'

const frameOf = (name: number, bytes: number): Uint8Array => new Uint8Array(bytes).fill(name)

/** A stream on a line with an endless queue, in virtual time. */
function connect(megabits: number, roundTripMs: number) {
  const seen = { nowMs: 0, longestQueueMs: 0, pongs: 0, frames: [] as Uint8Array[] }
  const events: { atMs: number; run: () => void }[] = []
  const windowGroup = createSendWindowGroup(1000, () => seen.nowMs)
  let freeAtMs = 0

  const receiver = new FramePacer(windowGroup, (pong) => {
    seen.pongs += 1
    events.push({ atMs: seen.nowMs + roundTripMs, run: () => sender.receive(pong, 0) })
  })
  const arrive = (written: Uint8Array): void => {
    const frame = receiver.receive(written, 1 << 20)
    if (frame !== undefined) seen.frames.push(frame)
  }
  const sender: FramePacer = new FramePacer(windowGroup, (written) => {
    freeAtMs = Math.max(freeAtMs, seen.nowMs) + written.length / (125 * megabits)
    seen.longestQueueMs = Math.max(seen.longestQueueMs, freeAtMs - seen.nowMs)
    events.push({ atMs: freeAtMs, run: () => arrive(written) })
  })

  const drain = (): void => {
    for (;;) {
      const event = events.sort((a, b) => a.atMs - b.atMs).shift()
      if (event === undefined) return
      seen.nowMs = event.atMs
      event.run()
    }
  }
  return { sender, receiver, seen, drain }
}

describe('FramePacer', () => {
  it.each([
    [1, 20],
    [10, 300],
    [25, 100],
  ])('fills a line of %i Mbit/s with a round trip of %i ms, but not its queue', (megabits, roundTripMs) => {
    const { sender, seen, drain } = connect(megabits, roundTripMs)
    const megabit = frameOf(8, 125_000)
    for (let count = 0; count < 30 * megabits; count += 1) sender.send(megabit)
    drain()

    expect(seen.frames).toHaveLength(30 * megabits)
    expect(seen.nowMs).toBeLessThan(33_000)
    expect(seen.longestQueueMs).toBeLessThan(700)
  })

  it('lets an urgent frame overtake, and keeps the order and the bytes of the others', () => {
    const { sender, seen, drain } = connect(1, 20)
    const long = Uint8Array.from({ length: 50_000 }, (_, at) => 8 + (at % 241))
    sender.send(long)
    sender.send(frameOf(9, 10))
    sender.send(frameOf(10, 10), { isUrgent: true })
    drain()

    expect(seen.frames).toEqual([frameOf(10, 10), long, frameOf(9, 10)])
  })

  it('drops the frames of an earlier generation that have not begun', () => {
    const { sender, seen, drain } = connect(1, 20)
    for (const name of [8, 9]) sender.send(frameOf(name, 100_000), { generation: 1 })
    sender.send(frameOf(10, 10), { generation: 2 })
    drain()

    expect(seen.frames.map(([name]) => name)).toEqual([8, 10])
    expect(sender.queuedBytes).toBe(0)
  })

  it('needs one pong for many small frames', () => {
    const { sender, seen, drain } = connect(100, 1)
    for (let count = 0; count < 50; count += 1) sender.send(frameOf(8, 100))
    drain()

    expect(seen.pongs).toBe(1)
  })

  it('writes all frames when no pong can come any more', () => {
    const { sender } = connect(1, 20)
    sender.send(frameOf(8, 100_000))
    sender.stop()

    expect(sender.queuedBytes).toBe(0)
  })

  it.each([
    ['a pong without a ping', [frameOf(1, 1)]],
    ['a tiny part', [frameOf(2, 1)]],
    ['parts above the limit', [frameOf(2, 6000), frameOf(2, 6000)]],
  ])('refuses %s', (_, frames) => {
    const { receiver } = connect(1, 20)
    expect(() => frames.map((frame) => receiver.receive(frame, 10_000))).toThrow(CorruptError)
  })
})
