/** CAR responses, compared with those of Kubo's gateway for the same blocks. */
import { cidOf, codecOf, readCar } from '@pinset/dag'
import { type AddOptions, InvalidRequestError, NotStoredError, silentLogger } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { KuboConnector } from '../../ipfs-connector/src/index.ts'
import { bytesOf, carOf, collect, file, must, streamOf } from '../../ipfs-connector/test/samples.ts'
import { carResponse } from '../src/gateway/car.ts'

const CAR = 'application/vnd.ipld.car'
const EMPTY = CID.parse('bafkqaaa')

async function cidsIn(chunks: AsyncIterable<Uint8Array>): Promise<{ roots: string[]; blocks: string[] }> {
  const { roots, blocks } = await readCar(chunks)
  return { roots: roots.map(String), blocks: (await collect(blocks)).map(({ cid }) => String(cid)) }
}

describe('the parameters of a CAR response', () => {
  const respond = (search: string, accept = '') =>
    carResponse({ root: EMPTY, names: [], search: new URLSearchParams(search), accept }, async () => new Uint8Array())

  it.each([
    ['', '', 'order=dfs; dups=n'],
    ['', `${CAR}; dups=y; order=unk`, 'order=unk; dups=y'],
    ['car-dups=n', `${CAR};dups=y`, 'order=dfs; dups=n'],
    ['', `${CAR};order=foo, ${CAR};dups=n;q=0.2, ${CAR};dups="y";q=0.5`, 'order=dfs; dups=y'],
  ])('negotiates ?%s with Accept: %s', async (search, accept, expected) => {
    expect((await respond(search, accept)).headers['content-type']).toBe(`${CAR}; version=1; ${expected}`)
  })

  it('gives only the parameters of the chosen type for Content-Location', async () => {
    const { accepted } = await respond('', `${CAR};order=foo, ${CAR};dups=n;q=0.2, ${CAR};dups=y;q=0.5`)
    expect(accepted).toEqual([['car-dups', 'y']])
  })

  it.each([
    'car-version=2',
    'car-order=bfs',
    'car-dups=yes',
    'dag-scope=',
    'dag-scope=file',
    ...['', '5', '5:1', '-1:-5', '*:5', '1:2:3', '0.5:1'].map((range) => `entity-bytes=${range}`),
  ])('refuses ?%s', async (search) => {
    await expect(respond(search)).rejects.toThrow(InvalidRequestError)
  })

  it('gives each variant its own ETag', async () => {
    const variants = ['', 'dag-scope=block', 'dag-scope=entity', 'entity-bytes=0:1', 'entity-bytes=0:2', 'car-dups=y']
    const responses = await Promise.all(variants.map((search) => respond(search)))
    expect(new Set(responses.map(({ headers }) => headers.etag)).size).toBe(variants.length)
  })

  it('responds to the probe with a header and no block', async () => {
    expect(await cidsIn((await respond('')).chunks)).toEqual({ roots: ['bafkqaaa'], blocks: [] })
  })
})

