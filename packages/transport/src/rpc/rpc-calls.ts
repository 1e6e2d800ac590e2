/**
 * Calls methods of other peers and of this peer. All calls to a peer share one stream.
 *
 * When one of the two peers has joined the cluster, new calls get a new stream. Calls on the old stream still end there.
 */
import {
  InvalidRequestError,
  messageOf,
  NotAdmittedError,
  type PeerId,
  PeerUnreachableError,
  type RpcMethod,
} from '@pinset/interface'

import type { Link } from '../network/network.ts'
import type { ProtocolContext } from '../protocol-context.ts'
import { RpcChannel } from './rpc-channel.ts'
import { errorToFailure, failureToError, RemoteError } from './rpc-errors.ts'
import type { RpcServer } from './rpc-server.ts'

type AnyMethod = Pick<RpcMethod<never, unknown>, 'name' | 'policy' | 'timeoutMs'>

export class RpcCalls {
  readonly #context: ProtocolContext
  readonly #server: RpcServer
  readonly #channels = new Map<PeerId, RpcChannel>()
  readonly #opening = new Map<Link, Promise<RpcChannel>>()
  /** The peer of each pending call of a quick method. */
  readonly #quickCalls = new Map<Deadline, PeerId>()

  constructor(context: ProtocolContext, server: RpcServer) {
    this.#context = context
    this.#server = server
  }

  /** @param connect - gets the connection for the call. */
  async call<Req, Res>(
    peer: PeerId,
    method: RpcMethod<Req, Res>,
    request: Req,
    connect: () => Promise<Link>,
    signal?: AbortSignal,
  ): Promise<Res> {
    signal?.throwIfAborted()
    this.#context.stopping.throwIfAborted()
    const body = method.request.encode(request)
    if (body.byteLength > this.#context.limits.maxBodyBytes)
      throw new InvalidRequestError(
        `the request of ${method.name} has ${body.byteLength} bytes, over the limit of ${this.#context.limits.maxBodyBytes}`,
      )
    const deadline = new Deadline(method, peer, this.#context.stopping, signal)
    if (method.isQuick === true) this.#quickCalls.set(deadline, peer)
    try {
      const run =
        peer === this.#context.localPeer
          ? this.#callSelf(method, body, deadline.signal)
          : this.#callPeer(peer, method, body, connect, deadline.signal)
      return decodeResponse(peer, method, await deadline.race(run))
    } finally {
      deadline.clear()
      this.#quickCalls.delete(deadline)
    }
  }

  /** The peer is gone. Other calls go on until its connection is closed, because they may have started long work. */
  endQuickCalls(peer: PeerId, error: Error): void {
    for (const [deadline, called] of this.#quickCalls) if (called === peer) deadline.abort(error)
  }

  /** The peer has another connection. New calls use it; old ones end on the old connection. */
  linkChanged(peer: PeerId, link: Link | null): void {
    const channel = this.#channels.get(peer)
    if (channel === undefined || channel.link === link) return
    this.#channels.delete(peer)
    if (link !== null) channel.retire()
  }

  async #callSelf(method: AnyMethod, body: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    try {
      return await this.#server.callSelf(method.name, body, signal)
    } catch (err) {
      signal.throwIfAborted()
      // The caller gets the same error classes as from another peer.
      const failure = errorToFailure(err)
      const error = failureToError(failure)
      throw error instanceof RemoteError ? new RemoteError(failure.message, failure.code, { cause: err }) : err
    }
  }

  async #callPeer(
    peer: PeerId,
    method: AnyMethod,
    body: Uint8Array,
    connect: () => Promise<Link>,
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    let channel = await this.#open(peer, connect, signal)
    if (method.policy === 'member' && channel.mismatch !== null) {
      // One of the two may have joined the cluster since the stream was opened.
      this.#channels.delete(peer)
      channel.retire()
      channel = await this.#open(peer, connect, signal)
      if (channel.mismatch !== null) throw new NotAdmittedError(channel.mismatch)
    }
    return await channel.call({ method: method.name, timeoutMs: method.timeoutMs, body }, signal)
  }

  async #open(peer: PeerId, connect: () => Promise<Link>, signal: AbortSignal): Promise<RpcChannel> {
    const link = await connect()
    signal.throwIfAborted()
    const open = this.#channels.get(peer)
    if (open?.isOpen === true && open.link === link) return open
    let opening = this.#opening.get(link)
    if (opening === undefined) {
      // Several callers may wait for this stream, so the signal of one caller must not end it.
      opening = RpcChannel.open(
        this.#context,
        link,
        AbortSignal.any([this.#context.stopping, AbortSignal.timeout(this.#context.limits.handshakeMs)]),
      )
        .then((channel) => {
          if (this.#context.links.link(peer) === link) this.#channels.set(peer, channel)
          return channel
        })
        .finally(() => this.#opening.delete(link))
      this.#opening.set(link, opening)
    }
    try {
      return await opening
    } catch (err) {
      if (err instanceof NotAdmittedError) throw err
      throw new PeerUnreachableError(`${peer} could not be called: ${messageOf(err)}`, peer, { cause: err })
    }
  }
}

/** A signal that is aborted by the caller, the timeout, or the end of the transport. */
class Deadline {
  readonly #controller = new AbortController()
  readonly #sources: readonly AbortSignal[]
  readonly #timer: NodeJS.Timeout
  readonly #onAbort = (event: Event): void => this.#controller.abort((event.target as AbortSignal).reason)

  constructor(method: AnyMethod, peer: PeerId, stopping: AbortSignal, signal: AbortSignal | undefined) {
    this.#sources = signal === undefined ? [stopping] : [stopping, signal]
    for (const source of this.#sources) source.addEventListener('abort', this.#onAbort)
    this.#timer = setTimeout(() => {
      this.#controller.abort(
        new DOMException(`${peer} did not answer within ${method.timeoutMs / 1000} s`, 'TimeoutError'),
      )
    }, method.timeoutMs)
  }

  get signal(): AbortSignal {
    return this.#controller.signal
  }

  abort(reason: Error): void {
    this.#controller.abort(reason)
  }

  async race<Value>(run: Promise<Value>): Promise<Value> {
    const ended = Promise.withResolvers<never>()
    const onAbort = (): void => ended.reject(this.signal.reason as Error)
    this.signal.addEventListener('abort', onAbort)
    run.catch(() => undefined)
    return await Promise.race([run, ended.promise])
  }

  clear(): void {
    clearTimeout(this.#timer)
    for (const source of this.#sources) source.removeEventListener('abort', this.#onAbort)
  }
}

function decodeResponse<Req, Res>(peer: PeerId, method: RpcMethod<Req, Res>, body: Uint8Array): Res {
  try {
    return method.response.decode(body)
  } catch (err) {
    throw new RemoteError(`the response of ${peer} to ${method.name} cannot be decoded`, 'ERR_CORRUPT', { cause: err })
  }
}
