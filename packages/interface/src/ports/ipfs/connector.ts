/** The interface between a peer and its IPFS node. */
import type { CID } from 'multiformats/cid'

import type { AbortOptions } from '../../options.ts'
import type { MultiaddrText } from '../../peer.ts'
import type { PinMode } from '../../pins/pin.ts'
import type { IpfsContent, ResolveOptions } from './content.ts'
import type { CollectGarbageOptions, IpfsCopies } from './copies.ts'
import type { IpfsIdentity, IpfsState } from './state.ts'
import type { AddedEntry, AddEntry, IpfsAddOptions } from './uploads.ts'

/** The IPFS node of another member. */
export interface IpfsSibling extends IpfsIdentity {
  /** The local end of the tunnel to this node, without a `/p2p/` part. */
  readonly tunnel: MultiaddrText
}

/** A pin of the IPFS node. */
export interface IpfsPin {
  readonly mode: PinMode
  /** This cluster has made or adopted the pin. */
  readonly isOwn: boolean
  /** `IpfsCopies.adopt` can take the pin over, or has done so. */
  readonly isAdoptable: boolean
}

/** The result of a garbage collection. */
export interface IpfsGarbage {
  readonly blocks: number
  /** Some of the deleted blocks, at most `MAX_GARBAGE_LISTED`. */
  readonly cids: readonly CID[]
  /** Null if the node does not report it. */
  readonly freedBytes: number | null
}

/** The greatest number of CIDs in the result of a garbage collection. */
export const MAX_GARBAGE_LISTED = 1000

/** The greatest number of ids that `IpfsConnector.neighbours` returns. */
export const MAX_NEIGHBOURS_LISTED = 1000

/** The verified record of an IPNS key. */
export interface NameRecord {
  /** In the form `k51…`. */
  readonly name: string
  readonly sequence: bigint
  readonly expiresMs: number
  readonly bytes: Uint8Array
}

/** The present value of a name. */
export interface ResolvedName {
  /** `/ipfs/CID`, perhaps with a path below the CID. */
  readonly path: string
  /** One record for each IPNS key that was followed, in order. */
  readonly records: readonly NameRecord[]
}

/**
 * `IpfsConnector` without garbage collection. All components except the tracker get this type, because only the tracker
 * knows when a collection is safe.
 */
export type IpfsWithoutCollection = Omit<IpfsConnector, 'collectGarbage' | 'ownCollections'>

/**
 * Controls one IPFS node, which may also have other users.
 *
 * Every call ends when its signal is aborted, and with an error when the node is silent for too long. Every call may
 * throw `StoppedError`, and `IpfsError` if the node fails, is unreachable or cannot find the content. The message says
 * what to do.
 */
export interface IpfsConnector extends IpfsContent, IpfsCopies {
  /** Aborts all running calls. */
  stop(): Promise<void>
  /** The id and the addresses of the node. This also shows whether the node runs. */
  id(options?: AbortOptions): Promise<IpfsIdentity>
  /**
   * The identity, the health and the disk usage of the node. Cheap enough for every health check.
   *
   * @param options.measuresSpace - count the reclaimable bytes now. Otherwise their number may be some minutes old.
   * @throws {IpfsError} also when the folder of the blocks is gone, or its disk does not work.
   */
  state(options?: AbortOptions & { readonly measuresSpace?: boolean }): Promise<IpfsState>
  /**
   * The pin of each CID, in order, whoever has made it. Reads no block.
   *
   * @throws {IpfsError} when a Kubo is too old to tell the names of pins.
   */
  findPins(cids: readonly CID[], options?: AbortOptions): Promise<readonly (IpfsPin | undefined)[]>

  /**
   * Imports content. A directory comes after its content, and the roots come last.
   *
   * A lease protects the content from garbage collection. Each upload has its own lease, which no other call ends.
   *
   * @throws {IncompleteDagError} when a root of a CAR file lacks blocks.
   */
  add(entries: AsyncIterable<AddEntry>, options?: IpfsAddOptions): AsyncIterable<AddedEntry>
  /** Deletes the blocks that no pin, no wanted root and no lease of an upload needs. May take hours. */
  collectGarbage(options?: CollectGarbageOptions): Promise<IpfsGarbage>

  /**
   * Follows the IPNS keys and DNSLink domains of a path such as `/ipns/NAME/album`. Reads no block, and has no cache.
   *
   * @throws {NotFoundError} when a key has no record, or a domain has no link.
   * @throws {SourceError} when no server responds, the records are expired or wrongly signed, a value is empty, or the
   *   names form a loop.
   */
  resolveName(path: string, options?: ResolveOptions): Promise<ResolvedName>
  /**
   * Sends a signed record to the routing servers and the DHT, and then asks them for the record of its key.
   *
   * @returns their best record, which may be another one. Undefined: routing is off.
   * @throws {SourceError} when nobody takes the record, or nobody has a record afterwards.
   */
  publishRecord(record: NameRecord, options?: AbortOptions): Promise<NameRecord | undefined>

  /** The ids of connected IPFS nodes, at most `MAX_NEIGHBOURS_LISTED`. */
  neighbours(options?: AbortOptions): Promise<readonly string[]>
  /**
   * Sets the IPFS nodes of all other members. The node stays connected to them. It forgets the list when it restarts.
   * The built-in node gives private content only to them, and closes its connections to former members.
   *
   * @param options.kubos - the ids of the Kubos of present and former members. They may store private uploads, so
   *   blocks from them never count as foreign.
   */
  setSiblings(
    siblings: readonly IpfsSibling[],
    options?: AbortOptions & { readonly kubos?: readonly string[] },
  ): Promise<void>
}
