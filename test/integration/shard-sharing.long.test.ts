/** Sharded pins and outsiders: deny rules, gateways, volunteers and sources. */
import { awaitsProvenance, shardsOf, visibilityOf } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'

import { cidOf as hashBlock, dagCbor } from '../../packages/dag/src/index.ts'
import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import {
  blocksToCar,
  type Files,
  folderToCar,
  type InProcessCluster,
  type InProcessPeer,
  readPinset,
  startCluster,
  startPeer,
  until,
} from '../support/peers/index.ts'
import { bytesOnDisk, findShards, findWrongFiles, randomFiles, startPool } from '../support/peers/pool.ts'

const MB = 1e6
const WAIT = { timeout: 60_000, interval: 250 }

async function untilSharded(peer: InProcessPeer, root: string): Promise<void> {
  await until(async () => (await findShards(peer, root)).length > 0)
  await peer.untilPinned(root)
}

/** With the top. */
async function listShards({ cluster }: InProcessPeer, root: string): Promise<readonly string[]> {
  return shardsOf((await cluster.find([CID.parse(root)])).records[0]?.pin)?.map(String) ?? []
}

async function addSharded(peer: InProcessPeer, query: string, files: Files): ReturnType<InProcessPeer['add']> {
  const cids = await peer.add('root', `replication=2&shard=true&shard-size=300000&${query}`, files)
  await untilSharded(peer, cids[''])
  return cids
}

