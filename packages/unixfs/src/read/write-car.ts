/**
 * Writes the part of a DAG that a client of a trustless gateway asks for:
 * https://specs.ipfs.tech/http-gateways/trustless-gateway/.
 */
import {
  blockLinks,
  carHeader,
  carSection,
  CidSet,
  DagLimitError,
  DagWalk,
  type GetBlock,
  IDENTITY,
  NO_ROOT,
} from '@pinset/dag'
import type { CID } from 'multiformats/cid'

import { decodeNode, UnixfsError, type UnixfsNode } from './decode-node.ts'
import { ExpansionLimit } from './expansion-limit.ts'
import { decodeShard } from './read-directory.ts'
import { decodePart, partsOf, type PlacedPart } from './read-file.ts'

/** Without duplicates, each block that was sent needs about 85 bytes of memory. */
const MAX_REMEMBERED_BLOCKS = 2_000_000

export interface CarSelection {
  /** The blocks that prove the path, in the order in which they were read. */
  readonly path: readonly CID[]
  /** The end of the path. Undefined if the path does not exist; then its blocks prove this. */
  readonly target: CID | undefined
  /** `entity`: a whole file, or the blocks that list a directory, or one block of another kind. */
  readonly scope: 'block' | 'entity' | 'all'
  /**
   * For the scope `entity` of a file: its first and last byte. A negative number counts from the end, so -1 is the last
   * byte.
   */
  readonly range?: { readonly from: number; readonly to: number } | undefined
  /** Send a block each time that the walk reaches it. */
  readonly hasDuplicates: boolean
}

type Step =
  | { readonly kind: 'path' | 'block' | 'entity' | 'all' | 'shard'; readonly cid: CID }
  | { readonly kind: 'part'; readonly cid: CID; readonly part: PlacedPart; readonly range: ByteRange }

/** `end` is exclusive. */
interface ByteRange {
  readonly start: number
  readonly end: number
}

/**
 * A CAR file of version 1, depth first, without the blocks of identity CIDs. Reads the first block before it yields
 * anything.
 *
 * @throws {DagLimitError} when the DAG needs too much memory or work.
 * @throws {UnixfsError} when the parts of a file or directory do not fit together.
 */
export async function* writeCar(
  getBlock: GetBlock,
  selection: CarSelection,
  limit = new ExpansionLimit(),
): AsyncGenerator<Uint8Array> {
  const { path, target, scope, hasDuplicates } = selection
  // Fail now if the target is missing, because an archive that has begun cannot report this.
  if (target !== undefined) await getBlock(target)
  yield carHeader([target ?? NO_ROOT])

  /** Blocks whose links are all followed. The others are few: those of the path, and those at both ends of a range. */
  const finished = new CidSet()
  const begun = new CidSet()
  using walk = new DagWalk<Step>(getBlock, { skip: ({ cid }) => finished.has(cid) })
  if (target !== undefined) walk.add([{ kind: scope, cid: target }])
  walk.add(path.map((cid) => ({ kind: 'path', cid })))

  for (let next = await walk.next(), count = 0; next !== undefined; next = await walk.next()) {
    const { step, block } = next
    const { cid } = step
    const isSent = cid.multihash.code !== IDENTITY && !begun.has(cid)
    const node = step.kind === 'all' && !hasDuplicates ? undefined : nodeOf(step, block)
    const steps = stepsBelow(step, node, block, selection)
    walk.add(steps)

    if (hasDuplicates) limit.check(cid, node ?? steps.length)
    else if (isWhole(step)) finished.add(cid)
    else begun.add(cid)
    count += 1
    if (!hasDuplicates && count > MAX_REMEMBERED_BLOCKS) {
      throw new DagLimitError(
        `an archive without duplicates can have ${MAX_REMEMBERED_BLOCKS} blocks; ask for car-dups=y, or use \`pinset get --format car\``,
      )
    }

    // This is last, because the reader of the archive may release the block.
    if (isSent) yield* carSection({ cid, bytes: block })
  }
}

/** Undefined if the block is not UnixFS. */
function nodeOf(step: Step, block: Uint8Array): UnixfsNode | undefined {
  if (step.kind === 'part') return decodePart(step.part, block)
  if (step.kind === 'shard') return decodeShard(step.cid, block)
  if (step.kind === 'path' || step.kind === 'block') return undefined
  try {
    return decodeNode(step.cid, block)
  } catch (err) {
    if (err instanceof UnixfsError) return undefined
    throw err
  }
}

function stepsBelow(step: Step, node: UnixfsNode | undefined, block: Uint8Array, selection: CarSelection): Step[] {
  if (step.kind === 'all') return blockLinks(step.cid, block).map((cid) => ({ kind: 'all', cid }))
  if (node?.kind === 'directory') return node.shards.map(({ cid }) => ({ kind: 'shard', cid }))
  if (node?.kind !== 'file') return []

  const { from, to } = selection.range ?? { from: 0, to: -1 }
  const position = (offset: number): number => (offset < 0 ? node.bytes + offset : offset)
  const range = step.kind === 'part' ? step.range : { start: position(from), end: position(to) + 1 }
  return partsOf(node, step.kind === 'part' ? step.part.start : 0)
    .filter(({ start, bytes }) => Math.max(start, range.start) < Math.min(start + bytes, range.end))
    .map((part) => ({ kind: 'part', cid: part.cid, part, range }))
}

/** A block at an end of the range may appear again inside it, and then more of its links are needed. */
function isWhole(step: Step): boolean {
  if (step.kind !== 'part') return step.kind !== 'path'
  return step.part.start >= step.range.start && step.part.start + step.part.bytes <= step.range.end
}
