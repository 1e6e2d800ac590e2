/** Prepares the pin of content that comes back, so that its blocks stay on the members that have them. */
import { findRemovedSizes } from '@pinset/catalog'
import { type AbortOptions, NotStoredError, type PeerId, RefusedError, type StoredContent } from '@pinset/interface'
import { nameOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { MAX_REPEATED_SHARE } from '../../allocator/plan.ts'
import type { PlannedUnit } from '../calls.ts'
import type { PoolContext, PlacementPolicy } from '../context.ts'
import type { UploadOptions } from '../members/pool-members.ts'
import { type Cut, cutDag, type CutOptions } from '../shards/cut-dag.ts'
import type { EarlierShards } from '../shards/shard-lists.ts'
import { findBases, sumParts } from '../shards/shared-bytes.ts'
import { keepShards, type Packing, readEarlierShards, sizeOf } from './keep-shards.ts'
import { followWholePlan } from './keep-whole.ts'

/**
 * Like `placeContent`, but the pieces stay on their holders, unless they share blocks with a version elsewhere. The
 * content gets shards if they save a move, or if further copies fit only as shards.
 *
 * @param policy.mayLackBlocks - also keep the rest of a removed pin that has lost blocks.
 * @returns undefined if blocks are missing.
 * @throws {NoSpaceError} with `needsRoom`, when the missing copies do not fit.
 * @throws {RefusedError} when a member that is off may have the missing blocks of a removed pin.
 */
export async function shardInPlace(
  context: PoolContext,
  root: CID,
  {
    copies,
    maxCopies,
    previous,
    older = [],
    mayLackBlocks = false,
    needsRoom,
  }: Pick<PlacementPolicy, 'copies' | 'maxCopies' | 'previous'> &
    Pick<EarlierShards, 'older'> &
    Pick<Packing, 'needsRoom'> & { readonly mayLackBlocks?: boolean },
  options: UploadOptions,
): Promise<StoredContent | undefined> {
  const { consensus, content, members, survey } = context
  const { shardBytes, writers } = await members.plans.askSizes(copies, options)
  using reader = await content.openStored(root, options)
  const packing = {
    copies,
    maxCopies,
    needsRoom,
    maxPieceBytes: shardBytes,
    earlier: { ...(await readEarlierShards(previous, reader.getBlock)), older },
  }
  const cut = await cutStored(context, root, packing, options)
  const stored = cut?.pieces.filter(({ holders }) => holders.length > 0) ?? []
  if (cut === undefined || stored.length === 0) return undefined

  if (stored.length === cut.pieces.length) {
    const selectWriters = (peerIds: readonly PeerId[]): PeerId[] => peerIds.filter((each) => writers.includes(each))
    const counts = stored.map(({ holders }) => holders.length)
    const storedCopies = counts.reduce((least, count) => Math.min(least, count), copies)
    const whole = stored[0]?.holders.filter((peerId) => stored.every(({ holders }) => holders.includes(peerId))) ?? []
    if (whole.length >= storedCopies) {
      const parts = sumParts(await findBases(context, stored, packing.earlier, options))
      const present = sharesMoreElsewhere(whole, parts, sizeOf(cut)) ? [] : selectWriters(whole)
      const unit = { cid: root, bytes: sizeOf(cut), present, related: whole, parts }
      const plan = await members.plans.ask(
        { kind: 'any', units: [unit], copies, maxCopies, uploadId: options.uploadId, root },
        options,
      )
      if (plan.kind === 'placed') return await followWholePlan(context, unit, plan, options)
    }

    const lacksCopies = stored.some(({ holders }) => selectWriters(holders).length < copies)
    if (!lacksCopies) return await keepShards(context, cut, { ...packing, needsRoom: false }, options)

    const cutAgain: Packing['cutAgain'] = (rules) => cutStored(context, root, { ...rules, copies }, options)
    return await keepShards(context, cut, { ...packing, cutAgain }, options)
  }

  // Nothing proves the sizes of the missing pieces, so only content with a known size gets shards.
  const [bytes] = mayLackBlocks ? await findRemovedSizes(consensus, [root], options) : []
  if (bytes === undefined) return undefined

  const [presence] = await survey.find([{ cid: root, mode: 'direct' }], options)
  const silent = consensus
    .status()
    .members.filter(({ peerId, mayBeAway }) => !mayBeAway && presence?.responders.includes(peerId) !== true)
  if (silent.length > 0) {
    throw new RefusedError(
      `the running peers have only a part of the removed pin ${root.toString()}; start ${silent.map(nameOf).join(' and ')}, or remove a lost peer with \`pinset peers rm\`, and try again`,
    )
  }
  return { ...(await keepShards(context, cut, packing, options)), bytes }
}

/** Whether the pins of another member contain clearly more of the content than those of a holder. */
function sharesMoreElsewhere(holders: readonly PeerId[], parts: PlannedUnit['parts'], bytes: number): boolean {
  const pinnedOn = (peerId: PeerId): number => parts.find((each) => each.peerId === peerId)?.pinnedBytes ?? 0
  const minBytes = Math.min(...holders.map(pinnedOn)) + MAX_REPEATED_SHARE * bytes
  return parts.some(({ peerId }) => !holders.includes(peerId) && pinnedOn(peerId) > minBytes)
}

/** Whether the running members together have the whole DAG. */
export async function hasAllBlocks(
  context: Pick<PoolContext, 'content' | 'members' | 'survey'>,
  root: CID,
  options: AbortOptions,
): Promise<boolean> {
  return (await findPieces(context, root, options))?.every(({ holders }) => holders.length > 0) === true
}

/** The largest parts of a DAG that members have whole, and the missing parts. Undefined if the root is missing. */
export async function findPieces(
  context: Pick<PoolContext, 'content' | 'members' | 'survey'>,
  root: CID,
  options: AbortOptions,
): Promise<Cut['pieces'] | undefined> {
  const earlier = { pieces: new Map(), top: new Set<string>() }
  const cut = await cutStored(context, root, { copies: 1, maxPieceBytes: Number.MAX_SAFE_INTEGER, earlier }, options)
  return cut?.pieces
}

/**
 * Cuts a DAG into the parts that the members have. A missing part becomes a piece without holders.
 *
 * @returns undefined if the root is missing.
 */
async function cutStored(
  { content, members, survey }: Pick<PoolContext, 'content' | 'members' | 'survey'>,
  root: CID,
  { copies, maxPieceBytes, earlier }: Pick<PlacementPolicy, 'copies'> & Pick<CutOptions, 'earlier' | 'maxPieceBytes'>,
  options: AbortOptions,
): Promise<Cut | undefined> {
  // A part with too few whole copies is cut further if other members have its first block.
  const divided = new Set<CID>()
  const locate: CutOptions['locate'] = async (cids) => {
    const pieces = await members.locate(cids, options)
    const parts = cids.map((cid, at) => ({ cid, mode: 'recursive' as const, count: pieces[at]?.holders.length ?? 0 }))
    const scarce = parts.filter(({ count }) => count < copies)
    const presences = await survey.find(scarce, options)

    for (const [at, { cid, count }] of scarce.entries()) {
      if ((presences[at]?.withRoot.length ?? 0) > count) divided.add(cid)
    }
    return pieces.map((piece) => (piece && divided.has(piece.cid) ? undefined : piece))
  }
  const measureOutside: CutOptions['measureOutside'] = async ({ cid, declaredBytes = 0 }) =>
    divided.has(cid) ? undefined : Math.min(declaredBytes, Math.floor(maxPieceBytes))

  using reader = await content.openStored(root, options)
  try {
    return await cutDag(root, { locate, measureOutside, getBlock: reader.getBlock, maxPieceBytes, earlier })
  } catch (err) {
    if (err instanceof NotStoredError) return undefined
    throw err
  }
}
