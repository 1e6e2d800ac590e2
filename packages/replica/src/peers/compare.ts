/**
 * Compares the states of the members by their checksums at the same index.
 *
 * Each difference between two peers is logged once. If a majority of the voters agree with each other and not with this
 * peer, this peer has lost data and halts. Without a majority, nobody knows which side is right. The responses also
 * contain the time of the other peers (`member-clocks.ts`).
 */
import { DataLossError, type Member, type PeerId, type Rpc } from '@pinset/interface'

import { CONSENSUS_METHODS } from '../codec/rpc-codec.ts'
import type { Checkpoint } from '../driver/checkpoints.ts'
import type { LocalReplica } from '../local-replica.ts'
import { votersOf } from '../membership/voters.ts'
import { repeat } from '../waiting.ts'
import type { MemberClocks } from './member-clocks.ts'

interface ToldCheckpoints {
  readonly peerId: PeerId
  readonly isVoter: boolean
  readonly checkpoints: readonly Checkpoint[]
}

/**
 * Compares regularly.
 *
 * @returns a function that stops this.
 */
export function watchDivergence(
  replica: LocalReplica,
  clocks: MemberClocks,
  rpc: Pick<Rpc, 'call'>,
): () => Promise<void> {
  const { clock, driver, logger, peerset, progress, timing } = replica
  const logged = new Set<PeerId>()
  const ask = async ({ peerId, suffrage }: Member, signal: AbortSignal): Promise<ToldCheckpoints | null> => {
    try {
      const { checkpoints, timeMs } = await rpc.call(peerId, CONSENSUS_METHODS.checkpoints, null, { signal })
      clocks.heard(peerId, timeMs)
      progress.responded(peerId, checkpoints.at(-1)?.index ?? null)
      return { peerId, isVoter: suffrage === 'voter', checkpoints }
    } catch (err) {
      logger.debug('The states could not be compared', { peer: peerId, err })
      return null
    }
  }
  return repeat(clock, 10 * timing.electionTimeoutMs, async (signal) => {
    const members = peerset.relation === 'member' ? peerset.members : []
    const others = members.filter(({ peerId }) => peerId !== replica.peerId)
    const told = (await Promise.all(others.map((member) => ask(member, signal)))).filter((each) => each !== null)
    if (signal.aborted) return
    clocks.check()
    const own = replica.applier.checkpoints()
    for (const { peerId, checkpoints: theirs } of told) {
      const index = findDifference(own, theirs)
      if (index === null || logged.has(peerId)) continue
      logged.add(peerId)
      logger.error('The states of two peers differ', { peer: peerId, index })
    }
    const index = indexOfMajorityAgainst(own, told, votersOf(members).length)
    if (index === null) return
    const what = `the state of this peer at index ${index} differs from the one that a majority of the voters share`
    driver.halt(new DataLossError(what))
  })
}

/** The lowest index at which two peers have different checksums. Null: none. */
export function findDifference(own: readonly Checkpoint[], theirs: readonly Checkpoint[]): number | null {
  for (const mine of own) {
    const other = theirs.find(({ index }) => index === mine.index)
    if (other !== undefined && textOf(other) !== textOf(mine)) return mine.index
  }
  return null
}

/**
 * An index at which a majority of `voters` voters agree with each other and not with this peer; null when there is
 * none.
 */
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
    for (const [text, count] of votes) {
      if (text !== textOf(mine) && count > voters / 2) return mine.index
    }
  }
  return null
}

function textOf({ head, digest }: Checkpoint): string {
  return Buffer.concat([head, digest]).toString('hex')
}
