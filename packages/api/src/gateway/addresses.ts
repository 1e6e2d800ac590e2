/**
 * Finds the content that the address of a request names: `HOST/ipfs/CID/path`, `CID.ipfs.HOST/path`, or a path of a
 * website.
 *
 * Browsers keep the data of each host name apart, so only the last two can run a website without a sandbox.
 *
 * @see https://specs.ipfs.tech/http-gateways/subdomain-gateway/
 */
import { cidFromText } from '@pinset/endpoints'
import { InvalidRequestError, messageOf, NotFoundError } from '@pinset/interface'
import { attempt, encodeMultibase } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'

import type { ApiResponse, ResponseHeaders } from '../endpoint.ts'
import { type ContentPath, contentPathFrom, namesFrom, rootFrom } from './content-path.ts'
import { formatOf } from './formats.ts'
import { redirect, refusal } from './responses.ts'

/** What a request asks for, and at which kind of address. */
export interface Target extends Pick<ContentPath, 'cid' | 'names'> {
  /** `/ipfs/CID/path` or `/ipns/NAME/path`, with the path as it is written in the URL. */
  readonly url: string
  /**
   * `website`: a host name of its own, whose CID changes. `signed`: a signed URL, for which `url` is
   * `/signed/TITLE/path`.
   */
  readonly origin: 'path' | 'subdomain' | 'website' | 'signed'
  /** The host name or IPNS name that has led to the CID. */
  readonly name?: string
  /** The name of the shared file or folder. */
  readonly title?: string
}

type RequestHead = Pick<IncomingMessage, 'url' | 'headers'>

/** Browsers know that these names mean their own machine. */
const LOCAL_SITE = /^(b[a-z2-7]+)\.ipfs\.localhost(?::\d+)?$/u
/** DNS limits each part of a host name. */
export const MAX_LABEL_CHARACTERS = 63
/** By default, nginx refuses a response with more than 4 kB of headers. */
const MAX_URI_PATH_LENGTH = 1024
const TOO_LONG = `CID incompatible with DNS label length limit of ${MAX_LABEL_CHARACTERS}; use a gateway without subdomains`

/**
 * Returns the target of a request to a website whose current version is `cid`.
 *
 * @throws {InvalidRequestError} when the path is malformed.
 */
export function siteTarget(cid: CID, requestUrl = '/'): Target {
  const [path = ''] = requestUrl.split('?', 1)
  return { cid, names: namesFrom(path.split('/')), url: `/ipfs/${cid.toString()}${path}`, origin: 'website' }
}

/**
 * The target of a request to the public gateway, or a redirect or an error that needs no content.
 *
 * Only the header `Host` chooses the content, because it is part of the key of shared caches. `X-Forwarded-Host`
 * changes only redirects.
 *
 * @param subdomainHosts - the names that have a subdomain for each CID, in lower case and without a port.
 * @throws {NotFoundError} when the address names no content.
 * @throws {InvalidRequestError} when the CID or the path is malformed.
 */
export function locate(
  { url = '/', headers }: RequestHead,
  subdomainHosts: readonly string[],
): Target | ApiResponse<never> | 'signed-url' {
  const hasSubdomains = (host: string): boolean => subdomainHosts.includes(host.replace(/:\d+$/u, ''))
  const [, label, parent = ''] = /^([^.]+)\.ipfs\.(.+)$/u.exec(headers.host?.toLowerCase() ?? '') ?? []
  if (label !== undefined && hasSubdomains(parent)) {
    return label.length > MAX_LABEL_CHARACTERS
      ? refusal(400, TOO_LONG)
      : { ...siteTarget(rootFrom(label), url), origin: 'subdomain' }
  }

  if (url.startsWith('/signed/')) return 'signed-url'
  if (!url.startsWith('/ipfs/')) throw new NotFoundError('nothing is published at this address')

  const query = new URLSearchParams(searchOf(url))
  const uri = url.startsWith('/ipfs/?') ? query.get('uri') : null
  if (uri !== null) return redirect(301, pathOfUri(uri))

  const path = parsePath(url)
  const { scheme, host } = visitedOrigin(headers)
  // Blocks and archives never run in a browser, and their clients may be unable to resolve the subdomain.
  const isDownload = ['raw', 'car', 'tar'].includes(formatOf(query, headers.accept) ?? '')
  if (isDownload || !hasSubdomains(host)) return { ...path, origin: 'path' }

  const labels = [path.cid.toV1().toString(), encodeMultibase(path.cid.toV1().bytes, 'base36')]
  const short = labels.find(({ length }) => length <= MAX_LABEL_CHARACTERS)
  if (short === undefined) return refusal(400, TOO_LONG)
  return redirect(301, `${scheme}://${short}.ipfs.${host}/${belowRoot(path)}${searchOf(url)}`)
}

