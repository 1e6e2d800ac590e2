/** What a program with its own state machine can rely on. */
import { InvalidRequestError, MAX_KEY_BYTES, MAX_ROW_BYTES, RefusedError, StoppedError } from '@pinset/interface'
import { diskError, readError } from '@pinset/storage/testing'
import { describe, expect, it } from 'vitest'

import { LOG_LIMITS } from '../src/internal.ts'
import { NOTES, notes, type NotesMachine, SETTINGS } from './support/notes-machine.ts'
import { TestReplica } from './support/test-replicas.ts'

/** The timer never writes the state. */
const UNWRITTEN = { writeBehindMs: 3_600_000 }

async function read({ replica }: TestReplica, ...keys: string[]): Promise<readonly (string | undefined)[]> {
  return (await replica.get(NOTES, keys, { consistency: 'linearizable' })).values
}

async function list({ replica }: TestReplica): Promise<readonly string[]> {
  await using view = await replica.view()
  const values: string[] = []
  for await (const rows of view.rows({ table: NOTES.name })) {
    values.push(...rows.map(({ key, value }) => NOTES.decode(value, key)))
  }
  return values
}

describe('a state that is written behind', () => {
  it('comes back from the log after a crash', async () => {
    const peer = await TestReplica.found(notes, UNWRITTEN)
    const { length } = peer.disk.records('consensus/state-1')
    await peer.replica.propose({ key: 'a', value: '1' })
    expect(await peer.replica.propose({ key: 'a', value: '2' })).toMatchObject({ outcome: '1' })
    const { stateDigest } = peer.replica.status()
    expect(peer.disk.records('consensus/state-1')).toHaveLength(length)
    await peer.crash()
    await peer.start()
    expect(await read(peer, 'a')).toEqual(['2'])
    expect(peer.replica.status().stateDigest).toBe(stateDigest)
  })

  it('is complete as soon as the only voter leads again after a crash', async () => {
    const peer = await TestReplica.found(notes, UNWRITTEN)
    await peer.replica.propose({ key: 'a', value: '1' })
    await peer.crash()
    await peer.start()
    await peer.replica.leadAlone()
    expect((await peer.replica.get(NOTES, ['a'])).values).toEqual(['1'])
  })

  it('gives the next command the value that it would read from the disk', async () => {
    const peer = await TestReplica.found(notes, UNWRITTEN)
    await peer.replica.propose({ key: 'a', value: '\uD800' })
    expect(await peer.replica.propose({ key: 'a', value: '' })).toMatchObject({ outcome: '\uFFFD' })
  })

  it('refuses to read through a copy of a table, which would miss the newest rows', async () => {
    const { replica } = await TestReplica.found(notes, UNWRITTEN)
    await expect(replica.get({ ...NOTES }, ['a'])).rejects.toThrow('the table note is unknown')
  })

  it('sends the event of an entry before a read shows it, also while the entry is synced', async () => {
    const peer = await TestReplica.found(notes, UNWRITTEN)
    const [disk, isSyncing] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    peer.disk.intercept = ({ database }) => {
      if (!database.includes('state')) return undefined
      isSyncing.resolve()
      return disk.promise
    }
    const told: number[] = []
    peer.replica.events.on('entries:apply', ({ revision }) => told.push(revision))
    const writing = peer.replica.propose({ key: 'a', value: '1', isSetting: true })
    await isSyncing.promise
    const [{ revision }, toldBefore] = [await peer.replica.get(SETTINGS, ['a']), [...told]]
    disk.resolve()
    expect([toldBefore, (await writing).revision]).toEqual([[revision], revision])
  })

  it('has a change of a table with `sync` right after a crash, before there is a leader', async () => {
    const peer = await TestReplica.found(notes, UNWRITTEN)
    await peer.replica.propose({ key: 'a', value: '1', isSetting: true })
    await peer.crash()
    await peer.start()
    expect(peer.replica.all(SETTINGS)).toEqual(new Map([['a', '1']]))
  })

  it('loses nothing in a crash after the log was compacted', async () => {
    const peer = await TestReplica.found(notes, { ...UNWRITTEN, compactAfterEntries: 8, trailingEntries: 1 })
    const values = Array.from({ length: 30 }, (_, at) => `${at + 10}`)
    for (const value of values) await peer.replica.propose({ key: value, value })
    await peer.crash()
    await peer.start()
    expect(await read(peer, ...values)).toEqual(values)
  })

  it('takes writes and can be read while its disk is slow', async () => {
    const peer = await TestReplica.found(notes, UNWRITTEN)
    const disk = Promise.withResolvers<void>()
    peer.disk.intercept = ({ database }) => (database.includes('state') ? disk.promise : undefined)
    await peer.replica.propose({ key: 'a', value: '1' })
    expect(await list(peer)).toEqual(['1'])
    expect(await peer.replica.propose({ key: 'a', value: '2' })).toMatchObject({ outcome: '1' })
    expect([await list(peer), await read(peer, 'a')]).toEqual([['2'], ['2']])
    disk.resolve()
  })

  it('can still be read when its write has failed', async () => {
    const peer = await TestReplica.found()
    peer.disk.intercept = ({ database }) => {
      if (database.includes('state')) throw diskError('ENOSPC')
    }
    await peer.replica.propose({ key: 'a', value: '1' })
    expect(await peer.halted()).toContain('Free some disk space')
    expect([await list(peer), (await peer.replica.get(NOTES, ['a'])).values]).toEqual([['1'], ['1']])
  })

  it('reaches a new member by a snapshot, with its indexes and its tables in memory', async () => {
    const first = await TestReplica.found(notes, { ...UNWRITTEN, compactAfterEntries: 8, trailingEntries: 1 })
    await first.replica.propose({ key: 'colour', value: 'blue', isSetting: true })
    for (let at = 0; at < 20; at++) await first.replica.propose({ key: 'a', value: `#${at}` })
    const { replica, disk } = await first.invite('b')
    expect(disk.databases()).toContain('consensus/state-2')
    expect(replica.all(SETTINGS).get('colour')).toBe('blue')
    await using view = await replica.view()
    for await (const keys of view.indexKeys({ index: 'tag' })) expect(Buffer.concat(keys).toString()).toBe('#19')
    expect.assertions(3)
  })
})

