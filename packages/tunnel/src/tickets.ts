/** A ticket admits one TCP connection to the cluster port. Two members agree on it over their encrypted connection. */
import type { SocketProtocol } from '@pinset/transport'
import { createHash, randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'

/** The connection of a tunnel begins with these bytes and a ticket. */
export const TUNNEL_PREFIX = Buffer.from('/pinset/tunnel/1\n')
export const TICKET_BYTES = 32

/** Its traffic counts only the payload of the legs, including relayed bytes. */
export const TUNNEL_PROTOCOL: SocketProtocol = {
  name: '/pinset/tunnel/1',
  prefix: TUNNEL_PREFIX,
  headerBytes: TICKET_BYTES,
}

export function createTicket(): Uint8Array {
  return randomBytes(TICKET_BYTES)
}

export class Tickets {
  /** By the hash of the ticket, so that the time of a lookup tells nothing about a ticket. */
  readonly #waiting = new Map<string, (socket: Socket) => void>()

  /**
   * Calls `onSocket` for the first connection with this ticket. The ticket is valid until then, or until the signal is
   * aborted.
   */
  expect(ticket: Uint8Array, onSocket: (socket: Socket) => void, signal: AbortSignal): void {
    signal.throwIfAborted()
    const key = keyOf(ticket)
    this.#waiting.set(key, onSocket)
    signal.addEventListener('abort', () => this.#waiting.delete(key), { once: true })
  }

  /** Closes a connection whose ticket is not valid. */
  redeem(ticket: Uint8Array, socket: Socket): void {
    const key = keyOf(ticket)
    const onSocket = this.#waiting.get(key)
    this.#waiting.delete(key)
    if (onSocket === undefined) socket.destroy()
    else onSocket(socket)
  }
}

function keyOf(ticket: Uint8Array): string {
  return createHash('sha256').update(ticket).digest('base64')
}
