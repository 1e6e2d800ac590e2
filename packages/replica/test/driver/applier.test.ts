import { CorruptError, silentLogger, type StateWrite, StoppedError } from '@pinset/interface'
import type { Entry, Input, SnapshotMeta } from '@pinset/raft'
import { describe, expect, it } from 'vitest'

import { EntryCodec } from '../../src/codec/entry-codec.ts'
import { Applier, type ApplierInit } from '../../src/driver/applier.ts'
import { CHECKPOINT_ENTRIES } from '../../src/driver/checkpoints.ts'
import { DEFAULT_LIMITS } from '../../src/settings.ts'
import { MemoryStateStore } from '../fakes/memory-state-store.ts'
import { NOTES, notes, SETTINGS, writeEntry } from '../support/notes-machine.ts'
import { commandsEntry, entryOf, member, membershipEntry } from '../support/samples.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

class RecordingStore extends MemoryStateStore {
  /** Such as `7` or `7 synced`. */
  readonly writes: string[] = []
  /** Each write ends with this promise. */
  ending = Promise.resolve()

  override write(write: StateWrite, { sync } = { sync: false }): Promise<void> {
    this.writes.push(`${write.meta.appliedIndex}${sync ? ' synced' : ''}`)
    this.writeNow(write)
    return this.ending
  }

  /** Writes end when the test says so. */
  hold(): PromiseWithResolvers<void> {
    const held = Promise.withResolvers<void>()
    this.ending = held.promise
    return held
  }
}

const SNAPSHOT: SnapshotMeta = { id: 's', term: 1, index: 99, membership: new Uint8Array(0), membershipIndex: 0 }
const founding = membershipEntry(1, [member('a')])

function setUp(
  { maxBusyMs = 25, ...limits }: Partial<ApplierInit['limits'] & Pick<ApplierInit, 'maxBusyMs'>> = {},
  store = new RecordingStore(),
) {
  const inputs: Input[] = []
  const told: string[] = []
  const turns: (() => void)[] = []
  const clock = new VirtualClock()
  const received = new RecordingStore()
  received.meta = { ...received.meta, appliedIndex: SNAPSHOT.index, appliedTerm: SNAPSHOT.term }
  const storage = {
    state: store,
    replaceState: () => Promise.reject(new Error('these tests have no rollback')),
    adoptState: async () => {
      storage.state = received
    },
  }
  const applier = new Applier(
    {
      storage,
      machine: notes,
      codec: new EntryCodec(notes),
      clock,
      logger: silentLogger,
      input: (input) => inputs.push(input),
      scheduler: { schedule: (task) => turns.push(task) },
      handler: {
        changed: () => {},
        applied: (entries) => told.push(`applied ${entries.map(({ index }) => index).join(' ')}`),
        rolledBack: () => told.push('rolled back'),
        restored: () => told.push('restored'),
        failed: (cause) => told.push(`failed ${cause.name}`),
      },
    },
    { limits: { ...DEFAULT_LIMITS, ...limits }, baseIndex: 0, maxBusyMs },
  )
  const apply = async (...entries: readonly Entry[]): Promise<void> => {
    applier.apply(entries)
    await settle()
  }
  return { applier, apply, store, inputs, told, turns, clock }
}

const settle = () => new Promise((resolve) => setImmediate(resolve))
const writes = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, at) => writeEntry(from + at))
const compacted = (inputs: readonly Input[]) =>
  inputs.flatMap((input) => (input.kind === 'compact' ? [input.index] : []))

