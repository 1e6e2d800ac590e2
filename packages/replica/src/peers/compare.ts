/**
 * Compares the states of the members by their checksums at the same index.
 *
 * Each difference between two peers is logged once. If a majority of the voters agree with each other and not with this peer, this peer has lost
 * data and halts. Without a majority, nobody knows which side is right. The responses also contain the time of the other peers (`member-clocks.ts`).
 */
import { DataLossError, type Member, type PeerId, type Rpc } from '@pinset/interface'

import { CONSENSUS_METHODS } from '../codec/rpc-codec.ts'
import type { Checkpoint } from '../driver/checkpoints.ts'
import type { LocalReplica } from '../local-replica.ts'
import type { MemberClocks } from './member-clocks.ts'

interface ToldCheckpoints {
  readonly peerId: PeerId
  readonly isVoter: boolean
  readonly checkpoints: readonly Checkpoint[]
}

export class DivergenceWatch {
  readonly #replica: LocalReplica
  readonly #clocks: MemberClocks
  readonly #rpc: Pick<Rpc, 'call'>
  readonly #stopped = new AbortController()
  readonly #told = new Set<PeerId>()
  #cancelTimer: (() => void) | null = null
  #comparing: Promise<void> | null = null

  constructor(replica: LocalReplica, clocks: MemberClocks, rpc: Pick<Rpc, 'call'>) {
    this.#replica = replica
    this.#clocks = clocks
    this.#rpc = rpc
  }

  /** Begin to compare. */
  start(): void {
    if (this.#stopped.signal.aborted) return
    const { clock, timing } = this.#replica
    this.#cancelTimer = clock.setTimer(10 * timing.electionTimeoutMs, () => {
      this.#comparing = this.compare().finally(() => {
        this.#comparing = null
        this.start()
      })
    })
  }

  /** Idempotent. */
  async stop(): Promise<void> {
    this.#stopped.abort()
    this.#cancelTimer?.()
    this.#cancelTimer = null
    await this.#comparing
  }

  /** Ask all other members now. Never rejects. */
  async compare(): Promise<void> {
    const { peerId: self, peerset, logger, driver } = this.#replica
    const members = peerset.relation === 'member' ? peerset.members : []
    const others = members.filter(({ peerId }) => peerId !== self)
    const told = (await Promise.all(others.map((member) => this.#ask(member)))).filter((response) => response !== null)
    if (this.#stopped.signal.aborted) return
    this.#clocks.check()
    const own = this.#replica.applier.checkpoints()
    for (const { peerId, checkpoints: theirs } of told) {
      const index = findDifference(own, theirs)
      if (index === null || this.#told.has(peerId)) continue
      this.#told.add(peerId)
      logger.error('The states of two peers differ', { peer: peerId, index })
    }
    const voters = members.filter(({ suffrage }) => suffrage === 'voter').length
    const index = indexOfMajorityAgainst(own, told, voters)
    if (index !== null) {
      const what = `the state of this peer at index ${index} differs from the one that a majority of the voters share`
      driver.halt(new DataLossError(what))
    }
  }

  async #ask({ peerId, suffrage }: Member): Promise<ToldCheckpoints | null> {
    try {
      const { signal } = this.#stopped
      const { checkpoints, timeMs } = await this.#rpc.call(peerId, CONSENSUS_METHODS.checkpoints, null, { signal })
      this.#clocks.heard(peerId, timeMs)
      const { memberResponses, clock } = this.#replica
      memberResponses.set(peerId, { appliedIndex: checkpoints.at(-1)?.index ?? null, timeMs: clock.wallMs() })
      return { peerId, isVoter: suffrage === 'voter', checkpoints }
    } catch (err) {
      this.#replica.logger.debug('The states could not be compared', { peer: peerId, err })
      return null
    }
  }
}

/** The lowest index at which two peers have different checksums. Null: none. */
export function findDifference(own: readonly Checkpoint[], theirs: readonly Checkpoint[]): number | null {
  for (const mine of own) {
    const other = theirs.find(({ index }) => index === mine.index)
    if (other !== undefined && textOf(other) !== textOf(mine)) return mine.index
  }
  return null
}

/** An index at which a majority of `voters` voters agree with each other and not with this peer; null when there is none. */
export function indexOfMajorityAgainst(
  own: readonly Checkpoint[],
  told: readonly ToldCheckpoints[],
  voters: number,
): number | null {
  for (const mine of own) {
    const votes = new Map<string, number>()
    for (const { isVoter, checkpoints } of told) {
      const other = checkpoints.find(({ index }) => index === mine.index)
      if (isVoter && other !== undefined) votes.set(textOf(other), (votes.get(textOf(other)) ?? 0) + 1)
    }
    for (const [text, count] of votes) if (text !== textOf(mine) && count > voters / 2) return mine.index
  }
  return null
}

function textOf({ head, digest }: Checkpoint): string {
  return Buffer.concat([head, digest]).toString('hex')
}
