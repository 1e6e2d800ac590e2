/**
 * The simulated network between nodes: delay, loss, duplication, reordering, clogs, partitions, resets.
 *
 * A connection keeps the order of its messages, unless the seed asks for reordering. A reset loses all messages that
 * are on their way.
 */
import type { NodeId, UnreachableCause } from '@pinset/raft'

import { second } from './event-heap.ts'
import type { Random } from './random.ts'

/** Times in µs, all else as a chance. */
export interface NetworkOptions {
  readonly delayMin: number
  readonly delayMean: number
  readonly loss: number
  /** A lost message is reported to its sender as `unreachable`. */
  readonly lossReported: number
  readonly duplicate: number
  readonly reorder: number
}

export type PartitionMode = 'none' | 'uniform-size' | 'uniform-assignment' | 'isolate-one'

/** What travels. */
export interface Cargo {
  readonly from: NodeId
  readonly to: NodeId
  /** The size of its data, for slow connections. */
  readonly bytes?: number
}

/** How one direction of a connection differs from the rest of the network. */
export interface ConnectionShape {
  readonly isCut?: boolean
  readonly options?: NetworkOptions
  /** In µs. */
  readonly latency?: number
  readonly bytesPerSecond?: number
}

const headerBytes = 50

/** What the network needs of the world. */
export interface NetworkHost<Carried extends Cargo> {
  readonly now: number
  schedule(delay: number, run: () => void): void
  deliver(cargo: Carried): void
  /** It does not arrive, or not once more; nobody is told by this. */
  lost?(cargo: Carried): void
  reportUnreachable(reporter: NodeId, node: NodeId, cause: UnreachableCause): void
  count(what: string): void
  /** For how many µs the node is still computing. Its messages leave after that. */
  busyFor?(node: NodeId): number
}

interface Connection {
  /** Of its own, so that what one connection draws does not shift the others. */
  readonly random: Random
  resets: number
  blocked: boolean
  clearAt: number
  lastAt: number
  shapes?: readonly ConnectionShape[]
  /** All `shapes` together. */
  shape?: ConnectionShape
  /** When a slow connection has sent all that waits. */
  sentAt?: number
}

export class Network<Carried extends Cargo> {
  readonly #host: NetworkHost<Carried>
  readonly #random: Random
  readonly #nodes: readonly NodeId[]
  readonly #connections = new Map<NodeId, Map<NodeId, Connection>>()
  #options: NetworkOptions
  #lastArrival = 0

