/** Wires the core of a peer: the transport, consensus on top of it, and the RPC client. */
import { mdns } from '@libp2p/mdns'
import type { StartWait } from '@pinset/api'
import type { Allocate } from '@pinset/consensus'
import { type AllocateAll, createPinsetMachine, PinsetConsensus } from '@pinset/consensus/internal'
import { advise } from '@pinset/endpoints'
import type { AbortOptions, PinLog, Rpc } from '@pinset/interface'
import { parseDuration } from '@pinset/model'
import { openDirectory, type OpenedDirectory, type Owned } from '@pinset/replica/internal'
import { waitBriefly } from '@pinset/resources'
import type { LevelEnvironment } from '@pinset/storage'
import { createTransport, type SocketProtocol, type Transport } from '@pinset/transport'

import { EXTENSIONS } from './extensions.ts'
import { planJoining } from './joining.ts'
import { withMemberNames } from './journal.ts'
import type { PeerOptions } from './peer-options.ts'
import { recallPorts, rememberPorts } from './repo/ports-file.ts'
import { VERSION } from './version.ts'

/** Shorter than the time that `pinset up` and the service managers give to a start. */
const SLOW_OPEN_MS = 20_000

interface CoreComponents extends Pick<CoreStartOptions, 'onWaiting'> {
  /** Has the databases. */
  readonly environment: LevelEnvironment
  /** Shares the port of the cluster. */
  readonly socketProtocol: SocketProtocol
  /** Chooses the peers for a pin, on the leader. */
  readonly allocate: Allocate
  readonly allocateAll: AllocateAll
  /** Called when this peer may create the cluster. */
  readonly onMayCreateCluster: () => void
}

export interface Core {
  /** Carries the messages of Raft, snapshots and RPCs between the members. */
  readonly transport: Transport
  /** Applies LogPin, LogUnpin, AddPeer and RmPeer. Its type hides `propose` and the writes of `pinLog`. */
  readonly consensus: Omit<PinsetConsensus, keyof PinLog | 'propose'>
  /** Only for the visibility gate. */
  readonly pinLog: PinLog
  /** Calls other members, and handles their calls. A follower also forwards its writes with it. */
  readonly rpc: Rpc
  readonly storage: OpenedDirectory['storage']
  /** Listens, and takes part in the cluster. Waits for a leader only if the state is lost. */
  start(options: AbortOptions): Promise<void>
}

export interface CoreStartOptions {
  readonly signal: AbortSignal | undefined
  /** Called when the start may take any time, with the addresses on which the peer listens. */
  readonly onWaiting: (wait: StartWait, addresses: readonly string[]) => Promise<void>
}

/**
 * Opens the databases and connects the parts. Nothing runs before `start`, so the caller can first listen to events.
 *
 * @param owned - gets each part that has to be stopped.
 */
export async function createCore(
  { environment, socketProtocol, allocate, allocateAll, onMayCreateCluster, onWaiting }: CoreComponents,
  options: PeerOptions,
  owned: Owned,
): Promise<Core> {
  const { directory, config, identity, logger, admit } = options
  const electionTimeoutMs = parseDuration(config.cluster.electionTimeout)

  const machine = createPinsetMachine({ extensions: EXTENSIONS })
  const opening = openDirectory({ environment, logger, machine, advise }, owned)
  try {
    if (!(await waitBriefly(opening, SLOW_OPEN_MS))) await onWaiting('database', [])
  } finally {
    // After a failure, the caller can close the databases only once they are open.
    await opening
  }
  const { storage, requireVersion, addressBook, clock, steadyMs, random, saveOutvoted } = await opening
  const joining = await planJoining(storage, options)

  const transport = await createTransport(
    { logger: withMemberNames(logger, () => consensus.peers().membership.members) },
    {
      privateKey: identity.privateKey,
      secrets: [joining.secret],
      listen: await recallPorts(directory, config.cluster.listen),
      announce: joining.announce,
      mdns: config.cluster.mdns ? mdns : undefined,
      addressBook,
      socketProtocol,
      electionTimeoutMs,
      release: VERSION,
      advise,
    },
  )
  owned.push(() => transport.stop())

  // RPCs share the connections of Raft, so the transport is also the RPC client.
  const rpc: Rpc = transport

  const consensus: PinsetConsensus = new PinsetConsensus(
    {
      raftTransport: transport,
      dialer: transport,
      signer: transport.signer,
      rpc,
      storage,
      requireVersion,
      clock,
      steadyMs,
      logger,
      admit,
      allocate,
      allocateAll,
      extensions: EXTENSIONS,
      saveOutvoted,
    },
    {
      peerId: identity.peerId,
      name: config.name,
      site: config.tags['site'] ?? '',
      electionTimeoutMs,
      heartbeatMs: parseDuration(config.cluster.heartbeat),
      random,
      join: joining.findMembers(transport, onMayCreateCluster),
      limits: config.log,
      advise,
    },
  )
  joining.cleanUpWhenJoined(consensus)

  async function start({ signal }: AbortOptions): Promise<void> {
    // Consensus knows the members, so it decides who may connect.
    await transport.start(consensus.admission)
    // An announced address may have the port of a router.
    if (joining.announce.length === 0) {
      await rememberPorts(directory, config.cluster.listen, transport.listenAddresses())
    }

    owned.push(() => consensus.stop())
    if (!consensus.hasState()) await onWaiting('snapshot', transport.listenAddresses())
    await consensus.start({ signal })
    await consensus.leadAlone()
  }

  return { transport, consensus, pinLog: consensus, rpc, storage, start }
}
