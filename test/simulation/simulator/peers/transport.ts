/**
 * Carries Raft messages between peers and decides who may connect. Calls and snapshots have files of their own.
 *
 * - The core gets a message only if the real admission code has accepted the sender with its cluster and database.
 * - An accepted connection stays open until one of the two processes ends or changes its database, or the sender is a
 *   member with another database.
 * - A message for an old database of a peer never reaches its new one, once the sender has contacted the new one.
 */
import type { Dialer, MultiaddrText, PeerAddresses, PeerId, StreamIdentity } from '@pinset/interface'
import type {
  InstallSnapshot,
  Message,
  RaftTransport,
  RaftTransportHandler,
  SnapshotSendResult,
  UnreachableCause,
} from '@pinset/raft'
import { decodeRaftFrame, encodeRaftMessage, type StreamedMessage } from '@pinset/transport'

import { Calls } from './calls.ts'
import type { SimulatedPeer } from './peer.ts'
import type { Process } from './process.ts'
import { SnapshotStreams } from './snapshot-streams.ts'
import { millisecond } from './swarm.ts'
import type { Content } from './uplink.ts'
import type { Parcel, World } from './world.ts'

/** A Raft message on its way. */
interface Sent {
  readonly from: PeerId
  /** Who the sender was when it sent. */
  readonly theirs: StreamIdentity
  /** The database of the receiver that the sender had reached last; null when none. */
  readonly reached: string | null
  readonly message: Message
}

/** A stream that another process has opened, as this one sees it. */
interface Inbound {
  readonly sender: SimulatedTransport
  readonly theirs: StreamIdentity
  readonly own: StreamIdentity
  readonly isOpen: boolean
  /** Admission is asked again after this time, in µs. */
  readonly refusedUntil: number
}

export class SimulatedTransport implements RaftTransport, Dialer {
  readonly world: World
  readonly peer: SimulatedPeer
  readonly process: Process
  readonly calls: Calls
  readonly snapshots: SnapshotStreams
  /** Set once consensus stands. */
  handler: RaftTransportHandler | null = null
  /** Takes part; false before the start and after a stop. */
  isOpen = false
  #wanted = new Set<PeerId>()
  readonly #inbound = new Map<PeerId, Inbound>()
  readonly #heardMs = new Map<PeerId, number>()
  /** The database of each peer that a message has reached last. */
  readonly #reached = new Map<PeerId, string>()

  constructor(world: World, peer: SimulatedPeer, process: Process) {
    this.world = world
    this.peer = peer
    this.process = process
    this.calls = new Calls(this)
    this.snapshots = new SnapshotStreams(this)
  }

  get identity(): StreamIdentity {
    return this.peer.consensus?.admission.identity() ?? { clusterId: null, epoch: 0, storageId: '' }
  }

  setHandler(handler: RaftTransportHandler): void {
    this.handler = handler
  }

  send(message: Exclude<Message, InstallSnapshot>): void {
    if (!this.isOpen || !this.process.alive) {
      return
    }
    this.peer.guard(() => this.peer.promises.leaving(message))
    const { world } = this
    const sent = world.swarm.sharing === 'encoded' ? recode(message) : message
    if (sent !== message) {
      world.checker.confirmed.made(sent)
    }
    const identity = this.identity
    const from = this.peer.id
    const { to } = message
    const reached = this.#reached.get(to as PeerId) ?? null
    this.transmit(message, {
      from,
      to,
      bytes: message.kind === 'appendEntries' ? message.entries.reduce((sum, { data }) => sum + data.length, 0) : 0,
      arrive: () => world.transportOf(to)?.arrived(this, { from, theirs: identity, reached, message: sent }),
    })
  }

  /** Gives a parcel to the network, after it has passed the uplink of this peer. */
  transmit(content: Content, parcel: Parcel): void {
    const uplink = this.world.uplinks.get(this.peer.id)
    if (uplink === undefined) this.world.network.send(parcel)
    else uplink.send(this.process, content, parcel)
  }

