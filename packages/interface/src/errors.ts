/**
 * Errors that several packages use. Peers and clients send `code` over the network, so it never changes. The message says what is wrong and what to
 * do.
 */
import type { PeerId } from './peer.ts'

/** An error whose message says everything. Its stack trace would only help to find bugs. */
export abstract class PinsetError extends Error {
  abstract readonly code: `ERR_${string}`
}

/** The request is wrong. Nothing was proposed. */
export class InvalidRequestError extends PinsetError {
  override readonly name = 'InvalidRequestError'
  readonly code = 'ERR_INVALID_REQUEST'
}

/** The request has no token, or one that is not valid. */
export class UnauthorizedError extends PinsetError {
  override readonly name = 'UnauthorizedError'
  readonly code = 'ERR_UNAUTHORIZED'
}

/** The pin or peer does not exist. */
export class NotFoundError extends PinsetError {
  override readonly name = 'NotFoundError'
  readonly code = 'ERR_NOT_FOUND'
}

/** An offline read needs a block that the IPFS node of this peer does not store. */
export class NotStoredError extends PinsetError {
  override readonly name = 'NotStoredError'
  readonly code = 'ERR_NOT_STORED'
}

/** There was no leader in time. Nothing was proposed, so it is safe to repeat the request. */
export class NoLeaderError extends PinsetError {
  override readonly name = 'NoLeaderError'
  readonly code = 'ERR_NO_LEADER'
}

/** This peer or the leader has too many requests. Nothing was proposed, so it is safe to repeat the request later. */
export class OverloadedError extends PinsetError {
  override readonly name = 'OverloadedError'
  readonly code = 'ERR_OVERLOADED'
}

/** The state of the cluster does not allow this change. Nothing was proposed. */
export class RefusedError extends PinsetError {
  override readonly name = 'RefusedError'
  readonly code = 'ERR_REFUSED'
}

/** The pin or upload does not fit into the quota of its owner. Nothing was pinned. */
export class QuotaExceededError extends PinsetError {
  override readonly name = 'QuotaExceededError'
  readonly code = 'ERR_QUOTA_EXCEEDED'
}

/** The change was proposed, but the result is unknown: it may have taken effect, or may still do so. Never report it as failed. */
export class CommitOutcomeUnknownError extends PinsetError {
  override readonly name = 'CommitOutcomeUnknownError'
  readonly code = 'ERR_COMMIT_OUTCOME_UNKNOWN'
}

/** This peer could not read a state that is new enough in time. */
export class RevisionTimeoutError extends PinsetError {
  override readonly name = 'RevisionTimeoutError'
  readonly code = 'ERR_REVISION_TIMEOUT'
  readonly appliedIndex: number
  constructor(message: string, appliedIndex: number, options?: ErrorOptions) {
    super(message, options)
    this.appliedIndex = appliedIndex
  }
}

/** This peer does not know all changes since this revision any more. List the pins again, and follow from the revision of the list. */
export class RevisionGoneError extends PinsetError {
  override readonly name = 'RevisionGoneError'
  readonly code = 'ERR_REVISION_GONE'
}

/** This peer has stopped, or does not take part any more. */
export class StoppedError extends PinsetError {
  override readonly name = 'StoppedError'
  readonly code = 'ERR_STOPPED'
}

/** Another peer is unreachable, or the connection ended before its response. */
export class PeerUnreachableError extends PinsetError {
  override readonly name = 'PeerUnreachableError'
  readonly code = 'ERR_PEER_UNREACHABLE'
  readonly peerId: PeerId | null
  constructor(message: string, peerId: PeerId | null, options?: ErrorOptions) {
    super(message, options)
    this.peerId = peerId
  }
}

/** The other peer refuses the connection: it belongs to another cluster, epoch or version, has another secret, or does not know this peer. */
export class NotAdmittedError extends PinsetError {
  override readonly name = 'NotAdmittedError'
  readonly code = 'ERR_NOT_ADMITTED'
}

/** Bytes from the network or the disk are invalid. */
export class CorruptError extends PinsetError {
  override readonly name = 'CorruptError'
  readonly code = 'ERR_CORRUPT'
}

/** The database of this peer has lost data that the peer had confirmed, or may have. The peer must not take part with it again. */
export class DataLossError extends PinsetError {
  override readonly name = 'DataLossError'
  readonly code = 'ERR_DATA_LOSS'
}

