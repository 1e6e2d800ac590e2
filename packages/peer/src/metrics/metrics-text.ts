/**
 * All metrics of a peer, in the text format of Prometheus.
 *
 * Most of them are read when Prometheus asks. If a part of the peer does not respond, only its metrics are missing.
 */
import { countPins } from '@pinset/cluster'
import {
  type Cluster,
  type ClusterStatus,
  type Consensus,
  type Departures,
  NO_ERROR,
  type PeerId,
  type PinCounts,
  type PinStatus,
} from '@pinset/interface'
import { type ConnectionSource, type IpfsConnections, type IpfsWatch, withConnections } from '@pinset/members'
import { countByState, isSpare, nameToOwner, take, UNFINISHED_STATUSES, versionsIn } from '@pinset/model'
import type { Allocator } from '@pinset/placement'
import type { Features } from '@pinset/sharing'
import type { PinTracker } from '@pinset/tracker'
import type { StatsFs } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { collectDefaultMetrics, Counter, Gauge, Registry } from 'prom-client'

import type { Backups } from '../backups/backups.ts'
import { VERSION } from '../version.ts'
import type { Counters } from './counters.ts'
import type { RecentDepartures } from './recent-departures.ts'

export interface MetricsComponents {
  readonly consensus: Pick<Consensus, 'state' | 'status'>
  readonly connections: ConnectionSource
  readonly tracker: Pick<PinTracker, 'counts' | 'oldestCheckMs'>
  readonly allocator: Pick<Allocator, 'unplacedCopies'>
  readonly watch: Pick<IpfsWatch, 'health' | 'storage' | 'damagedBlocks' | 'writeError'>
  readonly ipfsConnections: Pick<IpfsConnections, 'own'>
  readonly recentDepartures: Pick<RecentDepartures, 'read'>
  readonly counters: Counters
  readonly backups: Pick<Backups, 'status'>
  readonly features?: Pick<Features, 'problems' | 'gauges'> | undefined
}

export interface MetricsInit {
  readonly peerId: PeerId
  readonly name: string
  /** The path of the data directory. */
  readonly directory: string
}

/** The parts of the peer, and the values that need a wait or some work. Null: not known. */
interface Reading extends Pick<
  MetricsComponents,
  'allocator' | 'backups' | 'features' | 'ipfsConnections' | 'tracker' | 'watch'
> {
  readonly init: MetricsInit
  readonly status: ClusterStatus
  readonly pins: { readonly total: number; readonly here: PinCounts } | null
  readonly health: { readonly error: string }
  readonly disk: StatsFs | null
  readonly names: Value
  readonly departures: Departures | undefined
}

type Options = Parameters<Cluster['metrics']>[0]
type Labels = Readonly<Record<string, string>>
/** One value, or one value for each set of labels. */
type Value = number | boolean | null | undefined | readonly (readonly [Labels, number | boolean | null])[]

/** The statuses that a pin can have on its peer. */
const LOCAL_STATUSES: readonly PinStatus[] = ['pinned', 'remote', ...UNFINISHED_STATUSES]

const MAX_PARTIAL_VERSIONS = 100

