/**
 * The parts of HTTP that all responses of the gateway share: conditional requests, ranges, names of downloads,
 * redirects and errors.
 */
import type { GetBlock } from '@pinset/dag'
import { type FileNode, readFile } from '@pinset/unixfs'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { parse as parseRange, type Range } from 'range-parser'

import type { ApiResponse, ResponseHeaders } from '../endpoint.ts'

/** Lets every web page read the responses of the public gateway. Only for a listener that takes no credentials. */
export const CORS_HEADERS: ResponseHeaders = {
  'access-control-allow-origin': '*',
  'access-control-allow-methods': 'GET, HEAD, OPTIONS',
  'access-control-allow-headers':
    'Cache-Control, Content-Type, If-None-Match, If-Range, Range, User-Agent, X-Requested-With',
  'access-control-expose-headers':
    'Content-Disposition, Content-Length, Content-Range, ETag, Ipfs-Uri, X-Chunked-Output, X-Ipfs-Path, X-Ipfs-Roots, X-Stream-Output',
}

export type TaggedHeaders = ResponseHeaders & { readonly etag: string }

/** The status 304 if the client has the version with this ETag already. */
export function notModified(request: IncomingHttpHeaders, headers: TaggedHeaders): ApiResponse<never> | undefined {
  const tags = request['if-none-match']?.split(',').map((each) => each.trim().replace(/^W\//u, ''))
  const isKnown = tags?.some((tag) => tag === '*' || tag === headers.etag.replace(/^W\//u, '')) === true
  return isKnown ? { kind: 'empty', status: 304, headers } : undefined
}

/**
 * Responds with a file, or with the range of it that the client has asked for.
 *
 * @param status - an error page of a website has another status than 200. It is always sent whole.
 */
export function bytesResponse(
  { method, headers: request }: IncomingMessage,
  { getBlock, file }: { readonly getBlock: GetBlock; readonly file: FileNode | Uint8Array },
  given: TaggedHeaders,
  status = 200,
): ApiResponse<never> {
  const known = status === 200 ? notModified(request, given) : undefined
  if (known !== undefined) return known

  const isWhole = method !== 'GET' || status !== 200 || (request['if-range'] ?? given.etag) !== given.etag
  const size = file instanceof Uint8Array ? file.length : file.bytes
  const range = isWhole ? undefined : byteRangeOf(request.range, size)
  if (range === 'unsatisfiable') {
    return refusal(416, `the file has ${size} bytes, and the range begins after its end`, {
      'content-range': `bytes */${size}`,
    })
  }

  const [start, end] = range === undefined ? [0, size] : [range.start, range.end + 1]
  const headers: Record<string, string> = { ...given, 'accept-ranges': 'bytes', 'content-length': String(end - start) }
  if (range !== undefined) headers['content-range'] = `bytes ${start}-${end - 1}/${size}`

  const head = { status: range === undefined ? status : 206, headers }
  if (method === 'HEAD') return { kind: 'empty', ...head }
  if (file instanceof Uint8Array) return { kind: 'buffer', ...head, bytes: file.subarray(start, end) }
  return { kind: 'bytes', ...head, chunks: readFile(getBlock, file, { start, end }) }
}

/**
 * The header `Content-Disposition`. Old clients read the first name, which has only ASCII characters (RFC 6266,
 * appendix D).
 */
export function disposition(type: 'inline' | 'attachment', name: string): ResponseHeaders {
  const ascii = name.replaceAll(/[^ -~]|["%\\]/gu, '_')
  const encoded = encodeURIComponent(name).replaceAll(/['()*]/gu, (each) => `%${each.charCodeAt(0).toString(16)}`)
  return { 'content-disposition': name === '' ? type : `${type}; filename="${ascii}"; filename*=UTF-8''${encoded}` }
}

/** No cache may keep the redirect, because it may depend on headers, or on the version of a website. */
export function redirect(status: number, location: string): ApiResponse<never> {
  return { kind: 'empty', status, headers: { location, 'cache-control': 'no-store' } }
}

/** An error response in plain text. It is not logged, because the content or the client is the cause. */
export function refusal(status: number, message: string, headers: ResponseHeaders = {}): ApiResponse<never> {
  const plain = { 'content-type': 'text/plain; charset=utf-8', 'cache-control': 'no-store', ...headers }
  return { kind: 'text', status, headers: plain, text: `${status}: ${message}\n` }
}

/**
 * The first range that the header `Range` asks for, including `end`. Undefined means the whole file, also for a
 * malformed header.
 */
function byteRangeOf(header: string | undefined, size: number): Range | 'unsatisfiable' | undefined {
  if (header === undefined || size === 0) return undefined
  const { type, code, ranges } = parseRange(size, header)
  const isMalformed = (code & 1) !== 0
  return type !== 'bytes' || isMalformed ? undefined : (ranges[0] ?? 'unsatisfiable')
}