describe('a sharded pin', { timeout: 180_000 }, () => {
  let pool: InProcessCluster
  let peer: InProcessPeer
  let other: InProcessPeer

  beforeAll(async () => {
    pool = await startPool([50, 50, 50])
    ;[peer, other] = pool.peers as [InProcessPeer, InProcessPeer]
  }, 120_000)
  afterAll(() => pool.stop())

  const deny = (cid: string, remove = false): Promise<unknown> =>
    peer.cluster.changeDenyRules({ rules: [`/ipfs/${cid}`], remove })
  const statusOf = async (cid: CID | string): Promise<number> => (await peer.visit(`/ipfs/${String(cid)}`)).status
  const statusesOf = async (cids: readonly CID[]): Promise<Set<number>> =>
    new Set(await Promise.all(cids.map(statusOf)))

  /** The visibility that a new pin by CID gets from its report. */
  async function tryPin(cid: CID | string): Promise<string> {
    await peer.admin.pin(cid, { owner: 'bob' })
    const pin = await vi.waitUntil(async () => {
      const [record] = (await peer.cluster.find([CID.parse(String(cid))])).records
      return record !== undefined && !awaitsProvenance(record.pin) && record.pin
    }, WAIT)
    await peer.cluster.unpin(CID.parse(String(cid)), { owner: 'bob' })
    return visibilityOf(pin)
  }

  it('publishes nothing through a denied root, also at a peer that was off, but keeps shared shards public', async () => {
    const shared = randomFiles(3, 200_000)
    const own = { ...shared, large: randomBytes(1.5 * MB) }
    const { '': root } = await addSharded(peer, 'name=denied&visibility=public', own)
    const { 'file-0': sharedFile = '' } = await addSharded(peer, 'name=denied&allow-empty=true', shared)
    const kept = new Set((await folderToCar(shared)).blocks.map(({ cid }) => String(cid)))
    const hidden = (await folderToCar(own)).blocks.flatMap(({ cid }) => (kept.has(String(cid)) ? [] : cid))
    const countPublic = (): number =>
      pool.peers.flatMap(({ node }) => hidden.filter((cid) => node.access.isPublic(cid))).length
    await until(() => countPublic() >= 2 * hidden.length)

    // A start stores the position of the node, so the next start repeats no earlier change.
    const { '': marker } = await peer.add('root', 'visibility=public', { marker: 'public' })
    await until(async () => other.node.access.isPublic(CID.parse(marker)))
    await other.restart()
    await other.restart({ whileStopped: () => deny(root) })
    await until(() => other.node.access.isPublic(CID.parse(marker)))
    expect(hidden.filter((cid) => other.node.access.isPublic(cid))).toEqual([])
    await until(() => countPublic() === 0)
    await expect.poll(() => statusesOf(hidden), WAIT).toEqual(new Set([404, 410]))
    await expect.poll(() => statusOf(sharedFile), WAIT).toBe(200)
    expect(pool.peers.some(({ node }) => node.access.isPublic(CID.parse(sharedFile)))).toBe(true)

    await other.restart({ whileStopped: () => deny(root, true) })
    await until(() => countPublic() >= 2 * hidden.length)
    await expect.poll(() => statusesOf(hidden.slice(0, -1)), WAIT).toEqual(new Set([200]))
  })

  it('hides the files of a denied inner folder, and serves the other files', async () => {
    const [small, large] = ['a denied file', randomBytes(1.5 * MB)]
    const files = { 'bad/small': small, 'bad/large': large, 'bad/twice': 'twice', twice: 'twice', good: 'good' }
    const { '': root, bad = '', twice = '', good = '' } = await addSharded(peer, 'visibility=public', files)
    const hidden = (await folderToCar({ small, large })).blocks.slice(0, -1).map(({ cid }) => cid)
    const shards = await listShards(peer, root)
    const isSent = (cid: CID | string): boolean =>
      pool.peers.some(({ node }) => node.access.isPublic(CID.parse(String(cid))))
    await peer.cluster.collectGarbage()
    expect(await statusesOf(hidden)).toEqual(new Set([200]))

    await deny(bad)
    await until(() => !isSent(bad))
    expect(hidden.filter(isSent)).toEqual([])
    expect(await statusesOf(hidden)).toEqual(new Set([404]))
    for (const shard of shards) {
      expect(await peer.visit(`/ipfs/${shard}?format=car`).then(({ text }) => text, String)).not.toContain(small)
    }
    expect([root, twice, good, ...shards].filter((cid) => !isSent(cid))).toEqual([])
    expect([await statusOf(twice), await statusOf(good)]).toEqual([200, 200])

    // This rule stays, so the later tests show that a rule for other content changes nothing.
    await deny(String(hashBlock(randomBytes(8), 'raw', 'sha2-256', 1)))
    await deny(bad, true)
    await until(() => hidden.every(isSent))
    for (const shard of shards) expect(await statusOf(`${shard}?format=car`)).toBe(200)

    await peer.must(['pin', 'set', root, '--private'])
    await until(() => ![root, good, ...hidden, ...shards].some(isSent))
  })

  it('serves a large inner file by its CID, follows no links of another codec, and names the root', async () => {
    const { secret = '' } = await peer.add('root', '', { secret: 'a private file' })
    const files = { large: randomBytes(1.5 * MB), trap: dagCbor.encode({ link: CID.parse(secret) }) }
    const { '': root, large = '', trap = '' } = await addSharded(peer, 'visibility=public', files)
    await peer.cluster.collectGarbage()

    for (const { urls } of pool.peers) {
      expect(files.large.equals(await (await fetch(`${urls.gateway}/ipfs/${large}`)).bytes())).toBe(true)
    }
    const confused = `/ipfs/${String(hashBlock(files.trap, 'dag-cbor', 'sha2-256', 1))}?format=car`
    expect(await peer.visit(confused).then(({ text }) => text, String)).not.toContain('a private file')
    for (const cid of [large, trap]) {
      expect(String((await peer.cluster.visibility(CID.parse(cid))).publicPin)).toBe(root)
    }

    await peer.must(['pin', 'set', root, '--private'])
    expect(await statusOf(large)).toBe(404)
  })

  it('keeps its inner blocks, its top and its lists private for a new pin', async () => {
    const {
      '': root,
      large = '',
      small = '',
    } = await addSharded(peer, '', { large: randomBytes(1.5 * MB), small: 'hidden' })
    await peer.cluster.collectGarbage()
    const lists = (await listShards(peer, root)).slice(0, 2)
    const asRaw = [root, large, ...lists].map((cid) => CID.createV1(0x55, CID.parse(cid).multihash))

    for (const cid of [...asRaw, small, large, ...lists]) expect(await tryPin(cid), String(cid)).toBe('private')
  })

  it('is served under a domain and an IPNS name', async () => {
    await addSharded(peer, 'name=site', { ...randomFiles(4, 200_000), page: 'the page' })
    await peer.admin.publish('site', { domain: 'site.test' })
    const { ipnsName } = (await peer.admin.addPublication({ name: 'site' })).publication

    for (const { visit } of pool.peers) {
      await until(async () => (await visit('/page', { headers: { host: 'site.test' } })).text === 'the page')
      await until(async () => (await visit(`/routing/v1/ipns/${ipnsName}`)).status === 200)
      expect((await visit(`/ipns/${ipnsName}/page`)).text).toBe('the page')
    }
  })

  it('reaches volunteers as shards, until its root is denied', async () => {
    const { ipnsName } = (await peer.admin.addPublication({ isList: true })).publication
    await until(async () => (await peer.visit(`/routing/v1/ipns/${ipnsName}`)).status === 200)
    const { '': root } = await addSharded(peer, 'visibility=public', randomFiles(4, 200_000))
    const shards = await listShards(peer, root)
    await using volunteer = await startPeer()

    const url = `${peer.urls.gateway}/ipns/${ipnsName}`
    await volunteer.must(['follow', url, '--name', 'maps', '--every', '1s', '--keep', '1s', '--max-bytes', '50MB'])
    await until(() => shards.every((cid) => volunteer.node.store.isComplete(CID.parse(cid))))
    expect((await readPinset(volunteer.cluster)).has(root)).toBe(false)

    await deny(root)
    await until(() => readPinset(volunteer.cluster).then((pins) => !shards.some((cid) => pins.has(cid))))
  })
})

