/** Chooses the peers for all shards of a pin, on the leader and before the log. */
import { ALL_PEERS, type PinRecord } from '@pinset/interface'
import { shardsOf, sumBy } from '@pinset/model'
import type { PrepareContext } from '@pinset/replica'

import { type LoggedRequest, shardToRequest } from '../codec/pin-codec.ts'
import type { AllocateAll, AllocationRequest } from './complete-pin.ts'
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
  allocateAll: AllocateAll,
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

  const min = Math.max(request.replicationFactorMin, record?.pin.replicationFactorMin ?? ALL_PEERS)
  const max = Math.max(request.replicationFactorMax, record?.pin.replicationFactorMax ?? ALL_PEERS)
  if (max === ALL_PEERS) return shards.map((shard) => ({ ...shard, allocations: [] }))

  const root = { cid: request.cid, bytes: sumBy(shards, ({ bytes = 0 }) => bytes) }
  // More copies of a sharded pin need room. Given shards come with their planned peers.
  const needsRoom = given === undefined
  const wanted = request.replicationFactorMax

  // Other shards keep their peers, because a change of other options must work while peers are lost.
  const asked = new Map<number, AllocationRequest>()
  for (const [at, { cid, bytes, allocations }] of [...shards.entries()].slice(1)) {
    const shard = { cid, bytes, root, needsRoom, userAllocations: [] }
    if (rows[at] === undefined || allocations.length < min) {
      asked.set(at, { ...shard, min, max, present: [...new Set([...allocations, ...(listed[at]?.allocations ?? [])])] })
    } else if (wanted !== ALL_PEERS && allocations.length > wanted) {
      // Fewer copies must never be refused. More stay if another root needs them.
      asked.set(at, { ...shard, min: 0, max: wanted, present: allocations })
    }
  }

  const peers = asked.size === 0 ? [] : allocateAll([...asked.values()])
  const chosen = new Map(Array.from(asked.keys(), (at, position) => [at, peers[position]]))
  return shards.map((shard, at) => ({ ...shard, allocations: at === 0 ? [] : (chosen.get(at) ?? shard.allocations) }))
}
