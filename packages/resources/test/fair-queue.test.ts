import { setImmediate } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'

import { FairQueue } from '../src/index.ts'

function createQueue(): { readonly queue: FairQueue; readonly turns: number[] } {
  const turns: number[] = []
  return { turns, queue: new FairQueue({ turnBytes: 10_000, acquire: (bytes) => setImmediate(turns.push(bytes)) }) }
}

describe('FairQueue', () => {
  it('takes one turn at a time for many senders, and lets none of them wait long', async () => {
    const { queue, turns } = createQueue()
    const waits: number[] = []
    const senders = Array.from({ length: 100 }, async () => {
      let lastTurn = 0
      for await (const _ of queue.slices(30_000, new AbortController().signal)) {
        waits.push(turns.length - lastTurn)
        lastTurn = turns.length
      }
    })
    expect(turns).toHaveLength(1)

    await Promise.all(senders)
    expect(turns.reduce((sum, bytes) => sum + bytes)).toBe(3_000_000)
    expect(Math.max(...turns)).toBe(10_000)
    expect(Math.max(...waits)).toBeLessThan(40)
  })

  it('takes no turn for a sender that has left', async () => {
    const { queue, turns } = createQueue()
    const [staying, leaving] = [new AbortController(), new AbortController()]
    const sent = Array.fromAsync(queue.slices(15_000, staying.signal))
    const aborted = queue.slices(15_000, leaving.signal).next()

    leaving.abort(new Error('left'))
    await expect(aborted).rejects.toThrow('left')
    await sent
    expect(turns).toEqual([10_000, 5000])
  })
})