describe('a state machine that throws', () => {
  it('in apply() halts its peer before the command, and a corrected program goes on', async () => {
    const apply: NotesMachine['apply'] = (write, context) => {
      const before = notes.apply(write, context)
      if (write.value === 'bad') throw new Error('a mistake')
      return before
    }
    const peer = await TestReplica.found({ ...notes, apply })
    const { revision } = await peer.replica.propose({ key: 'a', value: 'good' })
    await expect(peer.replica.propose({ key: 'a', value: 'bad' })).rejects.toThrow('may have taken effect')
    expect(await peer.halted()).toContain(`failed at entry ${revision + 1}: a mistake. The log is kept; correct`)
    await expect(peer.replica.propose({ key: 'a', value: '' })).rejects.toThrow(/^the state machine has failed/u)
    expect(await list(peer)).toEqual(['good'])
    await peer.stop()
    await peer.start()
    expect(await read(peer, 'a')).toEqual(['bad'])
  })

  it('on a row that is too large, without the checks, halts its peer before the command', async () => {
    const apply: NotesMachine['apply'] = (write, context) =>
      notes.apply({ ...write, value: 'x'.repeat(MAX_ROW_BYTES + 1) }, context)
    const peer = await TestReplica.found({ ...notes, apply, unchecked: true })
    await expect(peer.replica.propose({ key: 'a', value: '1' })).rejects.toThrow('may have taken effect')
    expect(await peer.halted()).toMatch(/failed at entry \d+: the row "a" of the table note would have \d+ bytes/)
    expect(await list(peer)).toEqual([])
  })

  it('on a row with `encodeLater` halts its peer, which shows no older state; a corrected program goes on', async () => {
    const table = { ...NOTES, encodeLater: true }
    const apply: NotesMachine['apply'] = ({ key }, { rows }) => {
      rows.set(table, key, 'x'.repeat(MAX_ROW_BYTES + 1))
      return null
    }
    const peer = await TestReplica.found({ ...notes, tables: [table], keys: () => [], apply, unchecked: true })
    await peer.replica.propose({ key: 'a', value: '1' })
    expect(await peer.halted()).toMatch(/failed to encode a row: the row "a" of the table note would have \d+ bytes/)
    await expect(list(peer)).rejects.toThrow(StoppedError)
    await peer.stop()
    await peer.start()
    expect(await read(peer, 'a')).toEqual(['1'])
  })

  it.each(['passes on', 'ignores'])('is not blamed for a read error that it %s', async (reaction) => {
    const apply: NotesMachine['apply'] = (write, context) => {
      peer.disk.interceptRead = () => {
        throw readError()
      }
      try {
        return notes.apply(write, context)
      } catch (err) {
        if (reaction === 'ignores') return null
        throw err
      }
    }
    const peer = await TestReplica.found({ ...notes, apply })
    await expect(peer.replica.propose({ key: 'a', value: '1' })).rejects.toThrow('EIO')
    expect(await peer.halted()).not.toContain('state machine')
  })
})

