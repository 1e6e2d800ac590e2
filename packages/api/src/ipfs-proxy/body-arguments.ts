import { InvalidRequestError } from '@pinset/interface'

import { boundaryOf, multipartParts } from '../upload/multipart.ts'

/** About 16,000 CIDs. */
const MAX_BYTES = 1024 * 1024

/**
 * The arguments that `ipfs` has read from its standard input. It sends the first one in the URL, and the others as lines in a multipart body.
 *
 * @throws {InvalidRequestError} for a malformed body, and for more than 1 MiB.
 */
export async function bodyArguments(body: AsyncIterable<Uint8Array>, contentType = ''): Promise<string[]> {
  if (!contentType.startsWith('multipart/')) return []
  const chunks: Uint8Array[] = []
  let bytes = 0
  for await (const part of multipartParts(body, boundaryOf(contentType), { maxParts: 1 })) {
    for await (const chunk of part.body) {
      bytes += chunk.length
      if (bytes > MAX_BYTES) throw new InvalidRequestError('the arguments have more than 1 MiB; use several commands')
      chunks.push(chunk)
    }
  }
  const lines = Buffer.concat(chunks).toString().split('\n')
  return lines.map((line) => line.trim()).filter((line) => line !== '')
}
