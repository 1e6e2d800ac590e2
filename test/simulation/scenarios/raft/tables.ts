/**
 * Tables of commit indexes and votes, from a real core.
 *
 * Each line is tested with several orders of the responses. The result must be the same.
 */
import { createRaft, type Message, type NodeId, type Raft, type Ready } from '@pinset/raft'

import type { Command } from '../scenario-file.ts'
import { bytesOf, decodeMembership, encodeMembership } from './text.ts'

const ELECTION_TICKS = 10

interface Case {
  readonly text: string
  /** Numbers by node; `-` means no response. */
  readonly values: ReadonlyMap<NodeId, string>
}

/**
 * Each line, for example `a=3 b=1 c=-`, says how many entries of the leader `a` are on the disk of each node. `a` is
 * the first voter. Prints how many are committed.
 */
export function commitTable(command: Command): string[] {
  const voters = command.list('voters') ?? []
  const learners = command.list('learners') ?? []
  return casesOf(command).map(({ text, values }) => {
    const results = ordersOf([...values.keys()]).map((order) => {
      const leader = new Bench(voters, learners)
      leader.elect(voters.slice(1))
      const counts = [...values.values()].map((value) => (value === '-' ? 0 : command.toInteger(value)))
      leader.grow(Math.max(1, ...counts))
      for (const id of order) {
        const value = values.get(id) as string
        if (value !== '-') leader.hold(id, command.toInteger(value))
      }
      return String(leader.committed)
    })
    return `${text}: ${agreed(results)}`
  })
}

/**
 * Each line, for example `a=yes b=no c=-`, contains the responses to the candidate `a`, the first voter. Prints the
 * result.
 */
export function voteTable(command: Command): string[] {
  const voters = command.list('voters') ?? []
  const learners = command.list('learners') ?? []
  return casesOf(command).map(({ text, values }) => {
    const results = ordersOf([...values.keys()]).map((order) => {
      const candidate = new Bench(voters, learners)
      candidate.stand(voters.slice(1))
      for (const id of order) {
        const value = values.get(id)
        if (value !== 'yes' && value !== 'no' && value !== '-') throw command.mistake(`${id} says yes, no or -`)
        if (value !== '-') candidate.vote(id, value === 'yes')
      }
      return candidate.raft.status().role
    })
    return `${text}: ${agreed(results)}`
  })
}

function casesOf(command: Command): Case[] {
  return command.lines().map((text) => {
    const pairs = text.split(/\s+/).map((word) => word.split('='))
    return { text, values: new Map(pairs.map(([id = '', value = '']) => [id, value])) }
  })
}

/** Forwards and backwards, beginning at each place. */
function ordersOf<T>(items: readonly T[]): readonly (readonly T[])[] {
  const rotated = items.map((_, at) => [...items.slice(at), ...items.slice(0, at)])
  return [...rotated, ...rotated.map((order) => order.toReversed())]
}

function agreed(results: readonly string[]): string {
  const different = [...new Set(results)]
  return different.length === 1 ? (different[0] as string) : `the order matters: ${different.join(', ')}`
}

/** A core without a network. Its writes finish when the test says so. */
class Bench {
  readonly raft: Raft
  readonly #id: NodeId
  /** The number of the write with the n-th entry of this leader. */
  readonly #seqs: number[] = []
  #voteSeq = 0

  constructor(voters: readonly NodeId[], learners: readonly NodeId[]) {
    const data = encodeMembership(voters, learners)
    this.#id = voters[0] as NodeId
    this.raft = createRaft(
      { id: this.#id, electionTicks: ELECTION_TICKS, heartbeatTicks: 1, random: () => 0, decodeMembership },
      {
        hardState: { term: 1, vote: null },
        base: { term: 0, index: 0, membership: new Uint8Array(), membershipIndex: 0 },
        termRuns: [{ term: 1, index: 1 }],
        lastIndex: 1,
        memberships: [{ index: 1, data }],
        appliedIndex: 0,
        commitIndex: 0,
      },
    )
  }

  /** How many entries of this leader are committed. */
  get committed(): number {
    return Math.max(0, this.raft.status().commitIndex - 1)
  }

  /** Become a candidate whose own vote is not on disk yet. */
  stand(others: readonly NodeId[]): void {
    this.raft.step({ kind: 'campaign' })
    for (const from of others) this.#receive({ kind: 'preVoteResponse', from, term: 2, granted: true })
    this.#voteSeq = this.#take().persist.at(-1)?.seq ?? 0
  }

  elect(others: readonly NodeId[]): void {
    this.stand(others)
    this.vote(this.#id, true)
    for (const from of others) this.vote(from, true)
  }

  /** A node answers, or the candidate's own vote is on disk. */
  vote(from: NodeId, granted: boolean): void {
    if (from === this.#id) this.raft.step({ kind: 'persisted', seq: this.#voteSeq })
    else this.#receive({ kind: 'requestVoteResponse', from, term: 2, granted })
  }

  /** Become the leader and append this many entries, each with its own write. */
  grow(count: number): void {
    this.#note(this.#take())
    while (this.#seqs.length < count) {
      this.raft.step({ kind: 'propose', data: bytesOf(`${this.#seqs.length + 1}`), context: this.#seqs.length })
      this.#note(this.#take())
    }
  }

  /** `id` has this many of them on disk. */
  hold(id: NodeId, count: number): void {
    if (id !== this.#id) {
      const outcome = { kind: 'accepted', matchIndex: count + 1 } as const
      this.#receive({ kind: 'appendEntriesResponse', from: id, term: 2, readRound: 0, outcome })
    } else if (count > 0) {
      this.raft.step({ kind: 'persisted', seq: this.#seqs[count - 1] as number })
    }
    if (this.raft.hasReady()) this.#take()
  }

  #note(ready: Ready): void {
    for (const op of ready.persist) {
      for (const _ of op.entries ?? []) this.#seqs.push(op.seq)
    }
  }

  #take(): Ready {
    this.raft.hasReady()
    return this.raft.takeReady()
  }

  #receive(message: DistributiveOmit<Message, 'to'>): void {
    this.raft.step({ kind: 'message', message: { ...message, to: this.#id } })
  }
}

type DistributiveOmit<T, K extends string> = T extends unknown ? Omit<T, K> : never
