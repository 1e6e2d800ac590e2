/**
 * Delays messages of the leader that only report a commit. Usually the next entries follow within a moment and report
 * it too. So a single write costs each follower one message instead of two.
 */
import type { AppendEntries, Message, NodeId } from '@pinset/raft'

import type { Clock } from '../ports.ts'

/** A caller usually sends its next write within this time. */
const HOLD_MS = 5
/** After a peer has forwarded a write, it gets reports at once for this long. */
const AWAITED_MS = 1000

export class CommitNotices {
  readonly #clock: Clock
  readonly #send: (notice: AppendEntries) => void
  readonly #held = new Map<NodeId, AppendEntries>()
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
    this.#held.set(notice.to, notice)
    this.#cancel ??= this.#clock.setTimer(HOLD_MS, () => {
      this.#cancel = null
      for (const held of this.#take()) this.#send(held)
    })
  }

  /**
   * Call this before sending another message to a node. Sends the delayed message first, unless the other message
   * reports the same commit.
   */
  beforeSending(message: Message): void {
    const held = this.#held.get(message.to)
    if (held === undefined) return

    this.#held.delete(message.to)
    if (!('commitIndex' in message) || message.commitIndex < held.commitIndex) this.#send(held)
  }

  /** Forgets the delayed messages. */
  close(): void {
    this.#cancel?.()
    this.#cancel = null
    this.#held.clear()
  }

  #take(): readonly AppendEntries[] {
    const held = [...this.#held.values()]
    this.#held.clear()
    return held
  }

  #isAwaited(node: NodeId): boolean {
    const untilMs = this.#awaitedUntilMs.get(node)
    if (untilMs === undefined) return false
    if (untilMs > this.#clock.nowMs()) return true

    this.#awaitedUntilMs.delete(node)
    return false
  }
}
