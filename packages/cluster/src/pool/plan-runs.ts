/** Divides the stream of an upload among members. */
import { NoSpaceError, type PeerId } from '@pinset/interface'
import { bytesText, countText } from '@pinset/model'

import type { Room } from './calls.ts'

/** A member gets the next bytes of the stream. */
export interface Run {
  readonly peerId: PeerId
  readonly maxBytes: number
}

export interface Need {
  /** The size of one copy, or a lower limit. */
  readonly bytes: number
  readonly copies: number
}

/** The rest stays free for the top, and for other writers. */
const USABLE_SHARE = 0.9
/** Beyond the expected size, each run takes this part of the room of its member. */
const STEP_SHARE = 0.25
const MIN_STEP_BYTES = 256 << 10

/** Whether the members together have enough room, with each copy on another member. */
export function hasTotalRoom(rooms: readonly Room[], { bytes, copies }: Need): boolean {
  return sumUsableBytes(rooms, bytes) >= bytes * copies
}

/** @throws {NoSpaceError} unless `hasTotalRoom`. */
export function checkTotalRoom(rooms: readonly Room[], { bytes, copies }: Need): void {
  if (hasTotalRoom(rooms, { bytes, copies })) return

  const usableBytes = sumUsableBytes(rooms, bytes)
  throw new NoSpaceError(
    `${countText(copies, 'copy', 'copies')} of ${bytesText(bytes)} cannot fit: that is ${bytesText(copies * bytes)} in all, and the peers can take ${bytesText(usableBytes)}. Add a peer, remove pins, or choose fewer copies with --replication.`,
  )
}

/**
 * Yields runs until all room is used.
 *
 * @param holder - has room for the expected bytes, and gets them all.
 */
export function* planRuns(rooms: readonly Room[], need: Need, holder: PeerId | undefined): Generator<Run, void> {
  const left = new Map(rooms.map(({ peerId, roomBytes }) => [peerId, roomBytes * USABLE_SHARE]))
  const take = (peerId: PeerId, bytes: number): Run => {
    const maxBytes = Math.min(bytes, left.get(peerId) ?? 0)
    left.set(peerId, (left.get(peerId) ?? 0) - maxBytes)
    return { peerId, maxBytes }
  }

  if (holder === undefined) {
    for (const { peerId, maxBytes } of divideFairly(rooms, need)) yield take(peerId, maxBytes)
  } else {
    yield { peerId: holder, maxBytes: Math.max(take(holder, Infinity).maxBytes, need.bytes) }
  }

  for (;;) {
    const [largest] = [...left].sort(([, a], [, b]) => b - a)
    if (largest === undefined || largest[1] < MIN_STEP_BYTES) return
    yield take(largest[0], Math.max(largest[1] * STEP_SHARE, MIN_STEP_BYTES))
  }
}

/**
 * The parts of the first copy, such that all copies can fill the disks to the same share. The emptiest member comes
 * first, so an upload that continues leaves out the members that have their parts.
 */
function divideFairly(rooms: readonly Room[], { bytes, copies }: Need): readonly Run[] {
  const takenBytes = ({ capacityBytes, roomBytes }: Room): number => capacityBytes - roomBytes
  const share = (sum(rooms, takenBytes) + bytes * copies) / sum(rooms, ({ capacityBytes }) => capacityBytes)
  const weigh = (room: Room): number => Math.max(0, share * room.capacityBytes - takenBytes(room))
  const totalWeight = sum(rooms, weigh)

  return rooms
    .filter((room) => weigh(room) > 0)
    .sort((a, b) => a.usedBytes / a.capacityBytes - b.usedBytes / b.capacityBytes)
    .map((room) => ({ peerId: room.peerId, maxBytes: (bytes * weigh(room)) / totalWeight }))
}

/** The room for copies of this size. A member takes one whole copy, or else shards up to `USABLE_SHARE` of its room. */
function sumUsableBytes(rooms: readonly Room[], bytes: number): number {
  return sum(rooms, ({ roomBytes }) => (roomBytes >= bytes ? bytes : roomBytes * USABLE_SHARE))
}

export function sum<Item>(items: Iterable<Item>, valueOf: (item: Item) => number): number {
  let total = 0
  for (const item of items) total += valueOf(item)
  return total
}
