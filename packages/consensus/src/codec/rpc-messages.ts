/** Requests to the leader and its responses. */
import {
  InvalidRequestError,
  NoLeaderError,
  NotAdmittedError,
  NotFoundError,
  OverloadedError,
  PIN_MANY_LIMITS,
  type PinManyOptions,
  RefusedError,
  type WriteOptions,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'

import type { MembershipChange } from '../membership/membership-change.ts'
import { bytesKey, parseIdempotencyKey, type RequestId } from './fields.ts'
import { encodePinsetRequest, type PinsetRequest } from './pin-codec.ts'

/** A pin or unpin before the leader has added allocations and time. */
export interface ProposedOperation {
  readonly requestId: RequestId
  readonly idempotencyKey: Uint8Array | null
  readonly ifModifiedIndex: number | null
  /** The user who asked for the operation. Empty: not known. */
  readonly actor: string
  /** The id of the only request of the Pinning Service API that changes. Empty: the pin itself changes. */
  readonly serviceRequest: string
  /** See `WriteOptions.isUpload`. */
  readonly isUpload: boolean
  readonly request: PinsetRequest
  /** Only the peer that received the request computes it. Another release, or a decoded copy of the request, could give another one. */
  readonly fingerprint: Uint8Array
}

/**
 * The operation version of each request that version 1 did not have. The cluster refuses the request until all members know that version. There is no
 * such request yet; `docs/decisions/upgrades.md` says how to add one.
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
  options: WriteOptions & PinManyOptions,
): Omit<ProposedOperation, 'requestId'> {
  const { idempotencyKey, serviceRequest = '', isUpload = false } = options
  const ifModifiedIndex = options.ifModifiedIndex ?? options.ifUnchangedSince ?? null
  if (ifModifiedIndex !== null && (!Number.isSafeInteger(ifModifiedIndex) || ifModifiedIndex < 0)) {
    throw new InvalidRequestError(`ifModifiedIndex must be an integer from 0, not ${ifModifiedIndex}`)
  }
  if (request.kind === 'pin-many') checkMany(request.pins.map(({ cid }) => cid))
  if (request.kind === 'unpin-many') checkMany(request.cids)
  return {
    idempotencyKey: idempotencyKey === undefined ? null : parseIdempotencyKey(idempotencyKey),
    ifModifiedIndex,
    actor: options.actor ?? '',
    serviceRequest,
    isUpload,
    request,
    fingerprint: fingerprintOf({ request, ifModifiedIndex, serviceRequest }),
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

/** SHA-256 of the client's request, without what the leader adds. All attempts of one request have the same fingerprint. */
export function fingerprintOf({
  request,
  ifModifiedIndex,
  serviceRequest,
}: Pick<ProposedOperation, 'request' | 'ifModifiedIndex' | 'serviceRequest'>): Uint8Array {
  const head = JSON.stringify([ifModifiedIndex, serviceRequest])
  const bytes = Buffer.concat([Buffer.from(`${head.length}:${head}`), encodePinsetRequest(request)])
  // With the output `buffer`, Node.js allocates memory outside of the heap, which takes longer than the hash.
  return new Uint8Array(Buffer.from(hash('sha256', bytes, 'binary'), 'binary'))
}
