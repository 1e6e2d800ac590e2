/**
 * Detects two processes that run with copies of one data directory, for example after a machine was cloned. Both would
 * vote as the same voter, and acknowledged writes could be lost.
 *
 * Each process has a random id. A process that responds again after another process has responded is not an old one
 * that was restarted: both are running. Then both are refused, until a third process responds. Only responses count,
 * because a message of a dead process can arrive late.
 */
import { type Advise, explain, type PeerId } from '@pinset/interface'

import type { Hello } from './codec/hello-codec.ts'

/** How a process identifies itself. */
export type ProcessIdentity = Pick<Hello, 'storageId' | 'processId'>

interface Known {
  readonly storageId: string
  /** In the order of their first responses. The last one is the present process. */
  readonly processIds: readonly string[]
  /** The step at which the present process responded first. */
  readonly sinceStep: number
  readonly areTwo: boolean
}

const MAX_PEERS = 1_000
const MAX_PROCESSES = 16

/** Detects two processes that run as the same peer, with copies of one data directory. Remembers up to 1,000 peers. */
export class Processes {
  readonly #peers = new Map<PeerId, Known>()
  readonly #advise: Advise | undefined
  #step = 0

  constructor(advise?: Advise) {
    this.#advise = advise
  }

  /** Call this before a stream sends its first frame, and pass the result to `responded`. */
  ask(): number {
    return ++this.#step
  }

  /**
   * Records which process has responded to a handshake.
   *
   * @param askedAtStep - the result of `ask`.
   */
  responded(peer: PeerId, { storageId, processId }: ProcessIdentity, askedAtStep: number): void {
    const known = this.#peers.get(peer)
    const before = known?.storageId === storageId ? known.processIds : []

    // A handshake that began before the present process responded may have reached an older process.
    const isOutdated = askedAtStep < (known?.sinceStep ?? 0)
    if (before.at(-1) === processId || isOutdated) return

    if (this.#peers.size >= MAX_PEERS) this.#peers.clear()
    this.#peers.set(peer, {
      storageId,
      processIds: [...before.filter((other) => other !== processId), processId].slice(-MAX_PROCESSES),
      sinceStep: ++this.#step,
      areTwo: before.includes(processId),
    })
  }

  /** @returns why this process must not take part; null if it may. */
  refusal(peer: PeerId, { storageId, processId }: ProcessIdentity): string | null {
    const known = this.#peers.get(peer)
    if (known?.areTwo !== true || known.storageId !== storageId || !known.processIds.includes(processId)) return null
    const fact =
      `two processes run as ${peer}, with copies of one data directory. ` +
      'Stop both. Start only the one on the right machine again'
    return explain(fact, { code: 'copied-directory', peerId: peer }, this.#advise)
  }
}
