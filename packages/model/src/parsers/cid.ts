import { base32 } from 'multiformats/bases/base32'
import { CID } from 'multiformats/cid'
import { Digest } from 'multiformats/hashes/digest'

import { checkCidLength, decodeMultibase } from './multibase.ts'

const DAG_PB = 0x70
const SHA2_256 = 0x12
const VERSION_0_BYTES = 34
const VERSION_0_CHARACTERS = 46
/** Small, because one CID that is kept also keeps the whole buffer in memory. */
const SHARED_BYTES = 1024
/** The arguments of a call must fit on the stack. */
const MAX_ARGUMENTS = 4096
const BASE32_DIGITS = Array.from('abcdefghijklmnopqrstuvwxyz234567', (digit) => digit.charCodeAt(0))
const BASE32_VALUES = Int8Array.from({ length: 128 }, (_, code) => BASE32_DIGITS.indexOf(code))

let shared = new Uint8Array(SHARED_BYTES)
let sharedEnd = 0
/** The characters of the last text of a CID. */
const textCodes = [base32.prefix.charCodeAt(0)]

/**
 * Decodes a CID. The result has its own copy of the bytes, so the caller may reuse them.
 *
 * @throws {Error} when the bytes are not a CID.
 */
export function cidFromBytes(bytes: Uint8Array): CID {
  return usualCid(bytes) ?? checkDecodedCid(CID.decode(new Uint8Array(bytes)))
}

/**
 * The CID at the beginning of some bytes, and the rest. Neither is a copy.
 *
 * @throws {Error} when the bytes begin with no CID.
 */
export function splitCid(bytes: Uint8Array): [cid: CID, rest: Uint8Array] {
  const [cid, rest] = CID.decodeFirst(bytes)
  return [checkDecodedCid(cid), rest]
}

/**
 * Each CID that a library has decoded from bytes must pass this check before any other use.
 *
 * @throws {RangeError} when the CID is longer than its version allows.
 */
export function checkDecodedCid(cid: CID): CID {
  if (cid.version === 0 && cid.bytes.length > VERSION_0_BYTES) {
    throw new RangeError(`a CID of version 0 has more than ${VERSION_0_BYTES} bytes`)
  }
  return cid
}

/**
 * Reads `Qm…`, or a CID of version 1 in any multibase except `identity`.
 *
 * @throws {Error} when the text is too long, or is no CID.
 */
export function parseCid(text: string): CID {
  checkCidLength(text)

  // `CID.parse` keeps the text for `toString`.
  const cid = text.startsWith('Q') ? checkDecodedCid(CID.parse(text)) : parseVersion1(text)
  // A rounded codec gives another CID, or bytes that cannot be decoded.
  if (!Number.isSafeInteger(cid.code)) throw new RangeError('the codec of the CID is too large')
  return cid
}

function parseVersion1(text: string): CID {
  const usual = text.startsWith(base32.prefix) ? usualCid(decodeBase32(text)) : null
  const cid = usual ?? cidFromBytes(decodeMultibase(text))
  if (cid.version === 0) throw new RangeError('a CID of version 0 must begin with Qm')
  return cid
}

/**
 * Decodes the text after its prefix, three times as fast as `base32.decode`. Returns no bytes for an unusual or invalid
 * text; the caller then uses the general decoder.
 */
function decodeBase32(text: string): Uint8Array {
  const bytes = new Uint8Array(((text.length - 1) * 5) >> 3)
  let rest = 0
  let bits = 0
  for (let at = 1, length = 0; at < text.length; at += 1) {
    const value = BASE32_VALUES[text.charCodeAt(at)] ?? -1
    if (value === -1) return new Uint8Array(0)

    rest = (rest << 5) | value
    bits += 5
    if (bits < 8) continue

    bits -= 8
    bytes[length++] = rest >> bits
    rest &= (1 << bits) - 1
  }
  return rest === 0 && bits < 5 ? bytes : new Uint8Array(0)
}