/** The data directory is in use by another process. */
export class LockedError extends PinsetError {
  override readonly name = 'LockedError'
  readonly code = 'ERR_LOCKED'
}

/** The disk of this peer is full. The data was not stored. */
export class NoSpaceError extends PinsetError {
  override readonly name = 'NoSpaceError'
  readonly code = 'ERR_NO_SPACE'
}

/** No block of a pin has come for a long time. The message says what was tried, but gives no advice. */
export class NotArrivedError extends PinsetError {
  override readonly name = 'NotArrivedError'
  readonly code = 'ERR_NOT_ARRIVED'
}

/** An upload lacks blocks of a root. The message names one of them. Its other blocks are stored until the next garbage collection. Nothing was pinned. */
export class IncompleteDagError extends PinsetError {
  override readonly name = 'IncompleteDagError'
  readonly code = 'ERR_INCOMPLETE_DAG'
}

/** The IPFS node failed or could not be reached. */
export class IpfsError extends PinsetError {
  override readonly name = 'IpfsError'
  readonly code = 'ERR_IPFS'
}

/** The request is valid, but this peer does not have the feature, such as IPNS with the built-in node. Repeating it does not help. */
export class NotImplementedError extends PinsetError {
  override readonly name = 'NotImplementedError'
  readonly code = 'ERR_NOT_IMPLEMENTED'
}

/** Fields that some errors have besides their message. */
export interface ErrorFields {
  /** For `RevisionTimeoutError`. @default 0 */
  readonly appliedIndex?: number | undefined
  /** For `PeerUnreachableError`. @default null */
  readonly peerId?: PeerId | null | undefined
}

const BUILDERS: ReadonlyMap<string, (message: string, fields: ErrorFields) => PinsetError> = new Map(
  Object.entries({
    ERR_INVALID_REQUEST: (message: string) => new InvalidRequestError(message),
    ERR_UNAUTHORIZED: (message: string) => new UnauthorizedError(message),
    ERR_NOT_FOUND: (message: string) => new NotFoundError(message),
    ERR_NOT_STORED: (message: string) => new NotStoredError(message),
    ERR_NO_LEADER: (message: string) => new NoLeaderError(message),
    ERR_OVERLOADED: (message: string) => new OverloadedError(message),
    ERR_REFUSED: (message: string) => new RefusedError(message),
    ERR_QUOTA_EXCEEDED: (message: string) => new QuotaExceededError(message),
    ERR_COMMIT_OUTCOME_UNKNOWN: (message: string) => new CommitOutcomeUnknownError(message),
    ERR_REVISION_TIMEOUT: (message: string, fields: ErrorFields) =>
      new RevisionTimeoutError(message, fields.appliedIndex ?? 0),
    ERR_REVISION_GONE: (message: string) => new RevisionGoneError(message),
    ERR_STOPPED: (message: string) => new StoppedError(message),
    ERR_PEER_UNREACHABLE: (message: string, fields: ErrorFields) =>
      new PeerUnreachableError(message, fields.peerId ?? null),
    ERR_NOT_ADMITTED: (message: string) => new NotAdmittedError(message),
    ERR_CORRUPT: (message: string) => new CorruptError(message),
    ERR_DATA_LOSS: (message: string) => new DataLossError(message),
    ERR_LOCKED: (message: string) => new LockedError(message),
    ERR_NO_SPACE: (message: string) => new NoSpaceError(message),
    ERR_NOT_ARRIVED: (message: string) => new NotArrivedError(message),
    ERR_INCOMPLETE_DAG: (message: string) => new IncompleteDagError(message),
    ERR_NOT_IMPLEMENTED: (message: string) => new NotImplementedError(message),
    ERR_IPFS: (message: string) => new IpfsError(message),
  }),
)

/** True if one of these errors has this code. */
export function isErrorCode(code: unknown): code is string {
  return typeof code === 'string' && BUILDERS.has(code)
}

/** Creates the error for a code that came over the network. Undefined if no error has this code. */
export function tryErrorOfCode(code: string, message: string, fields: ErrorFields = {}): Error | undefined {
  return BUILDERS.get(code)?.(message, fields)
}

/** The message of any thrown value. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
