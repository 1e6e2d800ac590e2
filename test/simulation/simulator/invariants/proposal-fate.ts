/**
 * Each proposal gets one response. `dropped` means that it certainly has no effect. `accepted` names its exact position
 * in the log.
 */
import type { EntryId, NodeId } from '@pinset/raft'

import { Violation } from './violation.ts'

const rule = 'proposal fate'

/** The id of a proposal in a run. */
export type Proposal = number | string

type Fate = { response: 'waiting' | 'dropped' | 'accepted'; place: EntryId | null }

export class ProposalFate {
  readonly #fates = new Map<Proposal, Fate>()

  proposed(context: Proposal): void {
    this.#fates.set(context, { response: 'waiting', place: null })
  }

  /** Call this when an entry with this proposal was created. */
  created(context: Proposal, place: EntryId): void {
    const fate = this.#of(context)
    if (fate.place !== null) {
      throw new Violation(
        rule,
        `proposal ${context} is at ${fate.place.term}/${fate.place.index} and at ${place.term}/${place.index}`,
      )
    }
    if (fate.response === 'dropped') {
      throw new Violation(rule, `proposal ${context} was dropped, and is at ${place.term}/${place.index}`)
    }
    fate.place = place
  }

  /** @param gone - the entry was already removed, or is never written, and no other node has seen it. */
  accepted(node: NodeId, context: Proposal, id: EntryId, gone: boolean): void {
    const fate = this.#respond(node, context, 'accepted')
    if (gone) {
      fate.place ??= id
    }
    if (fate.place === null || fate.place.term !== id.term || fate.place.index !== id.index) {
      throw new Violation(
        rule,
        `${node} accepts proposal ${context} at ${id.term}/${id.index}, it is at ${fate.place?.term}/${fate.place?.index}`,
      )
    }
  }

  dropped(node: NodeId, context: Proposal): void {
    const fate = this.#respond(node, context, 'dropped')
    if (fate.place !== null) {
      throw new Violation(rule, `${node} drops proposal ${context}, it is at ${fate.place.term}/${fate.place.index}`)
    }
  }

  /** Reports a proposal without a response. A node that stops does not have to answer. */
  unanswered(node: NodeId, context: Proposal): void {
    if (this.#of(context).response === 'waiting') {
      throw new Violation(rule, `${node} has not answered proposal ${context}`)
    }
  }

  #respond(node: NodeId, context: Proposal, response: 'dropped' | 'accepted'): Fate {
    const fate = this.#of(context)
    if (fate.response !== 'waiting') {
      throw new Violation(rule, `${node} answers proposal ${context} again: ${fate.response}, then ${response}`)
    }
    fate.response = response
    return fate
  }

  #of(context: Proposal): Fate {
    const fate = this.#fates.get(context)
    if (fate === undefined) {
      throw new Violation(rule, `proposal ${context} was never made`)
    }
    return fate
  }
}
