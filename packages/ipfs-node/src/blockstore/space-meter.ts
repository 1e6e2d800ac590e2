/**
 * Counts the reclaimable bytes: those of deleted blocks that are still in packs, and those that only leases keep.
 *
 * The first count after a start searches all rows. Later counts read only the new rows and the garbage.
 */
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'

import { type BlockIndex, PAGE_IDS } from './block-index.ts'
import { HAS_ONLY_LEASE, LEASED, type Leased, type MeasuredStore, sumLeases } from './measure-leases.ts'

interface Store extends MeasuredStore {
  readonly index: BlockIndex
  /** What the running fetches have stored. */
  countBytesInUse(): number
}

/** A report waits this long for a new count. A later result goes into the next report. */
const WAIT_MS = 200
const RECOUNT_WAIT_MS = 1_000
/** Reports use at most a fiftieth of the time, apart from the first milliseconds of each count. */
const INTERVAL_FACTOR = 50
const CHEAP_MS = 25
/** Other calls can run after this many pages. */
const PAGES_PER_TURN = 8
const LEASES = `SELECT ${LEASED} FROM blocks WHERE id >= ? AND id < ? AND ${HAS_ONLY_LEASE}`

export class SpaceMeter {
  readonly #store: Store
  /** The rows after this id are new. */
  #lastId = 0
  #last = { state: '', leasedBytes: 0, deletedBytes: 0 }
  /** What was not reclaimable at the last `count` that has read all garbage. */
  #kept: { readonly state: string; readonly bytes: number } | undefined
  #counting: Promise<void> | undefined
  #idleUntilMs = 0

  constructor(store: Store) {
    this.#store = store
  }

  /** Counts now, but may stop at `maxBytes`. A series of refusals reads the garbage only once. */
  async count(maxBytes: number): Promise<number> {
    const { db, index } = this.#store
    const pinChanges = db.get('SELECT count FROM pinChanges')
    const state = JSON.stringify([pinChanges, index.counts.deletedBytes, this.#store.countBytesInUse()])
    const usedBytes = index.usage().bytes
    // In the same state, all new blocks are reclaimable, such as the top of a refused pin.
    if (state === this.#kept?.state) return Math.max(0, usedBytes - this.#kept.bytes)

    const deadBytes = this.#countDeadBytes()
    const leasedBytes = await sumLeases(this.#store, this.#findLeases(), { maxBytes })
    if (leasedBytes < maxBytes) this.#kept = { state, bytes: usedBytes - leasedBytes - deadBytes }
    return leasedBytes + deadBytes
  }

  /** Counts only after a change. With much garbage, the result may be some minutes old. */
  async refresh(): Promise<void> {
    if (this.#counting === undefined && performance.now() >= this.#idleUntilMs) {
      await Promise.race([this.#startCount(), sleep(WAIT_MS, undefined, { ref: false })])
    }
  }

  /** The last count, corrected for the deletions and compactions since then. */
  get reclaimableBytes(): number {
    const deletedSince = this.#store.index.counts.deletedBytes - this.#last.deletedBytes
    return Math.max(0, this.#last.leasedBytes - deletedSince) + this.#countDeadBytes()
  }

  /** Brings the next report up to date, unless this takes more than a second. */
  async recount(): Promise<void> {
    // A running count may have missed the last changes.
    const counted = Promise.resolve(this.#counting).then(() => this.#startCount())
    await Promise.race([counted, sleep(RECOUNT_WAIT_MS, undefined, { ref: false })])
  }

  #startCount(): Promise<void> {
    this.#counting ??= this.#countIfChanged().finally(() => {
      this.#counting = undefined
    })
    return this.#counting
  }

  async #countIfChanged(): Promise<void> {
    const { db, index } = this.#store
    const state = JSON.stringify([index.counts, index.usage(), db.get('SELECT count FROM pinChanges')])
    if (state === this.#last.state) return

    const { deletedBytes } = index.counts
    const beganMs = performance.now()
    const leasedBytes = await sumLeases(this.#store, this.#findLeases(), { maxBytes: Infinity })
    this.#last = { state, leasedBytes, deletedBytes }
    this.#idleUntilMs = beganMs + INTERVAL_FACTOR * (performance.now() - beganMs - CHEAP_MS)
  }

  async *#findLeases(): AsyncGenerator<Leased[]> {
    const { db, index } = this.#store
    const lastId = db.get<{ id: number | null }>('SELECT max(id) AS id FROM blocks')?.id ?? 0
    for (let page = Math.floor(this.#lastId / PAGE_IDS); page * PAGE_IDS <= lastId; page += 1) {
      index.suspectPages.add(page)
    }
    this.#lastId = lastId

    for (const [at, page] of [...index.suspectPages].entries()) {
      if (at % PAGES_PER_TURN === PAGES_PER_TURN - 1) await setImmediate()
      const leases = db.all<Leased>(LEASES, page * PAGE_IDS, (page + 1) * PAGE_IDS)
      if (leases.length === 0) index.suspectPages.delete(page)
      else yield leases
    }
  }

  #countDeadBytes(): number {
    return this.#store.db.get<{ bytes: number }>('SELECT total(deadBytes) AS bytes FROM packs')?.bytes ?? 0
  }
}
