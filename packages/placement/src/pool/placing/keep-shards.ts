/** Packs a cut into shards, asks the planner for their peers, and lets members protect them until the pin. */
import { dagKey, type GetBlock, IDENTITY, multihashKey } from '@pinset/dag'
import {
  type AbortOptions,
  type PeerId,
  PeerUnreachableError,
  type Pin,
  type Shard,
  type StoredContent,
  UNNAMED_PEER,
} from '@pinset/interface'
import { MAX_CIDS_PER_REQUEST } from '@pinset/members'
import { allocationsOf, shardsOf, splitList, sumBy } from '@pinset/model'

import { MAX_REPEATED_SHARE } from '../../allocator/plan.ts'
import type { Plan, PlannedUnit } from '../calls.ts'
import type { PoolContext } from '../context.ts'
import type { PoolMembers, UploadOptions } from '../members/pool-members.ts'
import { isRefused, toRefusal } from '../members/pool-plans.ts'
import type { Cut, CutOptions } from '../shards/cut-dag.ts'
import {
  type EarlierShards,
  type PackedShard,
  packShards,
  packTop,
  readShardList,
  sumBytes,
} from '../shards/shard-lists.ts'
import { findBases, sumParts } from '../shards/shared-bytes.ts'
import { orderHolders } from './keep-whole.ts'

/** See `needsSmallerShards`. */
const SMALL_SHARD_SHARE = 1 / 8

interface TopOptions extends AbortOptions {
  /** The pieces may have to come from outside. The lists of the shards allow this only if the top is foreign. */
  readonly needsProvenance?: boolean
}

/** How content gets its shards. */
export interface Packing {
  readonly copies: number
  /** Up to this many, where they fit. */
  readonly maxCopies?: number | undefined
  readonly maxPieceBytes: number
  readonly earlier: EarlierShards
  /** False: keep the stored copies, also if further copies do not fit. */
  readonly needsRoom: boolean
  /** Cuts the stored content into smaller pieces. See `needsSmallerShards`. */
  readonly cutAgain?: (rules: Pick<CutOptions, 'earlier' | 'maxPieceBytes'>) => Promise<Cut | undefined>
}

/** The shards of a cut, and the planner's decision on them. */
interface ShardPlan {
  readonly cut: Cut
  readonly top: PackedShard
  readonly below: readonly PackedShard[]
  /** The shards that lack peers, in the order of `plan.peers`. */
  readonly units: readonly PlannedUnit[]
  readonly plan: Plan
}

/**
 * Plans and reserves all shards. Stores each list on a member that has its pieces, and the top on the member with the
 * most room.
 *
 * @throws {NoSpaceError} with `needsRoom`, when the copies do not fit. Nothing is stored then.
 */
export async function keepShards(
  context: Pick<PoolContext, 'consensus' | 'content' | 'members' | 'privateContent' | 'reports' | 'rpc'>,
  cut: Cut,
  packing: Packing,
  options: UploadOptions & TopOptions,
): Promise<StoredContent> {
  const usual = await planShards(context, cut, packing, options)
  if (!needsSmallerShards(context, usual)) return await leaseShards(context, usual, options)

  const maxPieceBytes = packing.maxPieceBytes * SMALL_SHARD_SHARE
  const unchanged = usual.below.flatMap(({ pieces }) => pieces).filter(({ base, bytes }) => base?.bytes === bytes)
  const earlier = { top: packing.earlier.top, pieces: new Map(unchanged.map((piece) => [dagKey(piece.cid), piece])) }
  // The top of this cut may be too large.
  const smallCut = await packing.cutAgain?.({ maxPieceBytes, earlier }).catch(() => undefined)
  const isComplete = smallCut?.pieces.every(({ holders }) => holders.length > 0) === true
  const second = isComplete ? await planShards(context, smallCut, { ...packing, maxPieceBytes }, options) : usual
  return await leaseShards(context, isRefused(second.plan) ? usual : second, options)
}

/** Leaves out a shard whose list is lost. Its pieces get new shards. */
export async function readEarlierShards(pin: Pin | undefined, getBlock: GetBlock): Promise<EarlierShards> {
  const [top, ...lists] = await Promise.all(
    (shardsOf(pin) ?? []).map((cid) => readShardList(cid, getBlock).catch(() => undefined)),
  )

  return {
    pin,
    pieces: new Map(lists.flatMap((list) => list?.pieces.map((cid) => [dagKey(cid), list]) ?? [])),
    top: new Set(top?.pieces.map(({ multihash }) => multihashKey(multihash))),
  }
}

/** A block counts once for each piece that has it. */
export function sizeOf({ pieces, top }: Cut): number {
  return sumBytes(pieces) + sumBy(top, ({ bytes }) => bytes.length)
}

/**
 * An upload is admitted by its new bytes. But a changed shard needs more if it leaves a full member: its new peer
 * stores the old blocks again. Smaller shards repeat fewer blocks, and fill the disks better.
 */
function needsSmallerShards(
  { content, members }: Pick<PoolContext, 'content' | 'members'>,
  { cut, plan, units }: ShardPlan,
): boolean {
  if (isRefused(plan)) return plan.kind === 'lacks-room'

  const usable = [members.self, ...content.listReachable()].filter((peerId) => plan.writers.includes(peerId))
  const repeatedBytes = sumBy(units.entries(), ([at, { parts }]) => {
    const chosen = plan.peers[at] ?? []
    const pinnedOn = (peerId: PeerId): number => parts.find((each) => each.peerId === peerId)?.pinnedBytes ?? 0
    const best = usable.toSorted((a, b) => pinnedOn(b) - pinnedOn(a)).slice(0, chosen.length)
    return sumBy(best, pinnedOn) - sumBy(chosen, pinnedOn)
  })
  return repeatedBytes > MAX_REPEATED_SHARE * sizeOf(cut)
}

