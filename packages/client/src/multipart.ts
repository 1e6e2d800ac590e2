/**
 * Encodes files and directories as multipart/form-data. The usual body is a stream that reads the files while it is sent. Browsers cannot send
 * streams, but they can send a `Blob`, and read its files from the disk meanwhile.
 */
import { type AddSource, type AddSourceEntry } from '@pinset/interface'
import { encodeUpload, entriesFromSource, partHead } from '@pinset/model'

import { streamOf } from './streamed-body.ts'

export interface MultipartBody {
  readonly contentType: string
  readonly body: ReadableStream<Uint8Array> | Blob
  /** The error of the source, if any. `fetch` hides this error behind its own. */
  readonly failure: () => unknown
}

export function multipartBody(entries: AddSource): MultipartBody {
  const boundary = `pinset-${crypto.getRandomValues(new Uint32Array(4)).join('-')}`
  const contentType = `multipart/form-data; boundary=${boundary}`
  if (isWhole(entries)) return { contentType, body: blobOf(entries, boundary), failure: () => undefined }
  const { stream, failure } = streamOf(nonEmpty(encodeUpload(entriesFromSource(entries), boundary)))
  return { contentType, body: stream, failure }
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
  const parts = entries.flatMap(({ content, ...entry }) => [
    partHead(entry, content === undefined ? 'directory' : 'file', boundary),
    content ?? '',
    '\r\n',
  ])
  return new Blob([...parts, `--${boundary}--\r\n`])
}

async function* nonEmpty(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) if (chunk.length > 0) yield chunk
}
