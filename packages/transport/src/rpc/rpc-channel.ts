/** The stream for all calls to one peer. */
import { CorruptError, OverloadedError, type PeerId, PeerUnreachableError, type RpcMethod } from '@pinset/interface'

import { rpcFrame } from '../codec/rpc-codec.ts'
import { clusterMismatch, greet } from '../handshake.ts'
import { ENVELOPE_BYTES } from '../limits.ts'
import type { FrameStream } from '../network/frame-stream.ts'
import type { ByteStream, Connection } from '../network/network.ts'
import { createFrameStream, type ProtocolContext } from '../protocol-context.ts'
import { failureToError } from './rpc-errors.ts'
import { NO_LIMIT_MS } from './time-limit.ts'

/**
 * A call that waits for its response. It has no `AbortSignal`, because creating one takes longer than the rest of a
 * call.
 */
export interface Call {
  readonly peer: PeerId
  readonly method: Omit<RpcMethod<never, unknown>, 'request' | 'response'>
  readonly body: Uint8Array
  readonly response: PromiseWithResolvers<Uint8Array>
  /** Tells the handler that the caller has given up. Null until the request is on its way. */
  cancel: ((reason: Error) => void) | null
}

export class RpcChannel {
  readonly connection: Connection
  readonly #context: ProtocolContext
  readonly #frames: FrameStream
  readonly #pending = new Map<number, Call>()
  #mismatch: string | null = null
  #nextId = 1
  /** Set while calls are pending. Until it is called, the connection is not closed as a spare one. */
  #release: (() => void) | null = null
  #isRetired = false

  static async open(context: ProtocolContext, connection: Connection, signal: AbortSignal): Promise<RpcChannel> {
    const channel = new RpcChannel(context, connection, await connection.openStream('rpc', signal))
    const frames = channel.#frames

    const { own, other } = await greet(context, { protocol: 'rpc', frames, connection }, signal)
    channel.#mismatch = clusterMismatch(own, other, context.advise)

    frames.allowFrames(context.limits.maxBodyBytes + ENVELOPE_BYTES)
    frames.receive(
      (frame) => channel.#received(frame),
      () => frames.abort(new Error('the other side ended the stream')),
    )
    return channel
  }

  private constructor(context: ProtocolContext, connection: Connection, stream: ByteStream) {
    this.#context = context
    this.connection = connection
    this.#frames = createFrameStream(context, 'rpc', stream, {
      maxQueuedBytes: context.limits.rpcOutboxBytes,
      onClose: (reason) => {
        for (const id of this.#pending.keys()) this.#take(id)?.reject(unreachable(connection.remotePeer, reason))
      },
    })
  }

  get isOpen(): boolean {
    return this.#frames.isOpen
  }

  /** Why the two peers did not belong to the same cluster when the stream was opened; null if they did. */
  get mismatch(): string | null {
    return this.#mismatch
  }

  /**
   * Sends the request, and later settles the response of the call.
   *
   * @throws {OverloadedError} when too many calls are pending, or too many bytes wait.
   * @throws {PeerUnreachableError} when the stream is closed.
   */
  send(call: Call): void {
    const { peer, method, body } = call
    if (this.#pending.size >= this.#context.limits.rpcOutboundCalls) {
      throw new OverloadedError(`${this.#pending.size} calls to ${peer} are in flight`)
    }

    const id = this.#takeId()
    const timeoutMs = Math.min(method.timeoutMs, NO_LIMIT_MS)
    const request = rpcFrame.encode({ kind: 'request', id, method: method.name, timeoutMs, body })
    if (!this.#frames.send(request)) {
      if (this.isOpen) throw new OverloadedError(`${peer} does not read its requests fast enough`)
      throw unreachable(peer, null)
    }

    this.#release ??= this.#context.connections.keepOpen(this.connection)
    this.#pending.set(id, call)

    call.cancel = () => {
      this.#frames.send(rpcFrame.encode({ kind: 'cancel', id }))
      this.#take(id)
    }
  }

  /** Accepts no new calls, and closes the stream once the others have their responses. */
  retire(): void {
    if (this.#pending.size === 0) this.#frames.finish()
    else this.#isRetired = true
  }

  #received(bytes: Uint8Array): void {
    const frame = rpcFrame.decode(bytes)
    if (frame.kind === 'response') this.#take(frame.id)?.resolve(frame.body)
    else if (frame.kind === 'failure') this.#take(frame.id)?.reject(failureToError(frame))
    else throw new CorruptError(`"${frame.kind}" came from the side that is called`)
  }

  /** Removes a pending call. Undefined: the caller has given up already. */
  #take(id: number): Call['response'] | undefined {
    const call = this.#pending.get(id)
    this.#pending.delete(id)

    if (this.#pending.size === 0) {
      this.#release?.()
      this.#release = null
      if (this.#isRetired) this.#frames.finish()
    }
    return call?.response
  }

  #takeId(): number {
    do {
      this.#nextId = this.#nextId === 0xffff_ffff ? 1 : this.#nextId + 1
    } while (this.#pending.has(this.#nextId))
    return this.#nextId
  }
}

function unreachable(peer: PeerId, cause: Error | null): PeerUnreachableError {
  const message = `the connection to ${peer} broke before it answered; the request may have taken effect`
  return new PeerUnreachableError(message, { cause })
}
