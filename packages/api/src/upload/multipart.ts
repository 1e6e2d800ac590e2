/**
 * Reads multipart/form-data as a stream of parts (RFC 7578, RFC 2046 §5.1).
 *
 * The parser is Dicer from `@fastify/busboy`. It gets the next chunk only when the reader needs it, so it holds at most
 * one chunk. The class `Busboy` would read ahead without a limit, and would silently skip each part that is not a field
 * of a form.
 *
 * - A part must be read before the next part. The rest of an unread part is skipped.
 * - An upload without its closing boundary is refused as incomplete.
 *
 * This module needs the `Buffer` of Node.js.
 */
import { Dicer } from '@fastify/busboy'
import { InvalidRequestError } from '@pinset/interface'
import { pathFromBytes } from '@pinset/model'
import type { Readable } from 'node:stream'

/** A file or a directory of an upload. */
export interface Part {
  /** Names in lower case. */
  readonly headers: ReadonlyMap<string, string>
  /** Readable once, and only until the next part is requested. */
  readonly body: AsyncIterable<Uint8Array>
}

/** For all headers of one part. */
const MAX_HEADER_BYTES = 16_384
const MAX_HEADERS = 32
const MAX_PREAMBLE_BYTES = 65_536
const MAX_EPILOGUE_BYTES = 65_536
/** RFC 2046 allows spaces after a boundary. The parser keeps them in memory until their line ends. */
const MAX_PADDING_BYTES = 1024

/** The values of each header, with one character for each byte. */
type RawHeaders = Readonly<Record<string, readonly string[]>>

/**
 * Returns the boundary from the header `Content-Type`.
 *
 * @throws {InvalidRequestError} when the content type is not multipart/form-data with a boundary.
 */
export function boundaryOf(contentType: string | undefined): string {
  const match = /^multipart\/form-data\s*;(?:.*;)?\s*boundary=(?:"([^"]+)"|([^\s;]+))/iu.exec(contentType ?? '')
  const boundary = match?.[1] ?? match?.[2]
  if (boundary === undefined || boundary.length > 200) {
    throw new InvalidRequestError('send files as multipart/form-data, for example `curl -F file=@cat.jpg …/add`')
  }
  return boundary
}

/**
 * Yields the parts of `source`, and closes `source` at the end.
 *
 * @throws {InvalidRequestError} when the upload is malformed or incomplete, or has more than `maxParts` parts.
 */
export async function* multipartParts(
  source: AsyncIterable<Uint8Array>,
  boundary: string,
  { maxParts }: { readonly maxParts: number },
): AsyncGenerator<Part> {
  const chunks = source[Symbol.asyncIterator]()
  const queue: { readonly stream: Readable; headers?: RawHeaders }[] = []
  let isComplete = false
  let hasSourceEnded = false

  // With this buffer size, the parser never pauses: `write()` parses the whole chunk at once.
  const config = { boundary, partHwm: 2 ** 30 }
  const parser = new Dicer(config)
  refuseMalformedLines(parser)
  const checkPreamble = watchPreamble(parser, boundary)
  parser.on('finish', () => {
    isComplete = true
  })
  parser.on('part', (stream) => {
    const part: (typeof queue)[number] = { stream }
    stream.on('header', (headers) => {
      part.headers = headers as RawHeaders
    })
    queue.push(part)
  })

  /** Parses the next chunk, and returns its size in bytes. */
  const feed = async (): Promise<number> => {
    if (hasSourceEnded) throw incomplete()

    const next = await chunks.next()
    if (next.done === true) {
      hasSourceEnded = true
      closeUpload(parser)
      return 0
    }

    parser.write(next.value)
    checkPreamble()
    return next.value.length
  }

  /** Waits for the end of the source, unless much text follows the closing boundary. */
  const skipEpilogue = async (): Promise<void> => {
    for (let bytes = 0; bytes <= MAX_EPILOGUE_BYTES; bytes += await feed()) {
      if (hasSourceEnded) return
    }
  }

  try {
    for (let count = 0; ; count += 1) {
      for (let bytes = 0; queue[0]?.headers === undefined; bytes += await feed()) {
        if (isComplete && queue.length === 0) return await skipEpilogue()
        if (isComplete || queue.length > 1) throw malformed('bad part headers')
        if (queue.length === 1 && bytes > MAX_HEADER_BYTES) throw malformed('the headers of a part are too long')
        if (bytes > MAX_PREAMBLE_BYTES) throw malformed('no boundary found')
      }
      if (count >= maxParts) throw new InvalidRequestError(`the upload has more than ${maxParts} parts`)

      const { stream, headers } = queue[0]
      queue.shift()
      const body = readPart(stream, feed)
      // Without `return`, a reader that stops early does not end the body, so the rest can be skipped.
      yield { headers: decodeHeaders(headers), body: { [Symbol.asyncIterator]: () => ({ next: () => body.next() }) } }
      while ((await body.next()).done !== true) {
        // Skips the unread rest of the part.
      }
    }
  } finally {
    await chunks.return?.()
  }
}

