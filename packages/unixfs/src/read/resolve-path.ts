/** Follows paths through directories, and through the fields of blocks such as dag-cbor. */
import { murmur364 } from '@multiformats/murmur3'
import { CODECS, DAG_PB, type GetBlock, RAW } from '@pinset/dag'
import { splitCid } from '@pinset/model'
import { pause } from '@pinset/resources'
import { CID } from 'multiformats/cid'

import { decodeNode, UnixfsError, withLinksNamed } from './decode-node.ts'
import { decodeShard } from './read-directory.ts'

const HASH_BITS = 64
const MAX_RECENT_LOOKUPS = 10_000
const MAX_LOOKUP_BYTES = 400

type Lookup =
  | { readonly kind: 'entry'; readonly cid: CID }
  /** The search continues in this block, with the rest of the hash of the name. */
  | { readonly kind: 'search'; readonly cid: CID; readonly unusedBits: number }

/** A cache of lookups, by block. It never skips a call of `getBlock`, so the caller still authorises each block. */
let recent = { lookups: new WeakMap<Uint8Array, Map<string, Lookup>>(), count: 0 }

/** How far a path leads. */
export interface WalkedPath {
  /**
   * `block`: the path ends at `cid`. `field`: it ends inside of this block. `missing`: the block has no entry or field
   * with the next name.
   */
  readonly kind: 'block' | 'field' | 'missing'
  readonly cid: CID
  /** The root, and for each name that exists the block to which it leads. */
  readonly cids: readonly CID[]
}

/**
 * Follows a path as far as it exists. Does not read the block at its end.
 *
 * @throws {UnixfsError} when a block is malformed.
 */
export async function walkPath(getBlock: GetBlock, root: CID, names: readonly string[]): Promise<WalkedPath> {
  let cid = root
  const cids = [root]
  /** Defined while the path is inside a block. */
  let value: unknown

  for (const name of names) {
    if (cid.code === DAG_PB || cid.code === RAW) {
      value = await findEntry(getBlock, cid, name)
    } else {
      if (value === undefined) value = await decodeFields(cid, await getBlock(cid))
      const isFound = typeof value === 'object' && value !== null && Object.hasOwn(value, name)
      value = isFound ? (value as Record<string, unknown>)[name] : undefined
    }
    if (value === undefined) return { kind: 'missing', cid, cids }

    if (value instanceof CID) {
      cid = value as CID
      value = undefined
    }
    cids.push(cid)
  }
  return { kind: value === undefined ? 'block' : 'field', cid, cids }
}

/**
 * Returns the CID at the end of a path.
 *
 * @throws the result of `missing` when a name does not lead to a block.
 * @throws {UnixfsError} when a block is malformed.
 */
export async function resolvePath(
  getBlock: GetBlock,
  root: CID,
  names: readonly string[],
  missing: (name: string, parent: CID) => Error,
): Promise<CID> {
  const { kind, cid, cids } = await walkPath(getBlock, root, names)
  if (kind === 'block') return cid
  throw missing(names[cids.length - 1] ?? names.at(-1) ?? '', cid)
}

async function decodeFields(cid: CID, block: Uint8Array): Promise<unknown> {
  await pause()
  try {
    return CODECS.get(cid.code)?.decode(block)
  } catch (cause) {
    throw new UnixfsError(`block ${cid.toString()} does not match its codec`, { cause })
  }
}

async function findEntry(getBlock: GetBlock, directory: CID, name: string): Promise<CID | undefined> {
  if (directory.code === RAW) return undefined

  let lookup: Lookup | undefined = { kind: 'search', cid: directory, unusedBits: HASH_BITS }
  while (lookup?.kind === 'search') {
    lookup = await cachedLookUp(await getBlock(lookup.cid), lookup.cid, lookup.unusedBits, name)
  }
  return lookup?.cid
}

/**
 * Like `lookUp`, with a cache. Cache hits return the same CID object, so callers can use it as the key of a `WeakMap`.
 */
async function cachedLookUp(block: Uint8Array, cid: CID, bits: number, name: string): Promise<Lookup | undefined> {
  const key = `${bits}/${name}`
  const cached = recent.lookups.get(block)?.get(key)
  if (cached !== undefined) return cached

  await pause()
  const found = lookUp(asBuffer(block), cid, bits, Buffer.from(name))
  if (found === undefined || key.length + found.cid.byteLength > MAX_LOOKUP_BYTES) return found

  if (recent.count >= MAX_RECENT_LOOKUPS) recent = { lookups: new WeakMap(), count: 0 }
  // The CID shares its buffer, which the cache must not keep alive.
  const lookup = { ...found, cid: splitCid(new Uint8Array(found.cid.bytes))[0] }
  recent.lookups.set(block, (recent.lookups.get(block) ?? new Map<string, Lookup>()).set(key, lookup))
  recent.count += 1
  return lookup
}

/**
 * Finds the name in one block, or the shard that may have it.
 *
 * @param unusedBits - of the hash of the name.
 */
function lookUp(block: Buffer, cid: CID, unusedBits: number, name: Buffer): Lookup | undefined {
  // The links of a file have no names, so they all stay.
  const named = (start: number, end: number): boolean =>
    end === start || (end - start >= name.length && hasAt(block, end - name.length, name))
  const node = (unusedBits === HASH_BITS ? decodeNode : decodeShard)(cid, withLinksNamed(block, named))
  if (node.kind !== 'directory') return undefined

  const entry = node.entries.find((each) => each.name.equals(name))
  if (entry !== undefined) return { kind: 'entry', cid: entry.cid }
  if (node.fanout === 0) return undefined

  const bits = unusedBits - Math.log2(node.fanout)
  if (bits < 0) return undefined

  const hash = Buffer.from(murmur364.encode(name) as Uint8Array).readBigUint64BE()

  const digits = (node.fanout - 1).toString(16).length
  const position = ((hash >> BigInt(bits)) % BigInt(node.fanout)).toString(16).toUpperCase().padStart(digits, '0')
  const label = Buffer.from(position)
  const atPosition = (start: number, end: number): boolean => end - start === digits && hasAt(block, start, label)
  const shard = decodeShard(cid, withLinksNamed(block, atPosition)).shards.find((each) => each.name.equals(label))
  return shard && { kind: 'search', cid: shard.cid, unusedBits: bits }
}

/** Compares from the end. For short names, this loop is faster than a call of `Buffer.compare`. */
function hasAt(block: Buffer, start: number, name: Buffer): boolean {
  for (let at = name.length - 1; at >= 0; at -= 1) {
    if (block[start + at] !== name[at]) return false
  }
  return true
}

function asBuffer({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength)
}
