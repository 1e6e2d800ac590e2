/** The newest entries of the log, in memory: all from `start` to the last one before `end`. */
import { invariant } from './invariant.ts'
import { entryBytes, firstEntries } from './settings.ts'
import type { Entry, Index } from './types.ts'

/** Copy the array once it has this many empty slots at its front. */
const MOVE_SLOTS = 1024

export class EntryCache {
  #slots: (Entry | undefined)[] = []
  #head = 0
  #start: Index
  #bytes = 0

  constructor(start: Index) {
    this.#start = start
  }

  get start(): Index {
    return this.#start
  }

  get end(): Index {
    return this.#start + this.#slots.length - this.#head
  }

  get bytes(): number {
    return this.#bytes
  }

  /** See `firstEntries`. */
  slice(from: Index, maxEntries: number, maxBytes: number): readonly Entry[] {
    invariant(from >= this.#start && from < this.end, () => `entry ${from} must be in memory`)
    return firstEntries(this.#slots as Entry[], this.#head + from - this.#start, maxEntries, maxBytes)
  }

  append(entry: Entry): void {
    invariant(entry.index === this.end, () => `entry ${entry.index} must follow entry ${this.end - 1}`)
    this.#slots.push(entry)
    this.#bytes += entryBytes(entry)
  }

  truncate(from: Index): void {
    if (from <= this.#start) {
      this.reset(from)
      return
    }
    while (this.end > from) this.#bytes -= entryBytes(this.#slots.pop() as Entry)
  }

  /** Removes the oldest entries, at most up to `limit`, while there are more than `maxBytes`. */
  evict(limit: Index, maxBytes: number): void {
    while (this.#bytes > maxBytes && this.#start <= limit && this.#start < this.end) this.#dropFirst()
  }

  /** Removes everything up to `index`. */
  dropTo(index: Index): void {
    if (index + 1 >= this.end) {
      this.reset(Math.max(this.end, index + 1))
      return
    }
    while (this.#start <= index) this.#dropFirst()
  }

  reset(start: Index): void {
    this.#slots = []
    this.#head = 0
    this.#start = start
    this.#bytes = 0
  }

  #dropFirst(): void {
    const entry = this.#slots[this.#head] as Entry
    this.#slots[this.#head] = undefined
    this.#head += 1
    this.#start += 1
    this.#bytes -= entryBytes(entry)
    if (this.#head >= MOVE_SLOTS && this.#head * 2 >= this.#slots.length) {
      this.#slots = this.#slots.slice(this.#head)
      this.#head = 0
    }
  }
}
