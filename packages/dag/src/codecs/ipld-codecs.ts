/** The codecs that have links. Their libraries create CIDs themselves, so these decoders add the limits. */
import * as cbor from '@ipld/dag-cbor'
import * as json from '@ipld/dag-json'
import * as pb from '@ipld/dag-pb'
import { checkDecodedCid } from '@pinset/model'
import { decode, type TagDecoder, type Token, Type } from 'cborg'
import * as plainJson from 'cborg/json'
import type { CID } from 'multiformats/cid'

const CID_TAG = 42
/** For a link that is not in base32. The specification allows only `Qm…` there, but a hash of 512 bits fits too. */
const MAX_LINK_CHARACTERS = 128
const MAX_DIGITS = 512
const JSON_SPACES = Buffer.from(' \t\r\n')

const decodeLink: TagDecoder = (content) => checkDecodedCid(cbor.decodeOptions.tags[CID_TAG]?.(content) as CID)
const CBOR_OPTIONS = { ...cbor.decodeOptions, tags: { [CID_TAG]: decodeLink } }

export const dagPb = {
  name: pb.name,
  code: pb.code,
  encode: pb.encode,
  decode(bytes: Uint8Array): pb.PBNode {
    const node = pb.decode(bytes)
    for (const { Hash } of node.Links) checkDecodedCid(Hash)
    return node
  },
} as const

export const dagCbor = {
  name: cbor.name,
  code: cbor.code,
  encode: cbor.encode,
  decode: (bytes: Uint8Array): unknown => decode(bytes, CBOR_OPTIONS),
} as const

export const dagJson = {
  name: json.name,
  code: json.code,
  encode: (value: unknown): Uint8Array => asBytes(json.encode(value)),
  decode(bytes: Uint8Array): unknown {
    const text = trimEnd(bytes)
    checkJsonTokens(text)
    return json.decode(text)
  },
} as const

/** Plain JSON for conversions. The usual codec would round large integers, and write bytes as a map. */
export const exactJson = {
  name: 'json',
  code: 0x02_00,
  encode: (value: unknown): Uint8Array => asBytes(plainJson.encode(value)),
  decode: (bytes: Uint8Array): unknown => plainJson.decode(trimEnd(bytes), { allowBigInt: true }),
} as const

/** @throws {Error} when the bytes are not dag-cbor, or have a text that is not UTF-8. */
export function checkCborTexts(bytes: Uint8Array): void {
  decode(bytes, { ...CBOR_OPTIONS, strictUtf8: true })
}

/** For a bare number with many digits, cborg 6.2 returns an array. */
function asBytes(encoded: Uint8Array | number[]): Uint8Array {
  return Array.isArray(encoded) ? Uint8Array.from(encoded) : encoded
}

/** cborg refuses the line break that `echo` writes after a bare text or number. */
function trimEnd(bytes: Uint8Array): Uint8Array {
  return bytes.subarray(0, bytes.findLastIndex((byte) => !JSON_SPACES.includes(byte)) + 1)
}

/** Uses the tokenizer of the decoder, so that both find the same links. */
function checkJsonTokens(bytes: Uint8Array): void {
  const tokenizer = new plainJson.Tokenizer(bytes, { allowBigInt: true })
  let previous: Token | undefined
  let isLink = false

  while (!tokenizer.done()) {
    const token = tokenizer.next()
    if (isLink && isTooLong(token.value)) {
      throw new RangeError(`a link has more than ${MAX_LINK_CHARACTERS} characters; write it in base32`)
    }

    const isNumber = typeof token.value === 'number' || typeof token.value === 'bigint'
    if (isNumber && (token.encodedLength ?? 0) > MAX_DIGITS) {
      throw new RangeError(`a number has more than ${MAX_DIGITS} digits; write it as a text`)
    }

    isLink = previous?.type === Type.map && token.value === '/'
    previous = token
  }
}

function isTooLong(link: unknown): boolean {
  return typeof link === 'string' && link.length > MAX_LINK_CHARACTERS && !link.startsWith('b')
}
