/** Compares two files or directories. Equal CIDs mean equal content, so only the blocks that differ are read. */
import type { GetBlock } from '@pinset/dag'
import { splitList } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { type DirectoryNode, type FileNode, type Link, UnixfsError, type UnixfsNode } from './decode-node.ts'
import { ExpansionLimit } from './expansion-limit.ts'
import { decodeShard, readNode } from './read-directory.ts'
import { decodePart, readFile } from './read-file.ts'

const READ_AHEAD = 32
/** No operating system accepts a longer path. A hostile folder can have any depth. */
const MAX_PATH_LENGTH = 4096

/** A file or directory, and the source of its blocks. */
export interface Tree {
  readonly cid: CID
  readonly getBlock: GetBlock
}

/** One entry that differs. If an entry has another type now, it is removed and added. */
export interface Difference {
  /** `attributes`: a file or link has the same content, but another date or other permissions. */
  readonly kind: 'added' | 'removed' | 'changed' | 'attributes'
  readonly type: UnixfsNode['kind']
  /** From the root, without a slash at either end. Empty for the root itself. */
  readonly path: string
}

interface Entry<Node = UnixfsNode> extends Tree {
  readonly node: Node
}

/** The same place in the old and the new tree. Undefined: that tree has nothing there. */
type Pair<Value> = readonly [Value | undefined, Value | undefined]

/**
 * Lists the differences, sorted by name, with each directory before its entries. Like `diff -r`, it compares bytes, so
 * other chunkers and hash functions make no difference.
 *
 * @throws {UnixfsError} when a block is not UnixFS, a path is too long, or a directory reaches the `ExpansionLimit`.
 */
export async function* diffTrees(before: Tree, after: Tree): AsyncGenerator<Difference> {
  if (!before.cid.equals(after.cid)) yield* diffEntries('', await readPair([before, after]), new ExpansionLimit())
}

async function* diffEntries(path: string, [a, b]: Pair<Entry>, limit: ExpansionLimit): AsyncGenerator<Difference> {
  if (path.length > MAX_PATH_LENGTH) {
    throw new UnixfsError(`the folder has a path of more than ${MAX_PATH_LENGTH} characters`)
  }
  if (a !== undefined && b !== undefined && a.node.kind !== b.node.kind) {
    yield* diffEntries(path, [a, undefined], limit)
    return yield* diffEntries(path, [undefined, b], limit)
  }

  const kind = a === undefined ? 'added' : b === undefined ? 'removed' : await changeOf(a, b)
  const type = (a ?? b)?.node.kind ?? 'file'
  if (kind !== undefined) yield { kind, type, path }
  if (type !== 'directory') return

  const children = await differingChildren([a, b] as Pair<Entry<DirectoryNode>>, limit)
  for (const group of splitList(children, READ_AHEAD)) {
    const read = await Promise.all(group.map(async ({ name, pair }) => ({ name, pair: await readPair(pair) })))
    for (const { name, pair } of read) yield* diffEntries(path === '' ? name : `${path}/${name}`, pair, limit)
  }
}

function readPair([a, b]: Pair<Tree>): Promise<Pair<Entry>> {
  const read = async (tree: Tree | undefined): Promise<Entry | undefined> =>
    tree && { ...tree, node: await readNode(tree.getBlock, tree.cid) }
  return Promise.all([read(a), read(b)])
}

/** For two entries of the same type. A directory has no content of its own, and its date changes with its entries. */
async function changeOf(a: Entry, b: Entry): Promise<'changed' | 'attributes' | undefined> {
  if (a.node.kind === 'directory') return undefined

  const isSame =
    a.node.kind === 'symlink' && b.node.kind === 'symlink'
      ? a.node.target.equals(b.node.target)
      : await isSameContent(a as Entry<FileNode>, b as Entry<FileNode>)
  if (!isSame) return 'changed'
  return a.node.mode === b.node.mode && a.node.mtimeSeconds === b.node.mtimeSeconds ? undefined : 'attributes'
}

