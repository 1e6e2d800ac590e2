/** What all parts of the pin tracker share. */
import type { Consensus, IpfsConnector, Logger, Rpc } from '@pinset/interface'

import type { MemberReports } from '../members/member-reports.ts'
import type { IpfsConnections } from '../monitor/ipfs-connections.ts'
import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import type { WritePace } from '../monitor/write-pace.ts'
import type { ChangedPins } from './changed-pins.ts'
import type { CopyTable } from './copy-table.ts'
import type { TrackerSettings } from './tracker-settings.ts'

export interface PinTrackerComponents {
  readonly consensus: Consensus
  readonly ipfs: IpfsConnector
  readonly watch: IpfsWatch
  readonly ipfsConnections?: Pick<IpfsConnections, 'own'>
  /** Without the reports, the tracker asks the members about every pin. */
  readonly reports?: Pick<MemberReports, 'current'>
  readonly rpc: Pick<Rpc, 'call' | 'handle'>
  readonly logger: Logger
}

export interface TrackerContext extends PinTrackerComponents {
  readonly settings: TrackerSettings
  readonly table: CopyTable
  readonly pace: WritePace
  /** Pins whose content arrives, has arrived, or was removed, and pins that have failed. */
  readonly changed: ChangedPins
  /** Aborted when the tracker stops. */
  readonly stopping: AbortSignal
  /** Call this when a row has changed or may have become due, or a step may have become possible. */
  readonly wake: () => void
}
