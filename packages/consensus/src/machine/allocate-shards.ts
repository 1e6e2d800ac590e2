import { type PeerId, type PinRecord, RefusedError } from '@pinset/interface'
/** Chooses the peers for all shards of a pin, on the leader and before the log. */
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

  // A change of other options must work while peers are lost.
  const isPlaced = (at: number): boolean => (rows[at]?.allocations.length ?? 0) >= min

  const root = { cid: request.cid, bytes: shards.reduce((sum, { bytes = 0 }) => sum + bytes, 0) }
  // More copies of a sharded pin need room. A new root was checked when it was cut.
  const needsRoom = record?.pin.placement.kind !== 'shards' ? undefined : true

  // All first copies get their space before any second copy, so that no shard has to leave the peer that has it.
  const first = shards.map(({ cid, bytes, allocations: holders }, at): readonly PeerId[] => {
    if (at === 0 || rows[at] !== undefined || holders.length !== 1) return holders
    return allocate({ cid, bytes, root, min: 1, max: 1, userAllocations: holders, related: holders, present: [] })
  })

  const choosePeers = ({ cid, bytes }: LoggedRequest, at: number): readonly PeerId[] => {
    const asked = { cid, bytes, root, needsRoom, min, max, userAllocations: [], present: first[at] ?? [] }
    return isPlaced(at)
      ? chooseStaying({ ...asked, min: 1, max: request.replicationFactorMax }, allocate)
      : allocate(asked)
  }

  // Consecutive shards have their first copies on the same peer. Sorting by CID mixes them, so the disks fill evenly.
  const mixed = [...shards.entries()].slice(1).sort(([, a], [, b]) => Buffer.compare(a.cid.bytes, b.cid.bytes))
  const chosen = new Map(mixed.map(([at, shard]) => [at, choosePeers(shard, at)]))
  return shards.map((shard, at) => ({ ...shard, allocations: chosen.get(at) ?? [] }))
}

/** Chooses which holders keep a shard when this root wants fewer copies. More stay if another root needs them. */
function chooseStaying(asked: AllocationRequest, allocate: Allocate): readonly PeerId[] {
  const { max, present } = asked
  if (max === -1 || present.length <= max) return present

  try {
    return allocate(asked)
  } catch (error) {
    if (error instanceof RefusedError) return present
    throw error
  }
}
