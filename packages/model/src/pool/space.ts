/** The space of an IPFS node. */
import { type IpfsStorage, NoSpaceError } from '@pinset/interface'

import { bytesText } from '../amounts.ts'

/** In bytes. */
export interface Space {
  /** What pins keep. A shared block counts once. */
  readonly pinnedBytes: number
  /** The _room_ of the node: the bytes that new pins can use, which are the free and the reclaimable bytes. */
  readonly roomBytes: number
  /** The sum of both. */
  readonly capacityBytes: number
}

/** Divides the space of a node into what pins use, and what new pins can use. */
export function spaceOf({ usedBytes, freeBytes, reclaimableBytes = 0 }: IpfsStorage): Space {
  const pinnedBytes = Math.max(0, usedBytes - reclaimableBytes)
  return { pinnedBytes, roomBytes: usedBytes + freeBytes - pinnedBytes, capacityBytes: usedBytes + freeBytes }
}

/**
 * Says whether content fits on a node. Ask before its first byte is stored, and before anything is deleted for it.
 *
 * @param storedBytes - the part of `bytes` that the node has already. Infinity: it may have any part.
 * @returns undefined if the content fits.
 */
export function findSpaceRefusal(storage: IpfsStorage, bytes: number, storedBytes = 0): NoSpaceError | undefined {
  const { pinnedBytes, roomBytes } = spaceOf(storage)
  // Stored blocks without a pin are a part of the room, so they still need it.
  const neededBytes = bytes - Math.min(storedBytes, pinnedBytes)
  if (neededBytes <= roomBytes) return undefined

  const needed = bytesText(storedBytes === Infinity ? bytes : neededBytes)
  const sizes = `The content needs ${needed}, but there is room for ${bytesText(roomBytes)}.`
  return new NoSpaceError(`${sizes} ${noSpaceText(storage, 'would be')}`)
}

/** The error for content of unknown size that has filled a node. */
export function createNoSpaceError(storage: Pick<IpfsStorage, 'limit'> = {}): NoSpaceError {
  return new NoSpaceError(noSpaceText(storage, 'is'))
}

/** For example `3.0 GB pinned, 1.0 GB reclaimable, 6.0 GB free`. A Kubo tells only what is used and what is free. */
export function storageText(storage: IpfsStorage): string {
  const { usedBytes, reclaimableBytes, freeBytes } = storage
  const used =
    reclaimableBytes === undefined
      ? `${bytesText(usedBytes)} used`
      : `${bytesText(spaceOf(storage).pinnedBytes)} pinned, ${bytesText(reclaimableBytes)} reclaimable`
  return `${used}, ${bytesText(freeBytes)} free`
}

function noSpaceText({ limit }: Pick<IpfsStorage, 'limit'>, verb: 'is' | 'would be'): string {
  return limit === undefined
    ? `The disk of the IPFS node ${verb} full. Remove pins and see \`pinset ipfs gc --help\`, or make room on the disk.`
    : `The IPFS node would exceed ${limit}. Raise the limit, or remove pins and see \`pinset ipfs gc --help\`.`
}
