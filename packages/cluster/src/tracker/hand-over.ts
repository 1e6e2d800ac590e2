/**
 * The hand-over rule: when a pin is no longer allocated to a peer, the peer keeps its copy until at least
 * `replicationFactorMin` of the allocated peers have pinned the content.
 * So no pin ever has fewer copies than its minimum, whatever moves it: new factors, repinning, or the removal of a peer.
 *
 * A peer reports `pinned` only if its own log allocates the pin to it.
 * So peers that leave at the same time never count each other, even if one of
 * them lags behind.
 */
import { type IpfsConnector, type Logger, messageOf, type PeerId, type Pin, type Rpc } from '@pinset/interface'

import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import { MAX_CIDS_PER_REQUEST, CHECK } from '../rpc/methods.ts'
import type { Jobs } from './jobs.ts'

export interface HandOverComponents {
  readonly jobs: Jobs
  readonly ipfs: Pick<IpfsConnector, 'statuses'>
  readonly watch: Pick<IpfsWatch, 'health'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly logger: Logger
}

export interface HandOverInit {
  readonly signal: AbortSignal
  /** Called when the next jobs can be decided. */
  readonly onFree: () => void
}

/** `unpin`: enough allocated peers have the content. `wait`: ask again later. `done`: this peer has no copy of its own. */
type Decision = 'unpin' | 'wait' | 'done'

export class HandOver {
  readonly #components: HandOverComponents
  readonly #signal: AbortSignal
  readonly #onFree: () => void
  #running: Promise<void> | null = null

  constructor(components: HandOverComponents, { signal, onFree }: HandOverInit) {
    this.#components = components
    this.#signal = signal
    this.#onFree = onFree
  }

  /** Decides about all waiting jobs of this queue together, unless it still decides about earlier ones. */
  decide(): void {
    if (this.#running !== null || !this.#components.jobs.queues['hand-over'].hasWaiting) return
    this.#running = this.#decideAll().finally(() => {
      this.#running = null
      this.#onFree()
    })
  }

  /** Resolves when no decision is under way. Never rejects. */
  async ended(): Promise<void> {
    await this.#running
  }

  async #decideAll(): Promise<void> {
    const { jobs, logger } = this.#components
    // Without an error, a waiting job tells other peers that this peer has a copy.
    let failure = ''
    const moved = jobs.queues['hand-over'].takeAll().flatMap((job) => (job.pin ? { ...job, job, pin: job.pin } : []))
    const decisions = await this.#decisions(moved.map(({ pin }) => pin)).catch((error: unknown) => {
      failure = messageOf(error)
      logger.debug('Cannot check the pins that other peers hold now; trying again', { error: failure })
      return []
    })
    if (this.#signal.aborted) return
    for (const [at, { job, work }] of moved.entries()) {
      if (job.work !== work) continue // the pinset has changed in the meantime
      const decision = decisions[at] ?? 'wait'
      if (decision === 'done') jobs.done(job)
      else if (decision === 'unpin') jobs.handedOver(job)
      else jobs.retryLater(job, failure)
    }
  }

  async #decisions(pins: readonly Pin[]): Promise<readonly Decision[]> {
    const { ipfs, watch } = this.#components
    const cids = pins.map(({ cid }) => cid)
    const states = await ipfs.statuses(cids, { signal: this.#signal })
    const { identity } = await watch.health()
    const nodes = await this.#nodesWith(pins.filter((_, at) => states[at]?.kind === 'pinned' && states[at].isOwn))
    return pins.map((pin) => {
      const having = nodes.get(pin)
      // If an allocated peer uses the IPFS node of this peer, the copy on this node belongs to that peer.
      if (having === undefined || (identity !== null && having.has(identity.id))) return 'done'
      return having.size >= Math.max(1, pin.replicationFactorMin) ? 'unpin' : 'wait'
    })
  }

  /** The IPFS nodes on which the allocated peers have pinned the content. */
  async #nodesWith(pins: readonly Pin[]): Promise<ReadonlyMap<Pin, ReadonlySet<string>>> {
    const nodes = new Map(pins.map((pin) => [pin, new Set<string>()]))
    const shares = pins.flatMap((pin) => pin.allocations.map((allocatedPeer) => ({ allocatedPeer, pin })))
    const ask = async (allocatedPeer: PeerId, held: readonly Pin[]): Promise<void> => {
      for (let at = 0; at < held.length; at += MAX_CIDS_PER_REQUEST) {
        const page = held.slice(at, at + MAX_CIDS_PER_REQUEST)
        const cids = page.map(({ cid }) => cid)
        const responses = await this.#components.rpc.call(allocatedPeer, CHECK, cids, { signal: this.#signal })
        for (const [row, pin] of page.entries())
          if (responses[row]?.status === 'pinned') nodes.get(pin)?.add(responses[row].ipfsPeerId)
      }
    }
    // A copy on an allocated peer that does not answer does not count.
    await Promise.allSettled(
      [...Map.groupBy(shares, ({ allocatedPeer }) => allocatedPeer)].map(([allocatedPeer, held]) =>
        ask(
          allocatedPeer,
          held.map(({ pin }) => pin),
        ),
      ),
    )
    return nodes
  }
}
