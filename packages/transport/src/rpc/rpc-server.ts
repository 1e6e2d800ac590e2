/**
 * Serves the RPC methods of this peer.
 *
 * Each method has a policy. `member`: only members of the same cluster may call it. `open`: every peer of the private
 * network.
 */
import {
  CorruptError,
  InvalidRequestError,
  messageOf,
  NotAdmittedError,
  OverloadedError,
  type PeerId,
  type RpcHandler,
  type RpcMethod,
} from '@pinset/interface'
import { InvariantViolation } from '@pinset/raft'

import { type RpcFrame, rpcFrame } from '../codec/rpc-codec.ts'
import { admit, clusterMismatch, ownSide, type Side } from '../handshake.ts'
import { ENVELOPE_BYTES } from '../limits.ts'
import type { FrameStream } from '../network/frame-stream.ts'
import type { ByteStream, Connection } from '../network/network.ts'
import { createFrameStream, type ProtocolContext } from '../protocol-context.ts'
import { errorToFailure, RemoteError, unknownMethod } from './rpc-errors.ts'
import { startTimeLimit } from './time-limit.ts'

interface Served {
  readonly policy: RpcMethod<unknown, unknown>['policy']
  /** Decodes the request, calls the handler, and encodes the response. */
  run(body: Uint8Array, from: PeerId, signal: AbortSignal): Promise<Uint8Array>
}

/** One inbound stream, with its running handlers by request id. */
interface Session {
  readonly frames: FrameStream
  readonly other: Side
  readonly calls: Map<number, AbortController>
  readonly connection: Connection
}

type Request = Extract<RpcFrame, { kind: 'request' }>

export class RpcServer {
  readonly #context: ProtocolContext
  readonly #methods = new Map<string, Served>()
  readonly #callsByPeer = new Map<PeerId, number>()

  constructor(context: ProtocolContext) {
    this.#context = context
  }

