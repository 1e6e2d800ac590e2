import { cidFromText } from '@pinset/endpoints'
import { InvalidRequestError } from '@pinset/interface'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'

const MAX_RECENT_ROOTS = 256
const recentRoots = new LRUCache<string, CID>({ max: MAX_RECENT_ROOTS, memoMethod: (text) => cidFromText(text) })

export interface ContentPath {
  /** The path as written in the URL. */
  readonly url: string
  readonly cid: CID
  /** The path below the CID. Empty for the CID itself. */
  readonly path: string
  /** The decoded segments of `path`. */
  readonly names: readonly string[]
}

/**
 * Reads `/ENDPOINT/CID/path` from the URL of a request.
 *
 * @throws {InvalidRequestError} when the CID is malformed, or a segment is not the name of a file.
 */
export function contentPathFrom(requestUrl: string): ContentPath {
  const [url = ''] = requestUrl.split('?', 1)
  const [, , root = '', ...segments] = url.split('/')
  const names = namesFrom(segments)
  if (names.some((name) => name === '.' || name === '..' || /[/\0]/u.test(name))) {
    throw new InvalidRequestError(`${JSON.stringify(url.slice(0, 80))} is not the path of a file or directory`)
  }
  return { url, cid: rootFrom(decodeSegment(root)), path: names.join('/'), names }
}

/** Like `cidFromText`. Most requests name one of a few roots, and base58 is slow to read. */
export function rootFrom(text: string): CID {
  return recentRoots.memo(text)
}

/**
 * Decodes the segments of the path of a URL, and leaves out empty ones.
 *
 * @throws {InvalidRequestError} when a segment has a malformed percent-encoding.
 */
export function namesFrom(segments: readonly string[]): string[] {
  return segments.filter((segment) => segment !== '').map(decodeSegment)
}

function decodeSegment(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    throw new InvalidRequestError(`${JSON.stringify(text.slice(0, 80))} is not part of a URL; write % as %25`)
  }
}
