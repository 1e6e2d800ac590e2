/** A line of a stream of text. */
export interface Line {
  /** Without white space at both ends, and never empty. */
  readonly text: string
  /** The first line is 1. Empty lines count, too. */
  readonly line: number
  /** False for a last line without a line break. The stream may have been cut off in this line. */
  readonly isComplete: boolean
}

/** The options of `readLines`. */
export interface ReadLinesOptions {
  /** The limit for one line, in UTF-16 code units. */
  readonly maxCharacters: number
  /**
   * Refuse bytes that are not UTF-8, instead of replacing them with U+FFFD.
   *
   * @default false
   */
  readonly isStrict?: boolean
  /** Creates the error for a problem such as `line 3 is longer than 1024 characters`. */
  readonly toError: (problem: string) => Error
}

/**
 * Splits UTF-8 into lines, for NDJSON, server-sent events and lists of CIDs. Skips empty lines. Reads the next chunk
 * only when the caller needs it.
 *
 * @example
 *   const lines = readLines(response.body, { maxCharacters: 1024, toError: (problem) => new Error(problem) })
 *   for await (const { text } of lines) console.log(JSON.parse(text))
 *
 * @throws the result of `toError` for a line that is too long or not UTF-8. Errors of `chunks` pass unchanged.
 * @see https://github.com/ndjson/ndjson-spec
 */
export async function* readLines(chunks: AsyncIterable<Uint8Array>, options: ReadLinesOptions): AsyncGenerator<Line> {
  for await (const lines of readLineBatches(chunks, options)) {
    for (const line of lines) yield line
  }
}

/** Like `readLines`, but yields the lines of each chunk together, which is faster for long lists. No batch is empty. */
export async function* readLineBatches(
  chunks: AsyncIterable<Uint8Array>,
  { maxCharacters, isStrict = false, toError }: ReadLinesOptions,
): AsyncGenerator<readonly Line[]> {
  const decoder = new TextDecoder('utf-8', { fatal: isStrict })
  let line = 1
  let pending = ''

  const decode = (chunk?: Uint8Array): string => {
    try {
      return decoder.decode(chunk, { stream: chunk !== undefined })
    } catch {
      throw toError(`line ${line} or a later one is not text in UTF-8`)
    }
  }
  const checkLength = (): void => {
    if (pending.length > maxCharacters) throw toError(`line ${line} is longer than ${maxCharacters} characters`)
  }

  for await (const chunk of chunks) {
    const lines: Line[] = []
    const parts = decode(chunk).split('\n')
    for (const [at, part] of parts.entries()) {
      pending += part
      if (at === parts.length - 1 || pending.length > maxCharacters) break

      const text = pending.trim()
      if (text !== '') lines.push({ text, line, isComplete: true })
      pending = ''
      line += 1
    }

    if (lines.length > 0) yield lines
    checkLength()
  }

  pending += decode()
  checkLength()
  if (pending.trim() !== '') yield [{ text: pending.trim(), line, isComplete: false }]
}
