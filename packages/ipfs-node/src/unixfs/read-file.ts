/**
 * Reads a range of a UnixFS file in order.
 *
 * It reads at most `READ_AHEAD` blocks ahead of the consumer. `ipfs-unixfs-exporter` has no such limit.
 */
import { decode as decodeDagPb } from '@ipld/dag-pb'
import { DAG_PB, RAW } from '@pinset/dag'
import { UnixFS } from 'ipfs-unixfs'
import type { CID } from 'multiformats/cid'

import { NodeError } from '../errors.ts'

const READ_AHEAD = 16

export type GetBlock = (cid: CID) => Promise<Uint8Array>

/** A block of the file. Its content begins at `start`. */
interface Part {
  readonly cid: CID
  readonly start: number
  bytes?: Promise<Uint8Array>
}

interface FileBlock {
  readonly data: Uint8Array
  readonly children: readonly { readonly cid: CID; readonly bytes: number }[]
}

/** The size of a file in bytes. */
export function fileSize(cid: CID, block: Uint8Array): number {
  const { data, children } = decodeFileBlock(cid, block)
  return children.reduce((sum, child) => sum + child.bytes, data.byteLength)
}

/** @param range - `end` is exclusive. */
export async function* readFile(
  getBlock: GetBlock,
  root: CID,
  range: { readonly start: number; readonly end: number },
): AsyncGenerator<Uint8Array> {
  /** Parts that are still to be read. The last element is the next part. */
  const stack: Part[] = [{ cid: root, start: 0 }]
  for (;;) {
    for (const ahead of stack.slice(-READ_AHEAD)) {
      ahead.bytes ??= getBlock(ahead.cid)
      ahead.bytes.catch(() => {}) // Avoid an unhandled rejection. The error is thrown below when the block is needed.
    }
    const part = stack.pop()
    if (part?.bytes === undefined) return
    const { data, children } = decodeFileBlock(part.cid, await part.bytes)
    const wanted = data.subarray(Math.max(0, range.start - part.start), Math.max(0, range.end - part.start))
    if (wanted.byteLength > 0) yield wanted
    const below: Part[] = []
    let start = part.start + data.byteLength
    for (const { cid, bytes } of children) {
      if (start < range.end && start + bytes > range.start) below.push({ cid, start })
      start += bytes
    }
    stack.push(...below.toReversed())
  }
}

function decodeFileBlock(cid: CID, block: Uint8Array): FileBlock {
  if (cid.code === RAW) return { data: block, children: [] }
  if (cid.code !== DAG_PB) throw new NodeError('this dag node is not a file')
  const { Data, Links } = decodeDagPb(block)
  const file = decodeUnixfs(cid, Data)
  if (file.isDirectory()) throw new NodeError('this dag node is a directory')
  if (file.type !== 'file' && file.type !== 'raw') throw new NodeError(`this dag node is a ${file.type}`)
  if (file.blockSizes.length !== Links.length)
    throw new NodeError(
      `block ${cid.toString()} does not tell the size of each part of its file; the content is damaged`,
    )
  const children = Links.map((link, index) => ({ cid: link.Hash, bytes: Number(file.blockSizes[index]) }))
  return { data: file.data ?? new Uint8Array(0), children }
}

export function decodeUnixfs(cid: CID, data: Uint8Array | undefined): UnixFS {
  try {
    if (data === undefined) throw new Error('there is no data')
    return UnixFS.unmarshal(data)
  } catch (cause) {
    throw new NodeError(`block ${cid.toString()} is not part of a file or directory`, { cause })
  }
}
