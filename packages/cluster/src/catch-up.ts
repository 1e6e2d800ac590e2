/** Behind a load balancer, a client reads from one peer what it has just written to another. */
import type { AbortOptions, Consensus } from '@pinset/interface'
import { waitBriefly } from '@pinset/resources'

const CATCH_UP_MS = 2_000

/** See `Cluster.catchUp`. Concurrent calls share one request to the leader. */
export async function catchUp(
  consensus: Pick<Consensus, 'find' | 'status'>,
  { signal }: AbortOptions = {},
): Promise<boolean> {
  const { relation, quorum } = consensus.status()
  if (relation !== 'member' || quorum.reachable < quorum.size) return false
  return await waitBriefly(consensus.find([], { consistency: 'linearizable', signal }), CATCH_UP_MS).catch(() => false)
}
