/**
 * Calls the built-in node. All calls without blocks share one socket, so the node gets them in their order.
 *
 * A call with blocks has a socket for itself, so a slow reader delays nobody. Closing this socket cancels the call.
 * Otherwise it is used again.
 */
import { type AbortOptions, type CollectGarbageOptions, IpfsError } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { addAbortListener } from 'node:events'
import { connect } from 'node:net'

import { isConnectionError, silence, stopped, unreachable } from '../errors.ts'
import { IdleTimeout } from '../idle-timeout.ts'
import type { CallMessage, CallName, CallProgress, CallRequest, CallResult } from './calls.ts'
import { FrameSocket, malformedFrame } from './frame-socket.ts'

export interface CallClientInit {
  /** The path of the node's socket. */
  readonly api: string
  /** The process of the node, if this process has started it. */
  readonly node?: NodeProcess | undefined
}

interface NodeProcess {
  readonly startError: string | undefined
  readonly isListening: boolean
  /** A connection has found no socket at the path. */
  onMissingSocket?(): void
}

export interface CallOptions extends CollectGarbageOptions {
  /** The call fails after this time if the node neither sends nor receives anything. */
  readonly idleTimeoutMs: number
  readonly onProgress?: ((progress: CallProgress) => void) | undefined
}

interface PendingCall {
  readonly receive: (message: CallMessage) => void
  readonly fail: (reason: unknown) => void
}

/** Each idle socket keeps a read buffer. */
const MAX_IDLE_SOCKETS = 16
/** The id of the only call on a socket for blocks. */
const BLOCKS_ID = 1

export class CallClient {
  readonly #init: CallClientInit
  readonly #pending = new Map<number, PendingCall>()
  readonly #sockets = new Set<FrameSocket>()
  readonly #idle = new Set<FrameSocket>()
  #shared: FrameSocket | undefined
  #lastId = 0
  #isClosed = false

  constructor(init: CallClientInit) {
    this.#init = init
  }

