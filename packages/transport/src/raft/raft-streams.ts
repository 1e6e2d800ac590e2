/**
 * The Raft protocol: a sender for each peer, the streams that other peers open, and the timer for both.
 *
 * Each peer has one inbound stream at a time. A new stream replaces the old one, so that messages keep their order. An
 * invalid frame ends its stream.
 *
 * Heartbeats show that a leader and its followers run. Between two followers, keep-alive frames show this. They get
 * rarer as the cluster grows, because the number of pairs grows with the square of the members.
 */
import type { PeerId } from '@pinset/interface'
import { InvariantViolation, type RaftTransportHandler } from '@pinset/raft'

import type { Hello } from '../codec/hello-codec.ts'
import { decodeRaftFrame, encodeRaftMessage } from '../codec/raft-codec.ts'
import type { StreamedMessage } from '../codec/raft-codec.ts'
import { admit } from '../handshake.ts'
import type { FrameStream } from '../network/frame-stream.ts'
import type { ByteStream, Connection } from '../network/network.ts'
import { createFrameStream, type ProtocolContext } from '../protocol-context.ts'
import { orderOf } from './message-order.ts'
import { RaftSender } from './raft-sender.ts'

/** A connection is closed after this many election timeouts without a frame. */
const SILENT_ELECTION_TIMEOUTS = 10
/** The keep-alive frames that a peer sends to all members together, in one election timeout. */
const KEEP_ALIVES = 3
/** The longest pause between two keep-alive frames, in election timeouts. */
const MAX_KEEP_ALIVE_PAUSE_ELECTION_TIMEOUTS = 4

interface Inbound {
  readonly frames: FrameStream
  readonly connection: Connection
  readonly hello: Hello
  /** The last frame was no message, so the next one may take `#keepAliveMs`. */
  isKeptAlive: boolean
}

export class RaftStreams {
  readonly #context: ProtocolContext
  readonly #handler: RaftTransportHandler
  readonly #senders = new Map<PeerId, RaftSender>()
  readonly #inbound = new Map<PeerId, Inbound>()
  readonly #unreachable = new Set<PeerId>()
  #reporting: NodeJS.Immediate | null = null
  #ticker: NodeJS.Timeout | null = null
  #lastTickMs = 0
  #keepAliveMs = 0

  constructor(context: ProtocolContext, handler: RaftTransportHandler) {
    this.#context = context
    this.#handler = handler
  }

  start(): void {
    this.#lastTickMs = performance.now()
    this.#ticker = setInterval(() => this.#tick(), Math.max(10, this.#context.electionTimeoutMs / 4))
  }

