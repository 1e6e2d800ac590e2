/**
 * A connected IPFS node: sends our requests to it, and the blocks that it requests.
 *
 * - At most `MAX_READS` blocks are read for a peer at the same time. At most `MAX_QUEUED_BYTES` and `MAX_PRESENCES`
 *   responses wait to be sent. So a slow peer needs little memory.
 * - Messages use the newest connection. After a change of address, older connections are dead but still open.
 * - If a requested block is missing, it is sent when it arrives. At most `MAX_MISSING` such requests are remembered.
 * - Each CID gets its own response, also if two CIDs have the same hash. The peer waits for both.
 * - For an outsider, a private block looks like a missing block.
 */
import type { Connection, Libp2p, PeerId, Stream } from '@libp2p/interface'
import { type Logger, toError } from '@pinset/interface'
import { cidKey } from '@pinset/model'
import type { FairQueue } from '@pinset/resources'
import * as lengthPrefixed from 'it-length-prefixed'
import type { CID } from 'multiformats/cid'
import { getDefaultHighWaterMark } from 'node:stream'
import { Uint8ArrayList } from 'uint8arraylist'

import type { Access } from '../access.ts'
import type { BlockStore } from '../blockstore/block-store.ts'
import { cidPrefix, varints } from './keys.ts'
import { type BitswapMessage, bitswapMessage, type Block, type Presence, type WantEntry } from './messages.ts'
import { MissingRequests } from './missing-requests.ts'

export const PROTOCOL = '/ipfs/bitswap/1.2.0'
export const WANT_BLOCK = 0
export const WANT_HAVE = 1
export const HAVE = 0
const DONT_HAVE = 1

const MAX_READS = 8
const MAX_QUEUED_BYTES = 4 << 20
/** Limit of block bytes in one message. Other nodes accept 4 MiB, and a block has at most 2 MiB. */
const MAX_MESSAGE_BYTES = 1 << 20
/** The same under an upload limit. The receiver can use a block only when its whole message has arrived. */
const MAX_LIMITED_MESSAGE_BYTES = 64 << 10
/**
 * A stream reports a drain whenever its socket has sent a full buffer, even if further bytes wait. Larger writes would
 * pile up in the buffers of libp2p. 1 KiB stays free for the headers of yamux and Noise.
 */
const MAX_WRITE_BYTES = getDefaultHighWaterMark(false) - 1024
const MAX_PRESENCES = 4096
const MAX_REQUESTS = 4096
const MAX_MISSING = 1024
/** Limit of entries in one message. Each needs about 50 bytes. */
const MAX_ENTRIES = 1024
/** If a peer only asks whether a block is here, a block up to this size is sent at once. */
const SMALL_BLOCK_BYTES = 1024
const OPEN_TIMEOUT_MS = 30_000
/** Time limit for one write. It may wait until a slow line has sent 1 MiB from the buffer of the socket. */
const SEND_TIMEOUT_MS = 300_000

/**
 * Protobuf writes these tags before `blocks` of a message, and before `prefix` and `data` of a block: number of the
 * field × 8 + 2.
 */
const TAG_BLOCK = 26
const TAG_PREFIX = 10
const TAG_DATA = 18

interface Request {
  readonly cid: CID
  readonly wantsBlock: boolean
  readonly sendDontHave: boolean
}

export interface RemotePeerComponents {
  readonly libp2p: Libp2p
  readonly store: Pick<BlockStore, 'get' | 'size'>
  readonly access: Pick<Access, 'isMember' | 'isPublic'>
  /** Undefined without an upload limit. */
  readonly outsiderQueue?: FairQueue | undefined
  readonly logger: Logger
}

export class RemotePeer {
  readonly id: PeerId
  /** Number of blocks that this node has requested from the peer and not received yet. */
  pending = 0
  heardAtMs = performance.now()
  /** When the last requested block arrived, and when it was requested. */
  lastBlock = { atMs: 0, askedAtMs: 0 }
  /** The time of the first request after the last bytes from the peer. */
  #askedAtMs: number | undefined
  readonly #components: RemotePeerComponents
  readonly #closed = new AbortController()
  // requests to send
  readonly #entries = new Map<string, WantEntry>()
  #presences: Presence[] = []
  #blocks: Block[] = []
  #queuedBytes = 0
  #isSending = false
  #connection: Connection | undefined
  /** Aborted when another connection replaces `#connection`. */
  #replaced = new AbortController()
  #stream: Stream | undefined
  // requests of the peer, by `cidKey`
  readonly #requests = new Map<string, Request>()
  readonly #missing = new MissingRequests<Request>(MAX_MISSING)
  #reads = 0

  constructor(components: RemotePeerComponents, id: PeerId) {
    this.#components = components
    this.id = id
  }

  /** How long the peer has not answered a request. */
  get unansweredMs(): number {
    return this.#askedAtMs === undefined ? 0 : performance.now() - this.#askedAtMs
  }

