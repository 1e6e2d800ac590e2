/**
 * Adds generated trees with generated options through Pinset and to a real Kubo, and compares the results.
 *
 * More trees: `PINSET_RUNS=1000 npx vitest run --project ipfs-connector generated-trees`. `PINSET_SEED` is the number
 * of the first tree.
 */
import { CarBlockIterator } from '@ipld/car'
import { type AddEntry, type AddOptions, type FileAttributes, silentLogger } from '@pinset/interface'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { multipartParts } from '../../api/src/upload/multipart.ts'
import { entryOfPart, parsePartHead } from '../../api/src/upload/part-head.ts'
import { KuboNode, type TestNode, TestNodes } from '../../ipfs-node/test/test-nodes.ts'
import { KuboConnector } from '../src/index.ts'
import { GeneratedTree, type TreeEntry } from './generated-trees.ts'
import { read } from './reading.ts'
import { collect, must, streamOf } from './samples.ts'

const RUNS = Number(process.env['PINSET_RUNS'] ?? 30)
const FIRST_SEED = Number(process.env['PINSET_SEED'] ?? 1)
const BOUNDARY = 'the-boundary-of-generated-trees'

/** The request of the command `ipfs add`. This shares no code with Pinset. */
function uploadOf(entries: readonly TreeEntry[]): Buffer<ArrayBuffer> {
  const parts = entries.flatMap(({ kind, path, bytes, attributes }) => {
    const type = { file: 'octet-stream', symlink: 'symlink', directory: 'x-directory' }[kind]
    const name = path.toString('hex').replaceAll(/../g, '%$&')
    const disposition = `form-data; name="file?${attributesQuery(kind, attributes)}"; filename="${name}"`
    return [
      `--${BOUNDARY}\r\nContent-Disposition: ${disposition}\r\nContent-Type: application/${type}\r\n\r\n`,
      bytes,
      '\r\n',
    ]
  })
  return Buffer.concat([...parts, `--${BOUNDARY}--\r\n`].map((part) => Buffer.from(part)))
}

/** The mode has the bits of `FileMode` in Go. */
function attributesQuery(kind: TreeEntry['kind'], { mtimeMs, mtimeNanoseconds, mode = 0 }: FileAttributes): string {
  const special = ((mode & 0o6000) << 12) | ((mode & 0o1000) << 11)
  const goMode = { file: 0, symlink: 2 ** 27, directory: 2 ** 31 }[kind] + special + (mode & 0o777)
  return `mode=0${goMode.toString(8)}&mtime=${mtimeMs / 1000}&mtime-nsecs=${mtimeNanoseconds}`
}

function kuboQuery({ profile: _profile, layout, emptyDirectories, ...options }: AddOptions): string {
  return Object.entries({ ...options, trickle: layout === 'trickle', emptyDirs: emptyDirectories, pin: false })
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}=${value as string}`)
    .join('&')
}

async function* entriesOf(upload: Buffer): AsyncGenerator<AddEntry> {
  for await (const { headers, body } of multipartParts(streamOf([upload]), BOUNDARY, { maxParts: Infinity })) {
    const head = parsePartHead(headers)
    yield await entryOfPart(must(head.fileName), head, body)
  }
}

describe.skipIf(!hasKubo)('generated trees', () => {
  const resources = new AsyncDisposableStack()
  /** By profile. */
  const kubos = new Map<string | undefined, KuboNode>()
  let node: TestNode
  let ipfs: TestNode['ipfs']
  /** Uses a Kubo whose import settings are not the defaults. */
  let throughKubo: KuboConnector

  beforeAll(async () => {
    const connect = (api: string): KuboConnector =>
      resources.adopt(new KuboConnector({ api, clusterId: () => '0123456789abcdef', logger: silentLogger }), (each) =>
        each.stop(),
      )
    await Promise.all(
      [undefined, 'unixfs-v0-2015', 'unixfs-v1-2025'].map(async (profile) => {
        kubos.set(profile, new KuboNode(await resources.use(await TestKubo.start({ profile })).url()))
      }),
    )
    node = await resources.adopt(new TestNodes(), (each) => each.close()).start()
    ipfs = node.ipfs
    throughKubo = connect(must(kubos.get('unixfs-v1-2025')).url)
  }, 60_000)
  afterAll(() => resources.disposeAsync(), 60_000)

  it.each(Array.from({ length: RUNS }, (_, at) => FIRST_SEED + at))(
    'have the CIDs, blocks and bytes of Kubo: seed %i',
    async (seed) => {
      const { options, entries } = new GeneratedTree(seed)
      const kubo = must(kubos.get(options.profile))
      const upload = uploadOf(entries)
      const headers = { 'content-type': `multipart/form-data; boundary=${BOUNDARY}` }
      const response = await fetch(`${kubo.url}/api/v0/add?${kuboQuery(options)}`, {
        method: 'POST',
        headers,
        body: upload,
      })
      const expected = (await response.text())
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line) as { Hash: string; Size: string })

      const added = await collect(ipfs.add(entriesOf(upload), options))
      const root = must(added.at(-1)).cid
      await node.pin(root)
      onTestFinished(() => node.unpin(root))
      expect(
        added.map(({ cid, dagBytes }) => `${cid.toString()} ${dagBytes}`).toSorted(),
        JSON.stringify(options),
      ).toEqual(expected.map(({ Hash, Size }) => `${Hash} ${Size}`).toSorted())
      expect(root.toString()).toBe(expected.at(-1)?.Hash)
      const other = seed % 10 === 0 ? await collect(throughKubo.add(entriesOf(upload), options)) : added
      expect(other).toEqual(added)

      await node.collectGarbage()
      const car = await kubo.exportDag(root)
      expect((await node.exportDag(root)).equals(car), 'the same CAR file').toBe(true)
      const blocks = await collect(await CarBlockIterator.fromBytes(car))
      const { size } = new Set(blocks.map(({ cid }) => cid.multihash.bytes.join()))
      expect(node.running?.store.index.usage().blocks, 'no other blocks').toBe(size)

      // Files and links are reported in the order of the upload.
      for (const [at, { kind, bytes }] of entries.filter((entry) => entry.kind !== 'directory').entries()) {
        if (kind !== 'file') continue
        expect((await read(ipfs, must(added[at]).cid)).equals(bytes), `file ${at}`).toBe(true)
      }
    },
  )
})
