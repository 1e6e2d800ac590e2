/**
 * The headers of a file or directory in an upload. Kubo and its clients send the date and the permissions as a query in
 * the name of the part: `name="file?mtime=1700000000&mode=0755"`.
 */
import { type AddEntry, type FileAttributes, InvalidRequestError } from '@pinset/interface'

import { pathToBytes } from './parsers/path-bytes.ts'

/**
 * Returns the boundary and the headers with which the part for this entry begins.
 *
 * @throws {InvalidRequestError} when the entry has no path.
 */
export function partHead(
  { path, content, linkTarget, attributes }: Omit<AddEntry, 'content'> & { readonly content?: unknown },
  boundary: string,
): string {
  // JavaScript callers may pass a list of file names, which would become an empty directory named "undefined".
  if (typeof path !== 'string') {
    throw new InvalidRequestError(
      "each entry needs a path; pass a list such as [{ path: 'hello.txt', content: 'hello' }]",
    )
  }

  const name = attributes === undefined ? 'file' : `file?${attributesQuery(attributes)}`
  const type = content !== undefined ? 'octet-stream' : linkTarget === undefined ? 'x-directory' : 'symlink'
  return (
    `--${boundary}\r\n` +
    `Content-Disposition: form-data; name="${name}"; filename="${escapePath(path)}"\r\n` +
    `Content-Type: application/${type}\r\n\r\n`
  )
}

/**
 * Yields the multipart body of an upload, with one part for each entry.
 *
 * @throws {InvalidRequestError} when an entry has no path.
 */
export async function* encodeUpload(
  entries: AsyncIterable<AddEntry>,
  boundary: string,
): AsyncGenerator<Uint8Array, void> {
  const encoder = new TextEncoder()
  for await (const entry of entries) {
    yield encoder.encode(partHead(entry, boundary))
    if (entry.content !== undefined) yield* entry.content
    else if (entry.linkTarget !== undefined) yield pathToBytes(entry.linkTarget)
    yield encoder.encode('\r\n')
  }
  yield encoder.encode(`--${boundary}--\r\n`)
}

/** The bits of setuid, setgid and sticky: in POSIX, and in the `FileMode` of Go, which uploads use. */
export const SPECIAL_MODE_BITS = [
  { posix: 0o4000, go: 1 << 23 },
  { posix: 0o2000, go: 1 << 22 },
  { posix: 0o1000, go: 1 << 20 },
] as const

function escapePath(path: string): string {
  if (path.isWellFormed()) return encodeURIComponent(path)
  return Array.from(pathToBytes(path), (byte) => `%${byte.toString(16).padStart(2, '0')}`).join('')
}

function attributesQuery({ mtimeMs, mtimeNanoseconds = 0, mode }: FileAttributes): string {
  const mtime = `mtime=${Math.floor(mtimeMs / 1000)}${mtimeNanoseconds > 0 ? `&mtime-nsecs=${mtimeNanoseconds}` : ''}`
  if (mode === undefined) return mtime

  const goMode = SPECIAL_MODE_BITS.reduce((bits, { posix, go }) => (mode & posix ? bits | go : bits), mode & 0o777)
  return `${mtime}&mode=0${goMode.toString(8)}`
}
