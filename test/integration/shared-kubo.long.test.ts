/** A Kubo's owner and Pinset cannot remove each other's protection. The Kubo itself tells what it stores. */
import { type Block, createAnchor } from '@pinset/dag'
import { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { blocksToCar, folderToCar, type InProcessPeer, startCluster, startPeer, until } from '../support/peers/index.ts'
import { override } from '../support/peers/overrides.ts'
import { randomFiles } from '../support/peers/pool.ts'

describe.skipIf(!hasKubo)('a shared Kubo', { timeout: 120_000 }, () => {
  const stack = new AsyncDisposableStack()
  let kubo: TestKubo
  let peer: InProcessPeer

  beforeAll(async () => {
    kubo = stack.use(await TestKubo.start())
    peer = stack.use(await startPeer({ settings: { 'ipfs.api': kubo.socket } }))
    // The health check watches the smallest pin, and would notice its loss.
    await pin(await kubo.add('x', 'pin=false'))
  }, 120_000)
  afterAll(() => stack.disposeAsync())

  const store = (): Promise<string> => kubo.add(randomUUID(), 'pin=false')
  const pin = (cid: string, ...flags: string[]): Promise<string> => peer.must(['pin', 'add', cid, '--wait', ...flags])

  async function survives(cid: string): Promise<boolean> {
    await kubo.call('repo/gc')
    return await kubo.has(cid)
  }

  it.each(['before', 'after'])('keeps a copy when its owner removes a pin from %s that of Pinset', async (order) => {
    const cid = await store()
    if (order === 'after') await pin(cid)
    await kubo.call(`pin/add?arg=${cid}`)
    if (order === 'before') await pin(cid)

    await kubo.call(`pin/rm?arg=${cid}`)

    expect(await survives(cid)).toBe(true)
  })

  it('keeps a copy when a pin of its owner times out', async () => {
    const cid = await kubo.add(randomUUID().repeat(100), 'pin=false&chunker=size-7')
    await pin(cid)

    for (const ms of [1, 2, 4, 8]) {
      await kubo.call(`pin/add?arg=${cid}&timeout=${ms}ms`).catch(() => {})
      expect(await survives(cid)).toBe(true)
    }
  })

  it('keeps the copy of one cluster when another cluster removes it', async () => {
    await using other = await startPeer({ settings: { 'ipfs.api': kubo.socket } })
    const cid = await store()
    await other.must(['pin', 'add', cid, '--wait'])
    await pin(cid)

    await other.must(['pin', 'rm', cid, '--wait'])
    expect(await survives(cid)).toBe(true)

    await peer.must(['pin', 'rm', cid, '--wait'])
    expect(await survives(cid)).toBe(false)
  })

  it("keeps a pin of its owner that has got Pinset's name", async () => {
    const [old, next] = [await store(), await store()]
    await pin(old, '--name', 'updated')
    await kubo.call(`pin/update?arg=${await kubo.findPin('updated')}&arg=${next}&unpin=false`)

    await pin(next)
    await peer.must(['pin', 'rm', next, '--wait'])

    expect(await survives(next)).toBe(true)
  })

  it("keeps a copy in `pinset ipfs gc`, also if its owner has removed Pinset's pin", async () => {
    const cid = await store()
    await pin(cid, '--name', 'removed')
    await kubo.call(`pin/rm?arg=${await kubo.findPin('removed')}`)

    await peer.must(['ipfs', 'gc'])

    expect(await kubo.has(cid)).toBe(true)
  })

  it('shows a pin by its name and by its CID, also to the import of another cluster', async () => {
    const [cid, direct] = [await store(), await store()]
    await pin(cid, '--name', 'photos')
    await pin(direct, '--mode', 'direct')

    const anchor = await kubo.findPin('photos')
    expect(await kubo.call(`pin/ls?arg=${cid}`)).toContain(anchor)
    expect(await kubo.call('pin/ls?type=recursive&names=true')).toContain(`/photos ${cid}`)

    await using other = await startPeer()
    await other.must(['state', 'import', await kubo.url()])
    const imported = await Array.fromAsync(other.admin.requests({}), (each) => `${String(each.cid)} ${each.mode}`)
    expect(imported).toEqual(expect.arrayContaining([`${cid} recursive`, `${direct} direct`]))
    expect(imported.join()).not.toContain(anchor)
  })

  it('gives an import one recursive pin for the anchors of an updated pin', async () => {
    const [named, unnamed] = [await store(), await store()]
    for (const [cid, mode, name] of [
      [named, 'recursive', 'pinset-0:version'],
      [named, 'direct', 'pinset-0/films'],
      [unnamed, 'recursive', 'pinset-0:version'],
    ] as const) {
      const anchor = createAnchor({ cluster: 'pinset-0', cid: CID.parse(cid), mode })
      await kubo.call(`pin/add?arg=${String(anchor.cid)}&name=${name}`)
    }

    await using other = await startPeer()
    await other.must(['state', 'import', await kubo.url()])
    const imported = await Array.fromAsync(other.admin.requests({}))
    expect(imported.filter(({ cid }) => String(cid) === named)).toMatchObject([
      { mode: 'recursive', name: 'pinset-0/films' },
    ])
    expect(imported.filter(({ cid }) => String(cid) === unnamed)).toMatchObject([{ mode: 'recursive' }])
  })

  /** Sends a folder in two requests, with a collection between them. Then removes it. */
  async function uploadInParts(
    asked: InProcessPeer,
    options: Parameters<InProcessPeer['admin']['addCar']>[1],
  ): Promise<boolean> {
    const { cid, blocks } = await folderToCar(randomFiles(2, 1000))
    const first = String(blocks[0]?.cid)
    const upload = { ...options, uploadId: randomUUID() }

    await asked.admin.addCar([blocksToCar([], blocks.slice(0, -1))], { ...upload, noPin: true })
    if (!(await survives(first))) return false
    await asked.admin.addCar([blocksToCar([cid], blocks.slice(-1))], upload)
    await asked.untilPinned(cid)

    await asked.must(['pin', 'rm', cid, '--wait'])
    await until(async () => !(await survives(first)))
    return true
  }

  it('keeps the parts of an upload until its end', async () => {
    expect(await uploadInParts(peer, {})).toBe(true)
  })

  it('keeps the parts that a follow copies, until the copy has ended', async () => {
    await using source = await startPeer()
    const { '': root } = await source.add('root', 'name=maps', randomFiles(2, 1000))
    const survived = Promise.withResolvers<boolean>()
    // The tracker would protect the root, if it found it before the collection.
    const [extra] = (await folderToCar(randomFiles(1, 1000))).blocks as [Block]
    override(peer.cluster, 'createImportStream', (real) => {
      return async function* (entries, options) {
        yield* real([{ path: '', content: [blocksToCar([], [extra])] }], options)
        survived.resolve(await survives(String(extra.cid)))
        yield* real(entries, options)
      }
    })

    await peer.admin.addFollow({ name: 'home', source: source.urls.api, token: source.tokens.reader })

    expect(await survived.promise).toBe(true)
    await peer.untilPinned(root)
    await until(async () => !(await survives(String(extra.cid))))
  })

  it('keeps the parts that another member has passed on', async () => {
    await using cluster = await startCluster([{}, { 'ipfs.api': kubo.socket }])
    const [asked, named] = cluster.peers as [InProcessPeer, InProcessPeer]
    const placed = { replicationFactorMin: 1, replicationFactorMax: 1, userAllocations: [named.peerId] }

    // A small upload would stay on the asked peer.
    expect(await uploadInParts(asked, { pin: placed, expectedBytes: 5e6 })).toBe(true)
  })
})

describe.skipIf(!hasKubo)('the announcements of a Kubo', { timeout: 120_000 }, () => {
  it.each(['pinned', 'pinned+entities'])('include whole and sharded roots with the strategy %s', async (Strategy) => {
    await using outsider = await TestKubo.start({ dht: '' })
    const config = { Provide: { Strategy, DHT: { SweepEnabled: false } } }
    await using kubo = await TestKubo.start({ routing: 'dhtserver', config })
    await using peer = await startPeer({ settings: { 'ipfs.api': kubo.socket } })
    const roots: string[] = []
    for (const query of ['', 'replication=1&shard=true&shard-size=300000']) {
      const { '': root } = await peer.add('root', query, randomFiles(3, 200_000))
      await peer.untilPinned(root)
      roots.push(root)
    }

    await kubo.call(`swarm/connect?arg=${await outsider.address()}`)
    await until(async () => (await kubo.call('stats/dht?arg=lan')).includes('"Connected":true'))
    await kubo.call('routing/reprovide')
    await kubo.stop()

    for (const root of roots) {
      expect(await outsider.call(`routing/findprovs?arg=${root}&num-providers=1`)).toContain('"Type":4')
    }
  })
})
