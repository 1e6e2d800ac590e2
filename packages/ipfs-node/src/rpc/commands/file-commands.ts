import { RAW } from '@pinset/dag'
/** `cat`, `get`, `ls` and `resolve`. */
import { pack } from 'it-tar'
import type { TarEntryHeader, TarImportCandidate } from 'it-tar'
import type { CID } from 'multiformats/cid'

import { NodeError } from '../../errors.ts'
import type { IpfsNode } from '../../node.ts'
import { parsePath, Reader } from '../../unixfs/reader.ts'
import type { Entry } from '../../unixfs/reader.ts'
import type { RpcResponse, Call, Command } from '../command.ts'
import { collect, PATH, PATHS, value, values } from './responses.ts'

const MAX_TAR_LINK_BYTES = 100
const LINK_TYPES = { unknown: 0, directory: 1, file: 2, symlink: 4 } as const
/** Number of directory entries whose blocks are read at the same time. */
const LS_CONCURRENCY = 16
/** The largest file that the classic header of a tar entry can describe. */
const MAX_TAR_HEADER_BYTES = 8 ** 11 - 1
/** In January 2038. The tar library writes later dates wrongly, and also dates before 1970. */
const MAX_TAR_HEADER_SECONDS = 2 ** 31 - 1
/** No operating system accepts a longer path. A hostile folder can have any depth. */
const MAX_TAR_PATH = 4096

export function fileCommands(node: IpfsNode): Record<string, Command> {
  return {
    cat: {
      argument: PATHS,
      options: { offset: 'int', length: 'int', progress: 'bool' },
      run: (call) => cat(node, call),
    },
    get: {
      argument: PATH,
      options: { archive: 'bool', compress: 'bool', output: 'string', progress: 'bool' },
      run: (call) => get(node, call),
    },
    ls: {
      argument: PATHS,
      options: { 'resolve-type': 'bool', size: 'bool', stream: 'bool', headers: 'bool' },
      run: (call) => list(node, call),
    },
    'files/stat': {
      argument: PATH,
      run: async ({ args: [path = ''], signal }) => value(await stat(new Reader(node, signal), path)),
    },
    resolve: {
      argument: { name: 'name', count: 'one' },
      options: { recursive: 'bool' },
      run: async ({ args: [path = ''], signal }) =>
        value({ Path: `/ipfs/${(await new Reader(node, signal).resolve(path)).toString()}` }),
    },
  }
}

async function cat(node: IpfsNode, { args, options, signal }: Call): Promise<RpcResponse> {
  const offset = options.int('offset', 0)
  if (offset < 0) throw new NodeError('cannot specify negative offset')
  const length = options.int('length', Number.MAX_SAFE_INTEGER)
  if (length < 0) throw new NodeError('cannot specify negative length')
  const reader = new Reader(node, signal)
  const files: { readonly cid: CID; readonly start: number; readonly end: number }[] = []
  let skip = offset
  let left = length
  for (const path of args) {
    const cid = await reader.resolve(path)
    const size = await reader.size(cid)
    const start = Math.min(skip, size)
    const end = Math.min(size, start + left)
    files.push({ cid, start, end })
    skip -= start
    left -= end - start
  }
  const bytes = async function* (): AsyncGenerator<Uint8Array> {
    for (const { cid, start, end } of files) if (end > start) yield* reader.read(cid, { start, end })
  }
  return { kind: 'bytes', type: 'text/plain', length: length - left, bytes: bytes() }
}

async function get(node: IpfsNode, { args: [path = ''], options, signal }: Call): Promise<RpcResponse> {
  if (options.bool('compress', false))
    throw new NodeError('compress=true is not supported; compress the archive yourself')
  const reader = new Reader(node, signal)
  const { root, names } = parsePath(path)
  const name = names.at(-1) ?? root.toString()
  const entry = await reader.describe(name, await reader.resolve(path))
  return { kind: 'bytes', type: 'application/x-tar', bytes: pack()(tarEntries(reader, entry, name)) }
}

