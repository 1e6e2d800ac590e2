/** Creates the parts of a peer, connects them, and starts them in order. Only this module knows all implementations. */
import {
  Allocator,
  AwayCopies,
  createCluster,
  decideUndecidedPins,
  watchLastSeen,
  watchMembers,
  watchSiblings,
  IpfsConnections,
  IpfsWatch,
  MemberReports,
  PinTracker,
  PrivateContent,
  PublicContent,
  PublicRoots,
  releaseOldVersions,
} from '@pinset/cluster'
import { type Config, OFF } from '@pinset/config'
import { type Admit, createPinsetMachine, PinsetConsensus } from '@pinset/consensus'
import type { Cluster, IpfsRpc, LeaderTask, Logger, PeerId, PublicRouting } from '@pinset/interface'
import { BuiltInConnector, KuboConnector } from '@pinset/ipfs-connector'
import { isAllocatedTo, parseDuration } from '@pinset/model'
import { isEmpty, type JoinInit, openDirectory, type OpenedDirectory, type Owned } from '@pinset/replica/internal'
import { LevelEnvironment } from '@pinset/storage'
import { createTransport, type Transport } from '@pinset/transport'
import { join } from 'node:path'

import { deleteWhenJoined, readInvitation } from './auth/invitation-text.ts'
import { createInvitations } from './auth/invitations.ts'
import { RemovalMarker } from './auth/removal-marker.ts'
import { ClusterUsers, localToken } from './auth/users.ts'
import { saveOutvoted, startBackups } from './backups/backups.ts'
import { forgetBlocksAtRemovals } from './block-cache.ts'
import { type Bootstrap, joinByList } from './bootstrap/bootstrap.ts'
import { ownListedAddress } from './bootstrap/peer-list.ts'
import { journalChanges } from './journal.ts'
import { Counters } from './metrics/counters.ts'
import { metricsText } from './metrics/metrics-text.ts'
import { ClusterSecret } from './repo/cluster-secret.ts'
import type { DataDirectory } from './repo/data-directory.ts'
import { freeBytesOf, waitForWritableDisk } from './repo/disk-check.ts'
import { readIpfsSecret } from './repo/ipfs-secret.ts'
import { type Identity, readClusterKey, writeClusterKey } from './repo/keys.ts'
import { recallPorts, rememberPorts } from './repo/ports-file.ts'
import { startIpfsNode } from './start-ipfs.ts'
import { VERSION } from './version.ts'

export interface CreatePeerOptions {
  readonly directory: DataDirectory
  readonly config: Config
  readonly identity: Identity
  readonly logger: Logger
  readonly bootstrap?: Bootstrap | undefined
  readonly admit?: Admit | undefined
}

