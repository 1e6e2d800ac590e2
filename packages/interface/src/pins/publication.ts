/**
 * A publication makes the cluster sign the IPNS records of one key. They point to the newest complete public version of
 * a name.
 */
import type { CID } from 'multiformats/cid'

import type { AbortOptions, WriteOptions, Written } from '../options.ts'

/** The list of public pins is stored as the versions of this name. The administrators own it. */
export const LIST_NAME = 'pinset-list'
/** The record of a list points to `/ipfs/ROOT/pinset-list-v1`. A follower recognizes a list by this path. */
export const LIST_FOLDER = 'pinset-list-v1'
/** In the metadata of a version of a list, this key has the CID of the list's root. */
export const LIST_ROOT_KEY = 'pinset-list-root'
/** Each peer keeps all publications in memory. The size of a record is that of the IPNS specification. */
export const PUBLICATION_LIMITS = Object.freeze({ maxPublications: 256, maxKeyBytes: 8192, maxRecordBytes: 10 << 10 })

/** A name that is published with IPNS. */
export interface Publication {
  /** The public key, in the form `k51…`. */
  readonly ipnsName: string
  /** Empty: the administrators. */
  readonly owner: string
  readonly name: string
  /** The name is `LIST_NAME`, and the cluster adds its versions. */
  readonly isList: boolean
  /** The path in the record, `/ipfs/CID`. Empty: there is no record yet. */
  readonly value: string
  /** The sequence number of the record. It has 64 bits, so it is in decimal digits. */
  readonly sequence: string
}

/** A publication, and the result of sending its record. */
export interface PublicationStatus extends Publication {
  /** When the leader has last read its record back, in Unix milliseconds. Null: not yet, or routing is off. */
  readonly lastSuccessMs: number | null
  /** Empty: none. */
  readonly problem: string
}

/** The argument of `Publications.add`. Give either `name` or `isList`. */
export interface NewPublication {
  readonly name?: string | undefined
  readonly owner?: string | undefined
  readonly isList?: boolean | undefined
  /**
   * The file of `ipfs key export`, in base64.
   *
   * @default the present key of the name, or a new key
   */
  readonly privateKey?: string | undefined
}

/** A publication in the replicated state. */
export interface StoredPublication extends Publication {
  readonly privateKey: string
  /** The log index of the last `Publications.add`. */
  readonly revision: number
  readonly record: Uint8Array
  readonly expiresMs: number
}

type SignedFields = Pick<StoredPublication, 'ipnsName' | 'value' | 'sequence' | 'record' | 'expiresMs'>

/**
 * The argument of `Consensus.logPublicationChange`. `add` is refused if the key publishes another name, and `sign`
 * unless the sequence number is `ifSequence`.
 */
export type PublicationChange =
  | ({ readonly kind: 'add' } & Pick<StoredPublication, 'ipnsName' | 'owner' | 'name' | 'isList' | 'privateKey'>)
  | ({ readonly kind: 'sign'; readonly ifSequence: string } & SignedFields)
  | { readonly kind: 'remove'; readonly ipnsName: string }

/** A publication after a write. */
export interface PublicationResult extends Written {
  readonly publication: PublicationStatus
}

/** The IPNS names of a cluster. The writes throw the same errors as `Consensus.logPin`. */
export interface Publications {
  /** Sorted by name. Reads only memory. */
  list(): readonly PublicationStatus[]
  /**
   * Publishes a name, and makes its newest version public, as `Domains.publish` does. A repeated call sends the record
   * again.
   *
   * @throws {NotFoundError} when the name has no version.
   * @throws {RefusedError} when the key publishes another name, or there are too many publications.
   */
  add(publication: NewPublication, options?: Pick<WriteOptions, 'actor' | 'signal'>): Promise<PublicationResult>
  /**
   * The file for `ipfs key import`, in base64.
   *
   * @throws {NotFoundError}
   */
  exportKey(ipnsName: string, options?: AbortOptions): Promise<string>
  /**
   * Ends a publication and deletes its key. The versions stay.
   *
   * @throws {RefusedError} without `deleteKey`.
   * @throws {NotFoundError}
   */
  remove(ipnsName: string, options?: AbortOptions & { readonly deleteKey?: boolean | undefined }): Promise<Written>
}

/** What the public gateway knows about names and nodes. No call asks anybody outside of the cluster. */
export interface PublicRouting {
  /**
   * The content of a published or followed name. The caller must check that it is public.
   *
   * @param name - `k51…`, or a domain in lower case.
   */
  resolve(name: string, options?: AbortOptions): Promise<{ readonly cid: CID; readonly isList: boolean } | undefined>
  /**
   * The signed record of a published or followed key. Undefined if it has expired or is denied, or its name has no
   * public version.
   */
  findRecord(ipnsName: string): Promise<Uint8Array | undefined>
  /** For the header `Pinset-Poll`: when the follow of this key polls. Undefined: the key is not followed. */
  findSchedule(ipnsName: string): string | undefined
  /** The IPFS nodes of the members that respond. */
  nodes(): readonly { readonly id: string; readonly addresses: readonly string[] }[]
}
