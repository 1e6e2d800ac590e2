/**
 * Plans the moves that fill all disks to the same share.
 *
 * The load of a peer is computed from the allocations, and not from its reports. So it is the same before and after the
 * content has moved, and a second plan is empty. Reports only limit what a peer can get.
 */
import type { PeerId, Pin, RebalancePlan } from '@pinset/interface'
import { allocationsOf, cidKey, sumBy } from '@pinset/model'
import { pause } from '@pinset/resources'

import { averageOf, type Candidate, HEADER_SHARE, countsAsHolder, isHealthy } from './allocate.ts'
import { plan } from './plan.ts'
import { lackingBytes, type VersionGroup } from './version-groups.ts'

/** A move must leave its target emptier than its source was, by this part of the source's share. */
const MIN_GAIN = 0.01
/** Balancing begins only if some move gains this much, because the capacity of a disk changes all the time. */
const START_GAIN = 0.05
/** Balancing leaves this part of a disk free. A node may store more than the pinset knows. */
const SPARE_SHARE = 0.1
const UNITS_PER_PAUSE = 1024

interface Disk {
  readonly candidate: Candidate
  readonly position: number
  readonly capacityBytes: number
  /** By the position of the other disk. See `closenessOf`. */
  readonly closeness: readonly number[]
  loadBytes: number
  /** Bytes that leave become free only after the hand-over, so they make no room for other pins. */
  freeBytes: number
}

/** The options and the current allocations of a unit. Single pins share equal objects, to save memory. */
interface Baseline {
  readonly pin: Pin
  readonly group: VersionGroup | undefined
  readonly avoided: Set<PeerId>
  /** The number of pins, by their joined allocations. */
  readonly placements: Map<string, number>
  /** The number of pins on each peer. */
  readonly pinsOn: Map<PeerId, number>
  pins: number
  holders: readonly Disk[]
}

/** What moves as a whole: a pin, or a group of versions. */
interface Unit {
  readonly key: string | VersionGroup
  readonly baseline: Baseline
  readonly bytes: number | undefined
  holders: readonly Disk[]
}

interface Limits {
  readonly gain: number
  /** Neither disk may cross this share. */
  readonly level?: number
}

/** Call `add` for each pin, and then `plan` once. */
export class Rebalancer {
  /** The pins that stay, because a move could tear their versions apart. */
  uncomparedPins = 0
  readonly #disks: readonly Disk[]
  /** The members that get no pins now, but are not lost. */
  readonly #unavailable: readonly PeerId[]
  readonly #units: Unit[] = []
  readonly #baselines = new Map<string | VersionGroup, Baseline>()
  /** Baselines whose holders are known to follow the rules of `allocate`. */
  readonly #correct = new Set<Baseline>()
  readonly #moves = new Map<Unit['key'], readonly PeerId[]>()
  /** The assumed size of a pin that has none. */
  #usualBytes = 1