async function* tarEntries(reader: Reader, entry: Entry, path: string): AsyncGenerator<TarImportCandidate> {
  if (path.length > MAX_TAR_PATH)
    throw new NodeError(`the folder has a path of more than ${MAX_TAR_PATH} characters, which cannot be unpacked`)
  const { mode } = entry
  const attributes = { ...dateHeader(entry.mtime), ...(mode === undefined ? {} : { mode }) }
  if (entry.kind === 'directory') {
    yield { header: { name: path, type: 'directory', ...attributes } }
    for await (const { name, cid } of reader.links(entry.cid))
      yield* tarEntries(reader, await reader.describe(name, cid), `${path}/${safeName(name)}`)
  } else if (entry.kind === 'symlink') yield { header: { name: path, type: 'symlink', ...linkHeader(entry.target) } }
  else if (entry.kind === 'unknown') throw new NodeError(`${path} is not a file or directory`)
  else {
    const { bytes: size, cid } = entry
    const pax = size > MAX_TAR_HEADER_BYTES ? { pax: { ...attributes.pax, size: String(size) } } : {}
    yield {
      header: { name: path, type: 'file', size, ...attributes, ...pax },
      body: reader.read(cid, { start: 0, end: size }),
    }
  }
}

/** it-tar writes a damaged archive if `linkname` is too long for the classic header. */
function linkHeader(target: string): Partial<Pick<TarEntryHeader, 'linkname' | 'pax'>> {
  return Buffer.byteLength(target) <= MAX_TAR_LINK_BYTES
    ? { linkname: target }
    : { linkname: '-', pax: { linkpath: target } }
}

/** Puts a date that does not fit into the classic header into an extended one. */
function dateHeader(mtime = new Date(Number.NaN)): Partial<Pick<TarEntryHeader, 'mtime' | 'pax'>> {
  const seconds = mtime.getTime() / 1000
  if (Number.isNaN(seconds)) return {}
  const isClassic = seconds >= 0 && seconds <= MAX_TAR_HEADER_SECONDS
  return isClassic ? { mtime } : { mtime: new Date(0), pax: { mtime: String(seconds) } }
}

/** A name with a slash or `..` would let the archive write outside of its directory. */
function safeName(name: string): string {
  if (name === '' || name === '.' || name === '..' || name.includes('/') || name.includes('\0'))
    throw new NodeError(`the directory has an entry with the name ${JSON.stringify(name)}, which cannot be unpacked`)
  return name
}

async function list(node: IpfsNode, { args, options, signal }: Call): Promise<RpcResponse> {
  const isDescribed = options.bool('resolve-type', true) || options.bool('size', true)
  const reader = new Reader(node, signal)
  const objects = async function* (): AsyncGenerator<{ readonly Hash: string; readonly Links: unknown[] }> {
    for (const path of args) {
      const root = await reader.resolve(path)
      let links: Promise<unknown>[] = []
      for await (const { name, cid } of reader.links(root)) {
        links.push(linkOf(reader, name, cid, isDescribed))
        if (links.length < LS_CONCURRENCY) continue
        yield { Hash: path, Links: await Promise.all(links) }
        links = []
      }
      yield { Hash: path, Links: await Promise.all(links) }
    }
  }
  if (options.bool('stream', false)) return values(perLink(objects()))
  const merged = new Map<string, unknown[]>()
  for (const { Hash, Links } of await collect(objects())) merged.set(Hash, [...(merged.get(Hash) ?? []), ...Links])
  return value({ Objects: [...merged].map(([Hash, Links]) => ({ Hash, Links })) })
}

async function* perLink(objects: AsyncIterable<{ readonly Hash: string; readonly Links: unknown[] }>): AsyncGenerator {
  for await (const { Hash, Links } of objects) for (const link of Links) yield { Objects: [{ Hash, Links: [link] }] }
}

async function linkOf(reader: Reader, name: string, cid: CID, isDescribed: boolean): Promise<unknown> {
  const isKnown = cid.code === RAW || isDescribed
  const { kind, bytes, target } = isKnown
    ? await reader.describe(name, cid)
    : ({ kind: 'unknown', bytes: 0, target: '' } as const)
  return {
    Name: name,
    Hash: cid.toString(),
    Size: bytes,
    Type: LINK_TYPES[kind],
    Target: target,
    Mode: 0,
    ModTime: '0001-01-01T00:00:00Z',
  }
}

async function stat(reader: Reader, path: string): Promise<unknown> {
  const cid = await reader.resolve(path)
  const { kind, bytes } = await reader.describe('', cid)
  if (kind === 'unknown') throw new NodeError('not unixfs node (proto or raw)')
  const { blocks, dagBytes } = await reader.weigh(cid)
  return {
    Hash: cid.toString(),
    Size: bytes,
    CumulativeSize: dagBytes,
    Blocks: blocks,
    Type: kind === 'directory' ? 'directory' : 'file',
  }
}
