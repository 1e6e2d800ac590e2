/** Reads the headers of a file or directory in an upload. `partHead` of `@pinset/model` writes them. */
import type { AddEntry, FileAttributes } from '@pinset/interface'
import { pathFromBytes, pathToBytes, SPECIAL_MODE_BITS } from '@pinset/model'

import { readWhole } from './body-chunks.ts'

/** No operating system has longer paths. */
const MAX_SYMLINK_BYTES = 32_768

/** What the headers of a part tell. */
export interface PartHead {
  /** Undefined: the part has none. See `pathFromBytes` for names that are not UTF-8. */
  readonly fileName: string | undefined
  /** In lower case, such as `application/x-directory`. */
  readonly type: string
  readonly attributes: FileAttributes | undefined
}

/**
 * The file, symbolic link or directory in a part.
 *
 * @throws {InvalidRequestError} when the target of a link is too long.
 */
export async function entryOfPart(
  path: string,
  { type, attributes }: PartHead,
  content: AsyncIterable<Uint8Array>,
): Promise<AddEntry> {
  if (type === 'application/x-directory') return { path, attributes }
  if (type !== 'application/symlink') return { path, content, attributes }

  const tooLong = `the target of the symbolic link ${path} has more than ${MAX_SYMLINK_BYTES} bytes`
  return { path, linkTarget: pathFromBytes(await readWhole(content, MAX_SYMLINK_BYTES, tooLong)), attributes }
}

export function parsePartHead(headers: ReadonlyMap<string, string>): PartHead {
  const disposition = headers.get('content-disposition') ?? ''
  const [, quoted] = /;\s*filename="((?:[^"\\]|\\.)*)"/iu.exec(disposition) ?? []
  const [, bare] = /;\s*filename=([^\s;"]+)/iu.exec(disposition) ?? []
  const [, name = ''] = /;\s*name="([^"]*)"/iu.exec(disposition) ?? []
  const fileName = quoted?.replaceAll(/\\(["\\])/gu, '$1') ?? bare
  const [type = ''] = (headers.get('content-type') ?? '').split(';')

  return {
    fileName: fileName === undefined ? undefined : decodeFileName(fileName),
    type: type.trim().toLowerCase(),
    attributes: attributesOf(name),
  }
}

/** IPFS clients encode file names like a query. Other clients do not encode them. */
function decodeFileName(name: string): string {
  if (/%(?![\da-f]{2})/iu.test(name)) return name

  const latin1 = Buffer.from(pathToBytes(name.replaceAll('+', ' '))).toString('latin1')
  const bytes = latin1.replaceAll(/%(..)/gu, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)))
  return pathFromBytes(Buffer.from(bytes, 'latin1'))
}

/** Returns the date and the mode in the name of a part, or undefined if it has neither. */
function attributesOf(name: string): FileAttributes | undefined {
  const query = new URLSearchParams(name.split('?')[1] ?? '')
  const field = (key: string, form: RegExp): string | undefined => form.exec(query.get(key) ?? '')?.[0]
  const mtime = field('mtime', /^-?\d{1,12}$/u)
  const mtimeNanoseconds = Number(field('mtime-nsecs', /^\d{1,9}$/u) ?? 0)
  // Clients in Go also send the type of the file in the mode.
  const goMode = Number.parseInt(field('mode', /^[0-7]{1,12}$/u) ?? '0', 8)
  if (mtime === undefined && goMode === 0) return undefined

  const mode = SPECIAL_MODE_BITS.reduce((bits, { posix, go }) => (goMode & go ? bits | posix : bits), goMode & 0o777)
  return {
    mtimeMs: Number(mtime ?? 0) * 1000,
    ...(mtimeNanoseconds > 0 && { mtimeNanoseconds }),
    mode: goMode === 0 ? undefined : mode,
  }
}
