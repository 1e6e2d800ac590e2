/**
 * The commands of the IPFS proxy for content, on a real peer with the built-in node. A real Kubo passes the same tests.
 */
import * as dagPb from '@ipld/dag-pb'
import { UnixFS } from 'ipfs-unixfs'
import { CID } from 'multiformats/cid'
import { spawnSync } from 'node:child_process'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { startPeer } from '../../../test/support/peers/index.ts'
import { isLinux } from '../../../test/support/tools.ts'
import { bytesOf } from '../../ipfs-connector/test/samples.ts'
import { type FormFile, KuboClient } from './kubo-client.ts'

/** Clients of Kubo treat all these statuses alike. */
const FAILED = expect.toBeOneOf([400, 500, 502]) as number

describe.each(hasKubo ? ['the IPFS proxy', 'Kubo'] : ['the IPFS proxy'])('%s', (kind) => {
  const stack = new AsyncDisposableStack()
  let node: KuboClient
  beforeAll(async () => {
    if (kind === 'Kubo') {
      node = new KuboClient(await stack.use(await TestKubo.start()).url())
    } else {
      const { urls, tokens } = stack.adopt(await startPeer(), (peer) => peer.stop())
      node = new KuboClient(urls.ipfsProxy, tokens.root)
    }
  }, 120_000)
  afterAll(() => stack.disposeAsync())

  /** The status and message of an error. */
  const refusal = async (call: string, init: { readonly files?: readonly FormFile[] } = {}): Promise<unknown> => {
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
    expect(await refusal(`cat?arg=${cid}&timeout=50ms`)).toEqual([FAILED, 'context deadline exceeded'])
  })

  it('refuses an unknown chunker', async () => {
    const files = [{ path: 'f', content: 'a' }]
    expect(await refusal('add?chunker=foo', { files })).toEqual([FAILED, expect.stringContaining('foo')])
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
      FAILED,
      `no link named "nothing" under ${root}`,
    ])
  })

  it.runIf(isLinux)('packs a folder as a tar archive', async () => {
    const { root } = await addFolder(7)
    const tar = spawnSync('tar', ['tf', '-'], { input: await node.bytes(`get?arg=${root}`) })
    expect(tar.stdout.toString().replaceAll(/\/$/gm, '')).toBe(
      `${root}\n${root}/folder\n${root}/folder/file.txt\n${root}/large\n`,
    )
    const file = spawnSync('tar', ['xfO', '-'], { input: await node.bytes(`get?arg=${root}/folder/file.txt`) })
    expect(file.stdout.equals(bytesOf(300, 7))).toBe(true)
  })

  it.runIf(isLinux)('packs a symbolic link with a long target', async () => {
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
    expect(await refusal(`cat?arg=${root}/folder/nothing`)).toEqual([FAILED, message])
    expect(await refusal(`resolve?arg=/ipfs/${root}/folder/nothing`)).toEqual([FAILED, message])
    expect(await refusal(`cat?arg=${root}`)).toEqual([FAILED, 'this dag node is a directory'])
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
    expect(await refusal(`block/stat?arg=${root}&timeout=50ms`)).toEqual([FAILED, 'context deadline exceeded'])
    expect(await refusal(`block/stat?arg=${root}&offline=true`)).toEqual([
      FAILED,
      expect.stringMatching(/not found locally/),
    ])

    expect(await node.lines('dag/import?stats=true', { files: [{ path: 'c.car', content: car }] })).toMatchObject([
      { Root: { Cid: { '/': root }, PinErrorMsg: '' } },
      { Stats: { BlockCount: 7, BlockBytesCount: 600_662 } },
    ])
    expect((await node.bytes(`cat?arg=${root}/large`)).equals(bytesOf(600_000, 9))).toBe(true)
  })

  it.skipIf(kind === 'Kubo')('refuses to pack a folder whose paths are too long to unpack', async () => {
    let Hash = await node.add('deep')
    for (let level = 0; level < 25; level += 1) {
      const Links = [{ Name: 'd'.repeat(200), Hash: CID.parse(Hash) }]
      const files = [
        { path: 'folder', content: dagPb.encode({ Data: new UnixFS({ type: 'directory' }).marshal(), Links }) },
      ]
      ;({ Key: Hash } = await node.one<{ Key: string }>('block/put?cid-codec=dag-pb', { files }))
    }
    expect((await node.bytes(`get?arg=${Hash}`)).includes('deep')).toBe(false)
  })
})
