/**
 * Tunnels carry the connections between the IPFS nodes of members through the cluster port. docs/decisions/tunnels.md
 * explains why.
 *
 * The IPFS node dials a local port, the entrance to one member. This peer forwards the bytes on a TCP connection of its
 * own, a leg. The member forwards them to its IPFS node. A relayed tunnel has two legs, which the relay joins.
 */
import {
  type AbortOptions,
  InvalidRequestError,
  type MultiaddrText,
  NotAdmittedError,
  OverloadedError,
  type PeerId,
  PeerUnreachableError,
  type Rpc,
} from '@pinset/interface'
import { declareCall, field, type ValueOf } from '@pinset/protocol'
import { Listeners } from '@pinset/resources'
import type { Route } from '@pinset/transport'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import * as z from 'zod'

import type { TunnelContext } from './context.ts'
import { connectTo, connectToFirst, createSocketPair, nodeEndpoints, routeToEndpoint } from './endpoints.ts'
import { createTicket, TICKET_BYTES, Tickets, TUNNEL_PREFIX } from './tickets.ts'
import { Tunnel, type TunnelEnds } from './tunnel.ts'
import type { Uplink } from './uplink.ts'

/** The IPFS node of this peer, at which tunnels end. */
export interface TunnelExit {
  /** The host at which this peer reaches the node's RPC API. */
  readonly host: string
  /** The multiaddrs that the node tells now. Called for each tunnel. */
  addresses(options: AbortOptions): Promise<readonly MultiaddrText[]>
}

interface TunnelTransport extends Pick<Rpc, 'call' | 'handle'> {
  route(peer: PeerId): Route | null
  onRouteChange(listener: (peer: PeerId) => void): void
}

/** One end of a tunnel between two peers. */
interface PeerTunnel {
  readonly socket: Socket
  /** Aborted when the tunnel ends. A socket that does not read would not notice it. */
  readonly signal: AbortSignal
}

/** Takes a tunnel that ends at this peer. A relay could lie about `from`. */
type PeerExit = (tunnel: PeerTunnel, from: PeerId) => void

const openRequest = z.object({
  /** The member whose IPFS node has dialled. */
  from: field.peerId,
  /** The member whose IPFS node is dialled. If it is not the receiver, the receiver is the relay. */
  to: field.peerId,
  /** See `TunnelEnds`. */
  endsAtPeer: z.literal(true).optional(),
  /** The TCP connection begins with `TUNNEL_PREFIX` and these random bytes. */
  ticket: field.bytes({ min: TICKET_BYTES, max: TICKET_BYTES }),
  /** The caller connects after the response. Otherwise the receiver connects before it responds. */
  callerConnects: z.boolean(),
})
type OpenRequest = ValueOf<typeof openRequest>

/** Asks a member for one leg. It responds when it has the other socket: to its IPFS node, or the second leg. */
export const OPEN_TUNNEL = declareCall('tunnel.open', openRequest, z.null(), {
  timeoutMs: 60_000, // `tunnelSetUpMs` ends the call earlier.
})

/** A tunnel that ends sooner has not worked: the nodes may have refused each other. */
const GOOD_TUNNEL_MS = 1_000

/** Connects the IPFS node of this peer with those of the other members, through the cluster port. */
export class Tunnels {
  readonly #context: TunnelContext
  readonly #transport: TunnelTransport
  readonly #self: PeerId
  readonly #uplink: Uplink
  readonly #tickets = new Tickets()
  readonly #tunnels = new Set<Tunnel>()
  readonly #entrances = new Map<PeerId, { readonly server: Server; readonly address: Promise<MultiaddrText> }>()
  readonly #listeners = new Listeners<[member: PeerId]>()
  #exit: TunnelExit | null = null
  #peerExit: PeerExit = ({ socket }) => socket.destroy()

