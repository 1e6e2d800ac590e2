/** What an IPFS node reports about itself. */
import type { MultiaddrText } from '../../peer.ts'
import type { IpfsStoreHealth } from './copies.ts'

/** The libp2p peer id and the addresses of an IPFS node. They differ from those of its Pinset peer. */
export interface IpfsIdentity {
  readonly id: string
  /** Addresses where other IPFS nodes reach this node, each with a `/p2p/` part. */
  readonly addresses: readonly MultiaddrText[]
  /**
   * Addresses that siblings dial in addition to the tunnel, because a tunnel may be unable to reach this node. Missing:
   * tunnels always reach it.
   */
  readonly directAddresses?: readonly MultiaddrText[]
  /**
   * True if the node serves all its blocks to outsiders, as a Kubo does. Tell users, because nothing on it is private.
   */
  readonly servesEverybody?: true
}

/** The result of a health check of an IPFS node. */
export interface IpfsState {
  readonly identity: IpfsIdentity
  readonly store: IpfsStoreHealth
  /** The disk usage. Undefined if the node has not reported it in time. */
  readonly storage: IpfsStorage | undefined
  /** Why the node cannot store blocks although it is below its limit, and what to do. Its copies still count. */
  readonly writeError?: string | undefined
  /** Set while a read of a stored block has hung for over a minute. The node then counts as not working. */
  readonly readError?: string | undefined
  /** Why routing fails, if all routing servers and the DHT have failed recently. Always missing for a Kubo. */
  readonly routingError?: string | undefined
  /** The node has neither a routing server nor the DHT. Always missing for a Kubo. */
  readonly isRoutingOff?: boolean | undefined
  /** The node has no routing, and is connected only to members. Always missing for a Kubo. */
  readonly isAlone?: boolean | undefined
}

/** The disk usage of an IPFS node. */
export interface IpfsStorage {
  readonly usedBytes: number
  /** Bytes that the node can still store. */
  readonly freeBytes: number
  /** The part of `usedBytes` that no pin needs, and that the node deletes when it needs the space. Missing: none. */
  readonly reclaimableBytes?: number
  /** Names the setting that limits `freeBytes`, for people. Missing if the disk is the limit. */
  readonly limit?: string
}
