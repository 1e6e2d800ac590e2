/** The commands that read DAGs of any codec: `dag/get`, `dag/export`, `dag/resolve`, `dag/stat`, `refs` and `resolve`. */
import { blockLinks, CidSet, codecOf, DAG_PB, DagWalk, exportDag, type GetBlock, multihashKey } from '@pinset/dag'
import { createCidFormat } from '@pinset/ipfs-connector'
import { ExpansionLimit } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

import { NodeError, toError } from '../../errors.ts'
import type { IpfsNode } from '../../node.ts'
import { parsePath } from '../../unixfs/reader.ts'
import { type Call, type Command, readerOf, type RpcResponse } from '../command.ts'
import { once, PATHS, value, values } from './responses.ts'

const PROGRESS_BLOCKS = 1000

export function dagCommands(node: IpfsNode): Record<string, Command> {
  return {
    'dag/get': {
      argument: { name: 'ref', count: 'one' },
      options: { 'output-codec': 'string' },
      run: (call) => getValue(node, call),
    },
    'dag/export': {
      argument: { name: 'root', count: 'one' },
      fixed: { 'local-only': 'false' },
      run: async (call) => {
        const reader = readerOf(node, call)
        const root = await reader.resolve(call.args[0] ?? '')
        return { kind: 'bytes', type: 'application/vnd.ipld.car', bytes: exportDag(reader.getBlock, root) }
      },
    },
    'dag/resolve': {
      argument: { name: 'ref', count: 'one' },
      run: async (call) => {
        const { cid, remainder } = await readerOf(node, call).locate(call.args[0] ?? '')
        // The client applies `cid-base` to a link of dag-json.
        return value({ Cid: { '/': cid.toString() }, RemPath: pathOf(remainder) })
      },
    },
    'dag/stat': {
      argument: { name: 'root', count: 'some' },
      options: { progress: 'bool' },
      run: (call) => values(statistics(node, call)),
    },
    refs: {
      argument: PATHS,
      options: { format: 'string', edges: 'bool', unique: 'bool', recursive: 'bool', 'max-depth': 'int' },
      run: (call) => values(references(node, call)),
    },
    resolve: { argument: { name: 'name', count: 'one' }, run: (call) => resolve(node, call) },
  }
}

const pathOf = (names: readonly string[]): string => names.map((name) => `/${name}`).join('')

async function resolve(node: IpfsNode, call: Call): Promise<RpcResponse> {
  const [path = ''] = call.args
  const { cid, remainder } = await readerOf(node, call).locate(path)
  const { namespace, root, rootText } = parsePath(path)
  // Without `cid-base`, the result has the version and the base of the argument.
  const [prefix] = root.version === 1 ? rootText : ''
  const format = call.options.has('cid-base') ? call.formatCid : createCidFormat(prefix, root.version === 1)
  return value({ Path: pathOf([namespace, format(cid), ...remainder]) })
}

async function getValue(node: IpfsNode, call: Call): Promise<RpcResponse> {
  const output = codecOf(call.options.string('output-codec', 'dag-json'))
  const reader = readerOf(node, call)
  const { cid, remainder } = await reader.locate(call.args[0] ?? '')
  const input = codecOf(cid.code)
  const block = await reader.getBlock(cid)
  try {
    const found = remainder.reduce((parent, name) => (parent as Record<string, unknown>)[name], input.decode(block))
    return { kind: 'bytes', type: 'text/plain', bytes: once(output.encode(found)) }
  } catch (cause) {
    const message = `this is not ${input.name}, or it cannot be written as ${output.name}: ${toError(cause).message}`
    throw new NodeError(message, { cause })
  }
}

/** The sizes of the DAGs. A block counts once in each DAG, and once in the totals. Only the last value has `Ratio`. */
async function* statistics(node: IpfsNode, call: Call): AsyncGenerator {
  const reader = readerOf(node, call)
  const hasProgress = call.options.bool('progress', true)
  const DagStats: { readonly Cid: string; Size: number; NumBlocks: number }[] = []
  const all = new CidSet()
  let [UniqueBlocks, TotalSize] = [0, 0]
  for (const path of call.args) {
    const root = await reader.resolve(path)
    const stats = { Cid: call.formatCid(root), Size: 0, NumBlocks: 0 }
    DagStats.push(stats)
    for await (const { cid, bytes } of distinctBlocks(reader.getBlock, root)) {
      stats.Size += bytes
      stats.NumBlocks += 1
      if (call.args.length === 1 || all.add(cid)) [UniqueBlocks, TotalSize] = [UniqueBlocks + 1, TotalSize + bytes]
      if (hasProgress && stats.NumBlocks % PROGRESS_BLOCKS === 0) yield { TotalSize, DagStats }
    }
  }
  const sum = DagStats.reduce((bytes, { Size }) => bytes + Size, 0)
  const shared = sum > TotalSize ? { SharedSize: sum - TotalSize } : {}
  yield { UniqueBlocks, TotalSize, ...shared, Ratio: TotalSize === 0 ? 1 : sum / TotalSize, DagStats }
}

