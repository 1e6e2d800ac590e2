/** The codecs that have links. Their libraries create CIDs themselves, so these decoders add the limits. */
import * as cbor from '@ipld/dag-cbor'
import * as json from '@ipld/dag-json'
import * as pb from '@ipld/dag-pb'
import { checkDecodedCid } from '@pinset/model'
import { decode, type TagDecoder, type Token, Type } from 'cborg'
import { Tokenizer } from 'cborg/json'
import type { CID } from 'multiformats/cid'

const CID_TAG = 42
/** For a link that is not in base32. The specification allows only `Qm…` there, but a hash of 512 bits fits too. */
const MAX_LINK_CHARACTERS = 128
const MAX_DIGITS = 512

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
  encode: json.encode,
  decode(bytes: Uint8Array): unknown {
    checkJsonTokens(bytes)
    return json.decode(bytes)
  },
} as const

/** Uses the tokenizer of the decoder, so that both find the same links. */
function checkJsonTokens(bytes: Uint8Array): void {
  const tokenizer = new Tokenizer(bytes, { allowBigInt: true })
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
