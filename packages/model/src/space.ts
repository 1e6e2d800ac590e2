/** The space of an IPFS node. */
import type { IpfsStorage } from '@pinset/interface'

/** In bytes. */
export interface Space {
  /** What pins keep. A shared block counts once. */
  readonly pinnedBytes: number
  /** What new pins can use: the free and the reclaimable bytes. */
  readonly roomBytes: number
  /** The sum of both. */
  readonly capacityBytes: number
}

/** Divides the space of a node into what pins use, and what new pins can use. */
export function spaceOf({ usedBytes, freeBytes, reclaimableBytes = 0 }: IpfsStorage): Space {
  const pinnedBytes = Math.max(0, usedBytes - reclaimableBytes)
  return { pinnedBytes, roomBytes: usedBytes + freeBytes - pinnedBytes, capacityBytes: usedBytes + freeBytes }
}
