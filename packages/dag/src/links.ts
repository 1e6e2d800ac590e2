/** Finds the links in blocks. */
import { varint } from 'multiformats'
import type { CID } from 'multiformats/cid'
import type { BlockCodec } from 'multiformats/codecs/interface'
import * as json from 'multiformats/codecs/json'
import * as raw from 'multiformats/codecs/raw'
import { identity } from 'multiformats/hashes/identity'

import { dagKey } from './cid-set.ts'
import { dagJose } from './codecs/dag-jose.ts'
import { dagCbor, dagJson, dagPb } from './codecs/ipld-codecs.ts'
import { OTHER_CODECS } from './codecs/other-codecs.ts'

const SMALL_BLOCK_BYTES = 64 << 10
/** The first byte of the field `Data` of dag-pb. */
const DATA_KEY = 0x0a
/** The limit for the data in an identity CID, as in Kubo. */
export const MAX_INLINE_BYTES = 128

export type Codec = BlockCodec<number, unknown>

/** The codecs that Pinset can decode and encode, by their code in the table of multicodecs. */
export const CODECS: ReadonlyMap<number, Codec> = new Map(
  [raw, dagPb, dagCbor, dagJson, dagJose, json].map((codec) => [codec.code, codec as Codec]),
)

/** The codes of all codecs whose links Pinset can read. */
export const READABLE_CODECS: readonly number[] = [...CODECS.keys(), ...OTHER_CODECS.map(({ code }) => code)]

/**
 * The CIDs that a block links to, in the order of the block.
 *
 * @param small - receives the links that give a size of at most 64 KiB. Only dag-pb has sizes, and nothing proves them.
 * @throws {Error} when the codec is unknown, or the block is not valid.
 */
export function blockLinks(cid: CID, bytes: Uint8Array, small?: WeakSet<CID>): CID[] {
  if (cid.code === raw.code) return []
  const codec = CODECS.get(cid.code) ?? OTHER_CODECS.find(({ code }) => code === cid.code)
  if (codec === undefined) {
    throw new Error(
      `block ${cid.toString()} has the codec 0x${cid.code.toString(16)}, which this node cannot read; recursive=false pins this block, but no blocks that it may link to`,
    )
  }

  try {
    if ('links' in codec) return codec.links(bytes)
    if (cid.code !== dagPb.code) return linksIn(codec.decode(bytes), cid.code, [])
    return dagPb.decode(bytes).Links.map(({ Hash, Tsize = 0 }) => {
      if (Tsize > 0 && Tsize <= SMALL_BLOCK_BYTES) small?.add(Hash)
      return Hash
    })
  } catch (cause) {
    throw new Error(
      `block ${cid.toString()} is not valid ${codec.name}, or has a form that this node cannot read; recursive=false pins only this block`,
      { cause },
    )
  }
}

/**
 * As `blockLinks`, but an identity CID contains its block, so the links of this block take its place. An identity CID
 * with too much data stays in the list. No node stores it, so its DAG is never complete.
 *
 * @throws {Error} when `blockLinks` fails, or a link has a codec that is too large.
 */
export function storedLinks(cid: CID, bytes: Uint8Array, small?: WeakSet<CID>): CID[] {
  const stored: CID[] = []
  const stack = blockLinks(cid, bytes, small).toReversed()
  for (let link = stack.pop(); link !== undefined; link = stack.pop()) {
    if (!Number.isSafeInteger(link.code)) {
      throw new Error(`block ${cid.toString()} links to a codec that is too large; create the content again`)
    }
    if (link.multihash.code !== identity.code || link.multihash.size > MAX_INLINE_BYTES) {
      stored.push(link)
    } else {
      for (const inner of blockLinks(link, link.multihash.digest, small).toReversed()) stack.push(inner)
    }
  }
  return stored
}

/** By `dagKey`: the sizes that the links of a valid dag-pb block give for their DAGs. Nothing proves them. */
export function declaredSizes(bytes: Uint8Array): ReadonlyMap<string, number> {
  return new Map(dagPb.decode(bytes).Links.flatMap(({ Hash, Tsize = 0 }) => (Tsize > 0 ? [[dagKey(Hash), Tsize]] : [])))
}

/** Unlike `Block.links` of multiformats, this never takes a map for a CID: only a real CID refers to itself. */
function linksIn(value: unknown, code: number, links: CID[]): CID[] {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return links
  if ('asCID' in value && value.asCID === value) {
    links.push(value as CID)
  } else {
    for (const each of Array.isArray(value) ? value : valuesOf(value, code)) linksIn(each, code, links)
  }
  return links
}

/** JavaScript moves keys such as "10" to the front of an object. This restores the canonical order of the codec. */
function valuesOf(map: object, code: number): unknown[] {
  if (!/^\d+$/u.test(Object.keys(map)[0] ?? '')) return Object.values(map)
  return Object.entries(map)
    .map(([key, value]: [string, unknown]) => ({ key: Buffer.from(key), value }))
    .sort((a, b) => (code === dagCbor.code && a.key.length - b.key.length) || a.key.compare(b.key))
    .map(({ value }) => value)
}

/** Whether this is a raw block, or a dag-pb block that has only data. */
export function isLeaf({ code }: CID, block: Uint8Array): boolean {
  if (code !== dagPb.code) return code === raw.code
  if (block[0] !== DATA_KEY) return false
  try {
    const [dataBytes, lengthBytes] = varint.decode(block, 1)
    return 1 + lengthBytes + dataBytes === block.byteLength
  } catch {
    return false // the caller reports the malformed block
  }
}
