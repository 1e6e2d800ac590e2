/** Writes CAR files: https://ipld.io/specs/transport/car/. */
import { parseCid } from '@pinset/model'
import { varint } from 'multiformats'
import type { CID } from 'multiformats/cid'

import { dagCbor } from './codecs/ipld-codecs.ts'

/** The largest block that IPFS nodes exchange: https://specs.ipfs.tech/bitswap-protocol/#block-sizes. */
export const MAX_BLOCK_BYTES = 2 << 20

/** Some readers need a root in the header. So the specification suggests this placeholder for a file without one. */
export const NO_ROOT = parseCid('bafkqaaa')

/** The bytes of a block, and their CID. */
export interface Block {
  readonly cid: CID
  readonly bytes: Uint8Array
}

/** The first bytes of a CAR file of version 1. */
export function carHeader(roots: readonly CID[]): Uint8Array {
  const header = dagCbor.encode({ version: 1, roots })
  return withLength(header, header.byteLength)
}

/** The bytes of one block in a CAR file: its length and CID, and the block itself, which is not copied. */
export function carSection({ cid, bytes }: Block): readonly [head: Uint8Array, block: Uint8Array] {
  return [withLength(cid.bytes, cid.bytes.byteLength + bytes.byteLength), bytes]
}

function withLength(bytes: Uint8Array, length: number): Uint8Array {
  const result = Buffer.allocUnsafe(varint.encodingLength(length) + bytes.byteLength)
  varint.encodeTo(length, result)
  result.set(bytes, result.byteLength - bytes.byteLength)
  return result
}
