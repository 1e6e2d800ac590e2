/**
 * The network over a libp2p node that belongs to a program. Everybody may be able to connect to such a node.
 *
 * So a connection is not a connection yet. One side opens a stream on which both sides prove that they know the secret
 * of the cluster. The connection lasts as long as this stream. Without a connection, all other streams of the transport
 * are aborted unread.
 *
 * The connections belong to the program. Closing a connection ends only the streams of the transport.
 */
import type { Connection as RawConnection, Libp2p, Stream } from '@libp2p/interface'
import { isLoopback } from '@libp2p/utils'
import {
  InvalidRequestError,
  type Logger,
  messageOf,
  type MultiaddrText,
  type PeerId,
  type Signer,
} from '@pinset/interface'
import { privateKeyOf, textToMultiaddr } from '@pinset/libp2p'
import { createHmac, timingSafeEqual } from 'node:crypto'
import { setMaxListeners } from 'node:events'

import type { TransportLimits } from '../limits.ts'
import { parseAnyMultiaddr, withoutPeerId } from '../multiaddrs.ts'
import { createSigner } from '../signer.ts'
import { FrameStream } from './frame-stream.ts'
import { Libp2pByteStream, openStream, STREAM_LIMITS } from './libp2p-stream.ts'
import {
  type Connection,
  type Network,
  type NetworkHandler,
  type PeerAddress,
  type Protocol,
  PROTOCOLS,
} from './network.ts'
import { limitDial } from './parallel-dial.ts'
import { ProtocolTraffic } from './traffic.ts'

export const AUTH_PROTOCOL = '/pinset/auth/1'
const OWN_PROTOCOLS: readonly string[] = [AUTH_PROTOCOL, ...Object.values(PROTOCOLS)]
const PROOF_BYTES = 32
/** A cluster has two secrets while its secret is changed. */
const MAX_FRAME_BYTES = 16 * PROOF_BYTES
/** On one connection. A member needs one, but an ended stream may still count for a moment. */
const AUTH_STREAM_LIMITS = { maxInboundStreams: 4 }
/** At its limit of connections, libp2p closes those to peers with the lowest tags. */
const TAG = 'pinset'

export interface SharedNetworkInit {
  readonly libp2p: Libp2p
  readonly secrets: readonly Uint8Array[]
  readonly limits: TransportLimits
}

export class SharedNetwork implements Network {
  readonly localPeer: PeerId
  readonly signer: Signer
  readonly #node: Libp2p
  readonly #limits: TransportLimits
  readonly #logger: Logger
  readonly #connections = new Map<RawConnection, Connection>()
  readonly #stopping = new AbortController()
  #secrets: readonly Uint8Array[]
  #handler: NetworkHandler | null = null

