/** The types of the client. */
import type { AddedRoot, StatusWord } from '@pinset/endpoints'
import type {
  AbortOptions,
  AddedUser,
  AddOptions,
  AddSource,
  ClusterEvent,
  ClusterStatus,
  ContentOptions,
  CreatedInvitation,
  GlobalPinInfo,
  Invitation,
  IpfsLink,
  MultiaddrText,
  OpenInvitation,
  PeerGarbage,
  PeerId,
  PeerIdentity,
  PeerInfo,
  PeerVerification,
  Pin,
  PinListProgress,
  PinOptions,
  PinRecord,
  CopyCounts,
  PinsetAgreement,
  ReadOptions,
  RebalancePlan,
  RemovalProgress,
  RemoveOptions,
  ReplicationFactors,
  User,
  WatchOptions,
  WriteOptions,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

export interface ClientInit {
  /** The URL of the API, such as `http://127.0.0.1:9094`. May contain the name and the token of a user: `https://NAME:TOKEN@example.org:9094`. */
  readonly url: string
  /** The token of a user. Not needed on the machine of the peer, unless its `api.requireLogin` is true. */
  readonly token?: string
  /** @default the global `fetch` */
  readonly fetch?: Fetch
  /** Time limit of requests that are not streams. @default 120000 */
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

export interface Reply extends Pick<Response, 'ok' | 'status' | 'statusText' | 'text'> {
  readonly headers: ResponseHeaders
  readonly body: { getReader(): Pick<ReadableStreamDefaultReader<Uint8Array>, 'read' | 'cancel'> } | null
}

export type ResponseHeaders = Pick<Headers, 'get'>

export interface NewUser extends Pick<User, 'name' | 'scope'> {
  /** Unix milliseconds. @default null: the token never expires */
  readonly expireAtMs?: number | null
}

/** For example `/ipfs/CID/album`. */
export type IpfsPath = `/ipfs/${string}` | `/ipns/${string}`

/** Options that select pins. */
export interface PinFilters {
  /** Only pins with this name. Quick, even in a large pinset. */
  readonly name?: string
  /** Only pins whose name contains this text, or whose CID begins with it. Reads all pins up to the limit. */
  readonly search?: string
  /** Only pins that this peer has to keep. */
  readonly allocation?: PeerId
  /** Only pins with this metadata. */
  readonly metadata?: Readonly<Record<string, string>>
  /** Begin the list after this CID. */
  readonly after?: CID
}

export interface ListOptions extends ReadOptions, PinFilters {
  readonly limit?: number
  /** Called once, before the first pin, with the revision of the list. `events` can continue from there. */
  readonly onRevision?: (revision: number) => void
}

export interface StatusOptions extends ReadOptions, PinFilters {
  /** Ask only the peer that answers, not the whole cluster. */
  readonly local?: boolean
  /** Only pins that have one of these statuses on at least one peer. `error` and `queued` each mean several statuses. */
  readonly filter?: readonly StatusWord[]
  readonly cids?: readonly CID[]
  readonly limit?: number
}

export interface PinResult {
  readonly pin: Pin
  readonly modifiedIndex: number
  /** A read with this `minRevision` sees the change. */
  readonly revision: number
}

export type UnpinResult = Omit<PinResult, 'modifiedIndex'>

export interface ClientAddOptions extends AddOptions {
  /** Options of the new pins. */
  readonly pin?: Partial<Omit<PinOptions, 'mode' | 'pinUpdate'>>
  /** Import the files without pinning them. @default false */
  readonly noPin?: boolean
  /** If the content is pinned already, its pin keeps its name. @default false */
  readonly keepName?: boolean
}

export interface ArchiveOptions extends ContentOptions {
  /** `tar`: files and directories. `car`: all blocks; `add()` reads this with `format: 'car'`. @default 'tar' */
  readonly format?: 'tar' | 'car'
  /** Called once with the approximate number of bytes. Not with `car`. */
  readonly onSize?: (bytes: number) => void
}

/** Pins, or the bytes of a text with one CID or pin per line, such as the output of `pinset pin ls --json`. */
export type PinListSource =
  | Iterable<Uint8Array | (Partial<PinOptions> & { readonly cid: CID })>
  | AsyncIterable<Uint8Array | (Partial<PinOptions> & { readonly cid: CID })>

export interface PinListOptions extends AbortOptions {
  /** Refuse to change pins that somebody has changed after this revision. */
  readonly unchangedSince?: number
  /** Unpin what is not in the list, unless somebody has changed it meanwhile. If a CID comes twice, only the first line counts. */
  readonly replace?: boolean
  /** Only report what would change. */
  readonly dryRun?: boolean
}

export interface ClusterCalls {
  id(options?: AbortOptions): Promise<PeerInfo>
  version(options?: AbortOptions): Promise<string>
  peers(options?: AbortOptions): AsyncIterable<PeerInfo>
  addPeer(address: MultiaddrText, options?: AbortOptions): Promise<PeerInfo>
  /** Ends when the peer is removed. Tells what is left to do until then. */
  rmPeer(peerId: PeerId, options?: RemoveOptions): AsyncIterable<RemovalProgress>
  /** Gives a peer a vote as soon as it has caught up, or takes its vote. */
  changeVote(peerId: PeerId, hasVote: boolean, options?: AbortOptions): Promise<{ readonly revision: number }>
  /** Gives pins to the peers that a new allocation would choose. With `dryRun`, it only tells the plan. */
  rebalance(options?: AbortOptions & { readonly dryRun?: boolean }): Promise<RebalancePlan>
  /** Asks all members whether they have the same pinset. */
  verify(options?: AbortOptions): Promise<PinsetAgreement>
  /** Counts the pins that lack copies. Only complete copies on members that answer count. */
  copies(options?: AbortOptions): Promise<CopyCounts>
  cluster(options?: AbortOptions): Promise<ClusterStatus>
  /** Sets how many peers hold the pins that have no replication factors of their own. Existing pins do not change. */
  setReplication(factors: ReplicationFactors, options?: AbortOptions): Promise<{ readonly revision: number }>
  /** The user whose token this client has, and what this user may do. */
  me(options?: AbortOptions): Promise<Pick<User, 'name' | 'scope'>>
  /** Lets this voter lead, or the one with the newest log if `to` is null. Returns the new leader, if it is known. */
  transferLeadership(to: PeerId | null, options?: AbortOptions): Promise<PeerId | null>
  /** Asks the peer at this multiaddr who it is. @throws {PeerUnreachableError} with the reason. */
  identify(address: string, options?: AbortOptions): Promise<PeerIdentity>
  /** Invitations that still work, the oldest first. */
  invitations(options?: AbortOptions): AsyncIterable<OpenInvitation>
  /** Creates the ticket of an invitation. `pinset invite` puts it into a text with the secret of the cluster, which no API returns. */
  invite(invitation: Omit<Invitation, 'createdMs'>, options?: AbortOptions): Promise<CreatedInvitation>
  /** Takes back an invitation with this id, or all with this name. @throws {NotFoundError} */
  rmInvitation(invited: string, options?: AbortOptions): Promise<void>
  /** Gives the cluster a new secret. The old one works until all members have the new one, see `secretIsChanging` of `cluster()`. */
  newSecret(options?: AbortOptions): Promise<{ readonly revision: number }>
  /** Everybody who has a token. Only administrators may ask, add and remove users. */
  users(options?: AbortOptions): AsyncIterable<User>
  /** The response is the only place where the token can be read. @throws {RefusedError} when another user has this name. */
  addUser(user: NewUser, options?: AbortOptions): Promise<AddedUser>
  /** @throws {NotFoundError} */
  rmUser(name: string, options?: AbortOptions): Promise<void>
  /**
   * Follows everything that happens in the cluster, on one connection. `follow()` also connects again.
   *
   * To have all pins at any time, read the pins first. Then call this with `after` = the revision of the list (`onRevision`), on the same or another
   * peer.
   *
   * @throws {RevisionGoneError} when the peer does not know all changes since `after` any more. Read the pins again.
   * @throws {ApiUnreachableError} {StoppedError} when the peer stops or the connection breaks.
   */
  events(options?: WatchOptions): AsyncIterable<ClusterEvent>
  /** Resolves if the process answers. */
  health(options?: AbortOptions): Promise<void>
  /** Resolves if the peer is ready, else throws the reason. */
  ready(options?: AbortOptions): Promise<void>
}

export interface PinCalls {
  /** @param what - if this is a path, the peer finds its CID once, and pins this CID. */
  pin(what: CID | IpfsPath, pinOptions?: Partial<PinOptions>, options?: WriteOptions): Promise<PinResult>
  /**
   * Pins a list, much faster than single calls. Refused pins do not stop the others. If the cluster cannot finish the list, this method throws after
   * the last report. It is safe to send the whole list again.
   *
   * Nothing is written for a pin that is already as in the list.
   *
   * @param pinOptions - apply to all pins of the list, also to those that have others. Metadata is added.
   */
  pinMany(
    list: PinListSource,
    pinOptions?: Partial<PinOptions>,
    options?: PinListOptions,
  ): AsyncIterable<PinListProgress>
  unpin(what: CID | IpfsPath, options?: WriteOptions): Promise<UnpinResult>
  pins(options?: ListOptions): AsyncIterable<Pin>
  countPins(options?: ReadOptions & PinFilters): Promise<number>
  /** @throws {NotFoundError} when the CID is not pinned. */
  get(cid: CID, options?: ReadOptions): Promise<PinRecord & { readonly revision: number }>
  status(cid: CID, options?: ReadOptions & { readonly local?: boolean }): Promise<GlobalPinInfo>
  statusAll(options?: StatusOptions): AsyncIterable<GlobalPinInfo>
  recover(cid: CID, options?: AbortOptions & { readonly local?: boolean }): Promise<GlobalPinInfo>
  recoverAll(options?: AbortOptions & { readonly local?: boolean }): AsyncIterable<GlobalPinInfo>
}

export interface ContentCalls {
  /** Uploads the entries while reading them. Yields each root once it is pinned. */
  add(entries: AddSource, options?: ClientAddOptions): AsyncIterable<AddedRoot>
  /** The bytes of a file. */
  cat(cid: CID, options?: ContentOptions): AsyncIterable<Uint8Array>
  /** Lists a directory. For a file, the file is the only entry. */
  list(cid: CID, options?: ContentOptions): AsyncIterable<IpfsLink>
  /** A file or a whole directory as one archive. */
  archive(cid: CID, options?: ArchiveOptions): AsyncIterable<Uint8Array>
  /**
   * The address of this content for a browser. If the client has a token, the address contains a signature: whoever has the address can read this CID
   * until then, without a token, as long as the token of the client is valid. Sends no request.
   */
  link(cid: CID, options: { readonly expireAtMs: number }): string
  /** Deletes unpinned content on the IPFS nodes. May take hours. */
  collectGarbage(options?: AbortOptions & { readonly local?: boolean }): Promise<readonly PeerGarbage[]>
  /** Compares content with its hashes on every peer, and fetches damaged blocks again. May take hours. @param cids - empty: all pins */
  verifyContent(cids: readonly CID[], options?: AbortOptions): Promise<readonly PeerVerification[]>
}

/**
 * A typed client of the HTTP API.
 *
 * Errors of the API are thrown as the classes of `@pinset/interface`, or as `ApiError` if there is no class. Each error has the HTTP `status`.
 * `ApiUnreachableError` means that the response is missing or incomplete.
 */
export interface PinsetClient extends ClusterCalls, PinCalls, ContentCalls {
  readonly url: string
}
