/** Reads the content of files. */
import { DAG_PB, DagWalk, type GetBlock, isBlockOf, MAX_BLOCK_BYTES, RAW } from '@pinset/dag'
import { varint } from 'multiformats'

import { decodeNode, type FileNode, type FilePart, UnixfsError, type UnixfsNode } from './decode-node.ts'
import { ExpansionLimit } from './expansion-limit.ts'

/** A part whose content begins at `start` in its file. */
export interface PlacedPart extends FilePart {
  readonly start: number
}

/**
 * Returns the same node, with the type of a file.
 *
 * @throws {UnixfsError} when the node is not a file.
 */
export function asFile(node: UnixfsNode): FileNode {
  if (node.kind !== 'file') throw new UnixfsError(`this dag node is a ${node.kind}`)
  return node
}

/**
 * Decodes the block of one part of a file.
 *
 * @throws {UnixfsError} when the block is not a file, or has another size than its parent says.
 */
export function decodePart({ cid, bytes }: FilePart, block: Uint8Array): FileNode {
  const node = decodeNode(cid, block)
  if (node.kind === 'file' && node.bytes === bytes) return node
  throw new UnixfsError(
    `block ${cid.toString()} does not fit into its file; the content is malformed, so add its files again`,
  )
}

/** The parts of a node whose content begins at `start`. Empty parts are left out. */
export function partsOf({ data, parts }: FileNode, start: number): PlacedPart[] {
  const placed: PlacedPart[] = []
  let offset = start + data.byteLength
  for (const { cid, bytes } of parts) {
    if (bytes > 0) {
      placed.push({ cid, bytes, start: offset })
      offset += bytes
    }
  }
  return placed
}

/** Whether this content gives the CID of the part, without a read. This works only for the usual forms of leaves. */
export function isContentOf({ cid }: FilePart, content: Uint8Array): boolean {
  if (cid.code === RAW) return isBlockOf(cid, content)
  if (cid.code !== DAG_PB || content.byteLength > MAX_BLOCK_BYTES) return false

  const number = (value: number): number[] => [...varint.encodeTo(value, new Uint8Array(varint.encodingLength(value)))]
  const size = number(content.byteLength)
  // The type is `File` in a balanced layout, and `Raw` in a trickle.
  return [2, 0].some((type) => {
    const head = [0x0a, ...number(4 + 2 * size.length + content.byteLength), 0x08, type, 0x12, ...size]
    return isBlockOf(cid, Buffer.concat([Uint8Array.from(head), content, Uint8Array.of(0x18, ...size)]))
  })
}

/**
 * Reads a file in order, a few blocks ahead of the consumer. `ipfs-unixfs-exporter` has no such limit.
 *
 * @param range - in bytes; `end` is exclusive.
 * @param limit - has counted the first block already.
 * @throws {DagLimitError} when the file needs too much memory or work.
 * @throws {UnixfsError} when a part does not fit into the file.
 */
export async function* readFile(
  getBlock: GetBlock,
  file: FileNode,
  range: { readonly start: number; readonly end: number } = { start: 0, end: file.bytes },
  limit = ExpansionLimit.after(file),
): AsyncGenerator<Uint8Array> {
  using walk = new DagWalk<PlacedPart>(getBlock)
  for (let node = file, start = 0; ;) {
    const wanted = node.data.subarray(Math.max(0, range.start - start), Math.max(0, range.end - start))
    walk.add(partsOf(node, start).filter((part) => part.start < range.end && part.start + part.bytes > range.start))
    if (wanted.byteLength > 0) yield wanted

    const next = await walk.next()
    if (next === undefined) return
    node = decodePart(next.step, next.block)
    limit.check(next.step.cid, node)
    start = next.step.start
  }
}
