/**
 * The hand-over rule: when a pin is no longer allocated to a peer, the peer keeps what it has until the allocated peers
 * have verified copies. It also keeps a damaged or partial copy, which may have the only sound copy of some blocks.
 */
import { type IpfsConnector, type Logger, messageOf, type Pin } from '@pinset/interface'

import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import { verifyCopies, type VerifyCopiesComponents } from '../release/verify-copies.ts'
import type { AdoptedPins } from './adopted-pins.ts'
import type { Jobs } from './jobs.ts'

export interface HandOverComponents extends VerifyCopiesComponents {
  readonly jobs: Jobs
  readonly adopted: AdoptedPins
  readonly ipfs: Pick<IpfsConnector, 'copies' | 'restorePins' | 'statuses'>
  readonly watch: Pick<IpfsWatch, 'health'>
  readonly logger: Logger
}

export interface HandOverInit {
  readonly signal: AbortSignal
  /** Called when the next jobs can be decided. */
  readonly onFree: () => void
}

/** `unpin`: enough allocated peers have the content. `wait`, `wait-incomplete`: ask again later. `done`: this peer has no copy of its own. */
type Decision = 'unpin' | 'wait' | 'wait-incomplete' | 'done'

const INCOMPLETE = 'the copy is incomplete; this peer keeps it until the allocated peers have verified theirs'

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
    // Without an error, a waiting job tells other peers that this peer has a complete copy.
    let failure = ''
    const moved = jobs.queues['hand-over'].takeAll().flatMap((job) => (job.pin ? { ...job, job, pin: job.pin } : []))
    const decisions = await this.#decisions(new Map(moved.map(({ pin, work }) => [pin, work.sinceMs]))).catch(
      (error: unknown) => {
        failure = messageOf(error)
        logger.debug('Cannot check the pins that other peers hold now; trying again', { error: failure })
        return []
      },
    )
    if (this.#signal.aborted) return
    for (const [at, { job, work }] of moved.entries()) {
      if (job.work !== work) continue // the pinset has changed in the meantime
      const decision = decisions[at] ?? 'wait'
      if (decision === 'done') jobs.done(job)
      else if (decision === 'unpin') jobs.handedOver(job)
      else jobs.retryLater(job, decision === 'wait' ? failure : INCOMPLETE)
    }
  }

  /** @param begun - when the hand-over of each pin has begun. */
  async #decisions(begun: ReadonlyMap<Pin, number>): Promise<readonly Decision[]> {
    const { adopted, ipfs, watch } = this.#components
    const pins = [...begun.keys()]
    const options = { signal: this.#signal }
    const found = await ipfs.copies(pins, options)
    // Blocks without a pin are garbage: those of an unfinished download or upload, or of a pin that the node has lost.
    const unpinned = pins.filter((_, at) => found[at]?.state === 'missing')
    if (unpinned.length > 0)
      await ipfs.restorePins(
        unpinned.map((pin) => ({ ...pin, wasComplete: true })),
        options,
      )
    const cids = pins.map(({ cid }) => cid)
    const [states, areAdopted] = await Promise.all([ipfs.statuses(cids, options), adopted.has(cids, options)])
    const held = pins.filter((_, at) => states[at]?.kind === 'pinned' && (states[at].isOwn || areAdopted[at]))
    const [copies, verdicts, { identity }] = await Promise.all([
      ipfs.copies(held, options),
      verifyCopies(this.#components, held, { ...options, sinceMs: (pin) => begun.get(pin) ?? 0 }),
      watch.health(),
    ])
    const complete = new Set(held.filter((_, at) => copies[at]?.state === 'complete'))
    const verdictOf = new Map(held.map((pin, at) => [pin, verdicts[at]]))
    return pins.map((pin) => {
      const verdict = verdictOf.get(pin)
      // If an allocated peer uses the IPFS node of this peer, the copy on this node belongs to that peer.
      if (verdict === undefined || (identity !== null && verdict.nodes.has(identity.id))) return 'done'
      if (verdict.kind === 'verified') return 'unpin'
      return complete.has(pin) ? 'wait' : 'wait-incomplete'
    })
  }
}