  constructor(candidates: readonly Candidate[]) {
    this.#unavailable = candidates
      .filter((each) => !isHealthy(each) && countsAsHolder(each))
      .map(({ peerId }) => peerId)

    const usable = candidates.filter(isHealthy)
    const usualCapacity = averageOf(usable.map(({ capacityBytes }) => capacityBytes)) ?? 1
    this.#disks = usable.map((candidate, position) => ({
      candidate,
      position,
      capacityBytes: Math.max(1, candidate.capacityBytes ?? usualCapacity),
      closeness: usable.map((other) => closenessOf(candidate, other)),
      loadBytes: 0,
      freeBytes: candidate.problem === null ? (candidate.freeBytes ?? Infinity) : 0,
    }))
  }

  /** @param avoided - peers that must not hold this pin. */
  add(pin: Pin, group?: VersionGroup, avoided: readonly PeerId[] = []): void {
    const { cid, replicationFactorMin: min, replicationFactorMax: max, userAllocations } = pin
    const allocations = allocationsOf(pin)
    const baselineKey = group ?? [min, max, userAllocations, allocations, avoided].join('/')
    const known = this.#baselines.get(baselineKey)
    const baseline = known ?? {
      pin,
      group,
      avoided: new Set(),
      placements: new Map(),
      pinsOn: new Map(),
      pins: 0,
      holders: [],
    }
    if (known === undefined || group !== undefined) {
      this.#baselines.set(baselineKey, baseline)
      this.#addToBaseline(baseline, allocations, avoided)
    }
    if (known !== undefined && group !== undefined) return

    const { bytes } = group ?? pin
    if (pin.placement.kind === 'peers') {
      this.#units.push({ key: group ?? cidKey(cid), baseline, bytes, holders: baseline.holders })
    } else if (pin.placement.kind === 'everywhere') {
      for (const disk of this.#disks) disk.loadBytes += bytes ?? 0
    }
  }

  /** Chooses the moves, and returns their totals. Afterwards, `allocationsOf` has the new peers of each pin. */
  async plan(signal?: AbortSignal): Promise<RebalancePlan> {
    this.#usualBytes = averageOf(this.#units.map(({ bytes }) => bytes)) ?? 1
    await visit(this.#units, signal, (unit) => {
      unit.holders = unit.baseline.holders
      for (const disk of unit.holders) this.#count(unit, disk, 1)
    })

    // Large units come first, so that small ones can fill the gaps. A full sort would block the thread.
    const bySize = Array.from({ length: 64 }, (): Unit[] => [])
    await visit(this.#units, signal, (unit) => {
      if (this.#applyRules(unit)) bySize[Math.floor(Math.log2(this.#bytesOf(unit)))]?.push(unit)
      else this.#leaveAlone(unit)
    })

    const movable = bySize.toReversed().flat()
    await this.#balance(movable, signal)
    return await this.#recordMoves(movable, signal)
  }

  /** The planned allocations. Undefined: the pin stays. */
  allocationsOf(pin: Pin, group?: VersionGroup): readonly PeerId[] | undefined {
    const { cid } = pin
    const allocations = allocationsOf(pin)
    const planned = this.#moves.get(group ?? cidKey(cid))
    return planned === undefined || planned.join() === allocations.toSorted().join() ? undefined : planned
  }

  #addToBaseline(baseline: Baseline, allocations: readonly PeerId[], avoided: readonly PeerId[]): void {
    baseline.pins += 1
    addTo(baseline.placements, allocations.toSorted().join(), 1)
    for (const peerId of allocations) addTo(baseline.pinsOn, peerId, 1)
    for (const peerId of avoided) baseline.avoided.add(peerId)
    baseline.holders = this.#disks.filter(({ candidate }) => baseline.pinsOn.has(candidate.peerId))
  }

  /**
   * Gives the unit its number of copies and the peers that the user has named. Keeps as many holders as possible.
   *
   * @returns false if too few peers can hold the unit, or if a version or a named peer would lose a copy. Then it stays
   *   as it is.
   */
  #applyRules(unit: Unit): boolean {
    const { baseline, holders } = unit
    if (this.#correct.has(baseline)) return true
    if (baseline.group?.isUncompared === true) {
      this.uncomparedPins += baseline.pins
      return false
    }

    const { cid, replicationFactorMin: min, replicationFactorMax: max, userAllocations } = baseline.pin
    if (userAllocations.some((peerId) => baseline.pinsOn.has(peerId) && this.#unavailable.includes(peerId))) {
      return false
    }

    const allowed = this.#disks.filter(({ candidate }) => !baseline.avoided.has(candidate.peerId))
    const fitting = allowed.filter((disk) => this.#hasRoom(unit, disk, HEADER_SHARE))
    const candidates = fitting.map(({ candidate, loadBytes }) => ({ ...candidate, problem: null, loadBytes }))
    const mostComplete = holders
      .filter((disk) => fitting.includes(disk))
      .sort((a, b) => lackingShare(baseline, a) - lackingShare(baseline, b))
    const related = peerIdsOf(mostComplete.slice(0, max))

    const asked = { cid, min, max, userAllocations, present: [], related, bytes: 0 }
    const decision = plan({ kind: 'whole', unit: asked }, candidates)
    if (decision.kind !== 'placed') return false

    const [chosen = []] = decision.peers
    if (chosen.length < max && chosen.length < countMostCopies(baseline, allowed)) return false

    const next = fitting.filter(({ candidate }) => chosen.includes(candidate.peerId))
    if (chosen.join() !== peerIdsOf(holders).join()) this.#assign(unit, next)
    else if (fitting.length === allowed.length) this.#correct.add(baseline)
    return true
  }

  /**
   * Moves units until no move helps. This ends, because each move separates copies, or lowers the higher share of its
   * two disks.
   */
  async #balance(units: readonly Unit[], signal: AbortSignal | undefined): Promise<void> {
    let isUneven = false
    await visit(units, signal, (unit) => {
      isUneven ||= this.#findBetterHolders(unit, { gain: START_GAIN }) !== undefined
    })
    if (!isUneven) return

    const improve = async (limits: Limits): Promise<boolean> => {
      let hasMoved = false
      await visit(units, signal, (unit) => {
        const holders = this.#findBetterHolders(unit, limits)
        if (holders === undefined) return
        this.#assign(unit, holders)
        hasMoved = true
      })
      return hasMoved
    }

    // Moves toward the average come first. Otherwise a disk would give more than its surplus, and be filled again.
    const total = (key: 'loadBytes' | 'capacityBytes'): number => sumBy(this.#disks, (disk) => disk[key])
    await improve({ gain: MIN_GAIN, level: total('loadBytes') / total('capacityBytes') })

    let hasMoved = true
    while (hasMoved) hasMoved = await improve({ gain: MIN_GAIN })
  }

  /** Replaces one holder, the fullest if possible. The planner chooses among the disks that would be better. */
  #findBetterHolders(unit: Unit, limits: Limits): readonly Disk[] | undefined {
    const { cid, userAllocations } = unit.baseline.pin
    const bytes = this.#bytesOf(unit)
    const copies = unit.holders.length

    for (const source of unit.holders.toSorted((a, b) => shareOf(b, 0) - shareOf(a, 0))) {
      const targets = userAllocations.includes(source.candidate.peerId) ? [] : this.#listTargets(unit, source, limits)
      if (targets.length === 0) continue

      const staying = unit.holders.filter((disk) => disk !== source)
      const disks = [...staying, ...targets]
      if (targets.length === 1) return disks

      // `#listTargets` has checked the room. The staying disks count as named, so the planner adds one target.
      const candidates = disks.map(({ candidate, loadBytes, capacityBytes }) => ({
        ...candidate,
        loadBytes,
        capacityBytes,
        freeBytes: null,
      }))
      const asked = { cid, bytes, min: copies, max: copies, present: [], userAllocations: peerIdsOf(staying) }
      const decision = plan({ kind: 'whole', unit: asked }, candidates)
      if (decision.kind === 'placed') {
        return disks.filter(({ candidate }) => decision.peers[0]?.includes(candidate.peerId))
      }
    }
    return undefined
  }

  /** The disks that are farther from the other copies than the source, or equally far and emptier. */
  #listTargets(unit: Unit, source: Disk, { gain, level }: Limits): readonly Disk[] {
    const bytes = this.#bytesOf(unit)
    if (level !== undefined && shareOf(source, -bytes) < level) return []

    const closenessToOthers = ({ closeness }: Disk): number =>
      unit.holders.reduce((sum, other) => (other === source ? sum : sum + (closeness[other.position] ?? 0)), 0)
    const maxCloseness = closenessToOthers(source)
    const maxShare = Math.min(shareOf(source, 0) * (1 - gain), level ?? Infinity)

    return this.#disks.filter((disk) => {
      const closeness = closenessToOthers(disk)
      const isBetter = closeness === maxCloseness ? shareOf(disk, bytes) < maxShare : closeness < maxCloseness
      if (!isBetter || unit.holders.includes(disk)) return false
      return !unit.baseline.avoided.has(disk.candidate.peerId) && this.#hasRoom(unit, disk, SPARE_SHARE)
    })
  }

  #hasRoom(unit: Unit, disk: Disk, spareShare: number): boolean {
    const neededBytes = this.#bytesOf(unit) * lackingShare(unit.baseline, disk)
    const leftBytes = unit.holders.includes(disk) ? disk.freeBytes : disk.freeBytes - neededBytes
    return neededBytes === 0 || leftBytes >= spareShare * disk.capacityBytes
  }

  /** The holders of some versions will not get the others, so they need no room for them. */
  #leaveAlone(unit: Unit): void {
    for (const disk of unit.holders) {
      const bytes = this.#bytesOf(unit) * lackingShare(unit.baseline, disk)
      disk.loadBytes -= bytes
      disk.freeBytes += bytes
    }
  }

  #assign(unit: Unit, holders: readonly Disk[]): void {
    for (const disk of unit.holders) this.#count(unit, disk, -1)
    for (const disk of holders) this.#count(unit, disk, 1)
    unit.holders = holders
  }

  #count(unit: Unit, disk: Disk, sign: 1 | -1): void {
    const bytes = sign * this.#bytesOf(unit)
    disk.loadBytes += bytes
    disk.freeBytes -= bytes * lackingShare(unit.baseline, disk)
  }

  #bytesOf({ bytes = this.#usualBytes }: Unit): number {
    return Math.max(1, Math.round(bytes))
  }

  async #recordMoves(units: readonly Unit[], signal: AbortSignal | undefined): Promise<RebalancePlan> {
    const totals = { pins: 0, copies: 0, bytes: 0, unknownSizes: 0 }
    const changes = new Map<PeerId, number>()
    await visit(units, signal, ({ key, baseline, bytes, holders }) => {
      const allocations = peerIdsOf(holders)
      const pins = baseline.pins - (baseline.placements.get(allocations.join()) ?? 0)
      if (pins === 0) return

      this.#moves.set(key, allocations)
      const copies = sumBy(allocations, (peerId) => baseline.pins - (baseline.pinsOn.get(peerId) ?? 0))
      totals.pins += pins
      totals.copies += copies
      if (bytes === undefined) totals.unknownSizes += copies
      else totals.bytes += Math.round(sumBy(holders, (disk) => bytes * lackingShare(baseline, disk)))

      for (const peerId of allocations) addTo(changes, peerId, baseline.pins)
      for (const [peerId, count] of baseline.pinsOn) addTo(changes, peerId, -count)
    })
    return { ...totals, changes: [...changes].flatMap(([peerId, pins]) => (pins === 0 ? [] : { peerId, pins })) }
  }
}

