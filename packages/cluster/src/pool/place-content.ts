/** Prepares the pin of content whose blocks are on any members: as a whole if it fits, and otherwise as shards. */
import { dagKey, type GetBlock, IDENTITY, multihashKey } from '@pinset/dag'
import {
  type AbortOptions,
  IncompleteDagError,
  NotStoredError,
  type PeerId,
  PeerUnreachableError,
  type Pin,
  type PinRecord,
  type PinRequest,
  type StoredContent,
  RefusedError,
  type StoredRequest,
} from '@pinset/interface'
import { allocationsOf, findRequests, nameOf, shardsOf, take } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { findRemovedSizes } from '../removed/removed-list.ts'
import type { Plan, Room } from './calls.ts'
import { type Cut, cutDag, type CutOptions } from './cut-dag.ts'
import { sum } from './plan-runs.ts'
import type { PoolComponents, PoolMembers, UploadOptions } from './pool-members.ts'
import { type EarlierShards, packShards, packTop, readShardList, sumBytes } from './shard-lists.ts'
import { mayBeSpread, type Survey } from './survey.ts'

export interface PoolContext extends PoolComponents {
  readonly members: PoolMembers
  readonly survey: Survey
}

/** What decides where content goes. */
export interface Wish {
  readonly copies: number
  readonly userAllocations: readonly PeerId[]
  /** The newest version of its name. */
  readonly previous?: Pin | undefined
  /** See `ImportOptions.shardBytes`. */
  readonly shardBytes?: number | undefined
}

interface TopOptions extends AbortOptions {
  /** The pieces may have to come from outside. The lists of the shards allow this only if the top is foreign. */
  readonly needsProvenance?: boolean
}

/** An average machine holds about this many shards, so that unequal disks can fill evenly. */
const SHARDS_PER_MEMBER = 32
const SHARD_BYTES = { min: 256 << 10, max: 4 * 2 ** 30 }

/** Whether the content gets shards, also if it fits on single machines. */
export function wantsShards({ previous, shardBytes }: Wish): boolean {
  return shardBytes !== undefined || previous?.placement.kind === 'shards'
}

/** Returns undefined if the name is empty or has no versions. */
export async function findNewestVersion(
  consensus: PoolContext['consensus'],
  { owner = '', name = '' }: Partial<Pick<PinRequest, 'name' | 'owner'>>,
  options: AbortOptions,
): Promise<{ readonly record: PinRecord; readonly request: StoredRequest } | undefined> {
  if (name === '') return undefined

  await using view = await consensus.state(options)
  const entries = await Array.fromAsync(take(view.requests({ by: 'name', owner, name }, options), 1))
  const [newest] = await findRequests(view, entries)
  return newest
}

/**
 * Returns the size of the content, and its holders or shards. Afterwards, a member protects each part of the content
 * until `PoolMembers.endUpload`.
 *
 * @throws {IncompleteDagError} when no running member has one of its blocks.
 */
