/** The part of one tunnel that is on this peer: two sockets, whose bytes are forwarded to each other. */
import type { PeerId } from '@pinset/interface'
import type { Socket } from 'node:net'

import { type Side, TunnelSocket } from './tunnel-socket.ts'
import type { Uplink } from './uplink.ts'

export interface TunnelEnds {
  /** The member whose IPFS node has dialled. */
  readonly from: PeerId
  readonly to: PeerId
  /** The tunnel connects the two peers themselves, instead of their IPFS nodes. */
  readonly endsAtPeer?: true | undefined
}

export interface TunnelInit extends TunnelEnds {
  /** The members at the other ends of the two sockets. */
  readonly neighbours: readonly PeerId[]
  /** Time limit until both sockets are there. */
  readonly setUpMs: number
  readonly idleTimeoutMs: number
  readonly uplink: Uplink
  /** Called once, when no socket is open any more. */
  readonly onEnd: () => void
}

export class Tunnel {
  readonly #init: TunnelInit
  readonly #sockets = new Set<TunnelSocket>()
  readonly #setUp = new AbortController()
  readonly #timer: NodeJS.Timeout
  #joinedMs: number | null = null
  #hasEnded = false

  constructor(init: TunnelInit) {
    this.#init = init
    this.#timer = setTimeout(() => this.abort(new Error(`no connection within ${init.setUpMs} ms`)), init.setUpMs)
  }

  /** Aborted when the tunnel fails or is closed. */
  get signal(): AbortSignal {
    return this.#setUp.signal
  }

  /** For how long the two sockets have been joined. */
  get ageMs(): number {
    return this.#joinedMs === null ? 0 : performance.now() - this.#joinedMs
  }

  connects({ from, to, endsAtPeer }: TunnelEnds): boolean {
    return this.#init.from === from && this.#init.to === to && this.#init.endsAtPeer === endsAtPeer
  }

  /** The members on which the tunnel depends. */
  get members(): readonly PeerId[] {
    const { from, to, neighbours } = this.#init
    return [from, to, ...neighbours]
  }

  /** Takes a socket. With the second one, bytes begin to flow. */
  add(socket: Socket, side: Side): void {
    if (this.signal.aborted || socket.destroyed) {
      socket.destroy()
      this.abort(new Error('the connection is closed'))
      return
    }

    const [first] = this.#sockets
    const { idleTimeoutMs, uplink } = this.#init
    const added: TunnelSocket = new TunnelSocket(socket, {
      side,
      uplink,
      idleTimeoutMs,
      onClose: () => this.#closed(added),
    })
    this.#sockets.add(added)
    if (first === undefined) return

    clearTimeout(this.#timer)
    this.#joinedMs = performance.now()
    first.forwardTo(added)
    added.forwardTo(first)
  }

  /** Closes the tunnel at once. Bytes that are still on this peer are dropped. */
  abort(reason: unknown): void {
    this.#setUp.abort(reason)
    for (const socket of this.#sockets) socket.reset()
    this.#end()
  }

  #closed(socket: TunnelSocket): void {
    this.#setUp.abort(new Error('the connection is closed'))
    this.#sockets.delete(socket)
    for (const other of this.#sockets) other.close()
    if (this.#sockets.size === 0) this.#end()
  }

  #end(): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    clearTimeout(this.#timer)
    this.#init.onEnd()
  }
}
