/** Reads paths, files and directories for the calls `cat`, `get`, `ls` and `resolve`. */
import { resolvePath } from '@pinset/unixfs'
import { CID } from 'multiformats/cid'

import type { Bitswap } from '../bitswap/bitswap.ts'
import { Session } from '../bitswap/wants.ts'
import type { BlockStore, Transfer } from '../blockstore/block-store.ts'
import { NodeError } from '../errors.ts'

/** Reads content and fetches missing blocks. Protects fetched blocks from garbage collection until the signal is aborted. */
export class Reader {
  readonly #bitswap: Bitswap
  readonly #store: BlockStore
  readonly #transfer: Transfer
  readonly #session = new Session()
  readonly #signal: AbortSignal

  constructor(components: { readonly bitswap: Bitswap; readonly store: BlockStore }, signal: AbortSignal) {
    signal.throwIfAborted()
    this.#bitswap = components.bitswap
    this.#store = components.store
    this.#transfer = components.store.begin()
    this.#signal = signal
    signal.addEventListener('abort', () => this.#transfer.end(), { once: true })
  }

  readonly getBlock = (cid: CID): Promise<Uint8Array> => this.getBlockUntil(cid, this.#signal)

  /** @param signal - ends only the wait for other nodes, so a slow disk does not look like a missing block. */
  readonly getBlockUntil = async (cid: CID, signal: AbortSignal): Promise<Uint8Array> => {
    this.#signal.throwIfAborted()
    return (
      (await this.#store.get(cid)) ??
      (await this.#bitswap.get(cid, { transfer: this.#transfer, session: this.#session, signal }))
    )
  }

  /** The CID of `CID/path`. The text may begin with `/ipfs/` or `/ipld/`. */
  async resolve(path: string): Promise<CID> {
    const { root, names } = parsePath(path)
    const missing = (name: string, parent: CID): Error =>
      new NodeError(`no link named ${JSON.stringify(name)} under ${parent.toString()}`)
    return await resolvePath(this.getBlock, root, names, missing)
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
