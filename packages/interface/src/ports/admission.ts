/** The identity of this peer, and which other peers may connect. */
import type { MultiaddrText, PeerId } from '../peer.ts'

/** Each stream begins with this identity, after the protocol version. */
export interface StreamIdentity {
  /** In hex. Null: this peer does not belong to a cluster yet. */
  readonly clusterId: string | null
  /** 1 for a new cluster. It increases when a cluster is recovered without its quorum. */
  readonly epoch: number
  readonly storageId: string
}

/** Admission control: decides which peers may open streams to this peer. The transport asks it for every stream. */
export interface Admission {
  /** The current identity of this peer. */
  identity(): StreamIdentity
  /** Why this authenticated peer, with this storage id, may not open Raft and snapshot streams. Null: it may. */
  refusal(peer: PeerId, storageId: string): string | null
  /** Whether this peer knows the other peer as a member. Only members may call RPC methods with the policy `member`. */
  isMember(peer: PeerId): boolean
  /**
   * Called when this peer does not belong to a cluster, and `by` opens a Raft or snapshot stream to it. This peer
   * should ask `by` who the members are.
   */
  contacted(by: PeerId): void
  /**
   * Called when `by` refuses this process permanently, because another process has taken part with the same database.
   */
  duplicated(by: PeerId): void
}

/** A signature, with the key that checks it. */
export interface Signed {
  readonly publicKey: Uint8Array
  readonly signature: Uint8Array
}

/** Signs with the private key of this peer, and checks the signatures of other peers. */
export interface Signer {
  /** Returns the signature of a text. The key has other uses too, so the text must begin with its purpose. */
  sign(text: string): Promise<Signed>
  /** Whether `peer` has signed this text. Never rejects. */
  verify(peer: PeerId, text: string, signed: Signed): Promise<boolean>
}

/** The addresses of a peer to stay connected to. */
export interface PeerAddresses {
  readonly peerId: PeerId
  readonly addresses: readonly MultiaddrText[]
}

/** The members to which one peer has no direct connection. `relay` is null if there is no connection at all. */
export type ConnectionReport = readonly { readonly peerId: PeerId; readonly relay: PeerId | null }[]

/** Keeps connections to peers. Redials with backoff, and never gives up. */
export interface Dialer {
  /**
   * Sets the peers to stay connected to, without this peer. Replaces the earlier list.
   *
   * @param recorded - the addresses of this peer in the membership. If this peer now has the address of another member,
   *   the two may have swapped addresses, so the dialer tries these too.
   */
  setPeers(peers: readonly PeerAddresses[], recorded?: readonly MultiaddrText[]): void
  /** Sets the secrets with which peers can connect. Connections of peers that are not members end. */
  setSecrets(secrets: readonly Uint8Array[]): void
  /**
   * Milliseconds since the last Raft message from `peer`. Null: not connected.
   *
   * RPC calls do not count, because a halted peer still serves them. An idle peer sends keep-alives, and the normal
   * pause between them does not count.
   */
  sinceHeardMs(peer: PeerId): number | null
  /** By peer, the newest reports of this peer and of the connected members. Missing in a network without relays. */
  connectionReports?(): ReadonlyMap<PeerId, ConnectionReport>
  /**
   * Addresses where other peers reach this peer, each with `/p2p/<peerId>`. Loopback addresses only if there are no
   * others. The best addresses come first.
   */
  listenAddresses(): readonly MultiaddrText[]
}
