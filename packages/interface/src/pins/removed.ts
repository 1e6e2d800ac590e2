/** Pin requests that were removed in the last 7 days: by a person, by retention, by expiry, or in any other way. */
import type { CID } from 'multiformats/cid'

import type { ReadOptions } from '../options.ts'
import type { Visibility } from '../visibility.ts'

/** One removal of a request. Its content may be deleted already. */
export interface RemovedRequest {
  /** Identifies this removal among the removals of its owner. Pass it to `undelete`. */
  readonly id: string
  readonly owner: string
  readonly name: string
  /** `UNNUMBERED`: the request had no fixed number. */
  readonly version: number
  readonly cid: CID
  /** In Unix milliseconds. */
  readonly createdMs: number
  readonly removedMs: number
  readonly isPartial: boolean
  /** The size of all blocks. Null: it was not known. */
  readonly bytes: number | null
}

/** Narrows the list of removed requests. */
export interface RemovedFilter extends ReadOptions {
  /**
   * `ADMIN_OWNER`: the administrators.
   *
   * @default all owners that the caller may see
   */
  readonly owner?: string | undefined
  readonly name?: string | undefined
  readonly cid?: CID | undefined
}

/** The options for restoring a removed request. */
export interface UndeleteOptions {
  /** @default its old name */
  readonly name?: string | undefined
  /** @default 'private', also if it was public */
  readonly visibility?: Visibility | undefined
  /** See `PinOptions.allowSecrets`. */
  readonly allowSecrets?: boolean | undefined
}
