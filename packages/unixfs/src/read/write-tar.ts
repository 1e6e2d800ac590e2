/** Writes a file or directory as a tar archive. */
import type { GetBlock } from '@pinset/dag'
import { pack, type TarEntryHeader, type TarImportCandidate } from 'it-tar'
import type { CID } from 'multiformats/cid'

import { UnixfsError, type UnixfsNode } from './decode-node.ts'
import { dangerOf, ExpansionLimit, readEntries, readNode } from './read-directory.ts'
import { readFile } from './read-file.ts'

const MAX_LINK_BYTES = 100
/** The largest file that the classic header of an entry can describe. */
const MAX_HEADER_BYTES = 8 ** 11 - 1
/** In January 2038. The tar library writes later dates wrongly, and also dates before 1970. */
const MAX_HEADER_SECONDS = 2 ** 31 - 1
/** No operating system accepts a longer path. A hostile folder can have any depth. */
const MAX_PATH = 4096

interface Entry {
  readonly path: string
  readonly cid: CID
  readonly node: UnixfsNode
}

/** @param name - of the first entry. @throws {UnixfsError} for unsafe names, and at the `ExpansionLimit`. */
export async function* writeTar(getBlock: GetBlock, cid: CID, name: string): AsyncGenerator<Uint8Array> {
  yield* pack()(entriesOf(getBlock, { path: name, cid, node: await readNode(getBlock, cid) }, new ExpansionLimit()))
}

async function* entriesOf(
  getBlock: GetBlock,
  { path, cid, node }: Entry,
  limit: ExpansionLimit,
): AsyncGenerator<TarImportCandidate> {
  if (path.length > MAX_PATH)
    throw new UnixfsError(`the folder has a path of more than ${MAX_PATH} characters, which cannot be unpacked`)
  const header = {
    name: path,
    ...dateHeader(node.mtimeSeconds),
    ...(node.mode === undefined ? {} : { mode: node.mode & 0o7777 }),
  }
  if (node.kind === 'symlink') yield { header: { name: path, type: 'symlink', ...linkHeader(node.target.toString()) } }
  else if (node.kind === 'file') {
    const pax = node.bytes > MAX_HEADER_BYTES ? { pax: { ...header.pax, size: String(node.bytes) } } : {}
    yield { header: { ...header, type: 'file', size: node.bytes, ...pax }, body: readFile(getBlock, node) }
  } else {
    yield { header: { ...header, type: 'directory' } }
    for await (const links of readEntries(getBlock, { cid, node }, limit)) {
      const entries = links.map(async ({ name, cid: child }) => {
        const danger = dangerOf(name)
        if (danger !== undefined)
          throw new UnixfsError(`the entry ${JSON.stringify(name.toString())} cannot be unpacked: ${danger}`)
        return { path: `${path}/${name.toString()}`, cid: child, node: await readNode(getBlock, child) }
      })
      for (const entry of entries) entry.catch(() => {}) // thrown below
      for (const entry of entries) yield* entriesOf(getBlock, await entry, limit)
    }
  }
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