  stop(): void {
    if (this.#ticker !== null) clearInterval(this.#ticker)
    if (this.#reporting !== null) clearImmediate(this.#reporting)
  }

  send(message: StreamedMessage): void {
    if (this.#context.stopping.aborted) return

    const frame = encodeRaftMessage(message)
    // The limits of `raft` prevent this. Such a message could never be sent, and the follower would never catch up.
    if (frame.byteLength > this.#context.limits.maxFrameBytes) {
      throw new InvariantViolation(
        `a ${message.kind} of ${frame.byteLength} bytes is over the frame limit of ${this.#context.limits.maxFrameBytes}`,
      )
    }

    this.#sender(message.to as PeerId).send(frame, orderOf(message))
  }

  accept(stream: ByteStream, connection: Connection): void {
    const { limits, logger } = this.#context
    const peer = connection.remotePeer
    const frames = createFrameStream(this.#context, 'raft', stream, {
      maxQueuedBytes: limits.maxHelloBytes,
      // On a slow line, one frame may take longer than an election timeout.
      onProgress: () => {
        if (this.#inbound.get(peer)?.connection === connection) this.#context.connections.heard(peer)
      },
      onClose: (reason) => {
        if (this.#inbound.get(peer)?.frames === frames) this.#inbound.delete(peer)
        if (reason !== null) logger.debug('A Raft stream ended', { peer, reason: reason.message })
      },
    })

    this.#admit(frames, connection).catch((err: unknown) => frames.abort(err as Error))
  }

  /** Whether the peer has an open stream to this peer. Then it sends frames regularly. */
  isReceiving(peer: PeerId): boolean {
    return this.#inbound.has(peer)
  }

  /** The part of the silence of this peer that is only the pause between its keep-alive frames. */
  graceMs(peer: PeerId): number {
    return this.#inbound.get(peer)?.isKeptAlive === true ? this.#keepAliveMs : 0
  }

  connectionChanged(peer: PeerId, connection: Connection | null): void {
    if (connection === null) this.#lost(peer)
    if (this.#senders.has(peer) || (connection !== null && this.#context.connections.isWanted(peer))) {
      this.#sender(peer).connectionChanged(connection)
    }
  }

  /** The members have changed. */
  peersChanged(peers: readonly PeerId[]): void {
    for (const peer of peers) this.#sender(peer).wake()
  }

  /** Closes connections on which nothing has arrived for a long time. The other side sends keep-alive frames. */
  #closeSilentConnections(silentMs: number): void {
    for (const [peer, inbound] of this.#inbound) {
      if ((this.#context.connections.sinceHeardMs(peer) ?? 0) < silentMs) continue

      this.#context.logger.info('A peer was silent for too long; its connection is closed', { peer })
      inbound.connection.close()
      inbound.frames.abort(new Error('nothing was heard for too long'))
    }
  }

  async #admit(frames: FrameStream, connection: Connection): Promise<void> {
    const other = await admit(this.#context, { protocol: 'raft', frames, connection })
    if (other === null) return
    frames.allowFrames(this.#context.limits.maxFrameBytes)

    this.#inbound.get(other.peer)?.frames.abort(new Error('a newer stream has taken its place'))
    const inbound: Inbound = { frames, connection, hello: other.hello, isKeptAlive: false }
    this.#inbound.set(other.peer, inbound)

    this.#context.connections.raftStreamOn(connection)
    this.#context.connections.heard(other.peer)
    frames.receive(
      (frame) => this.#received(frame, inbound),
      () => frames.finish(),
    )
  }

  /** An error that is thrown here aborts the stream. */
  #received(frame: Uint8Array, inbound: Inbound): void {
    const { admission, connections, localPeer, logger, mesh, processes } = this.#context
    const peer = inbound.connection.remotePeer

    const refusal =
      processes.refusal(peer, inbound.hello) ??
      // Messages of a removed peer may still arrive, but not after it was added again with another database.
      (admission.isMember(peer) ? admission.refusal(peer, inbound.hello.storageId) : null)
    if (refusal !== null) throw new Error(refusal)

    let message
    try {
      message = decodeRaftFrame(frame, peer, localPeer, (report) => mesh.received(peer, report))
    } catch (err) {
      logger.warn('A peer sent an invalid Raft message; its stream is closed', { peer, err })
      throw err
    }

    connections.heard(peer)
    inbound.isKeptAlive = message === null
    if (message !== null) this.#handler.onMessage(message)
  }

  #sender(peer: PeerId): RaftSender {
    let sender = this.#senders.get(peer)
    if (sender === undefined) {
      sender = new RaftSender(this.#context, peer, () => this.#lost(peer))
      this.#senders.set(peer, sender)
    }
    return sender
  }

  /**
   * Reports that messages were lost: later, not within `send`, and at most once per peer and turn of the event loop.
   */
  #lost(peer: PeerId): void {
    if (this.#context.stopping.aborted) return

    this.#unreachable.add(peer)
    this.#reporting ??= setImmediate(() => {
      this.#reporting = null
      const peers = [...this.#unreachable]
      this.#unreachable.clear()

      for (const lost of peers) {
        this.#handler.onUnreachable(lost, this.#context.connections.inUse(lost) === null ? 'closed' : 'dropped')
      }
    })
  }

  #tick(): void {
    const nowMs = performance.now()
    const { electionTimeoutMs, connections, limits } = this.#context
    const others = connections.dialer.wanted().length
    this.#keepAliveMs = electionTimeoutMs * Math.min(others / KEEP_ALIVES, MAX_KEEP_ALIVE_PAUSE_ELECTION_TIMEOUTS)

    for (const [peer, sender] of this.#senders) {
      sender.tick(nowMs, this.#keepAliveMs)
      if (sender.isIdle && !connections.isWanted(peer) && connections.inUse(peer) === null) this.#senders.delete(peer)
    }

    // If this process was paused, the other peers were not silent: their messages are still to be read.
    const wasPaused = nowMs - this.#lastTickMs > 2 * electionTimeoutMs
    this.#lastTickMs = nowMs
    if (!wasPaused) {
      this.#closeSilentConnections(Math.max(limits.silentConnectionMs, SILENT_ELECTION_TIMEOUTS * electionTimeoutMs))
    }
  }
}