  constructor(context: TunnelContext, transport: TunnelTransport) {
    this.#context = context
    this.#transport = transport
    this.#self = context.localPeer
    this.#uplink = { windowGroup: context.windowGroup, limit: context.limits.upload, traffic: context.traffic }

    transport.handle(OPEN_TUNNEL, (request, { from }) => this.#serve(request, from))
    // The old connection may be dead without a sign, and then so are its tunnels.
    transport.onRouteChange((peer) =>
      this.#abort((member) => member === peer, 'the connection to a member has changed'),
    )
  }

  /** Without an exit, this peer only starts and relays tunnels. */
  setExit(exit: TunnelExit): void {
    this.#exit = exit
  }

  /** Sets the receiver of the tunnels that other members open with `connectToPeer`. */
  setPeerExit(exit: PeerExit): void {
    this.#peerExit = exit
  }

  /** Opens a tunnel that ends at the member itself. It is neither encrypted nor authenticated. */
  async connectToPeer(to: PeerId): Promise<PeerTunnel> {
    const [entered, socket] = await createSocketPair(this.#context.stopping)
    try {
      const { signal } = await this.#open(entered, { from: this.#self, to, endsAtPeer: true })
      return { socket, signal }
    } catch (err) {
      socket.destroy()
      throw err
    }
  }

  /** Calls the listener when a working tunnel between the IPFS nodes of this peer and a member has ended. */
  onClose(listener: (member: PeerId) => void): void {
    this.#listeners.add(listener)
  }

  /**
   * A loopback address such as `/ip4/127.0.0.1/tcp/40123`. Connections to it arrive at the IPFS node of the member, or
   * are closed if that node cannot be reached. The address stays the same until the member is removed or the transport
   * stops.
   *
   * @throws {NotAdmittedError} when the peer is not a member.
   */
  async entrance(member: PeerId): Promise<MultiaddrText> {
    this.#admit(member)

    let entrance = this.#entrances.get(member)
    if (entrance === undefined) {
      const server = createServer({ pauseOnConnect: true }, (socket) => void this.#enter(socket, member))
      server.on('error', (err) => this.#context.logger.debug('The entrance of a tunnel has failed', { err }))
      const address = once(server.listen(0, '127.0.0.1'), 'listening').then(
        () => `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`,
      )
      address.catch(() => this.#entrances.delete(member))
      entrance = { server, address }
      this.#entrances.set(member, entrance)
    }

    return await entrance.address
  }

  /** Takes a connection to the cluster port that begins like a tunnel. */
  accept(socket: Socket, ticket: Uint8Array): void {
    this.#tickets.redeem(ticket, socket)
  }

  /**
   * Closes the tunnels and the entrances of all peers that are not members any more. Closes all if the transport has
   * stopped.
   */
  closeNonMembers(): void {
    this.#abort((peer) => !this.#isAdmitted(peer), 'a member was removed')
    for (const [member, { server, address }] of this.#entrances) {
      if (this.#isAdmitted(member)) continue
      this.#entrances.delete(member)
      address.then(() => server.close()).catch(() => {})
    }
  }

  /** The IPFS node of this peer has dialled the entrance to a member. */
  async #enter(socket: Socket, to: PeerId): Promise<void> {
    try {
      await this.#open(socket, { from: this.#self, to })
    } catch (err) {
      this.#context.logger.debug('A tunnel could not be opened', { peer: to, err })
    }
  }

  async #open(socket: Socket, ends: TunnelEnds): Promise<Tunnel> {
    const { to } = ends
    let tunnel: Tunnel | undefined
    socket.on('error', () => {}) // 'close' follows

    try {
      const route = this.#transport.route(to)
      const next = route?.kind === 'relayed' ? route.relay : to
      tunnel = this.#create(ends, [next])
      tunnel.add(socket, 'node')
      await this.#requestLeg(tunnel, next, ends)
      return tunnel
    } catch (err) {
      socket.destroy()
      tunnel?.abort(err)
      throw err
    }
  }

  /** A member asks this peer to be the end of a tunnel, or its relay. */
  async #serve({ ticket, callerConnects, ...ends }: OpenRequest, caller: PeerId): Promise<null> {
    const { from, to, endsAtPeer } = ends
    const isRelay = to !== this.#self
    if (isRelay && from !== caller) throw new InvalidRequestError('a tunnel has at most one relay')

    const tunnel = this.#create(ends, [caller])
    try {
      if (isRelay) await this.#requestLeg(tunnel, to, ends)
      else if (endsAtPeer) tunnel.add(await this.#connectToSelf(from, tunnel.signal), 'node')
      else tunnel.add(await this.#connectToNode(tunnel.signal), 'node')

      if (callerConnects) this.#expectLeg(tunnel, ticket)
      else await this.#connectLeg(tunnel, caller, ticket)
      return null
    } catch (err) {
      tunnel.abort(err)
      throw err
    }
  }

  /**
   * The side that has opened the libp2p connection also opens the leg, to the same address. So a leg passes every
   * router and firewall that the connection passes.
   */
  async #requestLeg(tunnel: Tunnel, next: PeerId, ends: TunnelEnds): Promise<void> {
    const route = this.#transport.route(next)
    if (route?.kind !== 'direct') throw new PeerUnreachableError(`there is no direct connection to ${next}`)

    const ticket = createTicket()
    const callerConnects = route.openedBySelf
    if (!callerConnects) this.#expectLeg(tunnel, ticket)
    await this.#transport.call(next, OPEN_TUNNEL, { ...ends, ticket, callerConnects }, { signal: tunnel.signal })
    if (callerConnects) await this.#connectLeg(tunnel, next, ticket)
  }

  #expectLeg(tunnel: Tunnel, ticket: Uint8Array): void {
    this.#tickets.expect(ticket, (socket) => tunnel.add(socket, 'network'), tunnel.signal)
  }

  async #connectLeg(tunnel: Tunnel, member: PeerId, ticket: Uint8Array): Promise<void> {
    const route = this.#transport.route(member)
    const endpoint = route?.kind === 'direct' && route.openedBySelf ? routeToEndpoint(route) : null
    if (endpoint === null) throw new PeerUnreachableError(`${this.#self} has not opened the connection to ${member}`)

    const socket = await connectTo(endpoint, tunnel.signal)
    socket.write(Buffer.concat([TUNNEL_PREFIX, ticket]))
    tunnel.add(socket, 'network')
  }

  async #connectToNode(signal: AbortSignal): Promise<Socket> {
    if (this.#exit === null) throw new PeerUnreachableError(`${this.#self} is still starting`)
    return await connectToFirst(nodeEndpoints(await this.#exit.addresses({ signal }), this.#exit.host), signal)
  }

  async #connectToSelf(from: PeerId, signal: AbortSignal): Promise<Socket> {
    const [entered, socket] = await createSocketPair(signal)
    this.#peerExit({ socket, signal }, from)
    return entered
  }

  #create(ends: TunnelEnds, neighbours: readonly PeerId[]): Tunnel {
    const { from, to, endsAtPeer } = ends
    const { tunnelsPerPair, tunnelSetUpMs: setUpMs, tunnelIdleMs: idleTimeoutMs } = this.#context.limits
    for (const peer of [from, to, ...neighbours]) this.#admit(peer)
    if ([...this.#tunnels].filter((other) => other.connects(ends)).length >= tunnelsPerPair) {
      throw new OverloadedError(`there are ${tunnelsPerPair} tunnels from ${from} to ${to} already`)
    }

    const onEnd = (): void => {
      this.#tunnels.delete(tunnel)
      const isRelay = from !== this.#self && to !== this.#self
      if (isRelay || endsAtPeer || tunnel.ageMs < GOOD_TUNNEL_MS) return

      this.#listeners.emit(from === this.#self ? to : from)
    }

    const tunnel = new Tunnel({ ...ends, neighbours, setUpMs, idleTimeoutMs, uplink: this.#uplink, onEnd })
    this.#tunnels.add(tunnel)
    return tunnel
  }

  #isAdmitted(peer: PeerId): boolean {
    return !this.#context.stopping.aborted && (peer === this.#self || this.#context.isMember(peer))
  }

  #admit(peer: PeerId): void {
    if (!this.#isAdmitted(peer)) throw new NotAdmittedError(`${peer} is not a member, as far as ${this.#self} knows`)
  }

  #abort(isAffected: (member: PeerId) => boolean, reason: string): void {
    for (const tunnel of this.#tunnels) {
      if (tunnel.members.some(isAffected)) tunnel.abort(new Error(reason))
    }
  }
}
