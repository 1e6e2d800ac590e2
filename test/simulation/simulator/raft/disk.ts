/**
 * The disk of a node.
 *
 * Operations are written in order, each one completely or not at all. After a crash, the disk has all finished writes,
 * and perhaps some of the others.
 */
import type { HardState, PersistOp, RaftBoot } from '@pinset/raft'

import type { DurableView } from '../invariants/durable-promises.ts'
import { Violation } from '../invariants/violation.ts'
import type { Random } from '../random.ts'
import { bootOf, SimulatedLog } from '../simulated-log.ts'
import { emptyState, type MachineState } from './state-machine.ts'

/** A fault of a later write. */
export type WriteFault =
  /** It fails. Some of its first operations may be on disk. */
  | { readonly kind: 'failure' }
  /** The process crashes during the write. */
  | {
      readonly kind: 'crash'
      /**
       * How many of all operations that wait survive; null when the time has not come.
       *
       * @param count - in this write.
       * @param carriedOut - before, since the node was made.
       */
      readonly survivors: (count: number, carriedOut: number) => number | null
      readonly crash: (survivors: number) => void
    }

export interface DiskEvents {
  /** One operation has become durable. */
  carriedOut(op: PersistOp): void
}

export class Disk implements DurableView {
  hardState: HardState = { term: 0, vote: null }
  log = new SimulatedLog()
  state: MachineState = emptyState
  /** A node that has lost its disk is unknown until it is added again. */
  readonly isLost = false
  /** The disk is full. */
  full = false
  /** For one of the next writes of this run. */
  fault: WriteFault | null = null
  readonly received = new Map<string, MachineState>()
  #waiting: PersistOp[] = []
  #writing: PersistOp[] = []
  #lastSeq = 0
  #failed = false
  /** Operations, since the node was made. */
  #carriedOut = 0

  /** Operations that have become durable, over all runs. */
  get carriedOut(): number {
    return this.#carriedOut
  }

  /** Operations that are being written. */
  get writing(): number {
    return this.#writing.length
  }

  /** Add operations to the queue. */
  enqueue(ops: readonly PersistOp[]): void {
    for (const op of ops) {
      if (op.seq <= this.#lastSeq) {
        throw new Violation('persist order', `operation ${op.seq} after ${this.#lastSeq}`)
      }
      this.#lastSeq = op.seq
      if (!this.#failed) {
        this.#waiting.push(op)
      }
    }
  }

  /** Begin to write all waiting operations. False if there are none, or if a write is under way. */
  begin(): boolean {
    if (this.#writing.length > 0 || this.#waiting.length === 0 || this.#failed) {
      return false
    }
    this.#writing = this.#waiting
    this.#waiting = []
    return true
  }

  get idle(): boolean {
    return this.#writing.length === 0 && this.#waiting.length === 0
  }

  /**
   * The write has succeeded.
   *
   * @returns the number up to which everything is durable.
   */
  complete(events: DiskEvents): number {
    const ops = this.#writing
    this.#writing = []
    for (const op of ops) {
      this.#carryOut(op, events)
    }
    return (ops.at(-1) as PersistOp).seq
  }

  /**
   * The write has failed.
   *
   * @param survivors - how many of its operations are there.
   */
  fail(survivors: number, events: DiskEvents): void {
    const ops = this.#writing
    this.#writing = []
    this.#waiting = []
    this.#failed = true
    for (const op of ops.slice(0, survivors)) {
      this.#carryOut(op, events)
    }
  }

  /**
   * @param survivors - of all operations that wait, how many are there after all; by default any number, and often
   *   none.
   * @returns how many were lost.
   */
  crash(random: Random, events: DiskEvents, survivors?: number): number {
    const ops = [...this.#writing, ...this.#waiting]
    const survive = Math.min(ops.length, survivors ?? (random.chance(0.3) ? 0 : random.int(ops.length + 1)))
    for (const op of ops.slice(0, survive)) {
      this.#carryOut(op, events)
    }
    this.#writing = []
    this.#waiting = []
    this.#failed = false
    this.#lastSeq = 0
    this.fault = null
    this.received.clear()
    return ops.length - survive
  }

  wipe(): void {
    this.hardState = { term: 0, vote: null }
    this.log = new SimulatedLog()
    this.state = emptyState
  }

  boot(): RaftBoot {
    return {
      hardState: this.hardState,
      ...bootOf(this.log),
      appliedIndex: this.state.index,
    }
  }

  #carryOut(op: PersistOp, events: DiskEvents): void {
    this.#carriedOut++
    if (op.hardState !== undefined) {
      this.hardState = op.hardState
    }
    this.log.carryOut(op)
    if (op.installSnapshot !== undefined) {
      const { id, index } = op.installSnapshot.snapshot
      const state = this.received.get(id)
      if (state === undefined) {
        throw new Violation('persist order', `switch to snapshot ${id}, which was not received`)
      }
      if (index < this.state.index) {
        throw new Violation(
          'monotonic',
          `switch from a durable state at ${this.state.index} back to a snapshot at ${index}`,
        )
      }
      this.state = state
      this.received.clear()
    }
    if (op.compact !== undefined && op.compact.index > this.state.index) {
      throw new Violation(
        'persist order',
        `compaction to ${op.compact.index}, the durable state is at ${this.state.index}`,
      )
    }
    events.carriedOut(op)
  }
}