const GAUGES: Readonly<Record<string, readonly [help: string, read: (reading: Reading) => Value]>> = {
  pinset_peer_info: [
    'The id, the name and the version of this peer. The value is always 1.',
    ({ init: { peerId, name } }) => [[{ peer_id: peerId, name, version: VERSION }, 1]],
  ],
  pinset_is_member: ['1 if this peer is a member of a cluster.', ({ status }) => status.relation === 'member'],
  pinset_is_leader: ['1 if this peer leads the cluster.', ({ status }) => status.role === 'leader'],
  pinset_has_leader: [
    '1 if this peer knows a leader. Without a leader, nothing can be pinned.',
    ({ status }) => status.leader !== null,
  ],
  pinset_has_halted: [
    '1 if this peer does not take part in the cluster any more, because something is broken. Its log and `pinset cluster status` give the reason.',
    ({ status }) => status.haltedReason !== null,
  ],
  pinset_term: ['The Raft term. Each election begins a new one.', ({ status }) => status.term],
  pinset_commit_index: ['The last log entry that this peer knows to be committed.', ({ status }) => status.commitIndex],
  pinset_applied_index: ['The last log entry that this peer has applied.', ({ status }) => status.appliedIndex],
  pinset_voters: [
    'Number of voters in the cluster.',
    ({ status }) => status.members.filter(({ suffrage }) => suffrage === 'voter').length,
  ],
  pinset_voters_reachable: [
    'Number of voters that this peer hears and that have no obstacle, with itself.',
    ({ status }) => status.quorum.reachable,
  ],
  pinset_quorum_size: ['Number of voters that are needed for a decision.', ({ status }) => status.quorum.size],
  pinset_failures_tolerated: [
    'Number of members that may fail before nothing can be pinned. Members that relay for others count too.',
    ({ status }) => status.quorum.tolerates,
  ],
  pinset_disk_failures_tolerated: [
    'Number of machines that may fail without the loss of content. Only the leader counts this.',
    ({ departures }) => departures?.tolerates.copies,
  ],
  pinset_has_unreachable_pins: [
    '1 if the cluster has had the content of a pin, and no member that responds has it now. Only the leader counts this.',
    ({ departures }) => departures?.hasUnreachablePins,
  ],
  pinset_member_connection: [
    '1 for the state of the connection between this peer and the member: direct, relayed or down.',
    ownConnectionsOf,
  ],
  pinset_member_reachable: [
    '1 if this peer hears the member. A peer that may be away, and has no vote and no allocated pins, is missing here while it is off.',
    ({ status }) => status.members.map((each) => [labelsOf(each), each.reachable || (isSpare(each) ? null : false)]),
  ],
  pinset_member_obstacle: [
    '1 for the reason why a reachable member does not keep up with the log. Missing for a member without an obstacle.',
    ({ status }) =>
      status.members.flatMap((each) =>
        each.obstacle === undefined ? [] : [[{ ...labelsOf(each), obstacle: each.obstacle.kind }, 1] as const],
      ),
  ],
  pinset_member_applied_index: [
    'The last log entry that the member has applied, as far as this peer knows. Members ask each other every 10 seconds.',
    ({ status }) => status.members.map((member) => [labelsOf(member), member.appliedIndex]),
  ],
  pinset_pins: ['Number of pins in the pinset.', ({ pins }) => pins?.total],
  pinset_peer_pins: [
    'Number of pins by their status on this peer. "remote" pins are for other peers to hold.',
    ({ pins }) => pins && LOCAL_STATUSES.map((status) => [{ status }, pins.here.byStatus[status] ?? 0]),
  ],
  pinset_copies: [
    'Number of copies that this peer has to keep, by their state. "damaged" covers wrong hashes and lost blocks. The peer repairs damaged and missing copies from other peers.',
    ({ pins }) => pins && Object.entries(countByState(pins.here)).map(([state, count]) => [{ state }, count]),
  ],
  pinset_oldest_check_time_seconds: [
    'Each complete copy was read and hashed at this Unix time or later. The scrub updates it ten times in its interval. Missing if the scrub is off.',
    ({ tracker: { oldestCheckMs } }) => oldestCheckMs && oldestCheckMs / 1000,
  ],
  pinset_unplaced_copies: [
    'Copies that a lost peer had to hold and that no other peer can take, although their pins have too few. Only the leader knows.',
    ({ status, allocator }) => (status.role === 'leader' ? allocator.unplacedCopies : null),
  ],
  pinset_arriving_bytes: [
    'Bytes that have arrived of the pins that the IPFS node fetches now.',
    ({ pins }) => pins?.here.arrivingBytes,
  ],
  pinset_ipfs_up: ['1 if the IPFS node of this peer answers.', ({ health }) => health.error === NO_ERROR],
  pinset_ipfs_writable: [
    '0 while the disk of the IPFS node refuses writes.',
    ({ watch }) => watch.writeError === undefined,
  ],
  pinset_ipfs_disconnected: [
    '1 if the IPFS nodes of this peer and of the member both run, but cannot connect. `pinset cluster status` names the ports.',
    ({ init, status, ipfsConnections: { own } }) =>
      status.members
        .filter(({ peerId }) => peerId !== init.peerId)
        .map((member) => [labelsOf(member), own.some(({ peerIds }) => peerIds.includes(member.peerId))]),
  ],
  pinset_ipfs_used_bytes: ['Bytes that the IPFS node stores.', ({ watch }) => watch.storage?.usedBytes],
  pinset_ipfs_reclaimable_bytes: [
    'The part of the used bytes that the IPFS node deletes to make room. 0 for a Kubo.',
    ({ watch: { storage } }) => (storage ? (storage.reclaimableBytes ?? 0) : undefined),
  ],
  pinset_ipfs_free_bytes: ['Bytes that the IPFS node can still store.', ({ watch }) => watch.storage?.freeBytes],
  pinset_data_free_bytes: [
    'Free bytes on the disk of the data directory.',
    ({ disk }) => disk && disk.bavail * disk.bsize,
  ],
  pinset_data_size_bytes: ['Size of the disk of the data directory.', ({ disk }) => disk && disk.blocks * disk.bsize],
  pinset_backup_time_seconds: [
    'When the newest backup of the pinset on this peer was written, in Unix time.',
    ({ backups: { status } }) => status?.lastMs && status.lastMs / 1000,
  ],
  pinset_backup_failed: [
    '1 if the last backup of the pinset could not be written. The log of the peer and `pinset cluster status` give the reason.',
    ({ backups: { status } }) => status && status.failure !== null,
  ],
  pinset_problem: [
    '1 for each present problem of a feature. `pinset cluster status` lists the same problems.',
    ({ features }) => features?.problems().map(({ feature, subject, reason }) => [{ feature, subject, reason }, 1]),
  ],
  pinset_name_revision: [
    'The last write of the newest complete version, for each name in the option `names`. Each `add` raises it, also without a change. 0: no such version.',
    ({ names }) => names,
  ],
  pinset_clock_seconds: [
    'The clock of this peer, in Unix time. Compare it with the time of the measurement to find a wrong clock.',
    () => Date.now() / 1000,
  ],
}

