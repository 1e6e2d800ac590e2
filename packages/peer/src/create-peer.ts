/**
 * Creates the parts of a peer, connects them, and starts and stops them in order. Only this module knows all implementations. If a part fails to
 * start, the parts before it are stopped.
 */
import {
  Allocator,
  AwayCopies,
  createCluster,
  followMembers,
  followPublicRoots,
  followSiblings,
  IpfsConnections,
  IpfsWatch,
  LastSeen,
  MemberReports,
  PinTracker,
  PrivateContent,
  PublicContent,
  releaseOldVersions,
} from '@pinset/cluster'
import { type Config, OFF } from '@pinset/config'
import { type Clock, PinsetConsensus } from '@pinset/consensus'
import { type Cluster, type LeaderTask, type IpfsRpc, type Logger, type PeerId } from '@pinset/interface'
import { BuiltInConnector, KuboConnector } from '@pinset/ipfs-connector'
import { isAllocatedTo, parseDuration } from '@pinset/model'
import { LevelEnvironment, openStorage } from '@pinset/storage'
import { createTransport, type Transport } from '@pinset/transport'
import { randomInt } from 'node:crypto'
import { join } from 'node:path'

import { deleteWhenJoined, readInvitation } from './auth/invitation-text.ts'
import { ClusterInvitations } from './auth/invitations.ts'
import { RemovalMarker } from './auth/removal-marker.ts'
import { ClusterUsers, localToken } from './auth/users.ts'
import { startBackups } from './backups/backups.ts'
import { forgetBlocksAtRemovals } from './block-cache.ts'
import { type Bootstrap, isEmpty, joinByList } from './bootstrap/bootstrap.ts'
import { ownListedAddress } from './bootstrap/peer-list.ts'
import { journalChanges } from './journal.ts'
import { Counters } from './metrics/counters.ts'
import { metricsText } from './metrics/metrics-text.ts'
import { openAddressBook } from './repo/address-book.ts'
import { ClusterSecret } from './repo/cluster-secret.ts'
import type { DataDirectory } from './repo/data-directory.ts'
import { freeBytesOf, startDiskCheck, waitForWritableDisk } from './repo/disk-check.ts'
import { readIpfsSecret } from './repo/ipfs-secret.ts'
import { type Identity, readClusterKey, writeClusterKey } from './repo/keys.ts'
import { recallPorts, rememberPorts } from './repo/ports-file.ts'
import { startSteadyClock } from './repo/steady-clock.ts'
import { startIpfsNode } from './start-ipfs.ts'
import { type Owned, stopAll } from './stop-all.ts'
import { VERSION } from './version.ts'

export interface CreatePeerOptions {
  readonly directory: DataDirectory
  readonly config: Config
  readonly identity: Identity
  readonly logger: Logger
  readonly bootstrap?: Bootstrap | undefined
}

/** A peer whose parts run. The HTTP API is separate. */
export interface Peer {
  readonly peerId: PeerId
  readonly cluster: Cluster
  readonly counters: Counters
  /** The RPC API of the peer's Kubo, for the IPFS proxy. Undefined with the built-in node. */
  readonly ipfs: IpfsRpc | undefined
  /** What everybody may read. */
  readonly publicContent: Pick<PublicContent, 'open'>
  /** Whoever starts the public gateway sets its URL here, for `PeerInfo.gateway`. */
  readonly gateway: { url?: string }
  readonly addresses: readonly string[]
  /** Resolves when the peer has to be stopped and started again, because its database is damaged, its disk accepts writes again, or it may create the cluster. */
  readonly ended: Promise<'damaged' | 'is-writable' | 'founds'>
  /** As `Consensus.whileLeading`. */
  readonly whileLeading: (leaderTask: LeaderTask) => void
  stop(): Promise<void>
}

const clock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  setTimer: (delayMs, callback) => {
    const timer = setTimeout(callback, delayMs)
    return () => clearTimeout(timer)
  },
}

const ASKS_TO_JOIN = 'This peer is not in a cluster yet. It asks the peers in its invitation'
const WAITS_TO_BE_ADDED =
  'This peer is not in a cluster yet. Run `pinset peers add ADDRESS` on a member; `pinset id` shows the address here. ' +
  'If you have started this peer with --peers before, give this option at every start'

