/** The disks of a cluster are one pool. The packs and a Kubo are the oracles. */
import { allocationsOf, shardsOf } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { randomBytes } from 'node:crypto'
import { readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import {
  blocksToCar,
  folderToCar,
  type InProcessPeer,
  readPinset,
  startCluster,
  startPeer,
  until,
} from '../support/peers/index.ts'
import { bytesOnDisk, findShards, findWrongFiles, randomFiles, startPool } from '../support/peers/pool.ts'

const MB = 1e6
/** Two copies of 12 MB fit, but only as shards. */
const SMALL_DISKS = [10, 10, 10]

async function add(peer: InProcessPeer, path: string, ...flags: readonly string[]): Promise<string> {
  return (await peer.must(['add', '-Q', '--replication', '2', '--wait', ...flags, path])).trim()
}

async function untilSharded(peer: InProcessPeer, root: string): Promise<void> {
  await until(async () => (await findShards(peer, root)).length > 0)
  await peer.untilPinned(root)
}

describe('an upload with a replication factor', { timeout: 180_000 }, () => {
  it('goes to its holders, past a peer that is too small, and so does its next version', async () => {
    await using pool = await startPool([6, 20, 20])
    const [laptop, ...large] = pool.peers
    const files = { film: randomBytes(8 * MB), notes: 'first' }
    const folder = await laptop.writeFiles(files)

    const root = await add(laptop, folder)
    await writeFile(join(folder, 'notes'), 'second')
    const next = await add(laptop, folder)

    expect(await findShards(laptop, root)).toEqual([])
    expect(bytesOnDisk(laptop)).toBeLessThan(10_000)
    for (const peer of large) {
      expect(peer.node.store.isComplete(CID.parse(next))).toBe(true)
      expect(bytesOnDisk(peer)).toBeLessThan(8.1 * MB)
      expect(await findWrongFiles(peer, root, files)).toEqual([])
    }
  })

  it('counts at once in the space that its peer reports, so that an import can plan with it', async () => {
    await using peer = await startPeer()

    for (const count of [1, 2, 3]) {
      await peer.add('root', 'replication=1', randomFiles(1, MB))
      await peer.cluster.id() // This may share a health check that began before the upload.
      expect((await peer.cluster.id()).storage?.usedBytes).toBeGreaterThan(count * MB)
    }
  })

  it('is refused before its first byte if all disks together are too small', async () => {
    await using pool = await startPool([6, 6, 6])
    const [peer] = pool.peers

    await expect(add(peer, await peer.writeFiles(randomFiles(10, MB)))).rejects.toThrow(
      /2 copies of 10(?:\.0)? MB cannot fit/u,
    )

    expect(bytesOnDisk(...pool.peers)).toBe(0)
  })

  it('is suggested if the content does not fit on all peers', async () => {
    await using pool = await startPool([2, 10])
    const [peer] = pool.peers
    const folder = await peer.writeFiles(randomFiles(3, MB))

    await expect(peer.must(['add', folder])).rejects.toThrow('`pinset add --replication 1`')
    await peer.must(['add', '--replication', '1', folder])
  })

  it('takes a sparse file that is larger than all disks together', async () => {
    await using pool = await startPool([6, 6])
    const [peer] = pool.peers
    const image = join(await peer.writeFiles({ image: randomBytes(MB) }), 'image')
    await truncate(image, 20 * MB)

    await add(peer, image)

    expect(bytesOnDisk(peer)).toBeLessThan(2 * MB)
  })

  it('continues after an interruption, which leaves nothing in the pinset', async () => {
    await using pool = await startPool(SMALL_DISKS)
    const [peer] = pool.peers
    const files = randomFiles(12, MB)
    const { cid, blocks } = await folderToCar(files)

    const broken = blocksToCar([cid], blocks).subarray(0, 7 * MB)
    expect((await peer.addCar('root', `replication=2&expected-bytes=${12 * MB}`, broken)).status).toBe(400)
    expect(bytesOnDisk(...pool.peers)).toBeGreaterThan(3 * MB)
    expect(peer.cluster.clusterStatus().members.map(({ allocatedPins }) => allocatedPins)).toEqual([0, 0, 0])

    expect(await add(peer, await peer.writeFiles(files), '--no-preserve', '--cid-version', '1')).toBe(cid)
    expect(bytesOnDisk(...pool.peers)).toBeLessThan(1.05 * 24 * MB)
    expect(await findWrongFiles(peer, cid, files)).toEqual([])
  })
})

describe('a sharded pin', { timeout: 180_000 }, () => {
  it('keeps two copies of a folder that is larger than any peer, and gets them back after the loss of one', async () => {
    await using pool = await startPool([8, 14, 15, 16, 16], { 'cluster.repinAfter': '5s' })
    const [smallest] = pool.peers
    const files = { huge: randomBytes(18 * MB), ...randomFiles(30, 200_000) }

    const root = await add(smallest, await smallest.writeFiles(files))
    expect([...(await readPinset(smallest.cluster)).keys()]).toEqual([root])
    expect(await findWrongFiles(smallest, root, files)).toEqual([])
    expect(bytesOnDisk(...pool.peers) / (48 * MB)).toBeCloseTo(1, 1)

    const survivors = pool.peers.slice(0, -1)
    await pool.peers.at(-1)?.shutDown()
    expect(await findWrongFiles(smallest, root, files)).toEqual([])
    await until(async () => {
      const { shards } = await smallest.cluster.status(CID.parse(root))
      return shards !== undefined && shards.complete === shards.total
    })
    expect(bytesOnDisk(...survivors) / (48 * MB)).toBeCloseTo(1, 1)
  })

  it('works for a folder of many small files, and for ranges of one huge file', async () => {
    await using pool = await startPool([20, 20, 20])
    const [peer] = pool.peers
    const [files, huge] = [randomFiles(1500, 1000), randomBytes(21 * MB)]

    const { '': folder } = await peer.add('alice', 'replication=2&shard=true&max-directory-links=100', files)
    await untilSharded(peer, folder)
    const file = await add(peer, join(await peer.writeFiles({ huge }), 'huge'))
    await peer.cluster.collectGarbage()

    const target = join(await peer.writeFiles({}), 'copy')
    await peer.must(['get', folder, '-o', target], { user: 'alice' })
    for (const [path, content] of Object.entries(files)) {
      expect(content.equals(await readFile(join(target, path)))).toBe(true)
    }
    for (const { urls, tokens } of pool.peers) {
      const headers = { authorization: `Bearer ${tokens.root}`, range: `bytes=${6 * MB}-${15 * MB - 1}` }
      const response = await fetch(`${urls.api}/ipfs/${file}`, { headers })
      expect(huge.subarray(6 * MB, 15 * MB).equals(await response.bytes())).toBe(true)
    }
  })

  it('leaves unchanged shards in place in the next version, and publishes nothing that this version lacks', async () => {
    await using pool = await startPool(SMALL_DISKS)
    const [peer] = pool.peers
    const { 'file-0': secret = '', ...files } = randomFiles(120, 100_000)
    const folder = await peer.writeFiles({ secret, ...files })
    const flags = ['--no-preserve', '--cid-version', '1']
    const first = await add(peer, folder, ...flags)
    const before = await findShards(peer, first)

    await rm(join(folder, 'secret'))
    const second = await add(peer, folder, ...flags, '--public')

    const places = new Set(before.map((shard) => [shard.cid, ...allocationsOf(shard)].join()))
    const changed = (await findShards(peer, second)).filter(
      (shard) => !places.has([shard.cid, ...allocationsOf(shard)].join()),
    )
    expect(changed.length).toBeLessThanOrEqual(1)
    expect(bytesOnDisk(...pool.peers)).toBeLessThan(1.01 * 24 * MB)
    const hidden = await peer.cluster.content.resolve(`/ipfs/${first}/secret`)
    expect((await peer.visit(`/ipfs/${hidden.toString()}`)).status).toBe(404)
    expect((await peer.visit(`/ipfs/${second}/file-1`)).status).toBe(200)

    await peer.cluster.unpin(CID.parse(first))
    await peer.must(['undelete', first, '--public'])
    const shardsOfBoth = [...(await findShards(peer, first)), ...(await findShards(peer, second))]
    expect(new Set(shardsOfBoth.map(({ cid }) => String(cid))).size).toBeLessThanOrEqual(before.length + 1)

    await add(peer, folder, ...flags, '--keep', '1')
    await until(async () => !(await readPinset(peer.cluster)).has(first))
    await peer.cluster.collectGarbage()
    expect(await findWrongFiles(peer, second, files)).toEqual([])
  })

  it('is made private, removed and brought back as one, also for a peer that is off meanwhile', async () => {
    await using pool = await startPool(SMALL_DISKS)
    const [peer, late] = pool.peers as [InProcessPeer, InProcessPeer]
    const files = randomFiles(12, MB)
    const { blocks } = await folderToCar(files)
    const countPublic = ({ node }: InProcessPeer): number =>
      blocks.filter(({ cid }) => node.access.isPublic(cid)).length
    const { '': root } = await peer.add('root', 'replication=2&name=data&visibility=public', files)
    await untilSharded(peer, root)
    await until(() => countPublic(late) > 20)

    await late.restart({ whileStopped: () => peer.run(['pin', 'set', 'data', '--private']) })
    const { '': other } = await late.add('root', 'visibility=public', { page: 'public' })
    await until(() => pool.peers.every(({ node }) => node.access.isPublic(CID.parse(other))))
    expect(pool.peers.map(countPublic)).toEqual([0, 0, 0])

    await peer.cluster.unpin(CID.parse(root))
    await until(() => pool.peers.every(({ node }) => [...node.pins.table.list()].length === 1))
    await peer.must(['undelete', 'data'])
    await untilSharded(peer, root)
    await peer.cluster.collectGarbage()
    expect(await findWrongFiles(peer, root, files)).toEqual([])

    await peer.cluster.unpin(CID.parse(root))
    await until(() => peer.cluster.collectGarbage().then(() => bytesOnDisk(...pool.peers) < 1000))
  })

  it('keeps its shards when the same content comes again with another size of shards', async () => {
    await using peer = await startPeer()
    const files = randomFiles(3, 3 * MB)
    const { '': root } = await peer.add('root', 'replication=1&shard=true&shard-size=1200000', files)
    const listShards = async (): Promise<string[] | undefined> =>
      shardsOf((await peer.cluster.find([CID.parse(root)])).records[0]?.pin)?.map(String)
    const before = await listShards()

    await peer.add('alice', 'replication=1&shard=true&shard-size=4000000', files)

    expect(before?.length).toBeGreaterThan(4)
    expect(await listShards()).toEqual(before)
    await peer.untilPinned(root)
    expect(await peer.must(['status', root])).not.toContain('1970-')
  })

  it('is complete again after an upload, also if the lists of its shards are lost', async () => {
    await using peer = await startPeer()
    const files = randomFiles(5, MB)
    const { '': root } = await peer.add('root', 'name=data&replication=1&shard=true&shard-size=2000000', files)
    await peer.restore(await buffer(peer.cluster.backup()))
    await peer.ask('root', 'POST /cluster/resume')

    await peer.add('root', 'name=data', files)

    const shards = await findShards(peer, root)
    expect(new Set(shards.map(({ cid }) => peer.node.store.isComplete(cid)))).toEqual(new Set([true]))
    await peer.untilPinned(root)
    await peer.cluster.collectGarbage()
    expect(await findWrongFiles(peer, root, files)).toEqual([])
  })

  it('counts once for a quota, gets more and fewer copies, and expires as one', async () => {
    await using pool = await startPool(SMALL_DISKS)
    const [peer] = pool.peers
    await peer.must(['users', 'set', 'alice', '--max-bytes', '3MB', '--max-pins', '1'])
    const { '': root } = await peer.add('alice', 'replication=2&shard=true&name=data', randomFiles(2, MB))
    const change = (...flags: string[]): Promise<string> =>
      peer.must(['pin', 'set', 'data', ...flags], { user: 'alice' })

    for (const copies of [3, 1]) {
      await change('--replication', String(copies))
      const shards = await findShards(peer, root)
      expect(new Set(shards.map((each) => allocationsOf(each).length))).toEqual(new Set([copies]))
    }
    await expect(change('--replication', 'all')).rejects.toThrow('is sharded')

    await change('--expire-in', '3s')
    await until(() => pool.peers.every(({ node }) => [...node.pins.table.list()].length === 0))
  })

  it.each(['no quota', 'a quota'])('comes from a gateway for a pin by CID, with %s', async (kind) => {
    await using source = await startPeer()
    await using pool = await startPool(SMALL_DISKS)
    const [peer] = pool.peers
    const files = randomFiles(12, MB)
    const { '': root } = await source.add('root', 'visibility=public', files)
    if (kind === 'a quota') await peer.must(['users', 'set', 'alice', '--max-bytes', '13MB'])

    await peer.ask('root', `POST /pins/${root}?owner=alice&replication=2&origins=${source.urls.gateway}`)
    await untilSharded(peer, root)
    await source.shutDown()

    await peer.cluster.collectGarbage()
    expect(await findWrongFiles(peer, root, files)).toEqual([])
  })

  it.each(['a pin by CID', 'an import'])(
    'needs room only for the changes of its next version, from %s',
    async (kind) => {
      await using source = await startPeer()
      await using pool = await startPool([8, 8, 8, 8])
      const [peer] = pool.peers
      const files = randomFiles(12, MB)
      const first = await add(
        peer,
        await peer.writeFiles(files),
        '--name',
        'data',
        '--no-preserve',
        '--cid-version',
        '1',
      )
      const nextFiles = { ...files, added: randomBytes(MB / 2) }
      const flags = ['-Q', '--name', 'data', '--no-preserve', '--cid-version', '1', '--public']
      const next = (await source.must(['add', ...flags, await source.writeFiles(nextFiles)])).trim()

      if (kind === 'an import') {
        const token = join(await peer.writeFiles({ token: source.tokens.root }), 'token')
        await peer.must(['state', 'import', '--merge', source.urls.api, '--token-file', token, '--replication', '2'])
      } else {
        await peer.must(['pin', 'add', next, '--name', 'data', '--public', '--origin', source.urls.gateway])
      }
      await untilSharded(peer, next)
      await source.shutDown()

      const listShards = async (root: string): Promise<string[]> =>
        (await findShards(peer, root)).map(({ cid }) => String(cid))
      expect(await listShards(next)).toEqual(expect.arrayContaining(await listShards(first)))
      expect(await findWrongFiles(peer, next, nextFiles)).toEqual([])
    },
  )

  it.skipIf(!hasKubo)('has the CID of Kubo, which fetches all of it', async () => {
    await using kubo = await TestKubo.start()
    await using pool = await startPool(SMALL_DISKS)
    const [peer] = pool.peers
    const folder = await peer.writeFiles(randomFiles(4, 3 * MB))

    const root = await add(peer, folder, '--no-preserve', '--public')

    expect((await kubo.run('add', '-Qr', '--only-hash', folder)).trim()).toBe(root)
    for await (const { ipfs } of peer.cluster.peers()) await kubo.run('swarm', 'connect', ipfs?.addresses[0] ?? '')
    expect(await kubo.run('pin', 'add', root)).toContain('recursively')
  })

  it.skipIf(!hasKubo).each(['an upload', 'a pin by CID'])(
    'is kept by Kubos and built-in nodes, after %s',
    async (kind) => {
      await using source = await TestKubo.start()
      await using first = await TestKubo.start()
      await using second = await TestKubo.start()
      const nodes = [{ 'ipfs.api': await first.url() }, { 'ipfs.api': await second.url() }, {}]
      await using pool = await startCluster(nodes, { settings: { 'ipfs.storageMax': '11MB' } })
      const [peer] = pool.peers
      const files = randomFiles(4, 3 * MB)
      const folder = await peer.writeFiles(files)
      const root = (await source.run('add', '-Qr', folder)).trim()

      if (kind === 'an upload') await add(peer, folder, '--no-preserve')
      else await peer.ask('root', `POST /pins/${root}?replication=2&origins=${await source.address()}`)
      await untilSharded(peer, root)
      await source.stop()
      await peer.cluster.collectGarbage()

      const stored = await first.call('refs/local')
      for (const reader of pool.peers) expect(await findWrongFiles(reader, root, files)).toEqual([])
      expect(await first.call('refs/local')).toHaveLength(stored.length)
    },
  )
})
