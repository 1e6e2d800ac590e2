/**
 * A leader may answer a read only after a quorum of voters has answered messages that were sent after the read began
 * (thesis §6.4). This check ignores the round numbers in the messages. It is stricter than `fresh reads`, because it
 * does not need another leader that commits something.
 *
 * After a disk has failed, no new read may be answered, and later messages confirm nothing.
 */
import type { Message, NodeId, RaftMembership, Ready, SoftState, Term } from '@pinset/raft'

import type { LogView } from '../simulated-log.ts'
import { Violation } from './violation.ts'

export class ConfirmedReads {
  /** Numbers answers and reads, to compare their order. */
  #time = 0
  readonly #madeAt = new WeakMap<Message, number>()
  /** The newest answer that each receiver has heard from each sender. */
  readonly #heard = new Map<NodeId, Map<NodeId, number>>()
  readonly #beganAt = new Map<number, number>()
  /** Nodes whose disk has failed in this run. */
  readonly #failedAt = new Map<NodeId, number>()

  began(context: number): void {
    this.#beganAt.set(context, ++this.#time)
  }

  /** Call this when a node has created a message. */
  made(message: Message): void {
    if (isResponse(message)) {
      this.#madeAt.set(message, ++this.#time)
    }
  }

  /** Call this when a message arrives. A copy that no node has created proves nothing. */
  heard(message: Message): void {
    const at = this.#madeAt.get(message)
    if (at !== undefined && !this.#failedAt.has(message.to)) {
      const bySender = this.#heard.get(message.to) ?? new Map<NodeId, number>()
      this.#heard.set(message.to, bySender)
      bySender.set(message.from, Math.max(at, bySender.get(message.from) ?? 0))
    }
  }

  /** Call this when a process starts. It has heard nothing yet. */
  started(node: NodeId): void {
    this.#heard.delete(node)
    this.#failedAt.delete(node)
  }

  /** Call this when a disk fails. Only the first time counts. */
  failed(node: NodeId): void {
    if (!this.#failedAt.has(node)) {
      this.#failedAt.set(node, ++this.#time)
    }
  }

  /** @param inForce - possible sets of voters when the read was confirmed. Empty: not known. */
  served(node: NodeId, context: number, ...inForce: readonly (readonly NodeId[])[]): void {
    const beganAt = this.#beganAt.get(context) ?? 0
    this.#beganAt.delete(context)
    if (beganAt > (this.#failedAt.get(node) ?? Infinity)) {
      throw new Violation('confirmed reads', `${node} serves read ${context}, which began after its disk had failed`)
    }
    const heard = this.#heard.get(node)
    const spoken = inForce.map((voters) => ({
      voters,
      confirmed: voters.filter((voter) => voter === node || (heard?.get(voter) ?? 0) > beganAt),
    }))
    if (inForce.length > 0 && spoken.every(({ voters, confirmed }) => confirmed.length * 2 <= voters.length)) {
      const found = spoken.map(({ voters, confirmed }) => `[${confirmed.join(' ')}] of [${voters.join(' ')}]`)
      throw new Violation(
        'confirmed reads',
        `${node} serves read ${context}, since which only ${found.join(', or ')} have spoken`,
      )
    }
  }

  dropped(context: number): void {
    this.#beganAt.delete(context)
  }
}

/**
 * The voters that may have confirmed the reads of a Ready. After several inputs in one turn they are not known, unless
 * the disk has failed in this turn: then nothing of the turn is written, and a leader changes the voters at most once.
 *
 * @param before - the term at the beginning of the turn, and whether the turn had only one input.
 */
export function votersOfReads(
  log: LogView,
  { membership }: Ready,
  { role, term }: Pick<SoftState, 'role' | 'term'>,
  before: { readonly term: Term; readonly single: boolean },
  decode: (data: Uint8Array) => RaftMembership,
): readonly (readonly NodeId[])[] {
  if (!before.single && (role !== 'halted' || term !== before.term)) {
    return []
  }
  const { voters } = decode(log.membershipAt(log.lastIndex).data)
  return membership === null ? [voters] : [voters, membership.membership.voters]
}

function isResponse({ kind }: Message): boolean {
  return kind === 'heartbeatResponse' || kind === 'appendEntriesResponse'
}
