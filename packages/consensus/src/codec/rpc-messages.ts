import {
  InvalidRequestError,
  NoLeaderError,
  NotAdmittedError,
  NotFoundError,
  OverloadedError,
  PIN_MANY_LIMITS,
  type PinManyOptions,
  RefusedError,
  type PinWriteOptions,
} from '@pinset/interface'
/** Requests to the leader and its responses. */
import { bytesKey } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'

import { cidsOf, type Envelope } from './entry-codec.ts'
import { parseIdempotencyKey, type RequestId } from './fields.ts'
import type { MembershipChange } from './membership-change.ts'
import { encodePinsetRequest, type PinsetRequest, toLoggedRequest } from './pin-codec.ts'

/** A pin or unpin before the leader has added allocations and time. */
export interface ProposedOperation extends Omit<Envelope, 'timeMs'> {
  readonly request: PinsetRequest
}

/**
 * The operation version of each request that version 1 did not have. The cluster refuses the request until all members know that version. There is no
 * such request yet; `docs/decisions/formats.md` says how to add one.
 */
export const ADDED_IN_VERSION: Readonly<
  Partial<Record<ProposedOperation['request']['kind'] | MembershipChange['kind'], number>>
> = Object.freeze({})

export interface ChangeMembershipRequest {
  readonly change: MembershipChange
  readonly requestId: RequestId
}

/** What the leader has done with a request. The outcome of the request comes later, from the log. */
export type LeaderResponse =
  /** The leader has appended the request to its log. The request is not committed yet. */
  | { readonly kind: 'taken' }
  /** The membership is already as requested, at this revision. */
  | { readonly kind: 'unchanged'; readonly revision: number }
  /** Nothing was proposed. Ask again, or ask another peer. */
  | { readonly kind: 'not-now'; readonly detail: string }
  /** Nothing was proposed. The same request will be refused again. */
  | { readonly kind: 'refused'; readonly error: Error }
  /** There was no response. The request may be in the log. */
  | { readonly kind: 'lost'; readonly detail: string }

/** Turn an error of the leader, or of the call to the leader, into a response. */
export function errorToResponse(error: Error): LeaderResponse {
  if (error instanceof OverloadedError || error instanceof NotAdmittedError || error instanceof NoLeaderError) {
    return { kind: 'not-now', detail: error.message }
  }
  if (error instanceof InvalidRequestError || error instanceof RefusedError || error instanceof NotFoundError) {
    return { kind: 'refused', error }
  }
  return { kind: 'lost', detail: error.message }
}

/** Check a client's request and compute its fingerprint. @throws {InvalidRequestError} an option is invalid. */
export function askedOf(
  request: ProposedOperation['request'],
  options: PinWriteOptions & PinManyOptions,
): Omit<ProposedOperation, 'requestId'> {
  const { idempotencyKey, isNew = false, isUpload = false, ifNameUnchangedSince = null, original } = options
  const ifModifiedIndex = options.ifModifiedIndex ?? options.ifUnchangedSince ?? null
  if (ifModifiedIndex !== null && (!Number.isSafeInteger(ifModifiedIndex) || ifModifiedIndex < 0)) {
    throw new InvalidRequestError(`ifModifiedIndex must be an integer from 0, not ${ifModifiedIndex}`)
  }
  if (request.kind !== 'user' && request.kind !== 'domain') checkMany(cidsOf(request))
  return {
    idempotencyKey: idempotencyKey === undefined ? null : parseIdempotencyKey(idempotencyKey),
    ifModifiedIndex,
    actor: options.actor ?? '',
    ifNameUnchangedSince,
    isNew,
    isUpload,
    request,
    fingerprint: fingerprintOf(
      original === undefined
        ? { request, ifModifiedIndex, isNew }
        : { request: { kind: 'pin', pin: toLoggedRequest(original) }, ifModifiedIndex, isNew: false },
    ),
  }
}

function checkMany(cids: readonly CID[]): void {
  const { size } = new Set(cids.map(({ bytes }) => bytesKey(bytes)))
  if (size === 0 || size < cids.length || size > PIN_MANY_LIMITS.maxPins) {
    throw new InvalidRequestError(
      `the request has ${cids.length} pins of ${size} CIDs; it must have 1 to ${PIN_MANY_LIMITS.maxPins} pins of different CIDs`,
    )
  }
}

/**
 * SHA-256 of the client's request, without what the leader adds. Only the peer that received the request computes it: another release, or a decoded
 * copy of the request, could give another one.
 */
export function fingerprintOf({
  request,
  ifModifiedIndex,
  isNew,
}: Pick<ProposedOperation, 'request' | 'ifModifiedIndex' | 'isNew'>): Uint8Array {
  const head = JSON.stringify([ifModifiedIndex, isNew])
  const bytes = Buffer.concat([Buffer.from(`${head.length}:${head}`), encodePinsetRequest(request)])
  // With the output `buffer`, Node.js allocates memory outside of the heap, which takes longer than the hash.
  return new Uint8Array(Buffer.from(hash('sha256', bytes, 'binary'), 'binary'))
}
