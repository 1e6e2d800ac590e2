import { clock as consensusClock } from '../../../packages/replica/src/start/open-directory.ts'
import { SYSTEM_CLOCK as workerClock } from '../../../packages/resources/src/waiting/clock.ts'
import { ConnectionManager } from '../../../packages/transport/src/connections/connection-manager.ts'

interface Pause {
  readonly endMs: number
  readonly end: () => void
}

/**
 * Lets time pass for all peers of this process. Create at most one, before the first peer.
 *
 * The clocks jump, and the pauses of background workers end early. The timeouts of running calls keep their real
 * length, so a jump does not break a call.
 */
export class TestClock {
  readonly #pauses = new Set<Pause>()
  #skippedMs = 0
  #consensusSkippedMs = 0
  #rewoundMs = 0

  constructor() {
    const realDateMs = Date.now
    const realMs = performance.now.bind(performance)

    Date.now = () => realDateMs() + this.#skippedMs - this.#rewoundMs
    performance.now = () => realMs() + this.#skippedMs
    Object.assign(consensusClock, { nowMs: () => realMs() + this.#consensusSkippedMs })
    workerClock.setTimer = (delayMs, callback) => this.#beginPause(delayMs, callback)
    measureSilenceWith(() => consensusClock.nowMs())
  }

  /** Skips a wait for background work. Raft does not notice this, so no member seems silent. */
  hurry(ms: number): void {
    this.#skippedMs += ms

    const nowMs = performance.now()
    const ended = [...this.#pauses].filter(({ endMs }) => endMs <= nowMs)
    for (const pause of ended) pause.end()
  }

  /** Lets hours or days pass, as if the peers had run for this time. */
  pass(ms: number): void {
    this.#consensusSkippedMs += ms
    this.hurry(ms)
  }

  /** Goes back to the real date. No peer may be running. */
  rewind(): void {
    this.#rewoundMs = this.#skippedMs
  }

  /** @returns a function that cancels the pause. */
  #beginPause(delayMs: number, callback: () => void): () => void {
    const cancel = (): void => {
      clearTimeout(timer)
      this.#pauses.delete(pause)
    }
    const end = (): void => {
      cancel()
      callback()
    }

    const pause = { endMs: performance.now() + delayMs, end }
    const timer = setTimeout(end, delayMs).unref()
    this.#pauses.add(pause)
    return cancel
  }
}

/** Gives another clock to the two methods that decide whether a member is reachable. */
function measureSilenceWith(nowMs: () => number): void {
  const usualMs = Reflect.get(performance, 'now')

  for (const name of ['heard', 'sinceHeardMs'] as const) {
    const method = Reflect.get(ConnectionManager.prototype, name)
    Reflect.set(ConnectionManager.prototype, name, function (this: ConnectionManager, ...given: unknown[]): unknown {
      performance.now = nowMs
      try {
        return Reflect.apply(method, this, given)
      } finally {
        performance.now = usualMs
      }
    })
  }
}
