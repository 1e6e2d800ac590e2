/** The RPC API as a client sees it. A real Kubo passes the same tests. */
import { cidOf } from '@pinset/dag'
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { once } from 'node:events'
import { request } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/kubo/test-kubo.ts'
import { bytesOf, carOf } from '../../ipfs-connector/test/samples.ts'
import { KuboNode, type TestNode, TestNodes, until } from './test-nodes.ts'

const kinds = hasKubo ? ['embedded node', 'Kubo'] : ['embedded node']
const nodes = new TestNodes()
afterAll(() => nodes.close())

/** No node has this block. */
const MISSING = 'bafkreibzexyfioywq4mdicrl3rjnj24c6nlciamuonzr4dlcwjpsg7wkqm'

describe.each(kinds)('%s', (kind) => {
  let node: TestNode
  let kubo: TestKubo | undefined
  beforeAll(async () => {
    if (kind === 'Kubo') kubo = await TestKubo.start()
    node = kubo === undefined ? await nodes.start() : new KuboNode(await kubo.url())
  })
  afterAll(() => kubo?.[Symbol.asyncDispose]())

  /** The status and message of an error. */
  const refusal = async (call: string, init = {}): Promise<unknown> => {
    const res = await node.request(call, init)
    const text = await res.text()
    return [res.status, text.startsWith('{') ? (JSON.parse(text) as { Message: string }).Message : text.trim()]
  }
  /** Adds a folder that contains a file and a folder. */
  const addFolder = async (seed: number): Promise<{ root: string; folder: string; file: string }> => {
    const files = [
      { path: 'folder/file.txt', content: bytesOf(300, seed) },
      { path: 'large', content: bytesOf(600_000, seed) },
    ]
    const root = await node.addFiles(files, 'wrap-with-directory=true&pin=false')
    const find = async (path: string): Promise<string> =>
      (await node.one<{ Path: string }>(`resolve?arg=/ipfs/${root}/${path}`)).Path.slice('/ipfs/'.length)
    return { root, folder: await find('folder'), file: await find('folder/file.txt') }
  }

  it('never closes an idle connection, because the next request may be on its way', async () => {
    const { headers } = await node.request('version')
    expect(headers.get('connection')).not.toBe('close')
    expect(headers.get('keep-alive')).toBeNull()
  })

  it('pins, names, lists and unpins', async () => {
    const { root, folder, file } = await addFolder(4)
    const keys = async (query: string): Promise<unknown> => (await node.one(`pin/ls?${query}`))['Keys']

    expect(await node.one(`pin/add?arg=${root}&name=photos`)).toEqual({ Pins: [root] })
    expect(await keys(`arg=${root}&names=true`)).toEqual({ [root]: { Type: 'recursive', Name: 'photos' } })
    expect(await keys(`arg=${file}`)).toEqual({ [file]: { Type: `indirect through ${root}`, Name: '' } })
    expect(await node.lines('pin/ls?stream=true&type=recursive&name=pho')).toEqual([
      { Cid: root, Name: 'photos', Type: 'recursive' },
    ])
    expect(await keys('type=indirect')).toMatchObject({ [folder]: { Type: 'indirect' }, [file]: { Type: 'indirect' } })
    expect(await keys('')).toMatchObject({ [root]: { Type: 'recursive' }, [file]: { Type: 'indirect' } })
    expect(await refusal(`pin/add?arg=${root}&recursive=false`)).toEqual([
      500,
      `pin: ${root} already pinned recursively`,
    ])
    expect(await refusal(`pin/rm?arg=${file}`)).toEqual([500, 'not pinned or pinned indirectly'])

    expect(await node.one(`pin/add?arg=/ipfs/${root}/folder/file.txt&recursive=false`)).toEqual({ Pins: [file] })
    expect(await keys(`arg=${file}`)).toEqual({ [file]: { Type: 'direct', Name: '' } })
    expect(await node.one(`pin/rm?arg=${root}&arg=${file}`)).toEqual({ Pins: [root, file] })
    expect(await refusal(`pin/ls?arg=${root}`)).toEqual([500, `path '${root}' is not pinned`])
  })

  it('pins a new version of a pin, with its name, and removes the old pin unless told otherwise', async () => {
    const [first, second, third] = [await addFolder(20), await addFolder(21), await addFolder(22)].map(
      ({ root }) => root,
    )
    await node.one(`pin/add?arg=${first}&name=site`)
    expect(await refusal(`pin/update?arg=${second}&arg=${third}`)).toEqual([
      500,
      "'from' cid was not recursively pinned already",
    ])
    expect(await node.one(`pin/update?arg=${first}&arg=${second}&unpin=false`)).toEqual({ Pins: [first, second] })
    expect(await refusal(`pin/update?arg=${first}&arg=${second}`)).toEqual([
      500,
      "'to' cid was already recursively pinned",
    ])
    await node.one(`pin/update?arg=${first}&arg=${third}`)
    const pins = await node.lines('pin/ls?stream=true&type=recursive&name=site')
    expect(new Set(pins.map(({ Cid }) => Cid))).toEqual(new Set([second, third]))
  })

  it('reports the progress of a pin, and an error after it in a trailer', async () => {
    const cid = await node.add(bytesOf(300_000, 5), 'pin=false&cid-version=1')
    const lines = await node.lines(`pin/add?arg=${cid}&progress=true`)
    expect(lines.at(-1)).toEqual({ Pins: [cid] })

    const res = request(`${node.url}/api/v0/pin/add?arg=${MISSING}&progress=true&timeout=700ms`, {
      method: 'POST',
    }).end()
    const [response] = (await once(res, 'response')) as [IncomingMessage]
    expect((await text(response)).split('\n')).toContain('{}')
    expect(response.trailers).toEqual({
      'x-stream-error': expect.stringContaining('context deadline exceeded') as string,
    })
  })

  it('deletes unpinned blocks and frees their space', async () => {
    await node.lines('repo/gc')
    const before = await node.one<{ RepoSize: number; StorageMax: number }>('repo/stat')
    const cid = await node.add(bytesOf(3_000_000, 10))
    const full = await node.one<{ RepoSize: number }>('repo/stat')
    expect(full.RepoSize - before.RepoSize).toBeGreaterThan(3_000_000)
    expect(before.StorageMax).toBeGreaterThan(full.RepoSize)

    await node.lines('repo/gc')
    expect(await node.cat(cid)).toHaveLength(3_000_000)
    await node.lines(`pin/rm?arg=${cid}`)
    expect(await node.lines('repo/gc')).toHaveLength(13)
    const after = await node.one<{ RepoSize: number }>('repo/stat')
    expect(after.RepoSize - before.RepoSize).toBeLessThan(100_000)
  })

  it('lists the peers that it stays connected to', async () => {
    const id = '12D3KooWPjceQrSwdWXPyLLeABRXmuqt69Rg3sBYbU1Nft9HyQ6X'
    const success = { ID: id, Status: 'success' }
    expect(await node.one(`swarm/peering/add?arg=/ip4/127.0.0.1/tcp/1/p2p/${id}`)).toEqual(success)
    expect(await node.one('swarm/peering/ls')).toEqual({ Peers: [{ ID: id, Addrs: ['/ip4/127.0.0.1/tcp/1'] }] })
    expect(await node.one(`swarm/peering/rm?arg=${id}`)).toEqual(success)
    expect(await node.one('swarm/peering/ls')).toEqual({ Peers: [] })
    expect(await node.one('swarm/peers')).toEqual({ Peers: null })
    expect(await refusal('swarm/peering/add?arg=/ip4/127.0.0.1/tcp/1')).toEqual([500, 'invalid p2p multiaddr'])
    expect(await refusal('swarm/connect?arg=nonsense')).toEqual([
      500,
      expect.stringContaining('failed to parse multiaddr "nonsense"'),
    ])
    expect(await refusal(`swarm/connect?arg=/ip4/127.0.0.1/tcp/1/p2p/${id}`)).toEqual([
      500,
      expect.stringContaining(`connect ${id} failure`),
    ])
  })

  it('refuses browsers, other methods and wrong calls', async () => {
    const get = async (init: RequestInit, call = 'version'): Promise<number> =>
      (await fetch(`${node.url}/api/v0/${call}`, { method: 'POST', ...init })).status
    expect(await get({ method: 'GET' })).toBe(405)
    expect(await get({ headers: { origin: 'https://example.org' } })).toBe(403)
    expect(await get({ headers: { referer: 'https://example.org/' } })).toBe(403)
    expect(await get({ headers: { 'user-agent': 'Mozilla/5.0' } })).toBe(403)
    expect(await get({}, 'nothing')).toBe(404)
    expect(await refusal('pin/add')).toEqual([400, 'argument "ipfs-path" is required'])
    expect(await refusal(`pin/add?arg=${MISSING}&recursive=maybe`)).toEqual([
      400,
      'could not convert value "maybe" to type "bool" (for option "-recursive")',
    ])
    expect(await refusal('pin/ls?type=nope')).toEqual([
      500,
      "invalid type 'nope', must be one of {direct, indirect, recursive, all}",
    ])
  })
})

