/** What a feature gets from a peer, and what it adds. "Add a feature" in ARCHITECTURE.md has an example. */
import type { FeatureRoutes, Website } from '@pinset/api'
import type { Extension, ExtensionHost } from '@pinset/consensus/internal'
import type {
  Cluster,
  Consensus,
  FeatureProblem,
  IpfsConnector,
  Logger,
  OwnedName,
  PeerId,
  Rpc,
  Startable,
} from '@pinset/interface'
import type { MemberReports } from '@pinset/members'
import type { PrivateContent, VisibilityGate } from '@pinset/privacy'
import type { PinTracker } from '@pinset/tracker'

import type { ServedVersions } from './versions/served-versions.ts'

export interface Feature {
  /** Its replicated tables, and the command that changes them. */
  readonly extension?: Extension
  /** Runs at each start of a peer. It must not start anything: the peer starts the returned `workers`. */
  create(peer: PeerParts): FeatureParts
}

/** The parts of a peer that features may use. They have the data of all owners. */
export interface PeerParts {
  readonly peerId: PeerId
  readonly consensus: Consensus & ExtensionHost
  readonly cluster: Cluster
  readonly rpc: Rpc
  readonly ipfs: Pick<IpfsConnector, 'publishRecord' | 'resolveName'>
  readonly tracker: Pick<PinTracker, 'complete' | 'pace'>
  readonly reports: Pick<MemberReports, 'current' | 'get'>
  readonly privateContent: Pick<PrivateContent, 'mayLeave'>
  readonly gate: Pick<VisibilityGate, 'admit'>
  readonly served: ServedVersions
  readonly logger: Logger
}

/** `problems` and the functions after it must be cheap, and must need no quorum. */
export interface FeatureParts {
  readonly routes?: FeatureRoutes
  /** The peer starts them after the core, and stops them before it. */
  readonly workers?: readonly Startable[]
  /** For status, alerts and metrics. A user who sees only one owner does not get them. */
  problems?(): readonly FeatureProblem[]
  /** For `GET /metrics`. */
  gauges?(): readonly FeatureGauge[]

  /** For the public gateway: the website for the header `Host` of a request. */
  findWebsite?(host: string): Website | undefined
  /** For the public gateway: the name whose versions `/ipns/ROOT` shows. */
  findName?(root: string): OwnedName | undefined
  /** For the public gateway: the signed records of a key, the best one first. */
  findRecords?(ipnsName: string): readonly KnownRecord[] | Promise<readonly KnownRecord[]>
}

/** A metric for Prometheus. */
export interface FeatureGauge {
  readonly name: `pinset_${string}`
  readonly help: string
  /** One number, or one for each set of labels. */
  readonly value: number | readonly (readonly [labels: Readonly<Record<string, string>>, number])[]
}

/** An IPNS record, and the name that has its content. */
export interface KnownRecord extends OwnedName {
  readonly bytes: Uint8Array
  readonly expiresMs: number
  readonly headers?: Readonly<Record<string, string>>
}
