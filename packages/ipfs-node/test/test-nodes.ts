/** Starts real nodes on loopback with temporary directories, in this process, and closes all of them together. */
import { type Block, createBlockReader, exportDag, type GetBlock, readCar } from '@pinset/dag'
import { type FetchOptions, type IpfsCopies, type PinMode, silentLogger } from '@pinset/interface'
import { BuiltInConnector, type BuiltInConnectorInit } from '@pinset/ipfs-connector'
import { fetchPins, unpinAll } from '@pinset/model'
import { asFile, buildTree, readFile, readNode } from '@pinset/unixfs'
import { CID } from 'multiformats/cid'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

import { socketIn } from '../../../test/support/tools.ts'
import { carOf, collect, file, must, streamOf } from '../../ipfs-connector/test/samples.ts'
import type { IpfsNode } from '../src/node.ts'
import { parsePeerAddress } from '../src/routing/peering.ts'
import { serve } from '../src/serve.ts'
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

interface PinOptions extends FetchOptions {
  readonly mode?: PinMode
}

const toCid = (cid: CID | string): CID => CID.parse(cid.toString())

export function connectTo(api: string, init: Partial<BuiltInConnectorInit> = {}): BuiltInConnector {
  return new BuiltInConnector({ api, clusterId: () => '0123456789abcdef', ...init })
}

/** One built-in node, as its peer sees it. */
export class TestNode {
  readonly ipfs: BuiltInConnector
  readonly api: string
  readonly directory: string
  /** Undefined for a node in another process. */
  readonly running: IpfsNode | undefined

  constructor(directory: string, running?: IpfsNode, api = socketIn(directory)) {
    this.ipfs = connectTo(api)
    this.api = api
    this.directory = directory
    this.running = running
  }

  /** Reads blocks without the cache of the connector, and fetches those that the node lacks. */
  reader({ offline = false, waitMs = 600_000, signal }: ReadOptions = {}): GetBlock {
    const options = { offline, waitMs, signal }
    return createBlockReader({
      request: (cids) => this.ipfs.blocks(cids, options),
      unreadable: (cid) => new Error(`block ${cid.toString()} was not found`),
      broken: () => new Error('the response is incomplete'),
    })
  }

  async block(cid: CID | string, options?: ReadOptions): Promise<Buffer> {
    return Buffer.from(await this.reader(options)(toCid(cid)))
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
    const blocks = await collect((await readCar(streamOf([car]))).blocks)
    await collect(this.ipfs.add(streamOf([file('', carOf([], blocks))]), { format: 'car' }))
  }

  /**
   * Adds one file.
   *
   * @param query - options of `ipfs add`.
   * @returns its CID.
   */
  async add(content: Uint8Array | string, query = 'cid-version=1'): Promise<string> {
    return await this.addFiles([{ path: 'file', content }], query)
  }

  /**
   * Like `add`.
   *
   * @returns the CID of the last root.
   */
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
    if (given.get('pin') !== 'false') await this.pin(root)
    return root
  }

  /**
   * Fetches and pins.
   *
   * @throws the error of the pin.
   */
  async pin(cid: CID | string, { mode = 'recursive', ...options }: PinOptions = {}): Promise<void> {
    const [result] = await fetchPins(this.ipfs, [{ cid: toCid(cid), mode, name: '' }], options)
    if (result instanceof Error) throw result
  }

  async unpin(cid: CID | string): Promise<void> {
    await unpinAll(this.ipfs, [toCid(cid)])
  }

  async pinned(): Promise<string[]> {
    return (await collect(this.ipfs.ownPins())).flat().map(String)
  }

  /** @returns the deleted blocks. */
  async collectGarbage(): Promise<readonly CID[]> {
    return (await this.ipfs.collectGarbage()).cids
  }

  async hasBlocks(cids: readonly string[]): Promise<readonly boolean[]> {
    return await this.ipfs.has(cids.map(toCid), { blocks: true })
  }

  /** Reads all blocks of a pin again. */
  async verify(
    cid: CID | string,
    repairTimeoutMs = 30_000,
    mode: PinMode = 'recursive',
  ): ReturnType<IpfsCopies['verify']> {
    return await this.ipfs.verify({ cid: toCid(cid), mode, name: '' }, { sinceMs: Infinity, repairTimeoutMs })
  }

  async id(): Promise<string> {
    return (await this.ipfs.id()).id
  }

  async address(): Promise<string> {
    return must((await this.ipfs.id()).addresses[0])
  }

  /** Connects once. */
  async connect(other: Pick<TestNode, 'address'> | string): Promise<void> {
    await must(this.running).origins.connect(typeof other === 'string' ? other : await other.address())
  }

  /** Stays connected to the node with this address. */
  peerWith(text: string): void {
    const { id, address } = parsePeerAddress(text)
    must(this.running).peering.add(id, [address])
  }

  async isConnected(): Promise<boolean> {
    return (await this.ipfs.neighbours()).length > 0
  }
}

