/**
 * Decides when an abandoned database is given up: only after a leader has confirmed that it has a quorum without this peer.
 *
 * If a majority has lost data, no leader can send the pinset again. Then the damaged databases are all that is left, so they stay readable.
 */
import type { KnownCluster, MultiaddrText, Rpc } from '@pinset/interface'

import { CONSENSUS_METHODS } from '../codec/rpc-codec.ts'
import type { LocalReplica } from '../local-replica.ts'
import { delay } from '../waiting.ts'

type Own = Pick<LocalReplica, 'storage' | 'clock' | 'logger' | 'timing'>

/** Ask again after so many election timeouts. */
const PAUSE = 2

export class LeaderSearch {
  readonly #replica: Own
  readonly #rpc: Pick<Rpc, 'callAddress'>
  readonly #started = Promise.withResolvers<void>()
  readonly #stopping = new AbortController()
  #searching: Promise<void> | null = null

  constructor(replica: Own, rpc: Pick<Rpc, 'callAddress'>) {
    this.#replica = replica
    this.#rpc = rpc
  }

  /** The network can be used now. */
  start(): void {
    this.#started.resolve()
  }

  /** Ask the members until one has a leader. Calls `onReplaceable` once the next start will create a new database. */
  abandoned(cluster: KnownCluster, onReplaceable: () => void): void {
    this.#searching ??= this.#search(cluster).then(onReplaceable, (err: unknown) => {
      if (!this.#stopping.signal.aborted)
        this.#replica.logger.error('this peer cannot give up its database; check the disk, and restart it', { err })
    })
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    this.#started.resolve()
    await this.#searching
  }

  async #search(cluster: KnownCluster): Promise<void> {
    const { clock, storage, timing } = this.#replica
    const { signal } = this.#stopping
    await this.#started.promise
    for (; ; await delay(clock, PAUSE * timing.electionTimeoutMs, signal)) {
      for (const address of cluster.addresses) {
        signal.throwIfAborted()
        if (await this.#hasLeader(address, cluster)) return await storage.allowReplacement()
      }
    }
  }

  async #hasLeader(address: MultiaddrText, { clusterId }: KnownCluster): Promise<boolean> {
    try {
      const { signal } = this.#stopping
      const confirmed = await this.#rpc.callAddress(address, CONSENSUS_METHODS.confirmLeader, null, { signal })
      return confirmed.clusterId === clusterId
    } catch (err) {
      this.#replica.logger.debug('A member has confirmed no leader', { address, err })
      return false
    }
  }
}
