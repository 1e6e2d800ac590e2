/**
 * Turns errors into HTTP responses: a status, a stable code and one sentence, never a stack trace.
 *
 * After 4xx, 501, 502, 503 and 507 nothing has changed. After 500 and 504 a write may have taken effect.
 */
import type { RouteDefinition } from '@pinset/endpoints'
import { errorClass, firstError, messageOf, NoLeaderError, NOT_PINNED_INDEX, type Remedy } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

/** A failed `write` may have taken effect, unless the error says otherwise. A `read` changes nothing. */
export type Effect = 'read' | 'write'

/** The effect of a route. The scope counts too, because the clients of Kubo use POST for everything. */
export function effectOf(route: RouteDefinition | undefined): Effect {
  if (route === undefined || route.isReadOnly === true) return 'read'
  return route.method === 'GET' || route.scope === 'read' || route.scope === 'list' ? 'read' : 'write'
}

/** The message of IPFS Cluster for a missing pin. Its clients look for these words. */
export const NOT_PINNED = 'pin is not part of the pinset'

/** The HTTP status for each error code. */
export const ERROR_STATUS: Readonly<Record<string, number>> = Object.freeze({
  ERR_INVALID_REQUEST: 400,
  ERR_UNAUTHORIZED: 401,
  ERR_FORBIDDEN: 403,
  ERR_NOT_FOUND: 404,
  ERR_REFUSED: 409,
  ERR_QUOTA_EXCEEDED: 409,
  ERR_SECRET_FILES: 409,
  ERR_CONFLICT: 409,
  ERR_NOT_ADMITTED: 409,
  ERR_DENIED: 410,
  ERR_IDEMPOTENCY_EXPIRED: 410,
  ERR_REVISION_GONE: 410,
  ERR_TOO_LARGE: 413,
  ERR_INCOMPLETE_DAG: 422,
  ERR_ON_HOLD: 423,
  ERR_TOO_MANY_REQUESTS: 429,
  ERR_NOT_IMPLEMENTED: 501,
  ERR_PEER_UNREACHABLE: 502,
  ERR_IPFS: 502,
  ERR_SOURCE: 502,
  ERR_DIVERGED: 503,
  ERR_NO_LEADER: 503,
  ERR_NOT_READY: 503,
  ERR_OVERLOADED: 503,
  ERR_REVISION_TIMEOUT: 503,
  ERR_STOPPED: 503,
  ERR_COMMIT_OUTCOME_UNKNOWN: 504,
  ERR_CONTENT_TIMEOUT: 504,
  ERR_NO_SPACE: 507,
})

/** Somebody else has changed the pin. This request changed nothing. */
export class ConflictError extends errorClass('ConflictError', 'ERR_CONFLICT') {
  readonly modifiedIndex: number

  constructor(subject: CID | string, modifiedIndex: number) {
    const now = modifiedIndex === NOT_PINNED_INDEX ? 'it is not pinned' : `its modified index is ${modifiedIndex}`
    super(`${subject.toString()} has changed since you read it: ${now}. Read it again, then decide`)
    this.modifiedIndex = modifiedIndex
  }
}

/** The condition `if-newest` does not match. This request changed nothing. */
export class NotNewestError extends errorClass('NotNewestError', 'ERR_CONFLICT') {
  constructor(newest: CID | null) {
    const now = newest === null ? 'the name has no version' : `the newest version is ${newest.toString()}`
    super(`no version was added, because ${now}. Look at the versions again, then decide`)
  }
}

/** The idempotency key is so old that the cluster may have forgotten it. The request changed nothing. */
export class IdempotencyExpiredError extends errorClass('IdempotencyExpiredError', 'ERR_IDEMPOTENCY_EXPIRED') {
  constructor() {
    super(
      'this Idempotency-Key has expired. Check whether the change is there; if it is not, repeat the request with a new key',
    )
  }
}

/** The user may not do this, or the request comes from a web page of another origin. */
export class ForbiddenError extends errorClass('ForbiddenError', 'ERR_FORBIDDEN') {}

/** The IPFS node did not find the content in time. */
export class ContentTimeoutError extends errorClass('ContentTimeoutError', 'ERR_CONTENT_TIMEOUT') {
  constructor(limitMs: number) {
    super(
      `no IPFS node that this peer can reach gave the content within ${limitMs / 1000} s; check the CID, and whether a node that has it is running`,
    )
  }
}

/** The body of the request is longer than the endpoint allows. */
export class TooLargeError extends errorClass('TooLargeError', 'ERR_TOO_LARGE') {}

/** This user, or somebody with this address, has sent too many requests. */
export class TooManyRequestsError extends errorClass('TooManyRequestsError', 'ERR_TOO_MANY_REQUESTS') {
  readonly retryAfterSeconds: number
  constructor(retryAfterSeconds: number) {
    super(`too many requests, or too many wrong tokens; try again in ${retryAfterSeconds} s`)
    this.retryAfterSeconds = retryAfterSeconds
  }
}

/** The path has an endpoint, but not for this method. */
export class MethodNotAllowedError extends errorClass('MethodNotAllowedError', 'ERR_METHOD_NOT_ALLOWED') {}

/** The peer runs, but cannot serve requests now. */
export class NotReadyError extends errorClass('NotReadyError', 'ERR_NOT_READY') {}

/** Replaces "not found" on a peer that could not catch up with the leader. */
export function mayBeBehind(): NoLeaderError {
  return new NoLeaderError(
    'this peer cannot tell whether that exists, because it could not catch up with a leader; ask another peer, or try again later',
  )
}

/** An error in the form that is sent to a client. */
export interface Failure {
  readonly status: number
  readonly code: string
  readonly message: string
  readonly modifiedIndex?: number | undefined
  readonly remedy?: Remedy | undefined
  readonly retryAfterSeconds?: number | undefined
}

/**
 * Turns any error into a response.
 *
 * @param effect - a time-out of a `write` gets the status 504.
 */
export function toFailure(thrown: unknown, effect: Effect): Failure {
  const error = firstError(thrown)
  const {
    name = 'Error',
    code: given,
    modifiedIndex,
    remedy,
    retryAfterSeconds,
  } = (error ?? {}) as Partial<Error & Failure>
  // The code of a `DOMException` is a number.
  const code = typeof given === 'string' ? given : 'ERR_INTERNAL'
  const message = messageOf(error) || name

  const known = error instanceof MethodNotAllowedError ? 405 : ERROR_STATUS[code]
  if (known !== undefined) return { status: known, code, message, modifiedIndex, remedy, retryAfterSeconds }
  if (name !== 'AbortError' && name !== 'TimeoutError') return { status: 500, code, message }

  if (effect === 'read') {
    return { status: 503, code: 'ERR_OVERLOADED', message: 'no response in time; repeat the request later' }
  }

  const unknown =
    'the change was not confirmed in time and may still take effect; check the current state before you repeat the request'
  return { status: 504, code: 'ERR_COMMIT_OUTCOME_UNKNOWN', message: unknown }
}

/**
 * Errors of the peer may name members, files, commands and private CIDs. So a visitor sees only errors about the
 * request.
 */
export function hideDetails(failure: Failure): Failure {
  const { status } = failure
  if ([400, 403, 404, 410, 429].includes(status)) return failure

  const hidden = { ...failure, remedy: undefined }
  if (status === 502 || status === 504) {
    return { ...hidden, message: 'the content cannot be read now; try again later' }
  }
  if (status === 423 || status === 503) {
    return { ...hidden, status: 503, message: 'this server is not ready, or busy; try again later' }
  }
  return { ...hidden, status: 500, message: 'this server has failed' }
}
