/**
 * Serves the DAG transfer to members.
 *
 * The server remembers which member has got a block, and refers other members to this one. So a block crosses the
 * uplink of its source about once.
 */
import type { Stream } from '@libp2p/interface'
import { MAX_BLOCK_BYTES, multihashKey } from '@pinset/dag'
import { CorruptError, type Logger, NotAdmittedError } from '@pinset/interface'
import { sumBy } from '@pinset/model'
import { LRUCache } from 'lru-cache'

import { cidOfRow } from '../blockstore/block-index.ts'
import type { BlockStore } from '../blockstore/block-store.ts'
import type { Location } from '../blockstore/pack-files.ts'
import { BlockChannel, type ChannelListener } from './block-channel.ts'
import { BLOCKS, MANIFEST, MAX_CIDS, REQUEST, type Request, SMALL_BLOCK_BYTES } from './messages.ts'

/** The server remembers this many sent blocks. */
const REMEMBERED_BLOCKS = 32_768

export interface DagServerComponents {
  readonly store: BlockStore
  readonly listener: ChannelListener
  readonly logger: Logger
  readonly isMember: (peer: string) => boolean
  /** Whether this node is fetching the block with this multihash. */
  readonly isPending: (key: string) => boolean
}

export class DagServer {
  readonly #components: DagServerComponents
  /** The member that has got a block last, by multihash. */
  readonly #receivers = new LRUCache<string, string>({ max: REMEMBERED_BLOCKS })

  constructor(components: DagServerComponents) {
    this.#components = components
  }

  /** Responds until the channel ends. It has no time limit, because responses may wait on a slow line. */
  async serve(stream: Stream, peer: string): Promise<void> {
    const { isMember, listener, logger } = this.#components
    const channel = new BlockChannel(stream)
    try {
      if (isMember(peer)) await channel.accept(listener)
      while (isMember(peer)) {
        const request = REQUEST.decode((await channel.read()).message)
        if (!isMember(peer)) break

        if (!request.wantsBlocks) await channel.write(this.#manifest(request))
        else if (request.maxBytes > 0) await this.#sendSmall(channel, request)
        else await this.#sendBlocks(channel, request, peer)
      }
      throw new Error('the other node is not a member')
    } catch (err) {
      channel.close(err)
      logChannelEnd(logger, peer, err)
    }
  }

  #manifest({ cids, limit }: Request): Uint8Array {
    const rows = this.#components.store.index.manifest(cids, Math.min(limit, MAX_CIDS))
    return MANIFEST.encode(rows.map((row) => ({ cid: cidOfRow(row), size: row.length })))
  }

  /** Does not check the hashes, because the receiver does. */
  async #sendBlocks(channel: BlockChannel, { cids, acceptsReferrals }: Request, peer: string): Promise<void> {
    const { store, isMember, isPending } = this.#components
    const referrals = new Map<string, number[]>()
    const pending: number[] = []
    const rows = cids.map(({ multihash }, position) => {
      const key = multihashKey(multihash)
      const row = store.index.location(multihash.bytes)
      const receiver = this.#receivers.peek(key) ?? peer
      if (row === undefined) {
        if (isPending(key)) pending.push(position)
      } else if (acceptsReferrals && receiver !== peer && isMember(receiver)) {
        if (!referrals.has(receiver)) referrals.set(receiver, [])
        referrals.get(receiver)?.push(position)
        return undefined
      } else {
        this.#receivers.set(key, peer)
      }
      return row
    })

    const sizes = rows.map((row) => row?.length ?? 0)
    const bytes = sumBy(sizes, (size) => size)
    if (bytes > MAX_BLOCK_BYTES) throw new CorruptError(`a request for ${bytes} bytes of blocks is too large`)

    const message = { sizes, referrals: [...referrals].map(([member, positions]) => ({ member, positions })), pending }
    const locations = rows.filter((row) => row !== undefined)
    await channel.write(BLOCKS.encode({ ...message, unsentSizes: [] }), {
      bytes,
      fill: (body) => this.#readInto(body, locations),
    })
  }

  /** Sends the small blocks that fit, and the sizes of the others. */
  async #sendSmall(channel: BlockChannel, { cids, maxBytes }: Request): Promise<void> {
    const { index } = this.#components.store
    const limitBytes = Math.min(maxBytes, MAX_BLOCK_BYTES)
    const locations: Location[] = []
    const sizes: number[] = []
    const unsentSizes: number[] = []

    let bytes = 0
    for (const { multihash } of cids) {
      const row = index.location(multihash.bytes)
      const isSent = row !== undefined && row.length <= Math.min(SMALL_BLOCK_BYTES, limitBytes - bytes)
      sizes.push(isSent ? row.length : 0)
      unsentSizes.push(isSent ? 0 : (row?.length ?? 0))
      if (!isSent) continue

      locations.push(row)
      bytes += row.length
    }

    const message = BLOCKS.encode({ sizes, unsentSizes, referrals: [], pending: [] })
    await channel.write(message, { bytes, fill: (body) => this.#readInto(body, locations) })
  }

  /** A block that cannot be read is sent as zeros, so the receiver finds that its hash is wrong. */
  async #readInto(body: Uint8Array, locations: readonly Location[]): Promise<void> {
    let offset = 0
    const reads = locations.map(async (location) => {
      const part = body.subarray(offset, offset + location.length)
      offset += location.length
      const read = await this.#components.store.disk.read(location, part).catch(() => undefined)
      part.fill(0, read?.length ?? 0)
    })
    await Promise.all(reads)
  }
}

/** Channels end all the time. Only a wrong key or a malformed frame is worth a warning. */
export function logChannelEnd(logger: Logger, ipfsPeer: string, err: unknown): void {
  if (err instanceof CorruptError || err instanceof NotAdmittedError) {
    logger.warn('A channel for blocks was refused; check the version of the other peer, and the network', {
      ipfsPeer,
      err,
    })
  } else {
    logger.debug('A channel for blocks has ended', { ipfsPeer, err })
  }
}
