/**
 * Exchanges blocks with all connected nodes that support Bitswap 1.2.0.
 *
 * Why not `@helia/bitswap`: it asks all peers for every block, never cancels a request, and does not limit its memory.
 */
import type { Connection, Libp2p, PeerId, Stream } from '@libp2p/interface'
import { checkHash, findEmptyBlock, IDENTITY, isLeaf, multihashKey, multihashOf } from '@pinset/dag'
import { type Logger, toError } from '@pinset/interface'
import { attempt } from '@pinset/model'
import type { FairQueue } from '@pinset/resources'
import * as lengthPrefixed from 'it-length-prefixed'
import type { CID } from 'multiformats/cid'

import type { Access } from '../access.ts'
import type { BlockStore, Transfer } from '../blockstore/block-store.ts'
import { NodeError } from '../errors.ts'
import { Gateways } from './gateways.ts'
import { readHashFunction } from './keys.ts'
import { type BitswapMessage, bitswapMessage } from './messages.ts'
import { HAVE, PROTOCOL, RemotePeer } from './remote-peer.ts'
import { type BlockSource, type Search, type Session, Wants } from './wants.ts'

const MAX_MESSAGE_BYTES = 4 << 20
/** Other implementations open a new stream for each message. */
const MAX_STREAMS = 1024
/**
 * Small blocks in flight for all sessions together, in addition to the slots of each session. Kubo ignores all but 1024
 * requests of a node.
 */
const EXTRA_SLOTS = 256
const CONNECTION_EVENTS = ['connection:open', 'connection:close'] as const

interface GetOptions {
  readonly transfer: Transfer
  readonly session: Session
  readonly signal: AbortSignal | undefined
}

export interface BitswapComponents {
  readonly libp2p: Libp2p
  readonly store: BlockStore
  readonly access: Access
  readonly outsiderQueue?: FairQueue | undefined
  readonly logger: Logger
}

export class Bitswap {
  readonly gateways: Gateways
  readonly #components: BitswapComponents
  readonly #peers = new Map<string, RemotePeer>()
  /** The peers by id, and the gateways by URL. */
  readonly #sources = new Map<string, BlockSource>()
  readonly #wants: Wants
  #freeExtraSlots = EXTRA_SLOTS
  #topology: string | undefined

