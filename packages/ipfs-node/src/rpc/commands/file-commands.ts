/** `cat`, `get`, `ls` and `files/stat`. */
import { blockLinks, DAG_PB, DagWalk, RAW } from '@pinset/dag'
import { SPECIAL_MODE_BITS } from '@pinset/model'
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
import type { CID } from 'multiformats/cid'
import { pipeline, Readable } from 'node:stream'
import { constants, createGzip } from 'node:zlib'

import { NodeError } from '../../errors.ts'
import type { IpfsNode } from '../../node.ts'
import { parsePath, type Reader } from '../../unixfs/reader.ts'
import { type RpcResponse, type Call, type Command, readerOf } from '../command.ts'
import { collect, PATH, PATHS, value, values } from './responses.ts'

const LINK_TYPES = { unknown: 0, directory: 1, file: 2, symlink: 4 } as const
/** The bits for the type in `FileMode` of Go. */
const GO_MODE_TYPES = { directory: 2 ** 31, file: 0, symlink: 2 ** 27 } as const

export function fileCommands(node: IpfsNode): Record<string, Command> {
  return {
    cat: {
      argument: PATHS,
      options: { offset: 'int', length: 'int' },
      run: (call) => cat(node, call),
    },
    get: {
      argument: PATH,
      options: { archive: 'bool', compress: 'bool', 'compression-level': 'int' },
      run: (call) => get(node, call),
    },
    ls: {
      argument: PATHS,
      options: { 'resolve-type': 'bool', size: 'bool', stream: 'bool' },
      run: (call) => list(node, call),
    },
    'files/stat': {
      argument: PATH,
      options: { 'with-local': 'bool' },
      run: async (call) => value(await stat(node, call)),
    },
  }
}

async function cat(node: IpfsNode, call: Call): Promise<RpcResponse> {
  const { args, options } = call
  const offset = options.int('offset', 0)
  if (offset < 0) throw new NodeError('cannot specify negative offset')
  const length = options.int('length', Number.MAX_SAFE_INTEGER)
  if (length < 0) throw new NodeError('cannot specify negative length')
  const reader = readerOf(node, call)
  const files: { readonly file: FileNode; readonly start: number; readonly end: number }[] = []
  let skip = offset
  let left = length
  for (const path of args) {
    const file = asFile(await readNode(reader.getBlock, await reader.resolve(path)))
    const { bytes: size } = file
    const start = Math.min(skip, size)
    const end = Math.min(size, start + left)
    files.push({ file, start, end })
    skip -= start
    left -= end - start
  }
  const bytes = async function* (): AsyncGenerator<Uint8Array> {
    for (const { file, ...range } of files) yield* readFile(reader.getBlock, file, range)
  }
  return { kind: 'bytes', type: 'text/plain', length: length - left, bytes: bytes() }
}

async function get(node: IpfsNode, call: Call): Promise<RpcResponse> {
  const {
    args: [path = ''],
    options,
  } = call
  const reader = readerOf(node, call)
  const { rootText, names } = parsePath(path)
  const cid = await reader.resolve(path)
  const root = await readNode(reader.getBlock, cid)
  const length = root.kind === 'file' ? root.bytes : root.dagBytes
  const tar = (): AsyncIterable<Uint8Array> => writeTar(reader.getBlock, cid, names.at(-1) ?? rootText)
  if (!options.bool('compress', false)) return { kind: 'bytes', type: 'application/x-tar', length, bytes: tar() }
  const level = options.int('compression-level', constants.Z_DEFAULT_COMPRESSION)
  if (options.has('compression-level') && (level < 1 || level > 9))
    throw new NodeError('compression level must be between 1 and 9')
  if (!options.bool('archive', false) && root.kind !== 'file')
    throw new NodeError('only a file can be compressed without an archive; add the option archive')
  const plain = options.bool('archive', false) ? tar() : readFile(reader.getBlock, asFile(root))
  // The reader of the result gets the error.
  const bytes = pipeline(Readable.from(plain, { objectMode: false }), createGzip({ level }), () => {})
  return { kind: 'bytes', type: 'application/gzip', length, bytes }
}

type ListedLink = { readonly Name: string } & Readonly<Record<string, string | number>>

