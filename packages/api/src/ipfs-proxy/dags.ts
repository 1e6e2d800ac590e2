/**
 * The commands that read DAGs of any codec: `block/get`, `block/stat`, `dag/get`, `dag/export`, `dag/resolve`,
 * `dag/stat`, `refs` and `resolve`.
 */
import {
  type Block,
  blockLinks,
  carHeader,
  carSection,
  CidSet,
  codecOf,
  convertBlock,
  DAG_PB,
  DagLimitError,
  DagWalk,
  type GetBlock,
  multihashKey,
} from '@pinset/dag'
import { InvalidRequestError, messageOf } from '@pinset/interface'
import { sumBy } from '@pinset/model'
import { ExpansionLimit } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

import { json } from '../endpoint.ts'
import { createCidFormat } from './cid-base.ts'
import { valuesResponse } from './options.ts'
import { MISSING, parsePath } from './path-reader.ts'
import { bytesResponse, type Read, type ReadHandlers } from './reads.ts'

const PROGRESS_BLOCKS = 1000
/** Each block that a command has visited needs about 85 bytes of memory. */
const MAX_REMEMBERED_BLOCKS = 2_000_000

export const DAG_HANDLERS = {
  async 'block/get'({ paths: [path], reader }) {
    const { cid } = await reader.locate(path)
    return bytesResponse('application/vnd.ipld.raw', await reader.getBlock(cid))
  },

  async 'block/stat'({ paths: [path], reader, formatCid }) {
    const { cid } = await reader.locate(path)
    return json({ Key: formatCid(cid), Size: (await reader.getBlock(cid)).byteLength })
  },

  async 'dag/get'({ paths: [path], query, reader }) {
    const { cid, remainder } = await reader.locate(path)
    const conversion = { from: cid.code, to: query.outputCodec ?? 'dag-json', path: remainder }
    return bytesResponse('text/plain', convertBlock(await reader.getBlock(cid), conversion))
  },

  async 'dag/resolve'({ paths: [path], reader }) {
    const { cid, remainder } = await reader.locate(path)
    // The client applies `cid-base` to a link of dag-json.
    return json({ Cid: { '/': cid.toString() }, RemPath: toPath(remainder) })
  },

  async resolve({ paths: [path], query, reader, formatCid }) {
    const { cid, remainder } = await reader.locate(path)
    const { namespace, root, rootText } = parsePath(path)

    // Without `cid-base`, the result has the version and the base of the argument.
    const [prefix] = root.version === 1 ? rootText : ''
    const format = query.cidBase === undefined ? createCidFormat(prefix, root.version === 1) : formatCid
    return json({ Path: toPath([namespace, format(cid), ...remainder]) })
  },

  'dag/export': (read) => bytesResponse('application/vnd.ipld.car', archive(read)),
  'dag/stat': (read) => valuesResponse(statistics(read)),
  refs: (read) => valuesResponse(references(read)),
} satisfies Partial<ReadHandlers>

const toPath = (names: readonly string[]): string => names.map((name) => `/${name}`).join('')

/** With `local-only`, the archive leaves out the blocks that this peer lacks. */
async function* archive({ paths: [path], query, reader }: Read<'dag/export'>): AsyncGenerator<Uint8Array> {
  const isLocal = query.localOnly === true
  const root = await reader.resolve(path, isLocal || query.offline)
  // The header comes after the first block is read, so that a missing root has an HTTP status.
  for await (const block of distinctBlocks(isLocal ? reader.getStoredBlock : reader.getBlock, root)) {
    if (block.cid === root) yield carHeader([root])
    if (block.bytes !== MISSING) yield* carSection(block)
  }
}

/** The sizes of the DAGs. A block counts once in each DAG, and once in the totals. Only the last value has `Ratio`. */
async function* statistics({ paths, query, reader, formatCid }: Read<'dag/stat'>): AsyncGenerator {
  const DagStats: { readonly Cid: string; Size: number; NumBlocks: number }[] = []
  const all = new CidSet()
  let UniqueBlocks = 0
  let TotalSize = 0

  for (const path of paths) {
    const root = await reader.resolve(path)
    const stats = { Cid: formatCid(root), Size: 0, NumBlocks: 0 }
    DagStats.push(stats)

    for await (const { cid, bytes } of distinctBlocks(reader.getBlock, root)) {
      stats.Size += bytes.length
      stats.NumBlocks += 1
      if (paths.length === 1 || all.add(cid)) {
        UniqueBlocks += 1
        TotalSize += bytes.length
      }
      checkRemembered(UniqueBlocks)
      if (query.progress !== false && stats.NumBlocks % PROGRESS_BLOCKS === 0) yield { TotalSize, DagStats }
    }
  }

  const sum = sumBy(DagStats, ({ Size }) => Size)
  const shared = sum > TotalSize ? { SharedSize: sum - TotalSize } : {}
  yield { UniqueBlocks, TotalSize, ...shared, Ratio: TotalSize === 0 ? 1 : sum / TotalSize, DagStats }
}

