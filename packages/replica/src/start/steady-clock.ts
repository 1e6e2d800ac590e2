/**
 * A clock for deletions. It shows the time of the system, but follows a jump only after the jump has lasted.
 *
 * Only the time during which the peer runs is certain. So a shutdown or a suspend is a jump too: it looks the same as a
 * start with a wrong clock. A file keeps the time and the rest of the wait across restarts. An idle peer does not
 * write this file, so after a crash its idle time counts as a jump.
 */
import { repeat } from '@pinset/resources'
import type { StateFile } from '@pinset/storage'
import * as z from 'zod'

import type { Clock } from '../ports.ts'

const DAY_MS = 86_400_000
/** Smaller jumps count at once. */
const TOLERANCE_MS = 300_000
/**
 * A jump has to last as long as it is large, but at most this long. To stay ahead deletes nothing, so a jump back can
 * wait longer.
 */
const MAX_WAIT_MS = { ahead: DAY_MS, back: 30 * DAY_MS }
const SAVE_PAUSE_MS = 120_000

const storedReading = z.object({
  /** Unix milliseconds. */
  timeMs: z.number(),
  /** The jump that does not count yet. Negative: back. 0: none. */
  jumpMs: z.number(),
  /** How much longer the jump has to last. */
  waitMs: z.number(),
})
type Reading = Readonly<z.output<typeof storedReading>>

export interface SteadyClock {
  /** Unix milliseconds. */
  readonly nowMs: () => number
  readonly stop: () => Promise<void>
}

interface SteadyClockInit {
  readonly file: StateFile
  /** The last time that this peer knows if there is no file. 0: none. */
  readonly knownMs: number
  /** The index of the stored state. The peer is idle while it stays the same. */
  readonly appliedIndex: () => number
}

export async function startSteadyClock(
  clock: Clock,
  { file, knownMs, appliedIndex }: SteadyClockInit,
): Promise<SteadyClock> {
  let reading = (await file.read((json) => storedReading.parse(json))) ?? {
    timeMs: knownMs || clock.wallMs(),
    jumpMs: 0,
    waitMs: 0,
  }
  let readAtMs = clock.nowMs()

  const nowMs = (): number => {
    const beforeMs = readAtMs
    readAtMs = clock.nowMs()
    reading = advance(reading, readAtMs - beforeMs, clock.wallMs())
    return Math.floor(reading.timeMs)
  }

  let saved = { index: 0, jumpMs: 0 }
  const save = async (): Promise<void> => {
    nowMs()
    saved = { index: appliedIndex(), jumpMs: reading.jumpMs }
    await file.write(reading)
  }

  const saveUnlessIdle = async (): Promise<void> => {
    nowMs()
    if (appliedIndex() !== saved.index || reading.jumpMs !== 0 || saved.jumpMs !== 0) await save()
  }

  void save()
  const stopSaving = repeat(clock, SAVE_PAUSE_MS, saveUnlessIdle)
  return { nowMs, stop: () => stopSaving().then(save) }
}

function advance(before: Reading, elapsedMs: number, wallMs: number): Reading {
  const timeMs = before.timeMs + elapsedMs
  const gapMs = wallMs - timeMs
  if (Math.abs(gapMs) <= TOLERANCE_MS) return { timeMs: wallMs, jumpMs: 0, waitMs: 0 }
  const direction = Math.sign(gapMs)
  if (direction !== Math.sign(before.jumpMs)) {
    const waitMs = Math.min(Math.abs(gapMs), direction > 0 ? MAX_WAIT_MS.ahead : MAX_WAIT_MS.back)
    return { timeMs, jumpMs: gapMs, waitMs }
  }
  // Only the part that has lasted all the time counts. A further jump waits for its own turn, so daily suspends do not
  // stop this clock.
  const jumpMs = direction * Math.min(Math.abs(gapMs), Math.abs(before.jumpMs))
  const waitMs = before.waitMs - elapsedMs
  return waitMs > 0 ? { timeMs, jumpMs, waitMs } : advance({ timeMs: timeMs + jumpMs, jumpMs: 0, waitMs: 0 }, 0, wallMs)
}
