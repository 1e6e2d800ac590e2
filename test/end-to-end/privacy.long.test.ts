/** What outsiders get: a connected Kubo, a removed member, and a routing server that records its requests. */
import type { IpfsIdentity, PinMode, WantedPin } from '@pinset/interface'
import { fetchPins } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import {
  bytesOf,
  callProxy,
  cidOf,
  connectIpfsNode,
  connectNodeTo,
  inlineCidOf,
  SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../support/processes/spawned-cluster.ts'

/** How long an outsider tries to get a block that it must not get. */
const TRY = 'timeout=2s'

const hashOf = (cid: string): string => Buffer.from(CID.parse(cid).multihash.bytes).toString('hex')

function formOf(seed: string): FormData {
  const form = new FormData()
  form.append('file', new Blob([bytesOf(seed, 600_000)]), seed)
  return form
}

async function json<Value>(response: Promise<Response>): Promise<Value> {
  const text = await (await response).text()
  expect((await response).ok, text).toBe(true)
  return JSON.parse(text.trim().split('\n').at(-1) ?? '') as Value
}

async function nodeOf(peer: SpawnedPeer): Promise<IpfsIdentity> {
  return await (await connectIpfsNode(peer)).id()
}

describe.skipIf(!hasKubo)('private content (N=3)', () => {
  const stack = new AsyncDisposableStack()
  /** The hashes of all CIDs that the routing server was asked for, and that Kubo has seen in a wantlist. */
  const routed = new Set<string>()
  const wanted = new Set<string>()
  /** The hashes of all blocks that have never been public. */
  const secrets = new Set<string>()
  let cluster: SpawnedCluster
  let kubo: TestKubo
  let a: SpawnedPeer
  let b: SpawnedPeer
  let c: SpawnedPeer

  const post = <Value = { readonly cid: string; readonly visibility?: string }>(
    path: string,
    body?: FormData | string,
  ) => json<Value>(a.fetch(path, { method: 'POST', ...(body && { body }) }))
  const proxy = <Value>(call: string, body?: FormData) =>
    json<Value>(fetch(`${a.runFile.ipfsProxy}/api/v0/${call}`, { method: 'POST', ...(body && { body }) }))
  /** Waits for the report of a pin without a visibility. */
  const visibilityOf = (cid: string): Promise<string> =>
    until('the pin has its report', async () => {
      const pin = await json<{ visibility?: string; foreign?: boolean }>(a.fetch(`/allocations/${cid}`))
      return pin.foreign === true ? 'public' : pin.visibility
    })
  const kuboGets = (cid: string): Promise<boolean> =>
    kubo.call(`block/stat?arg=${cid}&${TRY}`).then(
      () => true,
      () => false,
    )
  const pinned = (cid: string, count = 3): Promise<boolean> =>
    until(
      'the copies are complete',
      async () => Object.values(await a.statuses(cid)).filter((status) => status === 'pinned').length >= count,
    )

  /** The root and the blocks that it links to. */
  async function blocksOf(cid: string, peer = a): Promise<[root: string, inner: string, ...string[]]> {
    const { Links } = JSON.parse(await callProxy(peer, `dag/get?arg=${cid}`)) as {
      Links: { Hash: { '/': string } }[]
    }
    return [cid, ...Links.map(({ Hash }) => Hash['/'])] as Awaited<ReturnType<typeof blocksOf>>
  }

  async function secret(cid: string, peer = a): ReturnType<typeof blocksOf> {
    const blocks = await blocksOf(cid, peer)
    for (const block of blocks) secrets.add(hashOf(block))
    return blocks
  }

  /** @returns the hashes that the node of this peer wants from Kubo. */
  async function recordWantlist(peer: SpawnedPeer): Promise<string[]> {
    const { Keys } = JSON.parse(await kubo.call(`bitswap/wantlist?peer=${(await nodeOf(peer)).id}`)) as {
      Keys: { '/': string }[] | null
    }
    const hashes = (Keys ?? []).map((key) => hashOf(key['/']))
    for (const hash of hashes) wanted.add(hash)
    return hashes
  }

  /** A public pin that nobody has reaches Kubo and the routing server. So would every older request. */
  async function expectToBeHeard(seed: string, peers: readonly SpawnedPeer[]): Promise<void> {
    const cid = cidOf(seed)
    await post(`/pins/${cid}?visibility=public`)
    // From each peer: then each node also knows all earlier changes of the pinset.
    for (const peer of peers) {
      await until(`Kubo hears ${peer.name}`, async () => (await recordWantlist(peer)).includes(hashOf(cid)))
    }
    await until('the routing server hears of a public pin', async () => routed.has(hashOf(cid)))
    await a.fetch(`/pins/${cid}`, { method: 'DELETE' })
  }

  beforeAll(async () => {
    const server = createServer(({ url = '' }, response) => {
      routed.add(hashOf(/providers\/(\w+)/.exec(url)?.[1] ?? ''))
      response.writeHead(404).end()
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    stack.defer(() => server.close().closeAllConnections())
    const routing = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`]
    const setRouting = ({ directory }: SpawnedPeer): void => {
      const path = join(directory, 'config.json')
      const config = JSON.parse(readFileSync(path, 'utf8')) as { readonly ipfs: object }
      writeFileSync(path, JSON.stringify({ ...config, ipfs: { ...config.ipfs, routing } }))
    }
    kubo = stack.use(await TestKubo.start())
    cluster = stack.use(new SpawnedCluster())
    a = await cluster.add(undefined, setRouting)
    ;[b, c] = await Promise.all([cluster.add(undefined, setRouting), cluster.add(undefined, setRouting)])
    await cluster.allVoters(3)
    const address = await kubo.address()
    for (const peer of [a, b, c]) await connectNodeTo(peer, address)
  })
  afterAll(() => stack.disposeAsync())
  afterEach(() => {
    expect(
      [...secrets].filter((hash) => routed.has(hash)),
      'private CIDs at the routing server',
    ).toEqual([])
    expect(
      [...secrets].filter((hash) => wanted.has(hash)),
      'private CIDs in wantlists',
    ).toEqual([])
  })

  it('stays private whatever users do with its CID, and is served only after `pin set --public`', async () => {
    const folder = cluster.directoryOf('diary')
    mkdirSync(folder)
    for (const name of ['one', 'two', 'three']) writeFileSync(join(folder, name), bytesOf(name, 5_000))
    const [diary, one, two = '', three = ''] = await secret((await a.must('add', '-Q', folder)).trim())
    const [rest] = await secret((await post('/add', formOf('rest'))).cid)
    const [proxied] = await secret((await proxy<{ Hash: string }>('add', formOf('proxy'))).Hash)
    const [unpinned] = await secret((await proxy<{ Hash: string }>('add?pin=false', formOf('no pin'))).Hash)
    const next = cidOf('a new version that nobody has')
    secrets.add(hashOf(next))

    await post(`/pins/${diary}?name=renamed&origins=${await kubo.address()}`)
    await post(`/pins/ipfs/${diary}/one`)
    await cluster.agree()
    await json(b.fetch(`/pins/${two}`, { method: 'POST' }))
    await post('/pins', `${three}\n${JSON.stringify({ cid: proxied, name: 'old backup', visibility: 'public' })}\n`)
    await post(`/pins/${next}?pin-update=${diary}`)
    await proxy(`pin/add?arg=${unpinned}`)
    const twin = (await post(`/pins/${CID.parse(rest).toV1().toString()}`)).cid
    const headers = { 'content-type': 'application/json' }
    await json(
      fetch(`${a.runFile.pinningService}/pins`, { method: 'POST', headers, body: JSON.stringify({ cid: diary }) }),
    )
    await a.fetch(`/pins/${unpinned}`, { method: 'DELETE' })
    await post(`/pins/${unpinned}`)
    const all = [diary, one, two, three, rest, proxied, unpinned, next, twin]
    expect(await Promise.all(all.map(visibilityOf))).toEqual(all.map(() => 'private'))
    await pinned(unpinned)
    await expectToBeHeard('first', [a, b, c])

    const [site, page] = await blocksOf((await post('/add?visibility=public', formOf('site'))).cid)
    for (const block of [site, page]) await until('Kubo gets a public block', () => kuboGets(block))
    const [, inner] = await blocksOf(rest)
    expect(await Promise.all([...all, inner].map(kuboGets))).toEqual([...all.map(() => false), false])

    const [, , later = '', never = ''] = await blocksOf(site)
    await a.must('pin', 'set', site, '--private')
    await expectToBeHeard('second', [a, b, c])
    expect(await Promise.all([later, never].map(kuboGets))).toEqual([false, false])
    await a.must('pin', 'set', site, '--public')
    await until('Kubo gets the published block', () => kuboGets(later))
    await a.fetch(`/pins/${next}`, { method: 'DELETE' })
  })

  it('follows the setting of the cluster, and still reads and pins content from outside', async () => {
    const [kept] = await secret((await post('/add', formOf('kept'))).cid)
    await a.must('cluster', 'set', 'visibility', 'public')
    const added = [(await post('/add', formOf('poster'))).cid, (await post('/add', formOf('kept'))).cid]
    expect(added[1]).toBe(kept)
    expect(await Promise.all(added.map(visibilityOf))).toEqual(['public', 'private'])
    await a.fetch('/cluster/visibility?visibility=private', { method: 'POST' })
    expect(await json(a.fetch('/cluster'))).toMatchObject({ visibility: 'private' })

    const { Hash: film } = JSON.parse(await kubo.call('add', formOf('film'))) as { Hash: string }
    for (const peer of [b, a]) {
      const bytes = new Uint8Array(await (await peer.fetch(`/ipfs/${film}`)).arrayBuffer())
      expect(Buffer.compare(bytes, bytesOf('film', 600_000))).toBe(0)
    }
    await post(`/pins/${film}`)
    expect(await visibilityOf(film)).toBe('public')
  })

  it('stays private if another peer pins it in a stream of pins, right after its upload', async () => {
    let pins = 0
    const ended = new AbortController()
    const stream = Array.from({ length: 4 }, async () => {
      while (!ended.signal.aborted) {
        pins += 1
        await post(`/pins/${inlineCidOf(`stream ${pins}`)}`)
      }
    })
    try {
      await until('the stream runs', async () => pins > 200)
      const added = fetch(`${b.runFile.ipfsProxy}/api/v0/add?pin=false`, {
        method: 'POST',
        body: formOf('in a stream'),
      })
      const { Hash: root } = await json<{ Hash: string }>(added)
      await post(`/pins/${root}`)
      expect(await visibilityOf(root)).toBe('private')
      await secret(root, b)
    } finally {
      ended.abort()
      await Promise.all(stream)
    }
  })

  it('gives outsiders at most a pinned inner CID while its only holder is down', async () => {
    const query = `replication=1&user-allocations=${b.runFile.peerId}`
    const { cid } = await json<{ cid: string }>(b.fetch(`/add?${query}`, { method: 'POST', body: formOf('alone') }))
    const [, inner, other = ''] = await secret(cid, b)
    await pinned(cid, 1)
    await b.kill()
    await cluster.leader([a, c])
    const reading = new AbortController()
    const read = a.fetch(`/ipfs/${cid}`, { signal: reading.signal }).catch(() => {})
    await post(`/pins/${inner}?visibility=private`)
    secrets.delete(hashOf(other))
    await post(`/pins/${other}`)
    const { Hash: song } = JSON.parse(await kubo.call('add', formOf('song'))) as { Hash: string }
    await post(`/pins/${song}`)
    await pinned(song, 2)
    for (const seed of ['third', 'fourth', 'fifth']) await expectToBeHeard(seed, [a, c])
    reading.abort()
    await read
    await b.start()
    await pinned(other)
    await until('the inner block is private', async () => (await visibilityOf(other)) === 'private')
    expect(await kuboGets(other)).toBe(false)
  })

  it('does not reach a removed member, whose node stays connected and asks for it', async () => {
    const removed = await cluster.add()
    await cluster.allVoters(4)
    await pinned((await post('/add', formOf('before'))).cid, 4)
    const node = await connectIpfsNode(removed)
    await a.must('peers', 'rm', removed.name, '--force')
    await cluster.allVoters(3, [a, b, c])
    // Otherwise the removed peer gives its node the address of the closed tunnel again. Its node goes on running.
    process.kill(removed.runFile.pid, 'SIGSTOP')
    const [root, inner] = await secret((await post('/add', formOf('after'))).cid)
    const [open] = await blocksOf((await post('/add?visibility=public', formOf('open'))).cid)
    // The removed member tells its node that it may ask everybody.
    const pinOf = (text = '', mode: PinMode = 'recursive'): WantedPin => ({ cid: CID.parse(text), mode, name: '' })
    await node.apply({
      access: { roots: [root, inner, open].map((text) => ({ ...pinOf(text), state: 'public' })), part: 'first' },
    })
    const member = await nodeOf(a)
    await node.setSiblings([{ ...member, tunnel: member.addresses[0]?.replace(/\/p2p\/.*/u, '') ?? '' }])
    expect(await fetchPins(node, [pinOf(open)], { signal: AbortSignal.timeout(60_000) })).toMatchObject([
      { bytes: expect.any(Number) as number },
    ])
    await Promise.all(
      [pinOf(root), pinOf(inner, 'direct')].map((pin) =>
        expect(fetchPins(node, [pin], { signal: AbortSignal.timeout(2_000) })).rejects.toThrow('timeout'),
      ),
    )
  })
})
