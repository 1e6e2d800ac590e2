import type { Input } from '@pinset/raft'

import { Coverage } from './coverage.ts'
import { EventHeap } from './event-heap.ts'
import { sweepEvery } from './invariants/checker.ts'
import type { Occurrence, RhythmHost } from './rhythm.ts'
import { Trace } from './trace.ts'

/**
 * The virtual time of a run, and the record of what happens in it.
 *
 * An event is an input of a node, or a fault. At most half of the counted events are ticks.
 */
export abstract class Timeline implements RhythmHost {
  readonly coverage = new Coverage()
  readonly trace: Trace
  /** Inputs and faults between two sweeps. */
  protected sweepInterval = sweepEvery
  readonly #heap = new EventHeap()
  #ticks = 0
  #others = 0
  #sweepAt = sweepEvery

  constructor(print: ((line: string) => void) | undefined) {
    this.trace = new Trace(print ?? null)
  }

  /** Checks the state of all nodes. */
  abstract sweep(): void

  get now(): number {
    return this.#heap.now
  }

  get events(): number {
    return this.#others + this.ticks
  }

  get ticks(): number {
    return Math.min(this.#ticks, this.#others)
  }

  /** All inputs and faults, with all ticks. */
  get happenings(): number {
    return this.#others + this.#ticks
  }

  schedule(delay: number, run: () => void): void {
    this.#heap.schedule(delay, run)
  }

  /** Run the next event. */
  advance(): void {
    this.#heap.runNext()
    if (this.happenings >= this.#sweepAt) {
      this.#sweepAt = this.happenings + this.sweepInterval
      this.sweep()
    }
  }

  count(what: string): void {
    this.coverage.count(what)
  }

  /** @param ordinal - of the node. */
  countInput(ordinal: number, input: Input): void {
    if (input.kind === 'tick') {
      this.#ticks++
    } else {
      this.#others++
    }
    this.trace.mix(this.now)
    this.trace.mix(ordinal)
    this.trace.mixText(input.kind)
    if (input.kind === 'message') {
      this.trace.mixText(input.message.kind)
      this.trace.mix(input.message.term)
    }
  }

  /** A fault counts as an event. An operation counts only as an input. */
  occurred({ sort, kind, text, ordinal }: Occurrence): void {
    if (sort === 'fault') {
      this.#others++
    }
    this.count(`${sort}: ${kind}`)
    this.trace.mix(this.now)
    this.trace.line(this.now, sort, `#${ordinal} ${kind} ${text}`)
  }
}
