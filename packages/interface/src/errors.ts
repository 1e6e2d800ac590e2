/**
 * Errors that several packages use. Peers and clients send `code` over the network, so it never changes. The message
 * says what is wrong and what to do.
 */
import type { Diagnosis } from './advice.ts'

/**
 * Describes a refusal whose message recommends an option of the request. A client that has no such option, such as a
 * web page, can show the fact with its own advice.
 */
export interface Remedy {
  /** A newer peer may have further options. */
  readonly option: 'allow-secrets' | 'force' | 'name' | (string & {})
  /** What is wrong, without the advice to use the option, and without a full stop. */
  readonly fact: string
}

/** The options of all errors in this file. */
export interface PinsetErrorOptions extends ErrorOptions {
  /** @default that of the cause */
  readonly diagnosis?: Diagnosis | undefined
  readonly remedy?: Remedy | undefined
}

/** The base class of expected errors. Show the message to people; the stack trace is useful only for finding bugs. */
export abstract class PinsetError extends Error {
  abstract readonly code: `ERR_${string}`
  /** The exact cause, for programs that add their own advice. Missing if the advice does not depend on the program. */
  declare readonly diagnosis?: Diagnosis
  /**
   * For clients that have no command line, such as the web page. The HTTP API sends it, but calls between peers drop
   * it.
   */
  declare readonly remedy?: Remedy

  constructor(message: string, options?: PinsetErrorOptions) {
    super(message, options)
    const diagnosis = options?.diagnosis ?? diagnosisOf(options?.cause)
    if (diagnosis !== undefined) this.diagnosis = diagnosis
    if (options?.remedy !== undefined) this.remedy = options.remedy
  }
}

/** The diagnosis of any thrown value, if it has one. */
export function diagnosisOf(thrown: unknown): Diagnosis | undefined {
  return thrown instanceof PinsetError ? thrown.diagnosis : undefined
}

/** Creates the base class of the error with this name and code. */
export function errorClass<Name extends string, Code extends PinsetError['code']>(
  name: Name,
  code: Code,
): new (message: string, options?: PinsetErrorOptions) => PinsetError & { readonly name: Name; readonly code: Code } {
  return class extends PinsetError {
    static readonly code = code
    override readonly name = name
    readonly code = code
  }
}

/** The request is malformed, or has an invalid argument. Nothing was proposed. */
export class InvalidRequestError extends errorClass('InvalidRequestError', 'ERR_INVALID_REQUEST') {}

/** The request has no token, or one that is not valid. */
export class UnauthorizedError extends errorClass('UnauthorizedError', 'ERR_UNAUTHORIZED') {}

/** The requested pin, peer, user or other object does not exist. */
export class NotFoundError extends errorClass('NotFoundError', 'ERR_NOT_FOUND') {}

/** A deny rule blocks the content. */
export class DeniedError extends errorClass('DeniedError', 'ERR_DENIED') {}

/** The cluster is on hold after a restore or a recovery, until an administrator resumes it. Nothing has changed. */
export class OnHoldError extends errorClass('OnHoldError', 'ERR_ON_HOLD') {}

/** An offline read needs a block that the IPFS node of this peer does not store. */
export class NotStoredError extends errorClass('NotStoredError', 'ERR_NOT_STORED') {}

/** There was no leader in time. Nothing was proposed, so it is safe to repeat the request. */
export class NoLeaderError extends errorClass('NoLeaderError', 'ERR_NO_LEADER') {}

/** This peer or the leader has too many requests. Nothing was proposed, so it is safe to repeat the request later. */
export class OverloadedError extends errorClass('OverloadedError', 'ERR_OVERLOADED') {}

/** The state of the cluster does not allow this change. Nothing was proposed. */
export class RefusedError extends errorClass('RefusedError', 'ERR_REFUSED') {}

/** Content would become public, but has files such as `.env`, or could not be checked. Nothing was proposed. */
export class SecretFilesError extends errorClass('SecretFilesError', 'ERR_SECRET_FILES') {}

/** The pin or upload does not fit into the quota of its owner. Nothing was pinned. */
export class QuotaExceededError extends errorClass('QuotaExceededError', 'ERR_QUOTA_EXCEEDED') {}

