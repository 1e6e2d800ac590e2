/** What a leader knows about another node, and how it sends entries to this node. */
import { invariant } from './invariant.ts'
import type { Entry, Index, NodeId } from './types.ts'
import { Wait } from './wait.ts'

type Flow =
  /**
   * The leader looks for the newest entry that both logs have. It sends one message, and pauses until a response
   * arrives.
   */
  | { readonly kind: 'probe'; paused: boolean }
  /**
   * The leader sends without waiting for responses. `nudge`: send a message even without entries, to find out whether
   * messages were lost.
   */
  | { readonly kind: 'replicate'; nudge: boolean }
  /** The node is getting a snapshot with this index; 0 until the host has opened one. */
  | { readonly kind: 'snapshot'; readonly index: Index }

export class Progress {
  readonly id: NodeId
  /** The node has this log up to here, on disk. It never falls within a term. */
  matchIndex: Index = 0
  /** The next entry to send. It is a guess, which a rejection corrects. */
  nextIndex: Index
  flow: Flow = { kind: 'probe', paused: false }
  readonly inflights: Inflights
  /** Highest commit index sent. */
  sentCommit: Index = 0
  /** Newest round of reads that the node has confirmed. */
  ackedRound = 0
  /** Tick of the last response in this term; -1 before the first. */
  heardTick = -1
  /** Tick at which the leader began to send to this node. */
  readonly sinceTick: number
  /** How long the node has responded without taking the entries that it lacks. */
  readonly wait = new Wait()
  /** The present round of catching up began at `tick`, and ends when the node has `index`. */
  round: { readonly index: Index; readonly tick: number }
  /** The node has everything that was committed at this tick. Undefined during the first round. */
  upToDateTick: number | undefined
  /** The index of the last snapshot that was offered to the node, or 0. The node needs the entries after it. */
  snapshotIndex: Index = 0
  /** Entries from disk that are sent next. */
  staged: readonly Entry[] = []
  /** Number of the read from disk that is under way, or 0. */
  loadRequest = 0
  /** Send no snapshot before this tick. */
  snapshotRetryTick = 0
  snapshotFailures = 0
  /** The node has lost its state, and wants a snapshot with at least this index. */
  wantedIndex: Index | undefined

  constructor(id: NodeId, nextIndex: Index, sinceTick: number, maxInflightMessages: number, maxInflightBytes: number) {
    this.id = id
    this.nextIndex = Math.max(1, nextIndex)
    this.sinceTick = sinceTick
    this.round = { index: Math.max(1, nextIndex - 1), tick: sinceTick }
    this.inflights = new Inflights(maxInflightMessages, maxInflightBytes)
  }

  /** Whether only heartbeats are sent now. */
  get paused(): boolean {
    switch (this.flow.kind) {
      case 'probe':
        return this.flow.paused
      case 'replicate':
        return this.inflights.full
      case 'snapshot':
        return true
    }
  }

  becomeProbe(nextIndex: Index = this.matchIndex + 1, paused = false): void {
    this.inflights.clear()
    this.flow = { kind: 'probe', paused }
    this.nextIndex = Math.max(nextIndex, this.matchIndex + 1)
    this.sentCommit = Math.min(this.sentCommit, this.nextIndex - 1)
    this.staged = []
  }

  becomeReplicate(): void {
    this.inflights.clear()
    this.flow = { kind: 'replicate', nudge: false }
    this.nextIndex = this.matchIndex + 1
  }

  becomeSnapshot(index: Index): void {
    this.inflights.clear()
    this.staged = []
    this.flow = { kind: 'snapshot', index }
    if (index > 0) this.snapshotIndex = index
  }

  /** A message was sent, with this number of entries and with `commitIndex`. */
  sent(count: number, bytes: number, commitIndex: Index): void {
    switch (this.flow.kind) {
      case 'probe':
        this.flow.paused = true
        break
      case 'replicate':
        if (count > 0) {
          this.nextIndex += count
          this.inflights.add(this.nextIndex - 1, bytes)
        }
        this.flow.nudge = false
        break
      case 'snapshot':
        invariant(false, 'no entries may be sent during the transfer of a snapshot')
    }
    this.sentCommit = Math.max(this.sentCommit, commitIndex)
  }

  /** Whether a message without entries is useful, because it reports a newer commit. */
  wantsCommit(commitIndex: Index): boolean {
    return commitIndex > this.sentCommit && this.sentCommit < this.nextIndex - 1
  }

  /** The node has all entries up to `index`. Returns false if this was known. */
  accept(index: Index): boolean {
    if (index <= this.matchIndex) return false
    this.matchIndex = index
    this.wait.advanced()
    this.nextIndex = Math.max(this.nextIndex, index + 1)
    return true
  }

  /**
   * The node has another entry at `rejected`. Try `candidate` next. Returns false for an old response, which changes
   * nothing (P12).
   */
  reject(rejected: Index, candidate: Index): boolean {
    switch (this.flow.kind) {
      case 'replicate':
        if (rejected <= this.matchIndex) return false
        this.becomeProbe()
        return true
      case 'probe':
        if (rejected !== this.nextIndex - 1) return false
        this.nextIndex = Math.max(Math.min(rejected, candidate + 1), this.matchIndex + 1)
        this.sentCommit = Math.min(this.sentCommit, this.nextIndex - 1)
        this.flow.paused = false
        this.staged = []
        return true
      case 'snapshot':
        return false
    }
  }
}

/** Messages with entries that one follower has not confirmed yet. Their number and bytes are limited. */
export class Inflights {
  readonly #maxMessages: number
  readonly #maxBytes: number
  /** Oldest first. */
  #messages: { readonly lastIndex: Index; readonly bytes: number }[] = []
  #bytes = 0

  constructor(maxMessages: number, maxBytes: number) {
    this.#maxMessages = maxMessages
    this.#maxBytes = maxBytes
  }

  get count(): number {
    return this.#messages.length
  }

  get bytes(): number {
    return this.#bytes
  }

  /** One message may exceed the limit of bytes. */
  get full(): boolean {
    return this.count >= this.#maxMessages || this.#bytes >= this.#maxBytes
  }

  /** A message was sent. Its last entry is at `lastIndex`. */
  add(lastIndex: Index, bytes: number): void {
    invariant(!this.full, 'a message may be sent only while the window is not full')
    invariant((this.#messages.at(-1)?.lastIndex ?? 0) < lastIndex, 'in-flight indexes must ascend')
    this.#messages.push({ lastIndex, bytes })
    this.#bytes += bytes
  }

  /** The follower has all entries up to `index`. */
  freeTo(index: Index): void {
    const left = this.#messages.findIndex(({ lastIndex }) => lastIndex > index)
    for (const { bytes } of this.#messages.splice(0, left < 0 ? this.count : left)) this.#bytes -= bytes
  }

  clear(): void {
    this.#messages = []
    this.#bytes = 0
  }
}
