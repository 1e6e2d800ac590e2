/** A peer keeps a sound log, whatever happens to its state, its caches, or its last unacknowledged write. */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { expectAllHold } from '../support/processes/acknowledged-pins.ts'
import {
  cidOf,
  findNodePin,
  PinsetCluster,
  SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../support/processes/spawned-cluster.ts'

const SECTOR_BYTES = 512
const NAME = 'a-name-that-is-easy-to-find'

function keepSmallLog({ directory }: SpawnedPeer): void {
  const path = join(directory, 'config.json')
  const log = { compactAfterEntries: 100, trailingEntries: 10 }
  writeFileSync(path, JSON.stringify({ ...(JSON.parse(readFileSync(path, 'utf8')) as object), log }))
}

/** Each pin is one entry of the log. */
async function pinMany(peer: SpawnedPeer, count: number, query = `name=${NAME}`): Promise<string[]> {
  const cids = Array.from({ length: count }, (_, at) => cidOf(`${query} ${at} of ${count}`))
  for (const cid of cids) {
    const response = await peer.fetch(`/pins/${cid}?${query}`, { method: 'POST' })
    expect(response.status, await response.text()).toBe(200)
  }
  return cids
}

function listFiles({ directory }: SpawnedPeer, database: 'log' | 'state', ending: string): string[] {
  return readdirSync(join(directory, 'consensus'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.startsWith(database) && name.endsWith(ending))
    .map((name) => join(directory, 'consensus', name))
}

function change(paths: readonly string[], edit: (bytes: Buffer) => void): void {
  expect(paths).not.toEqual([])
  for (const path of paths) {
    const bytes = readFileSync(path)
    edit(bytes)
    writeFileSync(path, bytes, { flag: 'r+' })
  }
}

function zeroSectorNearEnd(bytes: Buffer): void {
  const start = (Math.floor(bytes.length / SECTOR_BYTES) - 2) * SECTOR_BYTES
  bytes.fill(0, start, start + SECTOR_BYTES)
}

function flipBitInEach(bytes: Buffer, text: string): void {
  for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1)) bytes[at] = bytes.readUInt8(at) ^ 1
}

function destroyState(peer: SpawnedPeer): void {
  change(listFiles(peer, 'state', 'CURRENT'), (bytes) => bytes.fill(0))
}

/** Damages the rows of a running peer, reads them, and waits until the peer shows these pins again. */
async function damageWhileRunning(peer: SpawnedPeer, cids: readonly string[]): Promise<void> {
  // A start moves the rows to a table.
  await peer.stop()
  await peer.start()
  change(listFiles(peer, 'state', '.ldb'), (bytes) => flipBitInEach(bytes, NAME))

  await until('the peer shows its pins again', async () => {
    const pins = await peer.pins()
    return cids.every((cid) => pins.has(cid))
  })
  expect(peer.log).toContain('wrong checksum')
}

async function addFile(peer: SpawnedPeer, text: string): Promise<string> {
  const path = `${peer.directory}-${text}`
  writeFileSync(path, text)
  return (await peer.must('add', '--quieter', path)).trim()
}

function expectSameDatabases({ peers }: SpawnedCluster): void {
  expect(peers.filter(({ directory }) => existsSync(join(directory, 'consensus.set-aside')))).toEqual([])
}

