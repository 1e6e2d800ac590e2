/** Computes and checks the hashes of blocks. */
import * as dagPb from '@ipld/dag-pb'
import { blake2b } from '@noble/hashes/blake2.js'
import { blake3 } from '@noble/hashes/blake3.js'
import { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'
import * as Digest from 'multiformats/hashes/digest'
import type { MultihashDigest } from 'multiformats/hashes/interface'
import { hash } from 'node:crypto'

import { type Codec, CODECS } from './links.ts'

export const RAW = raw.code
export const DAG_PB = dagPb.code

/** The hash functions that this node can compute, with their names in the table of multicodecs. */
const HASHES = new Map<number, { readonly name: string; readonly digest: (bytes: Uint8Array) => Uint8Array }>([
  [0x12, { name: 'sha2-256', digest: (bytes) => hash('sha256', bytes, 'buffer') }],
  [0x13, { name: 'sha2-512', digest: (bytes) => hash('sha512', bytes, 'buffer') }],
  [0x16, { name: 'sha3-256', digest: (bytes) => hash('sha3-256', bytes, 'buffer') }],
  [0x14, { name: 'sha3-512', digest: (bytes) => hash('sha3-512', bytes, 'buffer') }],
  // Node.js has only other lengths of BLAKE2, and no BLAKE3.
  [0xb220, { name: 'blake2b-256', digest: (bytes) => blake2b(bytes, { dkLen: 32 }) }],
  [0x1e, { name: 'blake3', digest: (bytes) => blake3(bytes) }],
])
export const IDENTITY = 0x00
/** The same limit as in Kubo. Anybody could make another block with the same short hash. */
const MIN_DIGEST_BYTES = 20

/** @throws {Error} when this node cannot check the hash of the block. */
export function checkHash(cid: CID): void {
  const { code, digest } = cid.multihash
  if (code === IDENTITY) return
  if (digest.length < MIN_DIGEST_BYTES)
    throw new Error(
      `block ${cid.toString()} has a hash of ${digest.length} bytes, which is not safe; it must have ${MIN_DIGEST_BYTES} or more`,
    )
  if (!HASHES.has(code))
    throw new Error(
      `block ${cid.toString()} has the hash function 0x${code.toString(16)}, which this node cannot compute; use sha2-256`,
    )
}

/** Whether the bytes have the hash of the CID. False if `checkHash` refuses the CID. */
export function isBlockOf(cid: CID, bytes: Uint8Array): boolean {
  const { code, digest } = cid.multihash
  if (code === IDENTITY) return Buffer.compare(bytes, digest) === 0
  const known = HASHES.get(code)
  return (
    known !== undefined &&
    digest.length >= MIN_DIGEST_BYTES &&
    Buffer.compare(known.digest(bytes).subarray(0, digest.length), digest) === 0
  )
}

/**
 * Undefined if this node cannot compute the hash function.
 *
 * @param length - of the digest, in bytes.
 */
export function multihashOf(code: number, bytes: Uint8Array, length: number): MultihashDigest | undefined {
  const known = HASHES.get(code)
  return known === undefined ? undefined : Digest.create(code, known.digest(bytes).subarray(0, length))
}

/** @param key - the name or the code of the codec in the table of multicodecs. */
export function codecOf(key: string | number): Codec {
  const codec = [...CODECS.values()].find(({ code, name }) => code === key || name === key)
  if (codec === undefined) throw new Error(`unrecognized IPLD codec: "${key}"`)
  return codec
}

/** The CID of some bytes. The codec and the hash function have their names in the table of multicodecs. */
export function cidOf(bytes: Uint8Array, codec: string, hashName: string, version: 0 | 1): CID {
  return CID.create(version, codecOf(codec).code, hasherOf(hashName)(bytes))
}

/** @param name - of a hash function in the table of multicodecs. @throws {Error} when this node cannot compute it. */
export function hasherOf(name: string): (bytes: Uint8Array) => MultihashDigest {
  const hasher = [...HASHES].find(([, each]) => each.name === name)
  if (hasher === undefined) throw new Error(`unrecognized multihash function: ${name}`)
  const [code, { digest }] = hasher
  return (bytes) => Digest.create(code, new Uint8Array(digest(bytes)))
}
