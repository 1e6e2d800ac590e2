/** Reads directories. */
import { DagWalk, type GetBlock, RAW } from '@pinset/dag'
import type { IpfsLink } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { decodeNode, type DirectoryNode, type Link, UnixfsError, type UnixfsNode } from './decode-node.ts'
import { ExpansionLimit } from './expansion-limit.ts'

const GROUP_ENTRIES = 32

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

/** Why a file with this name would not stay in its directory. Undefined if the name is safe. */
export function dangerOf(name: Buffer): string | undefined {
  const text = name.toString('latin1')
  if (text === '') return 'its name is empty'
  if (text === '.' || text === '..') return `the name ${text} means another folder`
  if (text.includes('/')) return 'its name contains a slash'
  return text.includes('\0') ? 'its name contains a zero byte' : undefined
}
