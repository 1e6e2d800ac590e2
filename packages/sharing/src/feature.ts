/** What a feature gets from a peer, and what it adds. "Add a feature" in ARCHITECTURE.md has an example. */
import type { FeatureRoutes } from '@pinset/api'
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
  Scope,
  Startable,
} from '@pinset/interface'
import type { MemberReports } from '@pinset/members'
import type { PrivateContent, VisibilityGate } from '@pinset/privacy'
import type { Table } from '@pinset/replica'
import type { PinTracker } from '@pinset/tracker'

import type { ServedVersions } from './versions/served-versions.ts'

export interface Feature {
  /** Its replicated tables, and the command that changes them. */
  readonly extension?: Extension | GrantingExtension
  /** Runs at each start of a peer. It must not start anything: the peer starts the returned `workers`. */
  create(peer: PeerParts): FeatureParts
}

/** An extension with rows that grant access, such as the right to read a website. */
export interface GrantingExtension<Command = unknown> extends Extension<Command> {
  /** Those of `tables` whose rows grant access. */
  readonly grants: readonly GrantTable<unknown>[]
  /** Returns the key of the row whose access this command may revoke. */
  restricts(command: Command): string | undefined
}

/** It is synced, so that no crash undoes a removal. */
export type GrantTable<Value> = Table<Value> & { readonly inMemory: true; readonly sync: true }

/**
 * The parts of a peer that features may use. They have the data of all owners. While a restored cluster is on hold, all
 * writes, `gate.admit` and `ipfs.publishRecord` fail with `OnHoldError`.
 */
export interface PeerParts {
  readonly peerId: PeerId
  readonly consensus: FeatureConsensus
  /**
   * Like `consensus`, but an administrator may also write during a hold. Use it for a route that removes what the
   * backup has brought back.
   *
   * @param call - the argument of the route's handler.
   */
  readonly despiteHold: (call: FeatureCaller) => FeatureConsensus
  readonly cluster: Pick<
    Cluster,
    | 'addVersion'
    | 'changeRequest'
    | 'content'
    | 'createImportStream'
    | 'denylist'
    | 'id'
    | 'pinMany'
    | 'retry'
    | 'unpin'
  >
  readonly rpc: Rpc
  readonly ipfs: Pick<IpfsConnector, 'publishRecord' | 'resolveName'>
  readonly tracker: Pick<PinTracker, 'complete' | 'pace'>
  readonly reports: Pick<MemberReports, 'current' | 'get'>
  readonly privateContent: Pick<PrivateContent, 'mayLeave'>
  readonly gate: Pick<VisibilityGate, 'admit'>
  readonly served: ServedVersions
  readonly logger: Logger
}

/** `time` is the only clock of a feature's ports. Use it to delete by date, because it waits after a jump. */
export type FeatureConsensus = FeatureTables &
  Pick<Consensus, 'events' | 'find' | 'followChanges' | 'state' | 'waitForSync'> &
  Pick<Consensus, 'isOnHold' | 'leader' | 'ready' | 'status' | 'time'> &
  Pick<Consensus & ExtensionHost, 'logChange' | 'logQuota' | 'logUnpins'>

/** `all` and `range` leave out the rows of `GrantingExtension.grants` that an unapplied log entry may revoke. */
export interface FeatureTables extends Pick<ExtensionHost, 'all' | 'range'> {
  /** Like `all`, but leaves out nothing. Use it for lists and messages, never to grant access. */
  allApplied<Value>(table: Table<Value>): ReadonlyMap<string, Value>
}

export interface FeatureCaller {
  readonly scope: Scope
  readonly signal: AbortSignal
}

/** `problems` and the functions after it must be cheap, and must need no quorum. */
export interface FeatureParts {
  readonly routes?: FeatureRoutes
  /** The peer starts them after the core, but not during a hold. It stops them before the core, started or not. */
  readonly workers?: readonly Startable[]
  /** Like `workers`, but they only watch and report, so they also run during a hold. */
  readonly monitors?: readonly Startable[]
  /** For status, alerts and metrics. A user who sees only one owner does not get them. */
  problems?(): readonly FeatureProblem[]
  /** For `GET /metrics`. */
  gauges?(): readonly FeatureGauge[]

  /** For the public gateway: the website for the header `Host` of a request. */
  findWebsite?(host: string): FeatureWebsite | undefined
  /** For the public gateway: the name whose versions `/ipns/ROOT` shows. */
  findName?(root: string): OwnedName | undefined
  /** For the public gateway: the signed records of a key, the best one first. */
  findRecords?(ipnsName: string): readonly KnownRecord[] | Promise<readonly KnownRecord[]>
}

/** A name with a host name of its own. The peer chooses its version. */
export interface FeatureWebsite {
  /** In the form that deny rules have. */
  readonly host: string
  /** Returns the name that the host serves now, if there is one. */
  findName(): OwnedName | undefined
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
