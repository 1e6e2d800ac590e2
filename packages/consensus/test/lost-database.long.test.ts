/** A peer whose database may have lost what the peer had confirmed makes another one, and joins its cluster again. */
import { DamagedStateError } from '@pinset/interface'
import { afterEach, describe, expect, it } from 'vitest'

import {
  cidOf,
  ConsensusCluster,
  type ConsensusPeer,
  namesIn,
  requestOf,
  until,
  votersOf,
} from './support/consensus-cluster.ts'

const LOG = 'consensus/log'
const ENTRY_PREFIX = 0x10

const EIO = Object.assign(new Error('EIO: i/o error'), { code: 'EIO' })

function stateOf({ disk }: ConsensusPeer): string {
  const name = disk.databases().find((each) => each.startsWith('consensus/state-'))
  if (name === undefined) throw new Error('there is no state')
  return name
}

/** The row of a pin, once it is on the disk. */
async function pinRow(peer: ConsensusPeer, name: string): Promise<Uint8Array> {
  const { bytes } = await cidOf(name)
  const findRow = () =>
    peer.disk.records(stateOf(peer)).find(({ key }) => Buffer.from(key).includes(Buffer.from(bytes)))
  return (await until(findRow)).key
}

function flipLastEntry({ disk }: ConsensusPeer): void {
  const entry = disk.records(LOG).findLast(({ key }) => key[0] === ENTRY_PREFIX)
  if (entry === undefined) throw new Error('the log is empty')
  disk.flipByte(LOG, entry.key, 5)
}

