/** Uploads, repairs and moves count the bytes that members lack. The packs are the oracle. */
import { isAllocatedTo } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { describe, expect, it, vi } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { blocksToCar, folderToCar, type InProcessPeer, startCluster, startPeer, until } from '../support/peers/index.ts'
import { PackReads } from '../support/peers/pack-reads.ts'
import { bytesOnDisk, filesOnDisk, findShards, findWrongFiles, randomFiles, startPool } from '../support/peers/pool.ts'

type Files = Record<string, Buffer>

const MB = 1e6
const FILE_BYTES = 100_000

async function add(peer: InProcessPeer, folder: string, ...flags: readonly string[]): Promise<string> {
  const always = ['-Q', '--no-preserve', '--cid-version', '1', '--replication', '2', '--wait']
  return (await peer.must(['add', ...always, ...flags, folder])).trim()
}

async function rewrite(folder: string, paths: readonly string[], bytes: number): Promise<void> {
  for (const path of paths) await writeFile(join(folder, path), randomBytes(bytes))
}

function countCopies(peers: readonly InProcessPeer[], files: Files): number {
  return peers.flatMap((peer) => filesOnDisk(peer, files)).length / Object.keys(files).length
}

async function untilShardsComplete({ cluster }: InProcessPeer, root: string): Promise<void> {
  await vi.waitUntil(
    async () => {
      const { shards } = await cluster.status(CID.parse(root))
      return shards !== undefined && shards.complete === shards.total
    },
    { timeout: 120_000, interval: 1000 },
  )
}

async function addAndRemove(peer: InProcessPeer, files: Files): Promise<void> {
  await peer.cluster.unpin(CID.parse(await add(peer, await peer.writeFiles(files), '--name', 'removed')))
}