/** Some of the same calls for a Kubo. */
export class KuboNode {
  readonly url: string

  constructor(url: string) {
    this.url = url
  }

  async request(call: string, { files }: { readonly files?: readonly FormFile[] } = {}): Promise<Response> {
    return await fetch(`${this.url}/api/v0/${call}`, { method: 'POST', ...(files && { body: formOf(files) }) })
  }

  /** @throws with the message of the node. */
  async bytes(call: string, init?: Parameters<KuboNode['request']>[1]): Promise<Buffer> {
    const response = await this.request(call, init)
    const bytes = Buffer.from(await response.arrayBuffer())
    if (!response.ok) throw new Error(bytes.toString())
    return bytes
  }

  async lines<T = Record<string, unknown>>(call: string, init?: Parameters<KuboNode['request']>[1]): Promise<T[]> {
    const lines = String(await this.bytes(call, init)).split('\n')
    return lines.filter((line) => line !== '').map((line) => JSON.parse(line) as T)
  }

  async one<T = Record<string, unknown>>(call: string, init?: Parameters<KuboNode['request']>[1]): Promise<T> {
    return must((await this.lines<T>(call, init)).at(-1))
  }

  async cat(cid: string, { offline = false }: ReadOptions = {}): Promise<Buffer> {
    return await this.bytes(`cat?arg=${cid}&offline=${offline}`)
  }

  async exportDag(root: CID): Promise<Buffer> {
    return await this.bytes(`dag/export?arg=${root.toString()}`)
  }

  async importCar(content: Uint8Array): Promise<void> {
    await this.lines('dag/import?pin-roots=false', { files: [{ path: 'car', content }] })
  }

  async add(content: Uint8Array | string, query = 'cid-version=1'): Promise<string> {
    return (await this.one<{ Hash: string }>(`add?${query}`, { files: [{ path: 'file', content }] })).Hash
  }

  async pin(cid: CID | string, { mode = 'recursive' }: PinOptions = {}): Promise<void> {
    await this.one(`pin/add?arg=${cid.toString()}&recursive=${mode === 'recursive'}`)
  }

  async unpin(cid: CID | string): Promise<void> {
    await this.request(`pin/rm?arg=${cid.toString()}`)
  }

  async collectGarbage(): Promise<readonly CID[]> {
    return (await this.lines<{ Key: { '/': string } }>('repo/gc')).map(({ Key }) => CID.parse(Key['/']))
  }

  async address(): Promise<string> {
    return must((await this.one<{ Addresses: string[] }>('id')).Addresses[0])
  }
}

export class TestNodes {
  readonly #nodes: TestNode[] = []
  readonly #directories: string[] = []

  async directory(): Promise<string> {
    const directory = await mkdtemp(join(tmpdir(), 'pinset-ipfs-node-'))
    this.#directories.push(directory)
    return directory
  }

  async start(settings: Partial<NodeSettings> = {}): Promise<TestNode> {
    const directory = settings.directory ?? (await this.directory())
    const { api = socketIn(directory), listen = ['/ip4/127.0.0.1/tcp/0'] } = settings
    const node = new TestNode(
      directory,
      await serve({ logger: silentLogger }, { ...settings, listen, api, directory }),
      api,
    )
    this.#nodes.push(node)
    return node
  }

  async close(): Promise<void> {
    await Promise.all(this.#nodes.splice(0).flatMap(({ ipfs, running }) => [ipfs.stop(), must(running).close()]))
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
