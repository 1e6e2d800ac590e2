/**
 * Completes the request for a pin on the leader, before the pin is in the log. So every peer stores the same
 * allocations and the same options.
 */
import {
  ALL_PEERS,
  DEFAULT_FACTOR,
  InvalidRequestError,
  NotFoundError,
  type PeerId,
  type Pin,
  type PinRecord,
  type ReplicationFactors,
} from '@pinset/interface'
import { allocationsOf, bytesKey, ownedBy } from '@pinset/model'
import type { PrepareContext } from '@pinset/replica'
import type { CID } from 'multiformats/cid'

import type { LoggedRequest } from '../codec/pin-codec.ts'
import { DEFAULTS, rowToDefaults } from './defaults-table.ts'
import { recordOfRow } from './pin-row.ts'
import { PINS } from './pin-table.ts'

/** What the leader needs to know to allocate a pin. */
export interface AllocationRequest extends ReplicationFactors {
  readonly cid: CID
  readonly userAllocations: readonly PeerId[]
  /** Decides whether a Kubo may get a copy. A new pin has no `placement`. */
  readonly privacy?:
    | (Pick<Pin, 'isForeign' | 'userAllocations' | 'visibility'> & Partial<Pick<Pin, 'placement'>>)
    | undefined
  /** The current allocations of the pin, and of the pin that it updates. */
  readonly present: readonly PeerId[]
  /** Peers that probably have most of the blocks, such as those of the previous version. */
  readonly related?: readonly PeerId[] | undefined
  /** The size of the pin. Missing: not known. */
  readonly bytes?: number | undefined
  /** This peer has all blocks, so it needs no room. It is not preferred, or it would keep all its uploads. */
  readonly holder?: PeerId | undefined
  /** False: any peer may have the blocks, so a lack of room refuses nothing. Default: true if `present` is empty. */
  readonly needsRoom?: boolean | undefined
  /** Refuse a new pin if other peers would have to replace the members in `userAllocations`. */
  readonly needsNamedPeers?: boolean | undefined
  /** The pin that has this shard. A refusal names it, because users do not know the shard. */
  readonly root?: { readonly cid: CID; readonly bytes?: number } | undefined
}

/**
 * Chooses the peers that keep a pin, sorted by id. Empty: all peers. Runs on the leader before the pin is in the log.
 *
 * @throws {RefusedError} when too few peers can hold the pin.
 * @throws {OverloadedError} when this peer does not know the others well enough yet. The request is repeated.
 */
export type Allocate = (request: AllocationRequest) => readonly PeerId[]

/** Like `Allocate`, for the shards of one pin: all get their peers, or none. */
export type AllocateAll = (shards: readonly AllocationRequest[]) => readonly (readonly PeerId[])[]

export interface CompletionContext {
  readonly nowMs: number
  /** The factors of a pin that has none of its own. */
  readonly defaults: ReplicationFactors
  /** The present pin of a CID that `pinsToRead` has named. */
  readonly find: (cid: CID) => PinRecord | undefined
  readonly allocate: Allocate
}

/** Completes the requests, and passes them to `then`. Returns a promise only if it has to wait for the state. */
export function completePins<Result>(
  requests: readonly LoggedRequest[],
  context: PrepareContext,
  allocate: Allocate,
  then: (completed: readonly LoggedRequest[], find: CompletionContext['find']) => Result | Promise<Result>,
): Result | Promise<Result> {
  if (context.isAllCurrent) {
    const { replication } = rowToDefaults(context.all(DEFAULTS).get(''))
    return completeWith(replication, requests, context, allocate, then)
  }

  // Old factors could give a pin too few copies.
  return context
    .get(DEFAULTS, [''])
    .then(([row]) => completeWith(rowToDefaults(row).replication, requests, context, allocate, then))
}

function completeWith<Result>(
  defaults: ReplicationFactors,
  requests: readonly LoggedRequest[],
  context: PrepareContext,
  allocate: Allocate,
  then: (completed: readonly LoggedRequest[], find: CompletionContext['find']) => Result | Promise<Result>,
): Result | Promise<Result> {
  const complete = (find: CompletionContext['find']): Result | Promise<Result> =>
    then(
      requests.map((request) => completePin(request, { nowMs: context.timeMs, defaults, find, allocate })),
      find,
    )
  const keys: Uint8Array[] = []
  for (const request of requests) {
    for (const { bytes } of pinsToRead(request, defaults, context.timeMs)) keys.push(bytes)
  }
  if (keys.length === 0) return complete(() => undefined)
  return context.get(PINS, keys).then((rows) => {
    const present = new Map(rows.map((row, at) => [bytesKey(keys[at] as Uint8Array), row && recordOfRow(row)]))
    return complete((cid) => present.get(bytesKey(cid.bytes)))
  })
}

