/** The settings of the pin tracker. */
import type { Pin } from '@pinset/interface'

export interface ScrubSettings {
  /** A copy is checked when its last check is this old. */
  readonly intervalMs: number
  readonly bytesPerSecond: number
}

export interface PinTrackerInit {
  /** The folder of the table of copies. */
  readonly directory: string
  /** The number of attempts that may run at the same time, for each queue. */
  readonly concurrency: number
  /** Whether this peer has to pin the content. */
  readonly isAllocatedHere: (pin: Pin) => boolean
  /** The pause before the first retry. It doubles up to `maxRetryDelayMs`. @default 1000 */
  readonly retryDelayMs?: number
  /** @default 300000 */
  readonly maxRetryDelayMs?: number
  /** The pause between two comparisons of the whole pinset with the IPFS node. @default 3600000 */
  readonly reconcileIntervalMs?: number
  /** How long the first attempt may run while others wait. @default 2000 */
  readonly firstSliceMs?: number
  /** After this time without data, the status of a pin says so. @default 10000 */
  readonly silentMs?: number
  /** How long a check of the bytes counts for `check`. @default 600000 */
  readonly freshMs?: number
  /** How long each holder of a pin waits for the one before it to record the size. @default 2000 */
  readonly sizeTurnMs?: number
  /** The pause between two looks at the quotas of stopped pins. @default 1000 */
  readonly quotaPauseMs?: number
  /** Null: no scrub. @default null */
  readonly scrub?: ScrubSettings | null
}

export type TrackerSettings = Required<PinTrackerInit>

export const TRACKER_DEFAULTS = {
  retryDelayMs: 1_000,
  maxRetryDelayMs: 300_000,
  reconcileIntervalMs: 3_600_000,
  firstSliceMs: 2_000,
  silentMs: 10_000,
  freshMs: 600_000,
  sizeTurnMs: 2_000,
  quotaPauseMs: 1_000,
  scrub: null,
} satisfies Partial<PinTrackerInit>
