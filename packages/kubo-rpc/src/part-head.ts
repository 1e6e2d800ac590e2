/** Reads the headers of a file or directory in an upload. `partHead` of `@pinset/model` writes them. */
import type { FileAttributes } from '@pinset/interface'

/** What the headers of a part tell. */
export function parsePartHead(headers: ReadonlyMap<string, string>): {
  /** Undefined: the part has none. */
  readonly fileName: string | undefined
  /** In lower case, such as `application/x-directory`. */
  readonly type: string
  readonly attributes: FileAttributes | undefined
} {
  const disposition = headers.get('content-disposition') ?? ''
  const [, quoted] = /;\s*filename="((?:[^"\\]|\\.)*)"/iu.exec(disposition) ?? []
  const [, bare] = /;\s*filename=([^\s;"]+)/iu.exec(disposition) ?? []
  const [, name = ''] = /;\s*name="([^"]*)"/iu.exec(disposition) ?? []
  const fileName = quoted?.replaceAll(/\\(["\\])/gu, '$1') ?? bare
  const [type = ''] = (headers.get('content-type') ?? '').split(';')
  return {
    fileName: fileName === undefined ? undefined : unescaped(fileName),
    type: type.trim().toLowerCase(),
    attributes: attributesOf(name),
  }
}

/** IPFS clients encode file names like a query. Other clients do not encode them. */
function unescaped(name: string): string {
  try {
    return decodeURIComponent(name.replaceAll('+', ' '))
  } catch {
    return name
  }
}

/** @param name - the name of a part. Undefined if the name has no date. */
function attributesOf(name: string): FileAttributes | undefined {
  const query = new URLSearchParams(name.split('?')[1] ?? '')
  const mtime = /^-?\d{1,12}$/u.exec(query.get('mtime') ?? '')?.[0]
  if (mtime === undefined) return undefined
  const mode = /^[0-7]+$/u.exec(query.get('mode') ?? '')?.[0]
  // Clients in Go also send the type of the file in the mode.
  return { mtimeMs: Number(mtime) * 1000, mode: mode === undefined ? undefined : Number.parseInt(mode.slice(-3), 8) }
}
