/** Reads blocks and follows paths. */
import { parseCid } from '@pinset/model'
import { walkPath } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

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
  readonly #isOffline: boolean

  /** @param isOffline - a missing block is an error. */
  constructor(
    components: { readonly bitswap: Bitswap; readonly store: BlockStore },
    signal: AbortSignal,
    isOffline = false,
  ) {
    signal.throwIfAborted()
    this.#bitswap = components.bitswap
    this.#store = components.store
    this.#transfer = components.store.begin()
    this.#signal = signal
    this.#isOffline = isOffline
    signal.addEventListener('abort', () => this.#transfer.end(), { once: true })
  }

  readonly getBlock = (cid: CID): Promise<Uint8Array> => this.getBlockUntil(cid, this.#signal)

  /** @param signal - ends only the wait for other nodes, so a slow disk does not look like a missing block. */
  readonly getBlockUntil = async (cid: CID, signal: AbortSignal): Promise<Uint8Array> => {
    this.#signal.throwIfAborted()
    const stored = await this.#store.get(cid)
    if (stored !== undefined) return stored
    if (this.#isOffline) throw new NodeError(`block was not found locally (offline): ${cid.toString()}`)
    return await this.#bitswap.get(cid, { transfer: this.#transfer, session: this.#session, signal })
  }

  /** The last block of a path, and the names that lead to a value inside of this block. See `parsePath`. */
  async locate(path: string): Promise<{ readonly cid: CID; readonly remainder: readonly string[] }> {
    const { root, names } = parsePath(path)
    const { kind, cid, cids } = await walkPath(this.getBlock, root, names)
    if (kind === 'missing')
      throw new NodeError(`no link named ${JSON.stringify(names[cids.length - 1])} under ${cid.toString()}`)
    return { cid, remainder: names.slice(cids.indexOf(cid)) }
  }

  /** The CID at the end of a path. */
  async resolve(path: string): Promise<CID> {
    const { cid, remainder } = await this.locate(path)
    if (remainder.length === 0) return cid
    throw new NodeError(`${path} is a value inside of a block, which has no CID of its own; read it with dag get`)
  }
}

/** Reads `CID/path`, which may begin with `/ipfs/`, `/ipld/` or `ipfs://`. */
function parsePath(path: string): { readonly root: CID; readonly names: readonly string[] } {
  const absolute = path.replace(/^(ipfs|ipns):\/\//u, '/$1/').replace(/^(?!\/)/u, '/ipfs/')
  const [, namespace = '', root = '', ...names] = absolute.split('/')
  // The peer looks for the words "has no IPNS".
  if (namespace !== 'ipfs' && namespace !== 'ipld')
    throw new NodeError(
      `the built-in IPFS node has no ${namespace === 'ipns' ? 'IPNS' : 'MFS'}; give a path that begins with /ipfs/, or let the peer use a Kubo (the setting ipfs.api)`,
    )
  try {
    return { root: parseCid(root), names: names.filter((name) => name !== '') }
  } catch (cause) {
    throw new NodeError(`invalid path ${JSON.stringify(path)}: ${JSON.stringify(root)} is not a CID`, { cause })
  }
}