  handle<Req, Res>(method: RpcMethod<Req, Res>, handler: RpcHandler<Req, Res>): () => void {
    if (this.#methods.has(method.name)) {
      throw new InvariantViolation(`the RPC method ${method.name} has a handler already`)
    }

    const { maxBodyBytes } = this.#context.limits
    const served: Served = {
      policy: method.policy,
      run: async (body, from, signal) => {
        const response = method.response.encode(await handler(decodeBody(method, body), { from, signal }))
        if (response.byteLength <= maxBodyBytes) return response

        const message = `the response of ${method.name} has ${response.byteLength} bytes, over the limit`
        throw new RemoteError(message, 'ERR_RESPONSE_TOO_LARGE')
      },
    }

    this.#methods.set(method.name, served)
    return () => {
      if (this.#methods.get(method.name) === served) this.#methods.delete(method.name)
    }
  }

  /** Calls a method of this peer. */
  async callSelf(name: string, body: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    return await this.#method(name).run(body, this.#context.localPeer, signal)
  }

  accept(stream: ByteStream, connection: Connection): void {
    const { limits, connections, logger } = this.#context
    const calls = new Map<number, AbortController>()
    const isMember = this.#context.admission.isMember(connection.remotePeer)

    const frames = createFrameStream(this.#context, 'rpc', stream, {
      maxQueuedBytes: isMember ? limits.rpcOutboxBytes : limits.maxSendBytes,
      // A spare connection must stay open while a long request or response is on its way.
      onProgress: () => connections.keepOpen(connection)(),
      onClose: (reason) => {
        for (const call of calls.values()) call.abort(reason ?? new Error('the caller has gone'))
      },
    })

    this.#admit(frames, connection, calls).catch((err: unknown) => {
      logger.debug('An RPC stream could not be opened', { peer: connection.remotePeer, err })
      frames.abort(err as Error)
    })
  }

  async #admit(frames: FrameStream, connection: Connection, calls: Map<number, AbortController>): Promise<void> {
    const other = await admit(this.#context, { protocol: 'rpc', frames, connection })
    if (other === null) return

    // Non-members can open many streams, so each must need little memory. The methods for non-members have short
    // requests.
    const isMember = this.#context.admission.isMember(other.peer)
    frames.allowFrames(isMember ? this.#context.limits.maxBodyBytes + ENVELOPE_BYTES : ENVELOPE_BYTES)

    const session: Session = { frames, other, calls, connection }
    frames.receive(
      (frame) => this.#received(session, rpcFrame.decode(frame)),
      () => {
        for (const call of calls.values()) call.abort(new Error('the caller has gone'))
        frames.finish()
      },
    )
  }

  #received(session: Session, frame: RpcFrame): void {
    if (frame.kind === 'cancel') {
      session.calls.get(frame.id)?.abort(new DOMException('the caller has given up', 'AbortError'))
    } else if (frame.kind !== 'request') {
      throw new CorruptError(`"${frame.kind}" came from a caller`)
    } else if (session.calls.has(frame.id)) {
      throw new CorruptError(`the request id ${frame.id} is in use`)
    } else {
      this.#serve(session, frame).catch((err: unknown) => session.frames.abort(err as Error))
    }
  }

  async #serve(session: Session, request: Request): Promise<void> {
    const { peer } = session.other
    const call = new AbortController()
    const timer = startTimeLimit(request.timeoutMs, () =>
      call.abort(new DOMException('the deadline of the caller has passed', 'TimeoutError')),
    )

    session.calls.set(request.id, call)
    const release = this.#context.connections.keepOpen(session.connection)
    const inFlight = this.#countCalls(peer, 1)

    let reply: RpcFrame
    try {
      const method = this.#admitCall(session.other, request, inFlight)
      reply = { kind: 'response', id: request.id, body: await method.run(request.body, peer, call.signal) }
    } catch (err) {
      reply = { kind: 'failure', id: request.id, ...errorToFailure(err) }
    } finally {
      clearTimeout(timer)
      session.calls.delete(request.id)
      this.#countCalls(peer, -1)
      release()
    }

    // A caller that has given up gets no response.
    if (call.signal.aborted || !session.frames.isOpen) return
    if (!session.frames.send(rpcFrame.encode(reply))) throw new Error('the caller does not read its responses')
  }

  /** Counts across all streams of the peer, and returns the number before the change. */
  #countCalls(peer: PeerId, change: 1 | -1): number {
    const before = this.#callsByPeer.get(peer) ?? 0
    if (before + change === 0) this.#callsByPeer.delete(peer)
    else this.#callsByPeer.set(peer, before + change)
    return before
  }

  /** Checks each call, not only the stream, because a member can be removed while its stream is open. */
  #admitCall(caller: Side, request: Request, inFlight: number): Served {
    const { limits, localPeer } = this.#context
    if (inFlight >= limits.rpcInboundCalls) {
      throw new OverloadedError(`${localPeer} is busy with ${inFlight} requests of this peer; repeat the request later`)
    }

    const method = this.#method(request.method)
    if (method.policy !== 'open') this.#checkMember(caller)
    return method
  }

  #method(name: string): Served {
    const method = this.#methods.get(name)
    if (method !== undefined) return method
    throw unknownMethod(name)
  }

  /** @throws {NotAdmittedError} when the caller is not a member of this cluster. */
  #checkMember(other: Side): void {
    const { admission, advise, localPeer, processes } = this.#context
    const refusal = clusterMismatch(ownSide(this.#context), other, advise) ?? processes.refusal(other.peer, other.hello)
    if (refusal !== null) throw new NotAdmittedError(refusal)

    if (!admission.isMember(other.peer)) {
      throw new NotAdmittedError(`${other.peer} is not a member of the cluster, as far as ${localPeer} knows`)
    }
  }
}

export function decodeBody<Req, Res>(method: RpcMethod<Req, Res>, body: Uint8Array): Req {
  try {
    return method.request.decode(body)
  } catch (err) {
    throw new InvalidRequestError(`the request for ${method.name} cannot be decoded: ${messageOf(err)}`, { cause: err })
  }
}
