/** The writes of one owner. They never change the requests of another owner. */
import {
  type ClusterPins,
  type Committed,
  NOT_PINNED_INDEX,
  type PinOutcome,
  type PinRequest,
  type WriteOptions,
} from '@pinset/interface'
import { ownedBy } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { restrictOrigins } from '../origins.ts'
import { checkOwner, type Owned } from './owner-view.ts'

/** Like `Cluster.pin`. */
export async function pinOwn(
  owned: Owned,
  request: PinRequest,
  options: Parameters<ClusterPins['pin']>[1] = {},
): Promise<Committed<PinOutcome>> {
  const own = asOwn(owned, request)
  return await writeIf(owned, request.cid, options, (condition) => owned.cluster.pin(own, condition))
}

/**
 * Gives each request the owner of the caller.
 *
 * @throws {ForbiddenError} when a request has another owner, or an origin that only administrators may name.
 */
export async function* allAsOwn<Request extends PinRequest>(
  owned: Owned,
  requests: AsyncIterable<Request>,
): AsyncGenerator<Request> {
  for await (const request of requests) yield asOwn(owned, restrictOrigins(request))
}

function asOwn<Request extends PinRequest>(owned: Owned, request: Request): Request {
  return { ...request, owner: checkOwner(owned, request.owner) }
}

/**
 * Runs a write with the condition `ifModifiedIndex`. An owner without a request sees the modified index 0, even if
 * other owners pin the CID. So this function translates the condition and the conflict.
 */
export async function writeIf<Options extends WriteOptions, Outcome extends { readonly kind: string }>(
  { cluster, owner }: Owned,
  cid: CID,
  options: Options,
  write: (options: Options) => Promise<Committed<Outcome>>,
): Promise<Committed<Outcome | { readonly kind: 'conflict'; readonly modifiedIndex: number }>> {
  const { ifModifiedIndex, signal } = options
  if (ifModifiedIndex === undefined) return await write(options)

  const { records, revision } = await cluster.find([cid], { consistency: 'linearizable', signal })
  const [record] = records
  const hasOnlyOtherOwners = record !== undefined && ownedBy(record, owner) === undefined
  if (hasOnlyOtherOwners && ifModifiedIndex !== NOT_PINNED_INDEX) {
    return { outcome: { kind: 'conflict', modifiedIndex: NOT_PINNED_INDEX }, revision }
  }
  return await write(hasOnlyOtherOwners ? { ...options, ifModifiedIndex: record.modifiedIndex } : options)
}
