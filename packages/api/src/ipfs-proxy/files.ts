/** `cat`, `get`, `ls` and `files/stat`. */
import { blockLinks, DAG_PB, DagLimitError, DagWalk, RAW } from '@pinset/dag'
import { InvalidRequestError } from '@pinset/interface'
import { SPECIAL_MODE_BITS, splitList } from '@pinset/model'
import {
  asFile,
  decodeNode,
  ExpansionLimit,
  type FileNode,
  type Link,
  readEntries,
  readFile,
  readNode,
  type UnixfsNode,
  writeTar,
} from '@pinset/unixfs'
import { pipeline, Readable } from 'node:stream'
import { createGzip } from 'node:zlib'

import { type ApiResponse, json } from '../endpoint.ts'
import { valuesResponse } from './options.ts'
import { MISSING, parsePath, type PathReader } from './path-reader.ts'
import { bytesResponse, type Read, type ReadHandlers } from './reads.ts'

/** The entries of `ls` without `stream` are sorted in memory. */
const MAX_SORTED_LINKS = 100_000
/** The parts of a file that `ls` reads together. */
const GROUP_PARTS = 32
const LINK_TYPES = { unknown: 0, directory: 1, file: 2, symlink: 4 } as const
/** The bits for the type in `FileMode` of Go. */
const GO_MODE_TYPES = { directory: 2 ** 31, file: 0, symlink: 2 ** 27 } as const

export const FILE_HANDLERS = { cat, get, ls, 'files/stat': filesStat } satisfies Partial<ReadHandlers>

async function cat({ paths, query, reader }: Read<'cat'>): Promise<ApiResponse> {
  const { offset = 0, length = Number.MAX_SAFE_INTEGER } = query
  const open = async (path: string): Promise<FileNode> => {
    const node = await readNode(reader.getBlock, await reader.resolve(path))
    // The Go client reads the target of a symbolic link with `cat`.
    if (node.kind !== 'symlink') return asFile(node)
    return { ...node, kind: 'file', data: node.target, bytes: node.target.length, parts: [] }
  }

  // The first blocks of many files would need too much memory, so they are read again.
  const ranges: { readonly path: string; readonly start: number; readonly end: number }[] = []
  let skip = offset
  let left = length
  for (const path of paths) {
    const { bytes: size } = await open(path)
    const start = Math.min(skip, size)
    const end = Math.min(size, start + left)
    ranges.push({ path, start, end })
    skip -= start
    left -= end - start
  }

  async function* bytes(): AsyncGenerator<Uint8Array> {
    for (const { path, ...range } of ranges) yield* readFile(reader.getBlock, await open(path), range)
  }
  return bytesResponse('text/plain', bytes(), length - left)
}

async function get({ paths: [path], query, reader }: Read<'get'>): Promise<ApiResponse> {
  const { archive = false, compress = false, compressionLevel: level } = query
  if (compress && level !== undefined && (level < 1 || level > 9)) {
    throw new InvalidRequestError('compression level must be between 1 and 9')
  }

  const { rootText, names } = parsePath(path)
  const cid = await reader.resolve(path)
  const root = await readNode(reader.getBlock, cid)
  const length = root.kind === 'file' ? root.bytes : root.dagBytes
  const tar = (): AsyncIterable<Uint8Array> => writeTar(reader.getBlock, cid, names.at(-1) ?? rootText)
  if (!compress) return bytesResponse('application/x-tar', tar(), length)

  if (!archive && root.kind !== 'file') {
    throw new InvalidRequestError('only a file can be compressed without an archive; add the option archive')
  }
  const plain = archive ? tar() : readFile(reader.getBlock, asFile(root))
  // The reader of the result gets the error.
  const bytes = pipeline(Readable.from(plain, { objectMode: false }), createGzip({ level }), () => {})
  return bytesResponse('application/gzip', bytes, length)
}

type ListedLink = { readonly Name: string; readonly Size: number } & Readonly<Record<string, string | number>>

async function ls(read: Read<'ls'>): Promise<ApiResponse> {
  const { size, sortSize = false, stream } = read.query
  if (sortSize && (stream === true || size === false)) {
    throw new InvalidRequestError('the option sort-size does not work with stream or size=false; leave one out')
  }

  async function* lines(): AsyncGenerator {
    for (const Hash of read.paths) {
      for await (const link of listLinks(read, Hash)) yield { Objects: [{ Hash, Links: [link] }] }
    }
  }
  if (stream === true) return valuesResponse(lines())

  const Objects: unknown[] = []
  let count = 0
  for (const Hash of read.paths) {
    const links: { readonly link: ListedLink; readonly name: Buffer }[] = []
    for await (const link of listLinks(read, Hash)) {
      count += 1
      if (count > MAX_SORTED_LINKS) {
        const advice = sortSize ? 'use the option stream instead of sort-size' : 'add the option stream'
        throw new DagLimitError(`a sorted list can have ${MAX_SORTED_LINKS} entries; ${advice}`)
      }
      links.push({ link, name: Buffer.from(link.Name) })
    }

    links.sort((a, b) => (sortSize ? b.link.Size - a.link.Size : 0) || a.name.compare(b.name))
    Objects.push({ Hash, Links: links.map(({ link }) => link) })
  }
  return json({ Objects })
}

