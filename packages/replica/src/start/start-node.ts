/** Starts a replica with its storage and its transport, from a directory, multiaddrs and a secret. */
import {
  InvalidRequestError,
  type Logger,
  type Membership,
  PREPARED_INVITATION,
  type MultiaddrText,
  type PeerId,
  type VoteSetting,
} from '@pinset/interface'
import { createStorage, hasStorage, type KeyValueEnvironment, LevelEnvironment, readClusterFile } from '@pinset/storage'
import {
  createTransport,
  parseGroup,
  parseMultiaddr,
  parseNodeAddress,
  peerIdOf,
  type SharedNodeTransportInit,
  type TransportInit,
} from '@pinset/transport'
import { randomUUID } from 'node:crypto'

import { retryAfterDamage } from '../membership/first-state.ts'
import { isPrepared } from '../membership/invitations.ts'
import type { ReplicaComponents } from '../ports.ts'
import type { AnyReplica } from '../replica.ts'
import { type JoinInit, type ReplicaInit, timingOf } from '../settings.ts'
import type { StateMachine } from '../state-machine.ts'
import { joinByList } from './bootstrap.ts'
import { consoleLogger } from './console-logger.ts'
import { initDirectoryVersion, lockForVersion } from './directory-version.ts'
import { foundIfEmpty, isEmpty } from './found.ts'
import { claimDirectory, openKey } from './identity.ts'
import type { Address } from './inputs.ts'
import { openDirectory } from './open-directory.ts'
import { parseNodeList, parsePeerList } from './peer-list.ts'
import { parsePreparedSecret } from './prepared-secret.ts'
import { type Owned, stopAll } from './stop-all.ts'

/** How a node gets its cluster. A node that has a cluster ignores this, so every start can have the same mode. */
export type StartMode =
  /**
   * Give all nodes the same addresses, one for each node, and give each node its own `name`. A node joins the cluster
   * of a listed node. A new cluster is created only if all listed nodes run and are empty. The first start ends when
   * the node is a member. With `libp2p`, each address needs its peer id.
   */
  | { readonly kind: 'list'; readonly addresses: readonly Address[] }
  /** Create a new cluster, also after the loss of the directory. This is for a single node, and for tests. */
  | { readonly kind: 'found' }
  /** Ask these members until one of them adds this node. The addresses need no peer id. */
  | {
      readonly kind: 'join'
      readonly addresses: readonly Address[]
      /** `off`: this node gets no vote until `changeMember` allows it. */
      readonly vote?: VoteSetting
    }
  /** Wait until a member calls `addPeer`. */
  | { readonly kind: 'wait' }

/**
 * The libp2p node: a new one that listens on these multiaddrs, or a started node of your program. All members must make
 * the same choice.
 */
export type StartNetwork =
  | {
      /** Port 0 takes a free port, and another one at the next start. */
      readonly listen: readonly Address[]
      /**
       * Where the other members reach this node.
       *
       * @default the addresses in `listen`
       */
      readonly announce?: readonly Address[]
    }
  | Pick<SharedNodeTransportInit, 'libp2p' | 'group'>

/** The settings that all kinds of node have. */
export interface StartSettings extends Pick<
  ReplicaInit,
  'site' | 'electionTimeoutMs' | 'heartbeatMs' | 'limits' | 'advise'
> {
  /**
   * For the key and the database of this node. It is created if it is missing. Never copy it, and never put an old copy
   * back.
   */
  readonly directory: string
  /**
   * 64 random hex digits, the same on all nodes. Whoever has them can join the cluster. They cannot be changed later.
   */
  readonly secret: string
  readonly mode: StartMode
  /**
   * A name for people. A node that joins with the name of a member that is off replaces this member.
   *
   * @default none
   */
  readonly name?: string
  /**
   * Keeps the databases. Its `location` must be the given directory, which also has the lock.
   *
   * @default LevelDB
   */
  readonly storage?: (directory: string) => KeyValueEnvironment
  /** @default warnings and errors go to the console */
  readonly logger?: Logger
  /** Aborts the start. It waits for other nodes if the state is lost, and at the first start with a list. */
  readonly signal?: AbortSignal
}

/** The options of `startReplica`, without the state machine. */
export type StartOptions = StartSettings & StartNetwork

/** A replica with its storage and its transport. */
export interface StartedNode<Node> {
  readonly replica: Node
  readonly peerId: PeerId
  /** Where this node listens. Each address ends in `/p2p/<peerId>`. */
  readonly addresses: readonly MultiaddrText[]
  /** Lets another node lead, stops all parts, and unlocks the directory. Idempotent. */
  readonly stop: () => Promise<void>
}

/** Makes a kind of replica: a `Replica` or a subclass. */
export interface NodeFactory<Node> {
  /** Works on the directory before the node exists. */
  readonly machine: StateMachine<unknown, unknown>
  create(components: Omit<ReplicaComponents, 'machine'>, init: ReplicaInit): Node
}

/** How the transport gets its libp2p node. */
type NodeOptions =
  | Pick<TransportInit, 'privateKey' | 'listen' | 'announce'>
  | Pick<SharedNodeTransportInit, 'libp2p' | 'group'>

/** Opens the directory, listens, and starts the replica that the factory makes. See `startReplica`. */
export async function startNode<Node extends AnyReplica>(
  options: StartOptions,
  factory: NodeFactory<Node>,
): Promise<StartedNode<Node>> {
  return await retryAfterDamage(() => startParts(options, factory))
}

