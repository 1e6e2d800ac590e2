/**
 * The scrub: reads each copy again when its last check is too old, slowly. Small copies share one call.
 *
 * A pass goes through the whole pinset, and stores its position. So a restart neither begins a pass nor repeats one.
 */
import { pinsetPages } from '@pinset/consensus/internal'
import { NO_ERROR, type Pin, type PinRecord, type VerifyOptions } from '@pinset/interface'
import { parseCid } from '@pinset/model'
import { setTimeout as sleep } from 'node:timers/promises'

import type { ScrubSettings, TrackerContext } from '../context.ts'
import type { Cursor } from './cursor.ts'
import type { Reconciler } from './reconciler.ts'
import type { Verifier } from './verifier.ts'

interface ScrubContext extends Pick<TrackerContext, 'consensus' | 'ipfs' | 'logger' | 'store' | 'watch'> {
  readonly cursor: Cursor
  readonly verifier: Verifier
  readonly reconciler: Reconciler
}

/** A complete copy, and the time of its last check in Unix milliseconds. */
interface Checked {
  readonly pin: Pin
  readonly bytes: number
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
/** For a larger copy, a call of its own costs little compared with reading its blocks. */
const MAX_BATCHED_BYTES = 1 << 20

/**
 * Continues the present pass, or begins one if it is due.
 *
 * @returns the pause before the next round.
 */
export async function scrubIfDue(context: ScrubContext, settings: ScrubSettings, signal: AbortSignal): Promise<number> {
  const { store } = context
  const passMs = settings.intervalMs / PASSES_PER_INTERVAL
  const notes = store.notes.scrub

  const isDue = notes === undefined || notes.pass !== undefined || isOlder(notes.beganMs, passMs)
  if (isDue) await runPass(context, settings, signal)
  return Math.min(passMs / 10, MAX_PAUSE_MS)
}

async function runPass(context: ScrubContext, settings: ScrubSettings, signal: AbortSignal): Promise<void> {
  const { consensus, logger, reconciler, store } = context
  const notes = store.notes.scrub
  const beganMs = notes?.pass === undefined ? Date.now() : notes.beganMs
  const after = notes?.pass && parseCid(notes.pass.after)
  let oldestMs = notes?.pass?.oldestMs ?? beganMs
  let copies = 0

  for await (const { records } of pinsetPages(consensus, { after, pagePins: PAGE_PINS, signal })) {
    const found = await findCopies(context, records, signal)
    const due = new Set(found.filter(({ checkedMs }) => isCheckDue(checkedMs, settings)))
    const rechecked = await scrubSmall(context, [...due], settings, signal)

    for (const copy of found) {
      const { pin, checkedMs } = copy
      const newMs = due.has(copy) ? (rechecked.get(pin) ?? (await scrubOne(context, pin, settings, signal))) : undefined
      if (newMs !== undefined) copies += 1
      oldestMs = Math.min(oldestMs, newMs ?? checkedMs)
    }

    const pass = { after: String(records.at(-1)?.pin.cid), oldestMs }
    await store.note({ scrub: { ...notes, beganMs, pass } })
    await sleep(PAGE_PAUSE_MS, undefined, { signal, ref: false })
  }

  await store.note({ scrub: { beganMs, oldestMs } })
  if (copies > 0) logger.info('The scrub has checked the copies that were due', { copies })

  // The first start has compared everything.
  if (notes === undefined) return
  for await (const _ of reconciler.removeSurplus(signal)) await sleep(PAGE_PAUSE_MS, undefined, { signal, ref: false })
}

/** @throws when the IPFS node or the table does not work. The pass continues later. */
async function findCopies(
  context: ScrubContext,
  records: readonly PinRecord[],
  signal: AbortSignal,
): Promise<readonly Checked[]> {
  const { cursor, store, watch } = context
  const { error } = await watch.health()
  if (error !== NO_ERROR) throw new Error(error)

  const rows = await cursor.findCopies(
    records.map(({ pin }) => pin.cid),
    records,
  )
  if (store.failure !== null) throw store.failure
  const complete = records.flatMap(({ pin }, at) => (rows[at]?.mode ? { pin } : []))
  return await askNode(context, complete, signal)
}

/**
 * Returns the copies that the node reports as complete, with their sizes and check times. Records the others as lost.
 */
async function askNode(
  context: ScrubContext,
  asked: readonly Pick<Checked, 'pin'>[],
  signal: AbortSignal,
): Promise<readonly Checked[]> {
  const pins = asked.map(({ pin }) => pin)
  const copies = await context.ipfs.copies(pins, { signal })

  const losses = copies.flatMap(({ state }, at) => (state === 'complete' ? [] : { cid: (pins[at] as Pin).cid, state }))
  if (context.reconciler.isCompared) await context.verifier.lost(losses)
  return pins.flatMap((pin, at) => (copies[at]?.state === 'complete' ? { ...copies[at], pin } : []))
}

/**
 * Checks the small copies together. After damage or an error, the remaining copies need checks of their own.
 *
 * @returns the new time of the oldest check in each copy that has passed.
 */
async function scrubSmall(
  context: ScrubContext,
  due: readonly Checked[],
  settings: ScrubSettings,
  signal: AbortSignal,
): Promise<ReadonlyMap<Pin, number>> {
  const { ipfs, logger } = context
  const small = due.filter(({ pin, bytes }) => pin.mode === 'recursive' && bytes <= MAX_BATCHED_BYTES)
  if (ipfs.recheck === undefined || small.length === 0) return new Map()

  const roots = small.map(({ pin }) => pin.cid)
  await ipfs.recheck(roots, await prepareCheck(roots.length, settings, signal)).catch((err: unknown) => {
    signal.throwIfAborted()
    logger.debug('The scrub cannot check many copies together', { err })
  })

  const passed = (await askNode(context, small, signal)).filter(({ checkedMs }) => !isCheckDue(checkedMs, settings))
  return new Map(passed.map(({ pin, checkedMs }) => [pin, checkedMs]))
}

/** @returns the new time of the oldest check in this copy. Undefined: the copy was not checked. */
async function scrubOne(
  context: ScrubContext,
  pin: Pin,
  settings: ScrubSettings,
  signal: AbortSignal,
): Promise<number | undefined> {
  const { logger, verifier, watch } = context
  const { error } = await watch.health()
  if (error !== NO_ERROR) throw new Error(error)

  const options = await prepareCheck(1, settings, signal)
  try {
    const { copy } = await verifier.verify(pin, { ...options, repairTimeoutMs: REPAIR_MS })
    return copy.state === 'complete' ? copy.checkedMs : Date.now()
  } catch (err) {
    // One copy must not keep the scrub from the others.
    signal.throwIfAborted()
    logger.warn('The scrub cannot check a copy; it tries again later', { cid: pin.cid.toString(), err })
    return undefined
  }
}

/** Waits until the rate limit allows this many pins, and returns the options for their check. */
async function prepareCheck(
  pins: number,
  { intervalMs, bytesPerSecond }: ScrubSettings,
  signal: AbortSignal,
): Promise<Omit<VerifyOptions, 'repairTimeoutMs'>> {
  await sleep(((pins * PIN_BYTES) / bytesPerSecond) * 1000, undefined, { signal, ref: false })
  // Skip the blocks that were read for another version, or before an interruption.
  return { sinceMs: Date.now() - intervalMs / 2, maxBytesPerSecond: bytesPerSecond, signal }
}

function isCheckDue(checkedMs: number, { intervalMs }: ScrubSettings): boolean {
  return isOlder(checkedMs, intervalMs * (1 - 1 / PASSES_PER_INTERVAL))
}

/** A time in the future comes from a clock that was wrong, so it counts as old. */
function isOlder(timeMs: number, ageMs: number): boolean {
  const nowMs = Date.now()
  return timeMs > nowMs || nowMs - timeMs >= ageMs
}