describe('tables', () => {
  it.each([
    ['origin', 'is reserved'],
    ['note', 'twice'],
    ['My Table', 'small letters'],
  ])('cannot have the name "%s"', async (name, why) => {
    await expect(TestReplica.found({ ...notes, tables: [NOTES, { ...SETTINGS, name }] })).rejects.toThrow(why)
  })

  it('must be declared', async () => {
    const peer = await TestReplica.found({ ...notes, tables: [NOTES] })
    await expect(peer.replica.propose({ key: 'a', value: '1', isSetting: true })).rejects.toThrow(
      'is unknown; use the object',
    )
    expect(() => peer.replica.all(NOTES)).toThrow('inMemory: true')
  })
})

describe('before the log', () => {
  const prepare: NotesMachine['prepare'] = (write, context) => {
    if (write.value === 'rude') throw new Error('be polite')
    if (write.value === 'late') return Promise.reject(new Error('too late'))
    if (write.value !== 'copy') return { ...write, value: `${write.value}!` }
    return context.get(NOTES, ['a']).then(([value = null]) => ({ ...write, value }))
  }

  it('prepare() changes or refuses a command on the leader, for callers on every peer', async () => {
    const leader = await TestReplica.found({ ...notes, prepare })
    const follower = await leader.invite('b', { ...notes, prepare })
    for (const peer of [leader, follower]) {
      const { replica, peerId } = peer
      await replica.propose({ key: 'a', value: peerId })
      await replica.propose({ key: 'b', value: 'copy' })
      await expect(replica.propose({ key: 'a', value: 'rude' })).rejects.toThrow(new RefusedError('be polite'))
      await expect(replica.propose({ key: 'a', value: 'late' })).rejects.toThrow(RefusedError)
      expect(await read(peer, 'a', 'b')).toEqual([`${peerId}!`, `${peerId}!`])
    }
  })

  it('a command that is too large, has too long a key, or cannot be decoded is refused', async () => {
    const decode: NotesMachine['decode'] = (bytes) => {
      if (notes.decode(bytes).value === 'unreadable') throw new Error('no such value')
      return notes.decode(bytes)
    }
    const leader = await TestReplica.found({ ...notes, decode })
    for (const { replica } of [leader, await leader.invite('b', { ...notes, decode })]) {
      for (const write of [
        { key: 'a', value: 'x'.repeat(LOG_LIMITS.maxCommandBytes) },
        { key: 'é'.repeat(MAX_KEY_BYTES / 2 + 1), value: '' },
        { key: 'a', value: 'unreadable' },
      ]) {
        await expect(replica.propose(write)).rejects.toThrow(InvalidRequestError)
      }
      await replica.propose({ key: 'é'.repeat(MAX_KEY_BYTES / 2), value: '' })
    }
  })

  it('puts at most 128 commands into one entry, so that applying it cannot cause an election', async () => {
    const { replica } = await TestReplica.found()
    const burst = Array.from({ length: 400 }, (_, at) => ({ key: String(at), value: '' }))

    const results = await Promise.all(burst.map((command) => replica.propose(command)))

    const entries = [...Map.groupBy(results, ({ revision }) => revision).values()]
    expect(Math.max(...entries.map(({ length }) => length))).toBe(128)
  })

  it('commands share an entry, unless they have a common key', async () => {
    const { replica } = await TestReplica.found()
    const results = await Promise.all(['a', 'b', 'a'].map((key) => replica.propose({ key, value: '' })))
    const [first, second, third] = results.map(({ revision }) => revision)
    expect([second, third]).toEqual([first, (first ?? 0) + 1])
  })
})
