/** Reads and damages the pack files of a built-in IPFS node. It shares no code with the node, and ignores its index. */
import { varint } from 'multiformats'
import { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'

export interface PackedBlock {
  readonly cid: CID
  readonly bytes: Buffer
  /** False if the CID has sha2-256, and the bytes do not match it. */
  readonly isSound: boolean
  readonly file: string
  readonly start: number
}

/** @param directory - of the node: `ipfs` in the data directory of a peer. */
export function packFiles(directory: string): string[] {
  const names = readdirSync(join(directory, 'blocks')).filter((name) => name.endsWith('.car'))
  return names.sort().map((name) => join(directory, 'blocks', name))
}

/** All blocks, in the order of writing. Includes deleted blocks whose pack was not compacted. */
export function packedBlocks(directory: string): PackedBlock[] {
  return packFiles(directory).flatMap(blocksOfPack)
}

export function blocksOfPack(file: string): PackedBlock[] {
  const car = readFileSync(file)
  const blocks: PackedBlock[] = []
  try {
    for (let at = 0, isHeader = true; at < car.length; isHeader = false) {
      const [length, lengthBytes] = varint.decode(car, at)
      const start = at + lengthBytes
      at = start + length
      const section = car.subarray(start, at)
      if (isHeader || at > car.length) continue
      const [cid, { length: size }] = CID.decodeFirst(section)
      const bytes = section.subarray(length - size)
      const isSound = cid.multihash.code !== 0x12 || hash('sha256', bytes, 'buffer').equals(cid.multihash.digest)
      blocks.push({ cid, bytes, isSound, file, start: at - size })
    }
  } catch {
    // A crash has cut the last block.
  }
  return blocks
}

/** Flips one bit in the middle of a block. A second call with the same block changes nothing more. */
export function rot({ file, start, bytes }: PackedBlock): void {
  const middle = bytes.length >> 1
  const descriptor = openSync(file, 'r+')
  writeSync(descriptor, Uint8Array.of(bytes.readUint8(middle) ^ 1), 0, 1, start + middle)
  closeSync(descriptor)
}
