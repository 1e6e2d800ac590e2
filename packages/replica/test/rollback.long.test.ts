import { openStorage } from '@pinset/storage'
import { randomBytes } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { describe, expect, it, onTestFinished } from 'vitest'

import { applyStoredLog } from '../src/internal.ts'
import { STAGED_COUNT } from '../src/state/staged-backup.ts'
import { NOTES, notes, SETTINGS } from './support/notes-machine.ts'
import { TestReplica } from './support/test-replicas.ts'

const POLL = { interval: 10, timeout: 30_000 }
const BEFORE = ['#new', 'added', 'new', '#new']
const AFTER = ['#old', undefined, 'old', '#old']

/** Returns a backup of two pieces, and then changes the state. */
async function backUpAndChange({ replica }: TestReplica): Promise<Buffer> {
  for (const key of '12345') await replica.propose({ key, value: randomBytes(21_000).toString('base64') })
  await replica.propose({ key: 'x', value: '#old' })
  await replica.propose({ key: 'x', value: 'old', isSetting: true })
  const backup = await buffer(replica.backup())

  await replica.propose({ key: 'x', value: '#new' })
  await replica.propose({ key: 'y', value: 'added' })
  await replica.propose({ key: 'x', value: 'new', isSetting: true })
  return backup
}

/** Rows on disk, a table in memory, and an index. */
async function read({ replica }: TestReplica): Promise<unknown[]> {
  const { values } = await replica.get(NOTES, ['x', 'y'])
  await using view = await replica.view()
  const tags = (await Array.fromAsync(view.indexKeys({ index: 'tag' }))).flat()
  return [...values, replica.all(SETTINGS).get('x'), ...tags.map((tag) => Buffer.from(tag).toString())]
}

function rollBack({ replica }: TestReplica, backup: Buffer): Promise<'done' | 'not-done' | 'unknown'> {
  return replica.rollback(backup).then(
    () => 'done',
    (err: unknown) => ((err as Error).name === 'CommitOutcomeUnknownError' ? 'unknown' : 'not-done'),
  )
}

/** All peers get the same state, which fits the result, and has no pieces left. */
async function expectHonest(result: 'done' | 'not-done' | 'unknown', peers: readonly TestReplica[]): Promise<void> {
  const allowed = { done: [AFTER], 'not-done': [BEFORE], unknown: [BEFORE, AFTER] }[result]
  for (const peer of peers) {
    await peer.replica.ready()
    expect(allowed).toContainEqual(await read(peer))
    await expect.poll(() => peer.replica.all(STAGED_COUNT).size, POLL).toBe(0)
    await buffer(peer.replica.backup()) // This compares the rows with their digest.
  }
  await expect.poll(() => new Set(peers.map(({ replica }) => replica.status().stateDigest)).size, POLL).toBe(1)
}

async function startThree(limits = {}): Promise<TestReplica[]> {
  const a = await TestReplica.found(notes, limits)
  const peers = [a, await a.invite('b'), await a.invite('c')]
  await expect.poll(() => a.replica.status().quorum.tolerates, POLL).toBe(1)
  return peers
}

async function findLeader(peers: readonly TestReplica[]): Promise<TestReplica> {
  const find = (): TestReplica | undefined => peers.find(({ replica }) => replica.status().role === 'leader')
  await expect.poll(find, POLL).toBeDefined()
  return find() as TestReplica
}

/** Holds the writes to new databases. */
function holdNewState({ disk }: TestReplica): { readonly reached: Promise<void>; readonly release: () => void } {
  const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const known = disk.databases()
  disk.intercept = async ({ database }) => {
    if (known.includes(database) || !database.includes('state-')) return
    reached.resolve()
    await released.promise
  }
  onTestFinished(() => released.resolve())
  return { reached: reached.promise, release: released.resolve }
}

