/**
 * An in-memory implementation of the `Cluster` port: a pinset with revisions, peers and content.
 *
 * To simulate errors, a test sets `failures` (thrown by the named method) or `outcome` (returned by the next write).
 */
import { DenyRows } from '@pinset/dag'
import {
  type Alert,
  type Cluster,
  type ClusterEvent,
  type ClusterStatus,
  type CopyCounts,
  type GlobalPinInfo,
  InvalidRequestError,
  type MemberSettingsChange,
  NotFoundError,
  type PeerConnections,
  type PeerGarbage,
  type PeerId,
  type PeerIdentity,
  type PeerInfo,
  type PeerVerification,
  type PinCounts,
  type PinsetAgreement,
  type PinStatus,
  type ReadOptions,
  type RebalancePlan,
  RefusedError,
  type RemovalProgress,
  type RemoveOptions,
  type ReplicationFactors,
  type StatusFilter,
  type Traffic,
  type Visibility,
  type WatchOptions,
} from '@pinset/interface'
import { isAllocatedTo } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { cidOf } from '../../../test/peers/index.ts'
import { FakeInvitations } from './fake-invitations.ts'
import { clusterStatusOf, peerInfoOf, PEERS, pinInfoOf } from './fake-peers.ts'
import { FakePinset } from './fake-pinset.ts'
import { FakeUsers } from './fake-users.ts'

export { PEERS } from './fake-peers.ts'

export class FakeCluster extends FakePinset implements Cluster {
  async *removed(): ReturnType<Cluster['removed']> {}
  readonly undelete: Cluster['undelete'] = () => Promise.reject(new RefusedError('nothing was removed'))
  readonly users = new FakeUsers(
    (method, details) => this.enter(method, details),
    () => this.nextRevision(),
  )
  readonly denylist: Cluster['denylist'] = () => new DenyRows()
  readonly changeDenyRules: Cluster['changeDenyRules'] = () =>
    this.enter('changeDenyRules', {}).then(() => ({ revision: this.nextRevision() }))
  readonly retry: Cluster['retry'] = (cids) => this.enter('retry', {}).then(() => cids)
  readonly invitations = new FakeInvitations((method, details) => this.enter(method, details))
  readonly statuses = new Map<string, PinStatus[]>()
  /** What `rmPeer` tells before it removes the peer. */
  removal: readonly RemovalProgress[] = []
  /** Members that do not answer. */
  peersDown: readonly PeerId[] = []
  /** Numbers of pins that the first peer still fetches: one for each status request. */
  readonly fetching: number[] = []
  clusterStatusChanges: Partial<ClusterStatus> = {}

  version(): string {
    return '0.1.0-fake'
  }

  async id(): Promise<PeerInfo> {
    await this.enter('id', {})
    return this.#info(PEERS[0])
  }

  async *peers(): AsyncGenerator<PeerInfo> {
    await this.enter('peers', {})
    for (const [index, peerId] of this.peerIds.entries()) {
      if (index >= this.failAfterItems) throw new Error('the peers cannot be listed any further')
      yield this.#info(peerId)
    }
  }

  async connections(): Promise<readonly PeerConnections[]> {
    await this.enter('connections', {})
    return this.peerIds.map((peerId, at) => {
      const others = this.peerIds.filter((other) => other !== peerId)
      return { peerId, name: `p${at}`, ipfsId: peerId, members: others, ipfsNodes: others }
    })
  }

  alerts(): readonly Alert[] {
    return this.peersDown.map((peerId) => ({ peerId, triggeredMs: Date.UTC(2026, 0, 1) }))
  }

  traffic(): Readonly<Record<string, Traffic>> {
    const traffic = { receivedBytes: 1000, sentBytes: 2000, receivedBytesPerSecond: 10, sentBytesPerSecond: 20 }
    return { '/pinset/raft/1': traffic }
  }

  async addPeer(address: string): Promise<PeerInfo> {
    await this.enter('addPeer', { address })
    const peerId = (address.split('/p2p/')[1] ?? '') as PeerId
    if (peerId === '') throw new InvalidRequestError(`no /p2p/ part in ${address}`)
    this.peerIds.push(peerId)
    return this.#info(peerId)
  }

