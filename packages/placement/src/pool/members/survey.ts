/** Finds out quickly which members store the content of new pins. */
import type { AbortOptions, PeerId, Pin } from '@pinset/interface'
import { askStat, hasContent, MAX_CIDS_PER_REQUEST, QuickPoll } from '@pinset/members'
import type { CID } from 'multiformats/cid'
import { raceSignal } from 'race-signal'

import type { PoolComponents } from './pool-members.ts'

/** Where one CID is. Members that may be away do not count, because they get no allocations. */
export interface Presence {
  /** The members that have the first block. */
  readonly withRoot: readonly PeerId[]
  /** The members that have all blocks. */
  readonly holders: readonly PeerId[]
  readonly responders: readonly PeerId[]
}

type Components = Pick<PoolComponents, 'consensus' | 'reports' | 'rpc'>
type Subject = Pick<Pin, 'cid' | 'mode'>

/** A hanging member must not stop the writes, but a busy member must not be missed. */
const RESPONSE_MS = 5_000
/** A Kubo walks each DAG. If it has found no missing block in this time, it counts as a holder. */
const KUBO_WALK_MS = 2_000

export class Survey {
  readonly #components: Components
  readonly #poll = new QuickPoll(RESPONSE_MS)
  readonly #queue: (Subject & PromiseWithResolvers<Presence>)[] = []
  #isAsking = false

  constructor(components: Components) {
    this.#components = components
  }

  /** Returns one result for each subject. Calls that wait at the same time share their requests. */
  async find(subjects: readonly Subject[], { signal }: AbortOptions): Promise<readonly Presence[]> {
    const questions = subjects.map(({ cid, mode }) => ({ cid, mode, ...Promise.withResolvers<Presence>() }))
    this.#queue.push(...questions)
    if (!this.#isAsking) void this.#drain()

    return await raceSignal(Promise.all(questions.map(({ promise }) => promise)), signal)
  }

  async #drain(): Promise<void> {
    this.#isAsking = true
    while (this.#queue.length > 0) {
      const questions = this.#queue.splice(0, MAX_CIDS_PER_REQUEST)
      // A busy holder may not count as reachable, and a call to a member that is gone fails at once.
      const asked = this.#components.consensus.status().members.filter(({ mayBeAway }) => !mayBeAway)
      const peerIds = asked.map(({ peerId }) => peerId)
      const responses = await this.#poll.ask(peerIds, (peerId) => this.#ask(peerId, questions))

      const responders = [...responses.keys()].sort()
      for (const question of questions) {
        const withRoot = responders.filter((peerId) => responses.get(peerId)?.has(question))
        const holders = withRoot.filter((peerId) => responses.get(peerId)?.get(question))
        question.resolve({ withRoot, holders, responders })
      }
    }
    this.#isAsking = false
  }

  /** For each subject whose first block this member has: whether the member has all blocks. */
  async #ask(peerId: PeerId, subjects: readonly Subject[]): Promise<ReadonlyMap<Subject, boolean>> {
    const { reports, rpc } = this.#components
    const { results: roots, error } = await askStat(rpc, peerId, toCids(subjects))
    if (error !== undefined) throw error

    const found = new Map<Subject, boolean>()
    for (const [at, subject] of subjects.entries()) {
      if (hasContent(roots[at], 'direct')) found.set(subject, hasContent(roots[at], subject.mode))
    }
    const open = subjects.filter((subject) => found.get(subject) === false)
    if (open.length === 0) return found

    const timeoutMs = reports.get(peerId).node?.servesEverybody ? KUBO_WALK_MS : undefined
    const walk = await askStat(rpc, peerId, toCids(open), { needs: 'completeness', timeoutMs })
    if (walk.error !== undefined && walk.error.name !== 'TimeoutError') throw walk.error
    for (const [at, subject] of open.entries()) found.set(subject, (walk.results[at]?.has ?? 'all') === 'all')
    return found
  }
}

/** Whether the content may have had shards, and has too few whole copies. All peers keep the root of a sharded pin. */
export function mayBeSpread({ withRoot, holders, responders }: Presence, copies: number): boolean {
  const isRootShared = withRoot.length >= Math.min(2, responders.length)
  return isRootShared && holders.length < Math.min(copies, withRoot.length)
}

function toCids(subjects: readonly Subject[]): readonly CID[] {
  return subjects.map(({ cid }) => cid)
}
