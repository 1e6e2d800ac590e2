/**
 * Reads multipart/form-data as a stream of parts (RFC 7578, RFC 2046 §5.1).
 *
 * The usual libraries do not limit their memory. This module keeps at most one chunk of the source and the headers of one part.
 *
 * - A part must be read before the next part. The rest of an unread part is skipped.
 * - An upload without its closing boundary is refused as incomplete.
 *
 * This module needs the `Buffer` of Node.js.
 */
import { InvalidRequestError } from '@pinset/interface'

export interface Part {
  /** Names in lower case. */
  readonly headers: ReadonlyMap<string, string>
  /** Readable once, and only until the next part is requested. */
  readonly body: AsyncIterable<Uint8Array>
}

const MAX_HEADER_LINE_BYTES = 8192
const MAX_HEADERS = 32
const MAX_PREAMBLE_BYTES = 65_536
const CRLF = '\r\n'

/** @throws {InvalidRequestError} when the content type is not multipart/form-data with a boundary. */
export function boundaryOf(contentType: string | undefined): string {
  const match = /^multipart\/form-data\s*;(?:.*;)?\s*boundary=(?:"([^"]+)"|([^\s;]+))/iu.exec(contentType ?? '')
  const boundary = match?.[1] ?? match?.[2]
  if (boundary === undefined || boundary.length > 200) {
    throw new InvalidRequestError('send files as multipart/form-data, for example `curl -F file=@cat.jpg …/add`')
  }
  return boundary
}

export async function* multipartParts(
  source: AsyncIterable<Uint8Array>,
  boundary: string,
  { maxParts }: { readonly maxParts: number },
): AsyncGenerator<Part> {
  const reader = new DelimitedReader(source)
  const delimiter = Buffer.from(`\r\n--${boundary}`)
  try {
    await reader.skipUntil(delimiter, MAX_PREAMBLE_BYTES)
    for (let parts = 0; ; parts += 1) {
      const rest = await reader.line()
      if (rest.startsWith('--')) return
      if (rest.trim() !== '') throw new InvalidRequestError('the upload is malformed: text after a boundary')
      if (parts >= maxParts) throw new InvalidRequestError(`the upload has more than ${maxParts} parts`)
      const headers = await readHeaders(reader)
      const body = reader.until(delimiter)
      // Without `return`, a reader that stops early does not end the body, so the rest can be skipped.
      yield { headers, body: { [Symbol.asyncIterator]: () => ({ next: () => body.next() }) } }
      while ((await body.next()).done !== true);
    }
  } finally {
    await reader.close()
  }
}

async function readHeaders(reader: DelimitedReader): Promise<Map<string, string>> {
  const headers = new Map<string, string>()
  for (;;) {
    const line = await reader.line()
    if (line === '') return headers
    const colon = line.indexOf(':')
    if (colon <= 0 || headers.size >= MAX_HEADERS)
      throw new InvalidRequestError('the upload is malformed: bad part headers')
    headers.set(line.slice(0, colon).trim().toLowerCase(), line.slice(colon + 1).trim())
  }
}

/** Reads up to delimiters. Keeps at most one chunk of the source. */
class DelimitedReader {
  readonly #source: AsyncIterator<Uint8Array>
  /** With a line end in front, the first boundary looks like the others. */
  #held: Buffer = Buffer.from(CRLF)
  #ended = false

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]()
  }

  /** The text up to the next line end. After the closing boundary, the end of the upload counts as a line end. */
  async line(): Promise<string> {
    for (;;) {
      const at = this.#held.indexOf(CRLF)
      if (at > MAX_HEADER_LINE_BYTES || (at < 0 && this.#held.length > MAX_HEADER_LINE_BYTES)) {
        throw new InvalidRequestError('the upload is malformed: a header line is too long')
      }
      if (at >= 0) return this.#take(at, CRLF.length).toString('utf8')
      if (this.#held.length >= 2 && this.#held.subarray(0, 2).toString('latin1') === '--') return '--'
      if (!(await this.#more())) throw brokenOff()
    }
  }

  async skipUntil(delimiter: Buffer, maxBytes: number): Promise<void> {
    let skipped = 0
    for await (const chunk of this.until(delimiter)) {
      skipped += chunk.length
      if (skipped > maxBytes) throw new InvalidRequestError('the upload is malformed: no boundary found')
    }
  }

  /** Yields everything before the delimiter, and drops the delimiter. */
  async *until(delimiter: Buffer): AsyncGenerator<Uint8Array> {
    for (;;) {
      const at = this.#held.indexOf(delimiter)
      if (at >= 0) {
        const last = this.#take(at, delimiter.length)
        if (last.length > 0) yield last
        return
      }
      // The chunk may end with the beginning of the delimiter.
      const start = this.#held.indexOf(delimiter.subarray(0, 1), Math.max(0, this.#held.length - delimiter.length + 1))
      const safe = start < 0 ? this.#held.length : start
      if (safe > 0) yield this.#take(safe, 0)
      if (!(await this.#more())) throw brokenOff()
    }
  }

  async close(): Promise<void> {
    await this.#source.return?.()
  }

  #take(length: number, skip: number): Buffer {
    const taken = this.#held.subarray(0, length)
    this.#held = this.#held.subarray(length + skip)
    return taken
  }

  async #more(): Promise<boolean> {
    if (this.#ended) return false
    const next = await this.#source.next()
    if (next.done === true) {
      this.#ended = true
      return false
    }
    const { buffer, byteOffset, byteLength } = next.value
    this.#held =
      this.#held.length === 0 ? Buffer.from(buffer, byteOffset, byteLength) : Buffer.concat([this.#held, next.value])
    return true
  }
}

function brokenOff(): InvalidRequestError {
  return new InvalidRequestError('the upload ended before its closing boundary; send it again')
}
