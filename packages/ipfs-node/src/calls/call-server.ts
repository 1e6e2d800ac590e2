/** Serves the calls of the peer on a socket. `@pinset/ipfs-connector` declares the calls and their frames. */
import { IpfsError, type Logger, type PinMode, toError, type WantedRoots } from '@pinset/interface'
import {
  type CallMessage,
  type CallName,
  type CallProgress,
  type CallRequest,
  type CallResult,
  FrameSocket,
  malformedFrame,
} from '@pinset/ipfs-connector'
import { withReadBuffer } from '@pinset/libp2p'
import type { CID } from 'multiformats/cid'
import { once } from 'node:events'
import { chmod, mkdir, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { dirname } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { raceSignal } from 'race-signal'

import { isFile } from './socket-path.ts'

export interface Call {
  /** Aborted when the caller cancels the call, or its connection ends. */
  readonly signal: AbortSignal
  /**
   * Sends the progress twice a second and once at the end, so that the caller sees that the node is alive. Sends
   * nothing while the progress is undefined.
   */
  report(progress?: () => CallProgress | undefined): void
  /** Sends this progress now. */
  send(progress: CallProgress): void
  /** Sends data. Resolves when the caller can take more. */
  write(bytes: Uint8Array): Promise<void>
  /**
   * The data of `importBlocks`. A chunk is valid until the next one is asked for.
   *
   * @param onRoots - called at its end.
   */
  read(onRoots: (roots: readonly CID[]) => void): AsyncIterable<Uint8Array>
  /** Asks the caller of a garbage collection. Send one request at a time. */
  readonly findWanted: WantedRoots['find']
}

export type Handlers<Names extends CallName = CallName> = {
  readonly [Name in Names]: (request: CallRequest<Name>, call: Call) => CallResult<Name> | Promise<CallResult<Name>>
}

export interface CallServerInit {
  /** Everybody who can connect controls the node. So only the owner of this process gets access to the socket. */
  readonly path: string
  readonly handlers: Handlers
  /** Called when the last connection has ended. */
  readonly onDisconnect: () => void
  readonly logger: Logger
}

const PROGRESS_MS = 500
const CANCELLED = new Error('the peer has cancelled the call')

/** Opens the socket. Returns a function that stops listening, and aborts all calls. */
export async function listenForCalls({ path, handlers, onDisconnect, logger }: CallServerInit): Promise<() => void> {
  const sockets = new Set<FrameSocket>()
  const server = createServer((accepted) => {
    const socket = new FrameSocket((onread) => withReadBuffer(accepted, onread))
    sockets.add(socket)
    void new Connection(socket, handlers).serve(logger).finally(() => {
      sockets.delete(socket)
      if (sockets.size === 0) onDisconnect()
    })
  })

  if (isFile(path)) {
    // A killed process may have left the socket. No other process uses it, because this process has the lock.
    await rm(path, { force: true })
    // A cleaner may have deleted a temporary folder.
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  }
  const umask = process.umask(0o177)
  server.listen(path)
  process.umask(umask)
  await once(server, 'listening')
  server.on('error', (err) => logger.warn('The IPFS node cannot accept a connection of its peer', { err }))
  if (isFile(path)) await chmod(path, 0o600)

  return () => {
    server.close()
    for (const socket of sockets) socket.close(new Error('the IPFS node is stopping'))
  }
}

class Connection {
  readonly #socket: FrameSocket
  readonly #handlers: Handlers
  readonly #running = new Map<number, AbortController>()
  /** The calls that wait in `findWanted`. */
  readonly #onWanted = new Map<number, (modes: readonly (PinMode | undefined)[]) => void>()

  constructor(socket: FrameSocket, handlers: Handlers) {
    this.#socket = socket
    this.#handlers = handlers
    socket.closed.addEventListener('abort', () => this.#abortAll(socket.closed.reason))
  }

  /** Resolves when the connection has ended. The calls begin in their order. */
  async serve(logger: Logger): Promise<void> {
    const socket = this.#socket
    try {
      for (;;) {
        const frame = await socket.next()
        if (Buffer.isBuffer(frame)) throw malformedFrame('it is data without an upload')
        if (frame.kind === 'cancel') this.#running.get(frame.id)?.abort(CANCELLED)
        else if (frame.kind === 'wanted') await this.#resumeCollection(frame.id, frame.modes)
        else if (frame.kind !== 'call') throw malformedFrame('it is no call')
        else if (frame.name !== 'importBlocks') void this.#run(frame)
        // An upload reads the socket by itself. After its failure, the socket may still have the rest of its data.
        else if (!(await this.#run(frame))) break
      }
    } catch (err) {
      if (socket.closed.aborted) return
      logger.warn('The IPFS node ends a connection of its peer', { err })
      this.#abortAll(err)
      socket.send({ kind: 'error', id: 0, error: toError(err) })
    }

    await socket.discard().catch(() => {})
  }

  /**
   * Passes the response to the collection, and waits for the next turn of the event loop. The collection deletes the
   * unwanted blocks before that turn. So the next call cannot report them as stored.
   */
  async #resumeCollection(id: number, modes: readonly (PinMode | undefined)[]): Promise<void> {
    this.#onWanted.get(id)?.(modes)
    await setImmediate()
  }

  /**
   * Sends the result or the error.
   *
   * @returns true for a result.
   */
  async #run({ id, name, request }: CallMessage & { readonly kind: 'call' }): Promise<boolean> {
    const socket = this.#socket
    const controller = new AbortController()
    let timer: NodeJS.Timeout | undefined
    let sendProgress: (() => void) | undefined
    const call: Call = {
      signal: controller.signal,
      report(readProgress = () => ({})) {
        sendProgress = () => {
          const progress = readProgress()
          if (progress !== undefined) socket.send({ kind: 'progress', id, progress })
        }
        timer = setInterval(sendProgress, PROGRESS_MS)
      },
      send: (progress) => socket.send({ kind: 'progress', id, progress }),
      write: (bytes) => socket.write(bytes),
      read: (onRoots) => this.#read(onRoots),
      findWanted: async (cids, tooLarge) => {
        socket.send({ kind: 'find-wanted', id, cids, tooLarge })
        return await raceSignal(new Promise((resolve) => this.#onWanted.set(id, resolve)), controller.signal)
      },
    }

    this.#running.set(id, controller)
    try {
      if (!Object.hasOwn(this.#handlers, name)) {
        throw new IpfsError(`The IPFS node has no call ${name}. Restart the peer.`)
      }
      const result = await this.#handlers[name](request as never, call)
      sendProgress?.()
      socket.send({ kind: 'result', id, result })
      return true
    } catch (err) {
      socket.send({ kind: 'error', id, error: toError(err) })
      return false
    } finally {
      clearInterval(timer)
      this.#running.delete(id)
      this.#onWanted.delete(id)
    }
  }

  async *#read(onRoots: (roots: readonly CID[]) => void): AsyncGenerator<Uint8Array> {
    let frame = await this.#socket.next()
    for (; Buffer.isBuffer(frame); frame = await this.#socket.next()) yield frame
    if (frame.kind !== 'roots') throw malformedFrame('it is no part of an upload')
    // The peer may still cancel the upload.
    this.#socket.rest()
    onRoots(frame.roots)
  }

  #abortAll(reason: unknown): void {
    for (const controller of this.#running.values()) controller.abort(reason)
  }
}
