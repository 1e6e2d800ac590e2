/**
 * Receives Raft messages on streams that other peers open.
 *
 * Each peer has one stream at a time. A new stream replaces the old one, so that messages keep their order. An invalid frame ends its stream.
 */
import type { PeerId } from '@pinset/interface'

import type { Hello } from '../codec/hello-codec.ts'
import { decodeRaftFrame } from '../codec/raft-codec.ts'
import type { StreamedMessage } from '../codec/raft-codec.ts'
import { admit } from '../handshake.ts'
import type { FrameStream } from '../network/frame-stream.ts'
import type { ByteStream, Link } from '../network/network.ts'
import { createFrameStream, type ProtocolContext } from '../protocol-context.ts'

interface Inbound {
  readonly frames: FrameStream
  readonly link: Link
  readonly hello: Hello
}

export class RaftReceiver {
  readonly #context: ProtocolContext
  readonly #onMessage: (message: StreamedMessage) => void
  readonly #inbound = new Map<PeerId, Inbound>()

  constructor(context: ProtocolContext, onMessage: (message: StreamedMessage) => void) {
    this.#context = context
    this.#onMessage = onMessage
  }

  accept(stream: ByteStream, link: Link): void {
    const { limits, logger } = this.#context
    const peer = link.remotePeer
    const frames = createFrameStream(this.#context, 'raft', stream, {
      maxQueuedBytes: limits.maxHelloBytes,
      onClose: (reason) => {
        if (this.#inbound.get(peer)?.frames === frames) this.#inbound.delete(peer)
        if (reason !== null) logger.debug('A Raft stream ended', { peer, reason: reason.message })
      },
    })
    this.#admit(frames, link).catch((err: unknown) => frames.abort(err as Error))
  }

  hasStream(peer: PeerId): boolean {
    return this.#inbound.has(peer)
  }

  /** Close connections on which nothing has arrived for a long time. The other side sends keep-alive frames. */
  closeSilentLinks(silentMs: number): void {
    for (const [peer, inbound] of this.#inbound) {
      if ((this.#context.links.sinceHeardMs(peer) ?? 0) < silentMs) continue
      this.#context.logger.info('A peer was silent for too long; its connection is closed', { peer })
      inbound.link.close()
      inbound.frames.abort(new Error('nothing was heard for too long'))
    }
  }

  async #admit(frames: FrameStream, link: Link): Promise<void> {
    const other = await admit(this.#context, { protocol: 'raft', frames, peer: link.remotePeer })
    if (other === null) return
    frames.allowFrames(this.#context.limits.maxFrameBytes)
    this.#inbound.get(other.peer)?.frames.abort(new Error('a newer stream has taken its place'))
    const inbound: Inbound = { frames, link, hello: other.hello }
    this.#inbound.set(other.peer, inbound)
    this.#context.links.raftStreamOn(link)
    this.#context.links.heard(other.peer)
    frames.receive(
      (frame) => this.#received(frame, inbound),
      () => frames.finish(),
    )
  }

  /** An error that is thrown here aborts the stream. */
  #received(frame: Uint8Array, inbound: Inbound): void {
    const { admission, links, localPeer, logger, memberLinks, processes } = this.#context
    const peer = inbound.link.remotePeer
    const refusal =
      processes.refusal(peer, inbound.hello) ??
      // Messages of a removed peer may still arrive, but not after it was added again with another database.
      (admission.isMember(peer) ? admission.refusal(peer, inbound.hello.storageId) : null)
    if (refusal !== null) throw new Error(refusal)
    let message
    try {
      message = decodeRaftFrame(frame, peer, localPeer, (report) => memberLinks.received(peer, report))
    } catch (err) {
      logger.warn('A peer sent an invalid Raft message; its stream is closed', { peer, err })
      throw err
    }
    links.heard(peer)
    if (message !== null) this.#onMessage(message)
  }
}
