import { OverloadedError, type StateSnapshot, StoppedError } from '@pinset/interface'
import { Conditions } from '@pinset/resources'
import { describe, expect, it } from 'vitest'

import { Reader } from '../src/reads.ts'
import { MemoryStateStore } from './fakes/memory-state-store.ts'
import { partOfRuntime } from './support/part-of-runtime.ts'
import { VirtualClock } from './support/virtual-clock.ts'

/** A state whose snapshots are opened when the test says so. */
class SlowState extends MemoryStateStore {
  readonly opening: (() => void)[] = []
  readonly open = new Set<StateSnapshot>()

  override async snapshot(): Promise<StateSnapshot> {
    const snapshot = await super.snapshot()
    await new Promise<void>((resolve) => this.opening.push(resolve))
    this.open.add(snapshot)
    const close = snapshot.close.bind(snapshot)
    snapshot.close = async () => {
      this.open.delete(snapshot)
      await close()
    }
    return snapshot
  }
}

function setUp(maxViews = 2) {
  const state = new SlowState()
  const clock = new VirtualClock()
  const reader = new Reader(
    partOfRuntime({
      peerId: 'peer',
      clock,
      random: () => 0.5,
      driver: { readIndex: () => {} },
      leader: null,
      appliedIndex: 0,
      hasState: true,
      conditions: new Conditions(clock, 10),
      applier: { openSnapshot: () => state.snapshot() },
      limits: { revisionWaitMs: 1000, leaderWaitMs: 1000, maxViews },
      retryDelayMs: 10,
      describeQuorum: () => '',
    }),
    { call: () => Promise.reject(new Error('nobody leads')) },
    { check: () => {}, until: () => Promise.resolve(true) },
  )
  return { reader, state }
}

const settle = () => new Promise((resolve) => setImmediate(resolve))

describe('Reader', () => {
  it('close() waits for a view that is being opened, which is closed and not given out', async () => {
    const { reader, state } = setUp()
    const view = reader.view({}).catch((err: unknown) => err)
    await settle()
    const closed = reader.close().then(() => expect(state.open.size).toBe(0))
    state.opening[0]?.()
    await closed
    expect(state.opening).toHaveLength(1)
    expect(await view).toBeInstanceOf(StoppedError)
  })

  it('views that are being opened count among those that are open', async () => {
    const { reader, state } = setUp(2)
    const views = [reader.view({}), reader.view({})]
    await settle()
    await expect(reader.view({})).rejects.toBeInstanceOf(OverloadedError)
    for (const open of state.opening) open()
    for (const view of await Promise.all(views)) await view.close()
    const third = reader.view({})
    await settle()
    state.opening[2]?.()
    await (await third).close()
  })

  it('a view that cannot be opened leaves its place to others', async () => {
    const { reader, state } = setUp(1)
    const snapshot = state.snapshot.bind(state)
    state.snapshot = () => Promise.reject(new Error('EIO'))
    await expect(reader.view({})).rejects.toThrow('EIO')
    state.snapshot = snapshot
    const view = reader.view({})
    await settle()
    state.opening[0]?.()
    await (await view).close()
  })
})
