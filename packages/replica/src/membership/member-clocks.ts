/**
 * The time that the leader writes into the log. It is the leader's own clock, corrected by the clocks of the other
 * voters.
 *
 * The corrected time is between the clocks of two majorities, so one wrong clock of three changes nothing. With two
 * voters nobody knows which clock is right, and the leader uses its own. It also does so until a majority have sent
 * their time.
 */
import type { PeerId } from '@pinset/interface'

import type { RaftRuntime } from '../raft-runtime.ts'
import { votersOf } from './voters.ts'

/** A clock that is further off is wrong. Slow responses alone make a difference of some seconds. */
const TOLERANCE_MS = 10_000

export class MemberClocks {
  readonly #runtime: Pick<RaftRuntime, 'peerId' | 'clock' | 'peerset' | 'logger'>
  /** For each peer: its time when this peer's monotonic clock was 0. */
  readonly #offsetsMs = new Map<PeerId, number>()
  readonly #steadyMs: (() => number) | undefined
  #isWrong = false

  constructor(runtime: Pick<RaftRuntime, 'peerId' | 'clock' | 'peerset' | 'logger'>, steadyMs?: () => number) {
    this.#runtime = runtime
    this.#steadyMs = steadyMs
  }

  /** Another member has just said what time it is, in Unix milliseconds. */
  heard(peer: PeerId, wallMs: number): void {
    this.#offsetsMs.set(peer, wallMs - this.#runtime.clock.nowMs())
  }

  /** Unix milliseconds. */
  nowMs(): number {
    const ownMs = this.#runtime.clock.wallMs()
    const { earliestMs, latestMs } = this.#limits(ownMs)
    const limitedMs = Math.min(Math.max(ownMs, earliestMs), latestMs)
    return Math.abs(ownMs - limitedMs) > TOLERANCE_MS ? limitedMs : ownMs
  }

  /**
   * The latest time that the clocks of a majority have passed. −Infinity until a majority have sent their time. So one
   * wrong clock removes nothing.
   */
  agreedMs(): number {
    return Math.min(this.#limits(this.#runtime.clock.wallMs()).earliestMs, this.nowMs())
  }

  /**
   * The same, but without a recent jump of the clock. Three voters need no such wait, because they outvote a wrong
   * clock.
   */
  passedMs(): number {
    const hasFewVoters = votersOf(this.#runtime.peerset.members).length < 3
    return Math.min(this.agreedMs(), (hasFewVoters ? this.#steadyMs?.() : undefined) ?? Infinity)
  }

  /** A later date comes from a wrong clock. Infinity until a majority have sent their time. */
  latestMs(): number {
    const ownMs = this.#runtime.clock.wallMs()
    return Math.max(this.#limits(ownMs).latestMs, this.#steadyMs?.() ?? ownMs)
  }

  /** The clocks of a majority are not before `earliestMs`, and the clocks of a majority are not after `latestMs`. */
  #limits(ownMs: number): { readonly earliestMs: number; readonly latestMs: number } {
    const { clock, peerId, peerset } = this.#runtime
    const sinceMs = clock.nowMs()
    const peers = peerset.members.filter(({ suffrage }) => suffrage === 'voter')

    const times: number[] = []
    for (const voter of peers) {
      const offsetMs = this.#offsetsMs.get(voter.peerId)
      if (voter.peerId === peerId) times.push(ownMs)
      else if (offsetMs !== undefined) times.push(Math.round(offsetMs + sinceMs))
    }
    times.sort((a, b) => a - b)

    const quorum = Math.floor(peers.length / 2) + 1
    return { earliestMs: times[times.length - quorum] ?? -Infinity, latestMs: times[quorum - 1] ?? Infinity }
  }

  /** Logs when this peer's clock becomes wrong, and when it is right again. */
  check(): void {
    const { clock, logger } = this.#runtime
    const aheadMs = clock.wallMs() - this.nowMs()
    // The two readings of the clock may differ by a millisecond.
    const isWrong = Math.abs(aheadMs) >= TOLERANCE_MS

    if (isWrong && !this.#isWrong) {
      const seconds = Math.round(Math.abs(aheadMs) / 1000)
      logger.warn(
        `the clock of this peer is ${seconds} seconds ${aheadMs > 0 ? 'ahead of' : 'behind'} the clocks of the other peers; ` +
          'set it, for example with an NTP service',
      )
    }
    if (!isWrong && this.#isWrong) logger.info('the clock of this peer is right again')
    this.#isWrong = isWrong
  }
}