/** Returns the same text as `cid.toString()`, but avoids its cache, which costs ten times as much as the encoding. */
export function cidText(cid: CID): string {
  const { version, bytes } = cid
  if (version === 0 || bytes.length > MAX_ARGUMENTS) return cid.toString()

  // `base32.encode` makes a string for each digit, which is 2 KB of garbage for a CID.
  const digits = Math.ceil((bytes.length * 8) / 5)
  if (textCodes.length !== digits + 1) textCodes.length = digits + 1
  for (let digit = 1, bit = 0; digit <= digits; digit += 1, bit += 5) {
    const twoBytes = ((bytes[bit >> 3] ?? 0) << 8) | (bytes[(bit >> 3) + 1] ?? 0)
    textCodes[digit] = BASE32_DIGITS[(twoBytes >> (11 - (bit & 7))) & 31] ?? 0
  }
  return String.fromCharCode(...textCodes)
}

/**
 * The bytes with which a CID begins if its `cidText` begins with this text. A few other CIDs begin with them too.
 *
 * @returns undefined if no CID can begin with the text.
 */
export function cidPrefixToBytes(prefix: string): Uint8Array | undefined {
  if (/^[bQ]?$/u.test(prefix)) return new Uint8Array(0)

  if (/^ba(?:[e-h][a-z2-7]*)?$/u.test(prefix)) {
    const digits = prefix.length - 1
    return decodeBase32(prefix.padEnd(1 + 8 * Math.ceil(digits / 8), 'a')).subarray(0, (digits * 5) >> 3)
  }

  if (!/^Qm[1-9A-HJ-NP-Za-km-z]{0,44}$/u.test(prefix)) return undefined
  const fillWith = (digit: string): Uint8Array => decodeMultibase(`z${prefix.padEnd(VERSION_0_CHARACTERS, digit)}`)
  const [lowest, highest] = [fillWith('1'), fillWith('z')]
  const end = lowest.findIndex((byte, at) => byte !== highest[at])
  return end === -1 ? lowest : lowest.subarray(0, end)
}

/** A key for maps and sets. It is made much faster than `cid.toString()`, and sorts like the pinset. */
export function cidKey({ bytes }: CID): string {
  return bytesKey(bytes)
}

/** A key for maps and sets: one character per byte. */
export function bytesKey(bytes: Uint8Array): string {
  if (bytes.length <= MAX_ARGUMENTS) return Reflect.apply(String.fromCharCode, null, bytes)

  let key = ''
  for (let at = 0; at < bytes.length; at += MAX_ARGUMENTS) key += bytesKey(bytes.subarray(at, at + MAX_ARGUMENTS))
  return key
}

/** The CID, followed by its other version if it has one. */
export function bothVersionsOf(cid: CID): readonly CID[] {
  const other = otherVersionOf(cid)
  return other === undefined ? [cid] : [cid, other]
}

/**
 * Version 1 of a CID of version 0, and the reverse. Both name the same block, but have separate pins. Undefined if
 * there is no version 0.
 */
export function otherVersionOf(cid: CID): CID | undefined {
  if (cid.version === 0) return cid.toV1()
  return cid.code === DAG_PB && cid.multihash.code === SHA2_256 && cid.multihash.size === 32 ? cid.toV0() : undefined
}

/** Whether these bytes are a CID of version 1 whose codec, hash function and size have one byte each. */
export function isUsualCid(bytes: Uint8Array): boolean {
  return bytes[0] === 1 && bytes[3] === bytes.length - 4 && ((bytes[1] ?? 0) | (bytes[2] ?? 0) | bytes[3]) < 128
}

/**
 * Makes a usual CID without the general decoder; null for others. Some CIDs share a buffer, because a buffer for each
 * CID takes most of the time.
 */
function usualCid(bytes: Uint8Array): CID | null {
  if (!isUsualCid(bytes)) return null

  const codec = bytes[1] ?? 0
  const hash = bytes[2] ?? 0
  const size = bytes.length - 4

  if (sharedEnd + bytes.length > SHARED_BYTES) {
    shared = new Uint8Array(SHARED_BYTES)
    sharedEnd = 0
  }
  const start = sharedEnd
  sharedEnd += bytes.length
  shared.set(bytes, start)

  const multihash = new Digest(hash, size, shared.subarray(start + 4, sharedEnd), shared.subarray(start + 2, sharedEnd))
  return new CID(1, codec, multihash, shared.subarray(start, sharedEnd))
}
