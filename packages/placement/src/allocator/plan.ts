/** The planner: whether content fits, whole or as shards, and where. It is pure. See docs/decisions/allocations.md. */
import { type PeerId, RefusedError } from '@pinset/interface'
import { bytesText, countText, sumBy } from '@pinset/model'

import {
  addLoad,
  allocate,
  type Candidate,
  countHeaderBytes,
  countLackingBytes,
  countReclaimableBytes,
  hasRoom,
  countsAsHolder,
  isHealthy,
  listLackingRoom,
  type Unit,
  withKuboAdvice,
} from './allocate.ts'

export type Demand =
  /** `whole`: in one piece. `divided`: as shards that are not cut yet. `any`: whole if it fits without waste. */
  | { readonly kind: 'whole' | 'divided' | 'any'; readonly unit: Unit }
  /** The shards of one pin, all or none. The `related` peers of each have all its blocks. All members keep the top. */
  | { readonly kind: 'shards'; readonly units: readonly Unit[]; readonly topBytes: number }

/** Bytes by member. */
export type Shares = ReadonlyMap<PeerId, number>

export type Decision =
  /** `peers` has one list for each unit. */
  | { readonly kind: 'placed'; readonly peers: readonly (readonly PeerId[])[]; readonly reserved: Shares }
  /** Cut the content, and plan its shards. */
  | { readonly kind: 'cut'; readonly reserved: Shares }
  | { readonly kind: 'refused'; readonly reason: string; readonly lacks: 'peers' | 'room' }

/** A member gets the next bytes of a stream. */
export interface Run {
  readonly peerId: PeerId
  readonly maxBytes: number
  /** What this member can get in all runs without deleting anything. */
  readonly unusedBytes: number
}

/** A node begins to delete removed content when less than this part of its space is unused. */
const ALMOST_FULL_SHARE = 0.05
/** Plan with 90 % of the free space. The top needs room, and shards do not fill a disk exactly. */
const USABLE_SHARE = 0.9
/** To keep a version whole, a new peer may copy this share of it that a full peer has already. */
export const MAX_REPEATED_SHARE = 0.05
/** An average machine holds about this many shards, so that unequal disks can fill evenly. */
const SHARDS_PER_MEMBER = 32
export const MIN_SHARD_BYTES = 256 << 10
const MAX_SHARD_BYTES = 4 * 2 ** 30
/** Beyond the expected size, each run takes this part of the room of its member. */
const STEP_SHARE = 0.25
export const MAX_RUNS = 1024

/** Decides where the copies go, and how much room each member needs for them. The caller reserves this room. */
export function plan(demand: Demand, members: readonly Candidate[]): Decision {
  if (demand.kind === 'shards') {
    return planShards(
      demand.units,
      members.map((each) => addLoad(each, demand.topBytes)),
    )
  }

  const { kind, unit } = demand
  const whole = planWhole(unit, members)
  if (whole.kind === 'refused' && whole.lacks === 'peers') return whole
  if (kind === 'whole') return whole
  if (kind === 'divided' || whole.kind !== 'placed') return planCut(unit, members)

  // As shards, the shared blocks of a version can stay on peers that lack room for its new blocks.
  const cut = leavesFullPeer(unit, whole.peers[0] ?? [], members) ? planCut(unit, members) : whole
  return cut.kind === 'cut' ? cut : whole
}

/** Whether a chosen peer would store blocks again, only because their present holder lacks room for the rest. */
function leavesFullPeer(unit: Unit, chosen: readonly PeerId[], members: readonly Candidate[]): boolean {
  const { bytes = 0, parts = [] } = unit
  const pinnedOn = (peerId: PeerId): number => parts.find((each) => each.peerId === peerId)?.pinnedBytes ?? 0
  const minBytes = Math.min(...chosen.map(pinnedOn)) + MAX_REPEATED_SHARE * bytes

  return members
    .filter((each) => isHealthy(each) && !chosen.includes(each.peerId) && pinnedOn(each.peerId) > minBytes)
    .some((each) => each.isFull === true || !hasRoom(each, unit))
}

function planWhole(unit: Unit, members: readonly Candidate[]): Decision {
  try {
    const peers = allocate(unit, members)
    const reserved = new Map<PeerId, number>()
    for (const member of unit.bytes === undefined ? [] : members) {
      const { peerId } = member
      if (peers.includes(peerId) && !unit.present.includes(peerId)) {
        reserved.set(peerId, countLackingBytes(member, unit))
      }
    }
    return { kind: 'placed', peers: [peers], reserved }
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error

    const working = members.filter((each) => isHealthy(each) || keeps(each, unit))
    return { kind: 'refused', reason: error.message, lacks: working.length < unit.min ? 'peers' : 'room' }
  }
}

