import { describe, expect, it } from 'vitest'

import { cidOf, pinOf } from '../../members/test/support/samples.ts'
import { ChangedPins, MAX_CHANGED_PINS } from '../src/changed-pins.ts'
import { becomes, consensus, eventually, ipfs, startTracker, tracker, useTracker } from './tracker-fixture.ts'

useTracker()

describe('ChangedPins', () => {
  it('tells each change once, and a pin that has changed twice once', () => {
    const changed = new ChangedPins()
    changed.add(cidOf('earlier'))
    const first = changed.since(0)
    expect(first).toMatchObject({ isComplete: false, cids: [] })
    for (const name of ['one', 'two', 'one']) changed.add(cidOf(name))
    const second = changed.since(first.last)
    expect(second).toMatchObject({ isComplete: true, cids: [cidOf('two'), cidOf('one')] })
    expect(changed.since(second.last)).toEqual({ last: second.last, isComplete: true, cids: [] })
  })

  it('remembers a limited number of pins, and says when it has forgotten some', () => {
    const changed = new ChangedPins()
    const { last } = changed.since(0)
    for (let number = 0; number < MAX_CHANGED_PINS; number += 1) changed.add(cidOf(`pin ${number}`))
    expect(changed.since(last)).toMatchObject({ isComplete: true, cids: { length: MAX_CHANGED_PINS } })
    changed.add(cidOf('one more'))
    expect(changed.since(last)).toMatchObject({ isComplete: false, cids: [] })
    expect(changed.since(last + 1)).toMatchObject({ isComplete: true, cids: { length: MAX_CHANGED_PINS } })
  })

  it('does not continue the numbers of another process', () => {
    const { last } = new ChangedPins().since(0)
    expect(new ChangedPins().since(last - 1)).toMatchObject({ isComplete: false })
    expect(new ChangedPins().since(last + 1_000_000_000)).toMatchObject({ isComplete: false })
  })
})

describe('PinTracker: changes of the status', () => {
  it('tells when content begins to arrive, has arrived, has failed, and is removed', async () => {
    ipfs.immediate = false
    await startTracker({ retryDelayMs: 60_000 })
    const [pin, failing] = [pinOf('a'), pinOf('failing')]
    let { last } = tracker.changesSince(0)
    const changes = async (cids: readonly string[]): Promise<void> => {
      await eventually(() => expect(tracker.changesSince(last).cids.map(String)).toEqual(cids))
      ;({ last } = tracker.changesSince(last))
    }
    await consensus.put(pin)
    const key = String(pin.cid)
    await eventually(() => expect(ipfs.fetching.has(key)).toBe(true))
    expect(tracker.changesSince(last).cids).toEqual([])
    for (const blocks of [1, 2]) ipfs.fetching.get(key)?.options.onProgress?.({ blocks, bytes: 1 })
    await changes([key])
    ipfs.fetching.get(key)?.finish()
    await changes([key])
    ipfs.failing.add(String(failing.cid))
    await consensus.put(failing)
    await becomes(failing, 'pin_error')
    await changes([String(failing.cid)])
    await consensus.logUnpin(pin.cid)
    await changes([key])
    ipfs.broken = new Error('connection refused')
    await eventually(() => expect(tracker.changesSince(last).isComplete).toBe(false))
  })
})
