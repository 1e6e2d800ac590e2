/** Converts between bytes and text, with limits in both directions. */
import { base2 } from 'multiformats/bases/base2'
import { base8 } from 'multiformats/bases/base8'
import { base10 } from 'multiformats/bases/base10'
import * as base16 from 'multiformats/bases/base16'
import * as base32 from 'multiformats/bases/base32'
import * as base36 from 'multiformats/bases/base36'
import * as base58 from 'multiformats/bases/base58'
import * as base64 from 'multiformats/bases/base64'
import { base256emoji } from 'multiformats/bases/base256emoji'
import * as Digest from 'multiformats/hashes/digest'
import type { MultihashDigest } from 'multiformats/hashes/interface'

import { TEXT_LIMITS } from './limits.ts'

/** The limit of `encodeMultibase`. Each CID that `parseCid` returns fits. */
export const MAX_ENCODED_BYTES = TEXT_LIMITS.maxCidCharacters

const BASES = Object.values({
  ...base58,
  ...base32,
  ...base36,
  ...base16,
  ...base64,
  base2,
  base8,
  base10,
  base256emoji,
})

/** The name of the multibase with this name or prefix, such as `base36` for `k`. Undefined if there is none. */
export function findMultibase(key: string): string | undefined {
  return BASES.find(({ name, prefix }) => name === key || prefix === key)?.name
}

/**
 * Writes the bytes of a CID or a multihash, with the prefix of the base.
 *
 * @throws {RangeError} when the base is unknown, or there are more than `MAX_ENCODED_BYTES`.
 */
export function encodeMultibase(bytes: Uint8Array, baseName: string): string {
  if (bytes.length > MAX_ENCODED_BYTES) {
    throw new RangeError(`a CID of more than ${MAX_ENCODED_BYTES} bytes cannot be written in ${baseName}`)
  }

  const base = BASES.find(({ name }) => name === baseName)
  if (base === undefined) throw new RangeError(`${baseName} is not a multibase`)
  return base.encode(bytes)
}

/**
 * Returns the bytes of a text that begins with the prefix of its base.
 *
 * @throws {Error} when the text is too long for a CID, or is not valid in any multibase.
 */
export function decodeMultibase(text: string): Uint8Array {
  checkCidLength(text)

  const base = BASES.find(({ prefix }) => text.startsWith(prefix))
  if (base === undefined) throw new RangeError('the text does not begin with the prefix of a multibase')
  return base.decode(text)
}

/** @throws {RangeError} when the text is too long for a CID. */
export function checkCidLength(text: string): void {
  const { maxCidCharacters } = TEXT_LIMITS
  if (text.length > maxCidCharacters) throw new RangeError(`a CID or hash has at most ${maxCidCharacters} characters`)
}

/**
 * Reads a multihash in base58, such as `Qm…`.
 *
 * @throws {Error} when the text is too long, or is no multihash.
 */
export function parseMultihash(text: string): MultihashDigest {
  checkCidLength(text)
  return Digest.decode(base58.base58btc.baseDecode(text))
}

/**
 * Writes a multihash in base58.
 *
 * @throws {RangeError} when it has more than `MAX_ENCODED_BYTES`.
 */
export function multihashText({ bytes }: MultihashDigest): string {
  return encodeMultibase(bytes, 'base58btc').slice(1)
}
