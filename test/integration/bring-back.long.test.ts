/** Bringing a pin back moves and deletes nothing, also on disks that are almost full. The packs are the oracle. */
import { cidOf } from '@pinset/dag'
import { spaceOf } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { describe, expect, it, vi } from 'vitest'

import { PinsetConsensus } from '../../packages/consensus/src/pinset-consensus.ts'
import { PoolMembers } from '../../packages/placement/src/pool/members/pool-members.ts'
import { type InProcessPeer, startPeer, until } from '../support/peers/index.ts'
import { filesOnDisk, findShards, randomFiles, startPool } from '../support/peers/pool.ts'

const FILE_BYTES = 100_000
/** The limits are in MB. `counts` has the number of files of each pin. */
const LAYOUTS = {
  'one copy in shards': { limits: [3.2, 3.2, 6.4, 6.4], copies: 1, counts: [104, 56] },
  'two copies in shards': { limits: [8, 8, 8, 8], copies: 2, counts: [88, 52] },
  'whole pins': { limits: [2, 2, 2, 2], copies: 1, counts: [15, 15, 15, 15] },
}

async function writeBackup(peer: InProcessPeer): Promise<string> {
  return join(await peer.writeFiles({ 'pins.backup': await buffer(peer.cluster.backup()) }), 'pins.backup')
}

/** The leader allocates by the last reports that it has got, and any peer may lead. */
async function untilReportedEmpty(peers: readonly InProcessPeer[]): Promise<void> {
  for (const { cluster } of peers) {
    await until(async () => {
      const infos = await Array.fromAsync(cluster.peers())
      return infos.every(({ ipfs, storage }) => ipfs && storage && spaceOf(storage).pinnedBytes < FILE_BYTES)
    })
  }
}

/** Fills a cluster with pins, and writes a backup. */
async function fillPool({ limits, copies, counts }: (typeof LAYOUTS)[keyof typeof LAYOUTS]) {
  const pool = await startPool(limits)
  const [peer] = pool.peers
  const flags = ['--replication', String(copies), '--private']
  const add = async (name: string, folder: string, asked = peer): Promise<string> =>
    (await asked.must(['add', '-Q', '--no-preserve', '--cid-version', '1', '--name', name, ...flags, folder])).trim()

  const pins: { name: string; folder: string; root: string; files: Record<string, Buffer> }[] = []
  for (const [at, count] of counts.entries()) {
    const [name, files] = [`pin-${at}`, randomFiles(count, FILE_BYTES)]
    const folder = await peer.writeFiles(files)
    const root = await add(name, folder)
    await peer.untilPinned(root)
    pins.unshift({ name, folder, root, files })
  }
  const backup = await writeBackup(peer)

  const readDisks = (): string[][] =>
    pool.peers.map((each) => pins.map(({ files }) => filesOnDisk(each, files).join().replaceAll('file-', '')))
  const removeAll = async (): Promise<void> => {
    for (const { root } of pins) await peer.cluster.unpin(CID.parse(root))
    await until(() => pool.peers.every(({ node }) => [...node.pins.table.list()].length === 0))
    await untilReportedEmpty(pool.peers)
  }

  await peer.cluster.collectGarbage()
  return { ...pool, peer, pins, flags, backup, add, readDisks, removeAll }
}