/** Like `contentPathFrom`, but the error names the path. */
function parsePath(url: string): ContentPath {
  try {
    return contentPathFrom(url)
  } catch (error) {
    const message = `invalid path ${JSON.stringify(url.slice(0, 200))}: ${messageOf(error)}`
    throw new InvalidRequestError(message, { cause: error })
  }
}

/** The address that the visitor has used, also behind a proxy. No cache may keep a response that depends on it. */
export function visitedOrigin(headers: IncomingHttpHeaders): { readonly scheme: string; readonly host: string } {
  const host = (firstOf(headers['x-forwarded-host']) || (headers.host ?? '')).toLowerCase()
  return { scheme: firstOf(headers['x-forwarded-proto']) === 'https' ? 'https' : 'http', host }
}

/** Whether the address gets other content with each version: that of a website, or of an IPNS name. */
export function isMutable({ origin, url }: Target): boolean {
  return origin === 'website' || url.startsWith('/ipns/')
}

/** Whether this is a subdomain of the API listener, such as `CID.ipfs.localhost:9094`. */
export function isWebsite(host: string | undefined): boolean {
  return LOCAL_SITE.test(host ?? '')
}

/** At the address of a website, every path belongs to the website. The API is not reachable there. */
export function rewriteWebsiteUrl({ url = '/', headers }: IncomingMessage): string {
  const cid = LOCAL_SITE.exec(headers.host ?? '')?.[1]
  return cid === undefined ? url : `/ipfs/${cid}${url}`
}

/**
 * The address of this content as a website of the API listener, if a browser has used the name `localhost`. Undefined
 * for other clients.
 */
export function websiteAddressOf(
  { host = '', accept = '' }: IncomingHttpHeaders,
  path: ContentPath,
): string | undefined {
  if (!/^localhost(?::\d+)?$/u.test(host) || !accept.includes('text/html')) return undefined
  const label = path.cid.toV1().toString()
  return label.length > MAX_LABEL_CHARACTERS ? undefined : `//${label}.ipfs.${host}/${belowRoot(path)}`
}

/** The query of a URL with its question mark, or the empty text. */
export function searchOf(url = ''): string {
  const at = url.indexOf('?')
  return at === -1 ? '' : url.slice(at)
}

/** The path below the CID as it is written in the URL, without a slash at its beginning. */
export function belowRoot({ url }: { readonly url: string }): string {
  return url.split('/').slice(3).join('/')
}

/** The header `Ipfs-Uri` of IPIP-548: the root in its canonical form, and the path with only unreserved characters. */
export function uriHeader({ cid, name, names, url }: Target): ResponseHeaders {
  // A website may have no DNSLink, so it gets its CID.
  const root = url.startsWith('/ipns/') ? `ipns://${name}` : `ipfs://${cid.toV1().toString()}`
  const escape = (character: string): string => `%${character.charCodeAt(0).toString(16).toUpperCase()}`
  const path = names.map((each) => `/${encodeURIComponent(each).replaceAll(/[!'()*]/gu, escape)}`).join('')
  return path.length > MAX_URI_PATH_LENGTH ? {} : { 'ipfs-uri': `${root}${path}${url.endsWith('/') ? '/' : ''}` }
}

/** The older header `X-Ipfs-Path`. It has the decoded path, so IPIP-548 allows it only for printable ASCII. */
export function pathHeader(target: Target): ResponseHeaders {
  const url = target.origin === 'signed' ? `/ipfs/${target.cid.toString()}/${belowRoot(target)}` : target.url
  const path = attempt(() => decodeURIComponent(url))
  if (path === undefined || !/^[ -~]+$/u.test(path)) return {}

  // Clients would take a decoded slash for a separator, and would drop a final space.
  const isAmbiguous = /%2f/iu.test(url) || path.endsWith(' ')
  return isAmbiguous ? {} : { 'x-ipfs-path': path }
}

/** Browsers send `ipfs://` addresses to their protocol handler in the option `uri`. */
function pathOfUri(uri: string): string {
  const { protocol, host = '', pathname = '', search = '' } = URL.parse(uri) ?? {}
  if (protocol !== 'ipfs:') throw new InvalidRequestError('the option uri must begin with ipfs://')
  return `/ipfs/${cidFromText(host).toString()}${pathname}${search}`
}

function firstOf(header: string | string[] = ''): string {
  return String(header).replace(/,.*/su, '').trim()
}
