/** Reads paths, files and directories for the calls `cat`, `get`, `ls` and `resolve`. */
import { decode as decodeDagPb } from '@ipld/dag-pb'
import { DAG_PB, RAW } from '@pinset/dag'
import { exporter, walkPath } from 'ipfs-unixfs-exporter'
import { CID } from 'multiformats/cid'

import type { Bitswap } from '../bitswap/bitswap.ts'
import { Session } from '../bitswap/wants.ts'
import type { BlockStore, Transfer } from '../blockstore/block-store.ts'
import { NodeError } from '../errors.ts'
import { decodeUnixfs, fileSize, readFile } from './read-file.ts'

export interface Entry {
  readonly name: string
  readonly cid: CID
  readonly kind: 'file' | 'directory' | 'symlink' | 'unknown'
  /** The size of a file. 0 for other entries. */
  readonly bytes: number
  /** The target of a symbolic link. */
  readonly target: string
  /** Undefined if the entry was stored without a date. */
  readonly mtime?: Date
  readonly mode?: number | undefined
}

/** Reads content and fetches missing blocks. Protects fetched blocks from garbage collection until the signal is aborted. */
export class Reader {
  readonly #bitswap: Bitswap
  readonly #transfer: Transfer
  readonly #session = new Session()
  readonly #signal: AbortSignal

  constructor(components: { readonly bitswap: Bitswap; readonly store: BlockStore }, signal: AbortSignal) {
    signal.throwIfAborted()
    this.#bitswap = components.bitswap
    this.#transfer = components.store.begin()
    this.#signal = signal
    signal.addEventListener('abort', () => this.#transfer.end(), { once: true })
  }

  readonly getBlock = async (cid: CID): Promise<Uint8Array> =>
    await this.#bitswap.get(cid, { transfer: this.#transfer, session: this.#session, signal: this.#signal })

  /** The block source for the libraries. */
  readonly #blockstore = { get: (cid: CID) => this.#stream(cid) }

  async *#stream(cid: CID): AsyncGenerator<Uint8Array> {
    yield await this.getBlock(cid)
  }

  /** The CID of `CID/path`. The text may begin with `/ipfs/` or `/ipld/`. */
  async resolve(path: string): Promise<CID> {
    const { root, names } = parsePath(path)
    if (names.length === 0) return root
    let last = root
    let rest: readonly string[] = names
    const missing = (cause?: unknown): NodeError =>
      new NodeError(`no link named ${JSON.stringify(rest[0] ?? '')} under ${last.toString()}`, { cause })
    try {
      for await (const { cid, remainder } of walkPath([root, ...names].join('/'), this.#blockstore)) {
        last = cid
        rest = remainder
      }
    } catch (cause) {
      this.#signal.throwIfAborted()
      throw cause instanceof NodeError ? cause : missing(cause)
    }
    // The path ends at a value inside of the block.
    if (rest.length > 0) throw missing()
    return last
  }

  async size(cid: CID): Promise<number> {
    return fileSize(cid, await this.getBlock(cid))
  }

  read(cid: CID, range: { readonly start: number; readonly end: number }): AsyncGenerator<Uint8Array> {
    return readFile(this.getBlock, cid, range)
  }

  async describe(name: string, cid: CID): Promise<Entry> {
    const block = await this.getBlock(cid)
    const entry: Entry = { name, cid, kind: 'file', bytes: block.byteLength, target: '' }
    if (cid.code === RAW) return entry
    if (cid.code !== DAG_PB) return { ...entry, kind: 'unknown', bytes: 0 }
    const unixfs = decodeUnixfs(cid, decodeDagPb(block).Data)
    const { mode, mtime } = unixfs
    const attributes = { mode, ...(mtime && { mtime: new Date(Number(mtime.secs) * 1000) }) }
    if (unixfs.isDirectory()) return { ...entry, ...attributes, kind: 'directory', bytes: 0 }
    if (unixfs.type === 'symlink')
      return { ...entry, kind: 'symlink', bytes: 0, target: Buffer.from(unixfs.data ?? []).toString() }
    return { ...entry, ...attributes, bytes: Number(unixfs.fileSize()) }
  }

  /** The number of direct links, and the bytes of all blocks below. The bytes come from the links. */
  async weigh(cid: CID): Promise<{ readonly blocks: number; readonly dagBytes: number }> {
    const block = await this.getBlock(cid)
    const links = cid.code === DAG_PB ? decodeDagPb(block).Links : []
    return { blocks: links.length, dagBytes: links.reduce((sum, { Tsize = 0 }) => sum + Tsize, block.byteLength) }
  }

  /** The entries of a directory, or the parts of a file, which have no names. */
  async *links(cid: CID): AsyncGenerator<{ readonly name: string; readonly cid: CID }> {
    if (cid.code !== DAG_PB) return
    const found = await exporter(cid, this.#blockstore)
    if (found.type === 'directory') yield* found.entries()
    else if (found.type === 'file') for (const link of found.node.Links) yield { name: '', cid: link.Hash }
  }
}

export function parsePath(path: string): { readonly root: CID; readonly names: readonly string[] } {
  const parts = path.split('/')
  if (path.startsWith('/')) parts.shift()
  if (path.startsWith('/') && parts[0] !== 'ipfs' && parts[0] !== 'ipld')
    throw new NodeError(
      `the built-in IPFS node cannot read ${JSON.stringify(path)}, only paths that begin with /ipfs/; for names of IPNS, use Kubo`,
    )
  if (path.startsWith('/')) parts.shift()
  const [root = '', ...names] = parts
  try {
    return { root: CID.parse(root), names: names.filter((name) => name !== '') }
  } catch (cause) {
    throw new NodeError(`invalid path ${JSON.stringify(path)}: ${JSON.stringify(root)} is not a CID`, { cause })
  }
}
