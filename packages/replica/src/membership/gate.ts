/** Decides whether this peer may respond to a call. A call names its kind of access, and has no list of its own. */
import { RefusedError, StoppedError } from '@pinset/interface'
import type { WaitOptions } from '@pinset/resources'

import { divergedError, haltedError, type RaftRuntime } from '../raft-runtime.ts'

/** A peer can be in several of these states. */
type State = 'stopped' | 'left-behind' | 'removed' | 'halted' | 'not-joined' | 'diverged'

/** The states in which each kind of access is refused. The first one that holds gives the error. */
const REFUSED_IN = {
  /** A halted peer has a state that is old, but right. */
  read: ['stopped', 'left-behind', 'removed', 'not-joined', 'diverged'],
  /** A peer that was left behind may have the only copy of the writes that the recovery has lost. */
  backup: ['stopped', 'removed', 'not-joined', 'diverged'],
  /** This call waits for the join. */
  ready: ['stopped', 'left-behind', 'removed', 'halted', 'diverged'],
  /** Only a leader lets a write succeed. So a peer that may still find one waits, up to `leaderWaitMs`. */
  write: ['stopped', 'removed', 'halted', 'diverged'],
  /** The members do not depend on the tables, and only a change of the voters can end a dispute. */
  membership: ['stopped', 'removed', 'halted'],
  repair: ['stopped', 'left-behind', 'removed', 'halted', 'not-joined'],
  /** The inner parts of a program run in every state, and show an operator what this peer has. */
  inner: ['stopped'],
  innerLinearizable: ['stopped', 'diverged'],
} as const satisfies Record<string, readonly State[]>

export type Access = keyof typeof REFUSED_IN

export class Gate {
  readonly #runtime: RaftRuntime
  readonly #stopping: AbortSignal
  isStarted = false

  constructor(runtime: RaftRuntime, stopping: AbortSignal) {
    this.#runtime = runtime
    this.#stopping = stopping
  }

  /**
   * @throws {StoppedError} when this peer does not run, or has halted.
   * @throws {RefusedError} when this peer is no member.
   * @throws {DivergedError} when this peer knows that its state differs.
   */
  check(access: Access): void {
    const refusal = this.#findRefusal(access)
    if (refusal !== undefined) throw refusal
  }

  /** Checks before and after the read, because the read may wait. */
  async guardRead<Result>(read: () => Promise<Result>): Promise<Result> {
    this.check('read')
    const result = await read()
    this.check('read')
    return result
  }

  /** As `Conditions.until`, but throws as soon as the access is refused. */
  async until(access: Access, isMet: () => boolean, options: WaitOptions): Promise<boolean> {
    let refusal: Error | undefined
    const isInTime = await this.#runtime.conditions.until(() => {
      refusal = this.#findRefusal(access)
      return refusal !== undefined || isMet()
    }, options)

    if (refusal !== undefined) throw refusal
    return isInTime
  }

  #findRefusal(access: Access): Error | undefined {
    for (const state of REFUSED_IN[access]) {
      const error = this.#errorIn(state)
      if (error !== undefined) return error
    }
    return undefined
  }

  /** The error that calls get in this state. Undefined: this peer is not in this state. */
  #errorIn(state: State): Error | undefined {
    const { advise, appliedIndex, difference, driver, peerset } = this.#runtime
    switch (state) {
      case 'stopped':
        if (this.#stopping.aborted) return this.#stopping.reason as Error
        return this.isStarted ? undefined : new StoppedError('this peer has not started yet')
      case 'left-behind':
        return peerset.isLeftBehind ? this.#noMember(state) : undefined
      case 'removed':
        return peerset.relation === 'removed' ? this.#noMember(state) : undefined
      case 'halted':
        return driver.haltCause === null ? undefined : haltedError(driver.haltCause, advise)
      case 'not-joined':
        // The log lists a new member a moment before its first snapshot can be read.
        return peerset.relation === 'joining' || appliedIndex === 0 ? this.#noMember(state) : undefined
      case 'diverged':
        return difference === undefined ? undefined : divergedError(difference)
    }
  }

  #noMember(code: 'left-behind' | 'removed' | 'not-joined'): RefusedError {
    return new RefusedError(`nothing was changed: ${this.#runtime.describeQuorum()}`, { diagnosis: { code } })
  }
}
