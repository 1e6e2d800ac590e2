/**
 * Turns persist operations of Raft into one batch for the log, and refuses operations that would lose or damage data.
 */
import {
  type Entry,
  type HardState,
  type Index,
  invariant,
  type LogBase,
  type PersistOp,
  type SnapshotMeta,
  type Term,
} from '@pinset/raft'

import type { BatchOperation } from '../key-value.ts'
import { BASE_KEY, encodeBase, encodeEntry, entryKey } from './log-records.ts'
import type { EntryRecord, LogState } from './log-records.ts'

/** What the log must know about the state. */
export interface StateView {
  readonly appliedIndex: Index
  /** The state is on disk up to this index. */
  readonly durableAppliedIndex: Index
  /** A complete state from another peer that is not in use yet. */
  readonly received: FinishedState | null
}

export interface FinishedState {
  readonly stateNumber: number
  readonly appliedIndex: Index
  readonly appliedTerm: Term
  /** The log is about to switch to this state: do not delete it any more. */
  claim(): void
}

interface PendingRecord {
  readonly entry: Entry
  readonly key: Uint8Array
  readonly value: Uint8Array
  readonly checksum: number
}

export class LogBatch {
  readonly #seq: number
  readonly #states: StateView
  readonly #readRecord: (index: Index) => Promise<EntryRecord>
  #state: LogState
  #baseOperation: BatchOperation | null = null
  /** Entries that this batch writes. Null: it deletes the entry. */
  readonly #entries = new Map<Index, PendingRecord | null>()

  constructor(state: LogState, states: StateView, readRecord: (index: Index) => Promise<EntryRecord>) {
    this.#state = state
    this.#seq = state.head.seq + 1
    this.#states = states
    this.#readRecord = readRecord
  }

  /** The order matters: entries need their term and a free index, and the commit index needs its entries. */
  async add(op: PersistOp): Promise<void> {
    if (op.hardState !== undefined) this.#setHardState(op.hardState)
    if (op.installSnapshot !== undefined) this.#install(op.installSnapshot.snapshot, op.installSnapshot.keepEntries)
    if (op.truncateFrom !== undefined) await this.#truncate(op.truncateFrom)
    if (op.entries !== undefined) this.#append(op.entries)
    if (op.compact !== undefined) this.#compact(op.compact)
    if (op.commitIndex !== undefined) this.#commit(op.commitIndex)
  }

  /** The operations without the head, and the log after them. */
  finish(): { readonly operations: readonly BatchOperation[]; readonly state: LogState } {
    const operations: BatchOperation[] = this.#baseOperation === null ? [] : [this.#baseOperation]
    for (const [index, record] of this.#entries) {
      if (record === null) operations.push({ kind: 'delete', key: entryKey(index) })
      else operations.push({ kind: 'put', key: record.key, value: record.value })
    }
    return { operations, state: this.#state }
  }

  #setHardState(next: HardState): void {
    const now = this.#state.head.hardState
    invariant(
      Number.isSafeInteger(next.term) && next.term >= now.term,
      () => `the term must not decrease: ${now.term} to ${next.term}`,
    )
    invariant(
      next.term > now.term || now.vote === null || now.vote === next.vote,
      () => `the vote of term ${now.term} must not change: ${now.vote} to ${next.vote}`,
    )
    invariant(next.vote !== '', 'a vote must be for a node')

    this.#setHead({ hardState: { term: next.term, vote: next.vote } })
  }

  #append(entries: readonly Entry[]): void {
    const { term } = this.#state.head.hardState
    let { lastTerm } = this.#state
    let { lastIndex, lastChecksum } = this.#state.head

    for (const entry of entries) {
      invariant(entry.index === lastIndex + 1, () => `entry ${entry.index} must follow entry ${lastIndex}`)
      invariant(
        Number.isSafeInteger(entry.term) && entry.term >= Math.max(1, lastTerm) && entry.term <= term,
        () => `the term of entry ${entry.index} must be from ${lastTerm} to ${term}, not ${entry.term}`,
      )

      const { key, value, checksum } = encodeEntry(entry, this.#seq, lastChecksum)
      this.#entries.set(entry.index, { entry, key, value, checksum })
      lastIndex = entry.index
      lastTerm = entry.term
      lastChecksum = checksum
    }

    this.#setHead({ lastIndex, lastChecksum }, lastTerm)
  }

