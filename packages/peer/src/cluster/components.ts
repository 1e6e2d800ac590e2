/** The parts that the `Cluster` of a peer needs. */
import type { Consensus, Dialer, Invitations, IpfsConnector, Rpc, Users } from '@pinset/interface'
import type { Transport } from '@pinset/transport'

import type { Allocator } from '../allocation/allocator.ts'
import type { Backups } from '../backups/backups.ts'
import type { ClusterSecret } from '../cluster-secret.ts'
import type { IpfsWatch } from '../ipfs-watch.ts'
import type { IpfsConnections } from '../members/ipfs-connections.ts'
import type { Counters } from '../metrics/counters.ts'
import type { MetricsInit } from '../metrics/metrics-text.ts'
import type { PinTracker } from '../pin-tracker/pin-tracker.ts'

export interface ClusterComponents {
  readonly consensus: Consensus
  readonly backups: Pick<Backups, 'status'>
  readonly users: Users
  readonly invitations: Invitations
  readonly secret: Pick<ClusterSecret, 'renew'>
  readonly allocator: Allocator
  readonly tracker: PinTracker
  readonly ipfs: IpfsConnector
  readonly watch: IpfsWatch
  readonly ipfsConnections: IpfsConnections
  readonly counters: Counters
  readonly rpc: Rpc
  readonly dialer: Dialer & Pick<Transport, 'traffic'>
}

export interface ClusterInit extends MetricsInit {
  readonly tags: Readonly<Record<string, string>>
  /** Time limit for a new peer to answer as a member. @default 5000 */
  readonly newcomerWaitMs?: number
}
