/**
 * Tries the moves for the removal of a peer in memory, so that a removal that cannot end moves nothing.
 *
 * A new leader repeats the trial in the middle of a removal. So all estimates favour the removal.
 */
import { pinsetPages } from '@pinset/consensus/internal'
import type { Consensus, PeerId, PinRecord } from '@pinset/interface'
import { bytesText, rootsOfShard, sumBy } from '@pinset/model'
import type { Clock } from '@pinset/replica/internal'
import { delay } from '@pinset/resources'

import { addLoad, type Candidate, isHealthy, roomsText, withKuboAdvice, withoutQueue } from './allocate.ts'
import { isWorthCutting, planMove, toMovingUnit } from './plan-move.ts'
import { type GroupSearch, subtractReserved, type VersionGroup } from './version-groups.ts'

/** The trial pauses after this many pins, because it runs on the thread of Raft. */
const PAGE_PINS = 256
/** Allows for a few shared blocks, such as the lists of shards. */
const MAX_SIZE_FACTOR = 1.1

type Pinset = Pick<Consensus, 'state'>

interface TrialComponents {
  readonly consensus: Pinset
  readonly clock: Clock
  readonly findGroups: GroupSearch
}

/**
 * @param candidates - with the leaving peer, which counts as lost.
 * @returns why the other peers have no room for its pins. Undefined: they may have.
 */
export async function findRemovalRefusal(
  components: TrialComponents,
  peerId: PeerId,
  candidates: readonly Candidate[],
  signal: AbortSignal,
): Promise<string | undefined> {
  // No peer needs more room than the leaving peer uses, whichever pins share blocks.
  const { loadBytes = Infinity } = candidates.find((each) => each.peerId === peerId) ?? {}
  const maxBytes = Math.min(loadBytes, await readAllocatedBytes(components.consensus, peerId))
  const fitsAll = ({ roomBytes = Infinity }: Candidate): boolean => roomBytes >= maxBytes
  const others = candidates.filter(isHealthy)
  if (others.every(fitsAll)) return undefined

  const roomy = others.filter(fitsAll).map((each) => each.peerId)
  let loaded = candidates.map(withoutQueue)
  /** Counts each pin once, although it may get several new copies. */
  let leavingBytes = 0
  /** The part of each group that is not in `leavingBytes` yet. */
  const uncounted = new Map<VersionGroup, number>()
  let unplacedBytes = 0
  /** Groups with a version that does not fit whole. The trial skips their other pins, to count no block twice. */
  const decided = new Set<VersionGroup>()
  for await (const { record, group } of listMoves(components, peerId, signal)) {
    if (group !== undefined && decided.has(group)) continue

    const { bytes = 0 } = record.pin
    const unit = { ...toMovingUnit(record.pin, { group, root: rootsOfShard(record)[0] }), related: roomy }
    const { reserved, ...decision } = planMove(unit, { group, mayCut: isWorthCutting(record) }, loaded)
    if (decision.kind === 'short') return decision.reason

    if (decision.kind === 'forced') unplacedBytes += bytes
    else loaded = loaded.map((each) => addPinned(each, reserved.get(each.peerId) ?? 0))

    const uncountedBytes = group === undefined ? bytes : (uncounted.get(group) ?? group.bytes)
    const newBytes = Math.min(uncountedBytes, sumBy(reserved.values(), Number))
    leavingBytes += newBytes
    if (group === undefined) continue

    uncounted.set(group, uncountedBytes - newBytes)
    if (decision.kind === 'fits') subtractReserved(group, reserved)
    else decided.add(group)
  }

  // If the sizes add up to more than the peer stores, the pins share blocks, and their sizes prove nothing.
  if (unplacedBytes === 0 || leavingBytes > MAX_SIZE_FACTOR * loadBytes) return undefined

  const refusal =
    `at least ${bytesText(leavingBytes)} must move, but ${bytesText(Math.min(leavingBytes, unplacedBytes))} or more cannot fit, with each copy on another peer (${roomsText(others)}). ` +
    'Add a peer, remove pins, or allow fewer copies with `pinset pin set NAME --replication N`'
  const lackingRoom = others.filter((each) => !fitsAll(each))
  return withKuboAdvice(refusal, lackingRoom)
}

function addPinned(candidate: Candidate, bytes: number): Candidate {
  const { roomBytes } = candidate
  return { ...addLoad(candidate, bytes), roomBytes: roomBytes && Math.max(0, roomBytes - bytes) }
}

async function readAllocatedBytes(consensus: Pinset, peerId: PeerId): Promise<number> {
  await using view = await consensus.state()
  return view.assignedTo(peerId).allocatedBytes
}

/** Yields the pins of this peer. Their groups are copies, so that the trial can change them. */
async function* listMoves(
  { clock, consensus, findGroups }: TrialComponents,
  peerId: PeerId,
  signal: AbortSignal,
): AsyncGenerator<{ readonly record: PinRecord; readonly group: VersionGroup | undefined }> {
  const copies = new Map<VersionGroup, VersionGroup>()
  const select = { by: 'allocation', peerId } as const

  for await (const { records } of pinsetPages(consensus, { select, pagePins: PAGE_PINS, signal })) {
    const groupOf = await findGroups(records)
    for (const record of records) {
      const group = groupOf(record)
      if (group !== undefined && !copies.has(group)) copies.set(group, { ...group, lacking: new Map(group.lacking) })
      yield { record, group: group && copies.get(group) }
    }

    if (records.length === PAGE_PINS) await delay(clock, 1, signal)
  }
}
