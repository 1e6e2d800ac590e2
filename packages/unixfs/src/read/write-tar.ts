/** Writes a file or directory as a tar archive. */
import { DagWalk, type GetBlock } from '@pinset/dag'
import { pack, type TarEntryHeader, type TarImportCandidate } from 'it-tar'
import type { CID } from 'multiformats/cid'

import { decodeNode, type Link, UnixfsError, type UnixfsNode } from './decode-node.ts'
import { ExpansionLimit } from './expansion-limit.ts'
import { dangerOf, decodeShard } from './read-directory.ts'
import { readFile } from './read-file.ts'

const MAX_LINK_BYTES = 100
/** The largest file that the classic header of an entry can describe. */
const MAX_HEADER_BYTES = 8 ** 11 - 1
/** In January 2038. The tar library writes later dates wrongly, and also dates before 1970. */
const MAX_HEADER_SECONDS = 2 ** 31 - 1
/** No operating system accepts a longer path. A hostile folder can have any depth. */
const MAX_PATH_LENGTH = 4096

/** An entry of a directory, or a shard with more entries of the directory at `path`. */
interface Step {
  readonly cid: CID
  readonly path: string
  readonly isShard?: boolean
  /** Why the name is not safe. */
  readonly danger?: string | undefined
}

/**
 * Yields a tar archive of a file or directory.
 *
 * @param name - the name of the first entry.
 * @throws {UnixfsError} when a block is malformed, a name would leave its directory, or a path is too long.
 * @throws {DagLimitError} when the DAG needs too much memory or work.
 */
export async function* writeTar(
  getBlock: GetBlock,
  cid: CID,
  name: string,
  limit = new ExpansionLimit(),
): AsyncGenerator<Uint8Array> {
  yield* pack()(entriesOf(getBlock, { cid, path: name }, limit))
}

async function* entriesOf(getBlock: GetBlock, root: Step, limit: ExpansionLimit): AsyncGenerator<TarImportCandidate> {
  using walk = new DagWalk<Step>(getBlock)
  walk.add([root])

  for (let next = await walk.next(); next !== undefined; next = await walk.next()) {
    const { cid, path, isShard = false, danger } = next.step
    if (danger !== undefined) throw new UnixfsError(danger)
    if (path.length > MAX_PATH_LENGTH) {
      throw new UnixfsError(
        `the folder has a path of more than ${MAX_PATH_LENGTH} characters, which cannot be unpacked`,
      )
    }

    const node = (isShard ? decodeShard : decodeNode)(cid, next.block)
    limit.check(cid, node)
    if (node.kind === 'directory') {
      const shards = node.shards.map((shard) => ({ cid: shard.cid, path, isShard: true }))
      walk.add([...node.entries.map((entry) => stepOf(path, entry)), ...shards])
    }

    if (node.kind === 'file') yield { header: headerOf(path, node), body: readFile(getBlock, node, undefined, limit) }
    else if (!isShard) yield { header: headerOf(path, node) }
  }
}

function stepOf(directory: string, { name, cid }: Link): Step {
  const reason = dangerOf(name)
  const danger = reason && `the entry ${JSON.stringify(name.toString())} cannot be unpacked: ${reason}`
  return { cid, path: `${directory}/${name.toString()}`, danger }
}

function headerOf(name: string, node: UnixfsNode): TarImportCandidate['header'] {
  if (node.kind === 'symlink') return { name, type: 'symlink', ...linkHeader(node.target.toString()) }

  const header = {
    name,
    ...dateHeader(node.mtimeSeconds),
    ...(node.mode === undefined ? {} : { mode: node.mode & 0o7777 }),
  }
  if (node.kind === 'directory') return { ...header, type: 'directory' }

  const pax = node.bytes > MAX_HEADER_BYTES ? { pax: { ...header.pax, size: String(node.bytes) } } : {}
  return { ...header, type: 'file', size: node.bytes, ...pax }
}

/** it-tar writes a damaged archive if `linkname` is too long for the classic header. */
function linkHeader(target: string): Partial<Pick<TarEntryHeader, 'linkname' | 'pax'>> {
  return Buffer.byteLength(target) <= MAX_LINK_BYTES
    ? { linkname: target }
    : { linkname: '-', pax: { linkpath: target } }
}

/** Puts a date that does not fit into the classic header into an extended one. */
function dateHeader(mtimeSeconds = Number.NaN): Partial<Pick<TarEntryHeader, 'mtime' | 'pax'>> {
  const seconds = Math.floor(mtimeSeconds)
  const mtime = new Date(seconds * 1000)
  if (Number.isNaN(mtime.getTime())) return {}
  const isClassic = seconds >= 0 && seconds <= MAX_HEADER_SECONDS
  return isClassic ? { mtime } : { mtime: new Date(0), pax: { mtime: String(seconds) } }
}
