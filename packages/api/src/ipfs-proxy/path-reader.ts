/** Reads the content at the paths of one command, with the rights of its caller and the limits of the gateway. */
import type { GetBlock } from '@pinset/dag'
import {
  type DagReader,
  InvalidRequestError,
  type IpfsContent,
  IpfsError,
  NotFoundError,
  NotStoredError,
} from '@pinset/interface'
import { parseCid } from '@pinset/model'
import { walkPath } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

import { withLoadLimit } from '../gateway/load-limit.ts'

const NOT_FOUND = 'block was not found locally (offline): ipld: could not find'

/** A command reads its paths one after the other. So only the DAG of the last path is open. */
export class PathReader implements Disposable {
  readonly #content: Pick<IpfsContent, 'open'>
  readonly #signal: AbortSignal
  readonly #isOffline: boolean
  #open: { readonly root: CID; readonly offline: boolean; readonly reader: DagReader } | undefined

  /** @param isOffline - a missing block is an error at once. */
  constructor(content: Pick<IpfsContent, 'open'>, signal: AbortSignal, isOffline = false) {
    this.#content = content
    this.#signal = signal
    this.#isOffline = isOffline
  }

  /** Reads a block below the last path of `locate` or `resolve`. Clients of Kubo look for the words of these errors. */
  readonly getBlock: GetBlock = withLoadLimit(async (cid) => {
    if (this.#open === undefined) throw new Error('the reader is closed')
    try {
      return await this.#open.reader.getBlock(cid)
    } catch (cause) {
      if (cause instanceof NotStoredError) {
        throw new NotStoredError(`${NOT_FOUND} ${cid.toString()}`, { cause })
      }
      const isLate = this.#signal.aborted && (this.#signal.reason as Error).name === 'TimeoutError'
      throw isLate ? new IpfsError('context deadline exceeded', { cause }) : cause
    }
  })

  /** Like `getBlock`, but returns `MISSING` for a block that an offline read does not find. */
  readonly getStoredBlock: GetBlock = (cid) =>
    this.getBlock(cid).catch((error: unknown) =>
      error instanceof NotStoredError ? MISSING : Promise.reject(error as Error),
    )

  /**
   * The last block of a path, and the names that lead to a value inside of this block.
   *
   * @throws {NotFoundError} when the path does not exist, or the caller may not read it.
   */
  async locate(path: string, offline = this.#isOffline): Promise<{ cid: CID; remainder: readonly string[] }> {
    const { root, names } = parsePath(path)
    if (this.#open?.offline !== offline || !this.#open.root.equals(root)) {
      this[Symbol.dispose]()
      this.#open = { root, offline, reader: await this.#content.open(root, { offline, signal: this.#signal }) }
    }

    const { kind, cid, cids } = await walkPath(this.getBlock, root, names)
    if (kind === 'missing') {
      throw new NotFoundError(`no link named ${JSON.stringify(names[cids.length - 1])} under ${cid.toString()}`)
    }
    return { cid, remainder: names.slice(cids.indexOf(cid)) }
  }

  /**
   * Returns the CID at the end of a path.
   *
   * @throws {NotFoundError} when `locate` throws it, or the path ends inside of a block.
   */
  async resolve(path: string, offline = this.#isOffline): Promise<CID> {
    const { cid, remainder } = await this.locate(path, offline)
    if (remainder.length === 0) return cid
    throw new NotFoundError(`${path} is a value inside of a block, which has no CID of its own; read it with dag get`)
  }

  [Symbol.dispose](): void {
    this.#open?.reader[Symbol.dispose]()
    this.#open = undefined
  }
}

/** Placeholder for a block that is not stored. Compare by identity, because a stored block may be empty too. */
export const MISSING: Uint8Array = new Uint8Array()

interface ParsedPath {
  readonly namespace: string
  readonly root: CID
  /** The root as it was written. */
  readonly rootText: string
  readonly names: readonly string[]
}

/** Turns `CID/path`, or a URI such as `ipfs://CID/path`, into `/ipfs/CID/path`. Removes each name `.`. */
export function toAbsolutePath(path: string): string {
  const [start = '', scheme = 'ipfs'] = /^(ipfs|ipld|ipns):(?:\/\/)?/iu.exec(path) ?? []
  const absolute = path.startsWith('/') ? path : `/${scheme.toLowerCase()}/${path.slice(start.length)}`
  return absolute.replaceAll(/\/\.(?=\/|$)/gu, '')
}

/**
 * Reads `CID/path`, which may begin with `/ipfs/`, `/ipld/` or `ipfs://`.
 *
 * @throws {InvalidRequestError} when the path has another form, or contains `..`.
 */
export function parsePath(path: string): ParsedPath {
  const [, namespace = '', root = '', ...names] = toAbsolutePath(path).split('/')
  if ((namespace !== 'ipfs' && namespace !== 'ipld') || names.includes('..')) {
    throw new InvalidRequestError('you may read only paths below a CID; give a path such as /ipfs/CID/photos')
  }

  try {
    return { namespace, root: parseCid(root), rootText: root, names: names.filter((name) => name !== '') }
  } catch (cause) {
    const message = `invalid path ${JSON.stringify(path)}: ${JSON.stringify(root)} is not a CID`
    throw new InvalidRequestError(message, { cause })
  }
}
