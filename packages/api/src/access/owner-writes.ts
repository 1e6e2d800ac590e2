/** The writes of one owner. They never change the requests of another owner. */
import type { Committed, PinOutcome, PinRequest, PinWriteOptions, WriteOptions } from '@pinset/interface'
import { ownedBy } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { restrictOrigins } from '../origins.ts'
import { checkOwner, type Owned } from './owner-view.ts'

/** Like `Cluster.pin`. */
export async function pinOwn(
  owned: Owned,
  request: PinRequest,
  options: PinWriteOptions = {},
): Promise<Committed<PinOutcome>> {
  const own = asOwn(owned, request)
  return await writeIf(owned, request.cid, options, (condition) => owned.cluster.pin(own, condition))
}

/** Gives each request its owner. The list ends at a request of another owner. */
export async function* allAsOwn<Request extends PinRequest>(
  owned: Owned,
  requests: AsyncIterable<Request>,
): AsyncGenerator<Request> {
  for await (const request of requests) yield asOwn(owned, restrictOrigins(request))
}

function asOwn<Request extends PinRequest>(owned: Owned, request: Request): Request {
  return { ...request, owner: checkOwner(owned, request.owner) }
}

/** For an owner without a request, the modified index of a CID is 0. This translates the condition and the conflict. */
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
  const isForeign = record !== undefined && ownedBy(record, owner) === undefined
  if (isForeign && ifModifiedIndex !== 0) return { outcome: { kind: 'conflict', modifiedIndex: 0 }, revision }
  return await write(isForeign ? { ...options, ifModifiedIndex: record.modifiedIndex } : options)
}
