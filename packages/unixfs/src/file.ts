/** Builds the tree of a file. It keeps one chunk in memory, and the links of one node per level. */
import { sumBy } from '@pinset/model'

import type { BlockWriter, Built } from './blocks.ts'
import { chunksOf, type Content } from './chunks.ts'
import type { UnixfsNode } from './encode.ts'

const EMPTY = new Uint8Array()
/** A node of the trickle layout has this many subtrees of each depth. */
const TRICKLE_REPEATS = 4
/** For a smaller file, a second block takes too much time for the space that it may save. CIDs depend on this value. */
const MIN_SEPARATE_BYTES = 64 << 10

type Attributes = UnixfsNode['attributes']

interface Subtree extends Built {
  readonly fileBytes: number
}

/** Writes all blocks of a file, and returns its root, which has the attributes. */
export async function buildFile(writer: BlockWriter, content: Content, attributes: Attributes): Promise<Built> {
  const chunks = chunksOf(content, writer.settings.chunker)
  try {
    const tree = new FileTree(writer, chunks, (await chunks.next()).value)
    const isTrickle = writer.settings.layout === 'trickle'
    const { cid, dagBytes } = await (isTrickle ? tree.trickle(Infinity, attributes) : tree.balanced(attributes))
    return { cid, dagBytes }
  } finally {
    await chunks.return(undefined)
  }
}

class FileTree {
  readonly #writer: BlockWriter
  readonly #chunks: AsyncIterator<Uint8Array, undefined>
  /** The next chunk. Undefined at the end of the file. */
  #chunk: Uint8Array | undefined

  constructor(writer: BlockWriter, chunks: AsyncIterator<Uint8Array, undefined>, first: Uint8Array | undefined) {
    this.#writer = writer
    this.#chunks = chunks
    this.#chunk = first
  }

  /** All leaves have the same depth. The tree gets a new root whenever it is full. */
  async balanced(attributes: Attributes): Promise<Subtree> {
    const isSeparate = this.#separates(attributes)
    let root = await this.#firstLeaf(isSeparate ? undefined : attributes)
    if (isSeparate && this.#isAtEnd()) return await this.#parent([root], attributes)

    for (let depth = 1; this.#chunk !== undefined; depth += 1) {
      const children = await this.#fill([root], depth)
      root = await this.#parent(children, this.#isAtEnd() ? attributes : undefined)
    }
    return root
  }

  /** A node has leaves first, and then deeper and deeper subtrees. */
  async trickle(maxDepth: number, attributes?: Attributes): Promise<Subtree> {
    const children: Subtree[] = []
    while (children.length < this.#writer.settings.maxFileLinks && !this.#isAtEnd()) {
      children.push(await this.#leaf('raw'))
    }

    for (let depth = 1; depth < maxDepth && !this.#isAtEnd(); depth += 1) {
      for (let count = 0; count < TRICKLE_REPEATS && !this.#isAtEnd(); count += 1) {
        children.push(await this.trickle(depth))
      }
    }
    return await this.#parent(children, attributes)
  }

  /** Whether these attributes must stay out of the block of the next chunk. */
  #separates({ mtimeMs, mode }: Attributes = {}): boolean {
    if (mtimeMs === undefined && mode === undefined) return false
    return this.#writer.settings.separateAttributes && (this.#chunk ?? EMPTY).length >= MIN_SEPARATE_BYTES
  }

  #isAtEnd(): boolean {
    return this.#chunk === undefined
  }

  async #fill(children: Subtree[], depth: number): Promise<Subtree[]> {
    while (children.length < this.#writer.settings.maxFileLinks && !this.#isAtEnd()) {
      children.push(await (depth === 1 ? this.#leaf('file') : this.#parent(await this.#fill([], depth - 1))))
    }
    return children
  }

  /** The first leaf is the root if no other chunk follows. */
  async #firstLeaf(attributes: Attributes): Promise<Subtree> {
    if (attributes === undefined) return await this.#leaf('file')

    const data = Buffer.from(this.#chunk ?? EMPTY)
    this.#chunk = (await this.#chunks.next()).value
    const node = { type: 'file', data, fileBytes: data.length } as const
    return { ...(await this.#writer.node(this.#isAtEnd() ? { ...node, attributes } : node)), fileBytes: data.length }
  }

  async #leaf(type: 'file' | 'raw'): Promise<Subtree> {
    const data = this.#chunk ?? EMPTY
    const fileBytes = data.length
    const writer = this.#writer
    const { cid, dagBytes } = await (writer.settings.rawLeaves
      ? writer.raw(data)
      : writer.node({ type, data, fileBytes }))
    this.#chunk = (await this.#chunks.next()).value
    return { cid, dagBytes, fileBytes }
  }

  async #parent(children: readonly Subtree[], attributes?: Attributes): Promise<Subtree> {
    const links = children.map(({ cid, dagBytes }) => ({ name: EMPTY, cid, dagBytes }))
    const blockSizes = children.map((child) => child.fileBytes)
    const fileBytes = sumBy(blockSizes, (size) => size)
    return { ...(await this.#writer.node({ type: 'file', links, fileBytes, blockSizes, attributes })), fileBytes }
  }
}
