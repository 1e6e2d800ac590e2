/**
 * Copies the missing blocks of a DAG from another member, on one libp2p stream. dag_transfer.proto has the messages.
 *
 * Each round asks for a manifest of the blocks below the missing ones, and then for those blocks that are not stored.
 * So 4,096 blocks need two round trips, however deep they are, and a new version costs only its changes.
 */
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { type LengthPrefixedStream, lpStream } from '@libp2p/utils'
import { isBlockOf, MAX_BLOCK_BYTES } from '@pinset/dag'
import type { Logger } from '@pinset/interface'
import { cidFromBytes } from '@pinset/model'
import { createPlainCodec, pb } from '@pinset/protocol'
import type { CID } from 'multiformats/cid'

import { varints } from '../bitswap/keys.ts'
import { cidOfRow } from '../blockstore/block-index.ts'
import type { BlockStore, Transfer } from '../blockstore/block-store.ts'
import { toError } from '../errors.ts'

const PROTOCOL = '/pinset/dag/1.0.0'
const MAX_CIDS = 4096
/** The length of the first manifest. The next ones are longer if most of their blocks are new. */
const MIN_CIDS = 256
const GROWTH = 16
const MAX_LIST_BYTES = 1 << 20
/** A response has at most this many bytes of blocks, or one block. */
const BATCH_BYTES = 1 << 20
const MAX_RESPONSE_BYTES = MAX_BLOCK_BYTES + (64 << 10)
/** Requests without a response. This limits the memory of both nodes, and allows 40 MB/s at a round trip of 100 ms. */
const WINDOW = 4
const MAX_STREAMS = 64
/** Streams to one member for one DAG. Each new connection of the member ends a stream. */
const MAX_ATTEMPTS = 3
/** Field 1 of `DagBlocks`, with a length. */
const TAG_BLOCK = 0x0a
/** The stream fails if the other node sends nothing for this time while a response is due. */
const IDLE_MS = 12_000
/** The sender waits longer, because its responses may be in the queue of a slow line. */
const SERVER_IDLE_MS = 120_000

export interface DagTransferComponents {
  readonly libp2p: Libp2p
  readonly store: BlockStore
  readonly logger: Logger
  readonly isMember: (peer: string) => boolean
}

export interface PullOptions {
  readonly transfer: Transfer
  readonly signal: AbortSignal
  /** Called with the size of each new block. */
  readonly onBlock: (bytes: number) => void
}

interface Listed {
  readonly cid: CID
  readonly size: number
}

/** The other node has failed. Errors of this node's disk end the pin instead. */
class StreamError extends Error {}

export class DagTransfer {
  readonly #components: DagTransferComponents

  constructor(components: DagTransferComponents) {
    this.#components = components
  }

