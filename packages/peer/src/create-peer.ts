/** Starts a peer in three steps: its core, the parts that keep content, and the `Cluster` that the API calls. */
import { forgetOldRemovals, releaseOldVersions } from '@pinset/catalog'
import { createCluster } from '@pinset/cluster'
import { advise } from '@pinset/endpoints'
import type { Cluster, IpfsRpc, LeaderTask, PeerId, Startable } from '@pinset/interface'
import { KuboConnector } from '@pinset/ipfs-connector'
import { MemberReports, watchLastSeen, watchMembers } from '@pinset/members'
import { parseDuration } from '@pinset/model'
import { Allocator, Pool } from '@pinset/placement'
import { type PublicContent, VisibilityGate } from '@pinset/privacy'
import type { Owned } from '@pinset/replica/internal'
import { SYSTEM_CLOCK } from '@pinset/resources'
import { Features } from '@pinset/sharing'
import { LevelEnvironment } from '@pinset/storage'
import { createTunnels, TUNNEL_PROTOCOL, type TunnelParts, UploadLimit } from '@pinset/tunnel'

import { createInvitations } from './auth/invitations.ts'
import { RemovalMarker } from './auth/removal-marker.ts'
import { ClusterUsers, localToken } from './auth/users.ts'
import { startBackups } from './backups/backups.ts'
import { type Content, createContent } from './create-content.ts'
import { type Core, type CoreStartOptions, createCore } from './create-core.ts'
import { journalChanges } from './journal.ts'
import { Counters } from './metrics/counters.ts'
import { metricsText } from './metrics/metrics-text.ts'
import { RecentDepartures } from './metrics/recent-departures.ts'
import type { PeerOptions } from './peer-options.ts'
import { ClusterSecret } from './repo/cluster-secret.ts'
import { freeBytesOf, waitForWritableDisk } from './repo/disk-check.ts'
import { startIpfsNode } from './start-ipfs.ts'
import { VERSION } from './version.ts'

/** A peer whose parts run. The HTTP API is separate. */
export interface Peer {
  readonly peerId: PeerId
  readonly cluster: Cluster
  readonly features: Features
  readonly counters: Counters
  /** The RPC API of the peer's Kubo, for the IPFS proxy. Undefined with the built-in node. */
  readonly ipfs: IpfsRpc | undefined
  /** What everybody may read. */
  readonly publicContent: Pick<PublicContent, 'open'>
  /** Shared by the tunnels, the built-in node and the public gateway. */
  readonly uploadLimit: UploadLimit | undefined
  /** Whoever starts the public gateway sets its URL here, for `PeerInfo.gateway`. */
  readonly gateway: { url?: string }
  /** See `ClusterUsers.pageToken`. */
  readonly pageToken: string
  readonly addresses: readonly string[]
  /**
   * Resolves when the peer has to be stopped and started again, because its database is damaged, its disk accepts
   * writes again, or it may create the cluster.
   */
  readonly ended: Promise<'damaged' | 'state-damaged' | 'is-writable' | 'founds'>
  /** As `Consensus.whileLeading`. */
  readonly whileLeading: (leaderTask: LeaderTask) => void
}

/**
 * Opens the storage, listens, takes part in consensus, and keeps the pinned content. Waits for a leader only if the
 * state is lost.
 *
 * @param owned - gets each started part. The caller stops them, also if a later part fails to start.
 */
export async function createPeer(options: PeerOptions, owned: Owned, start: CoreStartOptions): Promise<Peer> {
  const { directory, config, logger, createIpfsNode } = options
  const { peerId } = options.identity
  const counters = new Counters()
  const ended = Promise.withResolvers<Awaited<Peer['ended']>>()
  const environment = new LevelEnvironment(directory.path, {
    onSync: (durationMs) => counters.diskSynced(durationMs),
    logger,
  })

  const { uploadBytesPerSecond } = config.cluster
  const uploadLimit = uploadBytesPerSecond === undefined ? undefined : new UploadLimit(uploadBytesPerSecond)

  // The IPFS node is another process, so it can start at the same time as the core.
  const startingIpfs = startIpfsNode({ directory, config, logger, uploadLimit, createIpfsNode }, owned)
  const core: Core = await createCore(
    {
      environment,
      socketProtocol: TUNNEL_PROTOCOL,
      allocate: (pin) => allocator.allocate(pin),
      allocateAll: (shards) => allocator.allocateAll(shards),
      onMayCreateCluster: () => ended.resolve('founds'),
      onWaiting: start.onWaiting,
    },
    options,
    owned,
  )
  const { transport, consensus, rpc, storage } = core
  const { tunnels, bulk } = createTunnels(transport, { upload: uploadLimit })
  // Work for content shares the clock of the workers, so that tests can skip its pauses without disturbing Raft.
  const clock = { ...SYSTEM_CLOCK, wallMs: () => Date.now() }

  // A leader allocates pins from its first moment, and the start already causes events.
  const reports = new MemberReports({ consensus, rpc, clock })
  const repinAfterMs = parseDuration(config.cluster.repinAfter)
  const allocator = new Allocator({ consensus, rpc, reports, clock, logger }, { repinAfterMs })
  consensus.events.on('database:abandon', () => ended.resolve('damaged'))
  consensus.events.on('state:damage', () => ended.resolve('state-damaged'))
  counters.watch(consensus)
  const endJournal = journalChanges(consensus, peerId, logger)
  await core.start(start)

  const ipfsNode = await startingIpfs
  const removal = new RemovalMarker({ consensus, directory, logger })
  const content = await createContent(
    { transport, tunnels, bulk, consensus, rpc, environment, ipfsNode, reports, removal },
    options,
    owned,
  )
  const { cluster, features, gateway, pageToken, parts } = await createClusterParts(
    { core, tunnels, bulk, content, environment, reports, allocator, removal, counters },
    options,
    owned,
  )

  // The parts call each other, so none of them starts before all exist.
  await startInOrder(parts, owned)
  owned.push(async () => endJournal())

  // The leader asks all peers, also itself. So this peer must respond first.
  consensus.whileLeading(allocator.leaderTask, { runsOnHold: true })
  consensus.whileLeading(releaseOldVersions({ consensus, rpc, logger }))
  consensus.whileLeading(forgetOldRemovals({ consensus, logger }))

  const diskCheck = waitForWritableDisk([storage, content.tracker], [directory.consensus, directory.path], {
    report: () => ended.resolve('is-writable'),
    logger,
  })
  owned.push(() => diskCheck.stop())

  return {
    peerId,
    cluster,
    features,
    counters,
    gateway,
    pageToken,
    ipfs: content.ipfs instanceof KuboConnector ? content.ipfs : undefined,
    publicContent: content.publicContent,
    uploadLimit,
    addresses: transport.listenAddresses(),
    ended: ended.promise,
    whileLeading: (leaderTask) => consensus.whileLeading(leaderTask),
  }
}

