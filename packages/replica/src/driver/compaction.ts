/**
 * Decides when the log is compacted. The core then keeps the entries that working members still need, within the budget
 * `maxRetainedBytes`.
 */
import type { Entry, Index, Input } from '@pinset/raft'

import type { ReplicaLimits } from '../settings.ts'

export type CompactionLimits = Pick<
  ReplicaLimits,
  'compactAfterEntries' | 'compactAfterBytes' | 'trailingEntries' | 'maxRetainedBytes'
>

export type CompactInput = Input & { readonly kind: 'compact' }

/** The budget is counted in this many parts, because the size of each entry would take too much memory. */
const SAMPLES = 16

export class Compaction {
  readonly #limits: CompactionLimits
  /** The index of the last compaction that was asked for. */
  #baseIndex: Index
  #appliedIndex: Index
  #bytesSinceBase = 0
  #appliedBytes = 0
  /** Some entries within the budget, oldest first, each with `#appliedBytes` at that entry. */
  readonly #samples: { readonly index: Index; readonly bytes: number }[] = []
  #forcedIndex: Index = 0

  constructor(limits: CompactionLimits, baseIndex: Index) {
    this.#limits = limits
    this.#baseIndex = baseIndex
    this.#appliedIndex = baseIndex
  }

  applied({ index, data }: Entry): void {
    this.#appliedIndex = index
    this.#bytesSinceBase += data.length
    this.#appliedBytes += data.length

    const { maxRetainedBytes } = this.#limits
    const bytes = this.#appliedBytes
    if (bytes - (this.#samples.at(-1)?.bytes ?? 0) >= maxRetainedBytes / SAMPLES) this.#samples.push({ index, bytes })
    while (this.#samples[0] !== undefined && bytes - this.#samples[0].bytes >= maxRetainedBytes) {
      this.#forcedIndex = this.#samples[0].index
      this.#samples.shift()
    }
  }

  /** The compaction that is due, if any. Pass it to the core after the state is synced. */
  take(): CompactInput | undefined {
    const { compactAfterEntries, compactAfterBytes, trailingEntries } = this.#limits
    const entries = this.#appliedIndex - this.#baseIndex
    if (entries <= compactAfterEntries && this.#bytesSinceBase <= compactAfterBytes) return undefined

    // Keep at most half: a log of a few large entries would not become smaller otherwise.
    const trailing = Math.min(trailingEntries, Math.floor(entries / 2))
    this.#baseIndex = this.#appliedIndex - trailing
    this.#bytesSinceBase = Math.floor((this.#bytesSinceBase * trailing) / entries)
    return { kind: 'compact', index: this.#baseIndex, forcedIndex: this.#forcedIndex }
  }
}