it('knows the size of its blocks after a restart', async () => {
  const first = await nodes.start()
  await first.add(bytesOf(1_000_000, 1))
  const before = await first.one('repo/stat')
  await first.running?.close()
  const again = await nodes.start({ directory: first.directory })
  expect(await again.one('repo/stat')).toMatchObject({ RepoSize: before['RepoSize'], NumObjects: 5 })
})

it('survives a request with an invalid URL', async () => {
  const node = await nodes.start()
  const [response] = (await once(request(node.url, { path: '//', method: 'POST' }).end(), 'response')) as [
    IncomingMessage,
  ]
  expect(response.statusCode).toBe(404)
  response.resume()
})

it('pins and keeps nothing if the client disconnects during an upload', async () => {
  const node = await nodes.start()
  const upload = request(`${node.url}/api/v0/pinset/import`, { method: 'POST' })
  upload.on('error', () => {})
  const blocks = Array.from({ length: 16 }, (_, seed) => bytesOf(250_000, seed))
  upload.write(
    carOf(
      [],
      blocks.map((bytes) => ({ cid: cidOf(bytes, 'raw', 'sha2-256', 1), bytes })),
    ),
  )
  await until(async () => (await node.one<{ NumObjects: number }>('repo/stat')).NumObjects >= 2)
  upload.destroy()
  await until(async () => {
    await node.lines('repo/gc')
    return (await node.one<{ NumObjects: number }>('repo/stat')).NumObjects === 0
  })
  expect(await node.pinned()).toEqual([])
})

it('refuses unknown options instead of ignoring them', async () => {
  const node = await nodes.start()
  const res = await node.request('pin/ls?inlined=true')
  expect([res.status, await res.text()]).toEqual([400, 'unrecognized option "inlined"\n'])
})

it('refuses a CID with a hash that is easy to forge', async () => {
  const node = await nodes.start()
  const { multihash } = CID.parse(await node.add('short'))
  const short = CID.createV1(0x55, createDigest(0x12, multihash.digest.subarray(0, 4))).toString()
  await expect(node.one(`pin/add?arg=${short}&timeout=5s`)).rejects.toThrow(/hash of 4 bytes, which is not safe/)
})