/** Spreads all copies so that the disks fill to the same share. No member gets more than one copy. */
function planCut(unit: Unit, members: readonly Candidate[]): Decision {
  const { bytes = 0, min: copies } = unit
  const disks = listDisks(unit, members)
  if (disks.filter(({ member }) => member.freeBytes !== null).length < copies) {
    return { kind: 'refused', reason: 'too few peers have reported their space; try again in a moment', lacks: 'peers' }
  }

  const usableBytes = sumBy(disks, ({ ownBytes, maxBytes }) => ownBytes + maxBytes)
  if (usableBytes < bytes * copies) {
    const reason = `${countText(copies, 'copy', 'copies')} of ${bytesText(bytes)} cannot fit: that is ${bytesText(copies * bytes)} in all, and the peers can take ${bytesText(usableBytes)}, because each keeps a reserve. Add a peer, remove pins, or choose fewer copies with --replication`
    return { kind: 'refused', reason: withKuboAdvice(reason, listLackingRoom(members, unit)), lacks: 'room' }
  }

  const fill = ({ member: { capacityBytes = 0, loadBytes = 0 }, maxBytes }: Disk, share: number): number =>
    Math.min(maxBytes, Math.max(0, share * capacityBytes - loadBytes))
  const level = findLimit(1, (share) => sumBy(disks, (disk) => disk.ownBytes + fill(disk, share)) < bytes * copies)
  return { kind: 'cut', reserved: new Map(disks.map((disk) => [disk.member.peerId, Math.round(fill(disk, level))])) }
}

interface Disk {
  readonly member: Candidate
  /** The part of one copy that needs no room there, and how much of the rest fits. */
  readonly ownBytes: number
  readonly maxBytes: number
}

function listDisks(unit: Unit, members: readonly Candidate[]): readonly Disk[] {
  return members
    .filter((member) => isHealthy(member) || keeps(member, unit))
    .map((member) => {
      const lackingBytes = keeps(member, unit) ? 0 : countLackingBytes(member, unit)
      return { member, ownBytes: (unit.bytes ?? 0) - lackingBytes, maxBytes: countUsableBytes(member, lackingBytes) }
    })
}

function countUsableBytes(member: Candidate, wantedBytes: number): number {
  const { problem, freeBytes } = member
  if (problem !== null || freeBytes === null) return 0

  const maxBytes = Math.max(0, freeBytes - countHeaderBytes(member))
  return wantedBytes <= maxBytes ? wantedBytes : Math.min(maxBytes, Math.floor(freeBytes * USABLE_SHARE))
}

function planShards(units: readonly Unit[], members: readonly Candidate[]): Decision {
  // Consecutive shards have their first copies on the same peer. Sorting by CID mixes them, so the disks fill evenly.
  const mixed = units.toSorted((a, b) => Buffer.compare(a.cid.bytes, b.cid.bytes))
  const even = placeInOrder(units, mixed, members)
  if (even.kind === 'placed') return even

  // Equal shares can fill the small disks too early. With equal capacities, the member with the most room comes first.
  const capacityBytes = Math.max(...members.map((each) => each.capacityBytes ?? 0))
  const byRoom = members.map((each) =>
    each.freeBytes === null
      ? each
      : { ...each, capacityBytes, loadBytes: capacityBytes - each.freeBytes, headerBytes: countHeaderBytes(each) },
  )
  return placeInOrder(
    units,
    mixed.toSorted((a, b) => (b.bytes ?? 0) - (a.bytes ?? 0)),
    byRoom,
  )
}

function placeInOrder(units: readonly Unit[], ordered: readonly Unit[], members: readonly Candidate[]): Decision {
  const loaded = new Map(members.map((each) => [each.peerId, each]))
  const reserved = new Map<PeerId, number>()
  const charge = (peerId: PeerId, bytes: number): void => {
    const member = loaded.get(peerId)
    if (member !== undefined) loaded.set(peerId, addLoad(member, bytes))
    reserved.set(peerId, (reserved.get(peerId) ?? 0) + bytes)
  }

  // The stored copies get their room before any further copy, so that no shard has to leave the peer that has it.
  const stored = new Map(units.map((unit) => [unit, new Map<PeerId, number>()]))
  for (const member of members.filter((each) => countsAsHolder(each) && each.isUnwritable !== true)) {
    let unpinnedBytes = countReclaimableBytes(member)
    for (const unit of units.filter(({ related }) => related?.includes(member.peerId))) {
      const bytes = Math.min(countLackingBytes(member, unit), unpinnedBytes)
      const isTaken = bytes > (loaded.get(member.peerId)?.freeBytes ?? Infinity)
      if (isTaken && unit.needsRoom === true) continue

      unpinnedBytes -= bytes
      stored.get(unit)?.set(member.peerId, bytes)
      charge(member.peerId, bytes)
    }
  }

  const chosen = new Map<Unit, readonly PeerId[]>()
  for (const unit of ordered) {
    const own = stored.get(unit)
    const present = [...unit.present, ...(own?.keys() ?? [])]
    const decision = planWhole({ ...unit, present }, [...loaded.values()])
    if (decision.kind !== 'placed') return decision

    const [peers = []] = decision.peers
    chosen.set(unit, peers)
    for (const [peerId, bytes] of decision.reserved) charge(peerId, bytes)
    for (const peerId of present) {
      if (!peers.includes(peerId)) charge(peerId, -(own?.get(peerId) ?? unit.bytes ?? 0))
    }
  }

  // Other pins get the room of a dropped copy only after its hand-over.
  const added = new Map([...reserved].filter(([, bytes]) => bytes > 0))
  return { kind: 'placed', peers: units.map((unit) => chosen.get(unit) ?? []), reserved: added }
}