  async *rmPeer(peerId: PeerId, { force }: RemoveOptions = {}): AsyncGenerator<RemovalProgress, void> {
    await this.enter('rmPeer', { peerId, force })
    if (!this.peerIds.includes(peerId)) throw new NotFoundError(`${peerId} is not a peer of this cluster`)
    yield* this.removal
    this.peerIds = this.peerIds.filter((other) => other !== peerId)
  }

  async identify(address: string): Promise<PeerIdentity> {
    await this.enter('identify', { address })
    return { peerId: PEERS[1], name: 'bob', clusterId: 'ab'.repeat(32) }
  }

  async transferLeadership(to: PeerId | null): Promise<PeerId | null> {
    await this.enter('transferLeadership', { to })
    return to ?? PEERS[1]
  }

  async *backup(): AsyncGenerator<Uint8Array> {
    await this.enter('backup', {})
    yield Uint8Array.of(0)
  }

  isOnHold(): boolean {
    return false
  }

  async newSecret(): Promise<{ readonly revision: number }> {
    await this.enter('newSecret', {})
    return { revision: 1 }
  }

  async changeMember(peerId: PeerId, settings: MemberSettingsChange): Promise<{ readonly revision: number }> {
    await this.enter('changeMember', { peerId, ...settings })
    return { revision: this.revision }
  }

  async setDefaultVisibility(visibility: Visibility): Promise<{ readonly revision: number }> {
    await this.enter('setDefaultVisibility', visibility)
    this.revision += 1
    this.clusterStatusChanges = { ...this.clusterStatusChanges, visibility }
    return { revision: this.revision }
  }

  async setReplication(replication: ReplicationFactors): Promise<{ readonly revision: number }> {
    await this.enter('setReplication', replication)
    this.revision += 1
    this.clusterStatusChanges = { ...this.clusterStatusChanges, replication }
    return { revision: this.revision }
  }

  async rebalance({ dryRun }: { readonly dryRun: boolean }): Promise<RebalancePlan> {
    await this.enter('rebalance', { dryRun })
    return {
      pins: 2,
      copies: 3,
      bytes: 4_000,
      unknownSizes: 0,
      changes: this.peerIds.slice(0, 1).map((peerId) => ({ peerId, pins: -2 })),
    }
  }

  checkPinOptions(): void {
    const failure = this.failures.get('checkPinOptions')
    if (failure !== undefined) throw failure
  }

  async status(cid: CID, options: ReadOptions & { local?: boolean } = {}): Promise<GlobalPinInfo> {
    await this.enter('status', { cid, ...options }, options.signal)
    return this.#global(cid, options.local ?? false)
  }

  async *statusAll(filter: StatusFilter = {}): AsyncGenerator<GlobalPinInfo> {
    await this.enter('statusAll', filter, filter.signal)
    let items = 0
    for (const { pin } of this.records.values()) {
      if (filter.cids !== undefined && !filter.cids.some((cid) => cid.equals(pin.cid))) continue
      const info = this.#global(pin.cid, filter.local ?? false)
      if (filter.statuses !== undefined && !info.peers.some((peer) => filter.statuses?.includes(peer.status))) continue
      if (items >= this.failAfterItems) throw new Error('the tracker is gone')
      items += 1
      yield info
    }
  }

  async recover(cid: CID, options: { local?: boolean } = {}): Promise<GlobalPinInfo> {
    await this.enter('recover', { cid, ...options })
    this.statuses.delete(cid.toString())
    return this.#global(cid, options.local ?? false)
  }

  async collectGarbage(options: { local?: boolean } = {}): Promise<readonly PeerGarbage[]> {
    await this.enter('collectGarbage', options)
    const cids = [await cidOf('garbage')]
    return (options.local === true ? this.peerIds.slice(0, 1) : this.peerIds).map((peerId, index) => {
      const peer = { peerId, peerName: `p${index}` }
      return this.peersDown.includes(peerId)
        ? { ...peer, blocks: 0, cids: [], freedBytes: null, error: 'the peer does not answer' }
        : { ...peer, blocks: 1200, cids, freedBytes: 31_000_000, error: '' }
    })
  }

  async verifyContent(cids: readonly CID[]): Promise<readonly PeerVerification[]> {
    await this.enter('verifyContent', { cids })
    const lost = [await cidOf('lost')]
    return this.peerIds.map((peerId, index) => {
      const peer = { peerId, peerName: `p${index}`, blocks: 1200, repaired: 0, lost: [], missing: 0, error: '' }
      if (this.peersDown.includes(peerId)) return { ...peer, blocks: 0, error: 'the peer does not answer' }
      return index === 1 ? { ...peer, repaired: 2, lost } : peer
    })
  }

