/** CIDs whose content no node has. They are computed from a number, without hashing. */
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'

/** Pins with smaller numbers are created first. Reads use them. */
export const KNOWN = 1000

export function cidOfNumber(number: number): CID {
  const digest = Buffer.alloc(32, 0x5a)
  // Spread the first bytes like in real hashes, because LevelDB sorts its keys.
  digest.writeUInt32BE(Math.imul(number, 2_654_435_761) >>> 0)
  digest.writeUInt32BE(number, 4)
  return CID.createV1(0x55, createDigest(0x12, digest))
}
