import * as dagPb from '@ipld/dag-pb'
import { UnixFS } from 'ipfs-unixfs'
/** The RPC API as a client sees it. A real Kubo passes the same tests. */
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { request } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/kubo/test-kubo.ts'
import { bytesOf } from '../../ipfs-connector/test/samples.ts'
import { TestNode, TestNodes, until } from './test-nodes.ts'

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
    node = kubo === undefined ? await nodes.start() : new TestNode(await kubo.url(), '')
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
    const added = await node.lines<{ Name: string; Hash: string }>('add?wrap-with-directory=true&pin=false', { files })
    const find = (name: string): string => added.find(({ Name }) => Name === name)?.Hash ?? ''
    return { root: find(''), folder: find('folder'), file: find('folder/file.txt') }
  }

  it('never closes an idle connection, because the next request may be on its way', async () => {
    const { headers } = await node.request('version')
    expect(headers.get('connection')).not.toBe('close')
    expect(headers.get('keep-alive')).toBeNull()
  })

  it('adds a file and returns its bytes, all or a part of them', async () => {
    const content = bytesOf(1_000_000, 1)

    expect(await node.add('hello\n', 'cid-version=0')).toBe('QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN')
    const cid = await node.add(content)

    expect(cid).toBe('bafybeigifbaovwj2ltbmsy4fqmx6p2elnrz53h4jljhur2itscfqynewga')
    expect((await node.bytes(`cat?arg=${cid}`)).equals(content)).toBe(true)
    const part = await node.bytes(`cat?arg=${cid}&offset=262100&length=100`)
    expect(part.equals(content.subarray(262_100, 262_200))).toBe(true)
    expect(await node.bytes(`cat?arg=${cid}&offset=2000000`)).toHaveLength(0)
  })

  it('adds a folder with the names, sizes and CIDs of `ipfs add`', async () => {
    const files = [
      { path: 'site' },
      { path: 'site/a b.txt', content: 'a' },
      { path: 'site/empty' },
      { path: 'site/deep/ü.txt', content: bytesOf(600_000, 2) },
      { path: 'top.txt', content: '' },
    ]
    const added = await node.lines('add?wrap-with-directory=true&cid-version=1', { files })

    expect(added.at(-1)).toEqual({
      Name: '',
      Hash: 'bafybeia3porbzgqiokw77peug7fw47l2csvlu2iqv3qxhuwrzascdb5snu',
      Size: '600478',
    })
    expect(Object.fromEntries(added.map(({ Name, Size }) => [Name, Size]))).toEqual({
      'site/a b.txt': '1',
      'site/deep/ü.txt': '600158',
      'site/deep': '600214',
      'site/empty': '4',
      site: '600373',
      'top.txt': '0',
      '': '600478',
    })
  })

  it('uses the CID as the name of a file without a name', async () => {
    const [added] = await node.lines('add', { files: [{ path: '', content: 'hello\n' }] })
    expect(added?.['Name']).toBe('QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN')
  })

  it('reports the progress of an upload', async () => {
    const lines = await node.lines('add?progress=true', { files: [{ path: 'f', content: bytesOf(600_000, 3) }] })
    expect(lines.findLast(({ Bytes }) => Bytes !== undefined)).toEqual({ Name: 'f', Bytes: 600_000 })
    expect(lines.at(-1)).toMatchObject({ Name: 'f', Size: '600194' })
  })

  it('stores nothing with only-hash', async () => {
    const cid = await node.add('only the hash', 'only-hash=true')
    expect(await refusal(`cat?arg=${cid}&timeout=50ms`)).toEqual([500, 'context deadline exceeded'])
  })

  it('refuses an unknown chunker', async () => {
    const files = [{ path: 'f', content: 'a' }]
    expect(await refusal('add?chunker=foo', { files })).toEqual([
      500,
      expect.stringContaining('unrecognized chunker option: foo'),
    ])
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

  it('lists folders', async () => {
    const { root, folder, file } = await addFolder(6)
    const { Objects } = await node.one<{ Objects: { Links: Record<string, unknown>[] }[] }>(`ls?arg=${root}`)
    const link = { Target: '', Mode: 0, ModTime: '0001-01-01T00:00:00Z' }

    expect(Objects[0]?.Links).toEqual([
      { ...link, Name: 'folder', Hash: folder, Size: 0, Type: 1 },
      { ...link, Name: 'large', Hash: expect.any(String) as string, Size: 600_000, Type: 2 },
    ])
    expect(await node.lines(`ls?arg=${root}/folder&stream=true`)).toEqual([
      { Objects: [{ Hash: `${root}/folder`, Links: [{ ...link, Name: 'file.txt', Hash: file, Size: 300, Type: 2 }] }] },
    ])
  })

  it('returns the kind and the size of a file or folder', async () => {
    const { root, folder, file } = await addFolder(14)
    const raw = await node.add('raw')

    expect(await node.one(`files/stat?arg=/ipfs/${root}/folder/file.txt`)).toEqual({
      Hash: file,
      Size: 300,
      CumulativeSize: 311,
      Blocks: 0,
      Type: 'file',
    })
    expect(await node.one(`files/stat?arg=/ipfs/${root}/folder`)).toEqual({
      Hash: folder,
      Size: 0,
      CumulativeSize: 366,
      Blocks: 1,
      Type: 'directory',
    })
    expect(await node.one(`files/stat?arg=/ipfs/${raw}`)).toMatchObject({ Hash: raw, Size: 3, CumulativeSize: 3 })
    expect(await refusal(`files/stat?arg=/ipfs/${root}/nothing`)).toEqual([
      500,
      `no link named "nothing" under ${root}`,
    ])
  })

  it('packs a folder as a tar archive', async () => {
    const { root } = await addFolder(7)
    const tar = spawnSync('tar', ['tf', '-'], { input: await node.bytes(`get?arg=${root}`) })
    expect(tar.stdout.toString().replaceAll(/\/$/gm, '')).toBe(
      `${root}\n${root}/folder\n${root}/folder/file.txt\n${root}/large\n`,
    )
    const file = spawnSync('tar', ['xfO', '-'], { input: await node.bytes(`get?arg=${root}/folder/file.txt`) })
    expect(file.stdout.equals(bytesOf(300, 7))).toBe(true)
  })

  it('packs a symbolic link with a long target', async () => {
    const target = 'folder/'.repeat(30)
    const content = dagPb.encode({
      Data: new UnixFS({ type: 'symlink', data: Buffer.from(target) }).marshal(),
      Links: [],
    })
    const { Key } = await node.one<{ Key: string }>('block/put?cid-codec=dag-pb', {
      files: [{ path: 'link', content }],
    })
    const tar = spawnSync('tar', ['tvf', '-'], { input: await node.bytes(`get?arg=${Key}`) })
    expect(tar.stdout.toString()).toContain(`${Key} -> ${target}\n`)
  })

  it('names a missing entry, and says that a folder is not a file', async () => {
    const { root, folder } = await addFolder(8)
    const message = `no link named "nothing" under ${folder}`
    expect(await refusal(`cat?arg=${root}/folder/nothing`)).toEqual([500, message])
    expect(await refusal(`resolve?arg=/ipfs/${root}/folder/nothing`)).toEqual([500, message])
    expect(await refusal(`cat?arg=${root}`)).toEqual([500, 'this dag node is a directory'])
    expect(await node.one(`resolve?arg=/ipfs/${root}/folder`)).toEqual({ Path: `/ipfs/${folder}` })
  })

  it('follows links in structured data, and does not take a value for a block', async () => {
    const put = async (value: unknown): Promise<string> => {
      const files = [{ path: 'data', content: JSON.stringify(value) }]
      return (await node.one<{ Cid: { '/': string } }>('dag/put', { files })).Cid['/']
    }
    const photo = await put('a photo')
    const album = await put({ name: 'trip', photos: [{ '/': photo }] })
    expect(await node.one(`resolve?arg=/ipld/${album}/photos/0`)).toEqual({
      Path: expect.stringMatching(new RegExp(`^/ip(?:fs|ld)/${photo}$`, 'u')) as string,
    })
    const response = await node.request(`resolve?arg=/ipld/${album}/name`)
    expect(await response.text()).not.toContain(`/${album}"`)
  })

  it('stores and returns blocks', async () => {
    const { Key } = await node.one<{ Key: string }>('block/put', { files: [{ path: 'b', content: 'a block' }] })
    expect(Key).toBe('bafkreieszcozqu5c6vyw2krdmm7ina227ks5iijvqdn64cce6u3wpuutza')
    expect((await node.bytes(`block/get?arg=${Key}`)).toString()).toBe('a block')
    expect(await node.one(`block/stat?arg=${Key}`)).toEqual({ Key, Size: 7 })
  })

  it('stores structured data with the CID of Kubo, and converts it', async () => {
    const files = [{ path: 'd', content: '{"a":[1,{"/":"QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN"}]}' }]
    const { Cid } = await node.one<{ Cid: { '/': string } }>('dag/put', { files })
    expect(Cid['/']).toBe('bafyreidrplizw4kauo5v74tejxgz5ctyia6rjkt77cmgdne3frqodw4bpe')
    expect((await node.bytes(`dag/get?arg=${Cid['/']}`)).toString()).toBe(files[0]?.content)
    const raw = await node.bytes(`block/get?arg=${Cid['/']}`)
    expect((await node.bytes(`dag/get?arg=${Cid['/']}&output-codec=dag-cbor`)).equals(raw)).toBe(true)
  })

  it('exports a DAG and imports it again', async () => {
    const { root } = await addFolder(9)
    const car = await node.bytes(`dag/export?arg=${root}`)
    await node.lines('repo/gc')
    expect(await refusal(`block/stat?arg=${root}&timeout=50ms`)).toEqual([500, 'context deadline exceeded'])
    expect(await refusal(`block/stat?arg=${root}&offline=true`)).toEqual([
      500,
      expect.stringMatching(/not found locally/),
    ])

    expect(await node.lines('dag/import?stats=true', { files: [{ path: 'c.car', content: car }] })).toEqual([
      { Root: { Cid: { '/': root }, PinErrorMsg: '' } },
      { Stats: { BlockCount: 7, BlockBytesCount: 600_662 } },
    ])
    expect((await node.bytes(`cat?arg=${root}/large`)).equals(bytesOf(600_000, 9))).toBe(true)
  })

  it('deletes unpinned blocks and frees their space', async () => {
    await node.lines('repo/gc')
    const before = await node.one<{ RepoSize: number; StorageMax: number }>('repo/stat')
    const cid = await node.add(bytesOf(3_000_000, 10))
    const full = await node.one<{ RepoSize: number }>('repo/stat')
    expect(full.RepoSize - before.RepoSize).toBeGreaterThan(3_000_000)
    expect(before.StorageMax).toBeGreaterThan(full.RepoSize)

    await node.lines('repo/gc')
    expect(await node.bytes(`cat?arg=${cid}`)).toHaveLength(3_000_000)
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
  const upload = request(`${node.url}/api/v0/add`, {
    method: 'POST',
    headers: { 'content-type': 'multipart/form-data; boundary=x' },
  })
  upload.on('error', () => {})
  upload.write('--x\r\nContent-Disposition: form-data; name="file"; filename="f"\r\n\r\n')
  upload.write(bytesOf(4_000_000, 1))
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
  const res = await node.request('add?inlined=true', { files: [{ path: 'f', content: 'a' }] })
  expect([res.status, await res.text()]).toEqual([400, 'unrecognized option "inlined"\n'])
})

it('refuses to pack a folder whose paths are too long to unpack', async () => {
  const node = await nodes.start()
  const names = Array.from({ length: 25 }, () => 'd'.repeat(200))
  const files = [{ path: [...names, 'file'].join('/'), content: 'deep' }]
  const { Hash } = await node.one<{ Hash: string }>('add', { files })
  expect((await node.bytes(`get?arg=${Hash}`)).includes('deep')).toBe(false)
})

it('refuses a CID with a hash that is easy to forge', async () => {
  const node = await nodes.start()
  const { multihash } = CID.parse(await node.add('short'))
  const short = CID.createV1(0x55, createDigest(0x12, multihash.digest.subarray(0, 4))).toString()
  await expect(node.one(`pin/add?arg=${short}&timeout=5s`)).rejects.toThrow(/hash of 4 bytes, which is not safe/)
})
