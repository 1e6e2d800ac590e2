/** Turns the outcomes of writes that have changed nothing into errors. */
import {
  type AbortOptions,
  type Cluster,
  NotFoundError,
  type PinOutcome,
  type PinRecord,
  type ReadOptions,
  RefusedError,
  type UnpinOutcome,
  type VersionOutcome,
  type Written,
} from '@pinset/interface'
import { otherVersionOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { ConflictError, IdempotencyExpiredError, NOT_PINNED, NotNewestError } from './failure.ts'

type Outcome = PinOutcome | VersionOutcome | UnpinOutcome

/**
 * Returns the outcome if it is `pinned`.
 *
 * @throws {RefusedError} when the pinset has refused the pin.
 * @throws {ConflictError | NotNewestError} when a condition of the write does not match.
 * @throws {IdempotencyExpiredError} when the idempotency key is too old.
 */
export function pinnedOrThrow<Given extends PinOutcome | VersionOutcome>(
  outcome: Given,
  subject: CID | string,
): Extract<Given, { readonly kind: 'pinned' }> {
  const known: PinOutcome | VersionOutcome = outcome
  if (known.kind !== 'pinned') throw errorOf(known, subject)
  return outcome as Extract<Given, { readonly kind: 'pinned' }>
}

/**
 * Returns the outcome if it is `unpinned`. Other outcomes give the same errors as in `pinnedOrThrow`.
 *
 * @throws {NotFoundError} when the CID is not pinned.
 */
export function unpinnedOrThrow(outcome: UnpinOutcome, cid: CID): UnpinOutcome & { readonly kind: 'unpinned' } {
  if (outcome.kind !== 'unpinned') throw errorOf(outcome, cid)
  return outcome
}

/**
 * Returns the record of a CID, and the revision of the read.
 *
 * @throws {NotFoundError} when the CID is not pinned.
 */
export async function findPin(cluster: Cluster, cid: CID, options: ReadOptions): Promise<PinRecord & Written> {
  const { records, revision } = await cluster.find([cid], options)
  if (records[0] === undefined) throw await notPinned(cluster, cid, options)
  return { ...records[0], revision }
}

/**
 * The error for a CID without a pin. It names the other version of the CID, if the caller sees a pin of that version.
 */
export async function notPinned(
  cluster: Cluster,
  cid: CID,
  { signal }: AbortOptions,
  message = NOT_PINNED,
): Promise<NotFoundError> {
  const other = otherVersionOf(cid)
  const isPinned = other !== undefined && (await cluster.find([other], { signal })).records[0] !== undefined
  return new NotFoundError(isPinned ? `${message}; the same content is pinned as ${other.toString()}` : message)
}

function errorOf(outcome: Exclude<Outcome, { readonly kind: 'pinned' | 'unpinned' }>, subject: CID | string): Error {
  if (outcome.kind === 'not-pinned') return new NotFoundError(NOT_PINNED)
  if (outcome.kind === 'not-newest') return new NotNewestError(outcome.newest)
  if (outcome.kind === 'refused') return new RefusedError(`${subject.toString()} was not changed: ${outcome.reason}`)
  return outcome.kind === 'conflict' ? new ConflictError(subject, outcome.modifiedIndex) : new IdempotencyExpiredError()
}
