/**
 * Decides when an abandoned database is given up: only after a leader has confirmed that it has a quorum without this
 * peer.
 *
 * If a majority has lost data, no leader can send the state again. Then the damaged databases are all that is left, so
 * they stay readable.
 */
import type { KnownCluster, Rpc } from '@pinset/interface'

import { CONSENSUS_METHODS } from '../codec/rpc-codec.ts'
import type { RaftRuntime } from '../raft-runtime.ts'
import { delay } from '../waiting.ts'
import { groupByPeer } from './peer-address.ts'

/** Ask again after so many election timeouts. */
const PAUSE = 2

/** Asks the members until one has a leader. Resolves once the next start will create a new database. */
export async function replaceWhenLed(
  { clock, logger, storage, timing }: RaftRuntime,
  rpc: Pick<Rpc, 'callAddress'>,
  { addresses, clusterId }: KnownCluster,
  signal: AbortSignal,
): Promise<void> {
  for (; ; await delay(clock, PAUSE * timing.electionTimeoutMs, signal)) {
    for (const member of groupByPeer(addresses)) {
      signal.throwIfAborted()
      const confirmed = await rpc
        .callAddress(member, CONSENSUS_METHODS.confirmLeader, null, { signal })
        .catch((err: unknown) => logger.debug('A member has confirmed no leader', { addresses: member, err }))
      if (confirmed?.clusterId === clusterId) return await storage.allowReplacement()
    }
  }
}
