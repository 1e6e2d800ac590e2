/**
 * Finds out whether a DAG fits on a node, before it is fetched.
 *
 * The size of a DAG is too high if the node has a part of it, as with a next version. A declared size also counts
 * repeated blocks. So a DAG that looks too large is searched from the top for stored and repeated parts.
 */
import { type ExpectedSize, type IpfsStorage, MAX_CIDS_ASKED, type NoSpaceError } from '@pinset/interface'
import { attempt, findSpaceRefusal, inBatches, sumBy } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { Block } from './car.ts'
import { CidSet } from './cid-set.ts'
import { dagPb } from './codecs/ipld-codecs.ts'
import { RAW } from './hashes.ts'

export interface DagSpaceComponents {
  /** Needs to be exact only if these bytes do not fit. Undefined: they fit, or the space is not known. */
  measureUnlessFits(bytes: number): Promise<IpfsStorage | undefined>
  /** Whether the node has all blocks of each DAG. */
  has(cids: readonly CID[]): Promise<readonly boolean[]>
  /** Gets a block from any source. Undefined: it has not come, so the DAG is not refused. */
  read(cid: CID): Promise<Uint8Array | undefined>
}

type DagReader = Pick<DagSpaceComponents, 'has' | 'read'>

interface DagSpace {
  /** Undefined if the DAG fits, or if this is not known. */
  readonly refusal?: NoSpaceError | undefined
  /** The size of the whole DAG, if it is known or declared. */
  readonly bytes?: number
  /** The bytes to fetch, if the check had to search for stored parts. It may be too high. */
  readonly missingBytes?: number
}

/** What a search has found so far. */
interface Estimate {
  readonly missingBytes: number
  readonly storedBytes: number
  readonly links: number
  readonly lastMissing: CID
}

interface StoredSize {
  readonly bytes: number
  /** The search has found stored parts, and then reached its limit. So the node may have much more. */
  readonly isCutOff: boolean
}

/** A DAG and its declared size. */
interface Part {
  readonly cid: CID
  readonly bytes: number
}

/** The search ends after this many blocks or bytes in a row that link to nothing stored or repeated. */
const MAX_FRUITLESS = { blocks: 16, bytes: 1 << 20 }
const MAX_LINKS = 200_000

/** Returns whether the DAG fits, and how much it needs. Reads below the root only if the DAG looks too large. */
export async function checkDagSpace(
  node: DagSpaceComponents,
  root: CID,
  { knownBytes, estimatedBytes, ignoresDeclared = false }: ExpectedSize = {},
): Promise<DagSpace> {
  const usesDeclared = root.code === dagPb.code && !ignoresDeclared
  let bytes = knownBytes ?? estimatedBytes
  if (bytes === undefined && usesDeclared) {
    const block = await node.read(root)
    bytes = block && sumDeclaredBytes(root, block)
  }
  if (bytes === undefined) return {}

  const storage = await node.measureUnlessFits(bytes)
  if (storage === undefined || findSpaceRefusal(storage, bytes) === undefined) return { bytes }
  if ((await node.has([root]))[0] === true) return { bytes, missingBytes: 0 }

  const refusal = findSpaceRefusal(storage, knownBytes ?? 0, root.code === RAW ? 0 : Infinity)
  if (refusal !== undefined || !usesDeclared) return { bytes, refusal }
  return { bytes, ...(await searchUntilItFits(node, root, storage)) }
}

/** Returns the declared size of the parts below the root that the node has. The search may miss some. */
export async function sumStoredBytes(node: DagReader, root: CID): Promise<StoredSize> {
  let stored = { bytes: 0, isCutOff: false }
  if (root.code !== dagPb.code) return stored

  for await (const estimate of searchTop(node, root)) {
    if (estimate === 'unreadable') break
    const { storedBytes: bytes, links } = estimate
    stored = { bytes, isCutOff: bytes > 0 && links > MAX_LINKS }
  }
  return stored
}

/** The size of a block and of the DAGs below it. Only dag-pb declares these, and nothing proves them. */
export function sumDeclaredBytes(cid: CID, block: Uint8Array): number {
  return block.length + sumBy(readParts(cid, block), ({ bytes }) => bytes)
}

/**
 * The room that some blocks of an upload need for each of their copies, on average. A stored block without a pin counts
 * in full, because its space is a part of the room. A block with one of two pinned copies counts half.
 *
 * @param hasPinnedCopies - for each CID: whether pins keep at least this many copies. See `HasOptions.pinnedCopies`.
 * @returns bytes.
 */
