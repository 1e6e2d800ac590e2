import { type AddEntry, InvalidRequestError, NotFoundError } from '@pinset/interface'
import { entriesFromSource } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { randomBytes } from 'node:crypto'
import { describe, expect, it, vi } from 'vitest'

import { cidOf, until } from '../../../test/support/peers/index.ts'
import { recordCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { isWindows } from '../../../test/support/tools.ts'
import { carOf } from '../../ipfs-connector/test/samples.ts'
import { createClient } from '../src/index.ts'
import { all } from './client-fixture.ts'

const shared = await shareCluster()
const { client, cluster, startApi, peerIds: PEERS } = shared

async function* entries(...list: readonly AddEntry[]): AsyncGenerator<AddEntry> {
  yield* list
}

async function* content(...chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks
}

describe('adding and reading content', () => {
  it('add() uploads files and directories as it reads them, and cat() returns the same bytes', async () => {
    const imports = recordCalls(cluster, 'createImportStream')
    const bytes = randomBytes(3_000_000)
    const pieces = Array.from({ length: 30 }, (_, index) => bytes.subarray(index * 100_000, (index + 1) * 100_000))
    const added = await all(
      client.add(entries({ path: 'd' }, { path: 'd/ü + %41.bin', content: content(...pieces, new Uint8Array()) }), {
        pin: { name: 'n', replicationFactorMin: 1, replicationFactorMax: 2 },
        cidVersion: 1,
        chunker: 'size-65536',
      }),
    )

    expect(added.map((entry) => [entry.path, entry.contentBytes])).toEqual([
      ['d/ü + %41.bin', bytes.length],
      ['d', 0],
    ])
    expect(added[1]?.allocations).toEqual(PEERS)
    expect(Buffer.concat(await all(client.cat(added[0]?.cid ?? (await cidOf('none'))))).equals(bytes)).toBe(true)
    expect(imports[0]?.[1]).toMatchObject({ cidVersion: 1, chunker: 'size-65536' })
  })

  it('add() sends symbolic links, names that are not UTF-8, and the options of a profile', async () => {
    const attributes = { mtimeMs: 1000, mtimeNanoseconds: 5, mode: 0o4755 }
    const sent = [{ path: 'M\udcfcller', linkTarget: '../\udcff', attributes }]
    const options = {
      profile: 'unixfs-v1-2025',
      maxFileLinks: 3,
      maxDirectoryLinks: 4,
      maxHamtFanout: 8,
      emptyDirectories: false,
    } as const
    using createImportStream = vi.spyOn(cluster, 'createImportStream').mockImplementation(async function* (source) {
      expect(await all(entriesFromSource(source))).toEqual(sent)
      yield* []
    })
    await client.add(sent, options)
    await client.add(entries(...sent), options)
    expect(createImportStream.mock.calls.map((call) => call[1])).toMatchObject([options, options])
  })

  it('addCar() sends the bytes of one CAR file without multipart', async () => {
    const imports = recordCalls(cluster, 'createImportStream')
    const bytes = Buffer.from(randomBytes(100_000).toString('hex'))
    const block = { cid: await cidOf(bytes.toString()), bytes }
    const car = carOf([block], [block])
    const [added] = await client.addCar([car.subarray(0, 5), car.subarray(5)], { pin: { name: 'car' } })
    expect(added).toMatchObject({ path: '', cid: block.cid })
    expect(Buffer.concat(await all(client.cat(block.cid))).equals(bytes)).toBe(true)
    expect(imports[0]?.[1]).toMatchObject({ format: 'car' })
    expect(await all(client.pins())).toMatchObject([{ name: 'car' }])
  })

  it('add() takes strings, bytes and arrays as well as streams', async () => {
    const bytes = Buffer.from('ü')
    const added = await all(
      client.add([
        { path: 'string', content: 'ü' },
        { path: 'bytes', content: bytes },
        { path: 'array', content: [bytes.subarray(0, 1), bytes.subarray(1)] },
        { path: 'stream', content: content(bytes) },
      ]),
    )

    expect(added.map((entry) => entry.path)).toEqual(['string', 'bytes', 'array', 'stream'])
    expect(new Set(added.map((entry) => entry.cid.toString())).size).toBe(1)
  })

  it('add() sends files that a browser gives it, without a stream', async () => {
    const bodies: unknown[] = []
    const browser = createClient({
      url: client.url,
      fetch: (url, init) => {
        bodies.push(init?.body)
        return fetch(url, init)
      },
    })
    const added = await all(
      browser.add([{ path: 'd' }, { path: 'd/ü', content: new Blob(['ü']) }, { path: 'd/ü2', content: 'ü' }]),
    )

    expect(bodies).toEqual([expect.any(Blob)])
    expect(added.map(({ path }) => path)).toEqual(['d/ü', 'd/ü2', 'd'])
    expect(added[0]?.cid).toEqual(added[1]?.cid)
  })

  // Chromium 156 gives the size 0 to a file that is absent. A body that is built then stays without the file's bytes.
  it('add() refuses a file that was absent for a moment, instead of sending it as empty', async () => {
    const file = Object.assign(new Blob([]), { arrayBuffer: () => new Blob(['back']).arrayBuffer() })

    await expect(all(client.add([{ path: 'a.txt', content: file }]))).rejects.toThrow('could not read a.txt')
  })

  it('add() of many small files does not need the response to be read before the upload ends', async () => {
    const files = async function* (): AsyncGenerator<AddEntry> {
      for (let index = 0; index < 5000; index += 1) {
        yield { path: `d/${index}`, content: content(Buffer.from(`${index}`)) }
      }
    }

    expect(await all(client.add(files(), { noPin: true }))).toHaveLength(5001)
  })

  it.each([
    ['a string', 'hello'],
    ['a list of file names', ['photos']],
    ['a list of File objects', [new File(['A'], 'a')]],
    ['a stream without a path', [{ content: content(Buffer.from('A')) }]],
  ])('add() refuses %s, which JavaScript allows', async (_, source) => {
    await expect(client.add(source as never)).rejects.toThrow(/each entry needs a path/)
  })

  it('add() throws the error of its source', async () => {
    const broken = async function* (): AsyncGenerator<AddEntry> {
      yield { path: 'a', content: content(Buffer.from('A')) }
      throw new Error('the file is gone')
    }

    await expect(all(client.add(broken()))).rejects.toThrow('the file is gone')
  })

  it('add() throws the reason when the API refuses an upload early', async () => {
    await using limited = await startApi({ maxUploadBytes: 100_000 })
    const file = { path: 'a', content: content(...Array.from({ length: 200 }, () => randomBytes(100_000))) }

    await expect(all(createClient({ url: limited.url }).add(entries(file)))).rejects.toThrow(/larger than 100000/)
  })

  it('list() and archive() read a directory, and cat() refuses it', async () => {
    const root = CID.parse(await shared.storeFolder({ 'photos/a b.jpg': 'picture', 'photos/old/c.jpg': 'older' }))

    expect(
      (await all(client.list(root, { path: 'photos' }))).map(({ name, kind, contentBytes }) => [
        name,
        kind,
        contentBytes,
      ]),
    ).toEqual([
      ['a b.jpg', 'file', 7],
      ['old', 'directory', 0],
    ])
    const sizes: number[] = []
    const tar = Buffer.concat(await all(client.archive(root, { path: 'photos', onSize: (bytes) => sizes.push(bytes) })))
    expect(tar.toString()).toContain('older')
    expect(sizes).toEqual([expect.any(Number)])
    expect(Buffer.concat(await all(client.archive(root, { format: 'car' }))).toString()).toContain('picture')
    await expect(all(client.cat(root, { path: 'photos' }))).rejects.toThrow(InvalidRequestError)
    await expect(all(client.list(root, { path: 'films' }))).rejects.toThrow(NotFoundError)
    await expect(all(client.cat(root, { path: '../../version' }))).rejects.toThrow(/without "\." and "\.\."/)
  })

  // Windows may accept the whole response at once. Then there is nothing to abort.
  it.skipIf(isWindows)('cat() closes its connection when its reader stops', async () => {
    const folder = await shared.storeFolder({ large: new Uint8Array(50_000_000) })
    const opened = recordCalls(cluster.content, 'open')
    for await (const chunk of client.cat(folder, { path: 'large' })) {
      expect(chunk.length).toBeGreaterThan(0)
      break
    }

    await until(() => opened[0]?.[1]?.signal?.aborted === true)
  })
})
