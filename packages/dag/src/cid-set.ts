/**
 * A set of CIDs. Two CIDs are the same only if their multihashes, codecs and versions are equal.
 *
 * Never compare only a part of a CID: the digest of an identity CID is its content, so anybody can choose it.
 */
import type { CID } from 'multiformats/cid'
import type { MultihashDigest } from 'multiformats/hashes/interface'

/** One `Map` cannot have more than 16.7 million entries. */
const SHARDS = 64
/** Used as the codec of a CIDv0, which differs from the CIDv1 of the same block. */
const VERSION_0 = -1

/** Needs about 85 bytes of heap per CID. */
export class CidSet {
  /** The codec by multihash. If a multihash has more codecs, their keys also contain the codec. */
  readonly #shards: Map<string, number>[] = []

  has({ version, code, multihash }: CID): boolean {
    const shard = this.#shards[shardOf(multihash)]
    if (shard === undefined) return false

    const codec = version === 0 ? VERSION_0 : code
    const block = multihashKey(multihash)
    const firstCodec = shard.get(block)
    return firstCodec === codec || (firstCodec !== undefined && shard.has(`${block}/${codec}`))
  }

  /** @returns true if the CID is new. */
  add({ version, code, multihash }: CID): boolean {
    const shardIndex = shardOf(multihash)
    this.#shards[shardIndex] ??= new Map()
    const shard = this.#shards[shardIndex]

    const codec = version === 0 ? VERSION_0 : code
    const block = multihashKey(multihash)
    const firstCodec = shard.get(block)
    if (firstCodec === codec) return false

    const key = firstCodec === undefined ? block : `${block}/${codec}`
    if (shard.has(key)) return false
    shard.set(key, codec)
    return true
  }
}

/** The key of a block in a `Map`: its whole multihash, one character per byte. */
export function multihashKey({ bytes }: { readonly bytes: Uint8Array }): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1')
}

/** The same key for both versions of a CID. It has the codec, because the links of a block depend on it. */
export function dagKey({ code, multihash }: CID): string {
  return `${code}/${multihashKey(multihash)}`
}

function shardOf({ digest }: MultihashDigest): number {
  return (digest.at(-1) ?? 0) % SHARDS
}
