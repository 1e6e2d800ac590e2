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

export class RpcCalls {
  readonly #context: ProtocolContext
  readonly #server: RpcServer
  readonly #channels = new Map<PeerId, RpcChannel>()
  readonly #opening = new Map<Connection, Promise<RpcChannel>>()
  readonly #calls = new Set<Call>()

  constructor(context: ProtocolContext, server: RpcServer) {
    this.#context = context
    this.#server = server
    context.stopping.addEventListener('abort', () => {
      for (const call of this.#calls) this.#giveUp(call, context.stopping.reason as Error)
    })
  }

  /** @param connect - gets the connection for the call. */
  async call<Req, Res>(
    peer: PeerId,
    method: RpcMethod<Req, Res>,
    request: Req,
    connect: () => Promise<Connection>,
    signal?: AbortSignal,
  ): Promise<Res> {
    signal?.throwIfAborted()
    this.#context.stopping.throwIfAborted()
    const body = method.request.encode(request)
    if (body.byteLength > this.#context.limits.maxBodyBytes) {
      throw new InvalidRequestError(
        `the request of ${method.name} has ${body.byteLength} bytes, over the limit of ${this.#context.limits.maxBodyBytes}`,
      )
    }
    const call: Call = { peer, method, body, response: Promise.withResolvers(), cancel: null }
    const timer = setTimeout(() => {
      this.#giveUp(call, new DOMException(`${peer} did not answer within ${method.timeoutMs / 1000} s`, 'TimeoutError'))
    }, method.timeoutMs)
    const onAbort = (): void => this.#giveUp(call, signal?.reason as Error)
    signal?.addEventListener('abort', onAbort)
    this.#calls.add(call)
    try {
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

  #giveUp(call: Call, reason: Error): void {
    if (!this.#calls.delete(call)) return
    call.response.reject(reason)
    call.cancel?.(reason)
  }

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
    let channel = await this.#open(await connect())
    if (call.method.policy === 'member' && channel.mismatch !== null) {
      // One of the two may have joined the cluster since the stream was opened.
      this.#channels.delete(call.peer)
      channel.retire()
      channel = await this.#open(await connect())
      if (channel.mismatch !== null) throw new NotAdmittedError(channel.mismatch)
    }
    // The caller may have given up in the meantime.
    if (this.#calls.has(call)) channel.send(call)
  }

  async #open(connection: Connection): Promise<RpcChannel> {
    const peer = connection.remotePeer
    const open = this.#channels.get(peer)
    if (open?.isOpen === true && open.connection === connection) return open
    let opening = this.#opening.get(connection)
    if (opening === undefined) {
      const { limits, connections, stopping } = this.#context
      // Several callers may wait for this stream, so the signal of one caller must not end it.
      const signal = AbortSignal.any([stopping, AbortSignal.timeout(limits.handshakeMs)])
      opening = RpcChannel.open(this.#context, connection, signal)
        .then((channel) => {
          if (connections.inUse(peer) === connection) this.#channels.set(peer, channel)
          return channel
        })
        .finally(() => this.#opening.delete(connection))
      this.#opening.set(connection, opening)
    }
    try {
      return await opening
    } catch (err) {
      if (err instanceof NotAdmittedError) throw err
      throw new PeerUnreachableError(`${peer} could not be called: ${messageOf(err)}`, { cause: err })
    }
  }
}

function decodeResponse<Req, Res>(peer: PeerId, method: RpcMethod<Req, Res>, body: Uint8Array): Res {
  try {
    return method.response.decode(body)
  } catch (err) {
    throw new RemoteError(`the response of ${peer} to ${method.name} cannot be decoded`, 'ERR_CORRUPT', { cause: err })
  }
}
