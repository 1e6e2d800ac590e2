/**
 * Keeps a Kubo below its storage limit. Kubo itself uses `Datastore.StorageMax` only to start garbage collection.
 *
 * Kubo does not tell how much of its repository is garbage, and does not delete it for a write. So nothing counts as
 * reclaimable. The blocks of a stopped pin stay until a garbage collection, because the node may have other users.
 */
import type { AbortOptions, IpfsStorage, NoSpaceError } from '@pinset/interface'
import { createNoSpaceError, findSpaceRefusal } from '@pinset/model'
import { setTimeout as sleep } from 'node:timers/promises'
import { raceSignal } from 'race-signal'

/** A measurement is valid until a download at this speed could have used the free space. */
const MAX_BYTES_PER_MS = 1e6
const MIN_VALID_MS = 100
const MAX_VALID_MS = 5_000
const ENDED = new Error('the pin has ended')

/** One pin that may fetch blocks. */
export interface LimitedPin<Result> extends AbortOptions {
  readonly run: (signal: AbortSignal) => Promise<Result>
  /** Pins the content without fetching. Undefined if blocks are missing. */
  readonly pinStored: () => Promise<unknown>
  readonly isPinned: () => Promise<boolean>
  /** Restores the state that `isPinned` has found: no pin, or a direct one. */
  readonly undo: () => Promise<void>
  readonly expectedBytes?: number | undefined
  readonly hasFirstBlock: (signal: AbortSignal) => Promise<boolean>
  /** See `checkDagSpace`. */
  readonly findRefusal: (signal: AbortSignal) => Promise<NoSpaceError | undefined>
}

export class StorageLimit {
  readonly #measure: () => Promise<IpfsStorage>
  #last: { readonly storage: Promise<IpfsStorage>; untilMs: number } | undefined

  constructor(measure: () => Promise<IpfsStorage>) {
    // A node that does not tell its size has no limit.
    this.#measure = () => measure().catch(() => ({ usedBytes: 0, freeBytes: Infinity }))
  }

  /**
   * Runs a pin while it watches the space, and returns its result.
   *
   * @throws {NoSpaceError} when the pin does not fit.
   */
  async pin<Result>(pin: LimitedPin<Result>): Promise<Result> {
    const { signal } = pin
    const before = await raceSignal(this.#storage(), signal)
    const ended = new AbortController()
    const running = AbortSignal.any([ended.signal, ...(signal ? [signal] : [])])

    // Far from the limit, small pins need no further calls.
    const isNear = validMs(before) < MAX_VALID_MS || (pin.expectedBytes ?? 0) > before.freeBytes
    if (isNear && (await pin.isPinned())) return await pin.run(running)
    if (before.freeBytes === 0) {
      if ((await pin.pinStored()) === undefined) throw createNoSpaceError(before)
      return await pin.run(running)
    }

    const refusal = isNear ? await pin.findRefusal(running) : undefined
    if (refusal !== undefined) throw refusal

    // Most pins end before the first measurement.
    const timer = setTimeout(() => {
      this.#watch(pin, before, ended, running).then(
        (error) => ended.abort(error),
        () => {}, // the pin has ended, or `pin.run` will report the node's failure
      )
    }, validMs(before))
    try {
      const result = await pin.run(running)
      const after = isNear ? await this.#measure() : before
      if (after.freeBytes !== 0) return result
      await pin.undo()
      throw createNoSpaceError(after)
    } catch (error) {
      if (!ended.signal.aborted) throw error
      // Kubo may have finished the pin. `undo` needs the result of `isPinned`, which ran only near the limit.
      if (isNear) await pin.undo()
      throw ended.signal.reason
    } finally {
      clearTimeout(timer)
      ended.abort(ENDED)
    }
  }

  /** Measures the space again, unless `bytes` fit according to the last measurement. Then returns undefined. */
  async measureUnlessFits(bytes: number): Promise<IpfsStorage | undefined> {
    return bytes <= (await this.#storage()).freeBytes ? undefined : await this.#measure()
  }

  /**
   * Checks an upload before its first byte. Kubo may have any of its blocks already.
   *
   * @throws {NoSpaceError} when the upload is larger than the whole limit.
   */
  async admitUpload(bytes: number): Promise<void> {
    const storage = await this.measureUnlessFits(bytes)
    const refusal = storage && findSpaceRefusal(storage, bytes, Infinity)
    if (refusal !== undefined) throw refusal
  }

  /**
   * Yields the chunks of an upload while they fit.
   *
   * @throws {NoSpaceError} while they are read, when their bytes exceed the free space.
   */
  async *upload(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    const before = await this.#measure()
    let bytes = 0

    for await (const chunk of chunks) {
      bytes += chunk.byteLength
      if (bytes > before.freeBytes || (await this.#storage()).freeBytes === 0) throw createNoSpaceError(before)
      yield chunk
    }
  }

  /** Resolves when Kubo is full. Meanwhile, ends a pin whose first blocks show that it cannot fit. */
  async #watch(
    pin: LimitedPin<unknown>,
    before: IpfsStorage,
    ended: AbortController,
    signal: AbortSignal,
  ): Promise<NoSpaceError> {
    let isChecked = false
    for (;;) {
      const now = await this.#storage()
      if (now.freeBytes === 0) return createNoSpaceError(now)

      if (!isChecked && now.freeBytes < before.freeBytes && (await pin.hasFirstBlock(signal).catch(() => false))) {
        isChecked = true
        pin.findRefusal(signal).then(
          (refusal) => refusal && ended.abort(refusal),
          () => {},
        )
      }
      await sleep(validMs(now), undefined, { signal })
    }
  }

  async #storage(): Promise<IpfsStorage> {
    if (this.#last === undefined || performance.now() >= this.#last.untilMs) {
      const last = { storage: this.#measure(), untilMs: Infinity }
      this.#last = last
      void last.storage.then((storage) => {
        last.untilMs = performance.now() + validMs(storage)
      })
    }
    return await this.#last.storage
  }
}

function validMs({ freeBytes }: IpfsStorage): number {
  return Math.max(MIN_VALID_MS, Math.min(freeBytes / MAX_BYTES_PER_MS, MAX_VALID_MS))
}
