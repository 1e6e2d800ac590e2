/** The settings of the pin tracker. */
import type { Pin } from '@pinset/interface'

import type { ScrubSettings } from './scrubber.ts'

export interface PinTrackerInit {
  /** The number of jobs that may run at the same time, for each queue. */
  readonly concurrency: number
  /** Whether this peer has to pin the content. */
  readonly isAllocatedHere: (pin: Pin) => boolean
  /** The pause before the first retry. It doubles up to `maxRetryDelayMs`. @default 1000 */
  readonly retryDelayMs?: number
  /** @default 300000 */
  readonly maxRetryDelayMs?: number
  /** The pause between two comparisons of the whole pinset with the IPFS node. @default 3600000 */
  readonly reconcileIntervalMs?: number
  /** Time until a temporary pin is removed that no upload of this process uses. @default 600000 */
  readonly uploadDelayMs?: number
  /** How long a new pin may run while others wait. @default 2000 */
  readonly newSliceMs?: number
  /** After this time without data, the status of a pin says so. @default 10000 */
  readonly silentMs?: number
  /** The number of jobs that may wait in memory, for each queue. @default 1000 */
  readonly capacity?: number
  /** The pause between two writes to disk. Most pins are complete before the next write, and need no row. @default 100 */
  readonly writePauseMs?: number
  /** How long a check of the bytes counts for `check`. @default 600000 */
  readonly freshMs?: number
  /** How long each holder of a pin waits for the one before it to record the size. @default 2000 */
  readonly sizeTurnMs?: number
  /** The pause between two looks at the quotas of stopped pins. @default 1000 */
  readonly quotaPauseMs?: number
  /** Null: no scrub. @default null */
  readonly scrub?: ScrubSettings | null
}

export const TRACKER_DEFAULTS = {
  retryDelayMs: 1_000,
  maxRetryDelayMs: 300_000,
  reconcileIntervalMs: 3_600_000,
  uploadDelayMs: 600_000,
  newSliceMs: 2_000,
  silentMs: 10_000,
  capacity: 1_000,
  writePauseMs: 100,
  freshMs: 600_000,
  sizeTurnMs: 2_000,
  quotaPauseMs: 1_000,
  scrub: null,
} satisfies Partial<PinTrackerInit>