describe.skipIf(!hasKubo)('a sharded pin beside Kubo', { timeout: 180_000 }, () => {
  it('is found in the DHT by its root, unless it is private', async () => {
    await using server = await TestKubo.start({ dht: '' })
    const settings = { 'ipfs.dht': [await server.address()] }
    await using pool = await startPool([3, 3], { ...settings, 'ipfs.announcePins': true })
    await using reader = await startPeer({ settings })
    const [peer] = pool.peers
    const countProviders = async (cid: string): Promise<number> => {
      const url = new URL(`/api/v0/routing/findprovs?arg=${cid}&timeout=1s`, await server.url())
      const text = await (await fetch(url, { method: 'POST' })).text()
      return pool.peers.filter(({ node }) => text.includes(`"ID":"${String(node.libp2p.peerId)}"`)).length
    }

    const { '': diary } = await addSharded(peer, '', randomFiles(2, 1000))
    const { '': film } = await peer.add('root', 'replication=1&visibility=public', randomFiles(16, 250_000))
    await untilSharded(peer, film)

    await expect.poll(() => countProviders(film), { ...WAIT, timeout: 20_000 }).toBe(2)
    expect(await countProviders(diary)).toBe(0)
    await reader.admin.pin(film)
    await reader.untilPinned(film)
  })

  it('has no file of a denied inner folder at the gateway of a peer with a Kubo', async () => {
    await using kubo = await TestKubo.start()
    await using peer = await startPeer({ settings: { 'ipfs.api': await kubo.url() } })
    const files = { 'bad/small': 'denied', 'bad/large': randomBytes(400_000), good: 'good' }
    const cids = await peer.add('root', 'replication=1&shard=true&shard-size=300000&visibility=public', files)
    const statusOf = async (path: string): Promise<number> => (await peer.visit(`/ipfs/${cids[path]}`)).status
    await untilSharded(peer, cids[''])

    await peer.cluster.changeDenyRules({ rules: [`/ipfs/${cids['bad']}`] })

    await expect.poll(async () => (await peer.visit(`/ipfs/${cids['']}/good`)).status, WAIT).toBe(200)
    // The gateway caches the links of the blocks that it serves.
    for (const shard of await listShards(peer, cids[''])) await peer.visit(`/ipfs/${shard}?format=raw`)
    expect([await statusOf('good'), await statusOf('bad/small')]).toEqual([200, 404])
  })
})

