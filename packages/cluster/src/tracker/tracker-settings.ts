/** The settings of the pin tracker. */
import type { Pin } from '@pinset/interface'

export interface ScrubSettings {
  /** A copy is checked when its last check is this old. */
  readonly intervalMs: number
  readonly bytesPerSecond: number
}

export interface PinTrackerInit extends Partial<typeof TRACKER_DEFAULTS> {
  /** The folder of the table of copies. */
  readonly directory: string
  /** The number of attempts that may run at the same time, for each queue. */
  readonly concurrency: number
  /** Whether this peer has to pin the content. */
  readonly isAllocatedHere: (pin: Pin) => boolean
}

export type TrackerSettings = Readonly<Required<PinTrackerInit>>

export const TRACKER_DEFAULTS = {
  /** The pause before the first retry. It doubles up to `maxRetryDelayMs`. */
  retryDelayMs: 1_000,
  maxRetryDelayMs: 300_000,
  /** The pause between two comparisons of the whole pinset with a Kubo, whose pins other programs can change. */
  reconcileIntervalMs: 3_600_000,
  /** How long the first attempt may run while others wait. */
  firstSliceMs: 2_000,
  /** After this time without data, the status of a pin says so. */
  silentMs: 10_000,
  /** How long a check of the bytes counts for `check`. */
  freshMs: 600_000,
  /** How long each holder of a pin waits for the one before it to record the size. */
  sizeTurnMs: 2_000,
  /** The pause between two looks at the quotas of stopped pins. */
  quotaPauseMs: 1_000,
  /** Null: no scrub. */
  scrub: null as ScrubSettings | null,
}
