/** Reads directories. */
import { DagWalk, type GetBlock, IDENTITY, multihashKey, RAW } from '@pinset/dag'
import type { IpfsLink } from '@pinset/interface'
import { pause } from '@pinset/resources'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'

import { decodeNode, type DirectoryNode, type Link, UnixfsError, type UnixfsNode } from './decode-node.ts'
import { ExpansionLimit } from './expansion-limit.ts'

const GROUP_ENTRIES = 32
const MAX_DESCRIPTIONS = 10_000

type Description = Pick<IpfsLink, 'kind' | 'contentBytes'>

/**
 * Reads and decodes a block. Errors of `getBlock` pass unchanged.
 *
 * @throws {UnixfsError} when the block is not UnixFS.
 */
export async function readNode(getBlock: GetBlock, cid: CID): Promise<UnixfsNode> {
  return decodeNode(cid, await getBlock(cid))
}

/**
 * Decodes one block of a large directory.
 *
 * @throws {UnixfsError} when the block is anything else.
 */
export function decodeShard(cid: CID, block: Uint8Array): DirectoryNode {
  const node = decodeNode(cid, block)
  if (node.kind === 'directory' && node.fanout > 0) return node
  throw new UnixfsError(
    `block ${cid.toString()} does not fit into its directory; the content is malformed, so add its files again`,
  )
}

/**
 * The entries of a directory, in groups whose blocks may be read together.
 *
 * @throws {DagLimitError} when the shards are repeated too often, or nested too deeply.
 * @throws {UnixfsError} when a shard is malformed.
 */
export async function* readEntries(
  getBlock: GetBlock,
  directory: { readonly cid: CID; readonly node: DirectoryNode },
  limit = new ExpansionLimit(),
): AsyncGenerator<readonly Link[]> {
  using walk = new DagWalk<Link>(getBlock)
  let group: Link[] = []
  for (let { cid, node } = directory; ;) {
    limit.check(cid, node)
    for (const entry of node.entries) {
      group.push(entry)
      if (group.length < GROUP_ENTRIES) continue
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

/**
 * Returns a function that tells the kind and the size of the entries of one listing. A raw block is not read, because
 * its link has its size. A block that many entries share is read once.
 */
export function createDescriber(getBlock: GetBlock): (link: Link) => Promise<IpfsLink> {
  // With `max`, each listing would allocate the whole cache at once.
  const known = new LRUCache<string, Promise<Description>>({ maxSize: MAX_DESCRIPTIONS, sizeCalculation: () => 1 })
  let previous: Promise<unknown> = Promise.resolve()

  // The blocks are read together, but decoded one after the other, so that the event loop can run in between.
  const read = (cid: CID): Promise<Description> => {
    const description = Promise.all([getBlock(cid), previous]).then(async ([block]) => {
      await pause()
      return describe(cid, block)
    })
    previous = description.catch(() => {})
    return description
  }

  return async ({ name: bytes, cid, dagBytes }) => {
    const name = bytes.toString()
    if (cid.code === RAW && dagBytes > 0) return { name, cid, kind: 'file', contentBytes: dagBytes }

    const key = multihashKey(cid)
    const description = known.get(key) ?? read(cid)
    if (cid.multihash.code !== IDENTITY) known.set(key, description)
    return { name, cid, ...(await description) }
  }
}

function describe(cid: CID, block: Uint8Array): Description {
  try {
    const node = decodeNode(cid, block)
    return { kind: node.kind, contentBytes: node.kind === 'file' ? node.bytes : 0 }
  } catch (err) {
    if (err instanceof UnixfsError) return { kind: 'unknown', contentBytes: 0 }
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
