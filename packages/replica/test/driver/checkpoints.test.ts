import { describe, expect, it } from 'vitest'

import { CHECKPOINT_ENTRIES, Checkpoints, entriesToCheckpoint } from '../../src/driver/checkpoints.ts'
import { MemoryStateStore } from '../fakes/memory-state-store.ts'

describe('entriesToCheckpoint', () => {
  it('counts the entries up to the next checkpoint', () => {
    expect(entriesToCheckpoint(1)).toBe(CHECKPOINT_ENTRIES)
    expect(entriesToCheckpoint(CHECKPOINT_ENTRIES - 1)).toBe(2)
    expect(entriesToCheckpoint(CHECKPOINT_ENTRIES)).toBe(1)
    expect(entriesToCheckpoint(CHECKPOINT_ENTRIES + 1)).toBe(CHECKPOINT_ENTRIES)
  })
})

describe('Checkpoints', () => {
  const metaAt = (appliedIndex: number) => ({ ...new MemoryStateStore().meta, appliedIndex })
  const indexes = (checkpoints: Checkpoints, newest: number): readonly number[] =>
    checkpoints.list(metaAt(newest)).map(({ index }) => index)

  it('keeps the multiples for a slow peer, however many checkpoints come by time', () => {
    const checkpoints = new Checkpoints()
    for (let nth = 0; nth <= 40; nth += 1) checkpoints.add(metaAt(CHECKPOINT_ENTRIES + nth))
    const listed = indexes(checkpoints, CHECKPOINT_ENTRIES + 40)
    expect([listed[0], listed.length]).toEqual([CHECKPOINT_ENTRIES, 17])
  })

  it('lists the last checkpoints and the newest state', () => {
    const checkpoints = new Checkpoints()
    expect(indexes(checkpoints, 5)).toEqual([5])
    checkpoints.add(metaAt(CHECKPOINT_ENTRIES))
    expect(indexes(checkpoints, CHECKPOINT_ENTRIES)).toEqual([CHECKPOINT_ENTRIES])
    for (let nth = 2; nth <= 20; nth += 1) checkpoints.add(metaAt(nth * CHECKPOINT_ENTRIES))
    const listed = indexes(checkpoints, 20 * CHECKPOINT_ENTRIES + 7)
    expect(listed).toHaveLength(17)
    expect(listed[0]).toBe(5 * CHECKPOINT_ENTRIES)
    expect(listed.at(-1)).toBe(20 * CHECKPOINT_ENTRIES + 7)
  })
})
