/** The blocks that a peer makes itself. Many sources leave them out, because they assume that every node has them. */
import type { CID } from 'multiformats/cid'

import { isBlockOf, multihashOf } from '../hashes.ts'

/** No bytes, the empty folder of UnixFS, and its empty file. */
const EMPTY_BLOCKS = ['', '0a020801', '0a0408021800'].map((hex) => Buffer.from(hex, 'hex'))
const PREFIX_BYTES = 4

/** The first bytes of their digests, for each hash function that this node computes. So other CIDs cost no hash. */
const prefixes = new Map<number, readonly Uint8Array[]>()

/** The bytes of an empty block, file or folder, with any codec and hash function. Undefined for all other CIDs. */
export function findEmptyBlock(cid: CID): Uint8Array | undefined {
  const { code, digest } = cid.multihash
  const found = listPrefixes(code).findIndex((prefix) => prefix.every((byte, at) => byte === digest[at]))
  const bytes = found === -1 ? undefined : EMPTY_BLOCKS[found]
  return bytes !== undefined && isBlockOf(cid, bytes) ? Uint8Array.from(bytes) : undefined
}

function listPrefixes(code: number): readonly Uint8Array[] {
  const known = prefixes.get(code)
  if (known !== undefined) return known

  const computed = EMPTY_BLOCKS.flatMap((bytes) => multihashOf(code, bytes, PREFIX_BYTES)?.digest ?? [])
  if (computed.length > 0) prefixes.set(code, computed)
  return computed
}
