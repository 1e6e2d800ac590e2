/**
 * Adds content to the IPFS node, and protects it from garbage collection until it is pinned.
 *
 * - The node gets only finished blocks, so its own import settings never change a CID.
 * - Each upload has its own temporary pin. So the end of one upload never removes the pin of another upload with the same content.
 */
import { type Block, carSection, splitCar, UnlinkedBlocks } from '@pinset/dag'
import {
  type AbortOptions,
  type AddedEntry,
  type AddEntry,
  type AddOptions,
  InvalidRequestError,
  type IpfsAddOptions,
  type TemporaryPin,
} from '@pinset/interface'
import { buildTree } from '@pinset/unixfs'
import { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'
import { addAbortListener, once } from 'node:events'
import { PassThrough, Readable } from 'node:stream'
import { raceSignal } from 'race-signal'

import { ADDED, type KuboPins } from '../kubo-pins.ts'
import type { RpcClient } from '../rpc-client.ts'
import { type Import, type Imported, importToBuiltIn, importToKubo } from './import-blocks.ts'

export interface KuboUploadsComponents {
  readonly rpc: RpcClient
  readonly pins: KuboPins
  readonly isBuiltIn: (options: AbortOptions) => Promise<boolean>
}

/** Sends the blocks of an upload, and pins its roots. */
type Store = (blocks: Pick<Import, 'sections' | 'roots' | 'isComplete'>) => Promise<Imported>

const MAX_CAR_ROOTS = 100_000
/** Small blocks are sent together, because each write is a system call. */
const BATCH_BYTES = 64 << 10
const BUFFER_BYTES = 1 << 20

export class KuboUploads {
  readonly #components: KuboUploadsComponents
  readonly #responseTimeoutMs: number
  readonly #stallMs: number
  /** The wrappers of the temporary pins that are in use. */
  readonly #wrappers = new Set<string>()

  constructor(
    components: KuboUploadsComponents,
    { responseTimeoutMs, stallMs }: { readonly responseTimeoutMs: number; readonly stallMs: number },
  ) {
    this.#components = components
    this.#responseTimeoutMs = responseTimeoutMs
    this.#stallMs = stallMs
  }

  /** See `IpfsConnector.add`. */
  async *add(entries: AsyncIterable<AddEntry>, options: IpfsAddOptions = {}): AsyncGenerator<AddedEntry> {
    const ended = new AbortController()
    const signal = AbortSignal.any([ended.signal, ...(options.signal ? [options.signal] : [])])
    let own: TemporaryPin | undefined
    const { onTemporaryPin = (pin) => (own = pin) } = options
    const store: Store = async (blocks) => {
      const sections = options.meter?.(blocks.sections) ?? blocks.sections
      const imported = await this.#import({ ...blocks, sections }, onTemporaryPin, signal)
      options.onImported?.({ blocks: imported.blocks, blockBytes: imported.blockBytes })
      return imported
    }
    try {
      yield* options.format === 'car' ? addCars(entries, store) : addFiles(entries, { ...options, signal }, store)
    } finally {
      ended.abort()
      await own?.remove()
    }
  }

  /** Runs `work` while a temporary pin protects the first block of a CID, but not its links. Another pin must keep this block until then. */
  async protectBlock(
    cid: CID,
    work: () => Promise<void>,
    { signal = new AbortController().signal }: AbortOptions,
  ): Promise<void> {
    let pin: TemporaryPin | undefined
    const roots = (): CID[] => [CID.createV1(raw.code, cid.multihash)]
    await this.#import({ sections: Readable.from([]), roots, isComplete: true }, (each) => (pin = each), signal)
    try {
      await work()
    } catch (err) {
      pin?.abandon() // the block may have no other pin now
      throw err
    }
    await pin?.remove()
  }

  /** Whether this is the wrapper of a temporary pin that is in use. */
  isInUse(wrapper: CID): boolean {
    return this.#wrappers.has(wrapper.toString())
  }

  /** Once the node has all blocks, it pins them even if the caller has left. So the call goes on, to remove this pin. */
  async #import(
    blocks: Parameters<Store>[0],
    onTemporaryPin: (pin: TemporaryPin) => void,
    signal: AbortSignal,
  ): Promise<Imported> {
    const { rpc, pins, isBuiltIn } = this.#components
    const pinName = pins.ownName(ADDED)
    const send = (await isBuiltIn({ signal })) ? importToBuiltIn : importToKubo
    const sending = new AbortController()
    using listener = addAbortListener(signal, () => sending.abort(signal.reason))
    async function* sections(): AsyncGenerator<Uint8Array> {
      yield* blocks.sections
      signal.throwIfAborted()
      listener[Symbol.dispose]()
    }
    const upload = { ...blocks, sections: sections(), pinName, idleTimeoutMs: this.#stallMs, signal: sending.signal }
    const importing = send(rpc, upload).then(async (imported) => {
      const pin = imported.wrapper && this.#temporaryPin(imported.wrapper, blocks.roots())
      if (signal.aborted) await pin?.remove()
      else if (pin !== undefined) onTemporaryPin(pin)
      return imported
    })
    return await raceSignal(importing, signal)
  }

  #temporaryPin(wrapper: CID, roots: readonly CID[]): TemporaryPin {
    const arg = wrapper.toString()
    this.#wrappers.add(arg)
    const abandon = (): void => void this.#wrappers.delete(arg)
    const remove = async (): Promise<void> => {
      const call = { query: { arg }, idleTimeoutMs: this.#responseTimeoutMs }
      await this.#components.rpc.value('pin/rm', call).then(abandon, abandon)
    }
    return { roots, remove, abandon }
  }
}

/** The blocks of all files are stored before any root is checked. So one DAG may be spread over several files. */
async function* addCars(entries: AsyncIterable<AddEntry>, store: Store): AsyncGenerator<AddedEntry> {
  const roots = new Map<string, { readonly path: string; readonly cid: CID }>()
  using unlinked = new UnlinkedBlocks()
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
      // A file without a path is the whole upload. Without a root, it only stores blocks for a later upload.
      yield* path === '' && roots.size === 0 ? car.sections : unlinked.read(car.sections)
    }
  }
  const cids = (): CID[] => Array.from(roots.values(), ({ cid }) => cid)
  const { blockBytes } = await store({ sections: sections(), roots: cids, isComplete: false })
  const counts = unlinked.count(cids())
  for (const root of roots.values()) yield { ...root, ...counts, contentBytes: 0, dagBytes: blockBytes }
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
