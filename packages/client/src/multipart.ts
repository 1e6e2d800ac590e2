/**
 * Encodes files and directories as multipart/form-data. The usual body is a stream that reads the files while it is sent. Browsers cannot send
 * streams, but they can send a `Blob`, and read its files from the disk meanwhile.
 */
import { type AddSource, type AddSourceEntry, CAR_TYPE, pathToBytes } from '@pinset/interface'
import { encodeUpload, entriesFromSource, partHead } from '@pinset/model'

import { streamOf } from './streamed-body.ts'

export interface UploadBody {
  readonly contentType: string
  readonly body: ReadableStream<Uint8Array> | Blob
  /** The error of the source, if any. `fetch` hides this error behind its own. */
  readonly failure: () => unknown
}

export function multipartBody(entries: AddSource): UploadBody {
  const boundary = `pinset-${crypto.getRandomValues(new Uint32Array(4)).join('-')}`
  const contentType = `multipart/form-data; boundary=${boundary}`
  if (isWhole(entries)) return { contentType, body: blobOf(entries, boundary), failure: () => undefined }
  const { stream, failure } = streamOf(nonEmpty(encodeUpload(entriesFromSource(entries), boundary)))
  return { contentType, body: stream, failure }
}

/** One CAR file, without multipart around it. */
export function carBody(car: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): UploadBody {
  const { stream, failure } = streamOf(nonEmpty(car))
  return { contentType: CAR_TYPE, body: stream, failure }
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
  for await (const chunk of chunks) if (chunk.length > 0) yield chunk
}
