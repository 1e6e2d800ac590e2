/** Completes the request for a pin on the leader, before the pin is in the log. So every peer stores the same allocations and the same options. */
import {
  InvalidRequestError,
  NotFoundError,
  type Pin,
  type PinRecord,
  type ReplicationFactors,
} from '@pinset/interface'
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
 * @throws {NotFoundError} the pin to update does not exist.
 * @throws {RefusedError} too few peers can hold the pin.
 */
export function completePin(given: LoggedRequest, context: CompletionContext): LoggedRequest {
  const { nowMs, defaults, find, allocate } = context
  const old = given.pinUpdate === null ? undefined : find(given.pinUpdate)
  // An administrator may update the pin of any owner.
  const updated = (ownedBy(old, given.owner) ?? (given.owner === '' ? old : undefined))?.pin
  if (given.pinUpdate !== null && updated === undefined) {
    throw new NotFoundError(
      `${given.pinUpdate.toString()} is not pinned, so it cannot be updated; pin the new CID instead`,
    )
  }
  const request = updated === undefined ? given : inherit(given, updated, find(given.cid))
  checkExpiry(request, find(request.cid), nowMs)
  const factors = factorsOf(request, defaults)
  const { min: replicationFactorMin, max: replicationFactorMax } = factors
  const pin = { ...request, replicationFactorMin, replicationFactorMax }
  if (isEverywhere(factors)) return { ...pin, allocations: [] }
  const allocated = [find(request.cid)?.pin, updated].flatMap((known) => known?.allocations ?? [])
  // See `PinRequest.holders`.
  const related = given.bytes === undefined ? undefined : given.allocations
  const present = allocated.length > 0 || related !== undefined ? allocated : given.allocations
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

/** A new version of a pin has the options of the old one, except those that the request names. It expires only if the request says so. */
function inherit(request: LoggedRequest, old: Pin, present: PinRecord | undefined): LoggedRequest {
  const given = request.replicationFactorMin === 0 && request.replicationFactorMax === 0 ? old : request
  return {
    ...request,
    ...(request.visibility === undefined &&
      present === undefined &&
      old.visibility === 'private' && { visibility: 'private' }),
    mode: old.mode,
    replicationFactorMin: given.replicationFactorMin,
    replicationFactorMax: given.replicationFactorMax,
    name: request.name || old.name,
    metadata: Object.keys(request.metadata).length > 0 ? request.metadata : old.metadata,
    origins: request.origins.length > 0 ? request.origins : old.origins,
    userAllocations: request.userAllocations.length > 0 ? request.userAllocations : old.userAllocations,
  }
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