describe('a peer of three that has lost data', () => {
  let cluster: ConsensusCluster
  afterEach(() => cluster.stop())

  /** It votes with another database than before, and has everything. */
  async function expectBack(
    peer: ConsensusPeer,
    formerId: string | undefined,
    names: readonly string[],
  ): Promise<void> {
    await until(
      () =>
        peer.running !== null &&
        peer.running.storage.identity.storageId !== formerId &&
        peer.status.members.find(({ peerId }) => peerId === peer.peerId)?.suffrage === 'voter' &&
        !peer.status.pending,
      () => cluster.describe(),
    )
    await cluster.agreed()
    expect(votersOf(peer.status)).toBe(3)
    expect(await namesIn(await peer.consensus.state())).toEqual(names)
  }

  async function start(): Promise<{ peer: ConsensusPeer; formerId: string | undefined }> {
    cluster = await ConsensusCluster.start(3)
    await (await cluster.leader()).consensus.logPin(await requestOf('a'))
    await cluster.agreed()
    const peer = await cluster.follower()
    return { peer, formerId: peer.running?.storage.identity.storageId }
  }

  it.each([
    ['an entry of the log', flipLastEntry],
    ['term and vote', ({ disk }: ConsensusPeer) => disk.flipByte(LOG, Uint8Array.of(1), 5)],
    ['the identity', ({ disk }: ConsensusPeer) => disk.flipByte(LOG, Uint8Array.of(3), 5)],
    ['bytes that hold no record', ({ disk }: ConsensusPeer) => disk.setDamage(LOG, 'a bad sector')],
  ])('is a voter again after %s was damaged while it was stopped', async (_, harm) => {
    const { peer, formerId } = await start()
    await peer.stop()
    harm(peer)
    await peer.start()
    await expectBack(peer, formerId, ['a'])
    expect(peer.disk.databases()).toContain('consensus.set-aside/log')
  })

  it.each(['consensus/log', 'consensus/state'])(
    'is a voter again with the same database after a write of %s has failed',
    async (database) => {
      const { peer, formerId } = await start()
      peer.disk.intercept = (event) => {
        if (!event.database.startsWith(database)) return
        peer.disk.intercept = null
        throw EIO
      }
      await (await cluster.leader()).consensus.logPin(await requestOf('b'))
      await until(() => peer.status.haltedReason)
      await peer.stop()
      await peer.start()
      expect(peer.running?.storage.identity.storageId).toBe(formerId)
      await expectBack(peer, undefined, ['a', 'b'])
    },
  )

  it('keeps its log after the state was damaged while it was stopped', async () => {
    const { peer, formerId } = await start()
    await peer.stop()
    peer.disk.flipByte(stateOf(peer), Uint8Array.of(1), 5)

    await peer.start()
    await expectBack(peer, undefined, ['a'])
    expect(peer.running?.storage.identity.storageId).toBe(formerId)
  })

  it('keeps its log after a damaged pin was read', async () => {
    const { peer, formerId } = await start()
    peer.disk.flipByte(stateOf(peer), await pinRow(peer, 'a'), 5)
    const marked = new Promise((resolve) => peer.consensus.events.on('state:damage', resolve))
    await expect(peer.consensus.find([await cidOf('a')])).rejects.toThrow(DamagedStateError)
    await marked

    await peer.stop()
    await peer.start()
    await expectBack(peer, undefined, ['a'])
    expect(peer.running?.storage.identity.storageId).toBe(formerId)
  })

  it('is a voter again after a check has found damage that no read finds', async () => {
    const { peer, formerId } = await start()
    peer.disk.setDamage(LOG, 'a bad sector')
    await peer.running?.storage.check({})
    await expectBack(peer, formerId, ['a'])
  })

  it('keeps its database and can be repaired after a pin has vanished from its state', async () => {
    const { peer, formerId } = await start()
    peer.disk.removeRecord(stateOf(peer), await pinRow(peer, 'a'))
    await (await cluster.leader()).consensus.logUnpin(await cidOf('a'))
    await until(() => peer.status.members.some(({ obstacle }) => obstacle?.detail?.includes('state-outvoted') === true))
    expect(await peer.consensus.repair()).toBe(true)
    await expectBack(peer, undefined, [])
    expect(peer.running?.storage.identity.storageId).toBe(formerId)
  })

  it('gets there also when it crashes at any point of the way', async () => {
    const { peer, formerId } = await start()
    await peer.stop()
    flipLastEntry(peer)
    const hasRejoined = (): boolean =>
      peer.running !== null && peer.running.storage.identity.storageId !== formerId && peer.status.relation === 'member'
    let point = 1
    for (; ; point += 1) {
      let events = 0
      const died = Promise.withResolvers<void>()
      peer.disk.intercept = () => {
        events += 1
        return events < point ? undefined : died.promise
      }
      const started = peer.start().catch(() => {}) // It is killed.
      await until(() => events >= point || hasRejoined())
      peer.disk.intercept = null
      if (events < point) break
      const crashed = peer.crash()
      died.reject(new Error('the process is gone'))
      await Promise.all([crashed, started])
    }
    expect(point, 'the peer has crashed several times').toBeGreaterThan(3)
    await expectBack(peer, formerId, ['a'])
  })
})

describe('a peer that the others cannot replace', () => {
  it.each([1, 2])(
    'of %i voters, with a damaged log, can be read, says what to do, and keeps its database',
    async (size) => {
      const cluster = await ConsensusCluster.start(size, { limits: { leaderWaitMs: 300 } })
      try {
        const peer = await cluster.leader()
        await peer.consensus.logPin(await requestOf('a'))
        await cluster.agreed()
        await peer.stop()
        flipLastEntry(peer)
        for (let round = 0; round < 2; round += 1) {
          await peer.start()
          expect(peer.status).toMatchObject({ relation: 'member', role: 'halted' })
          expect(peer.status.haltedReason).toMatch(/entry \d+ .* damaged.*read-only.*only-copy-damaged/)
          expect(await namesIn(await peer.consensus.state())).toEqual(['a'])
          expect((await peer.consensus.unapplied()).pins(), 'so no content is deleted').toBeNull()
          await peer.stop()
        }
        expect(peer.disk.databases()).not.toContain('consensus.set-aside/log')
      } finally {
        await cluster.stop()
      }
    },
  )

  it('refuses to start when nothing of it can be read, and says what to do', async () => {
    const cluster = await ConsensusCluster.start(1)
    const peer = await cluster.leader()
    await peer.stop()
    for (const database of [LOG, stateOf(peer)]) peer.disk.setDamage(database, 'a bad sector')
    await expect(peer.start()).rejects.toThrow(/a bad sector.*only-copy-damaged/)
  })
})
