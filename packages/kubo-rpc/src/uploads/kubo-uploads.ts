/**
 * Adds content to the IPFS node, and protects it from garbage collection until it is pinned.
 *
 * - The node gets only finished blocks, so its own import settings never change a CID.
 * - Each upload has its own temporary pin. So the end of one upload never removes the pin of another upload with the same content.
 */
import { type Block, carSection, splitCar } from '@pinset/dag'
import {
  type AbortOptions,
  type AddedEntry,
  type AddEntry,
  type AddOptions,
  InvalidRequestError,
} from '@pinset/interface'
import { buildTree } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'
import { once } from 'node:events'
import { PassThrough, Readable } from 'node:stream'

import { ADDED, type KuboPins } from '../kubo-pins.ts'
import type { RpcClient } from '../rpc-client.ts'
import { type Import, type Imported, importToBuiltIn, importToKubo } from './import-blocks.ts'

/** An upload that is protected by a temporary pin. */
interface Upload {
  /** The block with the temporary pin. */
  readonly wrapper: CID
  /** Roots of the upload that have no other pin yet. */
  readonly unpinned: Set<string>
}

export interface KuboUploadsComponents {
  readonly rpc: RpcClient
  readonly pins: KuboPins
  readonly isBuiltIn: (options: AbortOptions) => Promise<boolean>
}

/** Sends the blocks of an upload, and pins its roots. */
type Store = (blocks: Pick<Import, 'sections' | 'roots' | 'isComplete'>) => Promise<Imported>

/** If there are more uploads, the oldest keep their temporary pin until the next comparison with the pinset. */
const MAX_UPLOADS = 10_000
const MAX_CAR_ROOTS = 100_000
/** Small blocks are sent together, because each write is a system call. */
const BATCH_BYTES = 64 << 10
const BUFFER_BYTES = 1 << 20

export class KuboUploads {
  readonly #components: KuboUploadsComponents
  readonly #responseTimeoutMs: number
  readonly #stallMs: number
  /** The upload whose temporary pin protects an added CID. */
  readonly #uploads = new Map<string, Upload>()

  constructor(
    components: KuboUploadsComponents,
    { responseTimeoutMs, stallMs }: { readonly responseTimeoutMs: number; readonly stallMs: number },
  ) {
    this.#components = components
    this.#responseTimeoutMs = responseTimeoutMs
    this.#stallMs = stallMs
  }

