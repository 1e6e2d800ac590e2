/** A release ends after one pass. It reads each block once, and only the blocks on which it depends. */
import { CID } from 'multiformats/cid'
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { packedBlocks, rot } from '../support/pack-files.ts'
import { type Files, type InProcessCluster, type InProcessPeer, startCluster, until } from '../support/peers/index.ts'
import { PackReads } from '../support/peers/pack-reads.ts'
import { bytesOnDisk, findShards, randomFiles } from '../support/peers/pool.ts'
import type { SlowRelease } from './slow-release.ts'

function soundBlocks({ directory }: InProcessPeer, content: Buffer): ReturnType<typeof packedBlocks> {
  return packedBlocks(join(directory, 'ipfs')).filter(({ bytes, isSound }) => isSound && bytes.equals(content))
}

async function addVersion(peer: InProcessPeer, query: string, files: Files): Promise<string> {
  const { '': root } = await peer.add('root', query, files)
  for (const { cid } of await findShards(peer, root)) await peer.untilPinned(cid)
  await peer.untilPinned(root)
  return root
}

describe('the release of an old version', () => {
  let cluster: InProcessCluster
  let peer: InProcessPeer
  let other: InProcessPeer
  beforeAll(async () => {
    cluster = await startCluster(2)
    ;[peer, other] = cluster.peers as [InProcessPeer, InProcessPeer]
  })
  afterAll(() => cluster.stop())

  async function release(old: string, successor: string): Promise<void> {
    await peer.must(['rm', old, '--successor', successor, '--no-status'], { user: 'root' })
    await untilRemoved(old)
  }

  async function prune(name: string, old: string): Promise<void> {
    expect((await peer.ask('root', `POST /names/prune?name=${name}&keep=1`)).status).toBe(200)
    await untilRemoved(old)
  }

  function untilRemoved(cid: string): Promise<void> {
    return until(async () => (await peer.cluster.find([CID.parse(cid)])).records[0] === undefined)
  }

  it.each([
    ['whole', ''],
    ['sharded', 'replication=2&shard=true&shard-size=1000000'],
  ])('reads only what has changed in a %s folder', async (name, options) => {
    const files = randomFiles(10, 400_000)
    const old = await addVersion(peer, `name=${name}&${options}`, { ...files, notes: 'one' })
    await addVersion(peer, `name=${name}&${options}`, { ...files, notes: 'two' })

    using reads = new PackReads()
    await prune(name, old)
    expect(reads.bytesOf(peer, other)).toBeLessThan(20_000)
  })

  it('repairs a rotten block that only the new version has', async () => {
    const [shared, added] = [randomBytes(1000), randomBytes(1000)]
    const old = await addVersion(peer, 'name=added', { shared })
    await addVersion(peer, 'name=added', { shared, added })
    soundBlocks(other, added).forEach(rot)

    await prune('added', old)
    expect(soundBlocks(other, added)).toHaveLength(1)
  })

  it('repairs a rotten block that only one of two old versions has', async () => {
    const [shared, added] = [randomBytes(1000), randomBytes(1000)]
    const oldest = await addVersion(peer, 'name=three', { shared })
    await addVersion(peer, 'name=three', { shared, added })
    await addVersion(peer, 'name=three', { shared, added, notes: 'three' })
    soundBlocks(other, added).forEach(rot)

    await prune('three', oldest)
    expect(soundBlocks(other, added)).toHaveLength(1)
  })

  it('repairs a rotten shared block before another peer loses its copy', async () => {
    const shared = randomBytes(1000)
    const old = await addVersion(peer, '', { shared })
    const next = await addVersion(peer, `replication=1&user-allocations=${peer.peerId}`, { shared, notes: 'fewer' })
    soundBlocks(peer, shared).forEach(rot)

    await release(old, next)
    expect(soundBlocks(peer, shared)).toHaveLength(1)
  })

  it('does not report the skipped blocks as checked', async () => {
    const shared = randomBytes(1000)
    const old = await addVersion(peer, 'name=skipped', { shared })
    const next = await addVersion(peer, 'name=skipped', { shared, notes: 'skipped' })
    const beforeMs = Date.now()

    await prune('skipped', old)
    const { peers } = await peer.cluster.status(CID.parse(next))
    for (const { copy } of peers) expect(copy?.checkedMs).toBeLessThanOrEqual(beforeMs)
  })
})

it('the removal of a peer reads the shared blocks of versions once', async () => {
  await using cluster = await startCluster(2)
  const [staying, leaving] = cluster.peers as [InProcessPeer, InProcessPeer]
  const files = randomFiles(10, 400_000)
  for (const notes of ['1', '2', '3', '4']) await addVersion(staying, 'name=data', { ...files, notes })

  using reads = new PackReads()
  await staying.must(['peers', 'rm', leaving.peerId])
  expect(reads.bytesOf(staying) / bytesOnDisk(staying)).toBeCloseTo(1, 1)
})

describe('if a pass takes an hour', { timeout: 180_000 }, () => {
  it.each(['peer', 'sharded version'])('a %s goes after one pass, with progress in bytes', async (subject) => {
    const script = join(import.meta.dirname, 'slow-release.ts')
    const { stdout } = await promisify(execFile)(process.execPath, ['-C', 'pinset-source', script, subject])
    const { passes, hours, progress } = JSON.parse(stdout) as SlowRelease

    expect(passes).toBeGreaterThan(0.9)
    expect(passes).toBeLessThan(1.2)
    expect(hours).toBeLessThan(1.2)
    expect(Math.max(...progress)).toBeGreaterThan(0)
  })
})