/** Two large directories share most of their shards. The entries of those shards are equal, and are not read. */
async function differingChildren(
  directories: Pair<Entry<DirectoryNode>>,
  limit: ExpansionLimit,
): Promise<readonly { readonly name: string; readonly pair: Pair<Tree> }[]> {
  const byName = new Map<string, [Tree | undefined, Tree | undefined]>()
  for (let levels = directories.map((each) => (each === undefined ? [] : [each])); levels.flat().length > 0;) {
    for (const [side, level] of levels.entries()) {
      for (const { cid, node, getBlock } of level) {
        if (!limit.allows(cid, node)) throw new UnixfsError('the directory repeats its content too often')
        for (const entry of node.entries) {
          const key = entry.name.toString('latin1')
          const pair = byName.get(key) ?? [undefined, undefined]
          pair[side] = { cid: entry.cid, getBlock }
          byName.set(key, pair)
        }
      }
    }

    const shards = levels.map((level) => level.flatMap(({ node }) => node.shards))
    levels = await Promise.all(directories.map((each, side) => readShards(each, shards[side], shards[1 - side])))
  }

  return [...byName]
    .filter(([, [a, b]]) => a?.cid.equals(b?.cid) !== true)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, pair]) => ({ name: Buffer.from(name, 'latin1').toString(), pair }))
}

async function readShards(
  directory: Tree | undefined,
  shards: readonly Link[] = [],
  others: readonly Link[] = [],
): Promise<Entry<DirectoryNode>[]> {
  if (directory === undefined) return []

  const { getBlock } = directory
  const shared = new Set(others.map(({ cid }) => cid.toString()))
  const wanted = shards.filter(({ cid }) => !shared.has(cid.toString()))
  const read = async ({ cid }: Link): Promise<Entry<DirectoryNode>> => ({
    cid,
    getBlock,
    node: decodeShard(cid, await getBlock(cid)),
  })

  const found: Entry<DirectoryNode>[] = []
  for (const group of splitList(wanted, READ_AHEAD)) {
    found.push(...(await Promise.all(group.map(read))))
  }
  return found
}

async function isSameContent(a: Entry<FileNode>, b: Entry<FileNode>): Promise<boolean> {
  if (a.node.bytes !== b.node.bytes) return false

  const [parts, others] = [a.node.parts, b.node.parts]
  const isCutAlike = parts.length === others.length && parts.every(({ bytes }, at) => bytes === others[at]?.bytes)
  if (!isCutAlike) return await isSameBytes(readFile(a.getBlock, a.node), readFile(b.getBlock, b.node))

  if (Buffer.compare(a.node.data, b.node.data) !== 0) return false
  for (const [at, part] of parts.entries()) {
    const other = others[at] ?? part
    if (part.bytes === 0 || part.cid.equals(other.cid)) continue
    const [block, otherBlock] = await Promise.all([a.getBlock(part.cid), b.getBlock(other.cid)])
    const node = decodePart(part, block)
    const otherNode = decodePart(other, otherBlock)
    if (!(await isSameContent({ ...a, node }, { ...b, node: otherNode }))) return false
  }
  return true
}

/** Both streams have the same length. */
async function isSameBytes(a: AsyncIterable<Uint8Array>, b: AsyncIterator<Uint8Array, void>): Promise<boolean> {
  let other: Uint8Array = new Uint8Array()
  for await (let chunk of a) {
    while (chunk.length > 0) {
      if (other.length === 0) other = (await b.next()).value ?? other
      const length = Math.min(chunk.length, other.length)
      if (length === 0 || Buffer.compare(chunk.subarray(0, length), other.subarray(0, length)) !== 0) return false
      chunk = chunk.subarray(length)
      other = other.subarray(length)
    }
  }
  return true
}
