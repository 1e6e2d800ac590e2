/**
 * Decides when an abandoned database is given up: only after a leader has confirmed that it has a quorum without this
 * peer.
 *
 * If a majority has lost data, no leader can send the state again. Then the damaged databases are all that is left, so
 * they stay readable.
 */
import type { KnownCluster, Rpc } from '@pinset/interface'
import { delay } from '@pinset/resources'

import { CONSENSUS_METHODS } from '../codec/rpc-codec.ts'
import type { RaftRuntime } from '../raft-runtime.ts'
import { groupByPeer } from './peer-address.ts'

/** Ask again after this many election timeouts. */
const PAUSE_ELECTION_TIMEOUTS = 2

/** Asks the members until one has a leader. Resolves once the next start will create a new database. */
export async function replaceWhenLed(
  runtime: RaftRuntime,
  rpc: Pick<Rpc, 'callAddress'>,
  { addresses, clusterId }: KnownCluster,
  signal: AbortSignal,
): Promise<void> {
  const { clock, logger, storage, timing } = runtime
  for (; ; await delay(clock, PAUSE_ELECTION_TIMEOUTS * timing.electionTimeoutMs, signal)) {
    for (const member of groupByPeer(addresses)) {
      signal.throwIfAborted()
      const confirmed = await rpc
        .callAddress(member, CONSENSUS_METHODS.confirmLeader, null, { signal })
        .catch((err: unknown) => logger.debug('A member has confirmed no leader', { addresses: member, err }))

      // A member that has restarted may respond to a refused copy, which must not replace its original.
      if (confirmed?.clusterId === clusterId && !runtime.isDuplicated) return await storage.allowReplacement()
    }
  }
}