  sendSnapshot(
    message: InstallSnapshot,
    open: (resumeAfter: Uint8Array) => AsyncIterable<Uint8Array>,
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<SnapshotSendResult> {
    this.peer.guard(() => this.peer.promises.leaving(message))
    return this.snapshots.send(message, open, options)
  }

  setPeers(peers: readonly PeerAddresses[]): void {
    this.#wanted = new Set(peers.map(({ peerId }) => peerId))
  }

  /** The simulated network has no secrets. */
  setSecrets(): void {}

  /** Whoever keeps a connection to this peer is heard from time to time, also without a message. */
  sinceHeardMs(peer: PeerId): number | null {
    const { world, process } = this
    const heardMs = this.#heardMs.get(peer)
    const sinceMs = heardMs === undefined ? null : process.clock.nowMs() - heardMs
    const other = world.transportOf(peer)
    if (other?.wants(this.peer.id) === true && world.network.isOpen(this.peer.id, peer)) {
      const keepAliveMs = world.swarm.electionTimeoutMs / 4
      return sinceMs === null ? keepAliveMs : Math.min(sinceMs, keepAliveMs)
    }
    return sinceMs
  }

  listenAddresses(): readonly MultiaddrText[] {
    return [this.peer.address]
  }

  /** It takes part and keeps a connection to that peer. */
  wants(peer: PeerId): boolean {
    return this.isOpen && this.process.alive && !this.process.paused && this.knows(peer)
  }

  /** That peer is a member, as far as this one knows. */
  knows(peer: PeerId): boolean {
    return this.#wanted.has(peer)
  }

  heard(from: PeerId): void {
    this.#heardMs.set(from, this.process.clock.nowMs())
  }

  unreachable(node: PeerId, cause: UnreachableCause): void {
    this.process.when(() => this.handler?.onUnreachable(node, cause), node)
  }

  /** Calls and snapshots to that peer end, as well as calls from there. */
  connectionLost(peer: PeerId): void {
    this.process.when(() => {
      this.calls.broken(peer)
      this.snapshots.broken(peer)
    }, peer)
  }

  arrived(sender: SimulatedTransport, sent: Sent): void {
    this.process.when(() => this.#take(sender, sent), sent.from)
  }

  #take(sender: SimulatedTransport, sent: Sent): void {
    const { from, theirs } = sent
    if (!this.isOpen) {
      return
    }
    const own = this.identity
    let inbound = this.#inbound.get(from)
    if (
      inbound === undefined ||
      inbound.sender !== sender ||
      !isSame(inbound.theirs, theirs) ||
      !isSame(inbound.own, own) ||
      (!inbound.isOpen && this.world.now >= inbound.refusedUntil)
    ) {
      if (inbound !== undefined && inbound.sender.process.run > sender.process.run) {
        return // What an earlier process has sent comes after the word of a later one.
      }
      const pause = (50 + this.process.random.int(1000)) * millisecond
      const isOpen = this.admits(from, theirs)
      inbound = { sender, theirs, own, isOpen, refusedUntil: this.world.now + pause }
      this.#inbound.set(from, inbound)
      if (!isOpen) {
        this.world.count('raft stream refused')
        this.world.tellUnreachable(from, this.peer.id)
      }
    }
    const admission = this.peer.consensus?.admission
    const isReplaced = admission?.isMember(from) === true && admission.refusal(from, theirs.storageId) !== null
    if (inbound.isOpen && !isReplaced) {
      this.#deliver(sender, sent)
    }
  }

  #deliver(sender: SimulatedTransport, { from, reached, message }: Sent): void {
    const { storageId } = this.identity
    sender.#reached.set(this.peer.id, storageId)
    if (reached !== null && reached !== storageId) {
      this.world.count('message for an earlier database')
      return
    }
    this.heard(from)
    this.handler?.onMessage(message)
  }

  admits(from: PeerId, theirs: StreamIdentity): boolean {
    const own = this.identity
    const admission = this.peer.consensus?.admission
    if (own.clusterId === null && theirs.clusterId !== null) {
      admission?.contacted(from)
    }
    if (own.clusterId === null || own.clusterId !== theirs.clusterId || own.epoch !== theirs.epoch) {
      return false
    }
    return admission?.refusal(from, theirs.storageId) === null
  }
}

function isSame(a: StreamIdentity, b: StreamIdentity): boolean {
  return a.clusterId === b.clusterId && a.epoch === b.epoch && a.storageId === b.storageId
}

/** As it comes out of the codec on the other side. */
function recode(message: StreamedMessage): Message {
  const found = decodeRaftFrame(encodeRaftMessage(message), message.from, message.to)
  if (found === null) throw new Error('a message was encoded as something else')
  return found
}
