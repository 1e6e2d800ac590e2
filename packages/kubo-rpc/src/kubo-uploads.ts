/**
 * Adds content to the IPFS node, and protects it from garbage collection until it is pinned.
 *
 * Each upload has its own temporary pin. So the end of one upload never removes the pin of another upload with the same content.
 */
import {
  type AbortOptions,
  type AddedEntry,
  type AddEntry,
  type AddOptions,
  InvalidRequestError,
} from '@pinset/interface'
import { encodeUpload } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'

import { openCar } from './car-archive.ts'
import { ADDED, type KuboPins } from './kubo-pins.ts'
import type { RpcCall, RpcClient } from './rpc-client.ts'

/** An upload that is protected by a temporary pin. */
interface Upload {
  /** The directory or block with the temporary pin. */
  directory?: CID
  /** Roots of the upload that have no other pin yet. */
  readonly unpinned: Set<string>
}

/** After reading an archive, the node reads all its blocks again to pin them, and sends nothing during this time. */
const IMPORT_MS = 3_600_000
/** If there are more uploads, the oldest keep their temporary pin until the next comparison with the pinset. */
const MAX_UPLOADS = 10_000

export class KuboUploads {
  readonly #rpc: RpcClient
  readonly #pins: KuboPins
  readonly #responseTimeoutMs: number
  readonly #stallMs: number
  /** The upload whose temporary pin protects an added CID. */
  readonly #uploads = new Map<string, Upload>()

  constructor(
    { rpc, pins }: { readonly rpc: RpcClient; readonly pins: KuboPins },
    { responseTimeoutMs, stallMs }: { readonly responseTimeoutMs: number; readonly stallMs: number },
  ) {
    this.#rpc = rpc
    this.#pins = pins
    this.#responseTimeoutMs = responseTimeoutMs
    this.#stallMs = stallMs
  }