async function planShards(
  context: Pick<PoolContext, 'consensus' | 'members' | 'rpc'>,
  cut: Cut,
  { copies, maxCopies, maxPieceBytes, earlier, needsRoom }: Packing,
  options: UploadOptions,
): Promise<ShardPlan> {
  const { consensus, members } = context
  const { uploadId, signal } = options
  const below = packShards(await findBases(context, cut.pieces, earlier, options), maxPieceBytes, earlier)
  const top = packTop(cut, below)

  const { records } = await consensus.find(
    below.map(({ cid }) => cid),
    { signal },
  )
  const units = below.flatMap(({ cid, bytes, holders, pieces }, at): PlannedUnit | [] => {
    const present = allocationsOf(records[at]?.pin)
    const related = holders.filter((peerId) => !present.includes(peerId))
    return present.length >= copies ? [] : { cid, bytes, present, related, parts: sumParts(pieces) }
  })
  const plan = await members.plans.ask(
    { kind: 'shards', units, topBytes: top.bytes, copies, maxCopies, needsRoom, uploadId, root: cut.top[0]?.cid },
    options,
  )
  return { cut, top, below, units, plan }
}

async function leaseShards(
  context: Pick<PoolContext, 'content' | 'members' | 'privateContent' | 'reports'>,
  { cut, top, below, units, plan }: ShardPlan,
  options: UploadOptions & TopOptions,
): Promise<StoredContent> {
  const { content, members, privateContent } = context
  if (isRefused(plan)) throw toRefusal(plan)

  const findHolders = ({ cid, holders }: Shard): readonly PeerId[] => {
    const at = units.findIndex((unit) => unit.cid === cid)
    const writing = holders.filter((peerId) => plan.writers.includes(peerId))
    const unit = units[at]
    if (unit === undefined || holders.length === 0) return writing

    const ordered = orderHolders(context, { ...unit, related: writing }, plan, at)
    // New blocks must not stay without protection, so a broken holder is better than none.
    return ordered.length === 0 ? holders : ordered.slice(0, Math.max(1, writing.length))
  }
  const roomiest = plan.writers.find((peerId) => peerId === members.self || content.listReachable().includes(peerId))
  const shards = [
    { ...top, holders: [roomiest ?? members.self] },
    ...below.map((shard) => ({ ...shard, holders: findHolders(shard) })),
  ]

  const isForeign = await hasForeignTop(privateContent, cut, options)
  // A member may get each list twice: for its shard, and for the top.
  const listBytes = 2 * top.bytes
  const protections = Array.from(
    Map.groupBy(shards, ({ holders }) => holders[0]),
    async ([peerId, own]) => {
      if (peerId === undefined) return
      if (plan.unusedBytes < listBytes && (await wouldReclaim(context, peerId, listBytes, options))) {
        const fresh = own.filter(({ cid }) => units.some((unit) => unit.cid === cid))
        await leasePieces(members, peerId, fresh, options)
      }

      const roots = own.map(({ cid }) => cid)
      const blocks = own.flatMap((shard) => shard.blocks)
      await members.protect(peerId, roots, blocks, { ...options, isForeign })
    },
  )
  // After a failure, no call may go on and protect blocks beyond the end of the upload.
  await Promise.allSettled(protections)
  await Promise.all(protections)

  const peers = new Map(units.map(({ cid }, at) => [cid, plan.peers[at]]))
  return {
    bytes: sizeOf(cut),
    holders: [],
    shards: shards.map(({ cid, bytes, holders }) => ({ cid, bytes, holders: peers.get(cid) ?? holders })),
  }
}

/** Whether this member would delete blocks without a pin to store these bytes. */
async function wouldReclaim(
  { reports }: Pick<PoolContext, 'reports'>,
  peerId: PeerId,
  bytes: number,
  { signal }: AbortOptions,
): Promise<boolean> {
  const { response } = await reports.ask({ peerId, name: UNNAMED_PEER }, { measuresSpace: true, signal })
  const { freeBytes = Infinity, reclaimableBytes = 0 } = response?.storage ?? {}
  return freeBytes < bytes && reclaimableBytes > 0
}

/** Keeps a full member from deleting the pieces of these shards to make room for their lists. */
async function leasePieces(
  members: PoolMembers,
  peerId: PeerId,
  shards: readonly PackedShard[],
  options: UploadOptions,
): Promise<void> {
  const stored = shards.flatMap(({ pieces }) => pieces).filter(({ holders }) => holders.includes(peerId))
  for (const roots of splitList(
    stored.map(({ cid }) => cid),
    MAX_CIDS_PER_REQUEST,
  )) {
    await members.protect(peerId, roots, [], options)
  }
}

/**
 * Then the lists of the shards count as foreign too, because they have only links that outsiders know.
 *
 * @throws {PeerUnreachableError} with `needsProvenance`, when only a silent member could tell.
 */
async function hasForeignTop(
  privateContent: PoolContext['privateContent'],
  { top, pieces }: Cut,
  { needsProvenance = false, signal }: TopOptions,
): Promise<boolean> {
  const stored = top.filter(({ cid }) => cid.multihash.code !== IDENTITY)
  const cids = (stored.length > 0 ? stored : pieces).map(({ cid }) => cid)
  const unproven = (await privateContent.ask(cids, { signal })).filter(({ provenance }) => provenance !== 'foreign')
  if (unproven.length === 0) return true

  if (needsProvenance && unproven.every(({ provenance, isCertain }) => !isCertain && provenance !== 'uploaded')) {
    throw new PeerUnreachableError(
      'a peer that does not respond may know where this content came from; start the peers that `pinset cluster status` names, or pin it with --private or --public',
    )
  }
  return false
}
