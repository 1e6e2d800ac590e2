/** Prepares the pin of content whose blocks are on any members: measures it, and follows the planner. */
import { dagKey, type GetBlock, IDENTITY, multihashKey } from '@pinset/dag'
import {
  type AbortOptions,
  IncompleteDagError,
  NoSpaceError,
  NotStoredError,
  type PeerId,
  PeerUnreachableError,
  type Pin,
  type PinRecord,
  type PinRequest,
  RefusedError,
  type Shard,
  type StoredContent,
  type StoredRequest,
} from '@pinset/interface'
import { allocationsOf, findRequests, nameOf, shardsOf, take } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { MAX_REPEATED_SHARE, MIN_SHARD_BYTES } from '../allocator/plan.ts'
import { sum } from '../allocator/sum.ts'
import { findRemovedSizes } from '../removed/removed-list.ts'
import { splitList } from '../rpc/methods.ts'
import type { Plan, PlannedUnit } from './calls.ts'
import { type Cut, cutDag, type CutOptions } from './cut-dag.ts'
import type { PoolComponents, PoolMembers, UploadOptions } from './pool-members.ts'
import { isRefused, toRefusal } from './pool-plans.ts'
import { type EarlierShards, type PackedShard, packShards, packTop, readShardList, sumBytes } from './shard-lists.ts'
import { findBases, listKeepers, sumParts } from './shared-bytes.ts'
import { mayBeSpread, type Survey } from './survey.ts'

/** See `needsSmallerShards`. */
const SMALL_SHARD_SHARE = 1 / 8

export interface PoolContext extends PoolComponents {
  readonly members: PoolMembers
  readonly survey: Survey
}

/** What decides where content goes. */
export interface Wish {
  readonly copies: number
  /** Up to this many, where they fit. */
  readonly maxCopies?: number | undefined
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

/** Whether the content gets shards, also if it fits on single machines. */
export function wantsShards({ previous, shardBytes }: Wish): boolean {
  return shardBytes !== undefined || previous?.placement.kind === 'shards'
}

/** The newest version comes first. An empty name has none. */
export async function findVersions(
  consensus: PoolContext['consensus'],
  { owner = '', name = '' }: Partial<Pick<PinRequest, 'name' | 'owner'>>,
  maxCount: number,
  options: AbortOptions,
): Promise<readonly { readonly record: PinRecord; readonly request: StoredRequest }[]> {
  if (name === '') return []

  await using view = await consensus.state(options)
  const entries = await Array.fromAsync(take(view.requests({ by: 'name', owner, name }, options), maxCount))
  return await findRequests(view, entries)
}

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
  wish: Wish,
  options: UploadOptions,
): Promise<StoredContent> {
  return await avoidFailures(context, options, () => placeOnce(context, root, wish, options))
}

/** Repeats `place` whenever a further member has failed. Its next plan leaves this member out. */
export async function avoidFailures<Result>(
  { members }: PoolContext,
  { uploadId }: UploadOptions,
  place: () => Promise<Result>,
): Promise<Result> {
  const failed = members.plans.failedMembers(uploadId)
  for (;;) {
    const failures = failed.size
    try {
      return await place()
    } catch (err) {
      if (failed.size === failures) throw err
    }
  }
}