  async #truncate(from: Index): Promise<void> {
    const { base, head } = this.#state
    invariant(from > base.index, () => `only entries above the base ${base.index} may be deleted, not ${from}`)
    const kept = Math.max(this.#states.appliedIndex, head.commitIndex)
    invariant(
      from > kept,
      () => `entries up to ${kept} are committed or applied and must not be deleted, but ${from} was`,
    )

    if (from > head.lastIndex) return
    for (let index = from; index <= head.lastIndex; index++) this.#entries.set(index, null)

    // The head needs the term and the checksum of the entry that is now the last one.
    if (from - 1 === base.index) {
      this.#setHead({ lastIndex: base.index, lastChecksum: 0 }, base.term)
      return
    }
    const last = this.#entries.get(from - 1) ?? (await this.#readRecord(from - 1))
    this.#setHead({ lastIndex: from - 1, lastChecksum: last.checksum }, last.entry.term)
  }

  #compact(base: LogBase): void {
    const { head, lastTerm } = this.#state
    const durable = this.#states.durableAppliedIndex
    invariant(
      base.index >= this.#state.base.index && base.index <= head.lastIndex,
      () => `the log can be compacted to ${this.#state.base.index} … ${head.lastIndex}, not to ${base.index}`,
    )
    invariant(
      base.index <= durable,
      () => `the state is on disk only up to ${durable}, so the log must not be compacted to ${base.index}`,
    )
    invariant(base.term <= lastTerm, () => `the term of the base must be at most ${lastTerm}, not ${base.term}`)

    this.#setBase(base)
    // There is no last entry any more.
    if (base.index === head.lastIndex) this.#setHead({ lastChecksum: 0 })
  }

  #commit(index: Index): void {
    const { commitIndex, lastIndex } = this.#state.head
    invariant(
      index >= commitIndex && index <= lastIndex,
      () => `the commit index must be from ${commitIndex} to ${lastIndex}, not ${index}`,
    )
    this.#setHead({ commitIndex: index })
  }

  #install(snapshot: SnapshotMeta, keepEntries: boolean): void {
    const { head } = this.#state
    const { received } = this.#states
    invariant(received !== null, () => `the state of snapshot ${snapshot.index} must be complete`)
    this.#checkSnapshot(snapshot, received)

    // One batch switches both the base and the state, so a crash cannot separate them.
    received.claim()
    this.#setBase(snapshot)
    this.#setHead({ stateNumber: received.stateNumber })

    if (keepEntries) {
      invariant(
        head.lastIndex >= snapshot.index,
        () => `the log must reach snapshot ${snapshot.index} to keep entries, but it ends at ${head.lastIndex}`,
      )
      if (head.lastIndex === snapshot.index) this.#setHead({ lastChecksum: 0 }, snapshot.term)
      return
    }

    for (let index = snapshot.index + 1; index <= head.lastIndex; index++) this.#entries.set(index, null)
    this.#setHead({ lastIndex: snapshot.index, lastChecksum: 0 }, snapshot.term)
  }

  #checkSnapshot(snapshot: SnapshotMeta, received: FinishedState): void {
    const { base } = this.#state
    invariant(
      received.appliedIndex === snapshot.index && received.appliedTerm === snapshot.term,
      () =>
        `the received state must be at index ${snapshot.index} of term ${snapshot.term}, ` +
        `not at ${received.appliedIndex} of term ${received.appliedTerm}`,
    )
    invariant(
      snapshot.index >= base.index,
      () => `snapshot ${snapshot.index} must not be before the base ${base.index}`,
    )
    const { appliedIndex } = this.#states
    invariant(
      snapshot.index >= appliedIndex,
      () => `snapshot ${snapshot.index} must not be before the applied index ${appliedIndex}`,
    )
  }

  #setBase(base: LogBase): void {
    const { index, term, membership, membershipIndex } = base
    const { value, checksum } = encodeBase(base)
    this.#baseOperation = { kind: 'put', key: BASE_KEY, value }
    this.#state = { ...this.#state, base: { index, term, membership, membershipIndex } }
    this.#setHead({ baseChecksum: checksum })
  }

  #setHead(change: Partial<LogState['head']>, lastTerm = this.#state.lastTerm): void {
    this.#state = { ...this.#state, lastTerm, head: { ...this.#state.head, ...change } }
  }
}