export async function placeContent(
  context: PoolContext,
  root: CID,
  wish: Wish,
  options: UploadOptions,
): Promise<StoredContent> {
  const { consensus, content, members } = context
  const { copies, userAllocations } = wish
  const plan = (bytes: number, related: readonly PeerId[]): Promise<Plan> =>
    members.plan({ cid: root, copies, userAllocations, bytes, related }, options)

  const [record] = (await consensus.find([root], { signal: options.signal })).records
  const isSharded = record?.pin.placement.kind === 'shards'
  // An existing pin keeps its form if it can, because it may have other owners.
  const needsShards = record === undefined ? wantsShards(wish) : isSharded
  if (record === undefined && !needsShards) {
    // Somebody may add the files of a removed pin again.
    const [presence] = await context.survey.find([{ cid: root, mode: 'recursive' }], options)
    const placement = presence && mayBeSpread(presence, copies) && (await shardInPlace(context, root, wish, options))
    if (placement) return placement
  }

  const [whole] = needsShards ? [] : await members.locate([root], options)
  const { holders, rooms } = await plan(whole?.bytes ?? 0, whole?.holders ?? [])
  if (whole !== undefined && holders.length > 0) return await keepWhole(context, root, whole.holders, options)

  using reader = await content.openStored(root, options)
  const getBlock: GetBlock = (cid) => reader.getBlock(cid).catch(explainMissing)
  const maxPieceBytes = chooseShardBytes(rooms, wish.shardBytes)
  const earlier = await readEarlierShards(isSharded ? record.pin : wish.previous, getBlock)
  const cut = await cutDag(root, { locate: (cids) => members.locate(cids, options), getBlock, maxPieceBytes, earlier })

  if (!needsShards) {
    const lackingBytes = (peerId: PeerId): number =>
      sumBytes(cut.pieces.filter((each) => !each.holders.includes(peerId)))
    const canGrow = ({ peerId, roomBytes }: Room): boolean =>
      allocationsOf(wish.previous).includes(peerId) && lackingBytes(peerId) <= roomBytes
    const related = [...new Set([...(whole?.holders ?? []), ...rooms.filter(canGrow).map(({ peerId }) => peerId)])]

    const fitting = (await plan(whole?.bytes ?? sizeOf(cut), related)).holders
      .filter((holder) => rooms.some(({ peerId }) => peerId === holder))
      .sort((a, b) => lackingBytes(a) - lackingBytes(b))
    if (fitting.length > 0) return await keepWhole(context, root, fitting, options)
  }
  return await keepShards(context, cut, { maxPieceBytes, earlier, rooms }, options)
}

/**
 * Like `placeContent`, but no piece moves. The content gets shards if they save a move, or if further copies fit
 * only as shards.
 *
 * @param wish.mayLackBlocks - also keep the rest of a removed pin that has lost blocks.
 * @returns undefined if blocks are missing.
 * @throws {RefusedError} when a member that is off may have the missing blocks of a removed pin.
 */