interface ClusterComponents extends TunnelParts {
  readonly core: Core
  readonly content: Content
  readonly environment: LevelEnvironment
  readonly reports: MemberReports
  readonly allocator: Allocator
  readonly removal: RemovalMarker
  readonly counters: Counters
}

interface ClusterParts extends Pick<Peer, 'cluster' | 'features' | 'gateway' | 'pageToken'> {
  /** All parts above the core, in the order in which the caller must start them. */
  readonly parts: readonly Startable[]
}

async function createClusterParts(
  { core, tunnels, bulk, content, environment, reports, allocator, removal, counters }: ClusterComponents,
  { directory, config, identity: { peerId }, logger, bootstrap, extraFeatures }: PeerOptions,
  owned: Owned,
): Promise<ClusterParts> {
  const { transport, consensus, pinLog, rpc } = core
  const { ipfs, poolContent, watch, ipfsConnections, siblings, tracker, privateContent, publicContent } = content
  const self = { peerId, name: config.name, tags: config.tags, version: VERSION, gateway: {} }

  const unapplied = await consensus.unapplied()
  const users = new ClusterUsers(consensus, await localToken(directory), unapplied, removal)
  const invitations = createInvitations(consensus, () => transport.listenAddresses())
  const secret = new ClusterSecret({ consensus, directory, logger }, bootstrap)

  const everyMs = parseDuration(config.backups.every)
  const backups = startBackups(
    { consensus, logger },
    { directory: directory.backups, everyMs, keep: config.backups.keep },
  )
  owned.push(() => backups.stop())

  const lastSeen = await watchLastSeen({ consensus, rpc, dialer: transport, environment, logger })
  const members = watchMembers({ consensus, reports, connections: transport, tunnels, watch, logger }, peerId)

  const recentDepartures = new RecentDepartures(() => cluster.departures())
  const metrics: Cluster['metrics'] = (options) =>
    metricsText(
      {
        consensus,
        connections: transport,
        tracker,
        allocator,
        watch,
        ipfsConnections,
        recentDepartures,
        counters,
        backups,
        features,
      },
      { peerId, name: config.name, directory: directory.path },
      options,
    )
  const gate = new VisibilityGate({ consensus, pinLog, ipfs: poolContent, rpc, privateContent, tracker })
  const pool = new Pool(
    { consensus, rpc, bulk, ipfs, content: poolContent, watch, tracker, privateContent, allocator, reports, logger },
    peerId,
  )
  const cluster = createCluster(
    {
      consensus,
      advise,
      rpc,
      dialer: transport,
      ipfs,
      pool,
      content: poolContent,
      watch,
      ipfsConnections,
      tracker,
      privateContent,
      publicContent,
      gate,
      reports,
      allocator,
      users,
      invitations,
      secret,
      backups,
      counters,
      metrics,
      featureProblems: () => features.problems(),
      freeLogBytes: () => freeBytesOf(directory.consensus),
      logger,
    },
    self,
  )
  const features: Features = new Features(
    { peerId, consensus, unapplied, cluster, rpc, ipfs, tracker, reports, privateContent, gate, logger },
    extraFeatures,
  )

  // The cluster responds to other members with data of the tracker, so it starts after the tracker and stops before it.
  const parts = [
    lastSeen,
    removal,
    secret,
    watch,
    siblings,
    content.reporter,
    ...(content.roots ? [content.roots] : []),
    tracker,
    publicContent,
    pool,
    cluster,
    members,
    ...(content.permits ? [content.permits] : []),
    ...features.workers,
  ]

  return { cluster, features, gateway: self.gateway, pageToken: users.pageToken, parts }
}

async function startInOrder(parts: readonly Startable[], owned: Owned): Promise<void> {
  for (const part of parts) {
    owned.push(() => part.stop())
    await part.start()
  }
}
