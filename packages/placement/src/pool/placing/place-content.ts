/** Prepares the pin of an upload whose blocks are on any members: measures it, and follows the planner. */
import type { GetBlock } from '@pinset/dag'
import {
  type AbortOptions,
  IncompleteDagError,
  NoSpaceError,
  NotStoredError,
  type Pin,
  RefusedError,
  type StoredContent,
} from '@pinset/interface'
import { allocationsOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { MIN_SHARD_BYTES } from '../../allocator/plan.ts'
import type { PlannedUnit } from '../calls.ts'
import { type PoolContext, wantsShards, type PlacementPolicy } from '../context.ts'
import type { UploadOptions } from '../members/pool-members.ts'
import { toRefusal } from '../members/pool-plans.ts'
import { mayBeSpread } from '../members/survey.ts'
import { type Cut, cutDag, type CutOptions } from '../shards/cut-dag.ts'
import type { EarlierShards } from '../shards/shard-lists.ts'
import { findBases, listKeepers, sumParts } from '../shards/shared-bytes.ts'
import { keepShards, type Packing, readEarlierShards, sizeOf } from './keep-shards.ts'
import { avoidFailures, followWholePlan } from './keep-whole.ts'
import { shardInPlace } from './place-stored.ts'

/**
 * Returns the size of the content, and its holders or shards. Afterwards, a member protects each part of the content
 * until `PoolMembers.endUpload`.
 *
 * @throws {IncompleteDagError} when no running member has one of its blocks.
 * @throws {NoSpaceError} when its copies do not fit.
 */
export async function placeContent(
  context: PoolContext,
  root: CID,
  policy: PlacementPolicy,
  options: UploadOptions,
): Promise<StoredContent> {
  return await avoidFailures(context, options, () => placeOnce(context, root, policy, options))
}

async function placeOnce(
  context: PoolContext,
  root: CID,
  policy: PlacementPolicy,
  options: UploadOptions,
): Promise<StoredContent> {
  const { consensus, content, members } = context
  const { copies, maxCopies } = policy
  const [record] = (await consensus.find([root], { signal: options.signal })).records
  const isSharded = record?.pin.placement.kind === 'shards'
  // An existing pin keeps its form if it can, because it may have other owners.
  const needsShards = record === undefined ? wantsShards(policy) : isSharded
  if (record === undefined && !needsShards) {
    // Somebody may add the files of a removed pin again.
    const [presence] = await context.survey.find([{ cid: root, mode: 'recursive' }], options)
    const placement =
      presence &&
      mayBeSpread(presence, copies) &&
      (await shardInPlace(context, root, { ...policy, needsRoom: true }, options))
    if (placement) return placement
  }

  using reader = await content.openStored(root, options)
  const getBlock: GetBlock = (cid) => reader.getBlock(cid).catch(explainMissing)
  const earlier = await readEarlierShards(isSharded ? record.pin : policy.previous, getBlock)
  const { shardBytes } = await members.plans.askSizes(copies, options)
  const wantedBytes = typeof policy.shardBytes === 'number' ? policy.shardBytes : Infinity
  const maxPieceBytes = Math.max(MIN_SHARD_BYTES, Math.min(wantedBytes, shardBytes))
  const locate: CutOptions['locate'] = (cids) => members.locate(cids, options)
  let cutting: Promise<Cut> | undefined
  const cut = (): Promise<Cut> => {
    cutting ??= cutDag(root, { locate, getBlock, maxPieceBytes, earlier })
    return cutting
  }

  // A pin that waits for its blocks was admitted before.
  const needsRoom = record === undefined || (!isSharded && record.pin.bytes !== undefined)
  const cutAgain: Packing['cutAgain'] = (rules) => cutDag(root, { ...rules, locate, getBlock })
  const packing = { copies, maxCopies, maxPieceBytes, earlier, needsRoom, cutAgain }
  const divide = async (): Promise<StoredContent> => await keepShards(context, await cut(), packing, options)
  if (needsShards) return await divide()

  const unit = await measureWhole(context, root, { pin: record?.pin, earlier, cut }, options)
  const tryWhole = async (kind: 'any' | 'whole'): Promise<StoredContent | undefined> => {
    const plan = await members.plans.ask(
      { kind, units: [unit], copies, maxCopies, uploadId: options.uploadId, root },
      options,
    )
    // The pin may have peers that are off. Only its write can tell whether they are enough.
    const staysWhole = plan.kind === 'placed' || (plan.kind === 'lacks-peers' && unit.related.length > 0)
    return staysWhole ? await followWholePlan(context, unit, plan, options) : undefined
  }

  const whole = await tryWhole(record === undefined ? 'any' : 'whole')
  try {
    return whole ?? (await divide())
  } catch (err) {
    // The planner may have asked for shards only to save space.
    const isRefusal = err instanceof NoSpaceError || err instanceof RefusedError
    const stored = isRefusal && earlier.pin !== undefined ? await tryWhole('whole') : undefined
    if (stored === undefined) throw err
    return stored
  }
}

/** @throws {NoSpaceError} when the named peers of a new version lack room for its new blocks. */
export async function checkNamedRoom(
  context: Pick<PoolContext, 'consensus' | 'content' | 'members' | 'rpc'>,
  root: CID,
  { copies, previous, userAllocations }: PlacementPolicy,
  options: UploadOptions,
): Promise<void> {
  const { content, members } = context
  // A peer that is off cannot tell which blocks it has.
  const reachable = new Set([members.self, ...content.listReachable()])
  if (previous === undefined || !userAllocations.every((peerId) => reachable.has(peerId))) return

  using reader = await content.openStored(root, options)
  const getBlock: GetBlock = (cid) => reader.getBlock(cid).catch(explainMissing)
  const earlier = await readEarlierShards(previous, getBlock)
  const { shardBytes: maxPieceBytes } = await members.plans.askSizes(copies, options)
  const cut = (): Promise<Cut> =>
    cutDag(root, { locate: (cids) => members.locate(cids, options), getBlock, maxPieceBytes, earlier })
  const unit = await measureWhole(context, root, { pin: undefined, earlier, cut }, options)

  const plan = await members.plans.ask(
    { kind: 'whole', units: [unit], copies, userAllocations, uploadId: options.uploadId },
    options,
  )
  if (plan.kind === 'lacks-room') throw toRefusal(plan)
}

/** Cuts the content only if no member can compare all of it with the previous version. */
async function measureWhole(
  context: Pick<PoolContext, 'consensus' | 'members' | 'rpc'>,
  root: CID,
  {
    pin,
    earlier,
    cut,
  }: { readonly pin: Pin | undefined; readonly earlier: EarlierShards; readonly cut: () => Promise<Cut> },
  options: AbortOptions,
): Promise<PlannedUnit> {
  const [whole] = await context.members.locate([root], options)
  const related = whole?.holders ?? []
  const keepers = listKeepers(context.consensus, earlier.pin)
  const isComparable = keepers.length === 0 || related.some((peerId) => keepers.includes(peerId))
  const measured = whole !== undefined && isComparable ? { top: [], pieces: [whole] } : await cut()

  const parts = sumParts(await findBases(context, measured.pieces, earlier, options), keepers)
  const present = allocationsOf(pin).filter((peerId) => related.includes(peerId))
  return { cid: root, bytes: whole?.bytes ?? sizeOf(measured), present, related, parts }
}

function explainMissing(cause: unknown): never {
  if (!(cause instanceof NotStoredError)) throw cause
  throw new IncompleteDagError(
    `the content is incomplete: ${cause.message}. The other blocks are stored but not pinned; add the missing blocks with the same root`,
  )
}