/**
 * The change was proposed, but the result is unknown: it may have taken effect, or may still do so. Never report it as
 * failed.
 */
export class CommitOutcomeUnknownError extends errorClass('CommitOutcomeUnknownError', 'ERR_COMMIT_OUTCOME_UNKNOWN') {}

/** A read has timed out, because this peer did not reach the required revision. */
export class RevisionTimeoutError extends errorClass('RevisionTimeoutError', 'ERR_REVISION_TIMEOUT') {}

/**
 * This peer does not know all changes since this revision any more. List the pins again, and follow from the revision
 * of the list.
 */
export class RevisionGoneError extends errorClass('RevisionGoneError', 'ERR_REVISION_GONE') {}

/** The state of this peer differs from that of other voters, so it refuses linearizable reads. Ask another peer. */
export class DivergedError extends errorClass('DivergedError', 'ERR_DIVERGED') {}

/** This peer has stopped, or does not take part any more. */
export class StoppedError extends errorClass('StoppedError', 'ERR_STOPPED') {}

/** Another peer is unreachable, or the connection ended before its response. */
export class PeerUnreachableError extends errorClass('PeerUnreachableError', 'ERR_PEER_UNREACHABLE') {}

/**
 * The other peer refuses the connection: it belongs to another cluster, epoch or version, has another secret, or does
 * not know this peer.
 */
export class NotAdmittedError extends errorClass('NotAdmittedError', 'ERR_NOT_ADMITTED') {}

/** Bytes from the network or the disk are invalid. */
export class CorruptError extends errorClass('CorruptError', 'ERR_CORRUPT') {}

/**
 * The database of this peer has lost, or may have lost, data that the peer had acknowledged. The peer must never use
 * this database in Raft again.
 */
export class DataLossError extends errorClass('DataLossError', 'ERR_DATA_LOSS') {}

/** The state on disk is damaged, but the log is intact. So the peer keeps its database, and replaces only the state. */
export class DamagedStateError extends errorClass('DamagedStateError', 'ERR_DAMAGED_STATE') {}

/** The data directory is in use by another process. */
export class LockedError extends errorClass('LockedError', 'ERR_LOCKED') {}

/** The disk of this peer is full. The data was not stored. */
export class NoSpaceError extends errorClass('NoSpaceError', 'ERR_NO_SPACE') {}

/**
 * A fetch has timed out, because no block of the pin has arrived. The message says what was tried, but gives no advice.
 */
export class NotArrivedError extends errorClass('NotArrivedError', 'ERR_NOT_ARRIVED') {}

/**
 * An upload lacks blocks of a root. The message names one of them. Its other blocks are stored until the next garbage
 * collection. Nothing was pinned.
 */
export class IncompleteDagError extends errorClass('IncompleteDagError', 'ERR_INCOMPLETE_DAG') {}

/** The IPFS node failed or could not be reached. */
export class IpfsError extends errorClass('IpfsError', 'ERR_IPFS') {}

/**
 * A server outside of the cluster has failed, or has sent something wrong. The message names the server, and never a
 * token.
 */
export class SourceError extends errorClass('SourceError', 'ERR_SOURCE') {}

/**
 * The request is valid, but this peer does not have the feature, such as MFS with the built-in node. Repeating it does
 * not help.
 */
export class NotImplementedError extends errorClass('NotImplementedError', 'ERR_NOT_IMPLEMENTED') {}

/**
 * Unwraps a `SuppressedError`, which JavaScript throws if code with `using` fails and its clean-up fails too. Returns
 * the first of these errors.
 */
export function firstError(error: unknown): unknown {
  return error instanceof Error && 'suppressed' in error ? firstError(error.suppressed) : error
}

/** Whether this is an error of the system or of a library, with one of these codes. */
export function isErrno(thrown: unknown, ...codes: readonly string[]): boolean {
  const error = firstError(thrown)
  return error instanceof Error && 'code' in error && typeof error.code === 'string' && codes.includes(error.code)
}

/** Returns an `Error` unchanged, and wraps any other thrown value in a new `Error`. */
export function toError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown))
}

/** The message of any thrown value. */
export function messageOf(thrown: unknown): string {
  // A new error would record a stack trace, which is slow.
  const first = firstError(thrown)
  return first instanceof Error ? first.message : String(first)
}
