/** The arguments and results of the methods of the client. */
import type { StatusWord } from '@pinset/endpoints'
import {
  type AbortOptions,
  type AddOptions,
  type NewUser as CompleteNewUser,
  type PeerId,
  type Pin,
  type PinListOptions as ListWriteOptions,
  type PinOptions,
  type ReadOptions,
  type UploadSizing,
  type VersionOptions,
  type Written,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

/** The options of `createClient`. */
export interface ClientInit {
  /**
   * The URL of the API, such as `http://127.0.0.1:9094`. May contain the name and the token of a user:
   * `https://NAME:TOKEN@example.org:9094`.
   */
  readonly url: string
  /** The token of a user. On the machine of a peer with the default settings, only the scope `admin` needs one. */
  readonly token?: string
  /** @default the global `fetch` */
  readonly fetch?: Fetch
  /**
   * Time limit of a request. Streams have none, and neither has work that grows with the data: `countPins`,
   * `rebalance`, `undelete`, `addFollow` and `rmFollow`. End these with a signal.
   *
   * @default 120000
   */
  readonly timeoutMs?: number
}

/** The part of `fetch` that the client uses. */
export type Fetch = (
  url: string,
  init: {
    readonly method: string
    readonly headers: Record<string, string>
    readonly body?: string | Blob | ReadableStream<Uint8Array>
    readonly signal?: AbortSignal
    readonly redirect: 'manual'
    readonly duplex?: 'half'
  },
) => Promise<Reply>

/** The part of a `Response` that the client uses. */
export interface Reply extends Pick<Response, 'ok' | 'status' | 'statusText' | 'text'> {
  readonly headers: ResponseHeaders
  readonly body: { getReader(): Pick<ReadableStreamDefaultReader<Uint8Array>, 'read' | 'cancel'> } | null
}

/** The part of `Headers` that the client uses. */
export type ResponseHeaders = Pick<Headers, 'get'>

/** The argument of `addUser`. The limits change the quota of the owner. */
export interface NewUser extends Omit<CompleteNewUser, 'expireAtMs'> {
  /**
   * Unix milliseconds.
   *
   * @default null: the token never expires
   */
  readonly expireAtMs?: number | null
}

/** A CID, as an object of `multiformats` or as a string such as `bafy…` or `Qm…`. */
export type CidInput = CID | string

/**
 * A CID, or a name as the commands take it: `photos` for the newest version, or `photos@2`. Methods for content also
 * take a path: `photos/cat.jpg`.
 */
export type PinInput = CID | string

/** For methods that take a name. */
export interface OwnerOption {
  /**
   * The owner of the name. Empty: the administrators.
   *
   * @default the caller; for a read, also the only other owner with this name
   */
  readonly owner?: string | undefined
}

/** For example `/ipfs/CID/album`. */
export type IpfsPath = `/ipfs/${string}` | `/ipns/${string}`

/** Options that select pins. */
export interface PinFilters {
  /** Only pins with this name. Quick, even in a large pinset. */
  readonly name?: string
  /** Only pins whose name contains this text, or whose CID begins with it. Reads all pins up to the limit. */
  readonly search?: string
  /** Only pins whose CID begins with this text. Quick for users who see all pins. */
  readonly cidPrefix?: string
  /** Only pins that this peer has to keep. */
  readonly allocation?: PeerId
  /** Only pins with this metadata. */
  readonly metadata?: Readonly<Record<string, string>>
  /** Begin the list after this CID. */
  readonly after?: CidInput
}

/** The options of `pins`. */
export interface ListOptions extends ReadOptions, PinFilters {
  /**
   * The highest number of pins.
   *
   * @default all
   */
  readonly limit?: number
  /** Called once, before the first pin, with the revision of the list. `events` can continue from there. */
  readonly onRevision?: (revision: number) => void
}

/** The options of `statusAll`. */
export interface StatusOptions extends ReadOptions, PinFilters {
  /** Ask only the peer of this client, not the whole cluster. */
  readonly local?: boolean
  /**
   * Only pins that have one of these statuses on at least one peer. `error` and `queued` each mean several statuses.
   */
  readonly filter?: readonly StatusWord[]
  /** Only these pins. */
  readonly cids?: readonly PinInput[]
  /**
   * The highest number of pins.
   *
   * @default all
   */
  readonly limit?: number
}

/** The options of `pin`. */
export interface ClientPinOptions extends Partial<PinOptions>, VersionOptions {}

/** A pin that is safely on disk on a majority of the voters. */
export interface PinResult extends Written {
  /** The pin as the cluster has recorded it, with its allocations and its date. */
  readonly pin: Pin
  /** The log index of the last change of this pin. Pass it as `ifModifiedIndex` for a compare-and-swap. */
  readonly modifiedIndex: number
  /** The id of the request that was added or changed. Empty if the server is IPFS Cluster. */
  readonly requestId: string
  /** The number of the version. 0: a plain pin, whose name has no settings. */
  readonly version: number
}

/** The pin that was removed, and the revision of the removal. */
export type UnpinResult = Pick<PinResult, 'pin' | 'revision'>

/** The options of `add`. With the same import options, the CIDs are those of `ipfs add`. */
export interface ClientAddOptions extends Omit<AddOptions, 'joinsRoots' | 'onImported' | 'separateAttributes'> {
  /**
   * Options of the new requests. With a name, the upload must be one file or folder. It is a new version. It inherits
   * the missing options only if the name has settings, or if the call gives `keep`, `source` or `visibility`.
   */
  readonly pin?: Partial<Omit<PinOptions, 'mode' | 'pinUpdate'>> & VersionOptions
  /**
   * Add the version although it is empty, or has lost most of the bytes of the newest version.
   *
   * @default false
   */
  readonly allowEmpty?: boolean
  /**
   * Import the files without pinning them.
   *
   * @default false
   */
  readonly noPin?: boolean
  /** A random UUID, the same for all CAR files of one upload. They then go to the same peers. */
  readonly uploadId?: string
  /**
   * Says what `expectedBytes` means.
   *
   * @default 'estimated'
   */
  readonly sizing?: UploadSizing | undefined
}

/** The options for reading content. */
export interface ContentOptions extends AbortOptions, OwnerOption {
  /**
   * Leads from the CID to an entry below it, such as `album/one.jpg`.
   *
   * @default the CID itself
   */
  readonly path?: string
}

/** The options of `archive`. */
export interface ArchiveOptions extends ContentOptions {
  /**
   * `tar`: files and directories. `car`: all blocks; `add()` reads this with `format: 'car'`.
   *
   * @default 'tar'
   */
  readonly format?: 'tar' | 'car'
  /** Called once with the approximate number of bytes. Not with `car`. */
  readonly onSize?: (bytes: number) => void
}

/** CIDs, pins, or the bytes of a text with one CID or pin per line, such as the output of `pinset pin ls --json`. */
export type PinListSource =
  | Iterable<Uint8Array | CidInput | (Partial<PinOptions> & { readonly cid: CidInput })>
  | AsyncIterable<Uint8Array | CidInput | (Partial<PinOptions> & { readonly cid: CidInput })>

/** The options of `pinMany`. `adopt` needs the scope `admin`. */
export interface PinListOptions extends Pick<
  ListWriteOptions,
  'unchangedSince' | 'merge' | 'replace' | 'dryRun' | 'adopt' | 'cids' | 'signal'
> {
  /**
   * The owner of all requests, whatever the list says. Empty: the administrators. Only an administrator may name
   * another user.
   */
  readonly owner?: string | undefined
}
