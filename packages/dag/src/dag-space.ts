/**
 * Finds out whether a DAG fits on a node, before it is fetched.
 *
 * The size of a DAG is too high if the node has a part of it, as with a next version. A declared size also counts
 * repeated blocks. So a DAG that looks too large is searched from the top for stored and repeated parts.
 */
import { type ExpectedSize, type IpfsStorage, MAX_CIDS_ASKED, type NoSpaceError } from '@pinset/interface'
import { attempt, findSpaceRefusal, inBatches } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { CidSet } from './cid-set.ts'
import { dagPb } from './codecs/ipld-codecs.ts'
import { RAW } from './hashes.ts'

export interface DagSpaceComponents {
  /** Needs to be exact only if these bytes do not fit. Undefined: they fit, or the space is not known. */
  measure(bytes: number): Promise<IpfsStorage | undefined>
  /** Whether the node has all blocks of each DAG. */
  has(cids: readonly CID[]): Promise<readonly boolean[]>
  /** Gets a block from any source. Undefined: it has not come, so the DAG is not refused. */
  read(cid: CID): Promise<Uint8Array | undefined>
  /** Gets each better estimate of the bytes to fetch. It may be too high. */
  onEstimate?(bytes: number): void
}

/** A DAG and its declared size. */
interface Part {
  readonly cid: CID
  readonly bytes: number
}

/** The search ends after so many blocks or bytes in a row that link to nothing stored or repeated. */
const MAX_FRUITLESS = { blocks: 16, bytes: 1 << 20 }
const MAX_LINKS = 200_000

/** @returns undefined if the DAG fits, or its size is not known. */
export async function findDagRefusal(
  node: DagSpaceComponents,
  root: CID,
  { knownBytes, estimatedBytes, ignoresDeclared = false }: ExpectedSize = {},
): Promise<NoSpaceError | undefined> {
  const usesDeclared = root.code === dagPb.code && !ignoresDeclared
  let bytes = knownBytes ?? estimatedBytes
  if (bytes === undefined && usesDeclared) {
    const block = await node.read(root)
    bytes = block && sumDeclaredBytes(root, block)
  }
  if (bytes === undefined) return undefined

  node.onEstimate?.(bytes)
  const storage = await node.measure(bytes)
  if (storage === undefined || findSpaceRefusal(storage, bytes) === undefined) return undefined
  if ((await node.has([root]))[0] === true) return undefined

  const certain = findSpaceRefusal(storage, knownBytes ?? 0, root.code === RAW ? 0 : Infinity)
  return certain ?? (usesDeclared ? await searchTop(node, { cid: root, bytes }, storage) : undefined)
}

/** The size of a block and of the DAGs below it. Only dag-pb declares these, and nothing proves them. */
export function sumDeclaredBytes(cid: CID, block: Uint8Array): number {
  return readParts(cid, block).reduce((sum, { bytes }) => sum + bytes, block.length)
}

/**
 * Replaces the largest missing part with its links, until the rest fits. Below a block with only new links, it goes
 * deeper first. Otherwise, the tops of many similar folders would use up `MAX_FRUITLESS`.
 */
async function searchTop(
  node: DagSpaceComponents,
  root: Part,
  storage: IpfsStorage,
): Promise<NoSpaceError | undefined> {
  const seen = new CidSet()
  const unread = [root]
  const sum = { missingBytes: root.bytes, storedBytes: 0, links: 0 }
  let fruitless = { blocks: 0, bytes: 0 }
  let refusal: NoSpaceError | undefined
  let lastMissing = root

  for (let part = unread.pop(); part !== undefined; part = unread.pop()) {
    const block = await node.read(part.cid)
    if (block === undefined) return undefined

    const links = readParts(part.cid, block)
    const { missing, storedBytes } = await findMissing(
      node,
      links.filter(({ cid }) => seen.add(cid)),
    )
    sum.missingBytes += missing.reduce((all, { bytes }) => all + bytes, block.length) - part.bytes
    sum.storedBytes = Math.min(sum.storedBytes + storedBytes, storage.usedBytes)
    sum.links += links.length
    lastMissing = missing.at(-1) ?? lastMissing
    node.onEstimate?.(sum.missingBytes)

    refusal = findSpaceRefusal(storage, sum.missingBytes + sum.storedBytes, sum.storedBytes)
    if (refusal === undefined || sum.links > MAX_LINKS) break

    fruitless =
      missing.length < links.length
        ? { blocks: 0, bytes: 0 }
        : { blocks: fruitless.blocks + 1, bytes: fruitless.bytes + block.length }
    if (fruitless.blocks >= MAX_FRUITLESS.blocks || fruitless.bytes >= MAX_FRUITLESS.bytes) break

    const below = missing.filter(({ cid }) => cid.code === dagPb.code).sort((a, b) => a.bytes - b.bytes)
    for (const link of below) unread.push(link)
    if (fruitless.blocks === 0 || below.length === 0) unread.sort((a, b) => a.bytes - b.bytes)
  }

  // A DAG whose other blocks are lost needs no room, and the node may have the last copy of its stored part.
  const mayBeLost = refusal !== undefined && sum.storedBytes > 0
  return mayBeLost && (await node.read(lastMissing.cid)) === undefined ? undefined : refusal
}

async function findMissing(
  node: DagSpaceComponents,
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
