/** The components and settings of the pin tracker. All its parts share them. */
import type { AbortOptions, AccessChanges, Consensus, IpfsConnector, Logger, Pin, Rpc } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { MemberReports } from '../members/member-reports.ts'
import type { IpfsConnections } from '../monitor/ipfs-connections.ts'
import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import type { WritePace } from '../monitor/write-pace.ts'
import type { CopyReporter } from '../provenance/copy-reporter.ts'
import type { ChangedPins } from './changed-pins.ts'
import type { CopyStore } from './copy-store.ts'

export interface PinTrackerComponents {
  readonly consensus: Consensus
  readonly ipfs: IpfsConnector
  /** Undefined for a node that cannot keep content from outsiders. */
  readonly access?: AccessSource | undefined
  readonly watch: IpfsWatch
  readonly ipfsConnections?: Pick<IpfsConnections, 'own'>
  /** Without the reports, the tracker asks the members about every pin. */
  readonly reports?: Pick<MemberReports, 'current'>
  /** See `findRemovedSizes`. Without it, no content counts as removed. */
  readonly findRemovedSizes?: (cids: readonly CID[], options: AbortOptions) => Promise<readonly (number | undefined)[]>
  /** Without it, the tracker reports only sizes. */
  readonly reporter?: CopyReporter
  readonly rpc: Pick<Rpc, 'call' | 'handle'>
  readonly logger: Logger
}

/** The changes of access that the IPFS node needs. The tracker makes one call at a time. */
export interface AccessSource {
  /**
   * @param wake - called when `prepare` has work.
   * @returns the functions that end this.
   */
  subscribe(wake: () => void): readonly (() => void)[]
  /**
   * Gives the node everything that cannot wait for a batch of pins. The peer must have caught up, because a pin may
   * have become private.
   *
   * @returns the time until this is due again.
   */
  prepare(signal: AbortSignal): Promise<number>
  /** Whether `take` has changes. */
  readonly hasChanges: boolean
  /** The changes for the next batch. Call `finish` after that batch. */
  take(): AccessChanges | undefined
  finish(outcome: { readonly isStored: boolean }): void
}

export interface TrackerContext extends PinTrackerComponents {
  readonly reporter: CopyReporter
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
  /** The pause between two looks at the quotas of stopped pins. */
  quotaPauseMs: 1_000,
  /** Null: no scrub. */
  scrub: null as ScrubSettings | null,
}
