/** The requests of one owner with one name are the versions of this name. Their dates order them. */
import type { CID } from 'multiformats/cid'

import type { PeerId } from './peer.ts'
import type { PinOptions } from './pin.ts'

/** A pin request, as lists show it. */
export interface ListedRequest extends PinOptions {
  /** The CID, a hyphen and 16 hexadecimal digits. It never changes. */
  readonly id: string
  readonly cid: CID
  /** Empty: the administrators. */
  readonly owner: string
  /** Unix milliseconds. It never changes. */
  readonly createdMs: number
  /** The number among the versions of its name, from 1. 0: the request has no name. */
  readonly version: number
  /** How many complete versions of the name stay when a new one is added. 0: all. */
  readonly keep: number
  /** The folder that was added, as `host:/absolute/path`. Empty: not known. */
  readonly source: string
  /** Some files of the folder could not be read. */
  readonly isPartial: boolean
  /** The id of another request. The cluster removes this request when the content of the other one is verified. */
  readonly successor: string | null
  /** The size of all blocks. Null: not known yet. */
  readonly bytes: number | null
  /** The peers that must have the content, for all requests of this CID. Empty: all peers. */
  readonly allocations: readonly PeerId[]
}

/** The options of a request that IPFS Cluster does not have. */
export interface VersionOptions {
  /** Empty: the administrators. Only an administrator may name another owner. @default the owner of the caller */
  readonly owner?: string | undefined
  /** See `ListedRequest.keep`. Later versions inherit it. */
  readonly keep?: number | undefined
  /** See `ListedRequest.source`. At most 1 KiB. */
  readonly source?: string | undefined
  /** See `ListedRequest.isPartial`. A partial version never replaces another version. */
  readonly isPartial?: boolean | undefined
  /** Add the version only if the newest version of the name has this CID. Null: only if the name has no version. */
  readonly ifNewest?: CID | null | undefined
}
