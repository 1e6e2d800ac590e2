/** How files are cut into blocks. The texts are those of `ipfs add --chunker`. */
import { InvalidRequestError } from './errors.ts'

/** How a file is cut into blocks. All sizes are bytes. */
export type Chunker =
  /** Blocks of one size. */
  | { readonly kind: 'size'; readonly bytes: number }
  /**
   * The content decides where a block ends, so a file that has changed a little still shares most blocks with its old
   * version.
   */
  | { readonly kind: 'rabin'; readonly min: number; readonly average: number; readonly max: number }
  | { readonly kind: 'buzhash' }

/** Other IPFS nodes accept blocks of 2 MiB. A block of a file can have a frame of some bytes around its content. */
const MAX_BYTES = 2 * 1024 * 1024 - 256
const DEFAULT_BYTES = 262_144
const MIN_RABIN_BYTES = 16

/**
 * Parses `size-N`, `rabin-MIN-AVG-MAX`, `rabin-AVG`, `buzhash` or `default`.
 *
 * @example
 *   parseChunker('size-1024') // { kind: 'size', bytes: 1024 }
 *
 * @throws {InvalidRequestError} when the text has another form, or a size is out of range.
 */
export function parseChunker(text: string): Chunker {
  const [, kind, numbers = ''] = /^(default|size|rabin|buzhash)((?:-\d{1,7})*)$/.exec(text) ?? []
  const sizes = numbers.split('-').slice(1).map(Number)
  const [first = DEFAULT_BYTES, average = 0, max = 0] = sizes
  if (text === 'default') return { kind: 'size', bytes: DEFAULT_BYTES }
  if (text === 'buzhash') return { kind: 'buzhash' }
  if (kind === 'size' && sizes.length === 1 && first > 0 && first <= MAX_BYTES) return { kind, bytes: first }
  if (kind === 'rabin' && [0, 1, 3].includes(sizes.length)) {
    const chunker: Chunker & { readonly kind: 'rabin' } =
      sizes.length === 3
        ? { kind, min: first, average, max }
        : { kind, min: Math.floor(first / 3), average: first, max: first + Math.floor(first / 2) }
    const isOrdered = chunker.min < chunker.average && chunker.average < chunker.max
    if (isOrdered && chunker.min >= MIN_RABIN_BYTES && chunker.max <= MAX_BYTES) return chunker
  }
  throw new InvalidRequestError(
    `unrecognized chunker option: ${text.slice(0, 80)}; use size-N, rabin-MIN-AVG-MAX, rabin-AVG or buzhash, with sizes up to ${MAX_BYTES}`,
  )
}
