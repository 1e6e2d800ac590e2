/** Converts blocks between codecs, like `ipfs dag put` and `ipfs dag get`. */
import { InvalidRequestError, messageOf } from '@pinset/interface'

import { checkCborTexts, dagCbor, exactJson } from './codecs/ipld-codecs.ts'
import { codecOf } from './hashes.ts'
import type { Codec } from './links.ts'

interface Conversion {
  /** The name or the code of the codec that the bytes have. */
  readonly from: string | number
  /** The name of the codec of the result. */
  readonly to: string
  /**
   * The keys and indexes that lead to the wanted value. They must exist.
   *
   * @default the whole block
   */
  readonly path?: readonly string[]
  /** Refuse a text of dag-cbor that is not UTF-8. Otherwise its wrong bytes are replaced. */
  readonly isLossless?: boolean
}

/**
 * Returns the value of a block in another codec. docs/DIVERGENCE.md lists the values whose bytes differ from Kubo's.
 *
 * @throws {InvalidRequestError} when the bytes are not valid, or the other codec cannot hold the value.
 * @throws {Error} when a codec is unknown.
 */
export function convertBlock(bytes: Uint8Array, { from, to, path = [], isLossless = false }: Conversion): Uint8Array {
  const input = converterOf(from)
  const output = converterOf(to)
  try {
    if (isLossless && input.code === dagCbor.code) checkCborTexts(bytes)
    return output.encode(path.reduce((parent, name) => (parent as Record<string, unknown>)[name], input.decode(bytes)))
  } catch (cause) {
    const message = `this is not ${input.name}, or it cannot be written as ${output.name}: ${messageOf(cause)}`
    throw new InvalidRequestError(message, { cause })
  }
}

function converterOf(key: string | number): Codec {
  const codec = codecOf(key)
  return codec.code === exactJson.code ? exactJson : codec
}