/** How likely two peers fail together. As in `allocate`, the IPFS node counts most, then the site, then other tags. */
function closenessOf(a: Candidate, b: Candidate): number {
  const sameTags = Object.keys(a.tags).filter((tag) => a.tags[tag] === b.tags[tag])
  const isSameNode = a.ipfsPeerId !== undefined && a.ipfsPeerId === b.ipfsPeerId
  return Number(isSameNode) * 1e6 + Number(sameTags.includes('site')) * 1e4 + sameTags.length
}

function shareOf({ loadBytes, capacityBytes }: Disk, addedBytes: number): number {
  return (loadBytes + addedBytes) / capacityBytes
}

/** The part of the bytes that this disk would have to fetch. Each missing pin needs at least one byte. */
function lackingShare({ group, pins, pinsOn }: Baseline, { candidate: { peerId } }: Disk): number {
  const missingPins = pins - (pinsOn.get(peerId) ?? 0)
  if (group === undefined || missingPins === 0) return missingPins
  return Math.max(missingPins, lackingBytes(group, peerId)) / Math.max(1, group.bytes)
}

/** The highest number of copies that one of the pins has on these disks. */
function countMostCopies({ placements }: Baseline, disks: readonly Disk[]): number {
  const peerIds = peerIdsOf(disks)
  const count = (joined: string): number => peerIds.filter((peerId) => joined.split(',').includes(peerId)).length
  return [...placements.keys()].reduce((most, joined) => Math.max(most, count(joined)), 0)
}

function peerIdsOf(disks: readonly Disk[]): readonly PeerId[] {
  return disks.map(({ candidate }) => candidate.peerId).sort()
}

/** Calls `step` for each unit, with pauses, because consensus runs in the same thread. */
async function visit(
  units: readonly Unit[],
  signal: AbortSignal | undefined,
  step: (unit: Unit) => void,
): Promise<void> {
  for (let at = 0; at < units.length; at += UNITS_PER_PAUSE) {
    if (at > 0) await pause()
    signal?.throwIfAborted()
    for (const unit of units.slice(at, at + UNITS_PER_PAUSE)) step(unit)
  }
}

function addTo<Key>(sums: Map<Key, number>, key: Key, amount: number): void {
  sums.set(key, (sums.get(key) ?? 0) + amount)
}
