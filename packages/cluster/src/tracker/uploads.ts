/**
 * Ends the temporary pins of uploads.
 *
 * A temporary pin lasts as long as its request. Then it lasts until each root that the pinset wants has a finished pin job. A pin that the IPFS
 * node has already is not enough, because its removal may be under way.
 */
import {
  CommitOutcomeUnknownError,
  type Consensus,
  type Logger,
  OVER_QUOTA,
  type PinRecord,
  type TemporaryPin,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { raceSignal } from 'race-signal'

import { cidKey } from '../cid-key.ts'
import { Pause } from '../pause.ts'
import type { Tracked } from './job-store.ts'
import type { Jobs } from './jobs.ts'

export interface UploadsComponents {
  readonly consensus: Pick<Consensus, 'find' | 'ready'>
  readonly jobs: Jobs
  readonly logger: Logger
}

export interface UploadsInit {
  /** Whether the tracker has not seen the latest change of this pin. */
  readonly isNew: (record: PinRecord) => boolean
  readonly signal: AbortSignal
}

/** The results of jobs end this pause early. */
const LOOK_MS = 10_000
/** The jobs of one upload end at about the same time. */
const GATHER_MS = 20

export class Uploads {
  readonly #components: UploadsComponents
  readonly #init: UploadsInit
  /** The uploads that wait for the job of a root, by the key of this root. */
  readonly #waiting = new Map<string, Set<Pause>>()
  /** The writes of uploads whose outcome is not known yet, by the key of their root. */
  readonly #writes = new Map<string, Promise<unknown>>()
  readonly #running = new Set<Promise<void>>()

  constructor(components: UploadsComponents, init: UploadsInit) {
    this.#components = components
    this.#init = init
    init.signal.addEventListener('abort', () => [...this.#waiting.keys()].forEach((key) => this.jobEnded(key)))
  }

  /** A root of an upload is being pinned. Its temporary pin stays until the outcome is known. */
  addWrite(root: CID, write: Promise<unknown>): void {
    const { consensus } = this.#components
    const { signal } = this.#init
    const key = cidKey(root)
    const decided = write.catch(async (err: unknown) => {
      if (err instanceof CommitOutcomeUnknownError) await consensus.ready({ signal })
    })
    const all: Promise<unknown> = Promise.allSettled([this.#writes.get(key), decided]).then(
      () => this.#writes.get(key) === all && this.#writes.delete(key),
    )
    this.#writes.set(key, all)
  }

  /** The request of an upload has ended. If the pinset wants none of its roots, resolves when the temporary pin is removed. Never rejects. */
  async end(pin: TemporaryPin): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const running = this.#release(pin, resolve)
      .catch((err: unknown) => {
        pin.abandon()
        this.#components.logger.debug('A later comparison removes the temporary pin of an upload', { err })
      })
      .finally(() => this.#running.delete(running))
    this.#running.add(running)
    await Promise.race([promise, running])
  }

  /** An attempt of the job with this key has succeeded or failed. */
  jobEnded(key: string): void {
    for (const pause of this.#waiting.get(key) ?? []) pause.end()
  }

  /** Resolves when no upload uses the tracker any more. Call this after the signal was aborted. */
  async ended(): Promise<void> {
    await Promise.all(this.#running)
  }

  async #release(pin: TemporaryPin, onWaiting: () => void): Promise<void> {
    const keys = pin.roots.map(cidKey)
    const writes = keys.flatMap((key) => this.#writes.get(key) ?? [])
    if (writes.length > 0) {
      onWaiting()
      await raceSignal(Promise.all(writes), this.#init.signal)
    }
    const pause = new Pause()
    for (const key of keys) this.#waiting.set(key, (this.#waiting.get(key) ?? new Set()).add(pause))
    try {
      for (let roots = await this.#unprotected(pin.roots, true); roots.length > 0;) {
        onWaiting()
        await pause.wait(LOOK_MS)
        if (roots.length > 1) await new Pause().wait(GATHER_MS)
        pause.reset()
        roots = await this.#unprotected(roots, false)
      }
    } finally {
      for (const key of keys)
        if (this.#waiting.get(key)?.delete(pause) && this.#waiting.get(key)?.size === 0) this.#waiting.delete(key)
    }
    await pin.remove()
  }

  /** The roots that still need the temporary pin. Each has a pin job afterwards. @param isFirst - also retry failed jobs, because their content is here now. */
  async #unprotected(roots: readonly CID[], isFirst: boolean): Promise<readonly CID[]> {
    const { consensus, jobs } = this.#components
    const { records } = await consensus.find(roots, { signal: this.#init.signal })
    const tracked = await jobs.store.find(roots)
    this.#init.signal.throwIfAborted()
    return roots.filter((cid, at) => {
      const [record, known] = [records[at], tracked[at]]
      if (record === undefined || known === undefined || this.#isSettled(record, known)) return false
      jobs.added(cid)
      const isOnItsWay = known.work?.wanted === 'pin' && !(isFirst && known.work.attempts > 0)
      if (!isOnItsWay) jobs.change(cid, 'pin', undefined)
      return true
    })
  }

  /** Whether the tracker keeps this content by itself, or must not keep it. */
  #isSettled(record: PinRecord, { work, copy }: Tracked): boolean {
    if (work?.wanted === 'pin') return work.error === OVER_QUOTA
    const hasCopy = copy?.isDirect === (record.pin.mode === 'direct')
    return hasCopy && work?.wanted !== 'unpin' && !this.#init.isNew(record)
  }
}
