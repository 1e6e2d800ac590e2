/**
 * Ends the leases of uploads.
 *
 * A lease lasts as long as its request. Then it lasts until the tracker has a copy of each root that the pinset wants.
 * A pin that the IPFS node has already is not enough, because its removal may be under way.
 */
import { CommitOutcomeUnknownError, type Lease, type PinRecord } from '@pinset/interface'
import { cidKey } from '@pinset/model'
import { Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { raceSignal } from 'race-signal'

import type { TrackerContext } from '../context.ts'
import { isComplete, isKeptWhole, type KnownCopy } from '../machine/copy-row.ts'
import type { RowEvent } from '../store/copy-store.ts'
import type { Cursor } from './cursor.ts'
import type { Jobs } from './jobs.ts'

interface UploadsContext extends Pick<TrackerContext, 'consensus' | 'logger' | 'pace' | 'stopping' | 'store'> {
  readonly jobs: Jobs
  readonly cursor: Cursor
}

/** A lease whose request has ended. */
interface Ended {
  readonly lease: Lease
  /** The roots that still need the lease. */
  roots: readonly CID[]
  /** True until the roots were looked at once. */
  isFresh: boolean
}

/** Each change of the rows may end a lease. So the leases are checked in at most this part of the time. */
const TIME_SHARE = 0.25

export class Uploads {
  readonly #context: UploadsContext
  readonly #worker: Worker
  /** The number of leases that have a root, by its key. */
  readonly #roots = new Map<string, number>()
  /** The number of writes whose outcome is not known yet, by the key of their root. */
  readonly #writes = new Map<string, number>()
  readonly #ended = new Set<Ended>()
  /** In a stream of changes, the worker waits until this time. As in `performance.now()`. */
  #batchesUntilMs = 0
  /** Resolved at the end of the next round that begins, or at the stop. */
  #nextRound = Promise.withResolvers<void>()

  constructor(context: UploadsContext) {
    this.#context = context
    const { logger, pace } = context
    const minPauseMs = (): number => {
      const delayMs = pace.batchDelayMs()
      this.#batchesUntilMs = performance.now() + delayMs
      return delayMs
    }
    const init = { task: 'end the leases of uploads', logger, share: () => TIME_SHARE, minPauseMs }
    this.#worker = new Worker(init, (round) => this.#runRound(round))
  }

  async start(): Promise<void> {
    await this.#worker.start()
  }

  /** Leaves the remaining leases to the connector. */
  async stop(): Promise<void> {
    await this.#worker.stop()
    for (const { lease } of this.#ended) lease.abandon()
    this.#nextRound.resolve()
  }

  /** The number of roots that have only a lease. Perhaps no other peer has their content. */
  get roots(): number {
    return this.#roots.size
  }

  has(cid: CID): boolean {
    return this.#roots.size > 0 && this.#roots.has(cidKey(cid))
  }

  /** Call this after each change of the rows. */
  rowsChanged(): void {
    if (this.#ended.size > 0) this.#worker.wake()
  }

  /**
   * Takes over the lease of an upload.
   *
   * @returns a function for the end of the request. If the pinset wants none of the roots, it resolves after the end of
   *   the lease, except in a stream of changes. It never rejects.
   */
  begin(lease: Lease): () => Promise<void> {
    for (const root of lease.roots) count(this.#roots, root, 1)
    return async () => {
      if (this.#context.stopping.aborted) return lease.abandon()
      this.#ended.add({ lease, roots: lease.roots, isFresh: true })
      this.#worker.wake()
      const isBatching = this.#context.pace.batchDelayMs() > 0 || performance.now() < this.#batchesUntilMs
      if (!isBatching) await this.#nextRound.promise
    }
  }

  /** Waits for a new attempt to end the leases of all finished requests. A lease stays if a pin may still need it. */
  async flush(signal: AbortSignal): Promise<void> {
    if (this.#ended.size === 0) return

    this.#worker.wake()
    await raceSignal(this.#nextRound.promise, signal)
  }

  /** A root of an upload is being pinned. Its lease stays until the outcome is known. */
  addWrite(root: CID, write: Promise<unknown>): void {
    count(this.#writes, root, 1)
    void write
      .catch((err: unknown) =>
        err instanceof CommitOutcomeUnknownError
          ? this.#context.consensus.ready({ signal: this.#context.stopping })
          : undefined,
      )
      .catch(() => {}) // this peer has stopped or halted
      .finally(() => {
        count(this.#writes, root, -1)
        this.rowsChanged()
      })
  }

  async #runRound(signal: AbortSignal): Promise<number> {
    const thisRound = this.#nextRound
    this.#nextRound = Promise.withResolvers()

    try {
      const decided = [...this.#ended].filter(
        ({ roots }) => this.#writes.size === 0 || !roots.some((root) => this.#writes.has(cidKey(root))),
      )
      if (decided.length > 0) await this.#release(decided, signal)
    } finally {
      thisRound.resolve()
    }
    return Infinity
  }

  async #release(leases: readonly Ended[], signal: AbortSignal): Promise<void> {
    const { consensus, cursor, jobs, store } = this.#context
    const cids = leases.flatMap(({ roots }) => roots)
    const { records } = await consensus.find(cids, { signal })
    const areNew = records.map((record) => record !== undefined && cursor.isNew(record))
    const rows = await cursor.findCopies(cids, records)
    // A store that has failed may lack any row.
    if (store.failure !== null) areNew.fill(true)

    const events = new Map<string, RowEvent>()
    let at = -1
    for (const ended of leases) {
      ended.roots = ended.roots.filter((cid) => {
        at += 1
        const [record, row] = [records[at], rows[at]]
        if (record === undefined || (areNew[at] === false && isSettled(record, row, ended))) {
          count(this.#roots, cid, -1)
          return false
        }

        if (ended.isFresh && !isOnItsWay(row)) {
          events.set(cidKey(cid), { cid, event: jobs.begin(record, { isUrgent: true }) })
        }
        return true
      })
      ended.isFresh = false
    }
    await store.send([...events.values()])

    const done = leases.filter(({ roots }) => roots.length === 0)
    await Promise.all(done.map(({ lease }) => lease.release()))
    for (const ended of done) this.#ended.delete(ended)
  }
}

/** Whether the tracker keeps this content by itself, or must not keep it. */
function isSettled({ pin }: PinRecord, row: KnownCopy | undefined, { isFresh }: Ended): boolean {
  // A complete copy of this peer counts as a row. So after the first check, only a finished hand-over has none.
  if (row === undefined) return !isFresh
  if (row.failure?.code === 'ERR_QUOTA_EXCEEDED') return true
  return isKeptWhole(row) || (isComplete(row) && row.mode === pin.mode)
}

/** Whether the next steps of the row find the uploaded content by themselves. */
function isOnItsWay(row: KnownCopy | undefined): boolean {
  return row?.attempts === 0 && (row.stage?.state === 'fetching' || row.stage?.state === 'handing-over')
}

function count(counts: Map<string, number>, cid: CID, by: number): void {
  const key = cidKey(cid)
  const sum = (counts.get(key) ?? 0) + by
  if (sum > 0) counts.set(key, sum)
  else counts.delete(key)
}
