/** The methods of the client. */
import type { AddedRoot } from '@pinset/endpoints'
import type {
  AbortOptions,
  AddSource,
  ClusterEvent,
  ClusterStatus,
  ContentVisibility,
  CreatedInvitation,
  ExportedRequest,
  GlobalPinInfo,
  BlocksOptions,
  HasOptions,
  Invitation,
  IpfsLink,
  ListedRequest,
  MemberLog,
  MemberSettingsChange,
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
  PinStatusOptions,
  PinRecord,
  CopyCounts,
  Departures,
  PinsetAgreement,
  ReadOptions,
  RebalancePlan,
  RemovalProgress,
  RemoveOptions,
  ReplicationFactors,
  WatchOptions,
  UnpinOptions,
  WriteOptions,
  Visibility,
  Written,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { Operation } from './operation.ts'
import type {
  ArchiveOptions,
  ContentOptions,
  CidInput,
  ClientAddOptions,
  ClientPinOptions,
  ListOptions,
  OwnerOption,
  PinInput,
  PinFilters,
  PinListOptions,
  PinListSource,
  PinResult,
  StatusOptions,
  UnpinResult,
} from './options.ts'
import type { RequestCalls } from './request-calls.ts'
import type { UserCalls } from './user-calls.ts'

/** The methods for peers, invitations, users and events. */
export interface ClusterCalls {
  /** Describes the peer of this client and its IPFS node. If the node is down, `ipfs` is null. */
  id(options?: AbortOptions): Promise<PeerInfo>
  /** The version of Pinset on the peer, such as `0.1.0`. */
  version(options?: AbortOptions): Promise<string>
  /** Describes all members. An unreachable member is in the list too, with its `error`. */
  peers(options?: AbortOptions): AsyncIterable<PeerInfo>
  /** The place of each member in Raft. Leaves out members that do not respond. Also works without a quorum. */
  memberLogs(options?: AbortOptions): AsyncIterable<MemberLog>
  /**
   * Adds a running peer as a learner. It may become a voter when it has caught up. A write; needs the scope `admin`.
   *
   * @param address - such as `/ip4/10.0.0.2/tcp/9096/p2p/12D3KooW…`.
   * @returns the description of the new member.
   * @throws {PeerUnreachableError} when no peer responds at the address.
   * @throws {RefusedError} when the peer belongs to another cluster.
   */
  addPeer(address: MultiaddrText, options?: AbortOptions): Promise<PeerInfo>
  /**
   * Removes a peer after other peers have its content, and reports what is left to do. With `force`, it does not wait
   * for the content. A write; needs the scope `admin`.
   *
   * @example
   *   for await (const { copies } of client.rmPeer(peerId)) console.log(`${copies} copies are left to make`)
   *
   * @throws {NotFoundError} when the peer is not a member.
   * @throws {RefusedError} when too few voters would be left to write, or too few peers for some pins.
   */
  rmPeer(peerId: PeerId, options?: RemoveOptions): Operation<RemovalProgress>
  /**
   * Sets whether a peer votes, and whether it may be away. A peer loses its vote at once, and gets a vote when it has
   * caught up. A write; needs the scope `admin`.
   *
   * @throws {NotFoundError} when the peer is not a member.
   * @throws {RefusedError} when the peer is the last voter, or too few of the other voters are reachable.
   */
  changeMember(peerId: PeerId, settings: MemberSettingsChange, options?: AbortOptions): Promise<Written>
  /**
   * Gives pins to the peers that a new allocation would choose, and returns the plan. The content follows in the
   * background. With `dryRun`, nothing moves. Needs the scope `admin`.
   */
  rebalance(options?: AbortOptions & { readonly dryRun?: boolean }): Promise<RebalancePlan>
  /** Asks all members whether they have the same pinset. A difference is in the result; it is not an error. */
  verify(options?: AbortOptions): Promise<PinsetAgreement>
  /**
   * Gives this peer the state of the majority, and saves its own state first. A peer whose state differs accepts only
   * the token in its file `local.token`.
   *
   * @returns false if the peer knows of no difference.
   * @throws {RefusedError} when no state has a majority.
   */
  repair(options?: AbortOptions): Promise<boolean>
  /** Counts the pins that lack copies. Only complete copies on reachable members count. */
  copies(options?: AbortOptions): Promise<CopyCounts>
  /** Asks all members how many machines may fail, and which may go now. */
  departures(options?: AbortOptions): Promise<Departures>
  /** The leader, the members and the quorum, as this peer sees them. Also works without a quorum. */
  cluster(options?: AbortOptions): Promise<ClusterStatus>
  /**
   * Sets the replication factors of new pins that have none of their own. A write; needs the scope `admin`.
   *
   * @param factors - from 1, or -1 for all peers.
   * @throws {RefusedError} when the cluster has fewer peers than `min`.
   */
  setReplication(factors: ReplicationFactors, options?: AbortOptions): Promise<Written>
  /**
   * Sets whether added content is private or public, unless its upload says so. Existing pins do not change. A write;
   * needs the scope `admin`.
   */
  setDefaultVisibility(visibility: Visibility, options?: AbortOptions): Promise<Written>
  /**
   * Returns whether the content of a pin is public, and why. It may be public through another pin.
   *
   * @throws {NotFoundError} when the CID is not pinned.
   */
  visibility(what: PinInput, options?: ReadOptions & OwnerOption): Promise<ContentVisibility>
  /**
   * Makes a pin public or private, and changes nothing else. Returns the changed pin. A write; needs the scope `pin`.
   *
   * @throws {NotFoundError} when the CID is not pinned.
   */
  setVisibility(what: PinInput, visibility: Visibility, options?: AbortOptions & OwnerOption): Promise<Pin>
  /**
   * Lets this voter lead, or the voter with the newest log if `to` is null. Needs the scope `admin`.
   *
   * @returns the new leader, or null if the peer does not know it yet.
   * @throws {RefusedError} when that voter cannot lead now.
   */
  transferLeadership(to: PeerId | null, options?: AbortOptions): Promise<PeerId | null>
  /**
   * Asks the peer at this multiaddr who it is. It need not be a member. Needs the scope `admin`.
   *
   * @returns its id, its name and the id of its cluster.
   * @throws {PeerUnreachableError} when no peer responds at the address. The message has the reason.
   */
  identify(address: string, options?: AbortOptions): Promise<PeerIdentity>
  /** Lists the invitations that still work, the oldest first. Needs the scope `admin`. */
  invitations(options?: AbortOptions): AsyncIterable<OpenInvitation>
  /**
   * Creates an invitation. A new peer joins with its `token`, which contains the secret of the cluster. A write; needs
   * the scope `admin`.
   */
  invite(invitation: Omit<Invitation, 'createdMs'>, options?: AbortOptions): Promise<CreatedInvitation>
  /**
   * Revokes the invitation with this id, or all invitations with this name. A write; needs the scope `admin`.
   *
   * @throws {NotFoundError} when there is no such invitation.
   */
  rmInvitation(invited: string, options?: AbortOptions): Promise<void>
  /**
   * Gives the cluster a new secret. The old secret works until all members have the new one; see `secretIsChanging` of
   * `cluster()`. A write; needs the scope `admin`.
   *
   * @throws {RefusedError} when the last change of the secret is not complete, because a member is away.
   */
  newSecret(options?: AbortOptions): Promise<Written>
  /** Ends the hold after a restore or a recovery, if there is one. A write; needs the scope `admin`. */
  resume(options?: AbortOptions): Promise<Written>
  /**
   * Yields the bytes of a backup file, with all agreed state that this peer knows at one revision. The file contains
   * keys. Needs the scope `admin`, but no quorum.
   */
  backup(options?: AbortOptions): AsyncIterable<Uint8Array>
  /**
   * Watches everything that happens in the cluster, on one connection. `watchCluster()` also reconnects.
   *
   * To know all pins at any time, list the pins first. Then call this method, on any peer, with the revision of the
   * list (`onRevision`) as `after`.
   *
   * @example
   *   for await (const event of client.events({ signal })) if (event.kind === 'pin') console.log(event.pin.name)
   *
   * @throws {RevisionGoneError} when the peer no longer knows all changes since `after`. List the pins again.
   * @throws {StoppedError} when the peer stops.
   * @throws {ApiUnreachableError} when the connection breaks, or is idle for 30 seconds.
   */
  events(options?: WatchOptions): AsyncIterable<ClusterEvent>
  /** A liveness check: resolves if the process responds. Needs no token. */
  health(options?: AbortOptions): Promise<void>
  /**
   * A readiness check: resolves if the peer is a member, has a leader and has applied all committed entries.
   *
   * @throws {ApiError} with the code `ERR_NOT_READY` when it is not ready. Only a caller with access gets the reason.
   */
  ready(options?: AbortOptions): Promise<void>
}

/** The methods for the pinset and the status of pins. */
export interface PinCalls {
  /**
   * Adds a request for a CID, or replaces the options of the caller's request with this CID and name. Resolves when a
   * majority has it on disk. The peers fetch the content afterwards; see `status`. A write; needs the scope `add`.
   *
   * @example
   *   const { pin } = await client.pin('bafkreifjjcie6lypi6ny7amxnfftagclbuxndqonfipmb64f2km2devei4', {
   *     name: 'hello',
   *   })
   *
   * @param what - a CID, a name, or a path such as `/ipfs/CID/album` or `/ipns/NAME`. The peer resolves a path
   *   once, and pins its CID.
   * @returns the recorded pin, the id of the request, and the revision of the change.
   * @throws {CommitOutcomeUnknownError} when the pin may have been recorded. Repeat the call.
   * @throws {RefusedError} when the cluster cannot keep the pin, for example with too few peers.
   * @throws {NotFoundError} when the path does not exist.
   * @throws {IpfsError} when the IPFS node cannot resolve the path in time.
   * @throws {ApiError} with the code `ERR_CONFLICT` when `ifModifiedIndex` or `ifNewest` does not match.
   */
  pin(what: PinInput, pinOptions?: ClientPinOptions, options?: WriteOptions): Promise<PinResult>
  /**
   * Pins a list, much faster than single calls. Nothing is written for a pin that is already as in the list, so it is
   * safe to send a list again. A write; needs the scope `pin`.
   *
   * A refused pin does not stop the others, and is not an error: check `refused` of every report. If the cluster cannot
   * finish the list, the error comes after the last report.
   *
   * @example
   *   const reports = await client.pinMany(cids, { replicationFactorMin: 2, replicationFactorMax: 2 })
   *   for (const { line, reason } of reports.flatMap(({ refused }) => refused)) console.error(line, reason)
   *
   * @param pinOptions - apply to all pins of the list, also to pins with other options. Metadata is added.
   */
  pinMany(list: PinListSource, pinOptions?: Partial<PinOptions>, options?: PinListOptions): Operation<PinListProgress>
  /** All requests that the caller sees, at one revision, in the order of their CIDs. `pinMany` restores them. */
  exportRequests(options?: ReadOptions): AsyncIterable<ExportedRequest>
  /**
   * Removes the caller's requests for a CID. An administrator removes those of all owners, unless `owner` is given.
   * The content stays on the disks until a garbage collection. A write; needs the scope `pin`.
   *
   * @example
   *   await client.unpin(cid)
   *
   * @param what - a CID or a path, as for `pin`. Or one version: `NAME@VERSION`, or a name that has only one.
   * @returns the removed pin, and the revision of the change.
   * @throws {NotFoundError} when the CID is not pinned.
   * @throws {CommitOutcomeUnknownError} when the pin may have been removed. Repeat the call.
   * @throws {ApiError} with the code `ERR_CONFLICT` when `ifModifiedIndex` does not match.
   */
  unpin(what: PinInput, options?: UnpinOptions & OwnerOption): Promise<UnpinResult>
  /**
   * Lists the pinset at one revision, in the order of the CID bytes. This does not show whether peers have the content;
   * `statusAll` does.
   *
   * @example
   *   for await (const pin of client.pins({ name: 'photos' })) console.log(`${pin.cid} ${pin.name}`)
   */
  pins(options?: ListOptions): AsyncIterable<Pin>
  /**
   * The long lists as the API sends them: one text of JSON for each item, in batches. Much faster, if you only pass the
   * items on.
   */
  readonly jsonLines: {
    pins(options?: Omit<ListOptions, 'onRevision'>): AsyncIterable<readonly string[]>
    exportRequests(options?: ReadOptions): AsyncIterable<readonly string[]>
    statusAll(...options: Parameters<PinCalls['statusAll']>): AsyncIterable<readonly string[]>
  }
  /** Counts the pins that match the filters. Without a filter, this reads no pins. */
  countPins(options?: ReadOptions & PinFilters): Promise<number>
  /**
   * Returns one pin, the log index of its last change, and the revision of the read.
   *
   * @throws {NotFoundError} when the CID is not pinned.
   */
  get(
    what: PinInput,
    options?: ReadOptions & OwnerOption,
  ): Promise<Omit<PinRecord, 'requests'> & { readonly revision: number }>
  /**
   * Tells for each peer whether its IPFS node has the content. A CID without a pin is not an error.
   *
   * @example
   *   for (const { peerName, status } of (await client.status(cid)).peers) console.log(peerName, status)
   *
   * @param options - with `local`, only the peer of this client is asked.
   */
  status(what: PinInput, options?: PinStatusOptions & OwnerOption): Promise<GlobalPinInfo>
  /**
   * Lists the status of many pins on every peer. An unreachable peer gets the status `cluster_error`.
   *
   * @example
   *   for await (const { cid } of client.statusAll({ filter: ['error'] })) console.log(`${cid} has failed`)
   */
  statusAll(options?: StatusOptions): AsyncIterable<GlobalPinInfo>
  /** Lets the peers retry a failed pin now, and returns its status without waiting. Needs the scope `add`. */
  recover(what: PinInput, options?: AbortOptions & OwnerOption & { readonly local?: boolean }): Promise<GlobalPinInfo>
  /**
   * Lets the peers look for the content of up to 512 pins now. With `dryRun`, it only asks. Needs the scope `add`.
   *
   * @param options.shards - in the result, each sharded pin is followed by its shards without a copy.
   * @returns the CIDs that have no verified copy yet.
   */
  retry(
    pins: readonly PinInput[],
    options?: AbortOptions & OwnerOption & { readonly dryRun?: boolean; readonly shards?: boolean },
  ): Promise<readonly CID[]>
  /** Like `recover`, for all failed pins. Needs the scope `add`. */
  recoverAll(options?: AbortOptions & { readonly local?: boolean }): Operation<GlobalPinInfo>
}

/** The methods for files, directories and blocks. */
export interface ContentCalls {
  /**
   * Uploads files and directories while it reads them, and pins each top-level entry. Reports the CID of every entry. A
   * top-level entry is reported once it is pinned. A write; needs the scope `add`.
   *
   * @example
   *   const [file] = await client.add([{ path: 'hello.txt', content: 'hello' }])
   *
   *   // See each entry at once:
   *   const album = [{ path: 'album' }, { path: 'album/cat.jpg', content: createReadStream('cat.jpg') }]
   *   for await (const { path, cid } of client.add(album)) console.log(`${cid} ${path}`)
   *
   * @throws {NoSpaceError} when the disk of the peer is full.
   * @throws {IpfsError} when the IPFS node of the peer fails.
   * @throws {CommitOutcomeUnknownError} when the pin may have been recorded. Repeat the call.
   * @throws the error of `entries`, if reading them fails.
   */
  add(entries: AddSource, options?: ClientAddOptions): Operation<AddedRoot>
  /**
   * Stores the blocks of one CAR file, and pins its roots. This costs the peer less than `add` with `format: 'car'`.
   * Needs the scope `add`.
   *
   * A file without roots only stores blocks. A later file can name their root. Until then, garbage collection may
   * delete them. Give all these files one `uploadId`.
   *
   * @example
   *   const [root] = await client.addCar(createReadStream('site.car'), { pin: { name: 'site' } })
   *
   * @returns one entry for each root, with an empty `path`.
   * @throws {IncompleteDagError} when a root lacks blocks. The message names one of them. Otherwise like `add`.
   */
  addCar(
    car: Blob | Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
    options?: Pick<
      ClientAddOptions,
      'allowEmpty' | 'expectedBytes' | 'sizing' | 'pin' | 'noPin' | 'signal' | 'uploadId'
    >,
  ): Operation<AddedRoot>
  /**
   * For each CID, in order: whether the IPFS node of this peer stores its whole DAG, without known damage. Use it to
   * upload only what is missing. Kubo reads each DAG for this. Needs the scope `add`.
   */
  has(cids: readonly CidInput[], options?: HasOptions): Promise<readonly boolean[]>
  /**
   * Reads the bytes of a file. For a file in a directory, pass its `path`.
   *
   * @example
   *   await pipeline(client.cat('album/cat.jpg'), createWriteStream('cat.jpg'))
   *
   * @throws {NotFoundError} when the path does not exist.
   * @throws {ApiUnreachableError} when the response ends before the file does.
   */
  cat(what: PinInput, options?: ContentOptions): AsyncIterable<Uint8Array>
  /**
   * Reads up to 128 blocks. The bytes have one frame for each CID, in order: a length of four bytes (big-endian), and
   * the block. The frame of a missing or damaged block is empty.
   */
  blocks(cids: readonly CidInput[], options?: BlocksOptions): AsyncIterable<Uint8Array>
  /** Lists a directory. For a file, the file is the only entry. Throws the same errors as `cat`. */
  list(what: PinInput, options?: ContentOptions): AsyncIterable<IpfsLink>
  /** Reads a file or a whole directory as one archive. Throws the same errors as `cat`. */
  archive(what: PinInput, options?: ArchiveOptions): AsyncIterable<Uint8Array>
  /**
   * Makes a URL on the public gateway that opens only this file or folder, without a token. The URL of a folder ends
   * with a slash. The link ends with its version of the pin, with the token of this client, and at `expireAtMs` (by
   * default in seven days).
   *
   * @throws {NotFoundError} when the content is not pinned, or the path does not exist.
   */
  link(what: PinInput | ListedRequest, options?: ContentOptions & { readonly expireAtMs?: number }): Promise<string>
  /**
   * Deletes unpinned content on the IPFS nodes. May take hours. If a node fails, its `error` is in the result. Needs
   * the scope `admin`.
   */
  collectGarbage(options?: AbortOptions & { readonly local?: boolean }): Promise<readonly PeerGarbage[]>
  /**
   * Compares content with its hashes on every peer, and fetches damaged blocks again. May take hours. If a node fails,
   * its `error` is in the result. Needs the scope `admin`.
   *
   * @param pins - empty: all pins.
   */
  verifyContent(pins: readonly PinInput[], options?: AbortOptions & OwnerOption): Promise<readonly PeerVerification[]>
}

/**
 * A typed client of the HTTP API. A method needs the scope `read`, unless its comment names another scope. The scope
 * `pin` includes `read` and `add`, and `admin` includes all scopes.
 *
 * Errors of the API have the classes of `@pinset/interface`, or else `ApiError`. Each has a `code` and the HTTP
 * `status`. Besides the errors in its comment, every method that sends a request can throw:
 *
 * - `InvalidRequestError`: an argument is wrong.
 * - `UnauthorizedError`: the token is missing or invalid.
 * - `ApiError` with the code `ERR_FORBIDDEN`: the scope of the token is too small.
 * - `ApiUnreachableError`: the response is missing or incomplete. See its `mayHaveTakenEffect`.
 * - `TimeoutError` or `AbortError`: `timeoutMs` or `signal` has ended the wait. A write may still take effect.
 *
 * A write can also throw:
 *
 * - `NoLeaderError` or `OverloadedError`: nothing was proposed. Repeat the call later.
 * - `CommitOutcomeUnknownError`: the write may have taken effect, or may still do so.
 *
 * The client never repeats a write. Only `pin` and `unpin` take an `idempotencyKey`; without a key, a repetition may
 * undo what somebody else has changed meanwhile.
 *
 * A read with `minRevision` can throw `RevisionTimeoutError`, and a `linearizable` read `NoLeaderError` or
 * `DivergedError`.
 */
export interface PinsetClient extends ClusterCalls, UserCalls, PinCalls, RequestCalls, ContentCalls {
  /** The URL of the API, without credentials and without a slash at its end. */
  readonly url: string
}
