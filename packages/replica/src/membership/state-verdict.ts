/**
 * Decides from the checkpoints of the voters whether the state of this peer is right. Learners have no say.
 *
 * Only a newer checkpoint changes a verdict. So a difference stays known when the other peer stops.
 */
import type { PeerId } from '@pinset/interface'
import type { Index } from '@pinset/raft'

import { bytesEqual } from '../codec/fields.ts'
import type { Checkpoint } from '../driver/checkpoints.ts'

/** The checkpoints of every voter, also of this peer if it votes. A voter that has not responded has none. */
export type VoterCheckpoints = ReadonlyMap<PeerId, readonly Checkpoint[]>

export interface Verdict {
  /**
   * - `confirmed`: a majority has the state of this peer.
   * - `disputed`: a voter has another state, and no state has a majority.
   * - `outvoted`: a majority has computed another state from the same log.
   * - `other-log`: a majority has applied other entries.
   */
  readonly kind: 'confirmed' | 'disputed' | 'outvoted' | 'other-log'
  readonly index: Index
  /** The majority. In a dispute: the voters with another state. */
  readonly voters: readonly PeerId[]
}

/** The verdict on one state. A snapshot needs a new object. */
export class StateVerdict {
  #verdict: Verdict | undefined
  /** The voters that a majority has contradicted. They begin no dispute when a voter of this majority stops. */
  readonly #outvoted = new Set<PeerId>()

  /** The index of the newest verdict, or 0. */
  get index(): Index {
    return this.#verdict?.index ?? 0
  }

  get isOutvoted(): boolean {
    return this.#verdict?.kind === 'outvoted'
  }

  /** This voter says that it is outvoted. This peer may have forgotten that in a restart. */
  addOutvoted(peer: PeerId): void {
    this.#outvoted.add(peer)
  }

  /**
   * @param own - in ascending order.
   * @returns undefined until enough voters have had an index in common with this peer.
   */
  update(own: readonly Checkpoint[], ofVoters: VoterCheckpoints): Verdict | undefined {
    for (const peer of this.#outvoted) {
      if (!ofVoters.has(peer)) this.#outvoted.delete(peer)
    }

    for (const mine of own) {
      if (mine.index < this.index) continue
      this.#verdict = this.#askMajority(mine, ofVoters) ?? this.#findDispute(mine, ofVoters) ?? this.#verdict
    }
    return this.#verdict
  }

  #askMajority(mine: Checkpoint, ofVoters: VoterCheckpoints): Verdict | undefined {
    const { index } = mine
    const agreed = findAgreed(ofVoters, index)
    if (agreed === undefined) return undefined

    const { same: voters, different } = splitVoters(ofVoters, agreed)
    for (const peer of voters) this.#outvoted.delete(peer)
    for (const peer of different) this.#outvoted.add(peer)

    if (!bytesEqual(mine.head, agreed.head)) return { kind: 'other-log', index, voters }
    return { kind: isSame(mine, agreed) ? 'confirmed' : 'outvoted', index, voters }
  }

  #findDispute(mine: Checkpoint, ofVoters: VoterCheckpoints): Verdict | undefined {
    // Only another majority can change the verdict of a majority.
    if (this.#verdict?.kind === 'outvoted' || this.#verdict?.kind === 'other-log') return undefined

    const voters = splitVoters(ofVoters, mine).different.filter((peer) => !this.#outvoted.has(peer))
    return voters.length === 0 ? undefined : { kind: 'disputed', index: mine.index, voters }
  }
}

/** The checkpoint that a majority of the voters has at this index. */
function findAgreed(ofVoters: VoterCheckpoints, index: Index): Checkpoint | undefined {
  const candidates = [...ofVoters.values()].flat().filter((each) => each.index === index)
  return candidates.find((each) => splitVoters(ofVoters, each).same.length > ofVoters.size / 2)
}

/** Leaves out the voters that have no checkpoint at this index. */
function splitVoters(ofVoters: VoterCheckpoints, checkpoint: Checkpoint): Record<'same' | 'different', PeerId[]> {
  const same: PeerId[] = []
  const different: PeerId[] = []
  for (const [peer, checkpoints] of ofVoters) {
    const theirs = checkpoints.find(({ index }) => index === checkpoint.index)
    if (theirs === undefined) continue
    if (isSame(theirs, checkpoint)) same.push(peer)
    else different.push(peer)
  }
  return { same, different }
}

function isSame(one: Checkpoint, other: Checkpoint): boolean {
  return bytesEqual(one.head, other.head) && bytesEqual(one.digest, other.digest)
}