/** Opens the storage, listens, takes part in consensus, and follows the pinset. Does not wait for a leader. */
export async function createPeer(options: CreatePeerOptions): Promise<Peer> {
  const { directory, config, identity, logger, bootstrap } = options
  const { peerId } = identity
  const electionTimeoutMs = parseDuration(config.cluster.electionTimeout)
  const owned: Owned = []
  const stop = (): Promise<void> => stopAll(owned, logger)
  const counters = new Counters()
  try {
    // The IPFS node starts at the same time as the other parts.
    const ipfsNode = startIpfsNode(options, owned)
    const storage = await openDatabase(options, counters, owned)
    const knownMs = storage.state.meta.committedTimeMs
    const steadyClock = await startSteadyClock({ clock, logger }, { file: directory.clock, knownMs })
    owned.push(steadyClock.stop)
    const invitation = await readInvitation(directory)
    const listen = await recallPorts(directory, config.cluster.listen)
    const addressBook = await openAddressBook(directory, logger)
    owned.push(() => addressBook.close())
    const listed = bootstrap !== undefined && invitation === null && isEmpty(storage) ? bootstrap : null
    // The operator may have corrected the prepared secret since the last start.
    if (listed !== null) await writeClusterKey(directory, listed.secret)
    else if (isEmpty(storage)) logger.info(invitation === null ? WAITS_TO_BE_ADDED : ASKS_TO_JOIN)
    const announce =
      config.cluster.announce.length > 0
        ? config.cluster.announce
        : ownListedAddress(bootstrap?.peers ?? [], config.name)
    const ended = Promise.withResolvers<Awaited<Peer['ended']>>()
    const transport = await createTransport(
      { logger },
      {
        privateKey: identity.privateKey,
        secrets: [await readClusterKey(directory)],
        listen,
        announce,
        mdns: config.cluster.mdns,
        addressBook,
        limits: { tunnelBytesPerSecond: config.cluster.uploadBytesPerSecond ?? Infinity },
        electionTimeoutMs,
        release: VERSION,
      },
    )
    owned.push(() => transport.stop())
    const consensus = new PinsetConsensus(
      {
        storage,
        raftTransport: transport,
        rpc: transport,
        dialer: transport,
        clock,
        steadyMs: steadyClock.nowMs,
        logger,
        allocate: (request) => allocator.allocate(request),
      },
      {
        peerId,
        name: config.name,
        site: config.tags['site'] ?? '',
        electionTimeoutMs,
        heartbeatMs: parseDuration(config.cluster.heartbeat),
        random: () => randomInt(2 ** 48 - 1) / 2 ** 48,
        join:
          listed === null
            ? invitation
            : joinByList({ transport, storage, logger }, listed, () => ended.resolve('founds')),
        limits: config.log,
      },
    )
    const reports = new MemberReports({ consensus, rpc: transport, clock })
    const allocator = new Allocator(
      { consensus, reports, rpc: transport, clock, logger },
      { repinAfterMs: parseDuration(config.cluster.repinAfter) },
    )
    consensus.events.on('database:abandon', () => ended.resolve('damaged'))
    counters.follow(consensus)
    if (invitation !== null) deleteWhenJoined(consensus, directory, logger)
    const endJournal = journalChanges(consensus, peerId, logger)
    await transport.start(consensus.admission)
    // An announced address may have the port of a router.
    if (announce.length === 0) await rememberPorts(directory, config.cluster.listen, transport.listenAddresses())
    owned.push(() => consensus.stop())
    await consensus.start()
    await consensus.leadAlone()

    const { tracker, ...parts } = await startAboveConsensus(
      options,
      { transport, consensus, reports, allocator, counters, ipfsNode: await ipfsNode },
      owned,
    )
    owned.push(async () => endJournal())
    const waiting = waitForWritableDisk([storage, tracker], [directory.consensus, directory.path], {
      report: () => ended.resolve('is-writable'),
      logger,
    })
    owned.push(() => waiting.stop())
    return {
      peerId,
      ...parts,
      counters,
      addresses: transport.listenAddresses(),
      ended: ended.promise,
      whileLeading: (leaderTask) => consensus.whileLeading(leaderTask),
      stop,
    }
  } catch (error) {
    await stop()
    throw error
  }
}

async function openDatabase(
  { directory, logger }: CreatePeerOptions,
  counters: Counters,
  owned: Owned,
): ReturnType<typeof openStorage> {
  const environment = new LevelEnvironment(directory.path, { onSync: (durationMs) => counters.diskSynced(durationMs) })
  const storage = await openStorage(environment)
  owned.push(() => storage.close())
  if (storage.setAside !== null) {
    logger.error(
      'This peer does not use its former database any more. It joins its cluster again with a new one, and gets all pins from there',
      { reason: storage.setAside, formerDatabase: `${directory.consensus}.set-aside` },
    )
  }
  const diskCheck = startDiskCheck(storage, logger)
  owned.push(() => diskCheck.stop())
  return storage
}

