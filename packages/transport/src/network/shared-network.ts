/**
 * The network over a libp2p node that belongs to a program. Everybody may be able to connect to such a node.
 *
 * So the transport cannot use a raw connection of libp2p at once. One side opens an `auth` stream, on which both sides
 * prove that they know the secret. A `Connection` of the transport lasts as long as this stream. Without it, all other
 * streams of the group are aborted unread.
 *
 * The raw connections belong to the program, and other groups use them too. Closing a `Connection` ends only the
 * streams of this group.
 */
import type { Connection as RawConnection, Libp2p, Stream } from '@libp2p/interface'
import { isLoopback, Queue } from '@libp2p/utils'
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

import { rankOwnAddresses } from '../addresses.ts'
import type { TransportLimits } from '../limits.ts'
import { parseNodeAddress, withoutPeerId } from '../multiaddrs.ts'
import { createSigner } from '../signer.ts'
import { FrameStream } from './frame-stream.ts'
import { type GroupProtocols, protocolsOf } from './group.ts'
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

const PROOF_BYTES = 32
/** A cluster has two secrets while its secret is changed. */
const MAX_FRAME_BYTES = 16 * PROOF_BYTES
/** On one connection. A member needs one, but an ended stream may still count for a moment. */
const AUTH_STREAM_LIMITS = { maxInboundStreams: 4 }
/** At its limit of connections, libp2p closes those to peers with the lowest tags. */
const TAG_VALUE = 100
/** For all groups together, to stay below libp2p's limit for the streams of a new connection. */
const MAX_CONCURRENT_OPENS = 4

const openQueues = new WeakMap<RawConnection, Queue<Stream>>()

export interface SharedNetworkInit {
  readonly libp2p: Libp2p
  readonly group: string
  readonly secrets: readonly Uint8Array[]
  readonly limits: TransportLimits
}

export class SharedNetwork implements Network {
  readonly localPeer: PeerId
  readonly signer: Signer
  readonly #node: Libp2p
  readonly #group: string
  readonly #protocols: GroupProtocols
  readonly #limits: TransportLimits
  readonly #logger: Logger
  readonly #connections = new Map<RawConnection, Connection>()
  readonly #stopping = new AbortController()
  #secrets: readonly Uint8Array[]
  #handler: NetworkHandler | null = null

