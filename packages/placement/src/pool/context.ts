/** What the placement of content works with. */
import {
  type AbortOptions,
  ADMIN_OWNER,
  type PeerId,
  type Pin,
  type PinRecord,
  type PinRequest,
  type StoredRequest,
  UNNAMED,
} from '@pinset/interface'
import { findRequests, take } from '@pinset/model'

import type { PoolComponents, PoolMembers } from './members/pool-members.ts'
import type { Survey } from './members/survey.ts'

export interface PoolContext extends Omit<PoolComponents, 'allocator' | 'bulk'> {
  readonly members: PoolMembers
  readonly survey: Survey
}

/** What decides where content goes. */
export interface PlacementPolicy {
  readonly copies: number
  /** Up to this many, where they fit. */
  readonly maxCopies?: number | undefined
  readonly userAllocations: readonly PeerId[]
  /** The newest version of its name. */
  readonly previous?: Pin | undefined
  /** See `ImportOptions.shardBytes`. */
  readonly shardBytes?: number | 'auto' | undefined
}

/** Whether the content gets shards, also if it fits on single machines. */
export function wantsShards({ previous, shardBytes }: PlacementPolicy): boolean {
  return shardBytes !== undefined || previous?.placement.kind === 'shards'
}

/** The newest version comes first. An empty name has none. */
export async function findVersions(
  consensus: PoolContext['consensus'],
  { owner = ADMIN_OWNER, name = UNNAMED }: Partial<Pick<PinRequest, 'name' | 'owner'>>,
  maxCount: number,
  options: AbortOptions,
): Promise<readonly { readonly record: PinRecord; readonly request: StoredRequest }[]> {
  if (name === UNNAMED) return []

  await using view = await consensus.state(options)
  const entries = await Array.fromAsync(take(view.requests({ by: 'name', owner, name }, options), maxCount))
  return await findRequests(view, entries)
}