  /** Call this when bytes from the peer arrive. */
  heard(): void {
    this.heardAtMs = performance.now()
    this.#askedAtMs = undefined
  }

  /**
   * Call this at the start, and when a connection opens or closes.
   *
   * @returns true if earlier messages may be lost, and can be sent again.
   */
  useNewestConnection(): boolean {
    const newest = this.#components.libp2p.getConnections(this.id).findLast(({ status }) => status === 'open')
    if (newest === this.#connection) return false

    this.#connection = newest
    this.#replaced.abort(new Error('there is a newer connection'))
    this.#replaced = new AbortController()

    // If the old connection works, it still delivers what the stream has buffered.
    const old = this.#stream
    this.#stream = undefined
    old?.close({ signal: AbortSignal.timeout(SEND_TIMEOUT_MS) }).catch((err: unknown) => old.abort(toError(err)))
    return newest !== undefined
  }

  /** Requests a block, or only asks whether the peer has it. */
  want(cid: CID, kind: typeof WANT_BLOCK | typeof WANT_HAVE): void {
    this.#askedAtMs ??= performance.now()
    this.#queue({ cid, priority: 1, isCancelled: false, kind, sendDontHave: true })
  }

  cancel(cid: CID): void {
    this.#queue({ cid, priority: 1, isCancelled: true, kind: WANT_BLOCK, sendDontHave: false })
  }

  /** Takes a list of requests from the peer. */
  receive(entries: readonly WantEntry[], isFull: boolean): void {
    if (isFull) {
      this.#requests.clear()
      this.#missing.clear()
    }

    for (const { cid, isCancelled, kind, sendDontHave } of entries) {
      const key = cidKey(cid)
      this.#missing.delete(cid)
      if (isCancelled) {
        this.#requests.delete(key)
      } else if (this.#requests.size < MAX_REQUESTS) {
        this.#requests.set(key, { cid, wantsBlock: kind === WANT_BLOCK, sendDontHave })
      }
    }
    this.#serve()
  }

  /** Call this when a new block has arrived at this node. */
  offer(cid: CID): void {
    for (const request of this.#missing.waitingFor(cid)) this.#resume(request)
  }

  /** Serves the waiting requests that are allowed now. */
  offerAll(): void {
    for (const request of this.#missing.all()) {
      if (this.#components.store.size(request.cid) !== undefined) this.#resume(request)
    }
  }

  close(): void {
    this.#closed.abort(new Error('the connection has ended'))
    this.#stream?.abort(new Error('the connection has ended'))
    this.#requests.clear()
    this.#missing.clear()
  }

  /** Members are behind tunnels, which count their bytes already. */
  get #uploadQueue(): FairQueue | undefined {
    const { access, outsiderQueue } = this.#components
    return outsiderQueue === undefined || access.isMember(this.id.toString()) ? undefined : outsiderQueue
  }

  #mayGet(cid: CID): boolean {
    const { access } = this.#components
    return access.isMember(this.id.toString()) || access.isPublic(cid)
  }

  #resume(request: Request): void {
    if (!this.#mayGet(request.cid)) return

    this.#missing.delete(request.cid)
    this.#requests.set(cidKey(request.cid), request)
    this.#serve()
  }

  #queue(entry: WantEntry): void {
    this.#entries.set(cidKey(entry.cid), entry)
    this.#send()
  }