  /** Aborts all calls. */
  close(): void {
    this.#isClosed = true
    for (const socket of this.#sockets) socket.close(stopped())
  }

  /**
   * Makes a call without blocks, and returns its result.
   *
   * @throws {IpfsError} when the node cannot be reached, or is silent for `idleTimeoutMs`.
   * @throws {StoppedError} after `close`.
   * @throws the error of the node, or the reason of the signal.
   */
  async call<Name extends CallName>(
    name: Name,
    request: CallRequest<Name>,
    { idleTimeoutMs, onProgress, wanted, signal }: CallOptions,
  ): Promise<CallResult<Name>> {
    signal?.throwIfAborted()
    this.#shared ??= this.#connectShared()
    const socket = this.#shared
    this.#lastId += 1
    const id = this.#lastId
    socket.send({ kind: 'call', id, name, request })

    const { promise, resolve, reject } = Promise.withResolvers<unknown>()
    const cancel = (reason: unknown): void => {
      socket.send({ kind: 'cancel', id })
      reject(reason)
    }
    const abort = (): void => cancel(signal?.reason)
    const timer = setTimeout(() => cancel(silence(this.#describe(name), idleTimeoutMs)), idleTimeoutMs)

    const sendWanted = async (cids: readonly CID[], tooLarge: readonly CID[]): Promise<void> => {
      socket.send({ kind: 'wanted', id, modes: (await wanted?.find(cids, tooLarge)) ?? [] })
    }
    const receive = (message: CallMessage): void => {
      timer.refresh()
      if (message.kind === 'progress') onProgress?.(message.progress)
      else if (message.kind === 'find-wanted') sendWanted(message.cids, message.tooLarge).catch(cancel)
      else if (message.kind === 'result') resolve(message.result)
      else reject(messageToError(message))
    }

    this.#pending.set(id, { receive, fail: reject })
    signal?.addEventListener('abort', abort)
    try {
      return (await promise) as CallResult<Name>
    } finally {
      clearTimeout(timer)
      this.#pending.delete(id)
      signal?.removeEventListener('abort', abort)
    }
  }

  /**
   * The node sends only as fast as the caller reads. A chunk is valid until the caller asks for the next one.
   *
   * @returns the result of the call.
   */
  async *readBlocks(
    request: CallRequest<'readBlocks'>,
    options: CallOptions,
  ): AsyncGenerator<Uint8Array, CallResult<'readBlocks'>> {
    using call = this.#begin('readBlocks', request, options)
    let result: unknown
    async function* chunks(): AsyncGenerator<Uint8Array> {
      let frame = await call.socket.next()
      for (; Buffer.isBuffer(frame); frame = await call.socket.next()) yield frame
      result = call.finish(frame)
    }

    try {
      yield* call.idleTimeout.received(chunks())
      return result as CallResult<'readBlocks'>
    } catch (err) {
      throw this.#explain(err, options)
    }
  }

  /**
   * Asks for the next chunk of `car` only when the last one is sent.
   *
   * @param roots - read after the last chunk.
   */
  async importBlocks(
    request: CallRequest<'importBlocks'>,
    { car, roots }: { readonly car: AsyncIterable<Uint8Array>; readonly roots: () => readonly CID[] },
    options: CallOptions,
  ): Promise<CallResult<'importBlocks'>> {
    using call = this.#begin('importBlocks', request, options)
    const { socket, idleTimeout } = call

    let sourceError: { readonly reason: unknown } | undefined
    const send = async (): Promise<void> => {
      for await (const chunk of idleTimeout.sent(car)) await socket.write(chunk)
      socket.send({ kind: 'roots', id: BLOCKS_ID, roots: roots() })
    }
    send().catch((reason: unknown) => {
      if (!socket.closed.aborted) sourceError = { reason }
      socket.close(reason)
    })

    try {
      // The node reports an error without waiting for the rest of the upload.
      let frame = await socket.next()
      while (!Buffer.isBuffer(frame) && frame.kind === 'progress') {
        idleTimeout.restart()
        frame = await socket.next()
      }
      return call.finish(frame) as CallResult<'importBlocks'>
    } catch (err) {
      throw sourceError === undefined ? this.#explain(err, options) : sourceError.reason
    }
  }

  /** Starts a call with blocks. Disposing of it closes its socket, unless `finish` has got a result. */
  #begin(name: CallName, request: object, { idleTimeoutMs, signal }: CallOptions): BlocksCall {
    signal?.throwIfAborted()
    const [socket = this.#connect()] = this.#idle
    this.#idle.delete(socket)

    const listener = signal && addAbortListener(signal, () => socket.close(signal.reason))
    const idleTimeout = new IdleTimeout(idleTimeoutMs, () => socket.close(silence(this.#describe(name), idleTimeoutMs)))
    let isFinished = false
    socket.send({ kind: 'call', id: BLOCKS_ID, name, request })

    return {
      socket,
      idleTimeout,
      finish: (frame) => {
        if (Buffer.isBuffer(frame) || frame.kind !== 'result') throw messageToError(frame)
        isFinished = true
        return frame.result
      },
      [Symbol.dispose]: () => {
        idleTimeout.end()
        listener?.[Symbol.dispose]()
        const isReusable = isFinished && !socket.closed.aborted && this.#idle.size < MAX_IDLE_SOCKETS
        if (!isReusable) return socket.close(new Error('the call has ended'))
        this.#idle.add(socket)
        socket.rest()
      },
    }
  }

  #connect(): FrameSocket {
    if (this.#isClosed) throw stopped()
    // Another user can take the name of a pipe on Windows while the node is down, or the name of a deleted temporary
    // folder. This check runs before the first write.
    const checkOwner = (): void => {
      if (this.#init.node?.isListening === false) {
        socket.close(Object.assign(new Error('the IPFS node does not listen'), { code: 'ECONNREFUSED' }))
      }
    }

    // The time limit of a call keeps the process alive. An idle connection does not.
    const socket = new FrameSocket((onread) => connect({ path: this.#init.api, onread }, checkOwner).unref())
    this.#sockets.add(socket)
    socket.closed.addEventListener('abort', () => {
      this.#sockets.delete(socket)
      this.#idle.delete(socket)

      const reason: unknown = socket.closed.reason
      if (isConnectionError(reason) && reason.code === 'ENOENT') this.#init.node?.onMissingSocket?.()
    })
    return socket
  }

  /** After an error, all pending calls fail, and the next call connects again. */
  #connectShared(): FrameSocket {
    const socket = this.#connect()
    socket.closed.addEventListener('abort', () => {
      this.#shared = undefined
      for (const { fail } of this.#pending.values()) fail(this.#explain(socket.closed.reason))
    })

    const receive = async (): Promise<void> => {
      for (;;) {
        const frame = await socket.next()
        if (Buffer.isBuffer(frame) || frame.id === 0) throw messageToError(frame)
        this.#pending.get(frame.id)?.receive(frame)
      }
    }
    receive().catch((err: unknown) => socket.close(err))
    return socket
  }

  /** The reason of a signal passes unchanged, although it may have a code like the error of a socket. */
  #explain(err: unknown, { signal }: AbortOptions = {}): unknown {
    if (err === signal?.reason || !isConnectionError(err)) return err
    const startError = this.#init.node?.startError
    if (startError === undefined) return unreachable(this.#init.api, err)
    return new IpfsError(`The IPFS node of this peer cannot start: ${startError}`, { cause: err })
  }

  #describe(name: CallName): string {
    return `The call ${name} to the IPFS node at ${this.#init.api}`
  }
}

interface BlocksCall extends Disposable {
  readonly socket: FrameSocket
  readonly idleTimeout: IdleTimeout
  /**
   * Takes the last frame.
   *
   * @returns the result.
   * @throws the error of the node.
   */
  readonly finish: (frame: CallMessage | Buffer) => unknown
}

function messageToError(frame: CallMessage | Buffer): Error {
  const isError = !Buffer.isBuffer(frame) && frame.kind === 'error' && frame.error instanceof Error
  return isError ? frame.error : malformedFrame('it is no response')
}