async function startParts<Node extends AnyReplica>(
  options: StartOptions,
  factory: NodeFactory<Node>,
): Promise<StartedNode<Node>> {
  const { directory, mode, name = '', site = '', limits = {}, logger = consoleLogger, advise } = options
  const prepared = parsePreparedSecret(options.secret)
  const join = mode.kind === 'join' ? parseJoin(mode, prepared.ticket, options) : null
  const peers = mode.kind === 'list' ? parseList(mode.addresses, options) : undefined
  const { electionTimeoutMs, heartbeatMs } = timingOf(options)
  const { machine } = factory
  const { version = 1 } = machine
  const owned: Owned = []
  try {
    const lock = await lockForVersion(directory, version, advise)
    owned.push(() => lock.release())
    const environment = options.storage?.(directory) ?? new LevelEnvironment(directory, { logger })
    const { peerId, ...network } = await openIdentity(environment, options)
    if (!(await hasStorage(environment))) {
      await initDirectoryVersion(directory, mode.kind === 'found' ? version : 1)
      await createStorage(environment, { storageId: randomUUID(), cluster: null })
    }
    // A node that knows its cluster need not open its database twice.
    if (mode.kind === 'found' && (await readClusterFile(environment)) === null) {
      await foundIfEmpty(environment, { peerId, name, site, supportedVersion: version }, prepared, advise)
    }

    const opened = await openDirectory({ environment, logger, machine, advise }, owned)
    const { addressBook, clock, random, requireVersion, saveOutvoted, steadyMs, storage } = opened
    const secrets = [prepared.secret]
    // The address book has only TCP addresses.
    const known = 'libp2p' in network ? {} : { addressBook }
    const transport = await createTransport({ logger }, { ...network, ...known, secrets, electionTimeoutMs, advise })
    owned.push(() => transport.stop())

    const mayCreateCluster = Promise.withResolvers<void>()
    const byList =
      peers !== undefined && isEmpty(storage)
        ? joinByList({ transport, storage, logger, advise }, { ...prepared, peers }, mayCreateCluster.resolve)
        : undefined
    const replica = factory.create(
      {
        storage,
        requireVersion,
        clock,
        steadyMs,
        saveOutvoted,
        raftTransport: transport,
        rpc: transport,
        dialer: transport,
        signer: transport.signer,
        logger,
      },
      { peerId, name, site, electionTimeoutMs, heartbeatMs, limits, advise, random, join: byList ?? join },
    )
    checkSecret(replica.peers().membership, prepared.ticket)
    await transport.start(replica.admission)
    owned.push(() => replica.stop())
    await replica.start({ signal: options.signal })
    await replica.leadAlone()

    if (byList !== undefined) await Promise.race([replica.ready({ signal: options.signal }), mayCreateCluster.promise])
    if (byList !== undefined && isEmpty(storage)) {
      // Only a closed database can become the first one of a cluster.
      await stopAll(owned.splice(0), logger)
      return await startParts({ ...options, mode: { kind: 'found' } }, factory)
    }

    let stopped: Promise<void> | undefined
    return {
      replica,
      peerId,
      addresses: transport.listenAddresses(),
      stop: () => {
        stopped ??= stopAll(owned, logger)
        return stopped
      },
    }
  } catch (error) {
    await stopAll(owned, logger)
    throw error
  }
}

function parseList(addresses: readonly Address[], options: StartOptions): readonly MultiaddrText[] {
  if (options.name === undefined || options.name === '') {
    throw new InvalidRequestError(
      'the mode "list" needs a `name` for each node, so that a node with a new directory can replace its old member',
    )
  }

  const entries = addresses.map(String)
  return 'libp2p' in options ? parseNodeList(entries) : parsePeerList(entries)
}

function parseJoin(
  { addresses, vote }: StartMode & { kind: 'join' },
  ticket: Uint8Array,
  network: StartNetwork,
): JoinInit {
  if (addresses.length === 0) throw new InvalidRequestError('the mode "join" needs the address of at least one member')

  const parse = (text: string): MultiaddrText =>
    'libp2p' in network ? parseNodeAddress(text).address : parseMultiaddr(text).text
  return { addresses: addresses.map(String).map(parse), ticket, vote }
}

/**
 * The secret in the log replaces the given one. Without this check, an operator would believe that a leaked secret is
 * no longer valid.
 */
function checkSecret(membership: Membership, ticket: Uint8Array): void {
  if (membership.invitations.some(({ name }) => name === PREPARED_INVITATION) && !isPrepared(membership, ticket)) {
    throw new InvalidRequestError(
      'the cluster in this directory has another secret; start the node with that secret. To change it, create a new cluster and copy the data',
    )
  }
}

export async function openIdentity(
  environment: KeyValueEnvironment,
  network: StartNetwork,
): Promise<{ readonly peerId: PeerId } & NodeOptions> {
  if ('libp2p' in network) {
    const peerId = network.libp2p.peerId.toString() as PeerId
    const group = parseGroup(network.group)
    await claimDirectory(environment, peerId, group)
    return { peerId, libp2p: network.libp2p, group }
  }

  if ('group' in network) throw new InvalidRequestError('`group` needs the option `libp2p`: the node that groups share')
  const privateKey = await openKey(environment)
  const { listen, announce = [] } = network
  return { peerId: peerIdOf(privateKey), privateKey, listen: listen.map(String), announce: announce.map(String) }
}