  /**
   * Puts the content into a new directory, which nobody else has pinned. The node pins this directory before it allows garbage collection, so the
   * content is safe. If a user has pinned the same content, that pin keeps its name. The temporary pin is removed when the content is pinned, or by
   * the next comparison with the pinset.
   */
  async *add(entries: AsyncIterable<AddEntry>, options: AddOptions = {}): AsyncGenerator<AddedEntry> {
    if (options.format === 'car') return yield* this.#addCars(entries, options)
    const { chunker, layout, hash, wrapWithDirectory = false, preserveMtime = false, preserveMode = false } = options
    // The same defaults as in Kubo.
    const { cidVersion = hash === undefined || hash === 'sha2-256' ? 0 : 1 } = options
    const { rawLeaves = cidVersion === 1 && !preserveMtime && !preserveMode, signal } = options
    const sizes = new Map<string, number>()
    const directory = randomUUID()
    const lines = this.#rpc.values<{
      readonly Name: string
      readonly Hash?: string
      readonly Size?: string
      readonly Bytes?: number
    }>('add', {
      query: {
        'cid-version': cidVersion,
        'raw-leaves': rawLeaves,
        ...(chunker === undefined ? {} : { chunker }),
        ...(layout === 'trickle' ? { trickle: true } : {}),
        ...(hash === undefined ? {} : { hash }),
        'preserve-mtime': preserveMtime,
        'preserve-mode': preserveMode,
        'wrap-with-directory': true,
        'pin-name': this.#pins.ownName(ADDED),
        progress: true,
      },
      body: bodyOf(inDirectory(directory, entries)),
      idleTimeoutMs: this.#stallMs,
      signal,
    })
    const upload: Upload = { unpinned: new Set() }
    for await (const { Name, Hash, Size, Bytes = 0 } of lines) {
      const path = Name.slice(directory.length + 1)
      if (Hash === undefined) {
        sizes.set(path, Bytes)
        options.onProgress?.(path, Bytes)
        continue
      }
      if (Name === '') upload.directory = CID.parse(Hash)
      if (Name === '' || (path === '' && !wrapWithDirectory)) continue
      if (wrapWithDirectory ? path === '' : !path.includes('/')) upload.unpinned.add(Hash)
      yield { path, cid: CID.parse(Hash), contentBytes: sizes.get(path) ?? 0, dagBytes: Number(Size) }
      sizes.delete(path)
    }
    if (upload.directory === undefined) throw this.#rpc.incomplete('add')
    await this.#uploaded(upload, options)
  }

  /** Called when the node has pinned the upload. Some of its content may already have other pins. */
  async #uploaded(upload: Upload, options: AbortOptions): Promise<void> {
    const roots = [...upload.unpinned]
    const ended = roots.map((root) => {
      const end = this.end(root) // this upload also protects the content of the older upload
      this.#uploads.set(root, upload)
      return end
    })
    for (const oldest of this.#uploads.keys()) {
      if (this.#uploads.size <= MAX_UPLOADS) break
      this.#uploads.delete(oldest)
    }
    await Promise.all([...ended, ...roots.map((root) => this.#pins.removed(root))])
    const pins = await this.#pins.lookUp(
      roots.map((root) => CID.parse(root)),
      options,
    )
    await Promise.all(roots.filter((_, index) => pins[index] !== undefined).map((root) => this.end(root)))
  }

  /** Removes the temporary pin of an upload if all its content has other pins. */
  async end(root: string): Promise<void> {
    const upload = this.#uploads.get(root)
    this.#uploads.delete(root)
    if (upload?.directory === undefined || !upload.unpinned.delete(root) || upload.unpinned.size > 0) return
    // If this fails, the next comparison with the pinset removes the pin.
    await this.#pins.unpin(upload.directory).catch(() => {})
  }

  /**
   * Imports CAR files. The node pins the root of an archive before it allows garbage collection. But this pin has no name, and an existing pin would
   * lose its name. So the archive gets a new root, which nobody has pinned, and then the new pin gets a name.
   */
  async *#addCars(entries: AsyncIterable<AddEntry>, options: AddOptions): AsyncGenerator<AddedEntry> {
    const name = this.#pins.ownName(ADDED)
    for await (const { path, content } of entries) {
      if (content === undefined) throw new InvalidRequestError(`${path} is a directory; give the CAR files in it`)
      const { root, wrapper, bytes } = await openCar(path, content)
      let dagBytes: number | undefined
      const lines = this.#rpc.values<{
        readonly Root?: { readonly PinErrorMsg: string }
        readonly Stats?: { readonly BlockBytesCount: number }
      }>('dag/import', {
        query: { 'pin-roots': true, stats: true },
        body: bodyOf(oneFile(bytes)),
        idleTimeoutMs: IMPORT_MS,
        idleHint: 'Maybe the archive lacks blocks that no other node has.',
        signal: options.signal,
      })
      for await (const { Root, Stats } of lines) {
        if (Root !== undefined && Root.PinErrorMsg !== '')
          throw new InvalidRequestError(`the content of ${path} cannot be pinned: ${Root.PinErrorMsg}`)
        dagBytes ??= Stats?.BlockBytesCount
      }
      if (dagBytes === undefined) throw this.#rpc.incomplete('dag/import')
      await this.#rpc.value('pin/add', {
        query: { arg: wrapper.toString(), name },
        idleTimeoutMs: this.#responseTimeoutMs,
        signal: options.signal,
      })
      await this.#uploaded({ directory: wrapper, unpinned: new Set([root.toString()]) }, options)
      yield { path, cid: root, contentBytes: 0, dagBytes }
    }
  }
}

function bodyOf(entries: AsyncIterable<AddEntry>): NonNullable<RpcCall['body']> {
  const boundary = randomUUID()
  return { contentType: `multipart/form-data; boundary=${boundary}`, bytes: encodeUpload(entries, boundary) }
}

async function* oneFile(content: AsyncIterable<Uint8Array>): AsyncGenerator<AddEntry> {
  yield { path: 'archive.car', content }
}

async function* inDirectory(directory: string, entries: AsyncIterable<AddEntry>): AsyncGenerator<AddEntry> {
  for await (const entry of entries) yield { ...entry, path: `${directory}/${entry.path}` }
}
