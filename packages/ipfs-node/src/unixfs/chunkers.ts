import { type Chunker as ChunkerOption, parseChunker } from '@pinset/interface'
import type { Chunker } from 'ipfs-unixfs-importer/chunker'
import { fixedSize } from 'ipfs-unixfs-importer/chunker'

import { buzhash } from './buzhash.ts'
import { rabin } from './rabin.ts'

/** The function that cuts a file into blocks. @param text - an option of `ipfs add --chunker`. @throws {InvalidRequestError} */
export function chunkerOf(text: string): Chunker {
  const option: ChunkerOption = parseChunker(text)
  if (option.kind === 'size') return fixedSize({ chunkSize: option.bytes })
  return orEmpty(option.kind === 'rabin' ? (source) => rabin(source, option) : buzhash)
}

/** An empty file has one empty block. */
function orEmpty(chunker: Chunker): Chunker {
  return async function* (source) {
    let isEmpty = true
    for await (const chunk of chunker(source)) {
      isEmpty = false
      yield chunk
    }
    if (isEmpty) yield new Uint8Array()
  }
}
