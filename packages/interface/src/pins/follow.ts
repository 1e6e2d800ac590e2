/** A follow makes the leader read a source again and again: a name that moves, or a list of pins. */
import type { AbortOptions, Written } from '../options.ts'

/** What a follow reads, and what it keeps. */
export interface Follow {
  /**
   * A name becomes the versions of this name. The pins of a list keep their own names, and get the owner `follow:NAME`.
   */
  readonly name: string
  /**
   * A name, such as `/ipns/example.org` or `https://HOST/ipns/KEY`. Any other URL is a list: a Pinset, an IPFS Cluster,
   * a Kubo, a pinning service or a file.
   */
  readonly source: string
  /**
   * The pause between two polls.
   *
   * @default 10 minutes
   */
  readonly everyMs: number
  /**
   * For a name: how many versions stay. 0: all.
   *
   * @default 1
   */
  readonly keep: number
  /**
   * For a list: how long a pin stays after it has left the list. 0: for ever.
   *
   * @default 30 days
   */
  readonly keepRemovedMs: number
  /**
   * The source is a name that points to the public list of a Pinset. Then the list becomes versions, and its entries
   * become pins.
   */
  readonly isPublicList: boolean
  /**
   * For a public list: keep only a share of this size. A pin that leaves the share goes at once. 0: keep all.
   *
   * @default 0
   */
  readonly maxBytes: number
  /** For a name: the URLs of more gateways with its records and its content. */
  readonly origins: readonly string[]
}

/** The argument of `Follows.add`. */
export interface NewFollow extends Pick<Follow, 'name' | 'source'> {
  readonly everyMs?: number | undefined
  readonly keep?: number | undefined
  readonly keepRemovedMs?: number | undefined
  readonly maxBytes?: number | undefined
  readonly origins?: readonly string[] | undefined
  /** For a list: a bearer token, or `NAME:PASSWORD`. Every member stores it, and no call returns it. */
  readonly token?: string | undefined
  /** Also if the name has another source, or versions with other content. */
  readonly replace?: boolean | undefined
}

/** A follow, and the result of its polls. `source` has no query, because a query may contain a secret. */
export interface FollowStatus extends Follow {
  /**
   * The end of the last poll that has read the whole source, in Unix milliseconds. Null: none, or all peers have
   * restarted since.
   */
  readonly lastSuccessMs: number | null
  /** What went wrong in the last poll. Empty: nothing. */
  readonly problem: string
}

/** A follow in the replicated state. */
export interface StoredFollow extends Follow {
  /** Empty: none. */
  readonly token: string
  /** The log index of the last `Follows.add`. */
  readonly revision: number
  /** The newest accepted record of each IPNS key. The sequence number has 64 bits, so it is in decimal digits. */
  readonly records: readonly {
    readonly name: string
    readonly sequence: string
    readonly expiresMs: number
    /** The signed record. Empty: it is not kept. */
    readonly bytes: Uint8Array
  }[]
}

/** The argument of `Consensus.logFollowChange`. `accept` is refused if the follow has another revision. */
export type FollowChange =
  | ({ readonly kind: 'add' } & Omit<StoredFollow, 'revision' | 'records'>)
  | ({ readonly kind: 'accept' } & Pick<StoredFollow, 'name' | 'revision' | 'records'>)
  | { readonly kind: 'remove'; readonly name: string }

/** The follows of a cluster. The writes throw the same errors as `Consensus.logPin`. */
export interface Follows {
  /** Sorted by name. Reads only memory; the results of the polls are up to two seconds behind the leader. */
  list(): readonly FollowStatus[]
  /**
   * Checks the source, and follows it. The first poll begins at once. For the same name and source, the call changes
   * only the given options.
   *
   * @throws {SourceError} when the source cannot be read now.
   * @throws {NotFoundError} when the name of the source has no record.
   * @throws {RefusedError} when the name is in use, or there are too many follows.
   */
  add(follow: NewFollow, options?: AbortOptions): Promise<Written>
  /**
   * Ends a follow. Its pins stay, also those that have left its list. `removePins` removes the pins of a list, also in
   * a later call.
   *
   * @throws {NotFoundError}
   */
  remove(name: string, options?: AbortOptions & { readonly removePins?: boolean | undefined }): Promise<Written>
}

/** Each peer keeps all follows in memory. A name has to fit into the name of an owner. */
export const FOLLOW_LIMITS = Object.freeze({
  maxFollows: 256,
  maxNameBytes: 56,
  maxTokenBytes: 8192,
  maxRecords: 32,
  maxOrigins: 8,
})
