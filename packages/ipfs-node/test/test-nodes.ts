/** Starts real nodes on loopback with temporary directories, in this process, and closes all of them together. */
import { type Block, createBlockReader, exportDag, type GetBlock } from '@pinset/dag'
import { silentLogger } from '@pinset/interface'
import { asFile, buildTree, readFile, readNode } from '@pinset/unixfs'
import { CID } from 'multiformats/cid'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

import { carOf, collect, file, must, streamOf } from '../../ipfs-connector/test/samples.ts'
import { serve } from '../src/serve.ts'
import type { RunningNode } from '../src/serve.ts'
import type { NodeSettings } from '../src/settings.ts'

export interface FormFile {
  readonly path: string
  readonly content?: Uint8Array | string
}

interface ReadOptions {
  readonly offline?: boolean
  /** How long the node searches for a missing block. */
  readonly waitMs?: number
  readonly signal?: AbortSignal
}

/** An HTTP client of one built-in node. */
export class TestNode {
  readonly url: string
  readonly directory: string
  readonly running: RunningNode | undefined

  constructor(url: string, directory: string, running?: RunningNode) {
    this.url = url
    this.directory = directory
    this.running = running
  }

  async request(
    call: string,
    init: { readonly files?: readonly FormFile[]; readonly signal?: AbortSignal } = {},
  ): Promise<Response> {
    return await fetch(`${this.url}/api/v0/${call}`, {
      method: 'POST',
      ...(init.files === undefined ? {} : { body: formOf(init.files) }),
      ...(init.signal === undefined ? {} : { signal: init.signal }),
    })
  }

