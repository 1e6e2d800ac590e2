/** Reads files from the body of a request one by one. */
import { boundaryOf, multipartParts, type Part, parsePartHead, type PartHead } from '@pinset/ipfs-connector'

import type { Call } from './command.ts'

type UploadedPart = PartHead & { readonly content: Part['body'] }

export async function* uploadedParts({ body, contentType }: Call): AsyncGenerator<UploadedPart> {
  const boundary = boundaryOf(contentType)
  // After an error, the client still gets its response over this connection.
  const bytes = { [Symbol.asyncIterator]: () => body.iterator({ destroyOnReturn: false }) }
  for await (const { headers, body: content } of multipartParts(bytes, boundary, { maxParts: Infinity }))
    yield { ...parsePartHead(headers), content }
}