  constructor({ libp2p, secrets, limits }: SharedNetworkInit, logger: Logger) {
    this.localPeer = libp2p.peerId.toString() as PeerId
    this.signer = createSigner(privateKeyOf(libp2p))
    this.#node = libp2p
    this.#secrets = secrets
    this.#limits = limits
    this.#logger = logger
    setMaxListeners(0, this.#stopping.signal)
  }

  async start(handler: NetworkHandler): Promise<void> {
    if (this.#node.status !== 'started') throw new InvalidRequestError('start the libp2p node before its transport')
    if (this.#node.getProtocols().includes(AUTH_PROTOCOL)) {
      throw new InvalidRequestError('this libp2p node has a transport already; stop it, or use another node')
    }
    this.#handler = handler
    await this.#node.handle(AUTH_PROTOCOL, (stream, raw) => this.#accept(stream, raw), AUTH_STREAM_LIMITS)
    for (const protocol of Object.keys(PROTOCOLS) as Protocol[]) {
      const onStream = (stream: Stream, raw: RawConnection): void => {
        const connection = this.#connections.get(raw)
        if (connection === undefined) stream.abort(new Error('the other peer has not proven the secret'))
        else handler.onStream(protocol, new Libp2pByteStream(stream), connection)
      }
      await this.#node.handle(PROTOCOLS[protocol], onStream, STREAM_LIMITS)
    }
  }

  async stop(): Promise<void> {
    this.#stopping.abort(new Error('the transport has stopped'))
    if (this.#handler !== null) await this.#node.unhandle([...OWN_PROTOCOLS])
  }

  async dial(peer: PeerId, addresses: readonly MultiaddrText[], stop: AbortSignal): Promise<Connection> {
    try {
      const targets = addresses.map((address) => textToMultiaddr(`${withoutPeerId(address)}/p2p/${peer}`))
      return await limitDial(stop, this.#limits.dialTimeoutMs, async (signal) => {
        const raw = await this.#node.dial(targets, { signal })
        return this.#connections.get(raw) ?? (await this.#open(raw, signal))
      })
    } catch (err) {
      throw new Error(`no connection to ${addresses.join(', ')}: ${messageOf(err)}`, { cause: err })
    }
  }

  dialRelayed(): Promise<Connection> {
    return Promise.reject(new Error('members do not relay on the libp2p node of a program'))
  }

  discover(): null {
    return null
  }

  parseAddress(text: string): PeerAddress {
    const address = parseAnyMultiaddr(text)
    return { peerId: address.slice(address.lastIndexOf('/') + 1) as PeerId, address }
  }

  setSecrets(secrets: readonly Uint8Array[]): boolean {
    const isSame = Buffer.concat(secrets).equals(Buffer.concat(this.#secrets))
    this.#secrets = secrets
    return !isSame
  }

  listenAddresses(): readonly MultiaddrText[] {
    const all = this.#node.getMultiaddrs()
    const reachable = all.filter((address) => !isLoopback(address))
    const texts = (reachable.length > 0 ? reachable : all).map(String)
    // A member has room for only some addresses, so the direct ones come first.
    return texts.toSorted((a, b) => Number(a.includes('/p2p-circuit')) - Number(b.includes('/p2p-circuit')))
  }

  /** Sends a proof for each secret. The response has the proof of the other side for one of them, or is empty. */
  async #open(raw: RawConnection, signal: AbortSignal): Promise<Connection> {
    const stream = await raw.newStream(AUTH_PROTOCOL, { signal })
    return await this.#connection(stream, raw, async (frames, peer) => {
      frames.send(Buffer.concat(this.#secrets.map((secret) => prove(secret, 'request', this.localPeer, peer))))
      const response = await frames.next(signal)
      if (!this.#secrets.some((secret) => includes(response, prove(secret, 'response', peer, this.localPeer)))) {
        throw new Error('the peer there has another secret; give all members the same secret')
      }
    })
  }

  async #accept(stream: Stream, raw: RawConnection): Promise<void> {
    const signal = AbortSignal.timeout(this.#limits.handshakeMs)
    await this.#connection(stream, raw, async (frames, peer) => {
      const request = await frames.next(signal)
      const secret = this.#secrets.find((each) => includes(request, prove(each, 'request', peer, this.localPeer)))
      frames.send(secret === undefined ? new Uint8Array(0) : prove(secret, 'response', this.localPeer, peer))
      if (secret !== undefined) return
      // The other side reads the refusal, and then ends the stream.
      await frames.next(signal).catch(() => {})
      throw new Error('it has another secret')
    }).catch((err: unknown) => this.#logger.debug('A peer has not proven the secret', { err }))
  }

  /**
   * The connection becomes a connection if `exchangeProofs` resolves. If both sides have opened a stream at once, the
   * connection ends with the first of them.
   */
  async #connection(
    stream: Stream,
    raw: RawConnection,
    exchangeProofs: (frames: FrameStream, peer: PeerId) => Promise<void>,
  ): Promise<Connection> {
    let connection: Connection | null = null
    const frames = new FrameStream(new Libp2pByteStream(stream), {
      maxFrameBytes: MAX_FRAME_BYTES,
      maxSendBytes: MAX_FRAME_BYTES,
      maxQueuedBytes: MAX_FRAME_BYTES,
      maxQueuedFrames: 1,
      traffic: new ProtocolTraffic(),
      stopping: this.#stopping.signal,
      onClose: () => connection?.close(),
    })
    try {
      if (raw.encryption?.startsWith('/plaintext') === true) {
        throw new Error('the connection is not encrypted; give the libp2p node noise or TLS')
      }
      await exchangeProofs(frames, raw.remotePeer.toString() as PeerId)
      if (!frames.isOpen) throw new Error('the other peer has closed the connection')
    } catch (err) {
      frames.abort(err as Error)
      throw err
    }
    connection = this.#connections.get(raw) ?? this.#add(raw)
    const end = (): void => frames.abort(new Error('the connection has ended'))
    frames.receive(end, end)
    return connection
  }

  #add(raw: RawConnection): Connection {
    const connection: Connection = {
      remotePeer: raw.remotePeer.toString() as PeerId,
      openedBySelf: raw.direction === 'outbound',
      remoteAddress: raw.remoteAddr.toString(),
      relay: null,
      openStream: async (protocol, signal) => {
        const stream = await openStream(raw, protocol, signal)
        if (this.#connections.get(raw) !== connection) stream.abort(new Error('the connection has ended'))
        return stream
      },
      endCircuits: () => {},
      close: () => this.#remove(raw, connection),
    }
    this.#connections.set(raw, connection)
    this.#tag(raw)
    this.#handler?.onConnection(connection)
    return connection
  }

  #remove(raw: RawConnection, connection: Connection): void {
    if (this.#connections.get(raw) !== connection) return
    this.#connections.delete(raw)
    for (const stream of raw.streams.filter(({ protocol }) => OWN_PROTOCOLS.includes(protocol))) {
      stream.abort(new Error('the connection has ended'))
    }
    this.#tag(raw)
    // The caller of `close` may be in the middle of a loop over its connections.
    queueMicrotask(() => this.#handler?.onConnectionClosed(connection))
  }

  /** Tags the peer while it has a connection, so that outsiders cannot displace its connection. */
  #tag({ remotePeer }: RawConnection): void {
    const isConnected = this.#node.getConnections(remotePeer).some((raw) => this.#connections.has(raw))
    this.#node.peerStore
      .merge(remotePeer, { tags: { [TAG]: isConnected ? { value: 100 } : undefined } })
      .catch((err: unknown) => this.#logger.debug('A peer could not be tagged', { err }))
  }
}

/**
 * The connection has authenticated both peers. So a proof is of no use between other peers, or in the other direction.
 */
function prove(secret: Uint8Array, step: 'request' | 'response', from: PeerId, to: PeerId): Buffer {
  return createHmac('sha256', secret).update(`${AUTH_PROTOCOL} ${step} ${from} ${to}`).digest()
}

function includes(proofs: Uint8Array, proof: Uint8Array): boolean {
  for (let at = 0; at + PROOF_BYTES <= proofs.length; at += PROOF_BYTES) {
    if (timingSafeEqual(proofs.subarray(at, at + PROOF_BYTES), proof)) return true
  }
  return false
}
