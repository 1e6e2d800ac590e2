/**
 * Finds which bytes some DAGs share. It reads each part of the graph once, however many roots lead to it. Then each
 * part passes its roots on to its children, after all its parents have done so.
 */
import { type AbortOptions, InvalidRequestError, MAX_OVERLAP_ROOTS, type OverlapGroup } from '@pinset/interface'
import { isSliceOver, pause } from '@pinset/resources'

/** A block. It may include blocks below it that are no roots, and to which no other part links. */
export interface DagPart<Key> {
  readonly bytes: number
  readonly links: Iterable<Key>
}

export interface OverlapOptions<Key> extends AbortOptions {
  /** A missing block has neither bytes nor links. */
  readonly read: (key: Key) => Promise<DagPart<Key>>
  readonly parallelReads: number
}

interface Vertex {
  bytes: number
  children: readonly Vertex[]
  /** The links to this vertex that have not passed their roots on. */
  waitingLinks: number
  roots: RootSet
}

/** One bit for each root. Many vertices share one object. */
interface RootSet {
  readonly bits: bigint
}

const NO_ROOTS: RootSet = { bits: 0n }
const NO_CHILDREN: readonly Vertex[] = []
/** The memory of the graph, with estimates for its parts. */
const MEMORY = { maxBytes: 128 << 20, vertexBytes: 200, linkBytes: 8 }
/** The JSON of the shared groups has to fit into one message between members. */
const RESULT = { maxBytes: 768 << 10, groupBytes: 40, rootBytes: 5 }

/**
 * See `IpfsCopies.overlap`.
 *
 * @param roots - undefined for a root that is known to be missing.
 * @throws {InvalidRequestError} when there are too many roots or parts.
 */
export async function measureOverlap<Key extends number | string>(
  roots: readonly (Key | undefined)[],
  options: OverlapOptions<Key>,
): Promise<readonly OverlapGroup[]> {
  if (roots.length > MAX_OVERLAP_ROOTS) throw tooLarge()

  const tops = await readGraph(roots, options)
  return await listGroups(await sumByRoots(tops, options))
}

/** @returns the vertices without parents. */
async function readGraph<Key>(roots: readonly (Key | undefined)[], options: OverlapOptions<Key>): Promise<Vertex[]> {
  const { read, parallelReads, signal } = options
  const vertices = new Map<Key, Vertex>()
  const unread: Key[] = []
  let links = 0

  const vertexOf = (key: Key): Vertex => {
    const known = vertices.get(key)
    if (known !== undefined) return known

    const vertex = { bytes: 0, children: NO_CHILDREN, waitingLinks: 0, roots: NO_ROOTS }
    vertices.set(key, vertex)
    unread.push(key)
    return vertex
  }
  const visit = async (key: Key): Promise<void> => {
    const [vertex, part] = [vertexOf(key), await read(key)]
    vertex.bytes = part.bytes
    vertex.children = [...part.links].map(vertexOf)
    for (const child of vertex.children) child.waitingLinks += 1
    links += vertex.children.length
  }

  for (const [at, key] of roots.entries()) {
    if (key === undefined) continue
    const vertex = vertexOf(key)
    vertex.roots = { bits: vertex.roots.bits | (1n << BigInt(at)) }
  }
  const ofRoots = [...vertices.values()]

  while (unread.length > 0) {
    if (isSliceOver()) await pause()
    signal?.throwIfAborted()
    await Promise.all(unread.splice(-parallelReads).map(visit))
    if (vertices.size * MEMORY.vertexBytes + links * MEMORY.linkBytes > MEMORY.maxBytes) throw tooLarge()
  }
  return ofRoots.filter(({ waitingLinks }) => waitingLinks === 0)
}

/** @returns the bytes of each set of roots, by its bits in hexadecimal. */
async function sumByRoots(ready: Vertex[], { signal }: AbortOptions): Promise<ReadonlyMap<string, number>> {
  const sums = new Map<string, number>()
  for (let vertex = ready.pop(); vertex !== undefined; vertex = ready.pop()) {
    if (isSliceOver()) await pause()
    signal?.throwIfAborted()

    const { bytes, children, roots } = vertex
    const key = roots.bits.toString(16)
    if (bytes > 0) sums.set(key, (sums.get(key) ?? 0) + bytes)

    const unions = new Map([[NO_ROOTS, roots]])
    for (const child of children) {
      const union = unions.get(child.roots) ?? { bits: child.roots.bits | roots.bits }
      unions.set(child.roots, union)
      child.roots = union
      child.waitingLinks -= 1
      if (child.waitingLinks === 0) ready.push(child)
    }
  }
  return sums
}

/** The bytes of a group that does not fit into the result count once for each of its roots. */
async function listGroups(sums: ReadonlyMap<string, number>): Promise<readonly OverlapGroup[]> {
  const shared: OverlapGroup[] = []
  const own = new Map<number, number>()
  let resultBytes = 0

  for (const [key, bytes] of [...sums].sort(([, a], [, b]) => b - a)) {
    if (isSliceOver()) await pause()

    const roots = listBits(BigInt(`0x${key}`))
    if (roots.length > 1) resultBytes += RESULT.groupBytes + roots.length * RESULT.rootBytes
    if (roots.length > 1 && resultBytes <= RESULT.maxBytes) {
      shared.push({ roots, bytes })
    } else {
      for (const root of roots) own.set(root, (own.get(root) ?? 0) + bytes)
    }
  }
  return [...shared, ...Array.from(own, ([root, bytes]) => ({ roots: [root], bytes }))]
}

function listBits(bits: bigint): number[] {
  const digits = bits.toString(2)
  return Array.from(digits.matchAll(/1/gu), ({ index }) => digits.length - 1 - index).toReversed()
}

function tooLarge(): InvalidRequestError {
  return new InvalidRequestError('this content has too many blocks to compare; compare fewer roots at a time')
}