describe('fault: the state is damaged', () => {
  it('all three peers compute it again, and one peer with a compacted log gets a snapshot', async () => {
    await using cluster = new PinsetCluster()
    for (let count = 0; count < 3; count += 1) await cluster.add(undefined, keepSmallLog)
    await cluster.allVoters(3)
    const cids = await pinMany(cluster.peer(1), 20)
    const restartAll = async (damage: (peer: SpawnedPeer) => void): Promise<void> => {
      await Promise.all(cluster.peers.map((peer) => peer.kill()))
      cluster.peers.forEach(damage)
      await Promise.all(cluster.peers.map((peer) => peer.start()))
      expectSameDatabases(cluster)
      cids.push(...(await pinMany(await cluster.leader(), 1, `name=after-${cids.length}`)))
      await cluster.agree()
      await expectAllHold(cluster.peers, cids)
    }

    await restartAll(destroyState)

    cids.push(...(await pinMany(cluster.peer(1), 130)))
    await cluster.agree()
    await expectAllHold(cluster.peers, cids)
    await restartAll((peer) => change(listFiles(peer, 'state', '.log'), zeroSectorNearEnd))

    const { length } = cluster.peer(2).log
    await damageWhileRunning(cluster.peer(2), cids)
    expect(cluster.peer(2).log.slice(length)).toContain('the state was replaced by a snapshot')
    await cluster.agree()
    expectSameDatabases(cluster)
  })

  it('one of two voters serves nothing and keeps its content, until its vote has elected a leader', async () => {
    await using cluster = new SpawnedCluster()
    const sound = await cluster.add(undefined, keepSmallLog)
    const damaged = await cluster.add(undefined, keepSmallLog)
    await sound.must('peers', 'set', damaged.name, 'vote', 'on')
    await cluster.allVoters(2)
    const file = await addFile(damaged, 'content')
    const cids = await pinMany(sound, 110)
    await cluster.agree()
    await Promise.all(cluster.peers.map((peer) => peer.stop()))
    destroyState(damaged)

    // The wait survives a restart, and does not delay a stop.
    const interrupted = damaged.start().catch(() => {})
    await until('the peer waits', async () => damaged.log.includes('waits for a snapshot'))
    const { api } = damaged.runFile
    expect((await fetch(`${api}/health`)).status).toBe(204)
    for (const path of ['/ready', '/allocations']) expect((await fetch(api + path)).status).toBe(503)
    expect((await damaged.cli('cluster', 'status')).stderr).toContain('waits for a snapshot')
    expect(await damaged.must('down')).toContain('has stopped')
    await interrupted
    expect(await damaged.cli('state', 'export')).toMatchObject({ code: 1, stdout: '' })

    await Promise.all(cluster.peers.map((peer) => peer.start()))
    await expectAllHold([damaged], [file, ...cids])
    expect(await findNodePin(damaged, file)).toBe('recursive')
    await pinMany(damaged, 1)
    expectSameDatabases(cluster)
  })

  it('a peer whose log is damaged too does not serve an older pinset', async () => {
    await using cluster = new PinsetCluster()
    const peer = await cluster.add()
    await pinMany(peer, 20)
    await peer.stop()
    for (const part of ['state', 'log'] as const) change(listFiles(peer, part, '.log'), zeroSectorNearEnd)

    await expect(peer.start()).rejects.toThrow('before it was ready')
  })

  it('a sole voter computes it again while its log reaches back, and otherwise does not start', async () => {
    await using cluster = new PinsetCluster()
    const peer = await cluster.add(undefined, keepSmallLog)
    const cids = await pinMany(peer, 20)
    await peer.stop()
    change(listFiles(peer, 'state', '.log'), zeroSectorNearEnd)
    await peer.start()
    await expectAllHold([peer], cids)

    await damageWhileRunning(peer, cids)

    await pinMany(peer, 110)
    await peer.stop()
    destroyState(peer)
    await expect(peer.start()).rejects.toThrow('backup')
    expect(listFiles(peer, 'state', '.log')).not.toEqual([])
  })
})

describe('fault: a sector of the last write to the log is missing (N=1)', () => {
  it('the peer cuts a write whose sync has not ended, but never an acknowledged write', async () => {
    await using cluster = await PinsetCluster.of(1)
    const peer = cluster.peer(1)
    const cids = await pinMany(peer, 3)
    await pinMany(peer, 1, ['a', 'b', 'c'].map((key) => `meta-${key}=${'x'.repeat(900)}`).join('&'))
    await peer.stop()
    change(listFiles(peer, 'log', '.log'), zeroSectorNearEnd)
    await peer.start()
    expect(await peer.cluster()).toMatchObject({ role: 'halted' })
    await peer.stop()

    // After a power cut during the sync, neither the state nor the record of the syncs would know of this write.
    destroyState(peer)
    for (const path of listFiles(peer, 'log', 'SYNCED')) rmSync(path)
    await peer.start()
    expect(await peer.pins()).toEqual(new Set(cids))
    expect(peer.log).toContain('incomplete write')
    await pinMany(peer, 1)
  })
})

describe('fault: a bit changes in the name of a column (N=1)', () => {
  it('the peer rebuilds the index of the blocks and the table of copies', async () => {
    await using cluster = await SpawnedCluster.of(1)
    const peer = cluster.peer(1)
    const cid = await addFile(peer, 'before')
    await peer.stop()
    const tracker = readdirSync(join(peer.directory, 'tracker')).map((name) => join(peer.directory, 'tracker', name))
    change(tracker, (bytes) => flipBitInEach(bytes, 's INTEGER'))
    change([join(peer.directory, 'ipfs', 'blocks', 'index.sqlite')], (bytes) => flipBitInEach(bytes, 'dagBytes'))
    await peer.start()

    await addFile(peer, 'after')
    expect(await peer.pins()).toContain(cid)
    await until('the old file is pinned', async () => Object.values(await peer.statuses(cid)).includes('pinned'))
  })
})