interface Listing {
  /** The position of the path in the arguments. */
  readonly index: number
  readonly Links: readonly ListedLink[]
}

async function list(node: IpfsNode, call: Call): Promise<RpcResponse> {
  const { args, options } = call
  const isDescribed = options.bool('resolve-type', true) || options.bool('size', true)
  const reader = readerOf(node, call)
  const listings = async function* (): AsyncGenerator<Listing> {
    for (const [index, path] of args.entries()) {
      const cid = await reader.resolve(path)
      const bytes = await reader.getBlock(cid)
      const block = cid.code === DAG_PB ? decodeNode(cid, bytes) : undefined
      const parts =
        block?.kind === 'file'
          ? block.parts.map((part) => ({ name: Buffer.of(), cid: part.cid, dagBytes: part.bytes }))
          : []
      for await (const links of block?.kind === 'directory'
        ? readEntries(reader.getBlock, { cid, node: block })
        : [parts])
        yield { index, Links: await Promise.all(links.map((link) => linkOf(reader, link, isDescribed, call))) }
    }
  }
  if (options.bool('stream', false)) return values(perLink(args, listings()))
  const byPath = Map.groupBy(await collect(listings()), ({ index }) => index)
  const Objects = args.map((Hash, index) => {
    const links = (byPath.get(index) ?? []).flatMap(({ Links }) => Links)
    const sorted = links.map((link) => ({ link, name: Buffer.from(link.Name) })).sort((a, b) => a.name.compare(b.name))
    return { Hash, Links: sorted.map(({ link }) => link) }
  })
  return value({ Objects })
}

async function* perLink(paths: readonly string[], listings: AsyncIterable<Listing>): AsyncGenerator {
  for await (const { index, Links } of listings)
    for (const link of Links) yield { Objects: [{ Hash: paths[index], Links: [link] }] }
}

async function linkOf(
  reader: Reader,
  { name, cid, dagBytes }: Link,
  isDescribed: boolean,
  { formatCid }: Call,
): Promise<ListedLink> {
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
  return `${text.slice(0, 19)}${`.${String(nanoseconds).padStart(9, '0')}`.replace(/\.?0*$/u, '')}Z`
}

async function stat(node: IpfsNode, call: Call): Promise<unknown> {
  const reader = readerOf(node, call)
  const cid = await reader.resolve(call.args[0] ?? '')
  if (cid.code !== RAW && cid.code !== DAG_PB) throw new NodeError('not unixfs node (proto or raw)')
  const bytes = await reader.getBlock(cid)
  const block = decodeNode(cid, bytes)
  const mode = goModeOf(block) || (block.kind === 'symlink' ? GO_MODE_TYPES.symlink + 0o777 : 0)
  const [Mtime, MtimeNsecs] = mtimeOf(block)
  return {
    Hash: call.formatCid(cid),
    Size: sizeOf(block),
    CumulativeSize: block.dagBytes,
    Blocks: blockLinks(cid, bytes).length,
    Type: block.kind === 'directory' ? 'directory' : 'file',
    ...(call.options.bool('with-local', false) && (await localityOf(node, cid, call.signal))),
    ...(mode !== 0 && { Mode: mode.toString(8).padStart(4, '0') }),
    ...(Mtime !== 0 && { Mtime }),
    ...(MtimeNsecs !== 0 && { MtimeNsecs }),
  }
}

/** How much of the DAG this node stores. As in `CumulativeSize`, a block counts once for each link to it. */
async function localityOf({ store }: IpfsNode, root: CID, signal: AbortSignal): Promise<object> {
  const missing = new Uint8Array()
  const walk = new DagWalk(async (cid) => (await store.get(cid)) ?? missing)
  const limit = new ExpansionLimit()
  let [isLocal, SizeLocal] = [true, 0]
  walk.add([{ cid: root }])
  for (let next = await walk.next(); next !== undefined; next = await walk.next()) {
    signal.throwIfAborted()
    const links = next.block === missing ? [] : blockLinks(next.step.cid, next.block)
    limit.check(next.step.cid, links.length)
    walk.add(links.map((cid) => ({ cid })))
    isLocal &&= next.block !== missing
    SizeLocal += next.block.byteLength
  }
  return { WithLocality: true, ...(isLocal && { Local: true }), SizeLocal }
}