export async function shardInPlace(
  context: PoolContext,
  root: CID,
  { copies, previous, mayLackBlocks = false }: Pick<Wish, 'copies' | 'previous'> & { readonly mayLackBlocks?: boolean },
  options: UploadOptions,
): Promise<StoredContent | undefined> {
  const { consensus, content, members, survey } = context
  const { rooms } = await members.plan({ cid: root, copies, userAllocations: [], bytes: 0, related: [] }, options)
  using reader = await content.openStored(root, options)
  const packing = {
    rooms,
    maxPieceBytes: chooseShardBytes(rooms),
    earlier: await readEarlierShards(previous, reader.getBlock),
  }
  const cut = await cutStored(context, root, { ...packing, copies }, options)
  const stored = cut?.pieces.filter(({ holders }) => holders.length > 0) ?? []
  if (cut === undefined || stored.length === 0) return undefined

  if (stored.length === cut.pieces.length) {
    const counts = stored.map(({ holders }) => holders.length)
    const storedCopies = counts.reduce((least, count) => Math.min(least, count), copies)
    const whole = stored[0]?.holders.filter((peerId) => stored.every(({ holders }) => holders.includes(peerId))) ?? []
    const fitting = rooms.flatMap(({ peerId, roomBytes }) => (roomBytes >= sizeOf(cut) ? peerId : []))
    const fitsWhole = new Set([...whole, ...fitting]).size >= copies
    return whole.length < storedCopies || !fitsWhole
      ? await keepShards(context, cut, packing, options)
      : await keepWhole(context, root, whole, options)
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

/** Whether the running members together have the whole DAG. */
export async function hasAllBlocks(context: PoolContext, root: CID, options: AbortOptions): Promise<boolean> {
  const earlier = { pieces: new Map(), top: new Set<string>() }
  const cut = await cutStored(context, root, { copies: 1, maxPieceBytes: Number.MAX_SAFE_INTEGER, earlier }, options)
  return cut?.pieces.every(({ holders }) => holders.length > 0) === true
}

/**
 * Cuts a DAG into the parts that the members have. A missing part becomes a piece without holders.
 *
 * @returns undefined if the root is missing.
 */
async function cutStored(
  { content, members, survey }: PoolContext,
  root: CID,
  { copies, maxPieceBytes, earlier }: Pick<Wish, 'copies'> & Pick<CutOptions, 'earlier' | 'maxPieceBytes'>,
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

/**
 * Returns the size of a shard that suits these machines.
 *
 * @param askedBytes - the largest size that the user wants. 0 or undefined: any size.
 */
export function chooseShardBytes(rooms: readonly Room[], askedBytes = 0): number {
  const averageBytes = rooms.length === 0 ? Infinity : sum(rooms, ({ capacityBytes }) => capacityBytes) / rooms.length
  return Math.max(SHARD_BYTES.min, Math.min(askedBytes || SHARD_BYTES.max, averageBytes / SHARDS_PER_MEMBER))
}

/** Stores each list on a member that has its pieces, and the top on the member with the most room. */
export async function keepShards(
  { members, privateContent }: PoolContext,
  cut: Cut,
  {
    maxPieceBytes,
    earlier,
    rooms,
  }: Pick<CutOptions, 'maxPieceBytes'> & Pick<Plan, 'rooms'> & { readonly earlier: EarlierShards },
  options: UploadOptions & TopOptions,
): Promise<StoredContent> {
  const below = packShards(cut.pieces, maxPieceBytes, earlier)
  const [roomiest] = rooms.toSorted((a, b) => b.roomBytes - a.roomBytes)
  const shards = [{ ...packTop(cut, below), holders: [roomiest?.peerId ?? members.self] }, ...below]

  const isForeign = await hasForeignTop(privateContent, cut, options)
  const holds = Array.from(
    Map.groupBy(shards, ({ holders }) => holders[0]),
    async ([peerId, own]) => {
      const roots = own.map(({ cid }) => cid)
      const blocks = own.flatMap((shard) => shard.blocks)
      if (peerId !== undefined) await members.hold(peerId, roots, blocks, { ...options, isForeign })
    },
  )
  // After a failure, no call may go on and protect blocks beyond the end of the upload.
  await Promise.allSettled(holds)
  await Promise.all(holds)

  return { bytes: sizeOf(cut), holders: [], shards: shards.map(({ cid, bytes, holders }) => ({ cid, bytes, holders })) }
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

/** A block counts once for each piece that has it. */
export function sizeOf({ pieces, top }: Cut): number {
  return sumBytes(pieces) + sum(top, ({ bytes }) => bytes.length)
}

/** The first holder gathers what it lacks. */
export async function keepWhole(
  { members }: PoolContext,
  root: CID,
  holders: readonly PeerId[],
  options: UploadOptions,
): Promise<StoredContent> {
  await members.hold(holders[0] ?? members.self, [root], [], options)

  const [whole] = await members.locate([root], options)
  if (whole === undefined) throw new IncompleteDagError('the peer that has the content no longer responds; try again')
  return { bytes: whole.bytes, holders }
}

/** Leaves out a shard whose list is lost. Its pieces get new shards. */
export async function readEarlierShards(pin: Pin | undefined, getBlock: GetBlock): Promise<EarlierShards> {
  const [top, ...lists] = await Promise.all(
    (shardsOf(pin) ?? []).map((cid) => readShardList(cid, getBlock).catch(() => undefined)),
  )

  return {
    pieces: new Map(lists.flatMap((list) => list?.pieces.map((cid) => [dagKey(cid), list]) ?? [])),
    top: new Set(top?.pieces.map(({ multihash }) => multihashKey(multihash))),
  }
}

function explainMissing(cause: unknown): never {
  if (!(cause instanceof NotStoredError)) throw cause
  throw new IncompleteDagError(
    `the content is incomplete: ${cause.message}. The other blocks are stored but not pinned; add the missing blocks with the same root`,
  )
}
