/** The order in which a move asks the planner. It is pure, so the trial of a removal gets the same results. */
import type { PeerId, Pin, PinRecord } from '@pinset/interface'
import { allocationsOf, canBeSharded, rootsOfShard } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { type Candidate, countsAsHolder, type Unit, withoutQueue } from './allocate.ts'
import { type Decision, MIN_SHARD_BYTES, plan, type Shares } from './plan.ts'
import type { VersionGroup } from './version-groups.ts'

export interface MoveRules {
  readonly group?: VersionGroup | undefined
  /** Peers that have a complete copy, so they need no room. */
  readonly holders?: readonly PeerId[]
  /** The pin may get shards, if it fits on too few peers. */
  readonly mayCut?: boolean
  /** Otherwise, a peer without room is the last resort, because other pins may have the blocks. */
  readonly needsRoom?: boolean
  /** For a shard: one of the pins that have it. */
  readonly root?: CID | undefined
}

export type MovePlan = { readonly peers: readonly PeerId[]; readonly reserved: Shares } &
  /** `forced`: a new peer lacks room. `cut`: the pin keeps its peers until it has shards. */
  (
    | { readonly kind: 'fits' | 'forced' | 'cut' }
    /** Copies are still missing. */
    | { readonly kind: 'short'; readonly reason: string; readonly lacks: 'peers' | 'room' }
  )

/**
 * Tries, in this order: all versions together, the pin alone, a peer without room, and fewer copies. The first two
 * may use shards.
 */
export function planMove(unit: Unit, rules: MoveRules, members: readonly Candidate[]): MovePlan {
  const { group, mayCut = false, needsRoom = false } = rules
  const planWhole = (changes: Partial<Unit>): Decision =>
    plan({ kind: 'whole', unit: { ...unit, ...changes } }, members)
  const planCut = (changes: Partial<Unit>): MovePlan | undefined => {
    if (!mayCut) return undefined
    const decision = plan({ kind: 'any', unit: { ...unit, ...changes } }, members.map(withoutQueue))
    return decision.kind === 'cut' ? { ...decision, peers: unit.present } : undefined
  }
  const toMove = (decision: Extract<Decision, { kind: 'placed' }>): Pick<MovePlan, 'peers' | 'reserved'> => ({
    peers: decision.peers[0] ?? [],
    reserved: decision.reserved,
  })

  if (group !== undefined) {
    const parts = Array.from(group.lacking, ([peerId, bytes]) => ({ peerId, pinnedBytes: group.bytes - bytes }))
    const together = planWhole({ bytes: group.bytes, parts })
    if (together.kind === 'placed') return { kind: 'fits', ...toMove(together) }

    // On different peers, whole versions would store their shared blocks twice.
    const cut = planCut({ bytes: group.bytes, parts })
    if (cut !== undefined) return cut
  }

  const alone = planWhole({})
  if (alone.kind === 'placed') return { kind: 'fits', ...toMove(alone) }

  const cut = planCut({})
  if (cut !== undefined) return cut

  const last = planWhole({ needsRoom })
  if (last.kind === 'cut') return { ...last, peers: unit.present }
  if (last.kind === 'placed') return { kind: 'forced', ...toMove(last) }

  // Add the copies that fit. Lost peers stay allocated, so that the next repair finds the pin.
  const allocated = members.filter(({ peerId }) => unit.present.includes(peerId))
  for (let min = unit.min - 1; min > allocated.filter(countsAsHolder).length; min -= 1) {
    const fewer = planWhole({ min })
    if (fewer.kind !== 'placed') continue

    const all = new Set([...toMove(fewer).peers, ...allocated.map(({ peerId }) => peerId), ...unit.present])
    const peers = [...all].slice(0, Math.max(unit.min, unit.present.length)).sort()
    return { ...last, kind: 'short', peers, reserved: fewer.reserved }
  }
  return { ...last, kind: 'short', peers: unit.present, reserved: new Map() }
}

/** Whether shards could help a pin that moves. */
export function isWorthCutting(record: PinRecord): boolean {
  return (record.pin.bytes ?? 0) > MIN_SHARD_BYTES && canBeSharded(record.pin) && rootsOfShard(record).length === 0
}

/** A peer with other versions of the group lacks at most the rest of the group. */
export function toMovingUnit(pin: Pin, { group, holders = [], root }: MoveRules): Unit {
  const { cid, bytes, replicationFactorMin: min, replicationFactorMax: max, userAllocations } = pin
  const lacking = [...holders.map((peerId) => [peerId, 0] as const), ...(group?.lacking ?? [])]
  const parts = lacking.map(([peerId, rest]) => ({
    peerId,
    hasPrevious: true,
    pinnedBytes: Math.max(0, (bytes ?? 0) - rest),
  }))

  const unit = { cid, bytes, min, max, userAllocations, privacy: pin, present: allocationsOf(pin), parts }
  return { ...unit, needsRoom: true, root: root && { cid: root } }
}
