/** The stream for all calls to one peer. */
import { CorruptError, OverloadedError, type PeerId, PeerUnreachableError } from '@pinset/interface'

import { rpcFrame } from '../codec/rpc-codec.ts'
import { FrameStream } from '../frame-stream.ts'
import { clusterMismatch, greet } from '../handshake.ts'
import type { Side } from '../handshake.ts'
import { ENVELOPE_BYTES } from '../limits.ts'
import type { ByteStream, Link } from '../network/network.ts'
import type { ProtocolContext } from '../protocol-context.ts'
import { ownSide } from '../protocol-context.ts'
import { failureToError } from './rpc-errors.ts'

export interface CallInit {
  readonly method: string
  readonly timeoutMs: number
  readonly body: Uint8Array
}

interface Pending {
  readonly resolve: (body: Uint8Array) => void
  readonly reject: (err: Error) => void
}

export class RpcChannel {
  readonly link: Link
  readonly #context: ProtocolContext
  readonly #own: Side
  readonly #frames: FrameStream
  readonly #pending = new Map<number, Pending>()
  #other: Side | null = null
  #nextId = 1
  #release: (() => void) | null = null
  #retired = false

  static async open(context: ProtocolContext, link: Link, signal: AbortSignal): Promise<RpcChannel> {
    const own = ownSide(context)
    const channel = new RpcChannel(context, link, own, await link.openStream('rpc', signal))
    await channel.#greet(signal)
    return channel
  }

  private constructor(context: ProtocolContext, link: Link, own: Side, stream: ByteStream) {
    this.#context = context
    this.link = link
    this.#own = own
    const { limits, traffic } = context
    this.#frames = new FrameStream(stream, {
      maxFrameBytes: limits.maxHelloBytes,
      maxSendBytes: limits.maxSendBytes,
      maxQueuedBytes: limits.rpcOutboxBytes,
      maxQueuedFrames: limits.outboxFrames,
      traffic: traffic.rpc,
      stopping: context.stopping,
      onClose: (reason) => this.#closed(reason),
    })
  }

  get isOpen(): boolean {
    return this.#frames.isOpen
  }

  /** Why the two peers did not belong to the same cluster when the stream was opened; null if they did. */
  get mismatch(): string | null {
    return this.#other === null ? null : clusterMismatch(this.#own, this.#other)
  }

  /** @throws the error of the handler, {PeerUnreachableError}, {OverloadedError}, or the reason of the signal. */
  async call(init: CallInit, signal: AbortSignal): Promise<Uint8Array> {
    signal.throwIfAborted()
    const { limits } = this.#context
    if (this.#pending.size >= limits.rpcOutboundCalls)
      throw new OverloadedError(`${this.#pending.size} calls to ${this.link.remotePeer} are in flight`)
    const id = this.#takeId()
    if (!this.#frames.send(rpcFrame.encode({ kind: 'request', id, ...init }))) {
      if (this.isOpen) throw new OverloadedError(`${this.link.remotePeer} does not read its requests fast enough`)
      throw unreachable(this.link.remotePeer, null)
    }
    this.#release ??= this.#context.links.hold(this.link)
    return await new Promise<Uint8Array>((resolve, reject) => {
      const onAbort = (): void => {
        this.#frames.send(rpcFrame.encode({ kind: 'cancel', id }))
        this.#take(id)?.reject(signal.reason as Error)
      }
      const settle = (): void => signal.removeEventListener('abort', onAbort)
      this.#pending.set(id, {
        resolve: (body) => {
          settle()
          resolve(body)
        },
        reject: (err) => {
          settle()
          reject(err)
        },
      })
      signal.addEventListener('abort', onAbort)
    })
  }

  /** Accept no new calls, and close the stream once the others have their responses. */
  retire(): void {
    if (this.#pending.size === 0) this.#frames.finish()
    else this.#retired = true
  }

  async #greet(signal: AbortSignal): Promise<void> {
    try {
      this.#other = await greet(
        this.#context,
        { frames: this.#frames, own: this.#own, peer: this.link.remotePeer },
        signal,
      )
    } catch (err) {
      this.#frames.abort(err as Error)
      throw err
    }
    this.#frames.allowFrames(this.#context.limits.maxBodyBytes + ENVELOPE_BYTES)
    this.#frames.receive(
      (frame) => this.#received(frame),
      () => this.#frames.abort(new Error('the other side ended the stream')),
    )
  }

  #received(bytes: Uint8Array): void {
    const frame = rpcFrame.decode(bytes)
    switch (frame.kind) {
      case 'response':
        this.#take(frame.id)?.resolve(frame.body)
        break
      case 'failure':
        this.#take(frame.id)?.reject(failureToError(frame))
        break
      case 'request':
      case 'cancel':
        throw new CorruptError(`"${frame.kind}" came from the side that is called`)
    }
  }

  #take(id: number): Pending | undefined {
    const pending = this.#pending.get(id)
    this.#pending.delete(id)
    if (this.#pending.size === 0) {
      this.#release?.()
      this.#release = null
      if (this.#retired) this.#frames.finish()
    }
    return pending
  }

  #takeId(): number {
    do {
      this.#nextId = this.#nextId === 0xffff_ffff ? 1 : this.#nextId + 1
    } while (this.#pending.has(this.#nextId))
    return this.#nextId
  }

  #closed(reason: Error | null): void {
    for (const id of this.#pending.keys()) this.#take(id)?.reject(unreachable(this.link.remotePeer, reason))
  }
}

function unreachable(peer: PeerId, cause: Error | null): PeerUnreachableError {
  return new PeerUnreachableError(
    `the connection to ${peer} broke before it answered; the request may have taken effect`,
    peer,
    { cause },
  )
}
