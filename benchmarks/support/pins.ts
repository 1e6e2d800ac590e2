/** CIDs that are computed from a number. */
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { hash } from 'node:crypto'

/** Pins with smaller numbers are created first. Reads use them. */
export const KNOWN = 1000

/**
 * - `identity`: the CID contains its content, so every node can pin it.
 * - `absent`: no node has the content.
 * - `real`: the content is `bytesOfNumber`.
 */
export type Content = 'identity' | 'absent' | 'real'

export function bytesOfNumber(number: number): Uint8Array {
  return Buffer.alloc(1024, `${number} `)
}

export function cidOfNumber(number: number, content: Content = 'absent'): CID {
  if (content === 'real') return CID.createV1(0x55, createDigest(0x12, hash('sha256', bytesOfNumber(number), 'buffer')))

  const digest = Buffer.alloc(32, 0x5a)
  // Spread the first bytes like in real hashes, because LevelDB sorts its keys.
  digest.writeUInt32BE(Math.imul(number, 2_654_435_761) >>> 0)
  digest.writeUInt32BE(number, 4)
  return CID.createV1(0x55, createDigest(content === 'absent' ? 0x12 : 0x00, digest))
}