describe('removed pins', { timeout: 180_000 }, () => {
  it.each(Object.entries(LAYOUTS))('come back in each way where they are: %s', async (_, layout) => {
    await using pool = await fillPool(layout)
    const { peer, pins, flags, backup } = pool
    const before = pool.readDisks()
    const ways: Record<string, (pin: (typeof pins)[number]) => Promise<unknown>> = {
      import: () => peer.must(['state', 'import', '--replace', '--yes', '--pins-only', backup]),
      undelete: ({ name }) => peer.must(['undelete', name]),
      'pin add': ({ name, root }) => peer.must(['pin', 'add', root, '--name', name, ...flags]),
      'a plain pin': ({ root }) => peer.must(['pin', 'add', root, '--replication', String(layout.copies)]),
      add: ({ name, folder }) => pool.add(name, folder),
      'POST /add': ({ name, files }) => peer.add('root', `name=${name}&replication=${layout.copies}`, files),
    }

    for (const [way, bringBack] of Object.entries(ways)) {
      await pool.removeAll()
      for (const pin of pins) {
        await bringBack(pin)
        await peer.untilPinned(pin.root)
        expect(pool.readDisks(), way).toEqual(before)
      }

      await peer.cluster.collectGarbage()
      expect(pool.readDisks(), way).toEqual(before)
    }
  })

  it('stay removed if their lost copy does not fit, and can be kept with one copy', async () => {
    await using pool = await fillPool({ limits: [3, 3, 1], copies: 2, counts: [20] })
    const { peer, peers, pins } = pool
    await pool.removeAll()
    await peers[1]?.must(['ipfs', 'gc', '--local'])
    await peers[1]?.add('root', `replication=1&user-allocations=${peers[1].peerId}`, randomFiles(25, FILE_BYTES))
    const before = pool.readDisks()

    const rescue = ['pin', 'add', pins[0]?.root ?? '', '--private', '--replication', '1']
    await expect(peer.must(['undelete', 'pin-0'])).rejects.toThrow(rescue.join(' '))
    await peer.must([...rescue, '--wait'])

    expect(pool.readDisks()).toEqual(before)
  })

  it('come back elsewhere if their only holder cannot write', async () => {
    await using pool = await fillPool({ limits: [9, 3], copies: 1, counts: [15] })
    await pool.removeAll()
    pool.peer.breakWrites()
    await pool.peer.add('root', 'replication=1', { file: 'reveals the broken disk' })
    await until(() => (pool.peer.cluster.clusterStatus().ipfsProblems ?? []).length > 0)
    await untilReportedEmpty(pool.peers)

    await pool.peer.must(['undelete', 'pin-0'])

    const { pin } = await pool.peer.admin.get(pool.pins[0]?.root ?? '')
    expect(pin.placement).toEqual({ kind: 'peers', peers: [pool.peers[1]?.peerId] })
  })

  it('stay on their holder if a version elsewhere shares only a little', async () => {
    await using pool = await fillPool({ limits: [9, 5], copies: 1, counts: [30] })
    const { peer, peers, pins } = pool
    const files = { 'file-0': pins[0]?.files['file-0'] ?? '' }
    const { '': newer } = await peer.add(
      'root',
      `name=pin-0&allow-empty=true&user-allocations=${peers[1]?.peerId}`,
      files,
    )
    await peer.untilPinned(newer)
    await peer.must(['rm', 'pin-0@1'])

    await peer.must(['undelete', 'pin-0@1'])

    expect((await peer.admin.get(pins[0]?.root ?? '')).pin.placement).toEqual({ kind: 'peers', peers: [peer.peerId] })
  })

  it('come back with their rest if a member deletes blocks after the plan', async () => {
    await using pool = await fillPool({ limits: [1.5, 1.5, 1.5], copies: 1, counts: [30] })
    await pool.removeAll()
    const [peer, other] = pool.peers as [InProcessPeer, InProcessPeer]
    let collection: Promise<unknown> | undefined
    const protect = Reflect.get(PoolMembers.prototype, 'protect')
    using _ = vi.spyOn(PoolMembers.prototype, 'protect').mockImplementation(async function (
      this: PoolMembers,
      ...call
    ) {
      collection ??= other.cluster.collectGarbage({ local: true })
      await collection
      await protect.apply(this, call)
    })

    await expect(peer.must(['undelete', 'pin-0'])).rejects.toThrow('the pin is back, but')
  })

  it('lose no blocks to their own lists on a full disk', async () => {
    await using pool = await fillPool({ limits: [1.5, 1.5, 1.5], copies: 1, counts: [30] })
    const before = pool.readDisks()
    await pool.removeAll()
    for (const { node } of pool.peers) {
      const bytes = Buffer.alloc((await node.store.space.usage()).freeOrReservedBytes)
      const cid = cidOf(bytes, 'raw', 'sha2-256', 1)
      using transfer = node.store.begin(cid)
      await transfer.put(cid, bytes)
      await transfer.flush()
      await node.pins.addPresent([{ cid, isRecursive: true, clusterId: 'newer' }])
      node.pins.remove(cid)
    }
    // A larger member changes the size of the shards, so they need new lists.
    await using _ = await startPeer({ settings: { 'ipfs.storageMax': '60MB' }, joins: pool.peer })
    await untilReportedEmpty(pool.peers)

    await pool.peer.must(['undelete', 'pin-0'])
    await pool.peer.untilPinned(pool.pins[0]?.root ?? '')

    expect(pool.readDisks()).toEqual(before)
  })

  it('stay on a holder whose heartbeats are late', async () => {
    await using pool = await fillPool(LAYOUTS['whole pins'])
    const before = pool.readDisks()
    await pool.removeAll()
    const status = Reflect.get(PinsetConsensus.prototype, 'status')
    using _ = vi.spyOn(PinsetConsensus.prototype, 'status').mockImplementation(function (this: PinsetConsensus) {
      const real = status.call(this)
      return { ...real, members: real.members.map((each) => ({ ...each, reachable: each.peerId === real.peerId })) }
    })

    for (const { name, root } of pool.pins) {
      await pool.peer.must(['undelete', name])
      await pool.peer.untilPinned(root)
      expect(pool.readDisks(), name).toEqual(before)
    }
  })

  it('wait for a silent holder, if a new copy would replace other removed content', async () => {
    await using pool = await fillPool(LAYOUTS['whole pins'])
    const { peer, pins, flags, backup } = pool
    const [, holder = peer] = pool.peers
    const { root = '' } = pins.find(({ files }) => filesOnDisk(holder, files).length > 0) ?? {}
    const importPins = (): Promise<string> => peer.must(['state', 'import', '--pins-only', backup])
    const before = pool.readDisks()
    await pool.removeAll()

    await holder.restart({
      async whileStopped() {
        await expect(peer.must(['pin', 'add', root, ...flags])).rejects.toThrow('start p1')
        await expect(importPins()).rejects.toThrow('start p1')
      },
    })
    await until(async () => (await Array.fromAsync(peer.cluster.peers())).every(({ ipfs }) => ipfs))
    await importPins()

    for (const each of pins) await peer.untilPinned(each.root)
    expect(pool.readDisks()).toEqual(before)
  })

  it('stay on their holder if it gets their files again', async () => {
    await using pool = await fillPool(LAYOUTS['whole pins'])
    const before = pool.readDisks()

    for (const { name, folder, root, files } of pool.pins) {
      await pool.removeAll()
      const holder = pool.peers.find((each) => filesOnDisk(each, files).length > 0)
      await pool.add(name, folder, holder)
      await pool.peer.untilPinned(root)
      expect(pool.readDisks(), name).toEqual(before)
    }
  })

  it('stay on their holder if it gets their files and a new one', async () => {
    await using pool = await fillPool(LAYOUTS['whole pins'])
    const before = pool.readDisks()
    await pool.removeAll()

    for (const { name, files } of pool.pins) {
      const holder = pool.peers.find((each) => filesOnDisk(each, files).length > 0)
      const root = await pool.add(name, await pool.peer.writeFiles({ ...files, note: name }), holder)
      await pool.peer.untilPinned(root)
      expect(pool.readDisks(), name).toEqual(before)
    }
  })

  it('lose nothing to a refused request, and come back as versions of one name', async () => {
    await using pool = await fillPool(LAYOUTS['one copy in shards'])
    const { peer, pins, flags } = pool
    const before = pool.readDisks()
    await pool.removeAll()
    const { '': note } = await peer.add('root', 'name=taken&keep=1', { note: 'other content' })

    await expect(peer.must(['undelete', 'pin-1', '--name', 'taken'])).rejects.toThrow('the name of something else')
    expect(pool.readDisks()).toEqual(before)

    await peer.cluster.unpin(CID.parse(note))
    for (const { root } of pins) await peer.must(['pin', 'add', root, '--name', 'data', ...flags])
    await peer.must(['pin', 'set', 'data', '--keep', '5'])
    await peer.must(['rollback', 'data'])
    const backup = await writeBackup(peer)
    await pool.removeAll()
    await peer.must(['state', 'import', '--pins-only', backup])

    for (const { root } of pins) await peer.untilPinned(root)
    await peer.cluster.collectGarbage()
    expect(pool.readDisks()).toEqual(before)
    expect(await peer.must(['versions', 'data'])).toMatch(/^\W*3\b/mu)
  })

  it('wait for a peer that is off, and keep the rest if its files are lost', async () => {
    await using pool = await fillPool(LAYOUTS['one copy in shards'])
    const { peer, pins, backup } = pool
    const [, other = peer] = pool.peers
    const importPins = (): Promise<string> => peer.must(['state', 'import', '--pins-only', backup])
    await pool.removeAll()

    await other.restart({ whileStopped: () => expect(importPins()).rejects.toThrow('start p1') })
    await until(async () => {
      await other.cluster.collectGarbage({ local: true })
      return pins.every(({ files }) => filesOnDisk(other, files).length === 0)
    })
    await until(() => peer.cluster.clusterStatus().members.every(({ reachable }) => reachable))
    await untilReportedEmpty(pool.peers)
    const rest = pool.readDisks()
    await importPins()

    for (const { root } of pins) expect(await findShards(peer, root)).not.toEqual([])
    await peer.cluster.collectGarbage()
    expect(pool.readDisks()).toEqual(rest)
  })
})
