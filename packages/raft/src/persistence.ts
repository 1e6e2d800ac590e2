/**
 * Collects what must be written to the log on disk, and knows what is already there.
 *
 * The operations are numbered, and the host reports the number of the last one that is on disk. An index alone would
 * not be enough: a new entry may have replaced an old one at the same index (P7).
 */
import { invariant } from './invariant.ts'
import type { Entry, HardState, Index, LogBase, PersistOp, SnapshotMeta } from './types.ts'

/** The operation that still grows. It contains the term of its entries, unless an earlier operation does (P6). */
interface OpenOp {
  readonly seq: number
  hardState: HardState | null
  truncateFrom: Index | null
  entries: Entry[]
}

/** Once operation `seq` is on disk, the log is on disk up to `lastIndex`. */
interface Promised {
  readonly seq: number
  lastIndex: Index
}

export class Persistence {
  #durableIndex: Index
  #durableSeq = 0
  #lastSeq = 0
  #handedOutSeq = 0
  #promised: Promised[] = []
  /** The terms that are not on disk yet, oldest first. Each has the commit index from before the term. */
  #pendingTerms: { readonly seq: number; readonly commitIndex: Index }[] = []
  #open: OpenOp | null = null
  /** Operations that are complete, and that the host has not taken yet. */
  #complete: PersistOp[] = []

  constructor(durableIndex: Index) {
    this.#durableIndex = durableIndex
  }

  /** The log is on disk up to here. */
  get durableIndex(): Index {
    return this.#durableIndex
  }

  /** Commits up to here were learned in a term that is on disk. Infinity if the current term is on disk. */
  get durableTermLimit(): Index {
    return this.#pendingTerms[0]?.commitIndex ?? Infinity
  }

  get durableSeq(): number {
    return this.#durableSeq
  }

  /** Once this operation is on disk, everything that was added until now is on disk. */
  get lastSeq(): number {
    return this.#lastSeq
  }

  get handedOutSeq(): number {
    return this.#handedOutSeq
  }

  get hasWork(): boolean {
    return this.#open !== null || this.#complete.length > 0
  }

  hardState(hardState: HardState): void {
    this.#opened().hardState = hardState
  }

  /** Call this together with `hardState` when the term rises. */
  beginTerm(commitIndex: Index): void {
    this.#pendingTerms.push({ seq: this.#opened().seq, commitIndex })
  }

  append(entry: Entry): void {
    const open = this.#opened()
    open.entries.push(entry)
    const promised = this.#promised.at(-1) as Promised
    promised.lastIndex = entry.index
  }

  truncate(from: Index): void {
    const open = this.#opened()
    const onDiskBefore = this.#promised.at(-2)?.lastIndex ?? this.#durableIndex

    // Entries of the open operation are simply left out. Only older entries need a deletion on disk.
    while (open.entries.length > 0 && (open.entries.at(-1) as Entry).index >= from) open.entries.pop()
    if (from <= onDiskBefore) open.truncateFrom = Math.min(open.truncateFrom ?? from, from)
    this.#clip(from - 1)
  }

  compact(base: LogBase): void {
    this.#alone({ compact: base })
  }

  /** Up to `agreedIndex`, the log on disk has the same entries as the snapshot. */
  installSnapshot(snapshot: SnapshotMeta, keepEntries: boolean, agreedIndex: Index): number {
    if (!keepEntries) this.#clip(agreedIndex)
    const promised = this.#alone({ installSnapshot: { snapshot, keepEntries } })
    if (!keepEntries) promised.lastIndex = snapshot.index
    return promised.seq
  }

  /**
   * The operations that the host must write. Only the last one contains `commitIndex`, because the committed entries
   * may be in any of them.
   */
  take(commitIndex: Index): readonly PersistOp[] {
    this.#completeOpen()
    const ops = this.#complete
    this.#complete = []

    const last = ops.pop()
    if (last !== undefined) ops.push({ ...last, commitIndex })
    this.#handedOutSeq = this.#lastSeq
    return ops
  }

  /** All operations up to `seq` are on disk. */
  acknowledge(seq: number): void {
    invariant(seq <= this.#handedOutSeq, () => `only operations up to ${this.#handedOutSeq} can be on disk, not ${seq}`)
    invariant(seq >= this.#durableSeq, () => `writes must end in order: ${seq} after ${this.#durableSeq}`)

    this.#durableSeq = seq
    this.#pendingTerms = this.#pendingTerms.filter((term) => term.seq > seq)
    while (this.#promised.length > 0 && (this.#promised[0] as Promised).seq <= seq) {
      this.#durableIndex = (this.#promised.shift() as Promised).lastIndex
    }
  }

  /** Forgets what was not taken yet. */
  discard(): void {
    this.#open = null
    this.#complete = []
  }

  #opened(): OpenOp {
    this.#open ??= { seq: this.#promise().seq, hardState: null, truncateFrom: null, entries: [] }
    return this.#open
  }

  #promise(): Promised {
    this.#lastSeq += 1
    const promised = { seq: this.#lastSeq, lastIndex: this.#promised.at(-1)?.lastIndex ?? this.#durableIndex }
    this.#promised.push(promised)
    return promised
  }

  /** Adds an operation that contains nothing else. */
  #alone(op: Omit<PersistOp, 'seq'>): Promised {
    this.#completeOpen()
    const promised = this.#promise()
    this.#complete.push({ seq: promised.seq, ...op })
    return promised
  }

  #completeOpen(): void {
    const open = this.#open
    if (open === null) return
    this.#open = null
    this.#complete.push({
      seq: open.seq,
      ...(open.hardState === null ? {} : { hardState: open.hardState }),
      ...(open.truncateFrom === null ? {} : { truncateFrom: open.truncateFrom }),
      ...(open.entries.length === 0 ? {} : { entries: open.entries }),
    })
  }

  /** Entries above `lastIndex` were removed from the log. Do not count them as written. */
  #clip(lastIndex: Index): void {
    this.#durableIndex = Math.min(this.#durableIndex, lastIndex)
    for (const promised of this.#promised) promised.lastIndex = Math.min(promised.lastIndex, lastIndex)
  }
}
