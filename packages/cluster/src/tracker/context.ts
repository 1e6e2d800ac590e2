/** What all parts of the pin tracker share. */
import type { Consensus, IpfsConnector, Logger, PinRecord, Rpc } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { MemberReports } from '../members/member-reports.ts'
import type { IpfsConnections } from '../monitor/ipfs-connections.ts'
import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import type { WritePace } from '../monitor/write-pace.ts'
import type { Row } from './copy-row.ts'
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
  /**
   * The row of each CID, in order, with all changes of the pinset that have come so far. It includes the rows of new
   * pins, and a finished row for a complete copy that the table does not list.
   *
   * @param records - of these CIDs, from the pinset.
   */
  readonly findRows: (
    cids: readonly CID[],
    records: readonly (PinRecord | undefined)[],
  ) => Promise<readonly (Row | undefined)[]>
  /** Aborted when the tracker stops. */
  readonly stopping: AbortSignal
  /** Call this when a row may have become due, or a step may have become possible. */
  readonly wake: () => void
}
