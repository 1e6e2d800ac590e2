/** Shows, adds and removes the peers of the cluster. */
import { parseGivenPeerId } from '@pinset/catalog'
import {
  type AbortOptions,
  type ClusterPeers,
  type Consensus,
  diagnosisOf,
  type GlobalPinInfo,
  type Member,
  type MemberStatus,
  messageOf,
  NO_ERROR,
  NoLeaderError,
  NO_REVISION,
  type PeerId,
  type PeerInfo,
  RefusedError,
  UNNAMED_PEER,
} from '@pinset/interface'
import { askMembers, type PeerResponse } from '@pinset/members'
import { absenceText, nameOf } from '@pinset/model'
import { type DepartureCheck, movePinsAway, REBALANCE } from '@pinset/placement'
import { CONSENSUS_METHODS, whyNeeded } from '@pinset/replica/internal'
import { parseMultiaddr, PROTOCOLS } from '@pinset/transport'
import { setTimeout as sleep } from 'node:timers/promises'

import { LOG_POSITION, TRANSFER } from './calls.ts'
import type { ClusterComponents, ClusterInit } from './components.ts'
import { type DescribeComponents, describePeer } from './status/describe-peer.ts'
import { listStoredStatuses } from './status/pin-status.ts'

type PeersComponents = DescribeComponents & Pick<ClusterComponents, 'advise' | 'reports' | 'rpc'>

const NEWCOMER_WAIT_MS = 5_000
/** After a start or an election, this peer needs some time to hear from all voters. */
const VOTERS_WAIT_MS = 3_000
const POLL_MS = 100

export function clusterPeers(components: PeersComponents, init: ClusterInit, departures: DepartureCheck): ClusterPeers {
  const { consensus, reports, rpc, watch } = components
  const members = (): readonly Member[] => consensus.peers().membership.members
  const listFailedPins = ({ signal }: AbortOptions): AsyncIterable<GlobalPinInfo> =>
    listStoredStatuses(components, { statuses: ['pin_error'], signal })

  return {
    async id(options) {
      // An import plans with the free space.
      await watch.refreshStorage()
      return infoOf(consensus, init.peerId, await describePeer(components, init, options))
    },
    async *peers(options = {}) {
      const responses = members().map((member) => ask(components, member, options))
      for (const response of responses) yield await response
    },
    async memberLogs(options) {
      const responses = await askMembers(rpc, members(), LOG_POSITION, null, options)
      const commitIndex = Math.max(0, ...responses.map(({ response }) => response?.commitIndex ?? 0))

      return responses.flatMap(({ peerId, response }) => {
        if (response === null) return []
        const { role, term, lastIndex, appliedIndex, snapshotIndex } = response
        return { peerId, role, term, lastIndex, lag: Math.max(0, commitIndex - appliedIndex), snapshotIndex }
      })
    },
    async connections(options) {
      const responses = await Promise.all(
        members().map((each) => reports.ask(each, { ...options, withConnections: true })),
      )
      return responses.map(({ peerId, peerName: name, response }) => {
        const { ipfs, connectedMembers = [], ipfsNeighbours = [] } = response ?? {}
        return { peerId, name, ipfsId: ipfs?.id ?? '', members: connectedMembers, ipfsNodes: ipfsNeighbours }
      })
    },
    async identify(address, options) {
      parseMultiaddr(address)
      const { self, clusterId } = await rpc.callAddress(address, CONSENSUS_METHODS.identify, null, options)
      return { peerId: self.peerId, name: self.name, clusterId }
    },
    async addPeer(address, options = {}) {
      parseMultiaddr(address)
      const { peerId } = await consensus.addPeer(address, options)
      const member = members().find((each) => each.peerId === peerId) ?? {
        peerId,
        name: UNNAMED_PEER,
        addresses: [address],
      }
      return await askNewcomer(components, member, init.newcomerWaitMs ?? NEWCOMER_WAIT_MS, options)
    },
    async *rmPeer(peerId, options = {}) {
      const id = parseGivenPeerId(peerId)
      if (options.force !== true) {
        await checkVoteNotNeeded(components, id, options)
        yield* movePinsAway({ consensus, departures, listFailedPins, reports, rpc }, id, options)
      }
      await consensus.rmPeer(id, options).catch((cause: unknown) => {
        if (diagnosisOf(cause)?.code !== 'voter-needed') throw cause
        // The leader says that nothing was changed, but pins may have moved.
        const why = whyVoteIsNeeded(components, id) ?? 'too few of the other voters could be reached'
        throw voteIsNeeded(components, id, why, cause)
      })
    },
    changeMember: (peerId, settings, options) => consensus.changeMember(parseGivenPeerId(peerId), settings, options),
    rebalance: async ({ dryRun, signal }) => await rpc.call(leaderOf(components), REBALANCE, { dryRun }, { signal }),
    transferLeadership: async (to, options) => await rpc.call(leaderOf(components), TRANSFER, to, options),
  }
}