/** The CIDs whose present pins `completePin` needs. Usually none for a pin that all peers hold. */
export function pinsToRead(request: LoggedRequest, defaults: ReplicationFactors, nowMs: number): readonly CID[] {
  const { cid, expireAtMs, pinUpdate } = request
  if (pinUpdate !== null) return [cid, pinUpdate]
  if (expireAtMs !== null && expireAtMs <= nowMs) return [cid]
  return isEverywhere(factorsOf(request, defaults)) ? [] : [cid]
}

/**
 * @throws {InvalidRequestError} when the replication factors do not fit each other, or the pin would expire at once.
 * @throws {NotFoundError} the owner has no request for `pinUpdate`.
 * @throws {RefusedError} when too few peers can hold the pin.
 */
export function completePin(request: LoggedRequest, context: CompletionContext): LoggedRequest {
  const { nowMs, defaults, find, allocate } = context
  const { pinUpdate, owner } = request
  const updated = pinUpdate === null ? undefined : ownedBy(find(pinUpdate), owner)?.pin
  if (pinUpdate !== null && updated === undefined) {
    throw new NotFoundError(`${pinUpdate.toString()} is not pinned, so it cannot be updated; pin the new CID instead`)
  }
  checkExpiry(request, find(request.cid), nowMs)

  const factors = factorsOf(request, defaults)
  const { min: replicationFactorMin, max: replicationFactorMax } = factors
  const needsNoPeers = isEverywhere(factors) || find(request.cid)?.pin.placement.kind === 'shards'
  if (needsNoPeers) return { ...request, replicationFactorMin, replicationFactorMax, allocations: [] }

  // Peers that have the pin or its predecessor keep it, so that no content moves without need.
  const allocated = [find(request.cid)?.pin, updated].flatMap((known) => allocationsOf(known))
  // See `PinRequest.holders`.
  const related = request.bytes === undefined ? undefined : request.allocations
  const present = allocated.length > 0 || related !== undefined ? allocated : request.allocations

  const { cid, userAllocations, bytes = find(cid)?.pin.bytes } = request
  const needsRoom = find(cid)?.pin.replicationFactorMax === ALL_PEERS ? false : undefined
  return {
    ...request,
    replicationFactorMin,
    replicationFactorMax,
    allocations: allocate({
      ...factors,
      cid,
      userAllocations,
      privacy: privacyOf(request, find(cid)?.pin),
      bytes,
      related,
      needsRoom,
      present: [...new Set(present)],
    }),
  }
}

/** The named peers of other requests count too, because all requests share the copies. */
function privacyOf(request: LoggedRequest, present: Pin | undefined): AllocationRequest['privacy'] {
  return {
    ...(present && { placement: present.placement }),
    userAllocations: [...request.userAllocations, ...(present?.userAllocations ?? [])],
    visibility: request.visibility ?? present?.visibility,
    isForeign: present?.isForeign,
  }
}

/** The clock of a client may be wrong. A request that only gets other options may have an old time. */
function checkExpiry({ expireAtMs }: LoggedRequest, present: PinRecord | undefined, nowMs: number): void {
  if (expireAtMs === null || expireAtMs > nowMs || present?.requests.some((each) => each.expireAtMs === expireAtMs)) {
    return
  }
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
  if (replicationFactorMin !== DEFAULT_FACTOR) min = replicationFactorMin
  if (replicationFactorMax !== DEFAULT_FACTOR) max = replicationFactorMax
  const fits = (min === ALL_PEERS) === (max === ALL_PEERS) && min <= max
  if (!fits && replicationFactorMin === DEFAULT_FACTOR) {
    min = max
  } else if (!fits && replicationFactorMax === DEFAULT_FACTOR) {
    max = min
  } else if (!fits) {
    throw new InvalidRequestError(
      `the replication factors ${min} to ${max} do not fit: give two numbers from 1, the smaller one first, or -1 for all peers`,
    )
  }
  return { min, max }
}

function isEverywhere({ max }: ReplicationFactors): boolean {
  return max === ALL_PEERS
}
