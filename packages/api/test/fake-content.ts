/** The content of `FakeCluster`, and its simulated errors. */
import { IDENTITY, readCar } from '@pinset/dag'
import {
  type AddedEntry,
  type AddOptions,
  type AddSource,
  type BlocksOptions,
  type IpfsContent,
  NotFoundError,
  NotStoredError,
} from '@pinset/interface'
import { entriesFromSource } from '@pinset/model'
import { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'
import { sha256 } from 'multiformats/hashes/sha2'

import { cidOf } from '../../../test/peers/index.ts'
import { writeBlockStream } from '../../dag/src/index.ts'

export class FakeContent {
  readonly files = new Map<string, Uint8Array>()
  /** The CID at each path, such as `/ipfs/CID/album`. */
  readonly paths = new Map<string, CID>()
  /** The error that each method throws. The name `*` means all methods. */
  readonly failures = new Map<string, Error>()
  readonly calls: { method: string; options: unknown }[] = []
  /** If true, reads and writes wait until their signal is aborted. */
  hang = false
  /** Streams fail after this number of items. */
  failAfterItems = Number.POSITIVE_INFINITY
  /** Contains only files. A test that needs directories uses a real IPFS node instead. */
  content: IpfsContent = {
    open: async (root, options) => {
      await this.enter('open', { cid: root, ...options }, options?.signal)
      const getBlock = async (cid: CID): Promise<Uint8Array> => {
        if (cid.multihash.code === IDENTITY) return cid.multihash.digest
        if (options?.offline === true && !this.files.has(cid.toString())) throw new NotStoredError('not stored')
        return this.#file(cid)
      }
      return { getBlock, [Symbol.dispose]() {} }
    },
    has: async (cids, options) => {
      await this.enter('has', options, options?.signal)
      return cids.map((cid) => this.files.has(cid.toString()))
    },
    blocks: (cids, options) => this.#blocks(cids, options),
    resolve: async (path, options) => {
      await this.enter('resolve', { path, ...options }, options?.signal)
      const cid = this.paths.get(path)
      if (cid === undefined) throw new NotFoundError(`there is nothing at this path: no link for ${path}`)
      return cid
    },
  }
  async *createImportStream(entries: AddSource, options: AddOptions = {}): AsyncGenerator<AddedEntry> {
    await this.enter('add', options)
    const directories: string[] = []
    let bytes = 0
    for await (const entry of entriesFromSource(entries)) {
      if (entry.content === undefined) {
        directories.unshift(entry.path)
        continue
      }
      if (options.format === 'car') {
        const { roots, blocks } = await readCar(entry.content)
        for await (const block of blocks) this.files.set(block.cid.toString(), block.bytes)
        yield* roots.map((cid) => ({ path: entry.path, cid, contentBytes: 0, dagBytes: 0 }))
        continue
      }
      const chunks: Uint8Array[] = []
      for await (const chunk of options.meter?.(entry.content) ?? entry.content) chunks.push(Uint8Array.from(chunk))
      const content = Buffer.concat(chunks)
      bytes += content.length
      const cid = CID.createV1(raw.code, await sha256.digest(content))
      this.files.set(cid.toString(), content)
      yield { path: entry.path, cid, contentBytes: content.length, dagBytes: content.length }
    }
    if (options.wrapWithDirectory === true) directories.push('')
    for (const path of directories) {
      yield { path, cid: await cidOf(`directory ${path} ${bytes}`), contentBytes: 0, dagBytes: bytes }
    }
  }

  protected async enter(method: string, options: unknown, signal?: AbortSignal): Promise<void> {
    this.calls.push({ method, options })
    const failure = this.failures.get(method) ?? this.failures.get('*')
    if (failure !== undefined) throw failure
    if (!this.hang) return
    await new Promise((_resolve, reject) => {
      signal?.addEventListener('abort', () => reject(signal.reason as Error))
    })
  }

  async *#blocks(cids: readonly CID[], options: BlocksOptions = {}): AsyncGenerator<Uint8Array> {
    await this.enter('blocks', options, options.signal)
    yield* writeBlockStream(cids, async (cid) => this.files.get(cid.toString()), { waitMs: 1000 })
  }

  #file(cid: CID): Uint8Array {
    const content = this.files.get(cid.toString())
    if (content === undefined) throw new NotFoundError(`no content for ${cid.toString()}`)
    return content
  }
}
