/** Changes a pin in a way that depends on the present pin. */
import {
  type Cluster,
  NotFoundError,
  type Pin,
  type PinOutcome,
  type PinRequest,
  RefusedError,
  type UnpinOutcome,
  type PinWriteOptions,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { Call } from '../endpoint.ts'
import { ConflictError, IdempotencyExpiredError, NOT_PINNED } from '../failure.ts'

export type Asking = Pick<Call, 'actor' | 'signal'> & Pick<PinWriteOptions, 'isUpload'>

/**
 * Starts again if somebody else has changed the pin meanwhile.
 *
 * @param next - decides what to record. If it returns the present pin, nothing changes. If it returns null, the CID is unpinned.
 * @returns the recorded or the removed pin.
 */
export async function changePin(
  cluster: Cluster,
  cid: CID,
  { actor, signal, isUpload = false }: Asking,
  next: (present: Pin | undefined) => PinRequest | null,
): Promise<Pin> {
  for (;;) {
    const [record] = (await cluster.find([cid], { signal })).records
    const pin = next(record?.pin)
    if (record !== undefined && pin === record.pin) return record.pin
    const options = { actor, signal, ...(isUpload && { isUpload }), ifModifiedIndex: record?.modifiedIndex ?? 0 }
    const { outcome } = pin === null ? await cluster.unpin(cid, options) : await cluster.pin(pin, options)
    if (outcome.kind === 'pinned' || outcome.kind === 'unpinned') return outcome.pin
    if (outcome.kind !== 'conflict') throw withoutEffect(outcome, cid)
  }
}

type OutcomeWithoutEffect = Exclude<PinOutcome | UnpinOutcome, { readonly kind: 'pinned' | 'unpinned' }>

export function withoutEffect(outcome: OutcomeWithoutEffect, cid: CID): Error {
  if (outcome.kind === 'not-pinned') return new NotFoundError(NOT_PINNED)
  if (outcome.kind === 'refused') return new RefusedError(`${cid.toString()} was not changed: ${outcome.reason}`)
  return outcome.kind === 'conflict' ? new ConflictError(cid, outcome.modifiedIndex) : new IdempotencyExpiredError()
}
