/**
 * Serves the DAG transfer to members.
 *
 * The server remembers which member has got a block, and refers other members to this one. So a block crosses the
 * uplink of its source about once.
 */
import type { Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { MAX_BLOCK_BYTES, multihashKey } from '@pinset/dag'

import { cidOfRow } from '../blockstore/block-index.ts'
import type { BlockStore } from '../blockstore/block-store.ts'
import { toError } from '../errors.ts'
import { type Blocks, encodeBlocks, MANIFEST, MAX_CIDS, MAX_LIST_BYTES, REQUEST, type Request } from './messages.ts'

/** The server remembers at least this many sent blocks, and at most twice as many. */
const REMEMBERED_BLOCKS = 16_384
const NOTHING = new Uint8Array()

export interface DagServerComponents {
  readonly store: BlockStore
  readonly isMember: (peer: string) => boolean
  /** Whether this node is fetching the block with this multihash. */
  readonly isPending: (key: string) => boolean
}

export class DagServer {
  readonly #components: DagServerComponents
  /** The member that has got a block last, by multihash. */
  #receivers = new Map<string, string>()
  #olderReceivers = new Map<string, string>()

  constructor(components: DagServerComponents) {
    this.#components = components
  }

  /** Responds until the stream or its connection ends. It has no time limit, because responses may wait on a slow line. */
  async serve(stream: Stream, peer: string): Promise<void> {
    const { isMember } = this.#components
    const messages = lpStream(stream, { maxDataLength: MAX_LIST_BYTES })
    try {
      while (isMember(peer)) {
        const request = REQUEST.decode((await messages.read()).subarray())
        if (!isMember(peer)) break
        await messages.write(
          request.wantsBlocks ? encodeBlocks(await this.#blocks(request, peer)) : this.#manifest(request),
        )
      }
      throw new Error('the other node is not a member')
    } catch (err) {
      stream.abort(toError(err))
    }
  }

  #manifest({ cids, limit }: Request): Uint8Array {
    const rows = this.#components.store.index.manifest(cids, Math.min(limit, MAX_CIDS))
    return MANIFEST.encode(rows.map((row) => ({ cid: cidOfRow(row), size: row.length })))
  }

  /** Does not check the hashes, because the receiver does. */
  async #blocks({ cids, acceptsReferrals }: Request, peer: string): Promise<Blocks> {
    const { store, isMember, isPending } = this.#components
    const referrals = new Map<string, number[]>()
    const pending: number[] = []
    const rows = cids.map(({ multihash }, position) => {
      const key = multihashKey(multihash)
      const row = store.index.location(multihash.bytes)
      const receiver = this.#receivers.get(key) ?? this.#olderReceivers.get(key) ?? peer
      if (row === undefined) {
        if (isPending(key)) pending.push(position)
      } else if (acceptsReferrals && receiver !== peer && isMember(receiver)) {
        if (!referrals.has(receiver)) referrals.set(receiver, [])
        referrals.get(receiver)?.push(position)
        return undefined
      } else this.#remember(key, peer)
      return row
    })
    if (rows.reduce((sum, row) => sum + (row?.length ?? 0), 0) > MAX_BLOCK_BYTES)
      throw new RangeError('the request is too large')
    return {
      blocks: await Promise.all(rows.map(async (row) => (row ? store.disk.read(row).catch(() => NOTHING) : NOTHING))),
      referrals: [...referrals].map(([member, positions]) => ({ member, positions })),
      pending,
    }
  }

  #remember(key: string, peer: string): void {
    if (this.#receivers.set(key, peer).size < REMEMBERED_BLOCKS) return
    this.#olderReceivers = this.#receivers
    this.#receivers = new Map()
  }
}