describe('a rollback', { timeout: 120_000 }, () => {
  it('leaves the old state readable until the switch, and applies later writes after it', async () => {
    const peer = await TestReplica.found()
    const backup = await backUpAndChange(peer)
    const events: unknown[] = []
    peer.replica.events.on('snapshot:install', (event) => events.push(event))
    const held = holdNewState(peer)

    const rollback = peer.replica.rollback(backup)
    await held.reached
    const write = peer.replica.propose({ key: 'x', value: 'later' })
    expect(await read(peer)).toEqual(BEFORE)
    await expect(peer.replica.rollback(backup)).rejects.toThrow('another rollback')

    held.release()
    expect(events).toEqual([await rollback])
    expect(await write).toMatchObject({ outcome: '#old' })
  })

  it('keeps the serials of the applied requests', async () => {
    const peer = await TestReplica.found()
    const backup = await backUpAndChange(peer)
    await using before = await peer.replica.view()
    await peer.replica.rollback(backup)

    await using after = await peer.replica.view()
    const [old, kept] = await Promise.all(
      [before, after].map((view) => Array.fromAsync(view.rows({ table: 'origin' }))),
    )
    expect(kept).toEqual(old)
  })

  it('is applied from the log of a stopped peer', async () => {
    const peer = await TestReplica.found()
    const backup = await backUpAndChange(peer)
    const held = holdNewState(peer)
    const result = rollBack(peer, backup)
    await held.reached
    held.release()
    await peer.crash()
    expect(await result).toBe('unknown')

    const storage = await openStorage(peer.disk.mount())
    await applyStoredLog(storage, notes, storage.log.boot.lastIndex)
    expect(storage.state.get({ table: NOTES.name, key: Buffer.from('x') })).toEqual(NOTES.encode('#old'))
    await storage.close()
  })

  it.each([0, Infinity])('survives a power cut at each write, if %d unsynced batches arrive', async (kept) => {
    const results = new Set<string>()

    for (let cutAt = 1; !results.has('done'); cutAt++) {
      const peer = await TestReplica.found()
      const backup = await backUpAndChange(peer)
      let events = 0
      peer.disk.intercept = () => {
        events += 1
        if (events === cutAt) peer.disk.crash({ keep: () => kept })
      }
      const result = await rollBack(peer, backup)
      results.add(result)

      peer.disk.intercept = null
      await peer.crash()
      await peer.start()
      await peer.replica.leadAlone()
      await expectHonest(result, [peer])
      expect(peer.disk.databases().filter((name) => name.includes('state-'))).toHaveLength(1)
      await peer.stop()
    }
    expect([...results]).toEqual(['not-done', 'unknown', 'done'])
  })

  it.each(['before', 'after'])('is honest if the leader is cut off %s it sends each entry', async (when) => {
    const peers = await startThree()
    const results: string[] = []

    // The entries: one discard, two pieces, and the switch.
    for (const step of [1, 2, 3, 4]) {
      const leader = await findLeader(peers)
      await leader.replica.propose({ key: 'y', value: null })
      const backup = await backUpAndChange(leader)
      const others = peers.filter((peer) => peer !== leader)

      const cutAt = leader.replica.lastIndex() + step
      const cut = Promise.withResolvers<void>()
      for (const peer of when === 'before' ? [leader] : others) {
        peer.disk.intercept = () => {
          if (peer.replica.lastIndex() < cutAt) return
          for (const { disk } of peers) disk.intercept = null
          leader.network.isolate(leader.peerId)
          cut.resolve()
        }
      }
      const result = rollBack(leader, backup)
      await cut.promise
      await (await findLeader(others)).replica.ready()
      leader.network.heal()

      results.push(await result)
      await expectHonest(await result, peers)
    }
    expect(results).toContain('not-done')
  })

  it('reaches a member that gets some pieces with a snapshot', async () => {
    const a = await TestReplica.found()
    const backup = await backUpAndChange(a)
    const peers = [a]

    async function* joinHalfway(): AsyncGenerator<Uint8Array> {
      yield backup.subarray(0, 80_000)
      peers.push(await a.invite('b'))
      expect(peers[1]?.replica.all(STAGED_COUNT).get('')).toBe(1)
      yield backup.subarray(80_000)
    }
    await a.replica.rollback(joinHalfway())
    await expectHonest('done', peers)
  })

  it('ends although all members take longer than the time limits', async () => {
    const peers = await startThree({ leaderWaitMs: 2500 })
    const leader = await findLeader(peers)
    const backup = await backUpAndChange(leader)
    const holds = peers.map(holdNewState)

    const result = rollBack(leader, backup)
    await expect.poll(() => leader.replica.status().role, POLL).not.toBe('leader')
    for (const { release } of holds) release()

    expect(await result).toBe('done')
    await expectHonest('done', peers)
  })

  it('gives way to a snapshot that overtakes it', async () => {
    const peers = await startThree({ compactAfterEntries: 8, trailingEntries: 2, maxRetainedBytes: 16 })
    const leader = await findLeader(peers)
    const slow = peers.find((peer) => peer !== leader) as TestReplica
    const backup = await backUpAndChange(leader)
    await slow.replica.ready()
    const held = holdNewState(slow)
    await leader.replica.rollback(backup)
    await held.reached
    slow.disk.intercept = null

    slow.network.isolate(slow.peerId)
    for (let count = 0; count < 40; count++) await leader.replica.propose({ key: 'z', value: `${count}` })
    slow.network.heal()
    await expect.poll(() => slow.replica.lastIndex() - leader.replica.lastIndex(), POLL).toBe(0)
    held.release()

    await expectHonest('done', peers)
    await slow.crash()
    await slow.start()
    await expectHonest('done', peers)
  })
})
