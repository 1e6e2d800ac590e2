/**
 * The scrub: reads each copy again when its last check is too old, slowly and one at a time.
 *
 * A pass goes through the whole pinset, and stores its position. So a restart neither begins a pass nor repeats one.
 */
import { pinsetPages } from '@pinset/consensus/internal'
import type { Pin, PinRecord } from '@pinset/interface'
import { parseCid } from '@pinset/model'
import { setTimeout as delay } from 'node:timers/promises'

import type { JobContext } from './jobs.ts'
import type { ScrubSettings } from './tracker-settings.ts'
import type { Verifier } from './verifier.ts'

interface ScrubberContext extends JobContext {
  readonly verifier: Verifier
  /** Called after each pass. */
  readonly onPass: () => void
}

/** A complete copy, and the time of its last check in Unix milliseconds. */
interface Checked {
  readonly pin: Pin
  readonly checkedMs: number
}

/** So a copy is read again after 90 to 100 % of the interval. */
const PASSES_PER_INTERVAL = 10
const PAGE_PINS = 256
const PAGE_PAUSE_MS = 20
/** The clock may jump, so no pause is longer. */
const MAX_PAUSE_MS = 3_600_000
/** A job continues the repair if this is not enough. */
const REPAIR_MS = 5_000
/** Each pin counts as at least this many bytes, so that a million tiny pins are throttled too. */
const PIN_BYTES = 64 << 10

export class Scrubber {
  readonly #context: ScrubberContext

  constructor(context: ScrubberContext) {
    this.#context = context
  }

  /** Each complete copy was checked at this time or later, in Unix milliseconds. Null: no pass has ended yet. */
  get oldestCheckMs(): number | null {
    const { settings, table } = this.#context
    return settings.scrub === null ? null : (table.notes.scrub?.oldestMs ?? null)
  }

  /**
   * Continues the present pass, or begins one if it is due.
   *
   * @returns the pause before the next round.
   */
  async round(settings: ScrubSettings, signal: AbortSignal): Promise<number> {
    const { table } = this.#context
    const passMs = settings.intervalMs / PASSES_PER_INTERVAL
    const notes = table.notes.scrub

    const isDue = notes === undefined || notes.pass !== undefined || isOlder(notes.beganMs, passMs)
    if (isDue) await this.#pass(settings, signal)
    return Math.min(passMs / 10, MAX_PAUSE_MS)
  }

  async #pass(settings: ScrubSettings, signal: AbortSignal): Promise<void> {
    const { consensus, logger, onPass, table } = this.#context
    const notes = table.notes.scrub
    const beganMs = notes?.pass === undefined ? Date.now() : notes.beganMs
    const after = notes?.pass && parseCid(notes.pass.after)
    let oldestMs = notes?.pass?.oldestMs ?? beganMs
    let copies = 0

    for await (const { records } of pinsetPages(consensus, { after, pagePins: PAGE_PINS, signal })) {
      for (const { pin, checkedMs } of await this.#findCopies(records, signal)) {
        const isDue = isOlder(checkedMs, settings.intervalMs * (1 - 1 / PASSES_PER_INTERVAL))
        const newMs = isDue ? await this.#scrub(pin, settings, signal) : undefined
        if (newMs !== undefined) copies += 1
        oldestMs = Math.min(oldestMs, newMs ?? checkedMs)
      }

      const pass = { after: String(records.at(-1)?.pin.cid), oldestMs }
      await table.note({ scrub: { ...notes, beganMs, pass } })
      await delay(PAGE_PAUSE_MS, undefined, { signal, ref: false })
    }

    await table.note({ scrub: { beganMs, oldestMs } })
    if (copies > 0) logger.info('The scrub has checked the copies that were due', { copies })
    if (notes !== undefined) onPass()
  }

  /** @throws when the IPFS node or the table does not work. The pass continues later. */
  async #findCopies(records: readonly PinRecord[], signal: AbortSignal): Promise<readonly Checked[]> {
    const { findRows, ipfs, table, watch } = this.#context
    const { error } = await watch.health()
    if (error !== '') throw new Error(error)

    const rows = await findRows(
      records.map(({ pin }) => pin.cid),
      records,
    )
    if (table.failure !== null) throw table.failure
    const complete = records.flatMap(({ pin }, at) => (rows[at]?.mode ? { pin, checkedMs: rows[at].checkedMs } : []))
    if (!ipfs.hasIndex) return complete

    const copies = await ipfs.copies(
      complete.map(({ pin }) => pin),
      { signal },
    )
    return complete.flatMap(({ pin }, at) =>
      copies[at]?.state === 'complete' ? { pin, checkedMs: copies[at].checkedMs } : [],
    )
  }

  /** @returns the new time of the oldest check in this copy. Undefined: the copy was not checked. */
  async #scrub(pin: Pin, settings: ScrubSettings, signal: AbortSignal): Promise<number | undefined> {
    const { logger, verifier, watch } = this.#context
    const { intervalMs, bytesPerSecond: maxBytesPerSecond } = settings
    const { error } = await watch.health()
    if (error !== '') throw new Error(error)

    await delay((PIN_BYTES / maxBytesPerSecond) * 1000, undefined, { signal, ref: false })
    // Skip the blocks that were read for another version, or before an interruption.
    const sinceMs = Date.now() - intervalMs / 2
    try {
      const { copy } = await verifier.verify(pin, { sinceMs, maxBytesPerSecond, repairTimeoutMs: REPAIR_MS, signal })
      return copy.state === 'complete' ? copy.checkedMs : Date.now()
    } catch (err) {
      // One copy must not keep the scrub from the others.
      signal.throwIfAborted()
      logger.warn('The scrub cannot check a copy; it tries again later', { cid: pin.cid.toString(), err })
      return undefined
    }
  }
}

/** A time in the future comes from a clock that was wrong, so it counts as old. */
function isOlder(timeMs: number, ageMs: number): boolean {
  const nowMs = Date.now()
  return timeMs > nowMs || nowMs - timeMs >= ageMs
}
