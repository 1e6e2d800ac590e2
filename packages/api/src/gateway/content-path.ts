import { cidFromText } from '@pinset/endpoints'
import { InvalidRequestError } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

export interface ContentPath {
  /** The path as written in the URL. */
  readonly url: string
  readonly cid: CID
  /** The path below the CID. Empty for the CID itself. */
  readonly path: string
}

/** Reads `/ENDPOINT/CID/path` from the URL of a request. @throws {InvalidRequestError} */
export function contentPathFrom(requestUrl: string): ContentPath {
  const [url = ''] = requestUrl.split('?', 1)
  const [, , root = '', ...segments] = url.split('/')
  const names = segments.filter((segment) => segment !== '').map(decodeSegment)
  if (names.some((name) => name === '.' || name === '..' || /[/\0]/u.test(name))) throw malformed(url)
  return { url, cid: cidFromText(root), path: names.join('/') }
}

function decodeSegment(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    throw new InvalidRequestError(`${JSON.stringify(text.slice(0, 80))} is not part of a URL; write % as %25`)
  }
}

function malformed(text: string): InvalidRequestError {
  return new InvalidRequestError(`${JSON.stringify(text.slice(0, 80))} is not the path of a file or directory`)
}