  async start(): Promise<void> {
    await this.#components.libp2p.handle(PROTOCOL, (stream, connection) => this.#serve(stream, connection), {
      maxInboundStreams: MAX_STREAMS,
      maxOutboundStreams: MAX_STREAMS,
    })
  }

  /**
   * Fetches the missing blocks of a DAG that connected members have.
   *
   * @param sources - nodes that have the root. They are asked first. If there are only non-members, nobody is asked.
   */
  async pull(root: CID, sources: ReadonlySet<string>, options: PullOptions): Promise<void> {
    const { libp2p, store, isMember } = this.#components
    if (sources.size > 0 && ![...sources].some(isMember)) return
    const members = new Set([...sources, ...libp2p.getPeers().map(String)].filter(isMember))
    for (const member of members)
      for (let attempt = 0; attempt < MAX_ATTEMPTS && !store.isComplete(root); attempt += 1)
        if ((await this.#pullFrom(member, root, options)) === 'ended') break
  }

  /** `interrupted`: there is a newer connection. After a change of address, the older ones are dead. */
  async #pullFrom(member: string, root: CID, options: PullOptions): Promise<'ended' | 'interrupted'> {
    const { libp2p, logger } = this.#components
    const [connection] = libp2p
      .getConnections()
      .filter(({ remotePeer }) => remotePeer.toString() === member)
      .sort((a, b) => b.timeline.open - a.timeline.open)
    if (connection === undefined) return 'ended'
    const replaced = new AbortController()
    const onConnection = ({ detail }: CustomEvent<Connection>): void => {
      if (detail.remotePeer.equals(connection.remotePeer)) replaced.abort()
    }
    const signal = AbortSignal.any([options.signal, replaced.signal])
    libp2p.addEventListener('connection:open', onConnection)
    try {
      const stream = await connection
        .newStream(PROTOCOL, { signal: AbortSignal.any([signal, AbortSignal.timeout(IDLE_MS)]) })
        .catch((cause: unknown) => Promise.reject(new StreamError('no stream; Kubo lacks this protocol', { cause })))
      using channel = new Channel(stream, IDLE_MS, signal)
      for (let fetched = await this.#round(root, MIN_CIDS, channel, options); fetched > 0;)
        fetched = await this.#round(root, Math.min(MAX_CIDS, Math.max(MIN_CIDS, fetched * GROWTH)), channel, options)
    } catch (err) {
      options.signal.throwIfAborted()
      if (!(err instanceof StreamError)) throw err
      logger.debug('A member does not send a DAG', { ipfsPeer: member, err })
      await options.transfer.flush()
    } finally {
      libp2p.removeEventListener('connection:open', onConnection)
    }
    return replaced.signal.aborted ? 'interrupted' : 'ended'
  }

  /** @returns the number of requested blocks, or 0 if no missing block of the DAG has come. */
  async #round(root: CID, limit: number, channel: Channel, { transfer, onBlock }: PullOptions): Promise<number> {
    const { store } = this.#components
    const absent = store.index.missing(root, limit / 2).filter((cid) => store.size(cid) === undefined)
    if (absent.length === 0) return 0
    await channel.write(REQUEST.encode({ wantsBlocks: false, cids: absent, limit }))
    const wanted = (await channel.read(MANIFEST.decode)).filter(({ cid }) => store.size(cid) === undefined)
    const batches = batchesOf(wanted)
    let requested = 0
    for (const [at, cids] of batches.entries()) {
      for (; requested < Math.min(at + WINDOW, batches.length); requested += 1)
        await channel.write(REQUEST.encode({ wantsBlocks: true, cids: batches[requested] ?? [], limit }))
      const blocks = await channel.read(BLOCKS.decode)
      for (const [place, cid] of cids.entries()) {
        const bytes = blocks[place]
        // Bitswap asks for a wrong block again. Then the sender checks its hash, and learns of the damage.
        if (bytes === undefined || bytes.byteLength > MAX_BLOCK_BYTES || !isBlockOf(cid, bytes)) continue
        await transfer.put(cid, bytes)
        onBlock(bytes.byteLength)
      }
    }
    await transfer.flush()
    return absent.some((cid) => store.size(cid) !== undefined) ? wanted.length : 0
  }

  async #serve(stream: Stream, { remotePeer }: Connection): Promise<void> {
    const { store, isMember } = this.#components
    try {
      using channel = new Channel(stream, SERVER_IDLE_MS)
      while (isMember(remotePeer.toString())) {
        const { wantsBlocks, cids, limit } = await channel.read(REQUEST.decode)
        const manifest = (): Listed[] =>
          store.index.manifest(cids, Math.min(limit, MAX_CIDS)).map((row) => ({ cid: cidOfRow(row), size: row.length }))
        await channel.write(wantsBlocks ? encodeBlocks(await this.#read(cids)) : MANIFEST.encode(manifest()))
      }
    } catch {
      // The receiver ends each transfer by closing the stream.
    }
  }

  /** Does not check the hashes, because the receiver does. */
  async #read(cids: readonly CID[]): Promise<Uint8Array[]> {
    const { index, disk } = this.#components.store
    const rows = cids.map((cid) => index.location(cid.multihash.bytes))
    if (rows.reduce((sum, row) => sum + (row?.length ?? 0), 0) > MAX_BLOCK_BYTES)
      throw new RangeError('the request is too large')
    const none = new Uint8Array()
    return await Promise.all(rows.map(async (row) => (row ? await disk.read(row).catch(() => none) : none)))
  }
}

