/**
 * Delays messages of the leader that only report a commit. Usually the next entries follow within a moment and report
 * it too. So a single write costs each follower one message instead of two.
 */
import type { AppendEntries, Message, NodeId } from '@pinset/raft'

import type { Clock } from '../ports.ts'

/** A caller usually sends its next write within this time. */
const DELAY_MS = 5
/** After a peer has forwarded a write, it gets reports at once for this long. */
const AWAITED_MS = 1000

export class CommitNotices {
  readonly #clock: Clock
  readonly #send: (notice: AppendEntries) => void
  readonly #delayed = new Map<NodeId, AppendEntries>()
  readonly #awaitedUntilMs = new Map<NodeId, number>()
  #cancel: (() => void) | null = null

  constructor(clock: Clock, send: (notice: AppendEntries) => void) {
    this.#clock = clock
    this.#send = send
  }

  /** Callers on this node wait for what is committed next. */
  awaitedBy(node: NodeId): void {
    this.#awaitedUntilMs.set(node, this.#clock.nowMs() + AWAITED_MS)
  }

  add(notice: AppendEntries): void {
    if (this.#isAwaited(notice.to)) {
      this.#send(notice)
      return
    }

    // A newer notice says everything that an older one does, so it replaces it.
    this.#delayed.set(notice.to, notice)
    this.#cancel ??= this.#clock.setTimer(DELAY_MS, () => {
      this.#cancel = null
      for (const delayed of this.#take()) this.#send(delayed)
    })
  }

  /**
   * Call this before sending another message to a node. Sends the delayed message first, unless the other message
   * reports the same commit.
   */
  beforeSending(message: Message): void {
    const delayed = this.#delayed.get(message.to)
    if (delayed === undefined) return

    this.#delayed.delete(message.to)
    if (!('commitIndex' in message) || message.commitIndex < delayed.commitIndex) this.#send(delayed)
  }

  /** Forgets the delayed messages. */
  close(): void {
    this.#cancel?.()
    this.#cancel = null
    this.#delayed.clear()
  }

  #take(): readonly AppendEntries[] {
    const delayed = [...this.#delayed.values()]
    this.#delayed.clear()
    return delayed
  }

  #isAwaited(node: NodeId): boolean {
    const untilMs = this.#awaitedUntilMs.get(node)
    if (untilMs === undefined) return false
    if (untilMs > this.#clock.nowMs()) return true

    this.#awaitedUntilMs.delete(node)
    return false
  }
}
