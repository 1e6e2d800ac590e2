/**
 * The headers of a file or directory in an upload. Kubo and its clients send the date and the permissions as a query in the name of the part:
 * `name="file?mtime=1700000000&mode=0755"`.
 */
import { type AddEntry, type FileAttributes, InvalidRequestError } from '@pinset/interface'

/** The whole head of a part, with its boundary. */
export function partHead({ path, attributes }: AddEntry, kind: 'file' | 'directory', boundary: string): string {
  // JavaScript callers may pass a list of file names, which would become an empty directory named "undefined".
  if (typeof path !== 'string')
    throw new InvalidRequestError(
      "each entry needs a path; pass a list such as [{ path: 'hello.txt', content: 'hello' }]",
    )
  const name = attributes === undefined ? 'file' : `file?${attributesQuery(attributes)}`
  return (
    `--${boundary}\r\n` +
    `Content-Disposition: form-data; name="${name}"; filename="${encodeURIComponent(path)}"\r\n` +
    `Content-Type: application/${kind === 'directory' ? 'x-directory' : 'octet-stream'}\r\n\r\n`
  )
}

/** A whole upload: one part for each file and directory. */
export async function* encodeUpload(
  entries: AsyncIterable<AddEntry>,
  boundary: string,
): AsyncGenerator<Uint8Array, void> {
  const encoder = new TextEncoder()
  for await (const { content, ...entry } of entries) {
    yield encoder.encode(partHead(entry, content === undefined ? 'directory' : 'file', boundary))
    if (content !== undefined) yield* content
    yield encoder.encode('\r\n')
  }
  yield encoder.encode(`--${boundary}--\r\n`)
}

function attributesQuery({ mtimeMs, mode }: FileAttributes): string {
  const mtime = `mtime=${Math.floor(mtimeMs / 1000)}`
  return mode === undefined ? mtime : `${mtime}&mode=0${mode.toString(8)}`
}
