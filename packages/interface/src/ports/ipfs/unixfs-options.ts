/** The options that decide which CIDs files get. */

/** Hash functions that all IPFS nodes know. */
export const HASH_NAMES = ['sha2-256', 'sha2-512', 'sha3-256', 'sha3-512', 'blake2b-256', 'blake3'] as const
/**
 * The multicodec name of a hash function.
 *
 * @see https://github.com/multiformats/multicodec
 */
export type HashName = (typeof HASH_NAMES)[number]

/**
 * The sets of defaults for new CIDs.
 *
 * @see https://specs.ipfs.tech/ipips/ipip-0499/
 */
export const PROFILE_NAMES = ['unixfs-v0-2015', 'unixfs-v1-2025'] as const
/** The name of a set of defaults for new CIDs. */
export type ProfileName = (typeof PROFILE_NAMES)[number]

/**
 * How files become blocks. The same options give the same CIDs as `ipfs add` of a Kubo without `Import` settings.
 *
 * @see https://specs.ipfs.tech/unixfs/
 */
export interface UnixfsOptions {
  /**
   * Gives the CIDs of a Kubo with this profile. Other options override it. `unixfs-v1-2025` has CIDs of version 1, raw
   * leaves of 1 MiB, and 1 024 links.
   *
   * @default the values of `unixfs-v0-2015`, but `hash` and `cidVersion` change the defaults of `cidVersion` and `rawLeaves`
   */
  readonly profile?: ProfileName | undefined
  /** @default 0, like `ipfs-cluster-ctl add` */
  readonly cidVersion?: 0 | 1 | undefined
  /** @default true if `cidVersion` is 1 and no dates or permissions are stored */
  readonly rawLeaves?: boolean | undefined
  /**
   * How files are cut into blocks: `size-N`, `rabin-MIN-AVG-MAX`, `rabin-AVG` or `buzhash`.
   *
   * @default 'size-262144'
   */
  readonly chunker?: string | undefined
  /**
   * The tree of the blocks of a file. `trickle` is for reading from the beginning to the end.
   *
   * @default 'balanced'
   */
  readonly layout?: 'balanced' | 'trickle' | undefined
  /**
   * The hash function of the CIDs. All except `sha2-256` need `cidVersion` 1, which is then the default.
   *
   * @default 'sha2-256'
   */
  readonly hash?: HashName | undefined
  /**
   * The most links in one block of a file, from 2 to 65 536.
   *
   * @default 174
   */
  readonly maxFileLinks?: number | undefined
  /**
   * A directory with more entries is sharded. So is any directory of more than 256 KiB.
   *
   * @default 0: no limit
   */
  readonly maxDirectoryLinks?: number | undefined
  /**
   * The most links in one block of a sharded directory: a power of 2 from 8 to 1 024.
   *
   * @default 256
   */
  readonly maxHamtFanout?: number | undefined
  /**
   * Store the dates of files and directories. The same file with another date then has another CID. Cannot be combined
   * with `rawLeaves`.
   *
   * @default false
   */
  readonly preserveMtime?: boolean | undefined
  /**
   * Store the permissions of files and directories. Cannot be combined with `rawLeaves`.
   *
   * @default false
   */
  readonly preserveMode?: boolean | undefined
  /**
   * Give the date and permissions of a small file a block of their own, so that a change does not store the content
   * again. Such a file has another CID than in Kubo. The REST API always does this, and the IPFS proxy never.
   *
   * @default false
   */
  readonly separateAttributes?: boolean | undefined
}
