/** The one type of background work: rounds with pauses between them. */
import { addAbortListener } from 'node:events'

import { type Clock, SYSTEM_CLOCK } from './waiting/clock.ts'

/**
 * One round of a worker. Only one round runs at a time.
 *
 * @returns the pause before the next round in milliseconds. Infinity: until `wake`.
 */
export type Round = (signal: AbortSignal) => Promise<number>

export interface WorkerInit {
  /** Completes "Cannot …" in the log, such as "record the sizes of pins". */
  readonly task: string
  readonly logger: Readonly<Record<'debug' | 'warn', (message: string, fields: { readonly err: unknown }) => void>>
  /**
   * How a round that has thrown is logged.
   *
   * @default 'debug'
   */
  readonly logLevel?: 'debug' | 'warn'
  /** Called at the start, to listen to the events that wake the worker. `stop` calls the functions that it returns. */
  readonly subscribe?: () => readonly (() => void)[]
  /** The simulator has its own clock. */
  readonly clock?: Clock
  /**
   * The pause before the first round.
   *
   * @default 0
   */
  readonly firstAfterMs?: number
  /**
   * The pause after a round that has thrown. `wake` ends it early.
   *
   * @default 1000
   */
  readonly retryMs?: number
  /**
   * The largest part of the time that rounds may take, from 0 to 1. Asked after each round. `wake` cannot shorten the
   * resulting pause.
   *
   * @default 1
   */
  readonly share?: () => number
  /**
   * The shortest pause after a round, so that the next round gets a larger batch. Asked after each round.
   *
   * @default 0
   */
  readonly minPauseMs?: () => number
}

/** Limits the pause for `share`, because a round that has waited for the network or a disk has not used the thread. */
const MAX_SHARE_PAUSE_MS = 500
/** The longest delay of a timer. */
const MAX_PAUSE_MS = 2 ** 31 - 1

/** Runs rounds from `start` until `stop`. Its timers do not keep the process alive. */
export class Worker {
  readonly #init: WorkerInit
  readonly #round: Round
  readonly #stopped = new AbortController()
  readonly #unsubscribe: (() => void)[] = []
  #running: Promise<void> | undefined
  #isDue = false
  #sleeping: { readonly end: () => void; readonly canWake: boolean } | undefined

  constructor(init: WorkerInit, round: Round) {
    this.#init = init
    this.#round = round
  }

  /** Begins the first round now, unless it has a pause before it. */
  async start(): Promise<void> {
    if (this.#running !== undefined) return

    this.#unsubscribe.push(...(this.#init.subscribe?.() ?? []))
    this.#running = this.#run()
  }

  /** Aborts the signal of the round, and resolves when the round has ended. */
  async stop(): Promise<void> {
    for (const unsubscribe of this.#unsubscribe.splice(0)) unsubscribe()
    this.#stopped.abort(new Error('the peer is stopping'))
    this.#sleeping?.end()
    await this.#running
  }

  /** Starts the worker, and stops it when the signal is aborted. */
  async runUntil(signal: AbortSignal): Promise<void> {
    if (signal.aborted) return
    using _ = addAbortListener(signal, () => void this.stop())
    await this.start()
    await this.#running
  }

  /** Ends the pause. If a round is running, another one follows it. */
  wake(): void {
    this.#isDue = true
    if (this.#sleeping?.canWake === true) this.#sleeping.end()
  }

  async #run(): Promise<void> {
    const { task, logger, logLevel = 'debug', clock = SYSTEM_CLOCK, firstAfterMs = 0, retryMs = 1_000 } = this.#init
    const { signal } = this.#stopped
    if (firstAfterMs > 0) await this.#sleep(firstAfterMs, { canWake: true })

    while (!signal.aborted) {
      this.#isDue = false
      const startMs = clock.nowMs()
      const pauseMs = await this.#round(signal).catch((err: unknown) => {
        if (!signal.aborted) logger[logLevel](`Cannot ${task}; trying again`, { err })
        return retryMs
      })

      const shareMs = Math.floor((clock.nowMs() - startMs) * (1 / (this.#init.share?.() ?? 1) - 1))
      const minPauseMs = Math.max(Math.min(shareMs, MAX_SHARE_PAUSE_MS), this.#init.minPauseMs?.() ?? 0)
      await this.#sleep(minPauseMs, { canWake: false })
      if (!this.#isDue) await this.#sleep(pauseMs - minPauseMs, { canWake: true })
    }
  }

  async #sleep(delayMs: number, { canWake }: { readonly canWake: boolean }): Promise<void> {
    if (delayMs <= 0 || this.#stopped.signal.aborted) return

    const { promise, resolve } = Promise.withResolvers<void>()
    const { clock = SYSTEM_CLOCK } = this.#init
    const cancel = delayMs === Infinity ? undefined : clock.setTimer(Math.min(delayMs, MAX_PAUSE_MS), resolve)

    this.#sleeping = { end: resolve, canWake }
    await promise
    this.#sleeping = undefined
    cancel?.()
  }
}
