/**
 * Connections from other machines that are not encrypted yet. Everybody can open them.
 *
 * At the limit, one connection of the host with the most of them is closed: the oldest. So silent connections do not
 * keep other peers out.
 */

/** A connection of libp2p. */
interface Connection {
  readonly remoteAddr: { toString(): string }
  addEventListener(event: 'close', listener: () => void): void
  abort(reason: Error): void
}

interface PendingConnectionsInit {
  readonly max: number
  /** Called when a connection has ended before it was encrypted. */
  readonly onBroken?: (remote: { readonly host: string; readonly address: string }) => void
}

export class PendingConnections {
  /** By host and by address, the oldest first. */
  readonly #hosts = new Map<string, Map<string, Connection>>()
  readonly #init: PendingConnectionsInit
  #count = 0

  constructor(init: PendingConnectionsInit) {
    this.#init = init
  }

  /** Counts a new connection. Above the limit, this closes an old connection. */
  add(connection: Connection): void {
    const address = connection.remoteAddr.toString()
    const host = hostOf(address)
    const connections = this.#hosts.get(host) ?? new Map<string, Connection>()
    connections.set(address, connection)
    this.#hosts.set(host, connections)
    this.#count += 1

    connection.addEventListener('close', () => {
      if (this.#remove(address)) this.#init.onBroken?.({ host, address })
    })
    if (this.#count > this.#init.max) this.#closeOne()
  }

  /** The connection from this address is encrypted and authenticated, or has been passed on. */
  succeeded(address: string): void {
    this.#remove(address.replace(/\/p2p\/[^/]+$/, ''))
  }

  #closeOne(): void {
    let most = new Map<string, Connection>()
    for (const connections of this.#hosts.values()) {
      if (connections.size > most.size) most = connections
    }

    const [oldest] = most.values()
    oldest?.abort(new Error('there are too many connections that are not encrypted'))
  }

  /** @returns whether the connection was pending. */
  #remove(address: string): boolean {
    const host = hostOf(address)
    const connections = this.#hosts.get(host)
    if (connections?.delete(address) !== true) return false

    this.#count -= 1
    if (connections.size === 0) this.#hosts.delete(host)
    return true
  }
}

function hostOf(address: string): string {
  return address.replace(/\/tcp\/.*$/, '')
}
