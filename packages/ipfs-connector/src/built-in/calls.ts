/**
 * The calls of the built-in node, declared once for the node and for its adapter. Most calls are documented at the
 * method with the same name in `IpfsConnector`, `IpfsAccess` or `OwnCollections`.
 */
import type {
  AccessChanges,
  DagStat,
  ExpectedSize,
  Fetched,
  ImportStats,
  IpfsCopy,
  IpfsGarbage,
  IpfsIdentity,
  IpfsPin,
  IpfsState,
  IpfsStorage,
  IpfsVerification,
  MultiaddrText,
  OverlapGroup,
  Pin,
  PinMode,
  PinnedCopy,
  PinProgress,
  PinsetPosition,
  StatOptions,
  VerifyOptions,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { FileRange } from './range-reader.ts'

/** A pin in a call. The node keeps no names. */
export interface NodePin {
  readonly cid: CID
  readonly mode: PinMode
  readonly visibility?: Pin['visibility']
  readonly shardOf?: CID | undefined
  readonly mayWeaken?: boolean | undefined
  readonly needsReport?: boolean | undefined
  readonly keepsIncomplete?: boolean | undefined
  readonly origins?: readonly MultiaddrText[] | undefined
  readonly size?: ExpectedSize | undefined
}

/**
 * Each pin belongs to a cluster. A data directory may join another cluster. That cluster does not see the old pins, so
 * it does not remove them. If it pins the same CID, it takes the old pin over.
 */
type InCluster<Request> = Request & { readonly clusterId: string }
type Cids = { readonly cids: readonly CID[] }
/** The revision that the peer has applied. */
type Revision = { readonly revision?: number | undefined }
type Pins = { readonly pins: readonly NodePin[] }

/**
 * - `checked`: the node hashes the blocks.
 * - `unchecked`: the node does not hash stored blocks, because the caller does.
 * - `direct`: like `unchecked`, but the node may let the caller read the packs.
 */
export type ReadMode = 'checked' | 'unchecked' | 'direct'

export interface NodeCalls {
  id(request: object): IpfsIdentity
  /** Until a call has succeeded, the peer sends `lastIndexAtStart`: the last index of its log when it started. */
  state(request: {
    readonly lastIndexAtStart?: number | undefined
    readonly measuresSpace?: boolean | undefined
  }): IpfsState & { readonly storage: IpfsStorage }
  /** The ids of connected IPFS nodes. */
  neighbours(request: object): readonly string[]
  /** The unverified records of an IPNS key in the DHT, in base64. */
  findRecords(request: { readonly name: string }): readonly string[]
  /** Sends a record, given in base64, to the DHT. */
  putRecord(request: { readonly name: string; readonly record: string }): void
  /** The addresses of each node, by its id. */
  setSiblings(request: {
    readonly siblings: readonly (readonly [string, readonly MultiaddrText[]])[]
    readonly kubos: readonly string[]
  }): void

  /** For each CID, the pin of this cluster. */
  findPins(request: InCluster<Cids>): readonly (IpfsPin | undefined)[]
  /** For each pin, whether its copy is complete, damaged or missing. */
  copies(request: InCluster<Pins>): readonly IpfsCopy[]
  /** Sends `CallProgress.pinned` before the downloads, and returns their results. */
  apply(
    request: InCluster<Revision> & {
      readonly access?: AccessChanges | undefined
      readonly pins: readonly NodePin[]
      readonly unpins: readonly CID[]
      readonly fetches: readonly NodePin[]
      readonly holderNodes: readonly string[]
      readonly speculativeBytes?: number | undefined
      readonly stallMs: number
    },
  ): readonly (Fetched | undefined)[]
  /** One page. `after` is 0, or the position from the page before. An empty page is the last one. */
  ownPins(request: InCluster<{ readonly after: number }>): Cids & { readonly position: number }
  stat(request: Cids & Pick<StatOptions, 'needs'>): readonly DagStat[]
  /** For each pin, whether one of its origins has the root block. */
  askOrigins(request: { readonly pins: readonly Pick<Pin, 'cid' | 'origins'>[] }): readonly boolean[]
  /** For each pin, the size of its content. Undefined: the content is not complete. */
  sizes(request: Pins): readonly (number | undefined)[]
  /** Like `sizes`, but also for incomplete content. */
  storedBytes(request: Pins): readonly number[]
  /** The bytes that these DAGs share. */
  overlap(request: Cids): readonly OverlapGroup[]
  verify(
    request: InCluster<NodePin & Omit<VerifyOptions, 'onProgress' | 'signal'>>,
  ): IpfsVerification & { readonly copy: IpfsCopy }
  /** Reads and hashes many small DAGs. Repairs nothing. */
  recheck(request: Cids & Pick<VerifyOptions, 'maxBytesPerSecond' | 'sinceMs'>): void
  /** The peer has compared the pins with the pinset, so the node may collect garbage. */
  reconciled(request: { readonly instance: string }): void
  /** Waits until the node requests a garbage collection. */
  nextCollection(request: object): void
  /** Lets the requested collection run, and returns at its end. */
  runCollection(request: object): void
  /** Ends the requested collection without any deletion. */
  refuseCollection(request: object): void
  collectGarbage(request: object): IpfsGarbage

  /** For each CID, whether the node has its whole DAG. With `blocks`: whether it has this one block. */
  has(request: Cids & { readonly blocks: boolean }): readonly boolean[]
  /** See `HasOptions.checkedWithinMs`. */
  checkBlocks(request: Cids & { readonly sinceMs: number }): readonly boolean[]
  /** Sends a block stream as data. In the mode `direct`, it may send no data, and return where each block is. */
  readBlocks(
    request: Cids & {
      readonly waitMs: number
      readonly mode: ReadMode
      readonly offline: boolean
      readonly onlyMembers: boolean
    },
  ): readonly FileRange[] | undefined
  /**
   * Gets a CAR file as data, and then its roots. If there are roots, the node keeps their DAGs under the id `lease`.
   */
  importBlocks(request: {
    readonly lease: string
    readonly expectedBytes?: number | undefined
    readonly isForeign?: boolean | undefined
    readonly mayReclaim?: boolean | undefined
  }): ImportStats
  /** Ends leases of `importBlocks`. */
  release(request: { readonly leases: readonly string[] }): void

  /** The position in the pinset that the node has stored. Undefined: it needs the whole pinset. */
  beginRoots(request: object): PinsetPosition | undefined
  /** Ends the hold. */
  resume(request: object): void
  setDenyRows(request: { readonly rows: readonly (readonly [string, string])[] }): void
  /** Some of the recursive public pins that contain this CID. */
  publicPins(request: { readonly cid: CID }): readonly CID[]
  /** The CIDs for which the node wants to ask outsiders. */
  takeSearchRequests(request: object): readonly CID[]
  /** Allows the node to ask outsiders for these CIDs. */
  permitSearch(request: Cids): void
  /** For each pin, some of its _unproven_ blocks: blocks that are not known to be foreign. */
  findUnproven(request: Pins): readonly (readonly CID[])[]
  /** Records that another member knows these blocks as foreign. */
  markForeign(request: Cids): void
  /** Asks outsiders for the unproven blocks of a pin. */
  fetchUnproven(request: NodePin): void
}

export type CallName = keyof NodeCalls
export type CallRequest<Name extends CallName> = Parameters<NodeCalls[Name]>[0]
export type CallResult<Name extends CallName> = ReturnType<NodeCalls[Name]>

/**
 * A long call sends this regularly, so that the caller sees that the node is alive. Only `apply` reports blocks and
 * bytes.
 */
export interface CallProgress extends Partial<PinProgress> {
  /** A sentence about the search for nodes that have the content. */
  readonly searched?: string | undefined
  /** The node has made all changes of `apply` that need no download. */
  readonly pinned?: readonly (PinnedCopy | undefined)[] | undefined
}

/** The messages on a socket. The caller chooses the `id` of a call. An error with the id 0 ends the connection. */
export type CallMessage =
  | { readonly kind: 'call'; readonly id: number; readonly name: CallName; readonly request: object }
  | { readonly kind: 'cancel'; readonly id: number }
  | { readonly kind: 'roots'; readonly id: number; readonly roots: readonly CID[] }
  // A garbage collection sends the blocks of its next step, and waits for the response. See `WantedRoots.find`.
  | {
      readonly kind: 'find-wanted'
      readonly id: number
      readonly cids: readonly CID[]
      readonly tooLarge: readonly CID[]
    }
  | { readonly kind: 'wanted'; readonly id: number; readonly modes: readonly (PinMode | undefined)[] }
  | { readonly kind: 'progress'; readonly id: number; readonly progress: CallProgress }
  | { readonly kind: 'result'; readonly id: number; readonly result: unknown }
  | { readonly kind: 'error'; readonly id: number; readonly error: Error }