  constructor(components: BitswapComponents, init: { readonly search: Search }) {
    this.#components = components
    const { libp2p, access, store, logger } = components
    const onDead = (name: string): void => {
      const id = this.#peers.get(name)?.id
      if (id === undefined) return
      logger.info('An IPFS node no longer answers; the connection is closed.', { ipfsPeer: name })
      for (const connection of libp2p.getConnections(id)) connection.abort(new Error('the peer does not answer'))
    }
    // Without its mark, a block only stays private. So a full disk must not fail a read.
    const onForeign = (cid: CID): void => attempt(() => store.markForeign([cid]))
    this.#wants = new Wants({ peers: this.#sources, access }, { ...init, onDead, onForeign })
    this.gateways = new Gateways({ wants: this.#wants, sources: this.#sources, store, logger })
  }

  async start(): Promise<void> {
    const { libp2p } = this.#components
    await libp2p.handle(PROTOCOL, (stream, connection) => void this.#receive(stream, connection), {
      maxInboundStreams: MAX_STREAMS,
      maxOutboundStreams: MAX_STREAMS,
    })
    for (const event of CONNECTION_EVENTS) libp2p.addEventListener(event, this.#onConnectionChange)
    this.#topology = await libp2p.register(PROTOCOL, { onConnect: (id) => this.addPeer(id) })
  }

  async stop(reason: Error): Promise<void> {
    const { libp2p } = this.#components
    this.#wants.stop(reason)
    this.gateways.stop()
    if (this.#topology !== undefined) libp2p.unregister(this.#topology)
    for (const event of CONNECTION_EVENTS) libp2p.removeEventListener(event, this.#onConnectionChange)
    await libp2p.unhandle(PROTOCOL)
    for (const peer of this.#peers.values()) peer.close()
    this.#peers.clear()
  }

  /**
   * Returns a block from this node, or gets it from other nodes and stores it. Waits without a time limit.
   *
   * @throws when the signal aborts, the node stops, the hash cannot be checked, or `Transfer.put` fails.
   */
  async get(cid: CID, options: GetOptions): Promise<Uint8Array> {
    const { limit, smallBlocks } = options.session
    if (this.#freeExtraSlots === 0 || !smallBlocks.has(cid)) return await limit(() => this.#get(cid, options))

    this.#freeExtraSlots -= 1
    try {
      return await this.#get(cid, options)
    } finally {
      this.#freeExtraSlots += 1
    }
  }

  async #get(cid: CID, options: GetOptions): Promise<Uint8Array> {
    options.signal?.throwIfAborted()
    checkHash(cid)
    const here = await this.#components.store.get(cid)
    if (here !== undefined) return here

    const bytes = findEmptyBlock(cid) ?? (await this.#wants.get(cid, options.session, options.signal))
    await options.transfer.put(cid, bytes)
    // Outsiders may be asked for its links as soon as the index has them.
    if (!isLeaf(cid, bytes)) await options.transfer.flush()
    return bytes
  }

  /** Waits until an outsider has sent a stored block. Give a session with `skipsMembers`. */
  async proveForeign(cid: CID, session: Session, signal: AbortSignal): Promise<void> {
    if (cid.multihash.code === IDENTITY || this.#components.access.isForeign(cid)) return
    await session.limit(() => this.#wants.get(cid, session, signal))
  }

  /** See `Wants.askHas`. */
  askHas(source: string, roots: readonly CID[], signal: AbortSignal): Promise<CID[]> {
    return this.#wants.askHas(source, roots, signal)
  }

  /** Gives a new block to everybody who waits for it, here and on other nodes. */
  offer(cid: CID, bytes: Uint8Array): void {
    this.#wants.stored(cid, bytes)
    for (const peer of this.#peers.values()) peer.offer(cid)
  }

  /** Call this when nodes have got more rights. Requests that were held back are sent and served now. */
  reconsider(): void {
    for (const id of this.#components.libp2p.getPeers()) this.#addIfMember(id)
    this.#wants.askAgain()
    for (const peer of this.#peers.values()) peer.offerAll()
  }

  /** Call this when bytes from a node arrive. On a slow line, a whole message can take a minute. */
  heard(id: PeerId): void {
    this.#peers.get(id.toString())?.heard()
  }

  readonly #onConnectionChange = ({ detail }: CustomEvent<Connection>): void => {
    const id = detail.remotePeer
    const name = id.toString()
    // The topology would report only the nodes that the peer store of libp2p knows.
    if (!this.#components.libp2p.getConnections(id).some(({ status }) => status === 'open')) this.#disconnected(id)
    else if (this.#peers.get(name)?.useNewestConnection() === true) this.#wants.connected(name)
    else this.#addIfMember(id)
  }

  /** Does not wait for the protocol `identify`. libp2p tries it only once, and gives a busy node only five seconds. */
  #addIfMember(id: PeerId): void {
    if (this.#components.access.isMember(id.toString())) this.addPeer(id)
  }

  /** Starts to exchange blocks with a connected node. */
  addPeer(id: PeerId): void {
    const name = id.toString()
    if (this.#peers.has(name)) return

    const peer = new RemotePeer(this.#components, id)
    if (!peer.useNewestConnection()) return
    this.#peers.set(name, peer)
    this.#sources.set(name, peer)
    this.#wants.connected(name)
  }

  #disconnected(id: PeerId): void {
    const name = id.toString()
    this.#peers.get(name)?.close()
    this.#peers.delete(name)
    this.#sources.delete(name)
    this.#wants.disconnected(name)
  }

  async #receive(stream: Stream, connection: Connection): Promise<void> {
    const name = connection.remotePeer.toString()
    this.addPeer(connection.remotePeer) // the protocol `identify` may take longer than the first request

    try {
      for await (const frame of lengthPrefixed.decode(stream, { maxDataLength: MAX_MESSAGE_BYTES })) {
        this.#handle(name, bitswapMessage.decode(frame.subarray()))
      }
      await stream.close()
    } catch (err) {
      this.#components.logger.debug('A message of an IPFS node cannot be read.', { ipfsPeer: name, err })
      stream.abort(toError(err))
    }
  }

  #handle(name: string, message: BitswapMessage): void {
    for (const { prefix, data } of message.blocks) {
      const { code, length } = readHashFunction(prefix)
      const multihash = multihashOf(code, data, length)
      if (multihash === undefined) throw new NodeError('a block has an unknown hash function')
      this.#wants.receiveBlock(name, multihashKey(multihash), data, message)
    }
    for (const { cid, kind } of message.presences) this.#wants.receivePresence(name, cid, kind === HAVE)
    const { wantList } = message
    if (wantList !== null) this.#peers.get(name)?.receive(wantList.entries, wantList.isFull)
  }
}