  #serve(): void {
    for (const [key, request] of this.#requests) {
      const isFull = this.#queuedBytes >= MAX_QUEUED_BYTES || this.#presences.length >= MAX_PRESENCES
      if (isFull || this.#reads >= MAX_READS) return
      this.#requests.delete(key)
      this.#reads += 1
      void this.#respond(request).finally(() => {
        this.#reads -= 1
        this.#serve()
      })
    }
  }

  async #respond(request: Request): Promise<void> {
    const { cid } = request
    const { store, logger } = this.#components
    let bytes: Uint8Array | undefined
    try {
      const size = this.#mayGet(cid) ? (request.wantsBlock ? 0 : store.size(cid)) : undefined
      if (size !== undefined && size > SMALL_BLOCK_BYTES) {
        this.#presences.push({ cid, kind: HAVE })
        this.#send()
        return
      }
      bytes = size === undefined ? undefined : await store.get(cid)
    } catch (err) {
      logger.warn('A block that another node wants cannot be read.', { cid: cid.toString(), err })
    }

    if (bytes !== undefined) {
      this.#blocks.push({ prefix: cidPrefix(cid), data: bytes })
      this.#queuedBytes += bytes.byteLength
    } else {
      this.#missing.add(request)
      if (request.sendDontHave) this.#presences.push({ cid, kind: DONT_HAVE })
    }
    this.#send()
  }

  #send(): void {
    if (this.#isSending || this.#closed.signal.aborted) return
    this.#isSending = true
    // Everything that is queued in this turn of the event loop is sent in one message.
    setImmediate(() => {
      void this.#sendAll().finally(() => {
        this.#isSending = false
        if (this.#hasMore()) this.#send() // added after the last message was taken
      })
    })
  }

  async #sendAll(): Promise<void> {
    try {
      for (let message = this.#take(); message !== undefined; message = this.#take()) {
        await this.#write(message)
        this.#serve()
      }
    } catch (err) {
      // The peer requests the blocks again if it still wants them.
      this.#stream?.abort(toError(err))
      this.#components.logger.debug('An IPFS node did not accept a message.', { ipfsPeer: this.id.toString(), err })
    }
  }

  #hasMore(): boolean {
    return this.#entries.size > 0 || this.#presences.length > 0 || this.#blocks.length > 0
  }

  #take(): BitswapMessage | undefined {
    if (!this.#hasMore()) return undefined

    const entries = [...this.#entries].slice(0, MAX_ENTRIES)
    for (const [key] of entries) this.#entries.delete(key)
    const presences = this.#presences
    this.#presences = []

    const maxBytes = this.#uploadQueue === undefined ? MAX_MESSAGE_BYTES : MAX_LIMITED_MESSAGE_BYTES
    let bytes = 0
    let count = 0
    for (const { data } of this.#blocks) {
      if (count > 0 && bytes + data.byteLength > maxBytes) break
      bytes += data.byteLength
      count += 1
    }
    this.#queuedBytes -= bytes
    const blocks = this.#blocks.splice(0, count)

    const wantList = entries.length === 0 ? null : { entries: entries.map(([, entry]) => entry), isFull: false }
    const isForMember = count > 0 && this.#components.access.isMember(this.id.toString())
    return { wantList, blocks, presences, isForMember }
  }

  /** If a newer connection interrupts the message, it is sent again on that connection. */
  async #write(message: BitswapMessage): Promise<void> {
    const frame = lengthPrefixed.encode.single(encodeMessage(message))
    const queue = message.blocks.length === 0 ? undefined : this.#uploadQueue

    for (;;) {
      const replaced = this.#replaced.signal
      try {
        const stream = this.#stream?.status === 'open' ? this.#stream : await this.#openStream(replaced)
        if (queue === undefined) return await sendInSlices(stream, frame, replaced)

        for await (const [start, end] of queue.slices(frame.byteLength, this.#closed.signal)) {
          await sendInSlices(stream, frame.sublist(start, end), replaced)
        }
        return
      } catch (err) {
        if (!replaced.aborted) throw err
      }
    }
  }

  async #openStream(replaced: AbortSignal): Promise<Stream> {
    if (this.#connection === undefined) throw new Error('not connected')

    const signal = AbortSignal.any([this.#closed.signal, replaced, AbortSignal.timeout(OPEN_TIMEOUT_MS)])
    const stream = await this.#connection.newStream(PROTOCOL, { signal })
    if (signal.aborted) stream.abort(toError(signal.reason))
    if (stream.status !== 'open') throw new Error('the new stream has ended')

    this.#stream = stream
    return stream
  }
}

async function sendInSlices(stream: Stream, bytes: Uint8ArrayList, signal: AbortSignal): Promise<void> {
  for (let start = 0; start < bytes.byteLength; start += MAX_WRITE_BYTES) {
    stream.send(bytes.sublist(start, Math.min(start + MAX_WRITE_BYTES, bytes.byteLength)))
    if (stream.writableNeedsDrain) await waitForDrain(stream, signal)
  }
}

/** Also rejects when the stream is aborted, as by `RemotePeer.close`. */
async function waitForDrain(stream: Stream, signal: AbortSignal): Promise<void> {
  // A fast download waits hundreds of times in a second. The timers of `AbortSignal.timeout` would stay for minutes.
  const timer = setTimeout(() => stream.abort(new Error('the peer takes no data')), SEND_TIMEOUT_MS).unref()
  try {
    while (stream.writableNeedsDrain) await stream.onDrain({ signal })
  } finally {
    clearTimeout(timer)
  }
}

/** Does the same as `bitswapMessage.encode`, but does not copy the blocks. */
function encodeMessage({ blocks, ...rest }: BitswapMessage): Uint8ArrayList {
  const message = new Uint8ArrayList(bitswapMessage.encode({ ...rest, blocks: [] }))
  for (const { prefix, data } of blocks) {
    const dataHead = varints(TAG_DATA, data.byteLength)
    const prefixHead = varints(TAG_PREFIX, prefix.byteLength)
    const size = prefixHead.byteLength + prefix.byteLength + dataHead.byteLength + data.byteLength
    const parts = [varints(TAG_BLOCK, size), prefixHead, prefix, dataHead, data]
    message.append(...(parts as Uint8Array<ArrayBuffer>[]))
  }
  return message
}
