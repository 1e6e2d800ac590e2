/** Tells shards from other pins, and describes them. */
import {
  type Denylist,
  type GlobalPinInfo,
  type ListedRequest,
  type Pin,
  type PinInfo,
  type PinRecord,
  SHARD_OWNER,
  type ShardCounts,
  type ShardHolder,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { bytesText, countText } from '../amounts.ts'
import { FETCHING_STATUSES } from '../copies.ts'
import { parseCid } from '../parsers/cid.ts'
import { visibilityOf } from '../pin.ts'

/** Whether this pin exists only as a part of other pins, so that people do not see it. */
export function isShard({ requests }: Pick<PinRecord, 'requests'>): boolean {
  return requests.length > 0 && requests.every(({ owner }) => owner === SHARD_OWNER)
}

/** Whether the content of a pin or of a listed request is kept as shards. */
export function isSharded(pin: Pick<Pin, 'placement'> | Pick<ListedRequest, 'isSharded'>): boolean {
  return 'placement' in pin ? pin.placement.kind === 'shards' : pin.isSharded === true
}

/** Whether this pin may be cut into shards. A pin for all peers would gain nothing. */
export function canBeSharded({ placement, mode, userAllocations }: Pin): boolean {
  return placement.kind === 'peers' && userAllocations.length === 0 && mode === 'recursive'
}

/** The pins that have this pin as a shard. */
export function rootsOfShard({ requests }: Pick<PinRecord, 'requests'>): readonly CID[] {
  return requests.flatMap(({ owner, name }) => (owner === SHARD_OWNER ? parseCid(name) : []))
}

/** The pins that people see, and whose content this pin keeps. */
export function visibleCidsOf(record: PinRecord): readonly CID[] {
  return isShard(record) ? rootsOfShard(record) : [record.pin.cid, ...rootsOfShard(record)]
}

/** For example `3 of 8 shards complete, 2 missing (1.2 GB)`. */
export function shardsText({ complete, total, missing, missingBytes }: ShardCounts): string {
  const lost = missing.length === 0 ? '' : `, ${missing.length} missing (${bytesText(missingBytes)})`
  return `${complete} of ${countText(total, 'shard')} complete${lost}`
}

/** For example `3 of its 4 shards, 1.2 GB`. */
export function shardHolderText({ complete, total, arrivedBytes }: ShardHolder): string {
  return `${complete} of its ${countText(total, 'shard')}, ${bytesText(arrivedBytes)}`
}

/** For a sharded pin: the status of all shards of this peer, instead of the weakest shard. */
export function withOwnShards(peer: PinInfo, { shards }: Pick<GlobalPinInfo, 'shards'>): PinInfo {
  const holder = shards?.holders.find(({ peerId }) => peerId === peer.peerId)
  if (holder === undefined || peer.status === 'cluster_error') return peer

  const progress = { blocks: peer.progress?.blocks ?? 0, bytes: holder.arrivedBytes, totalBytes: holder.bytes }
  if (FETCHING_STATUSES.includes(peer.status)) return { ...peer, progress }

  const { copy: _, ...rest } = peer
  return holder.complete === holder.total ? { ...rest, status: 'pinned' } : { ...rest, status: 'pin_queued', progress }
}

/**
 * The pins through which this pin is public: the pin itself, and the roots that have it as a shard. Nothing is public
 * through a denied CID.
 */
export function listPublicRoots(
  { pin, requests }: Pick<PinRecord, 'pin' | 'requests'>,
  denylist?: Pick<Denylist, 'denies'>,
): readonly CID[] {
  if (visibilityOf(pin) !== 'public' || denylist?.denies(pin.cid) === true) return []

  const publishing = requests.filter((request) => visibilityOf(request) === 'public')
  const roots = rootsOfShard({ requests: publishing }).filter((root) => denylist?.denies(root) !== true)
  return isShard({ requests: publishing }) ? roots : [pin.cid, ...roots]
}