/** The entries of a directory, or the parts of a file. */
async function* listLinks(read: Read<'ls'>, path: string): AsyncGenerator<ListedLink> {
  const { reader } = read
  const cid = await reader.resolve(path)
  const bytes = await reader.getBlock(cid)
  const node = cid.code === DAG_PB ? decodeNode(cid, bytes) : undefined
  const describe = (links: readonly Link[]): Promise<ListedLink[]> =>
    Promise.all(links.map((link) => describeLink(read, link)))

  if (node?.kind === 'directory') {
    for await (const links of readEntries(reader.getBlock, { cid, node })) yield* await describe(links)
  }
  if (node?.kind !== 'file') return

  const parts = node.parts.map((part) => ({ name: Buffer.of(), cid: part.cid, dagBytes: part.bytes }))
  for (const group of splitList(parts, GROUP_PARTS)) yield* await describe(group)
}

async function describeLink(read: Read<'ls'>, { name, cid, dagBytes }: Link): Promise<ListedLink> {
  const { query, reader, formatCid } = read
  const isDescribed = query.resolveType !== false || query.size !== false
  const block = cid.code === DAG_PB && isDescribed ? await readNode(reader.getBlock, cid) : undefined
  const isRaw = cid.code === RAW
  return {
    Name: name.toString(),
    Hash: formatCid(cid),
    Size: isRaw ? dagBytes : sizeOf(block),
    Type: LINK_TYPES[isRaw ? 'file' : (block?.kind ?? 'unknown')],
    Target: block?.kind === 'symlink' ? block.target.toString() : '',
    Mode: goModeOf(block),
    ModTime: goTimeOf(block),
  }
}

function sizeOf(block: UnixfsNode | undefined): number {
  if (block?.kind === 'symlink') return block.target.length
  return block?.kind === 'file' ? block.bytes : 0
}

/** 0 if the block has no permissions. */
function goModeOf(block: UnixfsNode | undefined): number {
  const mode = (block?.mode ?? 0) & 0o7777
  if (block === undefined || mode === 0) return 0

  const bits = SPECIAL_MODE_BITS.reduce((all, { posix, go }) => (mode & posix ? all | go : all), mode & 0o777)
  return GO_MODE_TYPES[block.kind] + bits
}

function mtimeOf({ mtimeSeconds = 0, mtimeNanoseconds = 0 }: UnixfsNode): [seconds: number, nanoseconds: number] {
  return [Math.round(mtimeSeconds - mtimeNanoseconds / 1e9), mtimeNanoseconds]
}

/** RFC 3339. The zero time of Go if the block has no date, or a date that this format cannot hold. */
function goTimeOf(block: UnixfsNode | undefined): string {
  const [seconds, nanoseconds] = block?.mtimeSeconds === undefined ? [Number.NaN, 0] : mtimeOf(block)
  const text: string | null = new Date(seconds * 1000).toJSON()
  if (!/^\d{4}-/u.test(text)) return '0001-01-01T00:00:00Z'

  const fraction = `.${String(nanoseconds).padStart(9, '0')}`.replace(/\.?0*$/u, '')
  return `${text.slice(0, 19)}${fraction}Z`
}

async function filesStat({ paths: [path], query, reader, formatCid }: Read<'files/stat'>): Promise<ApiResponse> {
  const cid = await reader.resolve(path)
  if (cid.code !== RAW && cid.code !== DAG_PB) throw new InvalidRequestError('not unixfs node (proto or raw)')

  const bytes = await reader.getBlock(cid)
  const block = decodeNode(cid, bytes)
  const mode = goModeOf(block) || (block.kind === 'symlink' ? GO_MODE_TYPES.symlink + 0o777 : 0)
  const [Mtime, MtimeNsecs] = mtimeOf(block)

  return json({
    Hash: formatCid(cid),
    Size: sizeOf(block),
    CumulativeSize: block.dagBytes,
    Blocks: blockLinks(cid, bytes).length,
    Type: block.kind === 'directory' ? 'directory' : 'file',
    ...(query.withLocal === true && (await measureLocal(reader, path))),
    ...(mode !== 0 && { Mode: mode.toString(8).padStart(4, '0') }),
    ...(Mtime !== 0 && { Mtime }),
    ...(MtimeNsecs !== 0 && { MtimeNsecs }),
  })
}

/** How much of the DAG this peer stores. As in `CumulativeSize`, a block counts once for each link to it. */
async function measureLocal(reader: PathReader, path: string): Promise<object> {
  const root = await reader.resolve(path, true)
  using walk = new DagWalk(reader.getStoredBlock)
  const limit = new ExpansionLimit()
  let isLocal = true
  let SizeLocal = 0
  walk.add([{ cid: root }])

  for (let next = await walk.next(); next !== undefined; next = await walk.next()) {
    const links = next.block === MISSING ? [] : blockLinks(next.step.cid, next.block)
    limit.check(next.step.cid, links.length)
    walk.add(links.map((cid) => ({ cid })))
    isLocal &&= next.block !== MISSING
    SizeLocal += next.block.byteLength
  }
  return { WithLocality: true, ...(isLocal && { Local: true }), SizeLocal }
}