/**
 * The leader checks the quorum again at the removal. This check comes first, so that a hopeless removal moves no pins.
 * It counts the voters that this peer can reach.
 *
 * @throws {RefusedError} when the other voters could not write without this peer.
 */
async function checkVoteNotNeeded(
  components: PeersComponents,
  peerId: PeerId,
  { signal }: AbortOptions,
): Promise<void> {
  await components.consensus.waitForSync({ signal })

  const endMs = performance.now() + VOTERS_WAIT_MS
  for (let why = whyVoteIsNeeded(components, peerId); why !== null; why = whyVoteIsNeeded(components, peerId)) {
    if (performance.now() >= endMs) throw voteIsNeeded(components, peerId, why)
    await sleep(POLL_MS, undefined, { signal })
  }
}

function whyVoteIsNeeded({ consensus }: PeersComponents, peerId: PeerId): string | null {
  const { members } = consensus.status()
  return whyNeeded(members, peerId, (id) => members.find((member) => member.peerId === id) as MemberStatus)
}

function voteIsNeeded({ consensus }: PeersComponents, peerId: PeerId, why: string, cause?: unknown): RefusedError {
  const member = consensus.status().members.find((each) => each.peerId === peerId)
  const name = member === undefined ? peerId : nameOf(member)
  const fact = `${name} was not removed: ${why}`
  const advice = `\`--force\` (HTTP: \`?force=true\`) removes ${name} anyway, but may stop all writes and lose content`
  return new RefusedError(`${fact}. ${advice}`, { cause, remedy: { option: 'force', fact } })
}

/**
 * Returns the leader that this peer knows.
 *
 * @throws {RefusedError} when this peer takes no part in its cluster.
 * @throws {NoLeaderError} when there is no leader now.
 */
function leaderOf({ consensus, advise }: PeersComponents): PeerId {
  const absence = absenceText(consensus.status(), advise)
  if (absence !== null) throw new RefusedError(absence)

  const leader = consensus.leader()
  if (leader === null) throw new NoLeaderError('there is no leader now; try again in a moment')
  return leader
}

/** What a peer tells about itself, or what is known without its response. */
type Description = Omit<PeerInfo, 'id' | 'error' | 'rpcProtocol' | 'clusterPeers' | 'clusterPeersAddresses'> &
  Pick<PeerResponse, 'trackerError'>

function infoOf(consensus: Consensus, id: PeerId, described: Description, error = NO_ERROR): PeerInfo {
  const { name, addresses, version, ipfs, ipfsError, storage, tags, gateway, pins, revision = NO_REVISION } = described
  const writeError = described.writeError ?? described.trackerError
  const description = { name, addresses, version, ipfs, ipfsError, storage, tags, pins, ...(gateway && { gateway }) }

  const { members } = consensus.peers().membership
  const clusterPeers = members.map(({ peerId }) => peerId)
  const clusterPeersAddresses = members.flatMap((member) => member.addresses)

  const known = { ...(revision !== NO_REVISION && { revision }), ...(writeError !== undefined && { writeError }) }
  return { ...description, ...known, id, error, rpcProtocol: PROTOCOLS.rpc, clusterPeers, clusterPeersAddresses }
}

type Contact = Pick<Member, 'peerId' | 'name' | 'addresses'>

/** Never throws, because `peers` asks all members before it waits for the first one. */
async function ask({ consensus, reports }: PeersComponents, member: Contact, options: AbortOptions): Promise<PeerInfo> {
  const { response, error } = await reports
    .ask(member, options)
    .catch((reason: unknown) => ({ response: null, error: messageOf(reason) }))

  const unknown = { ...member, version: '', ipfs: null, ipfsError: NO_ERROR, storage: null, tags: {}, pins: null }
  return infoOf(consensus, member.peerId, response ?? unknown, error)
}

/**
 * A new peer refuses requests until it knows its cluster, so this asks several times. The peer is a member even if it
 * never answers.
 */
async function askNewcomer(
  components: PeersComponents,
  member: Contact,
  waitMs: number,
  options: AbortOptions,
): Promise<PeerInfo> {
  const signal = AbortSignal.any([AbortSignal.timeout(waitMs), ...(options.signal ? [options.signal] : [])])
  for (;;) {
    const info = await ask(components, member, { signal })
    if (info.error === NO_ERROR) return info

    try {
      await sleep(POLL_MS, undefined, { signal })
    } catch {
      return { ...info, ipfsError: 'not known yet: the peer is catching up', error: NO_ERROR }
    }
  }
}
