/** Starts real nodes on loopback with temporary directories, in this process, and closes all of them together. */
import { silentLogger } from '@pinset/interface'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

import { must } from '../../ipfs-connector/test/samples.ts'
import { serve } from '../src/serve.ts'
import type { RunningNode } from '../src/serve.ts'
import type { NodeSettings } from '../src/settings.ts'

export interface FormFile {
  readonly path: string
  readonly content?: Uint8Array | string
}

/** An HTTP client of one node, which works like any client of Kubo. */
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

  /** Adds one file. @returns its CID. */
  async add(content: Uint8Array | string, query = 'cid-version=1'): Promise<string> {
    const { Hash } = await this.one<{ Hash: string }>(`add?${query}`, { files: [{ path: 'file', content }] })
    return Hash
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