/**
 * Yields each block once, depth first, in the order of Kubo.
 *
 * @throws {DagLimitError} when the DAG has more than `MAX_REMEMBERED_BLOCKS` different blocks.
 */
export async function* distinctBlocks(getBlock: GetBlock, root: CID): AsyncGenerator<Block> {
  const visited = new CidSet()
  using walk = new DagWalk(getBlock, { skip: ({ cid }) => visited.has(cid) })
  walk.add([{ cid: root }])

  let count = 0
  for (let next = await walk.next(); next !== undefined; next = await walk.next()) {
    count += 1
    checkRemembered(count)

    const { cid } = next.step
    visited.add(cid)
    if (next.block !== MISSING) walk.add(blockLinks(cid, next.block).map((link) => ({ cid: link })))
    // This is last, because the response may release the block.
    yield { cid, bytes: next.block }
  }
}

function checkRemembered(blocks: number): void {
  if (blocks > MAX_REMEMBERED_BLOCKS) {
    throw new DagLimitError(
      `this command can visit ${MAX_REMEMBERED_BLOCKS} different blocks; give a part of the content, or use \`pinset get --format car\``,
    )
  }
}

interface Edge {
  /** Undefined for a root. */
  readonly parent?: CID
  readonly cid: CID
  readonly name: string
  readonly depth: number
}

/**
 * The links, depth first. Like Kubo, this fetches each block that it lists, and reports a failure as a last value with
 * `Err`.
 */
async function* references({ paths, query, reader, formatCid }: Read<'refs'>): AsyncGenerator {
  const { edges = false, format = '<dst>', recursive = false, maxDepth: wantedDepth = -1, unique = false } = query
  if (edges && format !== '<dst>') {
    throw new InvalidRequestError('edges is a format of its own; leave out format or edges')
  }

  const template = edges ? '<src> -> <dst>' : format
  const maxDepth = wantedDepth < 0 ? Infinity : wantedDepth
  const listEdges = createEdgeLister(reader.getBlock, recursive ? maxDepth : 1, unique)

  for (const path of paths) {
    const root = await reader.resolve(path)
    try {
      for await (const edge of listEdges(root)) {
        const tokens = { '<src>': formatCid(edge.parent), '<dst>': formatCid(edge.cid), '<linkname>': edge.name }
        const Ref = template.replaceAll(/<(?:src|dst|linkname)>/gu, (token) => tokens[token as keyof typeof tokens])
        yield { Ref, Err: '' }
      }
    } catch (error) {
      return yield { Ref: '', Err: messageOf(error) }
    }
  }
}

/**
 * All roots of one call share the limit for repeated links. With `isUnique`, they also share the blocks that were
 * listed.
 */
function createEdgeLister(
  getBlock: GetBlock,
  maxDepth: number,
  isUnique: boolean,
): (root: CID) => AsyncGenerator<Required<Edge>> {
  // With `isUnique`: the least depth of each listed block. If a block appears again nearer to the root, `maxDepth`
  // allows more levels below it, so it is walked again.
  // The keys are the bytes of the whole CIDs, because the result of `cid.toString()` needs about 1.5 KiB of heap.
  const depths = new Map<string, number>()
  const skip = ({ cid, depth }: Edge): boolean =>
    depth > 0 && (depths.get(multihashKey(cid)) ?? Infinity) <= (maxDepth === Infinity ? Number.MAX_VALUE : depth)
  const limit = new ExpansionLimit()

  return async function* (root) {
    using walk = new DagWalk<Edge>(getBlock, { skip })
    walk.add([{ cid: root, name: '', depth: 0 }])
    for (let next = await walk.next(); next !== undefined; next = await walk.next()) {
      const { parent, cid, name, depth } = next.step
      if (parent !== undefined) {
        if (!depths.has(multihashKey(cid))) yield { parent, cid, name, depth }
        if (isUnique) {
          depths.set(multihashKey(cid), depth)
          checkRemembered(depths.size)
        }
      }
      if (depth >= maxDepth) continue

      const links = namedLinks(cid, next.block)
      if (!limit.allows(cid, links.length)) {
        throw new DagLimitError('a few blocks repeat their links too often; add the option unique')
      }
      walk.add(links.map((link) => ({ ...link, parent: cid, depth: depth + 1 })))
    }
  }
}

/** Only the links of dag-pb have names. */
function namedLinks(cid: CID, block: Uint8Array): { readonly cid: CID; readonly name: string }[] {
  if (cid.code !== DAG_PB) return blockLinks(cid, block).map((link) => ({ cid: link, name: '' }))
  const { Links } = codecOf(DAG_PB).decode(block) as { Links: { Hash: CID; Name?: string }[] }
  return Links.map(({ Hash, Name = '' }) => ({ cid: Hash, name: Name }))
}
