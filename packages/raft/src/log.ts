/**
 * The log in memory: its base, terms and memberships, and the newest entries.
 *
 * Older entries may be only on disk.
 */
import { EntryCache } from './entry-cache.ts'
import { invariant } from './invariant.ts'
import { MembershipHistory, type MembershipAt } from './membership-history.ts'
import { TermIndex } from './term-index.ts'
import type { Entry, EntryId, Index, LogBase, RaftMembership, SnapshotMeta, Term } from './types.ts'

interface LogInit {
  readonly base: LogBase
  readonly termRuns: readonly EntryId[]
  readonly lastIndex: Index
  readonly memberships: readonly { readonly index: Index; readonly data: Uint8Array }[]
  readonly decodeMembership: (data: Uint8Array) => RaftMembership
}

export class RaftLog {
  #base: LogBase
  #terms: TermIndex
  #lastIndex: Index
  readonly #cache: EntryCache
  readonly memberships = new MembershipHistory()

  constructor(init: LogInit) {
    this.#base = init.base
    this.#lastIndex = init.lastIndex
    this.#terms = new TermIndex(init.base, init.termRuns)
    this.#cache = new EntryCache(init.lastIndex + 1)
    this.memberships.reset(baseMembership(init.base, init.decodeMembership))
    for (const { index, data } of init.memberships) {
      if (index > init.base.index) this.memberships.append({ index, data, membership: init.decodeMembership(data) })
    }
  }

  get base(): LogBase {
    return this.#base
  }

  get lastIndex(): Index {
    return this.#lastIndex
  }

  get lastId(): EntryId {
    return { term: this.#terms.lastTerm, index: this.#lastIndex }
  }

  /** The first index in memory; lastIndex + 1 if there is none. */
  get cachedFrom(): Index {
    return this.#cache.start
  }

  get cachedBytes(): number {
    return this.#cache.bytes
  }

  get termRuns(): readonly EntryId[] {
    return this.#terms.runs()
  }

  /** Whether the term at `index` is known. It is known from the base to the last entry. */
  knows(index: Index): boolean {
    return index >= this.#base.index && index <= this.#lastIndex
  }

  termAt(index: Index): Term {
    invariant(
      this.knows(index),
      () => `the term at ${index} is not known: the log is from ${this.#base.index} to ${this.#lastIndex}`,
    )
    return this.#terms.termAt(index)
  }

  idAt(index: Index): EntryId {
    return { term: this.termAt(index), index }
  }

  matches(id: EntryId): boolean {
    return this.knows(id.index) && this.#terms.termAt(id.index) === id.term
  }

  /** Whether a log that ends with `last` is at least as up-to-date as this one (paper §5.4.1). */
  isUpToDate(last: EntryId): boolean {
    return compareLogs(last, { term: this.#terms.lastTerm, index: this.#lastIndex }) >= 0
  }

  /** The newest entry up to `index` that another log may also have, if its entry at `index` has `term`. */
  lastAtMost(index: Index, term: Term): EntryId {
    if (index < this.#base.index) return { index, term: 0 }
    return this.#terms.lastAtMost(Math.min(index, this.#lastIndex), term)
  }

  /** `membership` is the content of `entry`, if it is a membership entry. */
  append(entry: Entry, membership: RaftMembership | null): void {
    invariant(entry.index === this.#lastIndex + 1, () => `entry ${entry.index} must follow entry ${this.#lastIndex}`)
    this.#terms.append(entry.index, entry.term)
    this.#cache.append(entry)
    this.#lastIndex = entry.index
    if (membership !== null) this.memberships.append({ index: entry.index, data: entry.data, membership })
  }

  truncate(from: Index): void {
    invariant(
      from > this.#base.index && from <= this.#lastIndex,
      () => `the log must have entries to delete from ${from}`,
    )
    this.#terms.truncate(from)
    this.#cache.truncate(from)
    this.memberships.truncate(from)
    this.#lastIndex = from - 1
  }

  /** The base of the log after compaction to `index`. It has the membership that was in use there (P33). */
  baseAt(index: Index): LogBase {
    const membership = this.memberships.at(index)
    return {
      term: this.termAt(index),
      index,
      membership: membership?.data ?? new Uint8Array(),
      membershipIndex: membership?.index ?? 0,
    }
  }

  compact(base: LogBase): void {
    invariant(
      base.index > this.#base.index && base.index <= this.#lastIndex,
      () => `the log must have entries to compact up to ${base.index}`,
    )
    this.#terms.compact(base.index)
    this.#cache.dropTo(base.index)
    this.memberships.compact(base.index)
    this.#base = base
  }

  /** Replaces the whole log by a snapshot (P34). */
  reset(snapshot: SnapshotMeta, membership: RaftMembership | null): void {
    this.#base = snapshotToBase(snapshot)
    this.#lastIndex = snapshot.index
    this.#terms = new TermIndex(snapshot)
    this.#cache.reset(snapshot.index + 1)
    this.memberships.reset(
      membership === null ? null : { index: snapshot.membershipIndex, data: snapshot.membership, membership },
    )
  }

  /** Entries from memory, from `from` on. There is at least one, even if it exceeds `maxBytes`. */
  slice(from: Index, maxEntries: number, maxBytes: number): readonly Entry[] {
    return this.#cache.slice(from, maxEntries, maxBytes)
  }

  /** Removes old entries from memory above the limit. Entries that are not on disk yet stay. */
  evict(durableIndex: Index, maxBytes: number): void {
    this.#cache.evict(durableIndex, maxBytes)
  }
}

export function snapshotToBase(snapshot: SnapshotMeta): LogBase {
  return {
    term: snapshot.term,
    index: snapshot.index,
    membership: snapshot.membership,
    membershipIndex: snapshot.membershipIndex,
  }
}

/** The membership in use at a base; null if there was none. */
function baseMembership(base: LogBase, decode: (data: Uint8Array) => RaftMembership): MembershipAt | null {
  return base.membershipIndex === 0
    ? null
    : { index: base.membershipIndex, data: base.membership, membership: decode(base.membership) }
}

/** Compares two logs by their last entries (paper §5.4.1). Positive: the first log is more up-to-date. */
export function compareLogs(last: EntryId, other: EntryId): number {
  return last.term - other.term || last.index - other.index
}