export async function metricsText(
  components: MetricsComponents,
  init: MetricsInit,
  options?: Options,
): Promise<string> {
  const { role, term } = components.consensus.status()
  const [pins, health, disk, names, departures] = await Promise.all([
    countPins(components, init.peerId, options).catch(() => null),
    components.watch.health(),
    statfs(init.directory).catch(() => null),
    readRevisions(components, options).catch(() => null),
    role === 'leader' ? components.recentDepartures.read(term) : undefined,
  ])

  const status = withConnections(components.consensus.status(), components.connections)
  const { allocator, backups, features, ipfsConnections, tracker, watch } = components
  const gauges = gaugesText({
    allocator,
    backups,
    features,
    ipfsConnections,
    tracker,
    watch,
    init,
    status,
    pins,
    health,
    disk,
    names,
    departures,
  })
  return (await Promise.all([gauges, components.counters.text(), processRegistry().metrics()])).join('\n')
}

async function readRevisions({ consensus }: MetricsComponents, { names = [], signal }: Options = {}): Promise<Value> {
  if (names.length === 0) return null

  await using view = await consensus.state({ signal })
  const read = async (text: string): Promise<number> => {
    const [, owner = '', name = text] = /^([^/]+)\/(.+)$/su.exec(text) ?? []
    const versions = versionsIn(view, { owner: nameToOwner(owner), name }, { signal })
    for await (const { request, record } of take(versions, MAX_PARTIAL_VERSIONS)) {
      if (!request.isPartial) return record.modifiedIndex
    }
    return 0
  }
  return await Array.fromAsync(names, async (name) => [{ name }, await read(name)] as const)
}

/** A new registry each time, so that a member that has left is not in the text any more. */
function gaugesText(reading: Reading): Promise<string> {
  const registry = new Registry()
  const ofCore = Object.entries(GAUGES).map(([name, [help, read]]) => ({ name, help, value: read(reading) }))
  for (const { name, help, value } of [...ofCore, ...(reading.features?.gauges() ?? [])]) {
    if (value === null || value === undefined) continue
    const values = Array.isArray(value) ? value : [[{}, value] as const]
    // A gauge without labels would appear with the value 0.
    if (values.length === 0) continue

    const labelNames = Object.keys(values[0]?.[0] ?? {})
    const gauge = new Gauge({ name, help, labelNames, registers: [registry] })
    for (const [labels, number] of values) {
      if (number !== null) gauge.set(labels, Number(number))
    }
  }

  new Counter({
    name: 'pinset_damaged_blocks_total',
    help: 'Blocks that were found damaged or missing on the IPFS node, even if they were repaired at once. If this grows, check the disk.',
    registers: [registry],
  }).inc(reading.watch.damagedBlocks)
  return registry.metrics()
}

function ownConnectionsOf({ init, status: { connections = [], members } }: Reading): Value {
  const own = connections.filter(({ peerIds }) => peerIds.includes(init.peerId))
  return members.flatMap((member) => {
    const connection = own.find(({ peerIds }) => member.peerId !== init.peerId && peerIds.includes(member.peerId))
    const states = connection === undefined ? [] : ['direct', 'relayed', 'down']
    return states.map((state) => [{ ...labelsOf(member), state }, state === connection?.state] as const)
  })
}

/** Several members may have the same name. */
function labelsOf({ peerId, name }: { readonly peerId: PeerId; readonly name: string }): Labels {
  return { member: name, member_id: peerId }
}

let processMetrics: Registry | undefined

/**
 * CPU time, memory, open files, event loop. All peers in this process share these metrics, because prom-client never
 * stops to measure them.
 */
function processRegistry(): Registry {
  if (processMetrics === undefined) {
    processMetrics = new Registry()
    collectDefaultMetrics({ register: processMetrics })
    // These are no counters, so Prometheus does not allow the end of their names.
    for (const what of ['resources', 'handles', 'requests']) {
      processMetrics.removeSingleMetric(`nodejs_active_${what}_total`)
    }
  }
  return processMetrics
}
