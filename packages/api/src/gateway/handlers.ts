/**
 * Files, directories and web pages, as an IPFS gateway serves them (https://specs.ipfs.tech/http-gateways/path-gateway/).
 *
 * - A pinned web page may be hostile, so its scripts must not share the origin of the API. With the name `localhost`, each site has a host name of
 *   its own. Otherwise the page runs in a sandbox, in which some pages lack functions. `fetch-metadata.ts` refuses calls from both.
 * - Browsers must not guess types, so a picture or a text never runs as a page.
 */
import type { CONTENT } from '@pinset/endpoints'
import { type ContentOptions, type IpfsContent, type IpfsStat, NotFoundError } from '@pinset/interface'
import { create as contentDisposition } from 'content-disposition'
import type { IncomingHttpHeaders } from 'node:http'
import { parse as parseRange, type Range } from 'range-parser'

import { isReadable } from '../access/owner-content.ts'
import type { ApiResponse, ResponseHeaders, Call, EndpointContext } from '../endpoint.ts'
import { ForbiddenError } from '../failure.ts'
import { contentPathFrom } from './content-path.ts'
import type { ContentPath } from './content-path.ts'
import { SAMPLE_BYTES, typeOfContent, typeOfName } from './content-type.ts'
import { directoryPage, PAGE_VERSION } from './directory-page.ts'
import { isSite, siteAddressOf } from './site-address.ts'

/** Private, because a shared cache would give the content to clients without a token (RFC 9111, section 3.5). */
const FOREVER = 'private, max-age=29030400, immutable'
const SANDBOX = 'sandbox allow-scripts allow-popups allow-popups-to-escape-sandbox allow-downloads'
/** The response depends on the header `Accept`: it may be an archive or a redirect. */
const VARY = { vary: 'accept' }
const FORMATS = {
  raw: { type: 'application/vnd.ipld.raw', extension: 'bin' },
  car: { type: 'application/vnd.ipld.car', extension: 'car' },
  tar: { type: 'application/x-tar', extension: 'tar' },
} as const

type Format = keyof typeof FORMATS
type GatewayCall = Call<'/ipfs/*', (typeof CONTENT)['file']['query']>

export async function file(call: GatewayCall, { cluster: { content } }: EndpointContext): Promise<ApiResponse<never>> {
  const target = contentPathFrom(call.raw.url ?? '')
  const site = siteAddressOf(call.headers, target)
  if (formatOf(call) === undefined && site !== undefined) return redirect(`${site}${searchOf(call, target.url)}`)
  return await contentAt(call, content, target)
}

/** Always in a sandbox, because the address of a site has no signature. */
export async function signedFile(call: GatewayCall, { cluster }: EndpointContext): Promise<ApiResponse<never>> {
  const target = contentPathFrom(call.raw.url ?? '')
  const { scope, onlyOwner: owner, signal } = call
  if (owner !== undefined && (scope === 'add' || !(await isReadable({ cluster, owner }, target.cid, { signal }))))
    throw new ForbiddenError('the user who made this link has removed the pin, or may not read it; ask for a new link')
  const response = await contentAt(call, cluster.content, target)
  // Browsers must not tell the address to other servers.
  return { ...response, headers: { ...response.headers, 'referrer-policy': 'no-referrer' } }
}

async function contentAt(call: GatewayCall, content: IpfsContent, target: ContentPath): Promise<ApiResponse<never>> {
  const { cid, path, url } = target
  const { signal } = call
  const format = formatOf(call)
  if (format === 'raw' || format === 'car') return archive(call, content, target, format, {})
  const found = await content.stat(cid, { path, signal })
  if (format === 'tar') return archive(call, content, target, format, { 'x-pinset-dag-size': String(found.dagBytes) })
  const name = path.split('/').at(-1) ?? ''
  if (found.kind === 'file') return await fileAt(call, content, found, name)
  // Relative links in the page need an address that ends with a slash.
  if (!url.endsWith('/')) return redirect(`./${url.split('/').at(-1)}/${searchOf(call, url)}`)
  const index = await tryStat(content, target, 'index.html', signal)
  const { filename: folderName, ...query } = call.query
  if (index?.kind === 'file') return await fileAt({ ...call, query }, content, index, 'index.html')
  const etag = `"DirIndex-${PAGE_VERSION}-${found.cid.toString()}"`
  const headers = { ...VARY, etag, 'cache-control': 'private, no-cache', 'x-ipfs-path': url }
  if (isKnown(call.headers, etag)) return { kind: 'empty', status: 304, headers }
  return {
    kind: 'bytes',
    headers: {
      ...headers,
      'content-type': 'text/html; charset=utf-8',
      'content-security-policy': "default-src 'none'; style-src 'unsafe-inline'",
    },
    chunks: directoryPage(target, content.list(found.cid, { pin: cid, signal }), folderName),
  }
}

