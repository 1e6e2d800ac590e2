/** Reads directories and paths. */
import { murmur364 } from '@multiformats/murmur3'
import { CODECS, DAG_PB, DagWalk, type GetBlock, RAW } from '@pinset/dag'
import type { IpfsLink } from '@pinset/interface'
import { CID } from 'multiformats/cid'

import { decodeNode, type DirectoryNode, type Link, UnixfsError, type UnixfsNode } from './decode-node.ts'
import { ExpansionLimit } from './expansion-limit.ts'

const GROUP_ENTRIES = 32
const HASH_BITS = 64

/** Reads and decodes a block. */
export async function readNode(getBlock: GetBlock, cid: CID): Promise<UnixfsNode> {
  return decodeNode(cid, await getBlock(cid))
}

/** @throws {UnixfsError} when the block is not a part of a large directory. */
export function decodeShard(cid: CID, block: Uint8Array): DirectoryNode {
  const node = decodeNode(cid, block)
  if (node.kind === 'directory' && node.fanout > 0) return node
  throw new UnixfsError(`block ${cid.toString()} does not fit into its directory; the content is damaged`)
}

/** The entries of a directory, in groups whose blocks may be read together. @throws {DagLimitError} */
export async function* readEntries(
  getBlock: GetBlock,
  directory: { readonly cid: CID; readonly node: DirectoryNode },
  limit = new ExpansionLimit(),
): AsyncGenerator<readonly Link[]> {
  const walk = new DagWalk<Link>(getBlock)
  let group: Link[] = []
  for (let { cid, node } = directory; ;) {
    limit.check(cid, node)
    for (const entry of node.entries) {
      if (group.push(entry) < GROUP_ENTRIES) continue
      yield group
      group = []
    }
    walk.add(node.shards)
    const next = await walk.next()
    if (next === undefined) break
    cid = next.step.cid
    node = decodeShard(cid, next.block)
  }
  if (group.length > 0) yield group
}

/** The kind and the size of an entry. A raw block is not read, because its link has its size. */
export async function describeLink(getBlock: GetBlock, { name: bytes, cid, dagBytes }: Link): Promise<IpfsLink> {
  const name = bytes.toString()
  if (cid.code === RAW && dagBytes > 0) return { name, cid, kind: 'file', contentBytes: dagBytes }
  try {
    const node = await readNode(getBlock, cid)
    return { name, cid, kind: node.kind, contentBytes: node.kind === 'file' ? node.bytes : 0 }
  } catch (err) {
    if (err instanceof UnixfsError) return { name, cid, kind: 'unknown', contentBytes: 0 }
    throw err
  }
}

/**
 * The CID at the end of a path. The path may also follow the fields of blocks such as dag-cbor.
 *
 * @param missing - makes the error for a name that does not exist below a CID.
 */
export async function resolvePath(
  getBlock: GetBlock,
  root: CID,
  names: readonly string[],
  missing: (name: string, parent: CID) => Error,
): Promise<CID> {
  let cid = root
  /** Defined while the path is inside a block. */
  let value: unknown
  for (const name of names) {
    if (cid.code === DAG_PB || cid.code === RAW) value = await findEntry(getBlock, cid, Buffer.from(name))
    else {
      value ??= CODECS.get(cid.code)?.decode(await getBlock(cid))
      const isFound = typeof value === 'object' && value !== null && Object.hasOwn(value, name)
      value = isFound ? (value as Record<string, unknown>)[name] : undefined
    }
    if (value === undefined || value === null) throw missing(name, cid)
    if (value instanceof CID) [cid, value] = [value as CID, undefined]
  }
  if (value !== undefined) throw missing(names.at(-1) ?? '', cid)
  return cid
}

async function findEntry(getBlock: GetBlock, cid: CID, name: Buffer): Promise<CID | undefined> {
  let node = await readNode(getBlock, cid)
  for (let bits = HASH_BITS; node.kind === 'directory';) {
    const entry = node.entries.find((each) => each.name.equals(name))
    bits -= Math.log2(node.fanout || 1)
    if (entry !== undefined || node.fanout === 0 || bits < 0) return entry?.cid
    const position = Number(
      (Buffer.from(murmur364.encode(name) as Uint8Array).readBigUint64BE() >> BigInt(bits)) % BigInt(node.fanout),
    )
    const shard = node.shards.find((each) => Number.parseInt(each.name.toString(), 16) === position)
    if (shard === undefined) break
    node = decodeShard(shard.cid, await getBlock(shard.cid))
  }
  return undefined
}

/** Why a file with this name would not stay in its directory. Undefined if the name is safe. */
export function dangerOf(name: Buffer): string | undefined {
  const text = name.toString('latin1')
  if (text === '') return 'its name is empty'
  if (text === '.' || text === '..') return `the name ${text} means another folder`
  if (text.includes('/')) return 'its name contains a slash'
  return text.includes('\0') ? 'its name contains a zero byte' : undefined
}
