/** The bodies of uploads. The usual body is a stream that reads its source while it is sent. */
import { PIN_REQUEST, toCid } from '@pinset/endpoints'
import { type AddSource, type AddSourceEntry, CAR_TYPE, DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { encodeUpload, entriesFromSource, partHead, pathToBytes } from '@pinset/model'

import type { PinListSource } from './options.ts'

const CHUNK_CHARACTERS = 65_536

/** The body of a request. */
export interface Upload {
  /** The header `Content-Type`. */
  readonly type: string
  readonly body: string | Blob | ReadableStream<Uint8Array>
  /** The files of the body that have the size 0. */
  readonly emptyFiles?: readonly { readonly path: string; readonly content: Blob }[]
  /** The error of the source, if any. `fetch` hides this error behind its own. */
  failure?: unknown
}

/** The stream pulls the chunks. Cancelling the stream closes the source. */
export function streamUpload(type: string, source: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Upload {
  const chunks = nonEmpty(source)
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    try {
      const next = await chunks.next()
      if (next.done === true) controller.close()
      else controller.enqueue(next.value)
    } catch (error) {
      upload.failure = error
      throw error
    }
  }

  const cancel = async (): Promise<void> => {
    await chunks.return(undefined)
  }

  const upload: Upload = { type, body: new ReadableStream({ pull, cancel }, { highWaterMark: 0 }) }
  return upload
}

export function carUpload(car: Blob | Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Upload {
  return car instanceof Blob ? { type: CAR_TYPE, body: car } : streamUpload(CAR_TYPE, car)
}

/**
 * Chromium sends a stream only over HTTP/2, and other browsers never. So a browser first reads the stream into a
 * `Blob`, which it may keep on disk.
 *
 * @throws {Error} when a file of the size 0 cannot be read, or is not empty.
 */
export async function prepareBody(upload: Upload, signal: AbortSignal | undefined): Promise<Upload['body']> {
  const { body, emptyFiles = [] } = upload

  // Chromium may give the size 0 to a file that it cannot open. Then it sends this file as empty, without an error.
  for (const { path, content } of emptyFiles) {
    signal?.throwIfAborted()
    const { byteLength } = await content.arrayBuffer()
    if (byteLength > 0) throw new Error(`the browser could not read ${path} for a moment; repeat the whole upload`)
  }

  const isBrowser = 'document' in globalThis || 'importScripts' in globalThis
  if (!isBrowser || !(body instanceof ReadableStream)) return body

  // A pipe would wait until the source is closed, which may take for ever.
  const abortable = body.pipeThrough(new TransformStream(), { preventCancel: true, ...(signal && { signal }) })
  try {
    return await new Response(abortable).blob()
  } catch (cause) {
    body.cancel().catch(() => {})
    signal?.throwIfAborted()
    throw new Error('the browser has no space for this upload; give a File or a Blob instead of a stream', { cause })
  }
}

/**
 * Files and directories as multipart/form-data. Browsers cannot send streams, but they can send a `Blob`, and read its
 * files from the disk meanwhile.
 */
export function multipartUpload(entries: AddSource): Upload {
  const boundary = `pinset-${crypto.getRandomValues(new Uint32Array(4)).join('-')}`
  const type = `multipart/form-data; boundary=${boundary}`
  if (!isWhole(entries)) return streamUpload(type, encodeUpload(entriesFromSource(entries), boundary))

  const emptyFiles = entries.flatMap(({ path, content }) =>
    content instanceof Blob && content.size === 0 ? [{ path, content }] : [],
  )
  return { type, body: blobOf(entries, boundary), emptyFiles }
}

type Whole = string | Uint8Array<ArrayBuffer> | Blob
type WholeEntry = Omit<AddSourceEntry, 'content'> & { readonly content?: Whole }

/** True if nothing has to be read before the body can be sent. */
function isWhole(entries: AddSource): entries is readonly WholeEntry[] {
  const isSimple = (content: AddSourceEntry['content']): boolean =>
    content === undefined || typeof content === 'string' || content instanceof Uint8Array || content instanceof Blob
  return Array.isArray(entries) && (entries as readonly AddSourceEntry[]).every(({ content }) => isSimple(content))
}

function blobOf(entries: readonly WholeEntry[], boundary: string): Blob {
  const parts = entries.flatMap((entry) => [
    partHead(entry, boundary),
    entry.content ?? new Uint8Array(pathToBytes(entry.linkTarget ?? '')),
    '\r\n',
  ])
  return new Blob([...parts, `--${boundary}--\r\n`])
}

async function* nonEmpty(chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    if (chunk.length > 0) yield chunk
  }
}

/** Encodes the list for `POST /pins`. */
export async function* encodeList(list: PinListSource): AsyncGenerator<Uint8Array, void> {
  const encoder = new TextEncoder()
  let buffered = ''

  for await (const item of list) {
    if (item instanceof Uint8Array) {
      yield encoder.encode(buffered)
      buffered = ''
      yield item
      continue
    }

    const given = typeof item === 'string' || !('cid' in item) ? { cid: item } : item
    const isBare = Object.keys(given).length === 1
    const pin = { ...DEFAULT_PIN_OPTIONS, ...given, cid: toCid(given.cid) }
    buffered += `${isBare ? pin.cid.toString() : JSON.stringify(PIN_REQUEST.write(pin))}\n`
    if (buffered.length < CHUNK_CHARACTERS) continue

    yield encoder.encode(buffered)
    buffered = ''
  }
  yield encoder.encode(buffered)
}
