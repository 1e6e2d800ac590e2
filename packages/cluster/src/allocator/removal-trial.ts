/**
 * Tries the moves for the removal of a peer in memory, so that a removal that cannot end moves nothing.
 *
 * A new leader repeats the trial in the middle of a removal. So all estimates favour the removal.
 */
import { pinsetPages } from '@pinset/consensus/internal'
import type { Consensus, OwnedName, PeerId, PinRecord } from '@pinset/interface'
import { allocationsOf, bytesText, nameOf, take } from '@pinset/model'
import { type Clock, delay } from '@pinset/replica/internal'

import { addLoad, type Candidate, withoutQueue } from './allocate.ts'
import { isWorthCutting, planMove, toMovingUnit } from './plan-move.ts'
import { works } from './plan.ts'
import { sum } from './sum.ts'
import { isVersion, nameKey } from './version-groups.ts'

/** The trial pauses after this many pins, because it runs on the thread of Raft. */
const PAGE_PINS = 256
/** Limits the memory. Further names are left out. */
const MAX_NAMES = 10_000
/** Allows for a few shared blocks, such as the lists of shards. */
const MAX_SIZE_FACTOR = 1.1

type Pinset = Pick<Consensus, 'state'>

interface Move {
  readonly record: PinRecord
  /** Peers with a version of the same name. They may need no room. */
  readonly related: readonly PeerId[]
}

/**
 * @param candidates - with the leaving peer, which counts as lost.
 * @returns why the other peers have no room for its pins. Undefined: they may have.
 */
export async function findRemovalRefusal(
  { consensus, clock }: { readonly consensus: Pinset; readonly clock: Clock },
  peerId: PeerId,
  candidates: readonly Candidate[],
  signal: AbortSignal,
): Promise<string | undefined> {
  // No peer needs more room than the leaving peer uses, whichever pins share blocks.
  const { loadBytes = Infinity } = candidates.find((each) => each.peerId === peerId) ?? {}
  const maxBytes = Math.min(loadBytes, await readAllocatedBytes(consensus, peerId))
  const fitsAll = ({ roomBytes = Infinity }: Candidate): boolean => roomBytes >= maxBytes
  const others = candidates.filter(works)
  if (others.every(fitsAll)) return undefined

  const roomy = others.filter(fitsAll).map((each) => each.peerId)
  let loaded = candidates.map(withoutQueue)
  /** Counts each pin once, although it may get several new copies. */
  let leavingBytes = 0
  let unplacedBytes = 0
  let pins = 0
  for await (const { record, related } of listMoves(consensus, peerId, signal)) {
    const { bytes = 0 } = record.pin
    const unit = { ...toMovingUnit(record.pin, { holders: related }), related: roomy }
    const decision = planMove(unit, { mayCut: isWorthCutting(record) }, loaded)
    if (decision.kind === 'short') return decision.reason

    if (decision.kind === 'forced') {
      leavingBytes += bytes
      unplacedBytes += bytes
    } else {
      leavingBytes += Math.min(bytes, sum(decision.reserved.values(), Number))
      loaded = loaded.map((each) => addPinned(each, decision.reserved.get(each.peerId) ?? 0))
    }

    pins += 1
    if (pins % PAGE_PINS === 0) await delay(clock, 1, signal)
  }

  // If the sizes add up to more than the peer stores, the pins share blocks, and their sizes prove nothing.
  if (unplacedBytes === 0 || leavingBytes > MAX_SIZE_FACTOR * loadBytes) return undefined

  const rooms = others.map((each) => `${nameOf(each)} has room for ${bytesText(each.roomBytes ?? 0)}`)
  return (
    `${bytesText(leavingBytes)} must move, but ${bytesText(unplacedBytes)} of it cannot fit, with each copy on another peer (${rooms.sort().join('; ')}). ` +
    'Add a peer, remove pins, or allow fewer copies with --replication'
  )
}

function addPinned(candidate: Candidate, bytes: number): Candidate {
  const { roomBytes } = candidate
  return { ...addLoad(candidate, bytes), roomBytes: roomBytes && Math.max(0, roomBytes - bytes) }
}

async function readAllocatedBytes(consensus: Pinset, peerId: PeerId): Promise<number> {
  await using view = await consensus.state()
  return view.held(peerId).allocatedBytes
}

/** Yields the shards and unnamed pins of this peer, and then the largest version of each name. */
async function* listMoves(consensus: Pinset, peerId: PeerId, signal: AbortSignal): AsyncGenerator<Move> {
  const largest = new Map<string, { readonly record: PinRecord; readonly name: OwnedName }>()
  const select = { by: 'allocation', peerId } as const
  for await (const { records } of pinsetPages(consensus, { select, pagePins: PAGE_PINS, signal })) {
    for (const record of records) {
      const { pin, requests } = record
      const name = requests.find(isVersion)
      if (name === undefined) {
        yield { record, related: [] }
        continue
      }

      const known = largest.get(nameKey(name))?.record.pin
      const isKept = known === undefined ? largest.size < MAX_NAMES : (pin.bytes ?? 0) > (known.bytes ?? 0)
      if (isKept) largest.set(nameKey(name), { record, name })
    }
  }

  for (const { record, name } of largest.values()) yield { record, related: await findHolders(consensus, name) }
}

/** The peers with versions of this name. Reads only one page of versions. */
async function findHolders(consensus: Pinset, { owner, name }: OwnedName): Promise<readonly PeerId[]> {
  await using view = await consensus.state()
  const versions = await Array.fromAsync(take(view.requests({ by: 'name', owner, name }), PAGE_PINS))
  const records = await view.find(versions.map(({ cid }) => cid))
  return [...new Set(records.flatMap((record) => allocationsOf(record?.pin)))]
}
