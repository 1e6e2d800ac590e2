/** The parts that the `Cluster` of a peer needs. */
import type { ExtensionHost } from '@pinset/consensus/internal'
import type {
  AbortOptions,
  Advise,
  BackupStatus,
  Cluster,
  Committed,
  Consensus,
  Dialer,
  FeatureProblem,
  Invitations,
  IpfsWithoutCollection,
  Logger,
  PeerId,
  Rpc,
  Users,
} from '@pinset/interface'
import type { IpfsConnections, IpfsWatch, MemberReports } from '@pinset/members'
import type { Allocator, Pool, PoolContent } from '@pinset/placement'
import type { PrivateContent, PublicContent, VisibilityGate } from '@pinset/privacy'
import type { PinTracker } from '@pinset/tracker'
import type { Transport } from '@pinset/transport'

/** Each file of this package picks the components that it needs. */
export type ClusterComponents = CoreComponents & NodeComponents & ContentComponents & PeerServices

/** The replicated state, and the connections to the other members. */
interface CoreComponents {
  readonly consensus: Consensus & ExtensionHost
  /** The same as consensus has. */
  readonly advise?: Advise
  readonly rpc: Rpc
  readonly dialer: Dialer & Pick<Transport, 'connectionReports' | 'dialProblem' | 'traffic'>
  readonly reports: MemberReports
  /** The free space on the disk of the log. */
  readonly freeLogBytes: () => Promise<number>
  readonly logger: Logger
}

/** The IPFS node of this peer, and the parts that watch and fill it. */
interface NodeComponents {
  readonly ipfs: IpfsWithoutCollection
  readonly watch: IpfsWatch
  readonly ipfsConnections: IpfsConnections
  readonly tracker: PinTracker
}

/** The parts that decide where content is stored, and who may read it. */
interface ContentComponents {
  readonly allocator: Allocator
  readonly pool: Pick<
    Pool,
    'hasAllBlocks' | 'importEntries' | 'measureNamedPeers' | 'parts' | 'planAgain' | 'storedPins' | 'withPlacement'
  >
  readonly content: PoolContent
  readonly gate: VisibilityGate
  readonly privateContent: Pick<PrivateContent, 'mayLeave'>
  readonly publicContent: Pick<PublicContent, 'parentOf' | 'search'>
}

/** The services of `@pinset/peer`. The `Cluster` mostly passes calls on to them. */
interface PeerServices {
  readonly users: Users
  readonly invitations: Invitations
  readonly secret: { readonly renew: Cluster['newSecret'] }
  readonly backups: { readonly status: BackupStatus | undefined; readonly create: Cluster['backup'] }
  readonly counters: {
    /** Counts the result of a write when it is known, and passes it on. */
    write<Value extends { readonly kind: string }>(write: Promise<Committed<Value>>): Promise<Committed<Value>>
  }
  /** The metrics of the peer, in the text format of Prometheus. */
  readonly metrics: (options?: AbortOptions) => Promise<string>
  readonly featureProblems: () => readonly FeatureProblem[]
}

export interface ClusterInit {
  readonly peerId: PeerId
  readonly name: string
  /** The version of Pinset. */
  readonly version: string
  readonly tags: Readonly<Record<string, string>>
  /** The public gateway gets its URL later, when it listens. */
  readonly gateway?: { readonly url?: string }
  /**
   * Time limit for a new peer to answer as a member.
   *
   * @default 5000
   */
  readonly newcomerWaitMs?: number
}
