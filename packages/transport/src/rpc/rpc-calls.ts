/**
 * Calls methods of other peers and of this peer. All calls to a peer share one stream.
 *
 * When one of the two peers has joined the cluster, new calls get a new stream. Calls on the old stream still end
 * there.
 */
import {
  InvalidRequestError,
  messageOf,
  NotAdmittedError,
  type PeerId,
  PeerUnreachableError,
  type RpcMethod,
} from '@pinset/interface'

import type { Connection } from '../network/network.ts'
import type { ProtocolContext } from '../protocol-context.ts'
import { type Call, RpcChannel } from './rpc-channel.ts'
import { errorToFailure, failureToError, RemoteError } from './rpc-errors.ts'
import type { RpcServer } from './rpc-server.ts'
import { startTimeLimit } from './time-limit.ts'

export class RpcCalls {
  readonly #context: ProtocolContext
  readonly #server: RpcServer
  /** The stream that new calls to each peer use. */
  readonly #channels = new Map<PeerId, RpcChannel>()
  /** Calls that begin during a handshake wait for the same stream. */
  readonly #opening = new Map<Connection, Promise<RpcChannel>>()
  /** The calls whose callers still wait. */
  readonly #calls = new Set<Call>()

  constructor(context: ProtocolContext, server: RpcServer) {
    this.#context = context
    this.#server = server

    context.stopping.addEventListener('abort', () => {
      for (const call of this.#calls) this.#giveUp(call, context.stopping.reason as Error)
    })
  }

  /**
   * Sends a request once, and waits for its response. The time limit of the method includes the dial.
   *
   * @param connect - gets the connection for the call.
   * @throws {InvalidRequestError} when the request is too large. Nothing was sent.
   * @throws {OverloadedError} when too many calls to this peer are pending.
   * @throws {NotAdmittedError} when the method is for members, and one of the two peers refuses the other.
   * @throws {PeerUnreachableError} when there is no connection, or it breaks. The handler may have run.
   * @throws {DOMException} named `TimeoutError`, when the time limit has passed. The handler may have run.
   */
  async call<Req, Res>(
    peer: PeerId,
    method: RpcMethod<Req, Res>,
    request: Req,
    connect: () => Promise<Connection>,
    signal?: AbortSignal,
  ): Promise<Res> {
    signal?.throwIfAborted()
    this.#context.stopping.throwIfAborted()

    const body = encodeRequest(method, request, this.#context.limits.maxBodyBytes)
    const call: Call = { peer, method, body, response: Promise.withResolvers(), cancel: null }

    const timer = startTimeLimit(method.timeoutMs, () => {
      this.#giveUp(call, new DOMException(`${peer} did not answer within ${method.timeoutMs / 1000} s`, 'TimeoutError'))
    })
    const onAbort = (): void => this.#giveUp(call, signal?.reason as Error)
    signal?.addEventListener('abort', onAbort)
    this.#calls.add(call)

    try {
      // Wait only for the response, so that `#giveUp` also ends the wait for a slow dial.
      const sending = peer === this.#context.localPeer ? this.#callSelf(call) : this.#callPeer(call, connect)
      sending.catch(call.response.reject)
      return decodeResponse(peer, method, await call.response.promise)
    } finally {
      clearTimeout(timer)
      signal?.removeEventListener('abort', onAbort)
      this.#calls.delete(call)
    }
  }

  /** The peer is gone. Other calls go on until its connection is closed, because they may have started long work. */
  endQuickCalls(peer: PeerId, error: Error): void {
    for (const call of this.#calls) {
      if (call.peer === peer && call.method.isQuick === true) this.#giveUp(call, error)
    }
  }

  /** The peer has another connection. New calls use it; old ones end on the old connection. */
  connectionChanged(peer: PeerId, connection: Connection | null): void {
    const channel = this.#channels.get(peer)
    if (channel === undefined || channel.connection === connection) return

    this.#channels.delete(peer)
    if (connection !== null) channel.retire()
  }

  /** Ends the wait of the caller, and tells the handler that nobody needs its response. */
  #giveUp(call: Call, reason: Error): void {
    if (!this.#calls.delete(call)) return

    call.response.reject(reason)
    call.cancel?.(reason)
  }

  /** Skips the network, but not the encoding. So a caller need not care which peer it calls. */
  async #callSelf(call: Call): Promise<void> {
    const handling = new AbortController()
    call.cancel = (reason) => handling.abort(reason)

    try {
      call.response.resolve(await this.#server.callSelf(call.method.name, call.body, handling.signal))
    } catch (err) {
      // The caller gets the same error classes as from another peer.
      const failure = errorToFailure(err)
      const error = failureToError(failure)
      throw error instanceof RemoteError ? new RemoteError(failure.message, failure.code, { cause: err }) : err
    }
  }

  async #callPeer(call: Call, connect: () => Promise<Connection>): Promise<void> {
    let channel = await this.#channelOn(await connect())

    if (call.method.policy === 'member' && channel.mismatch !== null) {
      // One of the two may have joined the cluster since the stream was opened.
      this.#channels.delete(call.peer)
      channel.retire()
      channel = await this.#channelOn(await connect())
      if (channel.mismatch !== null) throw new NotAdmittedError(channel.mismatch)
    }

    // The caller may have given up in the meantime.
    if (this.#calls.has(call)) channel.send(call)
  }

  async #channelOn(connection: Connection): Promise<RpcChannel> {
    const peer = connection.remotePeer
    const present = this.#channels.get(peer)
    if (present?.isOpen === true && present.connection === connection) return present

    let opening = this.#opening.get(connection)
    if (opening === undefined) {
      opening = this.#openChannel(connection).finally(() => this.#opening.delete(connection))
      this.#opening.set(connection, opening)
    }

    try {
      return await opening
    } catch (err) {
      if (err instanceof NotAdmittedError) throw err
      throw new PeerUnreachableError(`${peer} could not be called: ${messageOf(err)}`, { cause: err })
    }
  }

  async #openChannel(connection: Connection): Promise<RpcChannel> {
    const { limits, connections, stopping } = this.#context
    const peer = connection.remotePeer

    // Several callers may wait for this stream, so the signal of one caller must not end it.
    const signal = AbortSignal.any([stopping, AbortSignal.timeout(limits.handshakeMs)])
    const release = connections.keepOpen(connection)
    const channel = await RpcChannel.open(this.#context, connection, signal).finally(release)

    // If the peer has another connection by now, only the calls that have waited use this stream.
    if (connections.inUse(peer) === connection) this.#channels.set(peer, channel)
    return channel
  }
}

export function encodeRequest<Req, Res>(method: RpcMethod<Req, Res>, request: Req, maxBytes: number): Uint8Array {
  const body = method.request.encode(request)
  if (body.byteLength <= maxBytes) return body

  throw new InvalidRequestError(
    `the request of ${method.name} has ${body.byteLength} bytes, over the limit of ${maxBytes}`,
  )
}

export function decodeResponse<Req, Res>(peer: PeerId, method: RpcMethod<Req, Res>, body: Uint8Array): Res {
  try {
    return method.response.decode(body)
  } catch (err) {
    throw new RemoteError(`the response of ${peer} to ${method.name} cannot be decoded`, 'ERR_CORRUPT', { cause: err })
  }
}
