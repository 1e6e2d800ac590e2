/** Behind a load balancer, a client reads from one peer what it has just written to another. */
import { type AbortOptions, type Consensus, NoLeaderError } from '@pinset/interface'
import { waitBriefly } from '@pinset/resources'

const CATCH_UP_MS = 2_000

/** See `Cluster.catchUp`. Concurrent calls share one request to the leader. */
export async function catchUp(
  consensus: Pick<Consensus, 'status' | 'waitForSync'>,
  { signal }: AbortOptions = {},
): Promise<boolean> {
  const { relation, quorum } = consensus.status()
  if (relation !== 'member' || quorum.reachable < quorum.size) return false

  return await waitBriefly(consensus.waitForSync({ signal }), CATCH_UP_MS).catch(() => false)
}

/** Rethrows the error of a read that comes before a write. A `NoLeaderError` then says that nothing has changed. */
export function explainNoLeader(cause: unknown): never {
  if (!(cause instanceof NoLeaderError)) throw cause
  throw new NoLeaderError(`${cause.message}; nothing has changed, so you can repeat it`, { cause })
}