export async function countUnpinnedBytes(
  blocks: readonly Block[],
  copies: number,
  hasPinnedCopies: (cids: readonly CID[], copies: number) => Promise<readonly boolean[]>,
): Promise<number> {
  let lacking = blocks
  let bytes = 0
  for (let copy = copies; copy > 0 && lacking.length > 0; copy -= 1) {
    const arePinned = await hasPinnedCopies(
      lacking.map(({ cid }) => cid),
      copy,
    )
    lacking = lacking.filter((_, at) => arePinned[at] !== true)
    bytes += sumBy(lacking, (block) => block.bytes.byteLength)
  }
  return Math.ceil(bytes / copies)
}

async function searchUntilItFits(node: DagReader, root: CID, storage: IpfsStorage): Promise<DagSpace> {
  let last: Estimate | undefined
  let refusal: NoSpaceError | undefined
  for await (const estimate of searchTop(node, root)) {
    if (estimate === 'unreadable') return {}

    const { missingBytes } = estimate
    const storedBytes = Math.min(estimate.storedBytes, storage.usedBytes)
    refusal = findSpaceRefusal(storage, missingBytes + storedBytes, storedBytes)
    if (refusal === undefined) return { missingBytes }
    last = estimate
  }

  // A DAG whose other blocks are lost needs no room, and the node may have the last copy of its stored part.
  const isLost = last !== undefined && last.storedBytes > 0 && (await node.read(last.lastMissing)) === undefined
  return isLost ? {} : { refusal }
}

/**
 * Replaces the largest missing part with its links, and yields a better estimate each time. Below a block with only new
 * links, it goes deeper first. Otherwise, the tops of many similar folders would use up `MAX_FRUITLESS`.
 */
async function* searchTop(node: DagReader, root: CID): AsyncGenerator<Estimate | 'unreadable'> {
  const seen = new CidSet()
  const unread: Part[] = [{ cid: root, bytes: 0 }]
  const sum = { missingBytes: 0, storedBytes: 0, links: 0 }
  let fruitless = { blocks: 0, bytes: 0 }
  let lastMissing = root

  for (let part = unread.pop(); part !== undefined && sum.links <= MAX_LINKS; part = unread.pop()) {
    const block = await node.read(part.cid)
    if (block === undefined) {
      yield 'unreadable'
      return
    }

    const links = readParts(part.cid, block)
    const { missing, storedBytes } = await findMissing(
      node,
      links.filter(({ cid }) => seen.add(cid)),
    )
    sum.missingBytes += block.length + sumBy(missing, ({ bytes }) => bytes) - part.bytes
    sum.storedBytes += storedBytes
    sum.links += links.length
    lastMissing = missing.at(-1)?.cid ?? lastMissing
    yield { ...sum, lastMissing }

    fruitless =
      missing.length < links.length
        ? { blocks: 0, bytes: 0 }
        : { blocks: fruitless.blocks + 1, bytes: fruitless.bytes + block.length }
    if (fruitless.blocks >= MAX_FRUITLESS.blocks || fruitless.bytes >= MAX_FRUITLESS.bytes) break

    const below = missing.filter(({ cid }) => cid.code === dagPb.code).sort((a, b) => a.bytes - b.bytes)
    for (const link of below) unread.push(link)
    if (fruitless.blocks === 0 || below.length === 0) unread.sort((a, b) => a.bytes - b.bytes)
  }
}

async function findMissing(
  node: DagReader,
  parts: readonly Part[],
): Promise<{ readonly missing: readonly Part[]; readonly storedBytes: number }> {
  const missing: Part[] = []
  let storedBytes = 0
  for await (const batch of inBatches(parts, MAX_CIDS_ASKED)) {
    const areStored = await node.has(batch.map(({ cid }) => cid))
    for (const [at, part] of batch.entries()) {
      if (areStored[at] === true) storedBytes += part.bytes
      else missing.push(part)
    }
  }
  return { missing, storedBytes }
}

/** The fetch reports a malformed block. */
function readParts(cid: CID, block: Uint8Array): Part[] {
  const links = cid.code === dagPb.code ? attempt(() => dagPb.decode(block).Links) : undefined
  return links?.map(({ Hash, Tsize = 0 }) => ({ cid: Hash, bytes: Tsize })) ?? []
}
