/** Runs leader tasks on the leader only: work that exactly one peer has to do. */
import { type LeaderTask, type Logger, toError } from '@pinset/interface'
import { delay } from '@pinset/resources'

import type { Clock } from './ports.ts'

const NOT_LEADING = new Error('this peer does not lead any more')

export class LeaderTasks {
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #pauseMs: number
  readonly #leaderTasks = new Set<LeaderTask>()
  readonly #running = new Set<Promise<void>>()
  #term = 0
  /** Ends the leader tasks of the present term. Null: this peer does not lead. */
  #ending: AbortController | null = null

  /** @param pauseMs - before a leader task that has failed starts again. */
  constructor(clock: Clock, logger: Logger, pauseMs: number) {
    this.#clock = clock
    this.#logger = logger
    this.#pauseMs = pauseMs
  }

  /** Starts this leader task at the beginning of each leadership of this peer. */
  add(leaderTask: LeaderTask): void {
    this.#leaderTasks.add(leaderTask)
    if (this.#ending !== null) this.#start(leaderTask, this.#ending.signal)
  }

  /**
   * The role or the term may have changed.
   *
   * @param term - null: this peer does not lead.
   */
  changed(term: number | null): void {
    if (this.#ending !== null && term === this.#term) return
    this.#ending?.abort(NOT_LEADING)
    this.#ending = null
    if (term === null) return
    this.#term = term
    this.#ending = new AbortController()
    for (const leaderTask of this.#leaderTasks) this.#start(leaderTask, this.#ending.signal)
  }

  /** Resolves once all leader tasks have ended. */
  async stop(): Promise<void> {
    this.#leaderTasks.clear()
    this.changed(null)
    await Promise.all(this.#running)
  }

  #start(leaderTask: LeaderTask, signal: AbortSignal): void {
    const running = this.#run(leaderTask, signal).finally(() => this.#running.delete(running))
    this.#running.add(running)
  }

  async #run(leaderTask: LeaderTask, signal: AbortSignal): Promise<void> {
    const term = this.#term
    while (!signal.aborted) {
      try {
        await leaderTask({ term, signal })
        return
      } catch (err) {
        if (signal.aborted) return
        this.#logger.warn('a task of the leader has failed; starting it again', { err: toError(err) })
        await delay(this.#clock, this.#pauseMs, signal).catch(() => {})
      }
    }
  }
}