  constructor({ libp2p, group, secrets, limits }: SharedNetworkInit, logger: Logger) {
    this.localPeer = libp2p.peerId.toString() as PeerId
    this.signer = createSigner(privateKeyOf(libp2p))
    this.#node = libp2p
    this.#group = group
    this.#protocols = protocolsOf(group)
    this.#secrets = secrets
    this.#limits = limits
    this.#logger = logger
    setMaxListeners(0, this.#stopping.signal)
  }

  async start(handler: NetworkHandler): Promise<void> {
    if (this.#node.status !== 'started') throw new InvalidRequestError('start the libp2p node before its transport')
    if (this.#node.getProtocols().includes(this.#protocols.auth)) {
      throw new InvalidRequestError(
        `this libp2p node runs the group "${this.#group}" already; stop it, or choose another name with \`group\``,
      )
    }

    this.#handler = handler
    await this.#node.handle(this.#protocols.auth, (stream, raw) => this.#accept(stream, raw), AUTH_STREAM_LIMITS)

    for (const protocol of Object.keys(PROTOCOLS) as Protocol[]) {
      const onStream = (stream: Stream, raw: RawConnection): void => {
        const connection = this.#connections.get(raw)
        if (connection === undefined) stream.abort(new Error('the other peer has not proven the secret'))
        else handler.onStream(protocol, new Libp2pByteStream(stream), connection)
      }
      await this.#node.handle(this.#protocols[protocol], onStream, STREAM_LIMITS)
    }
  }

  async stop(): Promise<void> {
    this.#stopping.abort(new Error('the transport has stopped'))

    // After a refused start, the protocols belong to the other transport of this group.
    if (this.#handler !== null) await this.#node.unhandle(Object.values(this.#protocols))
  }

  async dial(peer: PeerId | null, addresses: readonly MultiaddrText[], stop: AbortSignal): Promise<Connection> {
    try {
      return await limitDial(stop, this.#limits.dialTimeoutMs, async (signal) => {
        const raw = await this.#dialRaw(peer, addresses, signal)
        return this.#connections.get(raw) ?? (await this.#open(raw, signal))
      })
    } catch (err) {
      const lacksGroup = err instanceof Error && err.name === 'UnsupportedProtocolError'
      const reason = lacksGroup ? `the node there does not run the group "${this.#group}"` : messageOf(err)
      throw new Error(`no connection to ${addresses.join(', ')}: ${reason}`, { cause: err })
    }
  }

  dialRelayed(): Promise<Connection> {
    return Promise.reject(new Error('members do not relay on the libp2p node of a program'))
  }

  discover(): null {
    return null
  }

  parseAddress(text: string): PeerAddress {
    return parseNodeAddress(text)
  }

  setSecrets(secrets: readonly Uint8Array[]): boolean {
    const isSame = Buffer.concat(secrets).equals(Buffer.concat(this.#secrets))
    this.#secrets = secrets
    return !isSame
  }

  listenAddresses(): readonly MultiaddrText[] {
    const all = this.#node.getMultiaddrs()
    const reachable = all.filter((address) => !isLoopback(address))
    return rankOwnAddresses((reachable.length > 0 ? reachable : all).map(String))
  }

  async #dialRaw(
    peer: PeerId | null,
    addresses: readonly MultiaddrText[],
    signal: AbortSignal,
  ): Promise<RawConnection> {
    if (peer !== null) {
      const targets = addresses.map((address) => textToMultiaddr(`${withoutPeerId(address)}/p2p/${peer}`))
      return await this.#node.dial(targets, { signal })
    }

    // Without a peer id, libp2p would connect again for each group, and the other node limits the rate of connections.
    const open = this.#node
      .getConnections()
      .find(({ status, remoteAddr }) => status === 'open' && addresses.includes(withoutPeerId(String(remoteAddr))))
    return open ?? (await this.#node.dial(addresses.map(textToMultiaddr), { signal }))
  }

  /** Sends a proof for each secret. The response has the proof of the other side for one of them, or is empty. */
  async #open(raw: RawConnection, signal: AbortSignal): Promise<Connection> {
    const stream = await openQueueOf(raw).add(() => raw.newStream(this.#protocols.auth, { signal }), { signal })

    return await this.#authenticate(stream, raw, async (frames, peer) => {
      frames.send(Buffer.concat(this.#secrets.map((secret) => this.#prove(secret, 'request', this.localPeer, peer))))

      const response = await frames.next(signal)
      if (!this.#secrets.some((secret) => includes(response, this.#prove(secret, 'response', peer, this.localPeer)))) {
        throw new Error('the peer there has another secret; give all members the same secret')
      }
    })
  }

  /** Responds with a proof only to a peer that has proven the secret first. */
  async #accept(stream: Stream, raw: RawConnection): Promise<void> {
    const signal = AbortSignal.timeout(this.#limits.handshakeMs)

    await this.#authenticate(stream, raw, async (frames, peer) => {
      const request = await frames.next(signal)
      const secret = this.#secrets.find((each) => includes(request, this.#prove(each, 'request', peer, this.localPeer)))
      if (secret !== undefined) {
        frames.send(this.#prove(secret, 'response', this.localPeer, peer))
        return
      }

      // The other side reads the refusal, and then ends the stream.
      frames.send(new Uint8Array(0))
      await frames.next(signal).catch(() => {})
      throw new Error('it has another secret')
    }).catch((err: unknown) => this.#logger.debug('A peer has not proven the secret', { err }))
  }

  /** libp2p has authenticated both peers. So a proof is useless between other peers, or in the other direction. */
  #prove(secret: Uint8Array, step: 'request' | 'response', from: PeerId, to: PeerId): Buffer {
    return createHmac('sha256', secret).update(`${this.#protocols.auth} ${step} ${from} ${to}`).digest()
  }

  /**
   * Gives the connection to the transport if `exchangeProofs` resolves. If both sides have opened an `auth` stream at
   * once, the connection ends with the first of them.
   */
  async #authenticate(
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

    // Nothing more is sent on this stream, so a frame ends it too.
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
        const stream = await openStream(raw, this.#protocols[protocol], signal)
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

    const ownProtocols = Object.values(this.#protocols)
    for (const stream of raw.streams.filter(({ protocol }) => ownProtocols.includes(protocol))) {
      stream.abort(new Error('the connection has ended'))
    }
    this.#tag(raw)

    // The caller of `close` may be in the middle of a loop over its connections.
    queueMicrotask(() => this.#handler?.onConnectionClosed(connection))
  }

  /** Tags the peer while this group uses it, so that outsiders cannot displace its raw connection. */
  #tag({ remotePeer }: RawConnection): void {
    const isConnected = this.#node.getConnections(remotePeer).some((raw) => this.#connections.has(raw))
    this.#node.peerStore
      .merge(remotePeer, { tags: { [`pinset/${this.#group}`]: isConnected ? { value: TAG_VALUE } : undefined } })
      .catch((err: unknown) => this.#logger.debug('A peer could not be tagged', { err }))
  }
}

function openQueueOf(raw: RawConnection): Queue<Stream> {
  const queue = openQueues.get(raw) ?? new Queue<Stream>({ concurrency: MAX_CONCURRENT_OPENS })
  openQueues.set(raw, queue)
  return queue
}

function includes(proofs: Uint8Array, proof: Uint8Array): boolean {
  for (let at = 0; at + PROOF_BYTES <= proofs.length; at += PROOF_BYTES) {
    if (timingSafeEqual(proofs.subarray(at, at + PROOF_BYTES), proof)) return true
  }
  return false
}
