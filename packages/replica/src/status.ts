/** The status of the cluster, as this peer sees it. */
import {
  type Advise,
  explain,
  type PeerId,
  type ReplicaEvents,
  type ReplicaMemberStatus,
  type ReplicaStatus,
  type StateMeta,
  UNNAMED_PEER,
} from '@pinset/interface'
import { absenceText, nameOf, obstacleTexts } from '@pinset/model'
import type { RaftStatus } from '@pinset/raft'

import { toHex } from './codec/fields.ts'
import type { Driver } from './driver/driver.ts'
import type { MemberProgress } from './driver/member-progress.ts'
import type { Peerset } from './driver/peerset.ts'
import type { SyncEmitter } from './emitter.ts'
import { quorumOf } from './membership/quorum.ts'
import { votersOf, wantedSuffrage } from './membership/voters.ts'
import type { ReplicaStorage } from './ports.ts'

/** What the status needs of a `RaftRuntime`. */
interface StatusSource {
  readonly peerId: PeerId
  readonly storage: Pick<ReplicaStorage, 'identity'>
  readonly driver: Pick<Driver, 'haltCause'>
  readonly applier: { meta(): StateMeta }
  readonly peerset: Peerset
  readonly progress: Pick<MemberProgress, 'of'>
  status(): RaftStatus
}

export function clusterStatus(runtime: StatusSource): ReplicaStatus {
  const { peerId, storage, driver, peerset } = runtime
  const meta = runtime.applier.meta()
  const { clusterId, epoch } = storage.identity

  // A halted peer sends nothing, so the role in its core has no meaning any more.
  const raft: RaftStatus =
    driver.haltCause === null ? runtime.status() : { ...runtime.status(), role: 'halted', leader: null }
  const { secrets } = peerset.newest.membership
  const isLearner = raft.role === 'follower' && peerset.self?.suffrage === 'learner'
  const members = memberStatuses(runtime, raft)

  return {
    clusterId,
    epoch,
    peerId,
    relation: peerset.relation,
    isLeftBehind: peerset.isLeftBehind,
    role: isLearner ? 'learner' : raft.role,
    leader: raft.leader as PeerId | null,
    term: raft.term,
    commitIndex: raft.commitIndex,
    appliedIndex: meta.appliedIndex,
    head: toHex(meta.head),
    stateDigest: toHex(meta.digest),
    membershipIndex: peerset.newest.index,
    pending: peerset.newest.index > raft.commitIndex,
    members,
    quorum: quorumOf(members),
    secretIsChanging: secrets.length > 1,
    haltedReason: driver.haltCause?.message ?? null,
  }
}

/** Explains why a call finds no leader or gets no response: which voters are missing, and their addresses. */
export function describeQuorum(status: ReplicaStatus, advise?: Advise): string {
  const { relation, leader, members, quorum } = status
  const absence = absenceText(status, advise)
  if (absence !== null) return absence
  if (relation === 'joining') {
    const fact = 'this peer is not a member of a cluster yet, and its log says what it waits for'
    return explain(fact, { code: 'not-joined' }, advise)
  }

  const voters = members.filter((member) => member.suffrage === 'voter')
  const reachable = `${quorum.reachable} of ${voters.length} voters reachable`
  const missing = voters.filter((member) => !member.reachable)
  const names = missing.map((member) => `${nameOf(member)}${placesOf(member.addresses)}`).sort()
  const obstacles = obstacleTexts(
    members.filter((member) => voters.includes(member) || member.peerId === status.peerId),
  )

  if (quorum.reachable >= quorum.size) {
    const leaderName = nameOf(
      members.find(({ peerId }) => peerId === leader) ?? { peerId: leader ?? '', name: UNNAMED_PEER },
    )
    const whoLeads =
      leader === null ? `no leader: ${reachable}, but none leads yet` : `${reachable}, and ${leaderName} leads`
    return [whoLeads, ...obstacles, ...(names.length === 0 ? [] : [`missing ${names.join(', ')}`])].join('; ')
  }
  return [`no quorum: ${reachable}`, ...obstacles, ...(names.length === 0 ? [] : [`start ${names.join(' or ')}`])].join(
    '; ',
  )
}

/** Emits `status:change` when an important part of the status has changed. */
export class StatusWatch {
  readonly #events: SyncEmitter<ReplicaEvents>
  readonly #status: () => ReplicaStatus
  #last = ''

  constructor(events: SyncEmitter<ReplicaEvents>, status: () => ReplicaStatus) {
    this.#events = events
    this.#status = status
  }

  /** Call this when the status may have changed. */
  check(): void {
    if (!this.#events.hasListeners('status:change')) return
    const status = this.#status()
    const important = importantOf(status)
    if (important === this.#last) return
    this.#last = important
    this.#events.emit('status:change', status)
  }
}

/** Indexes are not among the important parts, because they change all the time. */
function importantOf(status: ReplicaStatus): string {
  const { members, relation, isLeftBehind, role, leader, term, membershipIndex, pending, haltedReason } = status
  const progress = members.map(({ reachable, obstacle }) => obstacle?.kind ?? reachable)
  return JSON.stringify([relation, isLeftBehind, role, leader, term, membershipIndex, pending, haltedReason, progress])
}

function memberStatuses(runtime: StatusSource, raft: RaftStatus): readonly ReplicaMemberStatus[] {
  const { peerset, progress } = runtime
  const voterCount = votersOf(peerset.members).length
  return peerset.members.map((member) => {
    const { peerId, name, suffrage, vote, mayBeAway, site, addresses } = member
    return {
      peerId,
      name,
      suffrage,
      wanted: wantedSuffrage(member, voterCount),
      vote,
      mayBeAway,
      site,
      addresses,
      ...progress.of(peerId, raft),
    }
  })
}

/** Addresses without the part that repeats the peer id. */
function placesOf(addresses: readonly string[]): string {
  const hosts = addresses.map((address) => address.replace(/\/p2p\/[^/]+$/, ''))
  return hosts.length === 0 ? '' : ` (${hosts.join(' ')})`
}