  /** The lines of the response. @throws with the message of the node. */
  async lines<T = Record<string, unknown>>(call: string, init: Parameters<TestNode['request']>[1] = {}): Promise<T[]> {
    const response = await this.request(call, init)
    const text = await response.text()
    if (!response.ok) throw new Error(text)
    return text
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => JSON.parse(line) as T)
  }

  async one<T = Record<string, unknown>>(call: string, init: Parameters<TestNode['request']>[1] = {}): Promise<T> {
    return must((await this.lines<T>(call, init)).at(-1))
  }

  /** For commands with a JSON body. */
  async json(call: string, body: unknown): Promise<unknown> {
    return await (await fetch(`${this.url}/api/v0/${call}`, { method: 'POST', body: JSON.stringify(body) })).json()
  }

  async bytes(call: string): Promise<Buffer> {
    const response = await this.request(call)
    const bytes = Buffer.from(await response.arrayBuffer())
    if (!response.ok) throw new Error(bytes.toString())
    return bytes
  }

  /** Reads blocks, and fetches those that the node lacks. */
  reader({ offline = false, waitMs = 600_000, signal }: ReadOptions = {}): GetBlock {
    const request = async (cids: readonly CID[]): Promise<Uint8Array> => {
      const arg = Buffer.concat(cids.map(({ bytes }) => bytes)).toString('base64url')
      const call = `pinset/blocks?arg=${arg}&offline=${offline}&wait=${waitMs}ms`
      return await (await this.request(call, signal && { signal })).bytes()
    }
    return createBlockReader({
      async *request(cids) {
        yield await request(cids)
      },
      unreadable: (cid) => new Error(`block ${cid.toString()} was not found`),
      broken: () => new Error('the response is incomplete'),
    })
  }

  async block(cid: CID | string, options?: ReadOptions): Promise<Buffer> {
    return Buffer.from(await this.reader(options)(CID.parse(cid.toString())))
  }

  async cat(cid: string, options?: ReadOptions): Promise<Buffer> {
    const getBlock = this.reader(options)
    return Buffer.concat(await collect(readFile(getBlock, asFile(await readNode(getBlock, CID.parse(cid))))))
  }

  async exportDag(root: CID, options?: ReadOptions): Promise<Buffer> {
    return Buffer.concat(await collect(exportDag(this.reader(options), root)))
  }

  /** Stores the blocks of a CAR file, without a pin. */
  async importCar(car: Uint8Array): Promise<void> {
    const response = await fetch(`${this.url}/api/v0/dag/import`, {
      method: 'POST',
      body: car as Uint8Array<ArrayBuffer>,
    })
    const text = await response.text()
    if (!response.ok) throw new Error(text)
  }

  /** Adds one file. @param query - options of `ipfs add`. @returns its CID. */
  async add(content: Uint8Array | string, query = 'cid-version=1'): Promise<string> {
    return await this.addFiles([{ path: 'file', content }], query)
  }

  /** Like `add`. @returns the CID of the last root. */
  async addFiles(files: readonly FormFile[], query = 'cid-version=1'): Promise<string> {
    const given = new URLSearchParams(query)
    const options = {
      cidVersion: given.get('cid-version') === '1' ? 1 : 0,
      chunker: given.get('chunker') ?? undefined,
      wrapWithDirectory: given.has('wrap-with-directory'),
    } as const
    const entries = files.flatMap(({ path, content }) => (content === undefined ? { path } : file(path, content)))
    const parents = files.flatMap(({ path }) => Array.from(path.matchAll(/\//gu), ({ index }) => path.slice(0, index)))
    const tree = [...Array.from(new Set(parents), (path) => ({ path })), ...entries]
    const blocks: Block[] = []
    const built = await collect(buildTree(streamOf(tree), options, (block) => void blocks.push(block)))
    const root = must(built.at(-1)).cid.toString()
    if (given.has('only-hash')) return root
    await this.importCar(carOf([], blocks))
    if (given.get('pin') !== 'false') await this.one(`pin/add?arg=${root}`)
    return root
  }

  async address(): Promise<string> {
    const { Addresses } = await this.one<{ Addresses: string[] }>('id')
    return must(Addresses[0])
  }

  async connect(other: TestNode): Promise<void> {
    await this.one(`swarm/connect?arg=${encodeURIComponent(await other.address())}`)
  }

  async pinned(): Promise<string[]> {
    const pins = await this.lines<{ Cid: string }>('pin/ls?stream=true&type=recursive')
    return pins.map(({ Cid }) => Cid)
  }
}

/** The same calls for a Kubo. */
export class KuboNode extends TestNode {
  constructor(url: string) {
    super(url, '')
  }

  override async cat(cid: string, { offline = false }: ReadOptions = {}): Promise<Buffer> {
    return await this.bytes(`cat?arg=${cid}&offline=${offline}`)
  }

  override async exportDag(root: CID): Promise<Buffer> {
    return await this.bytes(`dag/export?arg=${root.toString()}`)
  }

  override async importCar(content: Uint8Array): Promise<void> {
    await this.lines('dag/import?pin-roots=false', { files: [{ path: 'car', content }] })
  }

  override async addFiles(files: readonly FormFile[], query = 'cid-version=1'): Promise<string> {
    return (await this.one<{ Hash: string }>(`add?${query}`, { files })).Hash
  }
}

export class TestNodes {
  readonly #nodes: RunningNode[] = []
  readonly #directories: string[] = []

  async directory(): Promise<string> {
    const directory = await mkdtemp(join(tmpdir(), 'pinset-ipfs-node-'))
    this.#directories.push(directory)
    return directory
  }

  async start(settings: Partial<NodeSettings> = {}): Promise<TestNode> {
    const directory = settings.directory ?? (await this.directory())
    const node = await serve(
      { logger: silentLogger },
      { listen: ['/ip4/127.0.0.1/tcp/0'], api: '127.0.0.1:0', ...settings, directory },
    )
    this.#nodes.push(node)
    return new TestNode(node.api, directory, node)
  }

  async close(): Promise<void> {
    await Promise.all(this.#nodes.splice(0).map((node) => node.close()))
    await Promise.all(this.#directories.splice(0).map((directory) => rm(directory, { recursive: true, force: true })))
  }
}

function formOf(files: readonly FormFile[]): FormData {
  const form = new FormData()
  for (const { path, content } of files) {
    const type = content === undefined ? 'application/x-directory' : 'application/octet-stream'
    form.append(
      'file',
      new Blob(content === undefined ? [] : [content as Uint8Array<ArrayBuffer>], { type }),
      encodeURIComponent(path),
    )
  }
  return form
}

/** Resolves when `condition` is true. The time limit of the test ends a longer wait. */
export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await condition())) await new Promise((resolve) => setTimeout(resolve, 10))
}