describe('an upload', { timeout: 240_000 }, () => {
  it.each([
    ['the member with the most room', 2, 30],
    ['the asked peer', 0, 3],
  ])('goes on elsewhere if %s cannot write', async (_, at, count) => {
    await using pool = await startPool([5, 5, 50])
    const [peer] = pool.peers
    const files = randomFiles(count, FILE_BYTES)
    pool.peers[at]?.breakWrites()

    const { '': root } = await peer.add('root', 'replication=2', files)

    await until(() => pool.peers.toSpliced(at, 1).every(({ node }) => node.store.isComplete(CID.parse(root))))
    await peer.untilPinned(root)
    expect(countCopies(pool.peers, files)).toBe(2)
  })

  it('goes on to its named peer if the asked peer cannot write', async () => {
    await using pool = await startPool([5, 5, 5])
    const [peer] = pool.peers
    const files = randomFiles(2, FILE_BYTES)
    peer.breakWrites()

    await add(peer, await peer.writeFiles(files), '--replication', '1', '--allocations', 'p1')

    expect(pool.peers.map((each) => countCopies([each], files))).toEqual([0, 1, 0])
  })

  it('is refused if its named peer cannot write', async () => {
    await using pool = await startPool([50, 50])
    const [peer] = pool.peers
    const query = `replication=1&user-allocations=${pool.peers[1]?.peerId}`
    pool.peers[1]?.breakWrites()

    await expect(peer.add('root', query, randomFiles(50, FILE_BYTES))).rejects.toThrow('read-only')
    await until(() => (peer.cluster.clusterStatus().ipfsProblems ?? []).length > 0)
    await expect(peer.add('root', query, { small: 'file' })).rejects.toThrow('cannot write')
  })

  it('deletes nothing if its changed files do not fit', async () => {
    await using pool = await startPool([4, 4, 4])
    const [peer] = pool.peers
    const [files, removed] = [randomFiles(42, FILE_BYTES), randomFiles(2, FILE_BYTES)]
    const folder = await peer.writeFiles(files)
    await add(peer, folder, '--name', 'data', '--keep', '1')
    await addAndRemove(peer, removed)

    for (const path of Object.keys(files).slice(0, 24)) files[path] = randomBytes(FILE_BYTES)
    await expect(peer.add('root', 'name=data', files)).rejects.toThrow('cannot fit')
    await expect(add(peer, await peer.writeFiles(files), '--name', 'data', '--new-source')).rejects.toThrow(
      'cannot fit',
    )

    await add(peer, await peer.writeFiles(randomFiles(1, FILE_BYTES)))
    expect(countCopies(pool.peers, removed)).toBeGreaterThanOrEqual(2)
  })

  it('deletes nothing if it continues, and does not fit together with its stored part', async () => {
    await using pool = await startPool([6, 6])
    const [peer] = pool.peers
    const [files, removed] = [randomFiles(70, FILE_BYTES), randomFiles(25, FILE_BYTES)]
    await addAndRemove(peer, removed)
    await peer.addCar('root', 'no-pin=true', blocksToCar([], (await folderToCar(files)).blocks.slice(0, 30)))

    await expect(add(peer, await peer.writeFiles(files))).rejects.toThrow('cannot fit')

    expect(countCopies(pool.peers, removed)).toBe(2)
  })

  it.each(['the command', 'HTTP'])(
    'deletes nothing if %s brings a removed pin back with too much more',
    async (way) => {
      await using pool = await startPool([6, 6])
      const [peer] = pool.peers
      const [first, removed] = [randomFiles(15, FILE_BYTES), randomFiles(25, FILE_BYTES)]
      await peer.untilPinned((await peer.add('root', 'name=data&keep=0&replication=2', first))[''])
      await addAndRemove(peer, removed)
      const files = { ...removed, ...randomFiles(30, FILE_BYTES, 'new') }

      const adding =
        way === 'HTTP'
          ? peer.add('root', 'name=data&expected-bytes=0', files)
          : add(peer, await peer.writeFiles(files), '--name', 'data', '--new-source', '--wait-timeout', '15s')

      await expect(adding).rejects.toThrow('cannot fit')
      expect(countCopies(pool.peers, removed)).toBe(2)
    },
  )

  it('for all peers replaces removed content only if its changed files fit', async () => {
    await using pool = await startPool([16, 16])
    const [peer] = pool.peers
    const removed = randomFiles(50, FILE_BYTES)
    const addVersion = async (files: Files): Promise<string> =>
      await add(peer, await peer.writeFiles(files), '--name', 'data', '--new-source', '--replication', 'all')
    await addVersion(randomFiles(60, FILE_BYTES))
    await addAndRemove(peer, removed)

    await expect(addVersion(randomFiles(120, FILE_BYTES))).rejects.toThrow('storage limit')
    expect(countCopies(pool.peers, removed)).toBe(2)

    const fitting = randomFiles(80, FILE_BYTES)
    await addVersion(fitting)
    expect(countCopies(pool.peers, fitting)).toBe(2)
    await expect(addVersion(randomFiles(300, FILE_BYTES))).rejects.toThrow('needs 30')
  })

  it('for all peers deletes nothing if a folder is too long to be estimated', async () => {
    await using pool = await startPool([12, 12])
    const [peer] = pool.peers
    const removed = randomFiles(50, FILE_BYTES)
    await addAndRemove(peer, removed)
    const folder = await peer.writeFiles(randomFiles(1300, FILE_BYTES / 10))

    await expect(add(peer, folder, '--replication', 'all')).rejects.toThrow('storage limit')

    expect(countCopies(pool.peers, removed)).toBe(2)
  })

  it('counts the further copies of unchanged files', async () => {
    await using pool = await startPool([12, 6])
    const [peer] = pool.peers
    const [files, removed] = [randomFiles(45, FILE_BYTES), randomFiles(40, FILE_BYTES)]
    const folder = await peer.writeFiles(files)
    await add(peer, folder, '--replication', '1')
    await addAndRemove(peer, removed)
    await rewrite(folder, ['one', 'two', 'three', 'four', 'five'], 10 * FILE_BYTES)

    await expect(add(peer, folder)).rejects.toThrow('cannot fit')

    expect(countCopies(pool.peers, removed)).toBe(2)
  })

  it.each(['the command', 'HTTP'])(
    'from %s replaces removed content on its named peer only if it fits',
    async (way) => {
      await using pool = await startPool([1, 6, 20])
      const [peer, named] = pool.peers as [InProcessPeer, InProcessPeer]
      const query = `replication=1&user-allocations=${named.peerId}`
      const removed = randomFiles(20, FILE_BYTES)
      const addVersion = async (files: Files): Promise<unknown> =>
        way === 'HTTP'
          ? await peer.add('root', 'name=data', files)
          : await add(peer, await peer.writeFiles(files), '--name', 'data', '--new-source', '--replication', '1')
      await peer.untilPinned((await peer.add('root', `name=data&keep=0&${query}`, randomFiles(25, FILE_BYTES)))[''])
      const { '': root } = await peer.add('root', query, removed)
      await peer.untilPinned(root)
      await peer.cluster.unpin(CID.parse(root))

      await expect(addVersion(randomFiles(50, FILE_BYTES))).rejects.toThrow('named peer')
      expect(countCopies([named], removed)).toBe(1)

      const fitting = randomFiles(25, FILE_BYTES)
      await addVersion(fitting)
      expect(countCopies([named], fitting)).toBe(1)
    },
  )

  it('for a named peer reserves its room before the first byte', async () => {
    await using pool = await startPool([5, 5])
    const [peer, named] = pool.peers as [InProcessPeer, InProcessPeer]
    const { cid, blocks } = await folderToCar(randomFiles(35, FILE_BYTES))
    const car = blocksToCar([cid], blocks)
    const body = new PassThrough()
    body.write(car.subarray(0, 3 * FILE_BYTES))
    const headers = { authorization: `Bearer ${peer.tokens.root}`, 'content-type': 'application/vnd.ipld.car' }
    const query = `replication=1&user-allocations=${named.peerId}`
    const url = `${peer.urls.api}/add?${query}&expected-bytes=${car.length}`
    const slow = fetch(url, { method: 'POST', headers, body, duplex: 'half' })
    await until(() => bytesOnDisk(named) > 0)

    const other = peer.add('root', query, randomFiles(35, FILE_BYTES))

    await expect(other.finally(() => body.end(car.subarray(3 * FILE_BYTES)))).rejects.toThrow('have reserved')
    expect(await (await slow).text()).toContain(cid)
  })

  it('does not count the copies of a holder that is off as new', async () => {
    await using pool = await startPool([5, 5, 5])
    const [peer] = pool.peers
    const folder = await peer.writeFiles(randomFiles(30, FILE_BYTES))
    const { pin } = await peer.admin.get(await add(peer, folder))
    const [off, running] = pool.peers.filter(({ peerId }) => isAllocatedTo(pin, peerId)) as [
      InProcessPeer,
      InProcessPeer,
    ]
    await off.shutDown()

    expect(await running.admin.has([pin.cid], { pinnedCopies: 2 })).toEqual([true])
    expect(await running.admin.has([pin.cid], { pinnedCopies: 3 })).toEqual([false])
  })

  it('is refused if only the asked peer has room for the new version, also when its blocks are stored', async () => {
    await using pool = await startPool([20, 2])
    const [peer] = pool.peers
    const files = randomFiles(15, FILE_BYTES)
    const folder = await peer.writeFiles(files)
    await add(peer, folder, '--name', 'data')
    await rewrite(folder, Object.keys(files).slice(0, 12), FILE_BYTES)

    await expect(
      peer.must(['add', '--no-wait', '--no-preserve', '--cid-version', '1', '--name', 'data', folder]),
    ).rejects.toThrow('cannot fit')
  })

  it('is refused if its blocks would fit, but not their headers in the packs', async () => {
    const files = randomFiles(200, 30_000)
    const { cid, blocks } = await folderToCar(files)
    const bytes = blocks.reduce((sum, block) => sum + block.bytes.length, 0)
    await using pool = await startCluster([{}, { 'ipfs.storageMax': `${bytes + 1_000}B` }])
    const [peer] = pool.peers

    await expect(add(peer, await peer.writeFiles(files), '--wait-timeout', '15s')).rejects.toThrow('cannot fit')
    expect((await peer.cluster.find([CID.parse(cid)])).records).toEqual([undefined])
  })

  it('leaves the full peer of the pin that it updates', async () => {
    await using pool = await startPool([2, 1.8])
    const [first, second] = pool.peers as [InProcessPeer, InProcessPeer]
    const { '': old } = await first.add('root', 'replication=1', randomFiles(14, FILE_BYTES))
    await first.untilPinned(old)

    const { '': root } = await first.add('root', `replication=1&pin-update=${old}`, randomFiles(14, FILE_BYTES))

    expect((await first.admin.get(root)).pin.placement).toEqual({ kind: 'peers', peers: [second.peerId] })
  })

  it('stores shared blocks once if their peer lacks room for the new version', async () => {
    await using pool = await startPool([3])
    const [peer] = pool.peers
    const files = randomFiles(20, FILE_BYTES)
    const folder = await peer.writeFiles(files)
    await add(peer, folder, '--replication', '1')
    await using added = await startPeer({ settings: { 'ipfs.storageMax': '10MB' }, joins: peer })
    await rewrite(folder, ['one', 'two', 'three'], 5 * FILE_BYTES)

    await add(added, folder, '--replication', '1')

    expect(countCopies([peer, added], files)).toBe(1)
  })

  it.each([
    ['do not fit', '1MB'],
    ['would repeat old blocks', '3MB'],
  ])('gets smaller shards if the usual shards %s', async (_, limit) => {
    await using pool = await startPool([9, 2.1])
    const [peer] = pool.peers
    const paths = Array.from({ length: 40 }, (_, n) => `folder-${n % 10}/file-${n}`)
    const folder = await peer.writeFiles(Object.fromEntries(paths.map((path) => [path, randomBytes(50_000)])))
    await add(peer, folder)
    await using added = await startPeer({ settings: { 'ipfs.storageMax': limit }, joins: peer })
    await rewrite(folder, paths.slice(0, 10), 50_000)

    await add(peer, folder)

    expect(bytesOnDisk(...pool.peers, added) / (2 * 50 * 50_000)).toBeCloseTo(1, 1)
  })

  it('stays whole if all peers have its previous version', async () => {
    await using pool = await startPool([2, 2, 2])
    const [peer] = pool.peers
    const files = randomFiles(14, FILE_BYTES)
    await peer.untilPinned((await peer.add('root', 'name=data', files))[''])

    const { '': root } = await peer.add('root', 'name=data&replication=2', { ...files, ...randomFiles(1, FILE_BYTES) })

    expect(await findShards(peer, root)).toEqual([])
  })

  it('deletes nothing if too few peers can write', async () => {
    await using pool = await startPool([3, 3])
    const [peer, broken] = pool.peers as [InProcessPeer, InProcessPeer]
    const removed = randomFiles(20, FILE_BYTES)
    await addAndRemove(peer, removed)
    broken.breakWrites()
    await peer.add('root', '', { note: 'for all peers' })
    await until(async () => (await broken.admin.id()).writeError !== undefined)

    await expect(peer.add('root', 'replication=2', randomFiles(20, FILE_BYTES))).rejects.toThrow(
      'the upload has failed',
    )

    expect(countCopies([peer], removed)).toBe(1)
  })

  it('replaces removed content if its changed files fit', async () => {
    await using pool = await startPool([4, 4])
    const [peer] = pool.peers
    await peer.untilPinned((await peer.add('root', 'name=data&keep=0&replication=2', randomFiles(15, FILE_BYTES)))[''])
    await addAndRemove(peer, randomFiles(20, FILE_BYTES))

    const files = randomFiles(15, FILE_BYTES)
    await peer.untilPinned((await peer.add('root', 'name=data', files))[''])

    expect(countCopies(pool.peers, files)).toBe(2)
  })

  it('asks to be sent again if its new blocks take the space of blocks that it has left out', async () => {
    await using pool = await startPool([4, 1])
    const [peer] = pool.peers
    const [kept, shared] = [randomFiles(15, FILE_BYTES), randomFiles(12, FILE_BYTES, 'a')]
    await peer.untilPinned((await peer.add('root', 'name=data&keep=0&replication=1', kept))[''])
    const query = `replication=1&user-allocations=${peer.peerId}`
    const { '': removed } = await peer.add('root', query, { ...shared, ...randomFiles(8, FILE_BYTES) })
    await peer.untilPinned(removed)
    await peer.cluster.unpin(CID.parse(removed))
    await until(async () => ((await peer.cluster.id()).storage?.reclaimableBytes ?? 0) > 20 * FILE_BYTES)

    const files = { ...shared, ...kept, ...randomFiles(11, FILE_BYTES, 'new') }
    let root: string | undefined
    for (let attempt = 1; root === undefined && attempt <= 5; attempt++) {
      try {
        root = (await peer.add('root', 'name=data', files))['']
      } catch (error) {
        if (!String(error).includes('Send the upload again')) throw error
      }
    }

    expect(await findWrongFiles(peer, root ?? 'no attempt has succeeded', files)).toEqual([])
  })

  it('keeps a small file that it shares with the removed content that it replaces', async () => {
    await using pool = await startPool([4, 1])
    const [peer] = pool.peers
    const [kept, shared] = [randomFiles(15, FILE_BYTES), randomFiles(1, 1000, 'a')]
    await peer.untilPinned((await peer.add('root', 'name=data&keep=0&replication=1', kept))[''])
    const query = `replication=1&user-allocations=${peer.peerId}`
    const { '': removed } = await peer.add('root', query, { ...shared, ...randomFiles(20, FILE_BYTES) })
    await peer.untilPinned(removed)
    await peer.cluster.unpin(CID.parse(removed))
    await until(async () => ((await peer.cluster.id()).storage?.reclaimableBytes ?? 0) > 20 * FILE_BYTES)

    const files = { ...shared, ...kept, ...randomFiles(22, FILE_BYTES, 'new') }
    const { '': root } = await peer.add('root', 'name=data', files)

    expect(await findWrongFiles(peer, root, files)).toEqual([])
  })

  it('replaces removed content also if it is too long to be read ahead', async () => {
    await using pool = await startPool([50, 1])
    const [peer] = pool.peers
    await peer.add('root', 'name=data&keep=0&replication=1', randomFiles(1, MB))
    const { '': removed } = await peer.add('root', 'replication=1', randomFiles(45, MB))
    await peer.untilPinned(removed)
    await peer.cluster.unpin(CID.parse(removed))

    const { '': root } = await peer.add('root', 'name=data', randomFiles(40, MB))

    expect(peer.node.store.isComplete(CID.parse(root))).toBe(true)
  })

  it('reserves no more than the quota of its owner', async () => {
    await using pool = await startPool([3, 3])
    const [peer] = pool.peers
    await peer.must(['users', 'set', 'alice', '--max-bytes', '200kB'])
    const body = new PassThrough()
    body.write(blocksToCar([], (await folderToCar(randomFiles(1, FILE_BYTES))).blocks))
    const headers = { authorization: `Bearer ${peer.tokens.alice}`, 'content-type': 'application/vnd.ipld.car' }
    const url = `${peer.urls.api}/add?format=car&replication=2&expected-bytes=${2.9 * MB}`
    const slow = fetch(url, { method: 'POST', headers, body, duplex: 'half' })
    await until(() => bytesOnDisk(...pool.peers) > 0)

    const other = peer.add('root', 'replication=2', randomFiles(20, FILE_BYTES)).finally(() => body.end())

    await expect(other).resolves.toHaveProperty('file-0')
    await (await slow).text()
  })

  it('gets no room that a parallel upload needs', async () => {
    await using pool = await startPool([3, 3, 3])
    const uploads = pool.peers.slice(0, 2).map((peer) => peer.add('root', 'replication=2', randomFiles(32, FILE_BYTES)))

    const results = await Promise.allSettled(uploads)

    expect(results.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected'])
    await pool.peers[0].untilPinned((await Promise.any(uploads))[''])
    expect(bytesOnDisk(...pool.peers)).toBeLessThan(1.05 * 6.4 * MB)
  })

  it.skipIf(!hasKubo)('gets no room on a Kubo that a parallel upload needs', async () => {
    await using first = await TestKubo.start()
    await using second = await TestKubo.start()
    const nodes = [{ 'ipfs.api': await first.url() }, { 'ipfs.api': await second.url() }]
    await using pool = await startCluster(nodes, { settings: { 'ipfs.storageMax': '12MB' } })
    const uploads = pool.peers.map((peer) => peer.add('root', 'replication=2', randomFiles(28, MB / 4)))

    const results = await Promise.allSettled(uploads)

    expect(results.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected'])
    await pool.peers[0].untilPinned((await Promise.any(uploads))[''])
    for (const kubo of [first, second]) expect((await kubo.run('refs', 'local')).split('\n').length).toBeLessThan(40)
  })

  it.skipIf(!hasKubo)('continues on Kubos, which count its first half as used', async () => {
    await using first = await TestKubo.start()
    await using second = await TestKubo.start()
    const nodes = [{ 'ipfs.api': await first.url() }, { 'ipfs.api': await second.url() }]
    await using pool = await startCluster(nodes, { settings: { 'ipfs.storageMax': '12MB' } })
    const [peer] = pool.peers
    const files = randomFiles(40, MB / 4)
    const { cid, blocks } = await folderToCar(files)
    await peer.addCar('root', 'no-pin=true', blocksToCar([], blocks.slice(0, 20)))
    await until(async () => ((await peer.cluster.id()).storage?.usedBytes ?? 0) > 4 * MB)

    expect(await add(peer, await peer.writeFiles(files))).toBe(cid)
  })

  it.skipIf(!hasKubo)(
    'is refused while moved content fills a Kubo, and fits after the advised collection',
    async () => {
      await using kubo = await TestKubo.start()
      await using pool = await startCluster([
        { 'ipfs.storageMax': '20MB' },
        { 'ipfs.storageMax': '3MB' },
        { 'ipfs.storageMax': '8MB', 'ipfs.api': await kubo.url() },
      ])
      const [peer] = pool.peers
      const onKubo = ['--public', '--replication', '1', '--allocations', 'p2']
      const moved = await add(peer, await peer.writeFiles(randomFiles(28, MB / 4)), ...onKubo)
      await peer.must(['pin', 'set', moved, '--allocations', 'p0'])
      await until(async () => (await kubo.findPins('pinset-')).length === 0)
      const folder = await peer.writeFiles(randomFiles(20, MB / 4))

      await expect(add(peer, folder)).rejects.toThrow(/cannot fit.*On p2, Kubo keeps.*`pinset ipfs gc --help`/u)
      await peer.must(['ipfs', 'gc'])

      expect(await kubo.has(await add(peer, folder))).toBe(true)
      expect(peer.node.store.isComplete(CID.parse(moved))).toBe(true)
    },
  )
})

describe('an import for a named peer', { timeout: 240_000 }, () => {
  /** The first peer is too small for the content. The named peer has 50 MB, and has removed 45 MB. */
  async function importFrom(
    source: InProcessPeer,
    [peer, named]: readonly [InProcessPeer, InProcessPeer],
    removed: Files,
  ) {
    const { '': root } = await named.add('root', `replication=1&user-allocations=${named.peerId}`, removed)
    await named.untilPinned(root)
    await named.cluster.unpin(CID.parse(root))
    await until(async () => ((await named.cluster.id()).storage?.reclaimableBytes ?? 0) > 44 * MB)

    const token = join(await peer.writeFiles({ token: source.tokens.root }), 'token')
    const flags = ['--token-file', token, '--replication', '1', '--allocations', 'p1']
    return await peer.run(['state', 'import', source.urls.api, ...flags])
  }

  it('replaces removed content also if it is too long to be read ahead', async () => {
    await using source = await startPeer()
    await using pool = await startPool([1, 50])
    const peers = pool.peers as [InProcessPeer, InProcessPeer]
    const { '': root } = await source.add('root', 'name=data', randomFiles(42, MB))

    const { code } = await importFrom(source, peers, randomFiles(45, MB))

    expect(code).toBe(0)
    await peers[0].untilPinned(root)
    expect(peers[1].node.store.isComplete(CID.parse(root))).toBe(true)
  })

  it('deletes nothing if it does not fit', async () => {
    await using source = await startPeer()
    await using pool = await startPool([1, 50])
    const peers = pool.peers as [InProcessPeer, InProcessPeer]
    const removed = randomFiles(450, FILE_BYTES)
    await source.add('root', 'name=data', randomFiles(55, MB))

    const { stderr } = await importFrom(source, peers, removed)

    expect(stderr).toContain('p1: it can store only 50.0 MB')
    expect(countCopies(peers, removed)).toBe(1)
  })
})

describe('the copies of a lost peer', { timeout: 400_000 }, () => {
  const settings = { 'cluster.repinAfter': '8s' }

  it('return as shards if they do not fit whole', async () => {
    await using pool = await startPool([2.4, 2.4, 6, 6], settings)
    const [peer] = pool.peers
    const files = randomFiles(30, FILE_BYTES)
    const root = await add(peer, await peer.writeFiles(files))
    expect(await findShards(peer, root)).toEqual([])

    await pool.peers[3]?.shutDown()

    await untilShardsComplete(peer, root)
    expect(countCopies(pool.peers.slice(0, 3), files)).toBe(2)
    expect(await findWrongFiles(peer, root, files)).toEqual([])
  })

  it('return as shards if their versions fit only apart', async () => {
    await using pool = await startPool([12, 3, 3, 12], settings)
    const [peer] = pool.peers
    const [shared = [], ...versions] = [12, 12, 12].map((count) => Object.values(randomFiles(count, FILE_BYTES)))
    const roots: string[] = []
    for (const own of versions) {
      const files = Object.fromEntries([...shared, ...own].entries())
      roots.push(await add(peer, await peer.writeFiles(files), '--name', 'data', '--new-source'))
    }
    expect(bytesOnDisk(...pool.peers.slice(1, 3))).toBeLessThan(FILE_BYTES)

    await pool.peers[3]?.shutDown()

    for (const root of roots) await untilShardsComplete(peer, root)
    expect(bytesOnDisk(...pool.peers.slice(1, 3)) / (36 * FILE_BYTES)).toBeCloseTo(1, 1)
  })

  it('return as shards if only a part of them fits beside a whole version', async () => {
    await using pool = await startPool([8, 8, 3], settings)
    const [peer, lost, small] = pool.peers as [InProcessPeer, InProcessPeer, InProcessPeer]
    const files = { ...randomFiles(25, FILE_BYTES), ...randomFiles(10, FILE_BYTES, 'new') }
    const first = Object.fromEntries(Object.entries(files).slice(0, 25))
    await add(peer, await peer.writeFiles(first), '--name', 'data')
    const root = await add(peer, await peer.writeFiles(files), '--name', 'data', '--new-source')
    await lost.shutDown()
    await until(() => countCopies([small], first) === 1)

    await using added = await startPeer({ settings: { ...settings, 'ipfs.storageMax': '1.3MB' }, joins: peer })

    await untilShardsComplete(peer, root)
    const stored = new Set([small, added].flatMap((each) => filesOnDisk(each, files)))
    expect(stored.size).toBe(Object.keys(files).length)
  })

  it('are read once', async () => {
    await using pool = await startPool([4, 4, 4, 4], settings)
    const [peer] = pool.peers
    const root = await add(peer, await peer.writeFiles(randomFiles(42, FILE_BYTES)))
    const [survivors, lost] = [pool.peers.slice(0, 3), pool.peers.slice(3)]
    using reads = new PackReads()

    await lost[0]?.shutDown()
    await untilShardsComplete(peer, root)
    for (const { cluster } of survivors) await until(async () => !(await cluster.id()).pins?.byStatus.unpin_queued)

    expect(reads.bytesOf(...survivors) / bytesOnDisk(...lost)).toBeLessThan(1.2)
  })

  it('move as shards before its removal', async () => {
    await using pool = await startPool([2.4, 2.4, 6])
    const [peer] = pool.peers
    const files = randomFiles(30, FILE_BYTES)
    await peer.untilPinned((await peer.add('root', 'replication=1', files))[''])

    await peer.must(['peers', 'rm', 'p2'])

    expect(countCopies(pool.peers.slice(0, 2), files)).toBe(1)
  })

  it('keep the versions of a sharded name together, and so does a rebalance after a join', async () => {
    await using pool = await startPool([4, 4, 4, 4], settings)
    const [peer] = pool.peers
    const paths = Array.from({ length: 84 }, (_, n) => (n % 2 === 0 ? `file-${n}` : `folder-${n % 28}/file-${n}`))
    const folder = await peer.writeFiles(Object.fromEntries(paths.map((path) => [path, randomBytes(50_000)])))
    const roots = [await add(peer, folder, '--name', 'data')]
    for (const version of [1, 2, 3]) {
      await rewrite(
        folder,
        paths.filter((_, n) => n % 21 === version),
        50_000,
      )
      roots.push(await add(peer, folder, '--name', 'data'))
    }

    const shards = new Set(
      (await Promise.all(roots.map((root) => findShards(peer, root)))).flat().map(({ cid }) => String(cid)),
    )
    const expectNoWaste = async (peers: readonly InProcessPeer[], step: string): Promise<void> => {
      for (const root of roots) await untilShardsComplete(peer, root)
      await until(
        () =>
          peers.flatMap(({ node }) => [...node.pins.table.list()]).length ===
          2 * shards.size + roots.length * peers.length,
      )
      await peer.cluster.collectGarbage()
      expect(bytesOnDisk(...peers) / (2 * 96 * 50_000), step).toBeLessThanOrEqual(1.05)
    }
    await expectNoWaste(pool.peers, 'add')

    const survivors = pool.peers.slice(0, 3)
    await pool.peers[3]?.shutDown()
    await expectNoWaste(survivors, 'death')

    await using added = await startPeer({ settings: { ...settings, 'ipfs.storageMax': '4MB' }, joins: peer })
    await until(async () =>
      (await peer.admin.rebalance({ dryRun: true })).changes.some(({ peerId }) => peerId === added.peerId),
    )
    await peer.admin.rebalance()
    await peer.cluster.find([], { consistency: 'linearizable' })
    await expectNoWaste([...survivors, added], 'rebalance')
    expect(bytesOnDisk(added)).toBeGreaterThan(1.8 * MB)
    expect(await peer.admin.rebalance()).toMatchObject({ pins: 0 })
  })
})