describe('content that is larger than any peer', { timeout: 180_000 }, () => {
  const files = randomFiles(12, MB)
  let source: InProcessPeer
  let root: string

  beforeAll(async () => {
    source = await startPeer()
    root = (await source.add('root', 'visibility=public', files))['']
  })
  afterAll(() => source.stop())

  it('comes from a provider that announces only the root', async () => {
    const { ipfs } = await source.cluster.id()
    const provider = {
      Schema: 'peer',
      ID: ipfs?.id,
      Addrs: ipfs?.addresses.map((address) => address.split('/p2p/')[0]),
    }
    const server = createServer(({ url = '' }, response) => {
      response.setHeader('content-type', 'application/json')
      response.end(JSON.stringify({ Providers: url.includes(root) ? [provider] : [] }))
    })
    onTestFinished(() => server.close().closeAllConnections())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const routing = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`]
    await using pool = await startPool([7, 7, 7], { 'ipfs.routing': routing })
    const [peer] = pool.peers

    await peer.ask('root', `POST /pins/${root}?replication=1`)
    await untilSharded(peer, root)

    expect(await findWrongFiles(peer, root, files)).toEqual([])
  })

  it.skipIf(!hasKubo)('comes from a gateway to a Kubo', async () => {
    await using kubo = await TestKubo.start()
    await using pool = await startCluster([{}, { 'ipfs.api': await kubo.url() }], {
      settings: { 'ipfs.storageMax': '10MB' },
    })
    const [peer] = pool.peers

    await peer.ask('root', `POST /pins/${root}?replication=1&origins=${source.urls.gateway}`)
    await untilSharded(peer, root)

    expect(await findWrongFiles(peer, root, files)).toEqual([])
  })
})

describe('a copy from a source, at a peer that is too small', { timeout: 180_000 }, () => {
  const files = randomFiles(12, MB)
  let source: InProcessPeer
  let root: string

  beforeAll(async () => {
    source = await startPeer()
    root = (await source.add('root', 'name=data', files))['']
  })
  afterAll(() => source.stop())

  async function importPins(peer: InProcessPeer, from = source): Promise<string> {
    const token = `${await peer.writeFiles({ token: from.tokens.root })}/token`
    return await peer.must(['state', 'import', from.urls.api, '--token-file', token, '--replication', '1'])
  }

  it('passes an import on to its holder', async () => {
    await using pool = await startPool([5, 20])
    const [laptop] = pool.peers

    await importPins(laptop)
    await laptop.untilPinned(root)

    expect(await findShards(laptop, root)).toEqual([])
    expect(bytesOnDisk(laptop)).toBeLessThan(MB)
  })

  it('plans each pin of an import by itself', async () => {
    await using two = await startPeer()
    const added = await Promise.all(['a', 'b'].map((name) => two.add('root', `name=${name}`, randomFiles(6, MB))))
    await using pool = await startPool([3, 9, 9])
    const [laptop] = pool.peers

    await importPins(laptop, two)

    const roots = added.map((cids) => CID.parse(cids['']))
    expect(await laptop.cluster.content.has(roots, { members: true })).toEqual([true, true])
    expect(bytesOnDisk(laptop)).toBeLessThan(MB)
  })

  // A hand-over pins the parts of an import in the same way, if the leader moves the pin before its cut.
  it('shards a pin whose parts fill the peers already', async () => {
    await using pool = await startPool([4, 4])
    const [peer] = pool.peers
    const halves = randomFiles(2, 3 * MB)
    for (const [at, holder] of pool.peers.entries()) {
      const half = Object.fromEntries(Object.entries(halves).slice(at, at + 1))
      const cids = await holder.add('root', `replication=1&user-allocations=${holder.peerId}`, half)
      await holder.untilPinned(cids[''])
    }
    const { cid, blocks } = await folderToCar(halves)
    await peer.admin.addCar([blocksToCar([], blocks.slice(-1))], { noPin: true })

    await peer.ask('root', `POST /pins/${cid}?replication=1&visibility=private`)
    await untilSharded(peer, cid)

    expect(await findWrongFiles(peer, cid, halves)).toEqual([])
  })

  it('shards the pin of a follow', async () => {
    await using pool = await startPool([10, 10, 10])
    const [peer] = pool.peers
    await peer.cluster.setReplication({ min: 2, max: 2 })

    await peer.admin.addFollow({ name: 'home', source: source.urls.api, token: source.tokens.reader, everyMs: 1000 })
    await untilSharded(peer, root)

    await expect.poll(() => Array.fromAsync(peer.admin.follows()), WAIT).toMatchObject([{ problem: '' }])
    expect(await peer.cluster.retry([CID.parse(root)], { dryRun: true })).toEqual([])
    expect(await findWrongFiles(peer, root, files)).toEqual([])
  })

  it('shards an import', async () => {
    await using pool = await startPool([8, 8])
    const [peer] = pool.peers

    await importPins(peer)
    await untilSharded(peer, root)

    expect(await findWrongFiles(peer, root, files)).toEqual([])
  })
})

describe('a restore', { timeout: 180_000 }, () => {
  it('keeps the shards of a pin, and gets them back from the old disks', async () => {
    await using old = await startPool([8, 8])
    const [first, second] = old.peers as [InProcessPeer, InProcessPeer]
    const files = randomFiles(6, 200_000)
    const { '': root } = await first.add('root', 'replication=1&shard=true', files)
    await untilSharded(first, root)
    await first.cluster.collectGarbage()
    const shards = await listShards(first, root)
    const backup = await buffer(first.cluster.backup())
    for (const { shutDown } of old.peers) await shutDown()

    await using peer = await startPeer({ backup, tokens: first.tokens })
    expect(await listShards(peer, root)).toEqual(shards)
    await expect(peer.must(['state', 'import-blocks', first.directory])).rejects.toThrow('cannot copy 1 pin')
    await peer.must(['state', 'import-blocks', second.directory])

    await peer.untilPinned(root)
    expect(await findWrongFiles(peer, root, files)).toEqual([])
  })
})
