/** Lets a peer that does not run go on alone, because the majority of its cluster is lost for good. */
import { type Member, type PeerId, PREPARED_INVITATION, silentLogger } from '@pinset/interface'
import { compareLogs } from '@pinset/raft'
import type { Storage } from '@pinset/storage'
import { createTransport, NOBODY } from '@pinset/transport'

import { encodeMembershipEntry } from '../codec/membership-codec.ts'
import { CONSENSUS_METHODS, type LogStatus } from '../codec/rpc-codec.ts'
import { quorumOf } from '../membership/quorum.ts'
import { votersOf } from '../membership/voters.ts'
import { newestMembership, versionOfMembership } from './stored-log.ts'

/** The time for the other members to respond. Busy machines sometimes need more than 3 seconds. */
const RESPONSE_TIMEOUT_MS = 10_000

type NetworkInit = Parameters<typeof createTransport>[1]

/** Why a recovery would leave two clusters. */
export type RecoveryObstacle =
  /** This member runs, but gives no reply. For example, it refuses this peer as the copy of a running one. */
  | { readonly kind: 'refused'; readonly member: Member }
  /** This member has gone on alone already. */
  | { readonly kind: 'recovered-elsewhere'; readonly member: Member }
  /** These other voters work, and are enough for a quorum. There are none if this peer is the only voter. */
  | { readonly kind: 'not-lost'; readonly voters: readonly Member[] }
  /** These other voters respond. Not all of them work now, but later they could form a quorum without this peer. */
  | { readonly kind: 'may-resume'; readonly voters: readonly Member[] }

/** What a recovery on one peer would give up. */
export interface Loss {
  /** All other members. */
  readonly lost: readonly Member[]
  /** Those that still respond. */
  readonly responding: readonly Member[]
  /** Those that respond and have newer changes than this peer, the newest first. */
  readonly newer: readonly Member[]
  /** The log of this peer is damaged, so its last changes may be missing. */
  readonly isDamaged: boolean
  /** The state of this peer differed from that of other voters, so it may be wrong. */
  readonly isDiverged: boolean
  /** The state of this peer was damaged, and is computed again from the log. */
  readonly isRebuilt: boolean
  readonly obstacle: RecoveryObstacle | undefined
}

interface Reply extends LogStatus {
  readonly member: Member
}

interface Inquiry {
  /** From the members of this cluster that have replied in time. */
  readonly replies: readonly Reply[]
  /** A member that has accepted a connection, but has not replied. */
  readonly refusing: Member | undefined
}

/**
 * Asks the other members, in case they are not lost. Changes nothing.
 *
 * @returns undefined if this peer has no data of a cluster.
 */
export async function assessLoss(storage: Storage, peerId: PeerId, network: NetworkInit): Promise<Loss | undefined> {
  const { members } = newestMembership(storage)
  if (storage.identity.clusterId === null || members.length === 0) return undefined

  const lost = members.filter((member) => member.peerId !== peerId)
  const { replies, refusing } = await askMembers(lost, storage, network)
  const responding = replies.map(({ member }) => member)

  const { termRuns, base, lastIndex } = storage.log.boot
  const ownLastId = { term: (termRuns.at(-1) ?? base).term, index: lastIndex }
  const inEpoch = replies.filter(({ epoch }) => epoch === storage.identity.epoch)
  const newer = inEpoch
    .filter(({ lastId }) => compareLogs(lastId, ownLastId) > 0)
    .sort((a, b) => compareLogs(b.lastId, a.lastId))
    .map(({ member }) => member)

  // A peer with a damaged log never votes again, so it does not count for the old quorum.
  const isDamaged = hasFailed(storage)
  const obstacle =
    findLaterEpoch(replies, storage) ??
    findQuorum(members, inEpoch, isDamaged ? undefined : peerId) ??
    (refusing && { kind: 'refused' as const, member: refusing })
  const isRebuilt = storage.stateDamage !== undefined
  return { lost, responding, newer, isDamaged, isRebuilt, isDiverged: storage.wasDiverged, obstacle }
}

interface Survivor {
  readonly peerId: PeerId
  /** Counts only if the log does not have this peer as a member. */
  readonly name: string
  readonly timeMs: number
  /** See `StateMachine.version`. */
  readonly version?: number
}

