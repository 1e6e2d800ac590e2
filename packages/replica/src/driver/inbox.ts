/** The queue in front of the Raft core, and the requests that the core has not responded to yet. */
import type { DropReason, Input, Message, NodeId, Ready } from '@pinset/raft'

const MAX_MESSAGES = 16_384
/** Of the entries in the waiting messages. One message may have more. */
const MAX_BYTES = 64 * 1024 * 1024

/**
 * Inputs that wait for the next turn of the driver. Messages above the limits are dropped, which Raft tolerates. The
 * number of other inputs is limited by the writes and reads that are under way.
 */
export class Inbox {
  #inputs: Input[] = []
  #messages = 0
  #bytes = 0

  /** Returns false if the input was dropped. */
  add(input: Input): boolean {
    if (input.kind === 'message') {
      const bytes = messageBytes(input.message)
      if (this.#messages >= MAX_MESSAGES || (this.#messages > 0 && this.#bytes + bytes > MAX_BYTES)) return false
      this.#messages += 1
      this.#bytes += bytes
    }

    this.#inputs.push(input)
    return true
  }

  /** Everything that waits, in the order of its arrival. */
  take(): readonly Input[] {
    const inputs = this.#inputs
    this.#inputs = []
    this.#messages = 0
    this.#bytes = 0
    return inputs
  }
}

function messageBytes(message: Message): number {
  let bytes = 0
  if (message.kind === 'appendEntries') {
    for (const entry of message.entries) bytes += entry.data.length
  }
  return bytes
}

/** Why the core did not do what it was asked for. */
export interface Dropped {
  readonly reason: DropReason
  readonly leader: NodeId | null
  readonly detail: string
}

/** A caller who has asked the core for something. Exactly one of the methods is called, once. */
export interface Asker<Reply> {
  done(response: Reply): void
  /** The request certainly has no effect. */
  dropped(dropped: Dropped): void
}

/**
 * Requests that the core has not responded to yet, by the number that the core returns with its response (`context`).
 */
export class Contexts {
  readonly #askers = new Map<number, Asker<unknown>>()
  #next = 1

  add<Reply>(asker: Asker<Reply>): number {
    const context = this.#next
    this.#next += 1
    this.#askers.set(context, asker)
    return context
  }

  /** Pass on the responses of the core. */
  respond({ accepted, dropped, reads, transferred }: Ready): void {
    for (const { context, id } of accepted) this.#done(context, id)
    for (const { context, reason, leader, detail } of dropped) this.#take(context)?.dropped({ reason, leader, detail })
    for (const { context, index } of reads) this.#done(context, index)
    for (const { context, leader } of transferred) this.#done(context, leader)
  }

  dropAll(dropped: Dropped): void {
    for (const context of Array.from(this.#askers.keys())) this.#take(context)?.dropped(dropped)
  }

  #done(context: number, response: unknown): void {
    this.#take(context)?.done(response)
  }

  #take(context: number): Asker<unknown> | undefined {
    const asker = this.#askers.get(context)
    this.#askers.delete(context)
    return asker
  }
}
