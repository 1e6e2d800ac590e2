/** `cat`, `get`, `ls` and `resolve`. */
import { blockLinks, DAG_PB, RAW } from '@pinset/dag'
import { asFile, decodeNode, type FileNode, type Link, readEntries, readFile, readNode, writeTar } from '@pinset/unixfs'

import { NodeError } from '../../errors.ts'
import type { IpfsNode } from '../../node.ts'
import { parsePath, Reader } from '../../unixfs/reader.ts'
import type { RpcResponse, Call, Command } from '../command.ts'
import { collect, PATH, PATHS, value, values } from './responses.ts'

const LINK_TYPES = { unknown: 0, directory: 1, file: 2, symlink: 4 } as const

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

async function get(node: IpfsNode, { args: [path = ''], options, signal }: Call): Promise<RpcResponse> {
  if (options.bool('compress', false))
    throw new NodeError('compress=true is not supported; compress the archive yourself')
  const reader = new Reader(node, signal)
  const { root, names } = parsePath(path)
  const name = names.at(-1) ?? root.toString()
  return {
    kind: 'bytes',
    type: 'application/x-tar',
    bytes: writeTar(reader.getBlock, await reader.resolve(path), name),
  }
}

async function list(node: IpfsNode, { args, options, signal }: Call): Promise<RpcResponse> {
  const isDescribed = options.bool('resolve-type', true) || options.bool('size', true)
  const reader = new Reader(node, signal)
  const objects = async function* (): AsyncGenerator<{ readonly Hash: string; readonly Links: unknown[] }> {
    for (const path of args) {
      const cid = await reader.resolve(path)
      const block = cid.code === DAG_PB ? await readNode(reader.getBlock, cid) : undefined
      const parts = block?.kind === 'file' ? block.parts.map((part) => ({ name: Buffer.of(), cid: part.cid })) : []
      yield { Hash: path, Links: [] }
      for await (const links of block?.kind === 'directory'
        ? readEntries(reader.getBlock, { cid, node: block })
        : [parts])
        yield { Hash: path, Links: await Promise.all(links.map((link) => linkOf(reader, link, isDescribed))) }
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

async function linkOf(reader: Reader, { name, cid }: Omit<Link, 'dagBytes'>, isDescribed: boolean): Promise<unknown> {
  const isKnown = cid.code === RAW || (cid.code === DAG_PB && isDescribed)
  const block = isKnown ? await readNode(reader.getBlock, cid) : undefined
  return {
    Name: name.toString(),
    Hash: cid.toString(),
    Size: block?.kind === 'file' ? block.bytes : 0,
    Type: LINK_TYPES[block?.kind ?? 'unknown'],
    Target: block?.kind === 'symlink' ? block.target.toString() : '',
    Mode: 0,
    ModTime: '0001-01-01T00:00:00Z',
  }
}

async function stat(reader: Reader, path: string): Promise<unknown> {
  const cid = await reader.resolve(path)
  if (cid.code !== RAW && cid.code !== DAG_PB) throw new NodeError('not unixfs node (proto or raw)')
  const bytes = await reader.getBlock(cid)
  const block = decodeNode(cid, bytes)
  return {
    Hash: cid.toString(),
    Size: block.kind === 'file' ? block.bytes : 0,
    CumulativeSize: block.dagBytes,
    Blocks: blockLinks(cid, bytes).length,
    Type: block.kind === 'directory' ? 'directory' : 'file',
  }
}
