/**
 * Writes the Raft log, and keeps messages back until the log is on disk.
 *
 * - There is one write at a time. It contains everything that waits.
 * - Messages to a peer stay in order.
 * - After the first failed write, nothing is written or sent any more.
 */
import { toError } from '@pinset/interface'
import { invariant, type Message, type PersistOp, type RaftLogStore } from '@pinset/raft'

interface PersisterHandler {
  persisted(seq: number): void
  failed(error: Error): void
  /** Sends a message. The entries that it depends on are on disk. */
  release(message: Message): void
}

export class Persister {
  readonly #log: Pick<RaftLogStore, 'write'>
  readonly #handler: PersisterHandler
  #queue: PersistOp[] = []
  #waiting: { readonly seq: number; readonly message: Message }[] = []
  #inFlight: Promise<void> | null = null
  #lastQueuedSeq = 0
  #durableSeq = 0
  #closed = false

  constructor(log: Pick<RaftLogStore, 'write'>, handler: PersisterHandler) {
    this.#log = log
    this.#handler = handler
  }

  /** No write is under way, so the next one can begin at once. */
  get free(): boolean {
    return this.#inFlight === null
  }

  /** Adds operations to the next write. `flush` begins it. */
  queue(ops: readonly PersistOp[]): void {
    if (this.#closed) return

    for (const op of ops) {
      invariant(op.seq > this.#lastQueuedSeq, () => `persist numbers rise: ${op.seq} after ${this.#lastQueuedSeq}`)
      this.#lastQueuedSeq = op.seq
      this.#queue.push(op)
    }
  }

  /** Sends the message once operation `seq` is on disk. */
  sendAfter(seq: number, message: Message): void {
    if (this.#closed) return

    if (seq <= this.#durableSeq) {
      this.#handler.release(message)
      return
    }
    this.#waiting.push({ seq, message })
  }

  /** Begins a write, unless one is under way. */
  flush(): void {
    if (this.#closed || this.#inFlight !== null || this.#queue.length === 0) return

    const ops = this.#queue
    this.#queue = []
    const last = ops.at(-1)?.seq ?? 0
    this.#inFlight = this.#write(ops, last)
  }

  /** Everything up to `seq` is on disk. Send the messages that have waited for it. */
  releaseUpTo(seq: number): void {
    if (this.#closed) return
    this.#durableSeq = Math.max(this.#durableSeq, seq)

    let released = 0
    while (released < this.#waiting.length) {
      const next = this.#waiting[released]
      if (next === undefined || next.seq > this.#durableSeq) break
      released += 1
      this.#handler.release(next.message)
    }
    if (released > 0) this.#waiting = this.#waiting.slice(released)
  }

  /** Forgets everything that waits. A write that is under way continues, but its result is not reported. */
  close(): void {
    this.#closed = true
    this.#queue = []
    this.#waiting = []
  }

  /** Resolves once no write is under way. */
  async settled(): Promise<void> {
    await this.#inFlight
  }

  async #write(ops: readonly PersistOp[], last: number): Promise<void> {
    try {
      await this.#log.write(ops)
    } catch (err) {
      this.#inFlight = null
      if (!this.#closed) {
        // After a failed sync, nobody knows what the disk has. A second attempt could report a false success.
        this.close()
        this.#handler.failed(toError(err))
      }
      return
    }

    this.#inFlight = null
    if (!this.#closed) this.#handler.persisted(last)
  }
}
