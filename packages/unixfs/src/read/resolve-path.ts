/** Follows paths through directories, and through the fields of blocks such as dag-cbor. */
import { murmur364 } from '@multiformats/murmur3'
import { CODECS, DAG_PB, type GetBlock, pause, RAW } from '@pinset/dag'
import { CID } from 'multiformats/cid'

import { decodeNode, UnixfsError, withLinksNamed } from './decode-node.ts'
import { decodeShard } from './read-directory.ts'

const HASH_BITS = 64

/** How far a path leads. */
export interface WalkedPath {
  /** `block`: the path ends at `cid`. `field`: it ends inside of this block. `missing`: the block has no entry or field with the next name. */
  readonly kind: 'block' | 'field' | 'missing'
  readonly cid: CID
  /** The root, and for each name that exists the block to which it leads. */
  readonly cids: readonly CID[]
}

/** Follows a path as far as it exists. Does not read the block at its end. @throws {UnixfsError} when a block is malformed. */
export async function walkPath(getBlock: GetBlock, root: CID, names: readonly string[]): Promise<WalkedPath> {
  let cid = root
  const cids = [root]
  /** Defined while the path is inside a block. */
  let value: unknown
  for (const name of names) {
    await pause()
    if (cid.code === DAG_PB || cid.code === RAW) value = await findEntry(getBlock, cid, Buffer.from(name))
    else {
      if (value === undefined) value = decodeFields(cid, await getBlock(cid))
      const isFound = typeof value === 'object' && value !== null && Object.hasOwn(value, name)
      value = isFound ? (value as Record<string, unknown>)[name] : undefined
    }
    if (value === undefined) return { kind: 'missing', cid, cids }
    if (value instanceof CID) [cid, value] = [value as CID, undefined]
    cids.push(cid)
  }
  return { kind: value === undefined ? 'block' : 'field', cid, cids }
}

/**
 * The CID at the end of a path.
 *
 * @param missing - makes the error for a name that does not lead to a block below a CID.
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

function decodeFields(cid: CID, block: Uint8Array): unknown {
  try {
    return CODECS.get(cid.code)?.decode(block)
  } catch (cause) {
    throw new UnixfsError(`block ${cid.toString()} does not match its codec`, { cause })
  }
}

async function findEntry(getBlock: GetBlock, cid: CID, name: Buffer): Promise<CID | undefined> {
  if (cid.code === RAW) return undefined
  let block = asBuffer(await getBlock(cid))
  // The links of a file have no names, so they all stay.
  const named = (start: number, end: number): boolean =>
    end === start || (end - start >= name.length && hasAt(block, end - name.length, name))
  let node = decodeNode(cid, withLinksNamed(block, named))
  for (let bits = HASH_BITS; node.kind === 'directory';) {
    const entry = node.entries.find((each) => each.name.equals(name))
    bits -= Math.log2(node.fanout || 1)
    if (entry !== undefined || node.fanout === 0 || bits < 0) return entry?.cid
    const hash = Buffer.from(murmur364.encode(name) as Uint8Array).readBigUint64BE()
    const digits = (node.fanout - 1).toString(16).length
    const position = ((hash >> BigInt(bits)) % BigInt(node.fanout)).toString(16).toUpperCase().padStart(digits, '0')
    const label = Buffer.from(position)
    const atPosition = (start: number, end: number): boolean => end - start === digits && hasAt(block, start, label)
    const shard = decodeShard(cid, withLinksNamed(block, atPosition)).shards.find((each) => each.name.equals(label))
    if (shard === undefined) break
    block = asBuffer(await getBlock(shard.cid))
    node = decodeShard(shard.cid, withLinksNamed(block, named))
  }
  return undefined
}

/** Compares from the end. For short names, this loop is faster than a call of `Buffer.compare`. */
function hasAt(block: Buffer, start: number, name: Buffer): boolean {
  for (let at = name.length - 1; at >= 0; at -= 1) if (block[start + at] !== name[at]) return false
  return true
}

function asBuffer({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength)
}