  constructor(host: NetworkHost<Carried>, random: Random, nodes: readonly NodeId[], options: NetworkOptions) {
    this.#host = host
    this.#random = random
    this.#nodes = nodes
    this.#options = options
    for (const from of nodes) {
      this.#connections.set(
        from,
        new Map(nodes.map((to) => [to, { random: random.fork(), resets: 0, blocked: false, clearAt: 0, lastAt: 0 }])),
      )
    }
  }

  send(message: Carried): void {
    const connection = this.#connection(message.from, message.to)
    const { loss, duplicate } = this.#optionsOf(connection)
    if (isBlocked(connection) || connection.random.chance(loss)) {
      this.#host.count(isBlocked(connection) ? 'message blocked' : 'message lost')
      this.#lost(connection, message)
      return
    }
    this.#carry(connection, message)
    if (connection.random.chance(duplicate)) {
      this.#host.count('message duplicated')
      this.#carry(connection, message)
    }
  }

  /** Of one message. */
  delay(random = this.#random): number {
    return this.#options.delayMin + random.exponential(this.#options.delayMean)
  }

  isOpen(a: NodeId, b: NodeId): boolean {
    return !isBlocked(this.#connection(a, b)) && !isBlocked(this.#connection(b, a))
  }

  /**
   * Divide the nodes; an asymmetric partition blocks one direction only. `isolated` matters to one mode only.
   *
   * @returns who is apart from whom.
   */
  partition(mode: PartitionMode, symmetric: boolean, isolated: NodeId, random: Random): string {
    const sides = this.#sides(mode, isolated, random)
    for (const from of this.#nodes) {
      for (const to of this.#nodes) {
        const apart = sides.get(from) !== sides.get(to)
        this.#connection(from, to).blocked = apart && (symmetric || sides.get(from) === true)
      }
    }
    const on = (side: boolean): string => this.#nodes.filter((node) => sides.get(node) === side).join(' ')
    return `[${on(true)}] ${symmetric ? '|' : '↛'} [${on(false)}]`
  }

  /** Adds a shape to those that the connection has. Returns a function that takes it away. */
  shape(from: NodeId, to: NodeId, shape: ConnectionShape): () => void {
    const connection = this.#connection(from, to)
    const use = (shapes: readonly ConnectionShape[]): void => {
      connection.shapes = shapes
      connection.shape = Object.assign({}, ...shapes) as ConnectionShape
    }

    const own = { ...shape }
    use([...(connection.shapes ?? []), own])
    return () => use(connection.shapes?.filter((each) => each !== own) ?? [])
  }

  /** End a partition. */
  open(): void {
    for (const connections of this.#connections.values()) {
      for (const connection of connections.values()) {
        connection.blocked = false
      }
    }
  }

  /** @returns which connection. */
  clog(duration: number, random: Random): string {
    const { connection, name } = this.#anyConnection(random)
    connection.clearAt = Math.max(connection.clearAt, this.#host.now + duration)
    return name
  }

  /** @returns which connection. */
  reset(random: Random): string {
    const { from, to, connection, name } = this.#anyConnection(random)
    connection.resets++
    this.#host.reportUnreachable(from, to, 'closed')
    if (random.chance(0.5)) {
      this.#connection(to, from).resets++
      this.#host.reportUnreachable(to, from, 'closed')
    }
    return name
  }

  /** Close the connection between two nodes until `open` is called. Both notice it at once. */
  cut(a: NodeId, b: NodeId): void {
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      this.#connection(from, to).blocked = true
      this.#connection(from, to).resets++
      this.#host.reportUnreachable(from, to, 'closed')
    }
  }

  /**
   * The process has ended, and its system closes the connections. The other nodes notice this after its last messages.
   */
  closeAll(node: NodeId): void {
    const { now } = this.#host
    for (const other of this.#nodes) {
      const connection = this.#connection(node, other)
      if (!isBlocked(connection)) {
        connection.lastAt = Math.max(now + this.delay(connection.random), connection.clearAt, connection.lastAt)
        this.#lastArrival = Math.max(this.#lastArrival, connection.lastAt)
        this.#host.schedule(connection.lastAt - now, () => this.#host.reportUnreachable(other, node, 'closed'))
      }
    }
  }

  /** Lose all that is on its way from or to this node. */
  resetNode(node: NodeId): void {
    for (const other of this.#nodes) {
      this.#connection(node, other).resets++
      this.#connection(other, node).resets++
    }
  }

  /**
   * From here on a good network.
   *
   * @returns when the last of what is on its way has arrived, in virtual time.
   */
  heal(): number {
    this.#options = { delayMin: 500, delayMean: 500, loss: 0, lossReported: 0, duplicate: 0, reorder: 0 }
    this.open()
    for (const connections of this.#connections.values()) {
      for (const connection of connections.values()) {
        connection.clearAt = 0
      }
    }
    return this.#lastArrival
  }

  #carry(connection: Connection, message: Carried): void {
    const { now } = this.#host
    const { delayMin, delayMean, reorder } = this.#optionsOf(connection)
    const delay = delayMin + connection.random.exponential(delayMean) + (connection.shape?.latency ?? 0)
    let at = Math.max(this.#transmit(connection, message) + delay, connection.clearAt)
    if (connection.random.chance(reorder)) {
      // Some come so late that terms have passed: what they say was true of another log.
      const lateness = connection.random.chance(0.1) ? 60 : 3
      at += connection.random.exponential(lateness * (delayMean + 1000))
      this.#host.count('message reordered')
    } else {
      at = Math.max(at, connection.lastAt)
      connection.lastAt = at
    }
    this.#lastArrival = Math.max(this.#lastArrival, at)
    const { resets } = connection
    this.#host.schedule(at - now, () => {
      if (isBlocked(connection) || connection.resets !== resets) {
        this.#host.count('message cut off')
        this.#host.lost?.(message)
        return
      }
      this.#host.deliver(message)
    })
  }

  /** @returns when the last byte has left the sender. */
  #transmit(connection: Connection, { from, bytes = 0 }: Carried): number {
    const readyAt = this.#host.now + (this.#host.busyFor?.(from) ?? 0)
    const bytesPerSecond = connection.shape?.bytesPerSecond
    if (bytesPerSecond === undefined) return readyAt

    connection.sentAt =
      Math.max(readyAt, connection.sentAt ?? 0) + Math.ceil(((headerBytes + bytes) * second) / bytesPerSecond)
    return connection.sentAt
  }

  #optionsOf(connection: Connection): NetworkOptions {
    return connection.shape?.options ?? this.#options
  }

  #lost(connection: Connection, message: Carried): void {
    const { random } = connection
    this.#host.lost?.(message)
    if (random.chance(this.#optionsOf(connection).lossReported)) {
      this.#host.schedule(this.delay(random), () => this.#host.reportUnreachable(message.from, message.to, 'dropped'))
    }
  }

  /** Which side each node is on. */
  #sides(mode: PartitionMode, isolated: NodeId, random: Random): Map<NodeId, boolean> {
    const nodes = random.shuffle([...this.#nodes])
    const size = random.between(0, nodes.length)
    const inverse = random.chance(0.5)
    const sideOf: Record<PartitionMode, (at: number, node: NodeId) => boolean> = {
      none: () => false,
      'uniform-size': (at) => at < size,
      'uniform-assignment': () => random.chance(0.5),
      'isolate-one': (_at, node) => (node === isolated) !== inverse,
    }
    return new Map(nodes.map((node, at) => [node, sideOf[mode](at, node)]))
  }

  #anyConnection(random: Random): { from: NodeId; to: NodeId; connection: Connection; name: string } {
    const from = random.pick(this.#nodes)
    const to = random.pick(this.#nodes)
    return { from, to, connection: this.#connection(from, to), name: `${from} → ${to}` }
  }

  #connection(from: NodeId, to: NodeId): Connection {
    return this.#connections.get(from)?.get(to) as Connection
  }
}

function isBlocked({ blocked, shape }: Connection): boolean {
  return blocked || shape?.isCut === true
}
