/** The reads that wait on the leader. */
import type { Index } from './types.ts'

/** Reads of one round with the same commit index. */
interface Group {
  readonly round: number
  readonly index: Index
  readonly contexts: number[]
}

/**
 * Reads that wait until a majority has confirmed the leader.
 *
 * The leader numbers its rounds of confirmation. Each message contains the newest number, and each response repeats it.
 * A read needs a round that began after the read has arrived (P17).
 */
export class ReadQueue {
  readonly #maxPending: number
  #round = 0
  /** Messages with the newest round may already be on their way, so the next read needs a new round. */
  #sent = true
  /** Reads that wait until this leader has committed an entry of its term (P16). */
  #parked: number[] = []
  #groups: Group[] = []
  #pending = 0

  constructor(maxPending: number) {
    this.#maxPending = maxPending
  }

  /** The newest round. */
  get round(): number {
    return this.#round
  }

  get pending(): number {
    return this.#pending
  }

  get parked(): number {
    return this.#parked.length
  }

  get full(): boolean {
    return this.#pending >= this.#maxPending
  }

  /** Whether no message contains the newest round yet. */
  get unsent(): boolean {
    return !this.#sent
  }

  park(context: number): void {
    this.#parked.push(context)
    this.#pending += 1
  }

  /** Takes the parked reads out of the queue. */
  unpark(): readonly number[] {
    const parked = this.#parked
    this.#parked = []
    this.#pending -= parked.length
    return parked
  }

  /** `index` is the commit index now. */
  add(context: number, index: Index): void {
    const newest = this.#groups.at(-1)
    this.#pending += 1
    if (this.#sent) {
      this.#round += 1
      this.#sent = false
    }
    if (newest !== undefined && newest.round === this.#round && newest.index === index) newest.contexts.push(context)
    else this.#groups.push({ round: this.#round, index, contexts: [context] })
  }

  markSent(): void {
    this.#sent = true
  }

  /** A majority has confirmed `round`: release the reads up to this round. */
  confirm(round: number, emit: (context: number, index: Index) => void): void {
    let taken = 0
    for (const group of this.#groups) {
      if (group.round > round) break
      taken += 1
      this.#pending -= group.contexts.length
      for (const context of group.contexts) emit(context, group.index)
    }
    if (taken > 0) this.#groups.splice(0, taken)
  }

  /** Takes all reads out of the queue. */
  drain(): readonly number[] {
    const contexts = [...this.#groups.flatMap((group) => group.contexts), ...this.#parked]
    this.#groups = []
    this.#parked = []
    this.#pending = 0
    return contexts
  }
}
