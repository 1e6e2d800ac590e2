import { setImmediate as turn } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'

import { isSliceOver, pause, takeTurn } from '../src/pacer.ts'

/** Counts the turns of the event loop until it is disposed. */
function countTurns(): Disposable & { count: number } {
  const ended = new AbortController()
  const turns = { count: 0, [Symbol.dispose]: () => ended.abort() }
  const count = async (): Promise<void> => {
    for (await turn(); !ended.signal.aborted; await turn()) turns.count += 1
  }
  void count()
  return turns
}

describe('the pacer', () => {
  it('gives each turn of the event loop to one long response, and a response that goes on waits behind the others', async () => {
    using turns = countTurns()
    const worked = new Map<number, string>()
    const work = async (name: string): Promise<void> => {
      for (let round = 0; round < 2; round += 1) {
        await takeTurn()
        worked.set(turns.count, name)
      }
    }
    await Promise.all(['a', 'b', 'c'].map(work))

    expect([...worked.values()]).toEqual(['a', 'b', 'c', 'a', 'b', 'c'])
  })

  it('counts the time of a long response for the slice, and then lets steps wait for a later turn', async () => {
    await turn()
    using turns = countTurns()
    const isOver = await takeTurn()
    const [startMs, before] = [performance.now(), turns.count]
    while (performance.now() - startMs < 10);
    expect([isOver(), isSliceOver()]).toEqual([true, true])
    await pause()

    expect(turns.count).toBeGreaterThan(before)
  })
})