/**
 * Dicer accepts the closing boundary only after a CRLF, which is optional (RFC 2046 §5.1.1). So this adds one.
 * `Dicer.end()` would report the result only after the last part has been read.
 *
 * @throws {InvalidRequestError} when the upload has no closing boundary.
 */
function closeUpload(parser: Dicer): void {
  parser.write('\r\n')
  if (Reflect.get(parser, '_finished') !== true) throw incomplete()
}

/**
 * Dicer accepts some malformed lines. It adds an indented line to the header before it, and it takes a boundary with a
 * bad line end for content. A file could so lose its beginning, or be joined with the next one. This patch uses private
 * members, so the library has an exact version.
 *
 * @throws {Error} when a private member that this module uses is missing.
 */
function refuseMalformedLines(parser: Dicer): void {
  const headerParser = Object(Reflect.get(parser, '_hparser')) as { readonly buffer: string }
  const parse: unknown = Reflect.get(headerParser, '_parseHeader')
  const hasMembers = '_finished' in parser && '_flushInvalidBoundary' in parser
  if (!hasMembers || typeof parse !== 'function' || typeof headerParser.buffer !== 'string') {
    throw new Error('Pinset cannot check uploads with this version of @fastify/busboy; install Pinset again')
  }

  Reflect.set(headerParser, '_parseHeader', () => {
    const lines = headerParser.buffer.split('\r\n')
    if (!lines.every((line) => /^[^:\r\n]+:[^\r\n]*$/u.test(line))) throw malformed('bad part headers')
    return parse.call(headerParser) as boolean
  })

  Reflect.set(parser, '_flushInvalidBoundary', () => {
    throw malformed('a boundary must end with CRLF, and must not appear in a file')
  })
}

/**
 * Dicer skips the preamble, which is the text before the first boundary. If no CRLF comes before that boundary, Dicer
 * would skip the first file too.
 *
 * @returns a function to call after each chunk. It throws `InvalidRequestError` when the preamble has a boundary.
 */
function watchPreamble(parser: Dicer, boundary: string): () => void {
  const marker = `--${boundary}`
  let preamble: Readable | undefined
  let recentText = ''
  parser.on('preamble', (stream) => {
    preamble = stream
  })

  return () => {
    if (preamble === undefined) return

    while (preamble.readableLength > 0) {
      recentText = recentText.slice(-marker.length) + (preamble.read() as Buffer).toString('latin1')
      if (recentText.includes(marker)) throw malformed('the first boundary must begin the upload, or follow a CRLF')
    }
  }
}

async function* readPart(stream: Readable, feed: () => Promise<number>): AsyncGenerator<Uint8Array> {
  // The bytes that the parser has got since it last produced data.
  let heldBytes = 0
  for (;;) {
    const chunk = stream.read() as Buffer | null
    if (chunk !== null) {
      heldBytes = 0
      yield chunk
      continue
    }

    // A stream reports its end in the tick after the last read.
    await new Promise((resolve) => process.nextTick(resolve))
    if (stream.readableEnded) return
    if (heldBytes > MAX_PADDING_BYTES) throw malformed('the line of a boundary is too long')
    heldBytes += await feed()
  }
}

function decodeHeaders(raw: RawHeaders): Map<string, string> {
  const lines = Object.entries(raw).flatMap(([name, values]) => values.map((value) => [name, value] as const))
  if (lines.length === 0 || lines.length > MAX_HEADERS) throw malformed('bad part headers')
  if (lines.flat().join('').length > MAX_HEADER_BYTES) throw malformed('the headers of a part are too long')
  return new Map(lines.map(([name, value]) => [name.trim(), pathFromBytes(Buffer.from(value, 'latin1')).trim()]))
}

function incomplete(): InvalidRequestError {
  return new InvalidRequestError('the upload ended before its closing boundary; send it again')
}

function malformed(reason: string): InvalidRequestError {
  return new InvalidRequestError(`the upload is malformed: ${reason}`)
}
