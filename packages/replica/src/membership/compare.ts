/**
 * Compares the state of this peer with the states of the voters, and acts on the verdict (`state-verdict.ts`).
 *
 * The responses also contain the time of the other peers (`member-clocks.ts`).
 */
import { DataLossError, explain, type Member, type PeerId, RefusedError, type Rpc } from '@pinset/interface'
import { isWorking, nameOf } from '@pinset/model'
import { delay, repeat } from '@pinset/resources'

import { CONSENSUS_METHODS } from '../codec/rpc-codec.ts'
import { type Checkpoint, CHECKPOINT_MS } from '../driver/checkpoints.ts'
import { type ReplicaComponents } from '../ports.ts'
import type { RaftRuntime } from '../raft-runtime.ts'
import type { MemberClocks } from './member-clocks.ts'
import { StateVerdict, type Verdict, type VoterCheckpoints } from './state-verdict.ts'
import { votersOf } from './voters.ts'

/**
 * The pause between two comparisons with all members, in election timeouts. Until the first verdict, and while states
 * differ, the voters are also asked once per election timeout.
 */
const PAUSE_ELECTION_TIMEOUTS = 10
/** The same pause for an idle follower. */
const IDLE_PAUSE_ELECTION_TIMEOUTS = 60
/** A learner has this many election timeouts to apply the log up to the next checkpoint. */
const LEARNER_WAIT_ELECTION_TIMEOUTS = 10
/** The other voters may need a moment to reach the index of the leader. */
const ATTEMPTS_BEFORE_SNAPSHOT = 2

export class StateComparison {
  readonly #runtime: RaftRuntime
  readonly #clocks: MemberClocks
  readonly #rpc: Pick<Rpc, 'call'>
  readonly #saveOutvoted: ReplicaComponents['saveOutvoted']
  #verdict = new StateVerdict()
  #isSaving = false

  constructor(
    runtime: RaftRuntime,
    clocks: MemberClocks,
    { rpc, saveOutvoted }: Pick<ReplicaComponents, 'rpc' | 'saveOutvoted'>,
  ) {
    this.#runtime = runtime
    this.#clocks = clocks
    this.#rpc = rpc
    this.#saveOutvoted = saveOutvoted
  }

  get isOutvoted(): boolean {
    return this.#verdict.isOutvoted
  }

  /**
   * Compares regularly.
   *
   * @returns a function that stops the comparisons.
   */
  watch(): () => Promise<void> {
    const { clock, peerset, timing } = this.#runtime
    let askedAllAtMs = clock.nowMs()

    return repeat(clock, timing.electionTimeoutMs, async (signal) => {
      if (peerset.relation !== 'member') return

      this.#clocks.check()

      const electionTimeouts = this.#isIdle() ? IDLE_PAUSE_ELECTION_TIMEOUTS : PAUSE_ELECTION_TIMEOUTS
      if (clock.nowMs() >= askedAllAtMs + electionTimeouts * timing.electionTimeoutMs) {
        await this.#compare(peerset.members, signal)
        askedAllAtMs = clock.nowMs()
      } else if (this.#verdict.index === 0 || this.#hasOpenDifference()) {
        await this.#compare(this.#reachableVoters(), signal)
      }
    })
  }

  /**
   * Whether a learner has the same state as a majority of the voters, at the present index or a later one. The leader's
   * own state is not enough, because the leader may have sent a wrong snapshot.
   *
   * @returns false also if this cannot be found out in time.
   */
  async confirms(learner: PeerId, signal: AbortSignal): Promise<boolean> {
    const { appliedIndex, clock, retryDelayMs, timing } = this.#runtime
    const deadlineMs = clock.nowMs() + CHECKPOINT_MS + LEARNER_WAIT_ELECTION_TIMEOUTS * timing.electionTimeoutMs

    while (clock.nowMs() < deadlineMs) {
      const [theirs, ofVoters] = await Promise.all([
        this.#ask(learner, signal),
        this.#collect(this.#reachableVoters(), signal),
      ])
      if (theirs.length === 0) return false

      const verdict = new StateVerdict().update(theirs, ofVoters)
      if (verdict !== undefined && verdict.index >= appliedIndex) return verdict.kind === 'confirmed'
      await delay(clock, retryDelayMs, signal)
    }
    return false
  }

  /**
   * Tries to get a verdict on the present state, before this peer sends a snapshot. Otherwise, a wrong state could gain
   * a majority by being copied. The snapshot does not wait for voters that are off, because the quorum may need its
   * receiver.
   */
  async compareNow(receiver: PeerId, signal: AbortSignal): Promise<void> {
    const { appliedIndex, clock, retryDelayMs } = this.#runtime
    for (let attempt = 0; attempt < ATTEMPTS_BEFORE_SNAPSHOT && this.#verdict.index < appliedIndex; attempt += 1) {
      if (attempt > 0) await delay(clock, retryDelayMs, signal)

      // A voter may have stopped responding during the last attempt.
      const voters = this.#reachableVoters().filter(({ peerId }) => peerId !== receiver)
      if (voters.length < 2) return
      await this.#compare(voters, signal)
    }
  }

  /**
   * Gives up a state that a majority contradicts. Only an operator asks for this, because the majority may be wrong.
   *
   * @returns false if no difference is known.
   */
  async discardOutvoted(signal: AbortSignal): Promise<boolean> {
    const runtime = this.#runtime
    if (!runtime.hasState) return true

    await this.#compare(this.#reachableVoters(), signal)
    signal.throwIfAborted()
    if (runtime.difference === undefined) return false

    this.#checkOutvoted()
    await this.#saveState(signal)
    this.#checkOutvoted()
    runtime.discardState('its state differs from that of the majority, and an operator has asked for the repair')
    return true
  }