/**
 * Divides the first copy of a stream among the members, by its decision. Further runs use all room, because the stream
 * may be longer than expected.
 *
 * @param sender - gets a whole stream if it is one of its peers.
 */
export function listRuns(
  decision: Decision,
  unit: Unit,
  members: readonly Candidate[],
  sender: PeerId,
): readonly Run[] {
  if (decision.kind === 'refused') return []

  const runs: Run[] = []
  const sentTo = (peerId: PeerId): number => unit.parts?.find((each) => each.peerId === peerId)?.storedBytes ?? 0
  const left = new Map(
    members.map((each) => [
      each.peerId,
      countUsableBytes(each, Infinity) - Math.min(sentTo(each.peerId), countReclaimableBytes(each)),
    ]),
  )
  const unused = new Map(members.map((each) => [each.peerId, countHarmlessBytes(each)]))
  const add = (peerId: PeerId, bytes: number): void => {
    if (bytes <= 0) return
    runs.push({ peerId, maxBytes: Math.ceil(bytes), unusedBytes: unused.get(peerId) ?? 0 })
    left.set(peerId, (left.get(peerId) ?? 0) - bytes)
  }

  if (decision.kind === 'placed') {
    const [peers = []] = decision.peers
    const holder = peers.includes(sender) ? sender : (peers[0] ?? sender)
    const isMeasured = members.some(({ peerId, freeBytes }) => peerId === holder && freeBytes !== null)
    add(holder, isMeasured ? Math.max(left.get(holder) ?? 0, unit.bytes ?? 0) : Number.MAX_SAFE_INTEGER)
  } else {
    // The emptiest member comes first, so an upload that continues leaves out the members that have their parts.
    const unusedShare = ({ unusedBytes = 0, capacityBytes = 1 }: Candidate): number => unusedBytes / capacityBytes
    for (const { peerId } of members.toSorted((a, b) => unusedShare(b) - unusedShare(a))) {
      add(peerId, (decision.reserved.get(peerId) ?? 0) / unit.min - sentTo(peerId))
    }
  }

  while (runs.length < MAX_RUNS) {
    const [peerId, bytes] = [...left].reduce((most, each) => (each[1] > most[1] ? each : most))
    if (bytes <= 0) break
    add(peerId, Math.max(bytes * STEP_SHARE, Math.min(bytes, MIN_SHARD_BYTES)))
  }
  return runs
}

function countHarmlessBytes(member: Candidate): number {
  const { unusedBytes = Number.MAX_SAFE_INTEGER, capacityBytes = 0 } = member
  const keptBytes = countReclaimableBytes(member) > 0 ? ALMOST_FULL_SHARE * capacityBytes : 0
  return Math.floor(Math.max(0, unusedBytes - keptBytes) * USABLE_SHARE)
}

/** The size of the largest new content whose copies fit as shards. */
export function findMaxBytes(copies: number, members: readonly Candidate[]): number {
  const fits = (bytes: number): boolean =>
    sumBy(members, (each) => countUsableBytes(each, Math.floor(bytes))) >= Math.floor(bytes) * copies
  return Math.floor(
    findLimit(
      sumBy(members, ({ freeBytes }) => freeBytes ?? 0),
      fits,
    ),
  )
}

/** The size of a shard that suits these machines. */
export function chooseShardBytes(members: readonly Candidate[]): number {
  const capacities = members.flatMap((each) => (isHealthy(each) ? (each.capacityBytes ?? []) : []))
  const averageBytes = capacities.length === 0 ? Infinity : sumBy(capacities, Number) / capacities.length
  return Math.floor(Math.max(MIN_SHARD_BYTES, Math.min(MAX_SHARD_BYTES, averageBytes / SHARDS_PER_MEMBER)))
}

function keeps(member: Candidate, { present }: Unit): boolean {
  return present.includes(member.peerId) && countsAsHolder(member)
}

/** The highest value from 0 to `max` that passes the test, by bisection. */
function findLimit(max: number, passes: (value: number) => boolean): number {
  let limit = 0
  for (let step = max / 2; step > max * Number.EPSILON; step /= 2) {
    if (passes(limit + step)) limit += step
  }
  return limit
}
