/** How files are cut into blocks. The texts are those of `ipfs add --chunker`. */
import { InvalidRequestError } from '@pinset/interface'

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
  if (text === 'default') return { kind: 'size', bytes: DEFAULT_BYTES }
  if (text === 'buzhash') return { kind: 'buzhash' }

  const [, kind, numbers = ''] = /^(size|rabin)((?:-\d{1,7})*)$/.exec(text) ?? []
  const sizes = numbers.split('-').slice(1).map(Number)
  const chunker = kind === 'rabin' ? toRabinChunker(sizes) : toSizeChunker(sizes)
  if (chunker !== undefined) return chunker

  throw new InvalidRequestError(
    `unrecognized chunker option: ${text.slice(0, 80)}; use size-N, rabin-MIN-AVG-MAX, rabin-AVG or buzhash, with sizes up to ${MAX_BYTES}`,
  )
}

function toSizeChunker([bytes = 0, ...rest]: readonly number[]): Chunker | undefined {
  return rest.length === 0 && bytes > 0 && bytes <= MAX_BYTES ? { kind: 'size', bytes } : undefined
}

function toRabinChunker(sizes: readonly number[]): Chunker | undefined {
  if (sizes.length === 2 || sizes.length > 3) return undefined

  const [only = DEFAULT_BYTES] = sizes
  const [min = 0, average = 0, max = 0] =
    sizes.length === 3 ? sizes : [Math.floor(only / 3), only, Math.floor(only * 1.5)]
  const isOrdered = min < average && average < max
  return isOrdered && min >= MIN_RABIN_BYTES && max <= MAX_BYTES ? { kind: 'rabin', min, average, max } : undefined
}