  /** A snapshot has replaced the state. */
  restored(): void {
    this.#verdict = new StateVerdict()
    this.#runtime.setDifference(undefined)
  }

  /** Whether this peer or a voter reports a difference. */
  #hasOpenDifference(): boolean {
    const { difference, peerset, progress } = this.#runtime
    if (difference !== undefined) return true
    return votersOf(peerset.members).some(({ peerId }) => progress.of(peerId).obstacle?.kind === 'diverged')
  }

  /** Whether nothing has changed since the last comparison. A leader is never idle, because it needs the clocks. */
  #isIdle(): boolean {
    const { appliedIndex, isLeader, peerset, progress } = this.#runtime
    if (isLeader || this.#verdict.index < appliedIndex) return false
    return peerset.members.every(({ peerId }) => progress.of(peerId).appliedIndex === appliedIndex)
  }

  #reachableVoters(): readonly Member[] {
    const { peerset, progress } = this.#runtime
    return votersOf(peerset.members).filter(({ peerId }) => progress.of(peerId).reachable)
  }

  async #compare(members: readonly Member[], signal: AbortSignal): Promise<void> {
    const { applier, driver } = this.#runtime
    const before = this.#verdict
    const own = applier.checkpoints()
    const ofVoters = await this.#collect(members, signal)
    if (signal.aborted) return

    const isStateReplaced = this.#verdict !== before
    if (isStateReplaced || driver.haltCause !== null) return
    const verdict = this.#verdict.update(own, ofVoters)
    if (verdict !== undefined) this.#act(verdict)
  }

  /** Asks these members for their checkpoints. The result has all voters; those without a response have none. */
  async #collect(members: readonly Member[], signal: AbortSignal): Promise<VoterCheckpoints> {
    const asking = members.map(async ({ peerId }) => [peerId, await this.#ask(peerId, signal)] as const)
    const responses = new Map(await Promise.all(asking))
    return new Map(votersOf(this.#runtime.peerset.members).map(({ peerId }) => [peerId, responses.get(peerId) ?? []]))
  }

  /** Gets the checkpoints of one member. Empty: the member has not responded. */
  async #ask(peer: PeerId, signal: AbortSignal): Promise<readonly Checkpoint[]> {
    const { applier, logger, peerId, progress } = this.#runtime
    if (peer === peerId) return applier.checkpoints()

    try {
      const { checkpoints, timeMs, isOutvoted } = await this.#rpc.call(peer, CONSENSUS_METHODS.checkpoints, null, {
        signal,
      })
      if (isOutvoted) this.#verdict.addOutvoted(peer)
      this.#clocks.heard(peer, timeMs)
      progress.responded(peer, checkpoints.at(-1)?.index ?? null)
      return checkpoints
    } catch (err) {
      logger.debug('The states could not be compared', { peer, err })
      return []
    }
  }

  #act({ kind, index, voters }: Verdict): void {
    const runtime = this.#runtime
    const others = runtime.peerset.members.filter(({ peerId }) => voters.includes(peerId))
    const fact = `it disagrees with ${others.map(nameOf).sort().join(' and ') || 'a former member'}`

    if (kind !== 'confirmed' && runtime.difference === undefined) {
      runtime.logger.error('The state of this peer differs from that of other voters', { index, voters })
    }

    switch (kind) {
      case 'confirmed':
        runtime.setDifference(undefined)
        return
      case 'disputed':
        runtime.setDifference(
          explain(
            `${fact}, and no majority decides. Start all voters, with the same release`,
            { code: 'states-disputed' },
            runtime.advise,
          ),
        )
        break
      case 'outvoted':
        runtime.setDifference(
          explain(`${fact}. Run the same release on all peers`, { code: 'state-outvoted' }, runtime.advise),
        )
        break
      case 'other-log':
        runtime.driver.halt(
          new DataLossError(
            `the log of this peer up to index ${index} differs from the log of a majority of the voters`,
          ),
        )
        return
    }

    // Also in a dispute: this peer may have forgotten in a restart that it is outvoted, while the others still know.
    if (runtime.isLeader) this.#handOver(voters)
  }

  /** If this fails, the next comparison tries again. */
  #handOver(voters: readonly PeerId[]): void {
    const { driver, progress } = this.#runtime
    const successor = voters.find((peer) => isWorking(progress.of(peer)))
    if (successor !== undefined) driver.transfer(successor, { done: () => {}, dropped: () => {} })
  }

  /** @throws {RefusedError} when no majority has another state. */
  #checkOutvoted(): void {
    const { difference = 'the difference has ended', mayGetSnapshot } = this.#runtime
    if (!this.#verdict.isOutvoted || !mayGetSnapshot) {
      throw new RefusedError(`this peer keeps its state, because no majority has another one: ${difference}`)
    }
  }

  async #saveState(signal: AbortSignal): Promise<void> {
    if (this.#isSaving) throw new RefusedError('another repair of this peer is running; wait for its end')

    this.#isSaving = true
    try {
      await using snapshot = await this.#runtime.applier.openReportedSnapshot()
      await this.#saveOutvoted?.(snapshot, { signal })
    } finally {
      this.#isSaving = false
    }
  }
}
