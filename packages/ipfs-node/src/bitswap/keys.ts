/** How Bitswap identifies blocks. */
import { multihashKey } from '@pinset/dag'
import { sumBy } from '@pinset/model'
import { varint } from 'multiformats'
import type { CID } from 'multiformats/cid'

/** A block has the same key with every codec and CID version. */
export function blockKey(cid: CID): string {
  return multihashKey(cid.multihash)
}

/** Bitswap sends this prefix with a block instead of the CID: the CID without the digest. */
export function cidPrefix(cid: CID): Uint8Array<ArrayBuffer> {
  return varints(cid.version, cid.code, cid.multihash.code, cid.multihash.digest.byteLength)
}

export function varints(...numbers: readonly number[]): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(sumBy(numbers, (number) => varint.encodingLength(number)))
  let offset = 0
  for (const number of numbers) {
    varint.encodeTo(number, bytes, offset)
    offset += varint.encodingLength(number)
  }
  return bytes
}

/** The code of the hash function in a prefix, and the length of the digest. */
export function readHashFunction(prefix: Uint8Array): { readonly code: number; readonly length: number } {
  let offset = 0
  const next = (): number => {
    const [value, bytes] = varint.decode(prefix, offset)
    offset += bytes
    return value
  }
  next() // the version
  next() // the codec
  return { code: next(), length: next() }
}