/** A peer whose parts run. The HTTP API is separate. */
export interface Peer {
  readonly peerId: PeerId
  readonly cluster: Cluster & { readonly routing: PublicRouting }
  readonly counters: Counters
  /** The RPC API of the peer's Kubo, for the IPFS proxy. Undefined with the built-in node. */
  readonly ipfs: IpfsRpc | undefined
  /** What everybody may read. */
  readonly publicContent: Pick<PublicContent, 'open'>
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

const ASKS_TO_JOIN = 'This peer is not in a cluster yet. It asks the peers in its invitation'
const WAITS_TO_BE_ADDED =
  'This peer is not in a cluster yet. Run `pinset peers add ADDRESS` on a member; `pinset id` shows the address here. ' +
  'If you have started this peer with --peers before, give this option at every start'

/** The parts up to consensus. The transport is here once for each port that it implements. */
interface Ground extends Record<'rpc' | 'dialer' | 'connections', Transport> {
  readonly consensus: PinsetConsensus
  readonly reports: MemberReports
  readonly allocator: Allocator
  readonly counters: Counters
  readonly environment: LevelEnvironment
  readonly logger: Logger
}

interface StartHooks {
  readonly signal: AbortSignal | undefined
  /** Called before the peer waits for a snapshot, with the addresses on which it listens. */
  readonly onWaiting: (addresses: readonly string[]) => Promise<void>
}

/**
 * Opens the storage, listens, takes part in consensus, and follows the pinset. Waits for a leader only if the state is
 * lost.
 *
 * @param owned - gets each started part. The caller stops them, also if a later part fails to start.
 */
export async function createPeer(
  options: CreatePeerOptions,
  owned: Owned,
  { signal, onWaiting }: StartHooks,
): Promise<Peer> {
  const { directory, config, identity, logger, admit } = options
  const { peerId } = identity
  const counters = new Counters()
  const ended = Promise.withResolvers<Awaited<Peer['ended']>>()
  // The IPFS node starts at the same time as the other parts.
  const ipfsNode = startIpfsNode(options, owned)
  const environment = new LevelEnvironment(directory.path, {
    onSync: (durationMs) => counters.diskSynced(durationMs),
    logger,
  })
  const opened = await openDirectory({ environment, logger, machine: createPinsetMachine() }, owned)
  const { storage, clock, steadyMs, random } = opened
  const { transport, joining, start } = await openNetwork(options, opened, () => ended.resolve('founds'), owned)
  const network = {
    raftTransport: transport,
    rpc: transport,
    dialer: transport,
    signer: transport.signer,
    connections: transport,
  }
  const consensus = new PinsetConsensus(
    {
      ...network,
      storage,
      clock,
      steadyMs,
      logger,
      admit,
      allocate: (pin) => allocator.allocate(pin),
      saveOutvoted: (...call): Promise<void> => saveOutvoted({ consensus, logger }, directory.backups, ...call),
    },
    {
      peerId,
      name: config.name,
      site: config.tags['site'] ?? '',
      electionTimeoutMs: parseDuration(config.cluster.electionTimeout),
      heartbeatMs: parseDuration(config.cluster.heartbeat),
      random,
      join: joining,
      limits: config.log,
    },
  )
  const reports = new MemberReports({ ...network, consensus, clock })
  const repinAfterMs = parseDuration(config.cluster.repinAfter)
  const allocator = new Allocator({ ...network, consensus, reports, clock, logger }, { repinAfterMs })
  consensus.events.on('database:abandon', () => ended.resolve('damaged'))
  consensus.events.on('state:damage', () => ended.resolve('state-damaged'))
  counters.watch(consensus)
  const endJournal = journalChanges(consensus, peerId, logger)
  await start(consensus)
  owned.push(() => consensus.stop())
  if (!consensus.hasState()) await onWaiting(transport.listenAddresses())
  await consensus.start({ signal })
  await consensus.leadAlone()

  const ground = { ...network, environment, logger, consensus, reports, allocator, counters }
  const { tracker, ...parts } = await startAboveConsensus(options, ground, await ipfsNode, owned)
  owned.push(async () => endJournal())
  const report = (): void => ended.resolve('is-writable')
  const waiting = waitForWritableDisk([storage, tracker], [directory.consensus, directory.path], { report, logger })
  owned.push(() => waiting.stop())
  const whileLeading: Peer['whileLeading'] = (leaderTask) => consensus.whileLeading(leaderTask)
  return { ...parts, peerId, counters, addresses: transport.listenAddresses(), ended: ended.promise, whileLeading }
}

/**
 * Creates the transport, and finds out how this peer joins its cluster.
 *
 * @param onFound - called when this peer may create the cluster.
 */
async function openNetwork(
  { directory, config, identity: { privateKey }, logger, bootstrap }: CreatePeerOptions,
  { storage, addressBook }: OpenedDirectory,
  onFound: () => void,
  owned: Owned,
): Promise<{ transport: Transport; joining: JoinInit | null; start: (consensus: PinsetConsensus) => Promise<void> }> {
  const { listen: wanted, announce: given, mdns, uploadBytesPerSecond, electionTimeout } = config.cluster
  const invitation = await readInvitation(directory)
  const listen = await recallPorts(directory, wanted)
  const listed = bootstrap !== undefined && invitation === null && isEmpty(storage) ? bootstrap : null
  // The operator may have corrected the prepared secret since the last start.
  if (listed !== null) await writeClusterKey(directory, listed.secret)
  else if (isEmpty(storage)) logger.info(invitation === null ? WAITS_TO_BE_ADDED : ASKS_TO_JOIN)
  const announce = given.length > 0 ? given : ownListedAddress(bootstrap?.peers ?? [], config.name)
  const secrets = [await readClusterKey(directory)]
  const limits = { tunnelBytesPerSecond: uploadBytesPerSecond ?? Infinity }
  const electionTimeoutMs = parseDuration(electionTimeout)
  const init = { privateKey, secrets, listen, announce, mdns, addressBook, limits, electionTimeoutMs, release: VERSION }
  const transport = await createTransport({ logger }, init)
  owned.push(() => transport.stop())
  const joining = listed === null ? invitation : joinByList({ transport, storage, logger }, listed, onFound)
  const start = async (consensus: PinsetConsensus): Promise<void> => {
    if (invitation !== null) deleteWhenJoined(consensus, directory, logger)
    await transport.start(consensus.admission)
    // An announced address may have the port of a router.
    if (announce.length === 0) await rememberPorts(directory, wanted, transport.listenAddresses())
  }
  return { transport, joining, start }
}

async function startAboveConsensus(
  { directory, config, identity: { peerId }, bootstrap }: CreatePeerOptions,
  ground: Ground,
  { api, maxBytes, node }: Awaited<ReturnType<typeof startIpfsNode>>,
  owned: Owned,
): Promise<
  Pick<Peer, 'cluster' | 'ipfs' | 'publicContent' | 'gateway' | 'pageToken'> & { readonly tracker: PinTracker }
> {
  const { consensus, dialer, environment, logger } = ground
  const self = { peerId, name: config.name, tags: config.tags, version: VERSION, gateway: {} }
  const { routing, dht, dns } = config.ipfs
  let clusterId: string | null = null
  // Each call about pins needs the id, and a status takes longer than the rest of the call.
  const getClusterId = (): string | null => {
    clusterId ??= consensus.status().clusterId
    return clusterId
  }
  const init = { api, clusterId: getClusterId, maxBytes, dns }
  const kubo = { directory: environment, logger, onDamage: (): void => void watch.check() }
  const ipfs: BuiltInConnector | KuboConnector =
    node === undefined
      ? new KuboConnector({ ...init, ...kubo, authSecret: await readIpfsSecret(directory, config) })
      : new BuiltInConnector({ ...init, routing, hasDht: dht.length > 0, node })
  const access = ipfs instanceof BuiltInConnector ? ipfs.access : undefined
  owned.push(() => ipfs.stop())
  forgetBlocksAtRemovals(consensus, ipfs)
  dialer.tunnels.setExit({ host: hostOf(api), addresses: async (abort) => (await ipfs.id(abort)).addresses })
  const watch = new IpfsWatch({ ipfs, node, logger })
  const ipfsConnections = new IpfsConnections({ ipfs, dialer, logger }, self)
  const shared = { ...ground, tunnels: dialer.tunnels, ipfs, access, watch, ipfsConnections }
  const { every, bytesPerSecond } = config.scrub
  const tracker = new PinTracker(shared, {
    directory: join(directory.path, 'tracker'),
    concurrency: config.ipfs.concurrentPins,
    isAllocatedHere: (pin) => isAllocatedTo(pin, peerId),
    scrub: every === OFF ? null : { intervalMs: parseDuration(every), bytesPerSecond },
  })
  const removal = new RemovalMarker({ consensus, directory, logger })
  const users = new ClusterUsers(consensus, await localToken(directory), await consensus.unapplied(), removal)
  const invitations = createInvitations(consensus, () => dialer.listenAddresses())
  const secret = new ClusterSecret({ consensus, directory, logger }, bootstrap)
  const everyMs = parseDuration(config.backups.every)
  const backups = startBackups(ground, { directory: directory.backups, everyMs, keep: config.backups.keep })
  owned.push(() => backups.stop())
  const hasListedRoots = (): boolean => roots?.hasListed === true
  const privateContent = new PrivateContent({ ...shared, tracker, hasListedRoots }, peerId)
  const roots = access && new PublicRoots({ ...shared, access, privateContent, pace: tracker.pace })
  const publicContent = new PublicContent({ ...shared, content: ipfs, roots, removal })
  const awayCopies = new AwayCopies(shared)
  const all = { ...shared, tracker, users, invitations, secret, backups, privateContent, publicContent, awayCopies }
  const metrics: Cluster['metrics'] = (options) =>
    metricsText({ ...all, follows: cluster.clusterStatus().follows }, { ...self, directory: directory.path }, options)
  const cluster = createCluster({ ...all, metrics, freeLogBytes: () => freeBytesOf(directory.consensus) }, self)
  // The cluster responds to other members with data of the tracker, so it starts after the tracker and stops before it.
  const parts = [
    await watchLastSeen(all),
    awayCopies,
    removal,
    secret,
    watch,
    watchSiblings(all, peerId),
    tracker,
    privateContent,
    publicContent,
    cluster,
    watchMembers(all, peerId),
    ...(roots === undefined ? [] : [roots]),
  ]
  for (const part of parts) {
    owned.push(() => part.stop())
    await part.start()
  }
  // The leader asks all peers, also itself. So this peer must respond first.
  consensus.whileLeading(ground.allocator.leaderTask)
  consensus.whileLeading(releaseOldVersions(all))
  consensus.whileLeading(decideUndecidedPins({ ...all, cluster }))
  const { gateway } = self
  const { pageToken } = users
  return { cluster, ipfs: ipfs instanceof KuboConnector ? ipfs : undefined, publicContent, gateway, pageToken, tracker }
}

/** @param api - a URL, or a local socket. */
function hostOf(api: string): string {
  return URL.parse(api)?.hostname.replaceAll(/[[\]]/gu, '') || '127.0.0.1'
}
