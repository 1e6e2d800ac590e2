/** Turns the outcomes of writes that have changed nothing into errors. */
import { NotFoundError, RefusedError, type UnpinOutcome, type VersionOutcome, type PinOutcome } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { ConflictError, IdempotencyExpiredError, NOT_PINNED, NotNewestError } from './failure.ts'

type Outcome = PinOutcome | VersionOutcome | UnpinOutcome

/** @throws the error for an outcome other than `pinned`. */
export function pinnedOrThrow<Given extends PinOutcome | VersionOutcome>(
  outcome: Given,
  subject: CID | string,
): Extract<Given, { readonly kind: 'pinned' }> {
  const known: PinOutcome | VersionOutcome = outcome
  if (known.kind !== 'pinned') throw errorOf(known, subject)
  return outcome as Extract<Given, { readonly kind: 'pinned' }>
}

/** @throws the error for an outcome other than `unpinned`. */
export function unpinnedOrThrow(outcome: UnpinOutcome, cid: CID): UnpinOutcome & { readonly kind: 'unpinned' } {
  if (outcome.kind !== 'unpinned') throw errorOf(outcome, cid)
  return outcome
}

function errorOf(outcome: Exclude<Outcome, { readonly kind: 'pinned' | 'unpinned' }>, subject: CID | string): Error {
  if (outcome.kind === 'not-pinned') return new NotFoundError(NOT_PINNED)
  if (outcome.kind === 'not-newest') return new NotNewestError(outcome.newest)
  if (outcome.kind === 'refused') return new RefusedError(`${subject.toString()} was not changed: ${outcome.reason}`)
  return outcome.kind === 'conflict' ? new ConflictError(subject, outcome.modifiedIndex) : new IdempotencyExpiredError()
}