async function fileAt(
  call: GatewayCall,
  content: IpfsContent,
  found: IpfsStat,
  name: string,
): Promise<ApiResponse<never>> {
  const { query, headers, raw, signal } = call
  const { cid, contentBytes: size } = found
  const { cid: pin, url } = contentPathFrom(raw.url ?? '')
  const etag = `"${cid.toString()}"`
  const fileName = query.filename ?? name
  const type = typeOfName(fileName) ?? (await sniffed(content, found, { pin, signal }))
  const allHeaders = {
    ...VARY,
    etag,
    'cache-control': FOREVER,
    'accept-ranges': 'bytes',
    'content-type': type,
    ...(isSite(headers.host) ? {} : { 'content-security-policy': SANDBOX }), // for all types, because PDF files can send forms too
    ...dispositionOf(call, fileName),
    'x-ipfs-path': url,
  }
  if (isKnown(call.headers, etag)) return { kind: 'empty', status: 304, headers: allHeaders }
  const isWhole = raw.method !== 'GET' || (headers['if-range'] ?? etag) !== etag
  const range = isWhole ? undefined : byteRangeOf(headers.range, size)
  if (range === 'unsatisfiable') {
    const message = `the file has ${size} bytes, and the range begins after its end`
    return messageResponse(416, { 'content-range': `bytes */${size}` }, message)
  }
  if (range === undefined)
    return {
      kind: 'bytes',
      headers: { ...allHeaders, 'content-length': String(size) },
      chunks: content.cat(cid, { pin, signal }),
    }
  const { start, end } = range
  return {
    kind: 'bytes',
    status: 206,
    headers: {
      ...allHeaders,
      'content-length': String(end + 1 - start),
      'content-range': `bytes ${start}-${end}/${size}`,
    },
    chunks: content.cat(cid, { offset: start, length: end + 1 - start, pin, signal }),
  }
}

/** The bytes that the header `Range` asks for, including `end`. Undefined means the whole file, also for several ranges and a malformed header. */
function byteRangeOf(header: string | undefined, size: number): Range | 'unsatisfiable' | undefined {
  const { type, code, ranges } = parseRange(size, header ?? '')
  const isMalformed = (code & 1) !== 0
  if (type !== 'bytes' || isMalformed || ranges.length > 1) return undefined
  return ranges[0] ?? 'unsatisfiable'
}

function archive(
  call: GatewayCall,
  content: IpfsContent,
  { cid, path, url }: ContentPath,
  format: Format,
  headers: ResponseHeaders,
): ApiResponse<never> {
  const { type, extension } = FORMATS[format]
  const etag = `W/"${url.slice('/ipfs/'.length)}.${extension}"`
  const allHeaders = {
    ...VARY,
    ...headers,
    etag,
    'cache-control': FOREVER,
    'content-type': format === 'car' ? `${type}; version=1` : type,
    'content-disposition': contentDisposition(
      call.query.filename ?? `${path.split('/').at(-1) || cid.toString()}.${extension}`,
    ),
  }
  if (isKnown(call.headers, etag)) return { kind: 'empty', status: 304, headers: allHeaders }
  return { kind: 'bytes', headers: allHeaders, chunks: content.get(cid, { path, format, signal: call.signal }) }
}

function searchOf(call: GatewayCall, url: string): string {
  return (call.raw.url ?? '').slice(url.length)
}

/** Browsers follow the redirect. The message is for other clients. */
function redirect(location: string): ApiResponse<never> {
  const headers = { ...VARY, location, 'x-pinset-error': 'ERR_INVALID_REQUEST' }
  return messageResponse(301, headers, 'this is a directory; give the path of a file in it')
}

function messageResponse(status: number, headers: ResponseHeaders, message: string): ApiResponse<never> {
  return { kind: 'text', status, headers, text: JSON.stringify({ code: status, message }) }
}

/** The option `format` wins over the header `Accept`, because people copy addresses. */
function formatOf({ query: { format }, headers: { accept = '' } }: GatewayCall): Format | undefined {
  return format ?? (Object.keys(FORMATS) as Format[]).find((each) => accept.includes(FORMATS[each].type))
}

function dispositionOf({ query }: GatewayCall, fileName: string): ResponseHeaders {
  const isDownload = query.download === true
  if (!isDownload && query.filename === undefined) return {}
  return {
    'content-disposition': contentDisposition(fileName === '' ? undefined : fileName, {
      type: isDownload ? 'attachment' : 'inline',
    }),
  }
}

/** True if the client has this version already. */
function isKnown(headers: IncomingHttpHeaders, etag: string): boolean {
  const tags = (headers['if-none-match'] ?? '').split(',').map((each) => each.trim().replace(/^W\//u, ''))
  return tags.some((tag) => tag === '*' || tag === etag.replace(/^W\//u, ''))
}

async function sniffed(
  content: IpfsContent,
  { cid, contentBytes }: IpfsStat,
  options: ContentOptions,
): Promise<string> {
  const chunks: Uint8Array[] = []
  if (contentBytes > 0)
    for await (const chunk of content.cat(cid, { ...options, length: SAMPLE_BYTES })) chunks.push(chunk)
  return await typeOfContent(Buffer.concat(chunks))
}

async function tryStat(
  content: IpfsContent,
  { cid, path }: ContentPath,
  name: string,
  signal: AbortSignal,
): Promise<IpfsStat | undefined> {
  try {
    return await content.stat(cid, { path: path === '' ? name : `${path}/${name}`, signal })
  } catch (error) {
    if (error instanceof NotFoundError) return undefined
    throw error
  }
}
