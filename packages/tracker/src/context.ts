/** The components and settings of the pin tracker. Each of its parts picks the ones that it needs. */
import type { AbortOptions, Consensus, IpfsConnector, Logger, Pin, PinRecord, Rpc } from '@pinset/interface'
import type { IpfsConnections, IpfsWatch, MemberReports, WritePace } from '@pinset/members'
import type { CID } from 'multiformats/cid'

import type { ChangedPins } from './changed-pins.ts'
import type { CopyStore } from './store/copy-store.ts'

/** Writes the size and the provenance of complete copies into the log. */
export interface CopyReports {
  /** Whether the log lacks something that a complete copy on this peer can tell. */
  isNeeded(record: PinRecord): boolean
  /** Whether a report of this peer may make the pin public. */
  mayPublish(record: PinRecord): boolean
  /** Returns for each copy whether it needs no further report. `bytes` is its exact size, if that is known. */
  report(
    copies: readonly { readonly record: PinRecord; readonly bytes?: number | undefined }[],
    signal: AbortSignal,
  ): Promise<boolean[]>
  /** Reports the pins whose root block is an upload. They need no complete copy. */
  reportUploads(records: readonly PinRecord[], signal: AbortSignal): Promise<void>
}

type FindRemovedSizes = (cids: readonly CID[], options: AbortOptions) => Promise<readonly (number | undefined)[]>

export interface PinTrackerComponents {
  readonly consensus: Consensus
  readonly ipfs: IpfsConnector
  /** Called before each batch of changes, so that the node learns at the same time which of them are public. */
  readonly onBatch?: (() => void) | undefined
  readonly watch: IpfsWatch
  readonly ipfsConnections?: Pick<IpfsConnections, 'own'> | undefined
  /** Without the reports, the tracker asks the members about every pin. */
  readonly reports?: Pick<MemberReports, 'current'> | undefined
  /** See `findRemovedSizes`. Without it, no content counts as removed. */
  readonly findRemovedSizes?: FindRemovedSizes | undefined
  readonly reporter: CopyReports
  readonly rpc: Pick<Rpc, 'call' | 'handle'>
  readonly logger: Logger
}

export interface TrackerContext extends PinTrackerComponents {
  readonly settings: TrackerSettings
  readonly store: CopyStore
  readonly pace: WritePace
  /** Pins whose content arrives, has arrived, or was removed, and pins that have failed. */
  readonly changed: ChangedPins
  /** Aborted when the tracker stops. */
  readonly stopping: AbortSignal
  /** Call this when a row has changed or may have become due, or a step may have become possible. */
  readonly wake: () => void
}

export interface ScrubSettings {
  /** A copy is checked when its last check is this old. */
  readonly intervalMs: number
  readonly bytesPerSecond: number
}

export interface PinTrackerInit extends Partial<typeof TRACKER_DEFAULTS> {
  /** The folder of the table of copies. */
  readonly directory: string
  /** The number of attempts that may run at the same time, for each of the `ATTEMPT_STEPS`. */
  readonly concurrency: number
  /** Whether this peer has to pin the content. */
  readonly isAllocatedHere: (pin: Pin) => boolean
}

type TrackerSettings = Readonly<Required<PinTrackerInit>>

export const TRACKER_DEFAULTS = {
  /** The pause before the first retry. It doubles up to `maxRetryDelayMs`. */
  retryDelayMs: 1_000,
  maxRetryDelayMs: 300_000,
  /** How long the first attempt may run while others wait. */
  firstSliceMs: 2_000,
  /** After this time without data, the status of a pin says so. */
  silentMs: 10_000,
  /** How long each holder of a pin waits for the one before it to report its copy. */
  reportTurnMs: 2_000,
  /** The pause between two checks of the quotas of stopped pins. */
  quotaPauseMs: 1_000,
  /** Null: no scrub. */
  scrub: null as ScrubSettings | null,
}