async function startAboveConsensus(
  { directory, config, identity, logger, bootstrap }: CreatePeerOptions,
  {
    transport,
    consensus,
    reports,
    allocator,
    counters,
    ipfsNode: { api: ipfsApi, maxBytes, node },
  }: {
    readonly transport: Transport
    readonly consensus: PinsetConsensus
    readonly reports: MemberReports
    readonly allocator: Allocator
    readonly counters: Counters
    readonly ipfsNode: Awaited<ReturnType<typeof startIpfsNode>>
  },
  owned: Owned,
): Promise<Pick<Peer, 'cluster' | 'ipfs' | 'publicContent' | 'gateway'> & { readonly tracker: PinTracker }> {
  const { peerId } = identity
  let clusterId: string | null = null
  // Each call about pins needs the id, and a status takes longer than the rest of the call.
  const init = { api: ipfsApi, clusterId: () => (clusterId ??= consensus.status().clusterId), maxBytes }
  const ipfs: BuiltInConnector | KuboConnector =
    node === undefined
      ? new KuboConnector({
          ...init,
          authSecret: await readIpfsSecret(directory, config),
          directory: new LevelEnvironment(directory.path),
          logger,
          onDamage: (): void => void watch.check(),
        })
      : new BuiltInConnector({ ...init, startError: () => node.startError })
  const access = ipfs instanceof BuiltInConnector ? ipfs.access : undefined
  owned.push(() => ipfs.stop())
  forgetBlocksAtRemovals(consensus, ipfs)
  transport.tunnels.setExit({ host: hostOf(ipfsApi), addresses: async (abort) => (await ipfs.id(abort)).addresses })
  const watch = new IpfsWatch({ ipfs, node, logger })
  const ipfsConnections = new IpfsConnections({ ipfs, dialer: transport, logger }, { peerId, name: config.name })
  const tracker = new PinTracker(
    {
      consensus,
      ipfs,
      watch,
      ipfsConnections,
      rpc: transport,
      logger,
    },
    {
      directory: join(directory.path, 'tracker'),
      concurrency: config.ipfs.concurrentPins,
      isAllocatedHere: (pin) => isAllocatedTo(pin, peerId),
      scrub: scrubSettings(config),
    },
  )
  const removal = new RemovalMarker({ consensus, directory, logger })
  const users = new ClusterUsers(consensus, await localToken(directory), await consensus.unapplied(), removal)
  const clusterSecret = new ClusterSecret({ consensus, directory, logger }, bootstrap)
  const { every, keep } = config.backups
  const backups = startBackups(
    { consensus, logger },
    { directory: directory.backups, everyMs: parseDuration(every), keep },
  )
  owned.push(() => backups.stop())
  const privacy = { consensus, rpc: transport, access, watch, logger }
  const privateContent = new PrivateContent(privacy, peerId)
  const publicContent = new PublicContent({ ...privacy, content: ipfs, removal })
  const environment = new LevelEnvironment(directory.path)
  const awayCopies = new AwayCopies({ consensus, reports, environment, logger })
  const gateway: Peer['gateway'] = {}
  const cluster = createCluster(
    {
      consensus,
      backups,
      users,
      invitations: new ClusterInvitations(consensus, () => transport.listenAddresses()),
      secret: clusterSecret,
      allocator,
      tracker,
      ipfs,
      privateContent,
      publicContent,
      watch,
      ipfsConnections,
      reports,
      awayCopies,
      counters,
      metrics: (options) =>
        metricsText(
          { consensus, links: transport, tracker, allocator, watch, ipfsConnections, counters, backups },
          { peerId, name: config.name, directory: directory.path },
          options,
        ),
      freeLogBytes: () => freeBytesOf(directory.consensus),
      rpc: transport,
      logger,
      dialer: transport,
    },
    { peerId, name: config.name, tags: config.tags, version: VERSION, gateway },
  )
  const members = { ...privacy, reports, links: transport, tunnels: transport.tunnels, ipfs, ipfsConnections }
  const lastSeen = new LastSeen({ consensus, dialer: transport, rpc: transport, environment, logger })
  // The cluster responds to other members with data of the tracker, so it starts after the tracker and stops before it.
  const parts = [
    lastSeen,
    awayCopies,
    removal,
    clusterSecret,
    watch,
    followSiblings(members, peerId),
    tracker,
    privateContent,
    publicContent,
    cluster,
    followMembers(members, peerId),
    ...(access === undefined ? [] : [followPublicRoots({ ...privacy, access, privateContent })]),
  ]
  for (const part of parts) {
    owned.push(() => part.stop())
    await part.start()
  }
  // The leader asks all peers, also itself. So this peer must respond first.
  consensus.whileLeading(allocator.leaderTask)
  consensus.whileLeading(releaseOldVersions({ consensus, rpc: transport, logger }))
  return { cluster, ipfs: ipfs instanceof KuboConnector ? ipfs : undefined, publicContent, gateway, tracker }
}

function scrubSettings({
  scrub: { every, bytesPerSecond },
}: Config): { intervalMs: number; bytesPerSecond: number } | null {
  return every === OFF ? null : { intervalMs: parseDuration(every), bytesPerSecond }
}

/** @param api - a URL, or a local socket. */
function hostOf(api: string): string {
  return URL.parse(api)?.hostname.replaceAll(/[[\]]/gu, '') || '127.0.0.1'
}