describe('Applier', () => {
  it('apply() reports entries at once, and writes them together a moment later', async () => {
    const { apply, store, inputs, told, clock } = setUp()
    await apply(founding)
    await apply(...writes(2, 3))
    clock.advance(DEFAULT_LIMITS.writeBehindMs - 1)
    await apply(entryOf(4, 'noop'))
    expect(told).toEqual(['applied 1', 'applied 2 3', 'applied 4'])
    expect(inputs).toEqual([1, 3, 4].map((index) => ({ kind: 'applied', index })))
    expect(store.writes).toEqual(['1 synced'])
    clock.advance(1)
    expect(store.writes).toEqual(['1 synced', '4'])
    expect(clock.timerCount).toBe(0)
  })

  it('apply() cuts a step at its limit and goes on with the rest', async () => {
    const { apply, told } = setUp()
    await apply(founding, ...[2, 3, 4].map((index) => writeEntry(index, { key: 'a', value: 'x'.repeat(30_000) })))
    expect(told).toEqual(['applied 1 2 3', 'applied 4'])
  })

  it('apply() ends a step at a checkpoint, whatever waits', async () => {
    const { applier, apply } = setUp()
    await apply(founding, ...Array.from({ length: 2 * CHECKPOINT_ENTRIES }, (_, at) => entryOf(at + 2, 'noop')))
    expect(applier.checkpoints().map(({ index }) => index)).toEqual([1024, 2048, 2049])
  })

  it('apply() writes many rows without the timer', async () => {
    const { apply, store } = setUp()
    await apply(founding)
    await apply(...writes(2, 3000))
    expect(store.writes).toHaveLength(2)
  })

  it('apply() waits for the disk when several writes are under way', async () => {
    const { apply, store, clock, told } = setUp()
    await apply(founding)
    const disk = store.hold()
    for (const entry of writes(2, 9)) {
      await apply(entry)
      clock.advance(DEFAULT_LIMITS.writeBehindMs)
    }
    expect(told.at(-1)).toBe('applied 7')
    disk.resolve()
    await settle()
    expect(told.at(-1)).toBe('applied 8 9')
  })

  it('apply() stops for good right before an entry that only a newer version knows', async () => {
    const { applier, apply, told } = setUp()
    await apply(founding, writeEntry(2), commandsEntry(3, [], { version: 7 }), writeEntry(4))
    await apply(writeEntry(5))
    expect(told).toEqual(['applied 1 2', 'failed UpgradeRequiredError'])
    expect(applier.meta().appliedIndex).toBe(2)
  })

  it('apply() syncs a membership, and a table that asks for it, before it reports them', async () => {
    const { apply, store, told } = setUp()
    for (const entry of [founding, writeEntry(2), membershipEntry(3, [member('a')]), writeEntry(4)]) await apply(entry)
    const disk = store.hold()
    await apply(writeEntry(5, { key: 'a', value: '1', isSetting: true }))
    expect(told.at(-1)).toBe('applied 4')
    disk.resolve()
    await settle()
    await apply(writeEntry(6))
    expect(store.writes).toEqual(['1 synced', '3 synced', '5 synced'])
  })

  it('apply() tells nobody of an index whose sync has failed', async () => {
    const { apply, store, inputs, told } = setUp()
    const disk = store.hold()
    await apply(founding)
    disk.reject(new Error('EIO'))
    await settle()
    expect([told, inputs]).toEqual([['failed Error'], []])
  })

  it('apply() waits until the tables in memory are loaded: a message can arrive before the start', async () => {
    const setting = (index: number, key: string, value: string | null) =>
      writeEntry(index, { key, value, isSetting: true })
    const { apply, store } = setUp()
    await apply(founding, setting(2, 'kept', '1'), setting(3, 'revoked', '1'))
    const restarted = setUp({}, store)
    await restarted.apply(setting(4, 'revoked', null))
    expect([...restarted.applier.state.all(SETTINGS).keys()]).toEqual(['kept'])
  })

  it('stop() writes what was applied', async () => {
    const { applier, apply, store, clock } = setUp()
    await apply(founding)
    await apply(writeEntry(2))
    await applier.stop()
    expect([store.writes, clock.timerCount]).toEqual([['1 synced', '2'], 0])
  })

  it('supersede() lets no later write of the old state begin, whatever waits or is being read', async () => {
    const { applier, apply, store, told, clock } = setUp()
    await apply(founding)
    await apply(writeEntry(2))
    const read = Promise.withResolvers<[]>()
    store.getMany = () => read.promise
    await apply(...writes(3, 20))
    await apply(writeEntry(21))
    applier.supersede()
    const before = [...store.writes]
    read.resolve([])
    await settle()
    clock.advance(DEFAULT_LIMITS.writeBehindMs)
    applier.restore(SNAPSHOT)
    await settle()
    expect(store.writes).toEqual(before)
    expect(told).toEqual(['applied 1', 'applied 2', 'restored'])
  })

  it.each([
    [false, 'failed CorruptError'],
    [true, 'restored'],
  ])('a failed read matters only in a state that is still needed (superseded: %s)', async (isSuperseded, end) => {
    const { applier, apply, store, told } = setUp()
    const read = Promise.withResolvers<never>()
    store.getMany = () => read.promise
    await apply(founding, ...writes(2, 20))
    if (isSuperseded) {
      applier.supersede()
      applier.restore(SNAPSHOT)
    }
    read.reject(new CorruptError('row'))
    await settle()
    expect(told).toEqual([end])
  })

  it('read() reads the new state if a snapshot replaces the old one meanwhile', async () => {
    const { applier, store } = setUp()
    const keys = '123456789'.split('')
    store.getMany = () => Promise.reject(new StoppedError('closed'))
    await expect(applier.read((state) => state.getMany(NOTES, keys))).rejects.toThrow('closed')
    const read = Promise.withResolvers<never>()
    store.getMany = () => read.promise
    const reading = applier.read((state) => state.getMany(NOTES, keys))
    applier.restore(SNAPSHOT)
    await settle()
    read.reject(new StoppedError('closed'))
    expect(await reading).toHaveLength(keys.length)
  })

  it('openSnapshot() has everything that was applied', async () => {
    const { applier, apply } = setUp()
    await apply(founding)
    await apply(writeEntry(2))
    expect((await applier.openSnapshot()).meta.appliedIndex).toBe(2)
  })

  it('openReportedSnapshot() waits until the core knows its index', async () => {
    const { applier, apply, store, inputs } = setUp()
    const disk = store.hold()
    await apply(founding)
    const opening = applier.openReportedSnapshot().then(() => [...inputs])
    await settle()
    disk.resolve()
    expect(await opening).toEqual([{ kind: 'applied', index: 1 }])
  })

  it('openReportedSnapshot() gives nothing of a sync that has failed', async () => {
    const { applier, apply, store } = setUp()
    const disk = store.hold()
    await apply(founding)
    const opening = applier.openReportedSnapshot()
    disk.reject(new Error('EIO'))
    await expect(opening).rejects.toThrow('the state at 1 is not applied')
  })

  it('the log is compacted after a synced write, less the trailing entries', async () => {
    const { apply, store, inputs } = setUp({ compactAfterEntries: 10, trailingEntries: 3 })
    await apply(founding, ...writes(2, 10))
    expect(compacted(inputs)).toEqual([])
    await apply(writeEntry(11))
    await apply(...writes(12, 19))
    expect(compacted(inputs)).toEqual([8, 16])
    expect(store.writes).toEqual(['10 synced', '11 synced', '19 synced'])
  })

  it('forces the compaction of entries that are beyond the budget', async () => {
    const maxRetainedBytes = 12 * writeEntry(20).data.length
    const { apply, inputs } = setUp({ compactAfterEntries: 10, trailingEntries: 3, maxRetainedBytes })
    await apply(founding, ...writes(2, 30))
    expect(inputs.at(-1)).toEqual({ kind: 'compact', index: 27, forcedIndex: 18 })
  })

  it('lets the event loop run when the state machine has used up its time', async () => {
    const { apply, told, turns } = setUp({ maxBusyMs: 0 })
    await apply(founding, ...writes(2, 3))
    expect(told).toEqual(['applied 1'])
    turns.shift()?.()
    await settle()
    expect(told).toEqual(['applied 1', 'applied 2'])
  })

  it('responses do not wait for the sync before a compaction', async () => {
    const { apply, store, inputs, told } = setUp({ compactAfterEntries: 10, trailingEntries: 3 })
    await apply(founding)
    const disk = store.hold()
    await apply(...writes(2, 11))
    await apply(writeEntry(12))
    expect([told.at(-1), compacted(inputs)]).toEqual(['applied 12', []])
    disk.resolve()
    await settle()
    expect(compacted(inputs)).toEqual([8])
  })

  it('the log is compacted by bytes too, and keeps at most half of it then', async () => {
    const { apply, inputs } = setUp({ compactAfterBytes: 500 })
    await apply(founding, ...writes(2, 20))
    expect(compacted(inputs)).toEqual([10])
  })

  it('restore() reports the new index, and the state never goes back', async () => {
    const { applier, apply, inputs, told } = setUp()
    await apply(founding)
    applier.restore(SNAPSHOT)
    await settle()
    expect(told).toEqual(['applied 1', 'restored'])
    expect(inputs.at(-1)).toEqual({ kind: 'applied', index: SNAPSHOT.index })
    applier.restore({ ...SNAPSHOT, index: 4 })
    await settle()
    expect(told.at(-1)).toBe('failed InvariantViolation')
  })
})
