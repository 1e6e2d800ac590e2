/** Knows the term of each entry. It stores only where each term begins. */
import { invariant } from './invariant.ts'
import type { EntryId, Index, Term } from './types.ts'

export class TermIndex {
  readonly #starts: Index[]
  readonly #terms: Term[]

  constructor(base: EntryId, runs: readonly EntryId[] = []) {
    this.#starts = [base.index]
    this.#terms = [base.term]
    for (const run of runs) this.append(run.index, run.term)
  }

  get lastTerm(): Term {
    return this.#terms[this.#terms.length - 1] as Term
  }

  /** The index at which the newest term begins. */
  get lastStart(): Index {
    return this.#starts[this.#starts.length - 1] as Index
  }

  append(index: Index, term: Term): void {
    const last = this.lastTerm
    if (term === last) return
    invariant(term > last, () => `terms must ascend: ${term} after ${last} at index ${index}`)
    this.#starts.push(index)
    this.#terms.push(term)
  }

  /** Forgets all entries from `from` on. `from` is above the base. */
  truncate(from: Index): void {
    while (this.#starts.length > 1 && this.lastStart >= from) {
      this.#starts.pop()
      this.#terms.pop()
    }
  }

  /** `index` becomes the base. */
  compact(index: Index): void {
    const run = this.#runAt(index)
    this.#starts.splice(0, run)
    this.#terms.splice(0, run)
    this.#starts[0] = index
  }

  /** `index` must be in the log, or the base. */
  termAt(index: Index): Term {
    return this.#terms[this.#runAt(index)] as Term
  }

  /**
   * The newest entry up to `index` whose term is at most `term`. If there is none, the index below the base, with term 0.
   */
  lastAtMost(index: Index, term: Term): EntryId {
    let run = this.#runAt(index)
    let at = index
    while ((this.#terms[run] as Term) > term) {
      at = (this.#starts[run] as Index) - 1
      if (run === 0) return { index: Math.max(0, at), term: 0 }
      run -= 1
    }
    return { index: at, term: this.#terms[run] as Term }
  }

  runs(): readonly EntryId[] {
    return this.#starts.map((index, run) => ({ index, term: this.#terms[run] as Term }))
  }

  #runAt(index: Index): number {
    invariant(
      index >= (this.#starts[0] as Index),
      () => `the term at ${index} is not known: the log begins at ${this.#starts[0]}`,
    )
    let low = 0
    let high = this.#starts.length - 1
    if (index >= (this.#starts[high] as Index)) return high
    // Here, starts[low] ≤ index < starts[high].
    while (high - low > 1) {
      const middle = (low + high) >>> 1
      if ((this.#starts[middle] as Index) <= index) low = middle
      else high = middle
    }
    return low
  }
}