async function* distinctBlocks(getBlock: GetBlock, root: CID): AsyncGenerator<{ cid: CID; bytes: number }> {
  const visited = new CidSet()
  const walk = new DagWalk(getBlock, { skip: ({ cid }) => visited.has(cid) })
  walk.add([{ cid: root }])
  for (let next = await walk.next(); next !== undefined; next = await walk.next()) {
    const { cid } = next.step
    visited.add(cid)
    yield { cid, bytes: next.block.byteLength }
    walk.add(blockLinks(cid, next.block).map((link) => ({ cid: link })))
  }
}

interface Edge {
  /** Undefined for a root. */
  readonly parent?: CID
  readonly cid: CID
  readonly name: string
  readonly depth: number
}

/** The links, depth first. Like Kubo, this fetches each block that it lists, and reports a failure as a last value with `Err`. */
async function* references(node: IpfsNode, call: Call): AsyncGenerator {
  const { options, formatCid } = call
  const hasEdges = options.bool('edges', false)
  const given = options.string('format', '') || '<dst>'
  if (hasEdges && given !== '<dst>') throw new NodeError('edges is a format of its own; leave out format or edges')
  const template = hasEdges ? '<src> -> <dst>' : given
  const wantedDepth = options.bool('recursive', false) ? options.int('max-depth', -1) : 1
  const maxDepth = wantedDepth < 0 ? Infinity : wantedDepth
  const reader = readerOf(node, call)
  const roots = await Promise.all(call.args.map((path) => reader.resolve(path)))
  try {
    for await (const edge of edgesOf(reader.getBlock, roots, maxDepth, options.bool('unique', false))) {
      const tokens = { '<src>': formatCid(edge.parent), '<dst>': formatCid(edge.cid), '<linkname>': edge.name }
      const Ref = template.replaceAll(/<(?:src|dst|linkname)>/gu, (token) => tokens[token as keyof typeof tokens])
      yield { Ref, Err: '' }
    }
  } catch (err) {
    yield { Ref: '', Err: toError(err).message }
  }
}

async function* edgesOf(
  getBlock: GetBlock,
  roots: readonly CID[],
  maxDepth: number,
  isUnique: boolean,
): AsyncGenerator<Required<Edge>> {
  // With `isUnique`: the least depth of each listed block. With a limit, a block nearer to the root has more levels below it.
  // The keys are the bytes of the whole CIDs, because the result of `cid.toString()` needs about 1.5 KiB of heap.
  const depths = new Map<string, number>()
  const skip = ({ cid, depth }: Edge): boolean =>
    depth > 0 && (depths.get(multihashKey(cid)) ?? Infinity) <= (maxDepth === Infinity ? Number.MAX_VALUE : depth)
  const limit = new ExpansionLimit()
  const walk = new DagWalk<Edge>(getBlock, { skip })
  walk.add(roots.map((cid) => ({ cid, name: '', depth: 0 })))
  for (let next = await walk.next(); next !== undefined; next = await walk.next()) {
    const { parent, cid, name, depth } = next.step
    if (parent !== undefined) {
      if (!depths.has(multihashKey(cid))) yield { parent, cid, name, depth }
      if (isUnique) depths.set(multihashKey(cid), depth)
    }
    if (depth >= maxDepth) continue
    const links = namedLinks(cid, next.block)
    if (!limit.allows(cid, links.length))
      throw new NodeError('a few blocks repeat their links too often; add the option unique')
    walk.add(links.map((link) => ({ ...link, parent: cid, depth: depth + 1 })))
  }
}

/** Only the links of dag-pb have names. */
function namedLinks(cid: CID, block: Uint8Array): { readonly cid: CID; readonly name: string }[] {
  if (cid.code !== DAG_PB) return blockLinks(cid, block).map((link) => ({ cid: link, name: '' }))
  const { Links } = codecOf(DAG_PB).decode(block) as {
    readonly Links: { readonly Hash: CID; readonly Name?: string }[]
  }
  return Links.map(({ Hash, Name = '' }) => ({ cid: Hash, name: Name }))
}
