/**
 * Backpressure: new pins wait while the members fall behind with pins that they can fetch. Meanwhile, such content is
 * on only one disk.
 *
 * A slow member never holds up the others, and every pause has a limit. So this slows the writers, but never stops
 * them.
 */
import type { AbortOptions, Consensus } from '@pinset/interface'
import type { MemberReports } from '@pinset/members'
import { Conditions } from '@pinset/resources'
import { setTimeout as sleep } from 'node:timers/promises'

export interface WriteThrottleComponents {
  readonly consensus: Pick<Consensus, 'peers'>
  readonly reports: Pick<MemberReports, 'ask'>
}

export const THROTTLE_DEFAULTS = {
  /** The voters are asked after this many new pins. So a few pins never wait, and cause no request. */
  pinsPerCheck: 1024,
  /** Each pause that reaches its limit halves that number, down to this one. */
  minPinsPerCheck: 64,
  /** A voter is behind if it has more pins to fetch than this. */
  maxBacklog: 2048,
  maxPauseMs: 2_000,
  pollMs: 200,
}

export class WriteThrottle {
  readonly #components: WriteThrottleComponents
  readonly #settings: typeof THROTTLE_DEFAULTS
  readonly #writers = new Conditions()
  #pinsPerCheck: number
  #uncheckedPins = 0
  #isChecking = false
  #isPaused = false

  constructor(components: WriteThrottleComponents, settings = THROTTLE_DEFAULTS) {
    this.#components = components
    this.#settings = settings
    this.#pinsPerCheck = settings.pinsPerCheck
  }

  /**
   * Call this before you write new pins.
   *
   * @returns a promise only if the pins have to wait. It rejects only with the reason of the signal.
   */
  admit(pins: number, { signal }: AbortOptions = {}): Promise<unknown> | undefined {
    this.#uncheckedPins += pins
    if (this.#uncheckedPins >= this.#pinsPerCheck && !this.#isChecking) void this.#check()

    return this.#isPaused ? this.#writers.until(() => !this.#isPaused, { signal }) : undefined
  }

  /** No write waits for the first responses, because the members usually keep up. */
  async #check(): Promise<void> {
    const { maxPauseMs, minPinsPerCheck, pinsPerCheck, pollMs } = this.#settings
    const signal = AbortSignal.timeout(maxPauseMs)
    this.#isChecking = true

    try {
      while (await this.#areBehind(signal)) {
        this.#isPaused = true
        await sleep(pollMs, undefined, { signal })
      }
    } catch {
      // The pause has reached its limit, or this peer has stopped.
    }

    this.#pinsPerCheck = signal.aborted ? Math.max(this.#pinsPerCheck / 2, minPinsPerCheck) : pinsPerCheck
    this.#isPaused = false
    this.#writers.check()
    this.#uncheckedPins = 0
    this.#isChecking = false
  }

  /** Whether most voters are behind. A silent voter is not. */
  async #areBehind(signal: AbortSignal): Promise<boolean> {
    const { consensus, reports } = this.#components
    const { maxBacklog, maxPauseMs } = this.#settings
    const voters = consensus.peers().membership.members.filter(({ suffrage }) => suffrage === 'voter')

    const results = await Promise.all(voters.map((voter) => reports.ask(voter, { timeoutMs: maxPauseMs / 2, signal })))
    const behind = results.filter(({ response }) => response !== null && response.backlog > maxBacklog)
    return 2 * behind.length > voters.length
  }
}