function batchesOf(blocks: readonly Listed[]): CID[][] {
  const batches: CID[][] = []
  let bytes = Infinity
  for (const { cid, size } of blocks) {
    bytes += size
    if (bytes <= BATCH_BYTES) batches.at(-1)?.push(cid)
    else {
      batches.push([cid])
      bytes = size
    }
  }
  return batches
}

/** Messages on a stream, with an idle timeout. Every failure is a `StreamError`. */
class Channel implements Disposable {
  readonly #stream: Stream
  readonly #messages: LengthPrefixedStream
  readonly #idleMs: number
  readonly #signal: AbortSignal | undefined
  #timer: NodeJS.Timeout | undefined

  constructor(stream: Stream, idleMs: number, signal?: AbortSignal) {
    this.#stream = stream
    this.#messages = lpStream(stream, { maxDataLength: MAX_RESPONSE_BYTES, maxBufferSize: WINDOW * MAX_RESPONSE_BYTES })
    this.#idleMs = idleMs
    this.#signal = signal
    for (const event of ['message', 'drain'] as const) stream.addEventListener(event, () => this.#timer?.refresh())
  }

  async read<Message>(decode: (bytes: Uint8Array) => Message): Promise<Message> {
    return await this.#wait(async (options) => decode((await this.#messages.read(options)).subarray()))
  }

  async write(bytes: Uint8Array): Promise<void> {
    await this.#wait((options) => this.#messages.write(bytes, options))
  }

  [Symbol.dispose](): void {
    this.#stream.abort(new Error('the transfer has ended'))
  }

  async #wait<Result>(work: (options: { readonly signal?: AbortSignal }) => Promise<Result>): Promise<Result> {
    this.#timer = setTimeout(() => this.#stream.abort(new Error('the other node sends nothing')), this.#idleMs)
    try {
      return await work(this.#signal === undefined ? {} : { signal: this.#signal })
    } catch (cause) {
      throw new StreamError(toError(cause).message, { cause })
    } finally {
      clearTimeout(this.#timer)
      this.#timer = undefined
    }
  }
}

const REQUEST = createPlainCodec(
  'a request for a DAG',
  pb.DagRequest,
  {
    decode: ({ wantsBlocks, cids, limit }) => ({ wantsBlocks, limit, cids: toCids(cids) }),
    encode: ({ wantsBlocks, cids, limit }) => ({ wantsBlocks, limit, cids: cids.map(({ bytes }) => bytes) }),
  },
  { maxBytes: MAX_LIST_BYTES },
)

const MANIFEST = createPlainCodec(
  'the manifest of a DAG',
  pb.DagManifest,
  {
    decode: ({ cids, sizes }): readonly Listed[] => toCids(cids).map((cid, at) => ({ cid, size: sizes[at] ?? 0 })),
    encode: (blocks) => ({ cids: blocks.map(({ cid }) => cid.bytes), sizes: blocks.map(({ size }) => size) }),
  },
  { maxBytes: MAX_LIST_BYTES },
)

const BLOCKS = createPlainCodec('blocks of a DAG', pb.DagBlocks, {
  decode: ({ blocks }): Uint8Array[] => blocks,
  encode: (blocks) => ({ blocks }),
})

/** Does the same as `BLOCKS.encode`, which copies each block three times. */
function encodeBlocks(blocks: readonly Uint8Array[]): Uint8Array {
  return Buffer.concat(blocks.flatMap((bytes) => [varints(TAG_BLOCK, bytes.byteLength), bytes]))
}

function toCids(list: readonly Uint8Array[]): readonly CID[] {
  if (list.length > MAX_CIDS) throw new RangeError(`more than ${MAX_CIDS} CIDs`)
  return list.map((bytes) => cidFromBytes(bytes))
}
