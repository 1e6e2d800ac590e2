import { CarBufferWriter } from '@ipld/car'
import type { Block } from '@pinset/dag'
import type { AddEntry } from '@pinset/interface'
import { CID } from 'multiformats/cid'

/** No node has this block. */
export const MISSING = CID.parse('bafkreibzexyfioywq4mdicrl3rjnj24c6nlciamuonzr4dlcwjpsg7wkqm')

export function file(path: string, ...parts: readonly (Uint8Array | string)[]): AddEntry {
  return { path, content: streamOf(parts.map((part) => (typeof part === 'string' ? Buffer.from(part) : part))) }
}

export async function* streamOf<T>(items: Iterable<T>): AsyncGenerator<T> {
  yield* items
}

export async function collect<T>(source: AsyncIterable<T>): Promise<T[]> {
  const items: T[] = []
  for await (const item of source) items.push(item)
  return items
}

export function must<T>(value: T | undefined): T {
  if (value === undefined) throw new Error('there is no such item')
  return value
}

/** Pseudo-random bytes that are the same in every run. */
export function bytesOf(length: number, seed: number): Buffer {
  const bytes = Buffer.alloc(length)
  let state = (seed * 2_654_435_761 + 1) >>> 0
  for (let i = 0; i + 4 <= length; i += 4) {
    state ^= state << 13
    state ^= state >>> 17
    state ^= state << 5
    bytes.writeUInt32LE(state >>> 0, i)
  }
  return bytes
}

export function carOf(roots: readonly Pick<Block, 'cid'>[], blocks: readonly Block[]): Buffer {
  const cids = roots.map(({ cid }) => cid)
  const bytes = blocks.reduce(
    (sum, block) => sum + CarBufferWriter.blockLength(block),
    CarBufferWriter.headerLength({ roots: cids }),
  )
  const writer = CarBufferWriter.createWriter(new ArrayBuffer(bytes), { roots: cids })
  for (const block of blocks) writer.write(block)
  return Buffer.from(writer.close())
}