async function placeOnce(context: PoolContext, root: CID, wish: Wish, options: UploadOptions): Promise<StoredContent> {
  const { consensus, content, members } = context
  const { copies, maxCopies } = wish
  const [record] = (await consensus.find([root], { signal: options.signal })).records
  const isSharded = record?.pin.placement.kind === 'shards'
  // An existing pin keeps its form if it can, because it may have other owners.
  const needsShards = record === undefined ? wantsShards(wish) : isSharded
  if (record === undefined && !needsShards) {
    // Somebody may add the files of a removed pin again.
    const [presence] = await context.survey.find([{ cid: root, mode: 'recursive' }], options)
    const placement =
      presence &&
      mayBeSpread(presence, copies) &&
      (await shardInPlace(context, root, { ...wish, needsRoom: true }, options))
    if (placement) return placement
  }

  using reader = await content.openStored(root, options)
  const getBlock: GetBlock = (cid) => reader.getBlock(cid).catch(explainMissing)
  const earlier = await readEarlierShards(isSharded ? record.pin : wish.previous, getBlock)
  const { shardBytes } = await members.plans.askSizes(copies, options)
  const maxPieceBytes = Math.max(MIN_SHARD_BYTES, Math.min(wish.shardBytes || Infinity, shardBytes))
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

/**
 * An upload is admitted by its new bytes. But a changed shard needs more if it leaves a full member: its new peer
 * stores the old blocks again. Smaller shards repeat fewer blocks, and fill the disks better.
 */
function needsSmallerShards({ content, members }: PoolContext, { cut, plan, units }: ShardPlan): boolean {
  if (isRefused(plan)) return plan.kind === 'lacks-room'

  const usable = [members.self, ...content.listReachable()].filter((peerId) => plan.writers.includes(peerId))
  const repeatedBytes = sum(units.entries(), ([at, { parts }]) => {
    const chosen = plan.peers[at] ?? []
    const pinnedOn = (peerId: PeerId): number => parts.find((each) => each.peerId === peerId)?.pinnedBytes ?? 0
    const best = usable.toSorted((a, b) => pinnedOn(b) - pinnedOn(a)).slice(0, chosen.length)
    return sum(best, pinnedOn) - sum(chosen, pinnedOn)
  })
  return repeatedBytes > MAX_REPEATED_SHARE * sizeOf(cut)
}

/** @throws {NoSpaceError} when the named peers of a new version lack room for its new blocks. */
export async function checkNamedRoom(
  context: PoolContext,
  root: CID,
  wish: Wish,
  options: AbortOptions,
): Promise<void> {
  const { content, members } = context
  const { copies, previous, userAllocations } = wish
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

  const plan = await members.plans.ask({ kind: 'whole', units: [unit], copies, userAllocations }, options)
  if (plan.kind === 'lacks-room') throw toRefusal(plan)
}

/** Cuts the content only if no member can compare all of it with the previous version. */
async function measureWhole(
  context: PoolContext,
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

async function followWholePlan(
  context: PoolContext,
  unit: PlannedUnit,
  plan: Plan,
  options: UploadOptions,
): Promise<StoredContent> {
  const stored = await keepWhole(context, unit.cid, orderHolders(context, unit, plan), options)
  return plan.peers[0] === undefined ? stored : { ...stored, holders: plan.peers[0], isPlanned: true }
}

/** The members that could protect the unit until its pin. The first one has to gather the fewest bytes. */
function orderHolders(
  { content, members }: PoolContext,
  { related, parts }: PlannedUnit,
  plan: Plan,
  at = 0,
): readonly PeerId[] {
  const planned = plan.peers[at] ?? []
  const reachable = new Set([members.self, ...content.listReachable()])
  const storedOn = (peerId: PeerId): number => parts.find((each) => each.peerId === peerId)?.storedBytes ?? 0
  const gathering = planned.filter((peerId) => reachable.has(peerId)).sort((a, b) => storedOn(b) - storedOn(a))

  const ordered = new Set([...planned.filter((peerId) => related.includes(peerId)), ...related, ...gathering])
  return [...ordered].filter((peerId) => plan.writers.includes(peerId))
}

/**
 * Like `placeContent`, but the pieces stay on their holders, unless they share blocks with a version elsewhere. The
 * content gets shards if they save a move, or if further copies fit only as shards.
 *
 * @param wish.mayLackBlocks - also keep the rest of a removed pin that has lost blocks.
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
  }: Pick<Wish, 'copies' | 'maxCopies' | 'previous'> &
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
export async function hasAllBlocks(context: PoolContext, root: CID, options: AbortOptions): Promise<boolean> {
  return (await findPieces(context, root, options))?.every(({ holders }) => holders.length > 0) === true
}

/** The largest parts of a DAG that members have whole, and the missing parts. Undefined if the root is missing. */
export async function findPieces(
  context: PoolContext,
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
 * Plans and reserves all shards. Stores each list on a member that has its pieces, and the top on the member with the
 * most room.
 *
 * @throws {NoSpaceError} with `needsRoom`, when the copies do not fit. Nothing is stored then.
 */
export async function keepShards(
  context: PoolContext,
  cut: Cut,
  packing: Packing,
  options: UploadOptions & TopOptions,
): Promise<StoredContent> {
  const usual = await planShards(context, cut, packing, options)
  if (!needsSmallerShards(context, usual)) return await holdShards(context, usual, options)

  const maxPieceBytes = packing.maxPieceBytes * SMALL_SHARD_SHARE
  const unchanged = usual.below.flatMap(({ pieces }) => pieces).filter(({ base, bytes }) => base?.bytes === bytes)
  const earlier = { top: packing.earlier.top, pieces: new Map(unchanged.map((piece) => [dagKey(piece.cid), piece])) }
  // The top of this cut may be too large.
  const smallCut = await packing.cutAgain?.({ maxPieceBytes, earlier }).catch(() => undefined)
  const isComplete = smallCut?.pieces.every(({ holders }) => holders.length > 0) === true
  const second = isComplete ? await planShards(context, smallCut, { ...packing, maxPieceBytes }, options) : usual
  return await holdShards(context, isRefused(second.plan) ? usual : second, options)
}

async function planShards(
  context: PoolContext,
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

async function holdShards(
  context: PoolContext,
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
  const holds = Array.from(
    Map.groupBy(shards, ({ holders }) => holders[0]),
    async ([peerId, own]) => {
      if (peerId === undefined) return
      if (plan.unusedBytes < listBytes && (await wouldReclaim(context, peerId, listBytes, options))) {
        const fresh = own.filter(({ cid }) => units.some((unit) => unit.cid === cid))
        await holdPieces(members, peerId, fresh, options)
      }

      const roots = own.map(({ cid }) => cid)
      const blocks = own.flatMap((shard) => shard.blocks)
      await members.hold(peerId, roots, blocks, { ...options, isForeign })
    },
  )
  // After a failure, no call may go on and protect blocks beyond the end of the upload.
  await Promise.allSettled(holds)
  await Promise.all(holds)

  const peers = new Map(units.map(({ cid }, at) => [cid, plan.peers[at]]))
  return {
    bytes: sizeOf(cut),
    holders: [],
    shards: shards.map(({ cid, bytes, holders }) => ({ cid, bytes, holders: peers.get(cid) ?? holders })),
  }
}

/** Whether this member would delete blocks without a pin to store these bytes. */
async function wouldReclaim(
  { reports }: PoolContext,
  peerId: PeerId,
  bytes: number,
  { signal }: AbortOptions,
): Promise<boolean> {
  const { response } = await reports.ask({ peerId, name: '' }, { measuresSpace: true, signal })
  const { freeBytes = Infinity, reclaimableBytes = 0 } = response?.storage ?? {}
  return freeBytes < bytes && reclaimableBytes > 0
}

/** Keeps a full member from deleting the pieces of these shards to make room for their lists. */
async function holdPieces(
  members: PoolMembers,
  peerId: PeerId,
  shards: readonly PackedShard[],
  options: UploadOptions,
): Promise<void> {
  const stored = shards.flatMap(({ pieces }) => pieces).filter(({ holders }) => holders.includes(peerId))
  for (const roots of splitList(stored.map(({ cid }) => cid))) await members.hold(peerId, roots, [], options)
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
function sizeOf({ pieces, top }: Cut): number {
  return sumBytes(pieces) + sum(top, ({ bytes }) => bytes.length)
}

/** The first holder gathers what it lacks. */
export async function keepWhole(
  { members }: PoolContext,
  root: CID,
  holders: readonly PeerId[],
  options: UploadOptions,
): Promise<StoredContent> {
  const [holder = members.self] = holders
  await members.hold(holder, [root], [], options)

  const [whole] = await members.locate([root], options)
  if (whole === undefined) throw new IncompleteDagError('the peer that has the content no longer responds; try again')
  return { bytes: whole.bytes, holders, holder }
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

function explainMissing(cause: unknown): never {
  if (!(cause instanceof NotStoredError)) throw cause
  throw new IncompleteDagError(
    `the content is incomplete: ${cause.message}. The other blocks are stored but not pinned; add the missing blocks with the same root`,
  )
}