/**
 * Makes this peer the only member of its cluster, in a new epoch. Everything in its log counts as committed. The state
 * and the secrets stay. After a crash, this has happened completely or not at all.
 *
 * Call `assessLoss` first: if the other members still run, there are two clusters.
 */
export async function recoverCluster(storage: Storage, { peerId, name, timeMs, version = 1 }: Survivor): Promise<void> {
  const { storageId } = storage.identity
  const membership = newestMembership(storage)

  const known = membership.members.find((member) => member.peerId === peerId)
  const self: Member = {
    peerId,
    storageId,
    name: known?.name ?? name,
    site: known?.site ?? '',
    addresses: known?.addresses ?? [],
    suffrage: 'voter',
    vote: 'auto',
    mayBeAway: false,
    supportedVersion: version,
  }

  // A peer that was given up may have an invitation. Only the prepared secret goes on working, for the machines with
  // empty volumes.
  const invitations = membership.invitations.filter((each) => each.name === PREPARED_INVITATION)
  const data = encodeMembershipEntry({
    version: versionOfMembership(storage),
    next: { ...membership, members: [self], invitations, returning: [] },
    cause: { op: 'recover', requestId: { peerId, storageId, startedMs: timeMs, serial: 1, lowWater: 0 }, timeMs },
  })

  // Peers refuse other epochs. With the time, this also separates two peers that both go on alone.
  const epoch = Math.max(storage.identity.epoch + 1, timeMs)
  await storage.beginEpoch({ epoch, membership: data, voter: peerId })

  // This state is now that of the cluster, whatever the lost voters had.
  if (storage.wasDiverged) await storage.markDiverged(false)
}

/** Whether the storage has found damage so far. */
export function hasFailed(storage: Storage): boolean {
  const failures: Error[] = []
  storage.onFailure((failure) => failures.push(failure))
  return failures.length > 0
}

async function askMembers(members: readonly Member[], { identity }: Storage, network: NetworkInit): Promise<Inquiry> {
  const transport = await createTransport({ logger: silentLogger }, network)
  const connected = new Set<PeerId>()
  transport.onRouteChange((peerId) => connected.add(peerId))

  const ask = async (member: Member): Promise<Reply> => {
    const signal = AbortSignal.timeout(RESPONSE_TIMEOUT_MS)
    const calls = member.addresses.map((address) =>
      transport.callAddress(address, CONSENSUS_METHODS.logStatus, null, { signal }),
    )

    return { ...(await Promise.any(calls)), member }
  }

  try {
    await transport.start({ ...NOBODY, identity: () => identity, refusal: () => 'this peer does not run' })
    const results = await Promise.allSettled(members.map(ask))
    const replies = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []))
    return {
      // A peer of another cluster may have the address now.
      replies: replies.filter(({ clusterId }) => clusterId === identity.clusterId),
      refusing: members.find(({ peerId }, at) => connected.has(peerId) && results[at]?.status === 'rejected'),
    }
  } finally {
    await transport.stop()
  }
}

function findLaterEpoch(replies: readonly Reply[], { identity }: Storage): RecoveryObstacle | undefined {
  const later = replies.find(({ epoch }) => epoch > identity.epoch)
  return later && { kind: 'recovered-elsewhere', member: later.member }
}

function findQuorum(
  members: readonly Member[],
  replies: readonly Reply[],
  self: PeerId | undefined,
): RecoveryObstacle | undefined {
  const toVoters = (some: readonly Reply[]): readonly Member[] => votersOf(some.map(({ member }) => member))
  const isQuorum = (voters: readonly Member[]): boolean => {
    const { size, reachable } = quorumOf(members.map((each) => ({ ...each, reachable: voters.includes(each) })))
    return reachable >= size
  }

  const working = toVoters(replies.filter((each) => each.takesEntries))
  const own = members.filter(({ peerId }) => peerId === self)
  if (isQuorum([...working, ...own])) return { kind: 'not-lost', voters: working }

  const responding = toVoters(replies)
  return isQuorum(responding) ? { kind: 'may-resume', voters: responding } : undefined
}