  /** See `IpfsConnector.add`. The temporary pin is removed when the content is pinned, or by the next comparison with the pinset. */
  async *add(entries: AsyncIterable<AddEntry>, options: AddOptions = {}): AsyncGenerator<AddedEntry> {
    const { rpc, pins, isBuiltIn } = this.#components
    const pinName = pins.ownName(ADDED)
    const send = (await isBuiltIn(options)) ? importToBuiltIn : importToKubo
    const ended = new AbortController()
    const signal = AbortSignal.any([ended.signal, ...(options.signal ? [options.signal] : [])])
    const store: Store = async (blocks) => {
      const imported = await send(rpc, { ...blocks, pinName, idleTimeoutMs: this.#stallMs, signal })
      if (imported.wrapper !== undefined) await this.#uploaded(imported.wrapper, blocks.roots(), { signal })
      options.onImported?.({ blocks: imported.blocks, blockBytes: imported.blockBytes })
      return imported
    }
    try {
      yield* options.format === 'car' ? addCars(entries, store) : addFiles(entries, { ...options, signal }, store)
    } finally {
      ended.abort()
    }
  }

  /** Called when the node has pinned the upload. Some of its content may already have other pins. */
  async #uploaded(wrapper: CID, cids: readonly CID[], options: AbortOptions): Promise<void> {
    const { pins } = this.#components
    const roots = cids.map(String)
    const upload: Upload = { wrapper, unpinned: new Set(roots) }
    const ended = [...upload.unpinned].map((root) => {
      const end = this.end(root) // this upload also protects the content of the older upload
      this.#uploads.set(root, upload)
      return end
    })
    for (const oldest of this.#uploads.keys()) {
      if (this.#uploads.size <= MAX_UPLOADS) break
      this.#uploads.delete(oldest)
    }
    await Promise.all([...ended, pins.removed(roots)])
    const present = await pins.lookUp(cids, options)
    await Promise.all(roots.filter((_, index) => present[index]?.mode === 'recursive').map((root) => this.end(root)))
  }

  /** Removes the temporary pin of an upload if all its content has other pins. */
  async end(root: string): Promise<void> {
    const upload = this.#uploads.get(root)
    this.#uploads.delete(root)
    if (upload === undefined || !upload.unpinned.delete(root) || upload.unpinned.size > 0) return
    const call = { query: { arg: upload.wrapper.toString() }, idleTimeoutMs: this.#responseTimeoutMs }
    // If this fails, the next comparison with the pinset removes the pin.
    await this.#components.rpc.value('pin/rm', call).catch(() => {})
  }
}

/** The blocks of all files are stored before any root is checked. So one DAG may be spread over several files. */
async function* addCars(entries: AsyncIterable<AddEntry>, store: Store): AsyncGenerator<AddedEntry> {
  const roots = new Map<string, { readonly path: string; readonly cid: CID }>()
  async function* sections(): AsyncGenerator<Uint8Array> {
    for await (const { path, content } of entries) {
      if (content === undefined) throw new InvalidRequestError(`${path} is not a file; give the CAR files in it`)
      const car = await splitCar(
        content,
        (problem) => new InvalidRequestError(`${path || 'the upload'} is not a CAR file, or is damaged: ${problem}`),
      )
      for (const cid of car.roots) roots.set(cid.toString(), roots.get(cid.toString()) ?? { path, cid })
      if (roots.size > MAX_CAR_ROOTS)
        throw new InvalidRequestError(`the upload has more than ${MAX_CAR_ROOTS} roots; split it`)
      yield* car.sections
    }
  }
  const cids = (): CID[] => Array.from(roots.values(), ({ cid }) => cid)
  const { blockBytes } = await store({ sections: sections(), roots: cids, isComplete: false })
  for (const root of roots.values()) yield { ...root, contentBytes: 0, dagBytes: blockBytes }
}

/** Builds while it sends. The roots come when their temporary pin exists. */
function addFiles(entries: AsyncIterable<AddEntry>, options: AddOptions, store: Store): AsyncIterable<AddedEntry> {
  const sections = new PassThrough({ highWaterMark: BUFFER_BYTES }).on('error', () => {})
  // This queue has no limit of its own, because a browser reads the response only after it has sent the whole request.
  const added = new Readable({ objectMode: true, read() {} })
  const roots: AddedEntry[] = []
  let batch: Uint8Array[] = []
  let batchBytes = 0
  const flush = async (): Promise<void> => {
    const hasRoom = sections.write(Buffer.concat(batch))
    batch = []
    batchBytes = 0
    if (!hasRoom) await once(sections, 'drain', { signal: options.signal })
  }
  const put = (block: Block): Promise<void> | undefined => {
    batch.push(...carSection(block))
    batchBytes += block.cid.bytes.length + block.bytes.length
    return batchBytes < BATCH_BYTES ? undefined : flush()
  }
  const build = async (): Promise<void> => {
    for await (const { isRoot, ...entry } of buildTree(entries, options, put)) {
      if (isRoot) roots.push(entry)
      else added.push(entry)
    }
    await flush()
    sections.end()
  }
  build().catch((err: unknown) => sections.destroy(err as Error))
  const bytes = { [Symbol.asyncIterator]: () => sections.iterator({ destroyOnReturn: false }) }
  store({ sections: bytes, roots: () => roots.map(({ cid }) => cid), isComplete: true }).then(
    () => [...roots, null].forEach((entry) => added.push(entry)),
    (err: unknown) => added.destroy(err as Error),
  )
  return added
}