  async copies(): Promise<CopyCounts> {
    await this.enter('copies', {})
    const all = [...this.records.values()].map(({ pin }) =>
      this.#global(pin.cid, false).peers.map(({ status }) => status),
    )
    const count = (...wanted: string[]): number => all.filter((each) => each.some((one) => wanted.includes(one))).length
    const fetching = ['pin_queued', 'pinning', 'pin_error']
    return {
      total: all.length,
      incomplete: count(...fetching, 'cluster_error'),
      silentPeers: this.peersDown,
      unfinished: count(...fetching),
      failed: count('pin_error'),
      withoutCopy: all.length - count('pinned'),
      unreachable: 0,
      isExact: true,
    }
  }

  async verify(): Promise<PinsetAgreement> {
    await this.enter('verify', {})
    const members = this.peerIds.map((peerId, index) => ({
      peerId,
      peerName: `p${index}`,
      pinset: this.peersDown.includes(peerId) ? ('unreachable' as const) : ('same' as const),
    }))
    return { revision: this.revision, pins: this.records.size, members }
  }

  clusterStatus(): ClusterStatus {
    return { ...clusterStatusOf(this.peerIds, this.revision), ...this.clusterStatusChanges }
  }

  async metrics(): Promise<string> {
    return '# TYPE pinset_term gauge\npinset_term 3\n'
  }

  async *watch({ after = this.revision, signal }: WatchOptions = {}): AsyncGenerator<ClusterEvent> {
    await this.enter('watch', { after }, signal)
    const { members, leader, term } = this.clusterStatus()
    yield { kind: 'begin', revision: after }
    yield { kind: 'members', members }
    yield { kind: 'leader', leader, term }
    const aborted = new Promise<void>((resolve) => signal?.addEventListener('abort', () => resolve()))
    for (let at = 0; ;) {
      signal?.throwIfAborted()
      const event = this.happened[at]
      if (event === undefined) {
        await Promise.race([this.nextEvent, aborted])
      } else {
        at += 1
        if (!('revision' in event) || event.revision > after) yield event
      }
    }
  }

  async catchUp(): Promise<boolean> {
    return true
  }

  async ready(): Promise<void> {
    await this.enter('ready', {})
  }

  #info(peerId: PeerId): PeerInfo {
    const isFirst = peerId === this.peerIds[0]
    const pins = this.peersDown.includes(peerId) ? null : this.#pinCounts(isFirst ? (this.fetching.shift() ?? 0) : 0)
    return peerInfoOf(this.peerIds, peerId, pins)
  }

  #pinCounts(pinning: number): PinCounts {
    const pinned = this.records.size - pinning
    return { byStatus: pinning === 0 ? { pinned } : { pinned, pinning }, arrivingBytes: pinning * 1_200_000 }
  }

  /**
   * Each status request takes the next entry of `statuses`, and the last entry stays. Without entries: pinned or
   * unpinned.
   */
  #global(cid: CID, local: boolean): GlobalPinInfo {
    const record = this.records.get(cid.toString())
    const planned = this.statuses.get(cid.toString())
    const last = planned !== undefined && planned.length > 1 ? planned.shift() : planned?.[0]
    const status = last ?? (record === undefined ? 'unpinned' : 'pinned')
    const allocations = record?.pin.allocations ?? []
    return {
      cid,
      name: record?.pin.name ?? '',
      allocations,
      origins: record?.pin.origins ?? [],
      ...(record?.pin.visibility && { visibility: record.pin.visibility }),
      ...(record?.pin.bytes !== undefined && { bytes: record.pin.bytes }),
      createdMs: record?.pin.timestampMs ?? 0,
      metadata: record?.pin.metadata ?? {},
      revision: this.revision,
      peers: (local ? this.peerIds.slice(0, 1) : this.peerIds).map((peerId, index) => {
        const here = isAllocatedTo({ allocations }, peerId) ? status : 'remote'
        return pinInfoOf(peerId, index, this.peersDown.includes(peerId) ? 'cluster_error' : here)
      }),
    }
  }
}
