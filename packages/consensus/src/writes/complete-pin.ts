/** Completes the request for a pin on the leader, before the pin is in the log. So every peer stores the same allocations and the same options. */
import { InvalidRequestError, NotFoundError, type PinRecord, type ReplicationFactors } from '@pinset/interface'
import { ownedBy } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { LoggedRequest } from '../codec/pin-codec.ts'
import type { PinsetConsensusComponents } from '../ports.ts'

export interface CompletionContext {
  readonly nowMs: number
  /** The factors of a pin that has none of its own. */
  readonly defaults: ReplicationFactors
  /** The present pin of a CID that `pinsToRead` has named. */
  readonly find: (cid: CID) => PinRecord | undefined
  readonly allocate: PinsetConsensusComponents['allocate']
}

/** The CIDs whose present pins `completePin` needs. Empty for a pin that all peers hold. */
export function pinsToRead(request: LoggedRequest, defaults: ReplicationFactors): readonly CID[] {
  const { cid, pinUpdate } = request
  if (pinUpdate !== null) return [cid, pinUpdate]
  return isEverywhere(factorsOf(request, defaults)) ? [] : [cid]
}

/**
 * @throws {InvalidRequestError} the replication factors do not fit each other, or the pin would expire at once.
 * @throws {NotFoundError} the owner has no request for `pinUpdate`.
 * @throws {RefusedError} too few peers can hold the pin.
 */
export function completePin(request: LoggedRequest, context: CompletionContext): LoggedRequest {
  const { nowMs, defaults, find, allocate } = context
  const { pinUpdate, owner } = request
  const updated = pinUpdate === null ? undefined : ownedBy(find(pinUpdate), owner)?.pin
  if (pinUpdate !== null && updated === undefined)
    throw new NotFoundError(`${pinUpdate.toString()} is not pinned, so it cannot be updated; pin the new CID instead`)
  checkExpiry(request, find(request.cid), nowMs)
  const factors = factorsOf(request, defaults)
  const { min: replicationFactorMin, max: replicationFactorMax } = factors
  const pin = { ...request, replicationFactorMin, replicationFactorMax }
  if (isEverywhere(factors)) return { ...pin, allocations: [] }
  const allocated = [find(request.cid)?.pin, updated].flatMap((known) => known?.allocations ?? [])
  // See `PinRequest.holders`.
  const related = request.bytes === undefined ? undefined : request.allocations
  const present = allocated.length > 0 || related !== undefined ? allocated : request.allocations
  const { cid, userAllocations, bytes = find(cid)?.pin.bytes } = request
  return {
    ...pin,
    allocations: allocate({ ...factors, cid, userAllocations, bytes, related, present: [...new Set(present)] }),
  }
}

/** The clock of a client may be wrong. A request that only gets other options may have an old time. */
function checkExpiry({ expireAtMs }: LoggedRequest, present: PinRecord | undefined, nowMs: number): void {
  if (expireAtMs === null || expireAtMs > nowMs || present?.requests.some((each) => each.expireAtMs === expireAtMs))
    return
  throw new InvalidRequestError(
    `the pin would be removed at once: by the clocks of the cluster, ${new Date(expireAtMs).toISOString()} has passed. Check the clock of your machine`,
  )
}

/** 0 means the default of the cluster. If a default does not fit the other factor, both are the same. */
function factorsOf(
  { replicationFactorMin, replicationFactorMax }: LoggedRequest,
  defaults: ReplicationFactors,
): ReplicationFactors {
  let { min, max } = defaults
  if (replicationFactorMin !== 0) min = replicationFactorMin
  if (replicationFactorMax !== 0) max = replicationFactorMax
  const fits = (min === -1) === (max === -1) && min <= max
  if (!fits && replicationFactorMin === 0) min = max
  else if (!fits && replicationFactorMax === 0) max = min
  else if (!fits) {
    throw new InvalidRequestError(
      `the replication factors ${min} to ${max} do not fit: give two numbers from 1, the smaller one first, or -1 for all peers`,
    )
  }
  return { min, max }
}

function isEverywhere({ max }: ReplicationFactors): boolean {
  return max === -1
}
