/** Chooses the peers for all shards of a pin, on the leader and before the log. */
import type { PinRecord } from '@pinset/interface'
import { shardsOf } from '@pinset/model'
import type { PrepareContext } from '@pinset/replica'

import { type LoggedRequest, shardToRequest } from '../codec/pin-codec.ts'
import type { Allocate, AllocationRequest } from './complete-pin.ts'
import { PINS } from './pin-table.ts'
import { chooseShards } from './shard-rows.ts'

interface ShardedRequest {
  /** With its final replication factors. */
  readonly request: LoggedRequest
  /** The present pin of its CID. */
  readonly record: PinRecord | undefined
  /** The shards of the command, with their holders. */
  readonly given: readonly LoggedRequest[] | undefined
  readonly isUpload: boolean
}

/** @throws {RefusedError} when too few peers can hold a shard. */
export async function allocateShards(
  { request, record, given, isUpload }: ShardedRequest,
  context: PrepareContext,
  allocate: Allocate,
): Promise<readonly LoggedRequest[]> {
  const listed = (chooseShards(shardsOf(record?.pin), given, { isUpload }) ?? []).map((cid, at) =>
    given?.[at]?.cid.equals(cid) === true ? given[at] : shardToRequest({ cid, bytes: 0, holders: [] }),
  )
  const rows = await context.get(
    PINS,
    listed.map(({ cid }) => cid.bytes),
  )
  const shards = listed.map((shard, at) => {
    const { bytes = shard.bytes, allocations } = rows[at] ?? shard
    return { ...shard, bytes, allocations }
  })

  const min = Math.max(request.replicationFactorMin, record?.pin.replicationFactorMin ?? -1)
  const max = Math.max(request.replicationFactorMax, record?.pin.replicationFactorMax ?? -1)
  if (max === -1) return shards.map((shard) => ({ ...shard, allocations: [] }))

  const requests: AllocationRequest[] = []
  const root = { cid: request.cid, bytes: shards.reduce((sum, { bytes = 0 }) => sum + bytes, 0), shards: requests }
  // More copies of a sharded pin need room. A new root was checked when it was cut.
  const needsRoom = record?.pin.placement.kind === 'shards' && given === undefined

  const asked = shards.map(({ cid, bytes, allocations }, at): AllocationRequest | undefined => {
    const shard = { cid, bytes, root, needsRoom, min, max, userAllocations: [], present: allocations }
    if (at === 0) return undefined
    if (rows[at] === undefined) return { ...shard, present: [], related: allocations }
    if (allocations.length < min) return shard

    // This root wants fewer copies. More stay if another root needs them.
    const wanted = request.replicationFactorMax
    return wanted !== -1 && allocations.length > wanted ? { ...shard, min: 0, max: wanted } : undefined
  })
  requests.push(...asked.filter((each) => each !== undefined))

  return shards.map((shard, at) => {
    const chosen = asked[at] === undefined ? [] : allocate(asked[at])
    return at > 0 && chosen.length === 0 ? shard : { ...shard, allocations: chosen }
  })
}