describe.runIf(hasKubo)('a CAR response', () => {
  const resources = new AsyncDisposableStack()
  let kubo: TestKubo
  let ipfs: KuboConnector
  beforeAll(async () => {
    kubo = resources.use(await TestKubo.start())
    ipfs = new KuboConnector({ api: kubo.socket, clusterId: () => '0123456789abcdef', logger: silentLogger })
    resources.defer(() => ipfs.stop())
  })
  afterAll(() => resources.disposeAsync())

  async function ours(root: CID, path: string, search: string) {
    using reader = await ipfs.open(root, { offline: true })
    const request = { root, names: path.split('/').filter(Boolean), search: new URLSearchParams(search), accept: '' }
    return await cidsIn((await carResponse(request, reader.getBlock)).chunks)
  }

  async function expectSame(root: CID, path: string, search: string): Promise<void> {
    const response = await fetch(`${await kubo.gateway()}/ipfs/${String(root)}/${path}?format=car&${search}`)
    expect(response.status, `${path}?${search}`).toBe(200)
    const theirs = await cidsIn(streamOf([new Uint8Array(await response.arrayBuffer())]))
    expect(await ours(root, path, search), `${path}?${search}`).toEqual(theirs)
  }

  async function expectSameScopes(root: CID, paths: readonly string[]): Promise<void> {
    for (const path of paths) {
      for (const scope of ['block', 'entity', 'all']) {
        for (const dups of ['n', 'y']) await expectSame(root, path, `dag-scope=${scope}&car-dups=${dups}`)
      }
    }
  }

  /** Kubo builds the DAG. Its files have several levels, and repeat some of their parts. */
  async function addTree(options: string): Promise<CID> {
    const form = new FormData()
    const part = bytesOf(576, 1)
    const add = (path: string, ...parts: Uint8Array[]): void =>
      form.append('file', new Blob(parts as Uint8Array<ArrayBuffer>[]), encodeURIComponent(path))
    add('big', part, part, bytesOf(700, 2), Buffer.alloc(1200), part)
    add('empty')
    for (const folder of ['many', 'same']) {
      form.append('file', new Blob([], { type: 'application/x-directory' }), folder)
      for (let at = 0; at < 30; at += 1) add(`${folder}/${at}`, bytesOf(at * 5, at % 7))
    }
    const lines = await kubo.call(`add?wrap-with-directory=true&chunker=size-64&max-file-links=3&${options}`, form)
    return CID.parse((JSON.parse(must(lines.trim().split('\n').at(-1))) as { Hash: string }).Hash)
  }

  it.each([
    'cid-version=0',
    'cid-version=1&max-directory-links=4&max-hamt-fanout=8',
    'cid-version=1&trickle=true&inline=true&inline-limit=40&max-directory-links=4',
  ])('has the blocks of Kubo, in its order, for a tree with %s', async (options) => {
    const root = await addTree(options)
    await expectSameScopes(root, ['', 'big', 'empty', 'many', 'same/2', 'same/29', 'nothing', 'many/nothing'])
    const ranges = ['0:0', '0:*', '63:64', '100:1300', '576:1151', '2000:*', '-1:*', '-700:-70', '70:-70', '-9999:9999']
    for (const range of ranges) {
      for (const dups of ['n', 'y']) {
        await expectSame(root, 'big', `dag-scope=entity&entity-bytes=${range}&car-dups=${dups}`)
      }
    }
    await expectSame(root, 'many', 'dag-scope=entity&entity-bytes=0:10')
  })

  async function importBlocks(blocks: readonly { cid: CID; bytes: Uint8Array }[]): Promise<void> {
    const options: AddOptions = { format: 'car' }
    await collect(ipfs.add(streamOf([file('blocks.car', carOf(blocks.slice(0, 1), blocks))]), options))
  }

  it.each(['dag-cbor', 'dag-json'].map(codecOf))('has the blocks of Kubo, in its order, for $name', async (codec) => {
    const blockOf = (value: unknown) => {
      const bytes = codec.encode(value)
      return { cid: cidOf(bytes, codec.name, 'sha2-256', 1), bytes }
    }
    const leaves = [0, 1, 2, 3, 4].map(blockOf)
    const [a, b, c, d, e] = leaves.map(({ cid }) => cid)
    const inline = CID.createV1(codec.code, identity.digest(codec.encode([e])))
    const inner = blockOf({ z: a, 10: b, 9: c, aa: [d, a], '!': inline })
    const root = blockOf({ inner: { link: inner.cid }, other: c })
    await importBlocks([root, inner, ...leaves])
    await expectSameScopes(root.cid, ['', 'inner/link', 'inner/link/aa/1', 'inner/link/!', 'inner', 'inner/link/aa'])
  })

  it('takes entity-bytes without a scope for an entity, and an empty range for one block', async () => {
    const root = await addTree('cid-version=1')
    expect(await ours(root, 'big', 'entity-bytes=0:9')).toEqual(
      await ours(root, 'big', 'entity-bytes=0:9&dag-scope=entity'),
    )
    for (const range of ['9999:*', '0:-9999', '-10:20']) {
      expect(await ours(root, 'big', `entity-bytes=${range}`)).toEqual(await ours(root, 'big', 'dag-scope=block'))
    }
  })

  it('throws instead of ending when a block is missing', async () => {
    const root = await addTree('cid-version=1&pin=false&hash=sha2-512')
    await kubo.call(`block/rm?arg=${must((await ours(root, '', '')).blocks.at(-1))}`)
    ipfs.forgetBlocks()
    await expect(ours(root, '', '')).rejects.toThrow(NotStoredError)
  })
})
