/** Tries the moves for the removal of a peer in memory, so that a removal that cannot end moves nothing. */
import { pinsetPages } from '@pinset/consensus/internal'
import { type Consensus, type PeerId, type Pin, RefusedError } from '@pinset/interface'
import { bytesText, nameOf } from '@pinset/model'

import { addLoad, allocate, type Candidate, hasRoom } from './allocate.ts'

/**
 * @param candidates - with the leaving peer, which counts as lost.
 * @returns why the other peers have no room for its pins. Undefined: they probably have.
 */
export async function findRemovalRefusal(
  consensus: Pick<Consensus, 'state'>,
  peerId: PeerId,
  candidates: readonly Candidate[],
  signal: AbortSignal,
): Promise<string | undefined> {
  const heldBytes = await readHeldBytes(consensus, peerId)
  const others = candidates.filter(({ problem, isFull, isLost }) => !isLost && (problem === null || isFull))
  if (others.every((each) => hasRoom(each, { bytes: heldBytes }))) return undefined

  // Pins that share blocks need less than the sum of their sizes.
  const { loadBytes = heldBytes } = candidates.find((each) => each.peerId === peerId) ?? {}
  const storedShare = Math.min(1, loadBytes / heldBytes)

  let loaded = candidates
  let neededBytes = 0
  let unplacedBytes = 0
  try {
    for await (const { records } of pinsetPages(consensus, { select: { by: 'allocation', peerId }, signal })) {
      for (const { pin } of records) {
        const bytes = Math.floor((pin.bytes ?? 0) * storedShare)
        for (const target of chooseTargets(pin, bytes, loaded)) {
          neededBytes += bytes
          if (hasRoom(target, { bytes })) loaded = loaded.with(loaded.indexOf(target), addLoad(target, bytes))
          else unplacedBytes += bytes
        }
      }
    }
  } catch (error) {
    if (error instanceof RefusedError) return error.message
    throw error
  }
  if (unplacedBytes === 0) return undefined

  const rooms = others.map((each) => `${nameOf(each)} has room for ${bytesText(each.freeBytes ?? 0)}`)
  return (
    `${bytesText(neededBytes)} must move, but ${bytesText(unplacedBytes)} of it cannot fit, with each copy on another peer (${rooms.sort().join('; ')}). ` +
    'Add a peer, remove pins, or allow fewer copies with --replication'
  )
}

async function readHeldBytes(consensus: Pick<Consensus, 'state'>, peerId: PeerId): Promise<number> {
  await using view = await consensus.state()
  return view.held(peerId).bytes
}

/** The peers that would get a new copy. */
function chooseTargets(pin: Pin, bytes: number, candidates: readonly Candidate[]): readonly Candidate[] {
  const { cid, replicationFactorMin: min, replicationFactorMax: max, userAllocations, allocations: present } = pin
  const peers = max === -1 ? [] : allocate({ cid, min, max, userAllocations, present, bytes }, candidates)
  return candidates.filter(({ peerId }) => peers.includes(peerId) && !present.includes(peerId))
}
