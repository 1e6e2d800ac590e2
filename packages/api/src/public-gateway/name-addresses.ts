/** The addresses `HOST/ipns/NAME/path`, `NAME.ipns.HOST/path` and `HOST/routing/v1/…`. */
import { InvalidRequestError } from '@pinset/interface'
import { parseKey } from '@pinset/model'
import { RECORD_TYPE } from '@pinset/sources'
import type { IncomingMessage } from 'node:http'

import { MAX_LABEL_CHARACTERS, searchOf, type Target, visitedOrigin } from '../gateway/addresses.ts'
import { namesFrom } from '../gateway/content-path.ts'
import { formatOf } from '../gateway/formats.ts'

/** `name` is `k51…`, or a domain in lower case. */
export type NameAddress =
  | { readonly kind: 'content'; readonly name: string; readonly target: Omit<Target, 'cid'> }
  | { readonly kind: 'record'; readonly name: string }
  | { readonly kind: 'redirect'; readonly location: string; readonly status?: 302 }
  | { readonly kind: 'routing' }

/**
 * Returns what a request asks for, or undefined for any other kind of address. The rules for hosts are as in `locate`.
 *
 * @throws {InvalidRequestError} when the name or the path is malformed.
 */
export function locateName(
  { url = '/', headers }: IncomingMessage,
  subdomainHosts: readonly string[],
): NameAddress | undefined {
  const hasSubdomains = (host: string): boolean => subdomainHosts.includes(host.replace(/:\d+$/u, ''))
  const [, label = '', namespace, parent = ''] =
    /^(.+)\.(ip[fn]s)\.(.+)$/u.exec(headers.host?.toLowerCase() ?? '') ?? []
  const isSubdomain = hasSubdomains(parent)
  if (!isSubdomain && url.startsWith('/routing/v1/')) return { kind: 'routing' }
  if (isSubdomain ? namespace !== 'ipns' : !url.startsWith('/ipns/')) return undefined

  const [path = ''] = (isSubdomain ? `/ipns/${label}${url}` : url).split('?', 1)
  const [, , root = '', ...segments] = path.split('/')
  const query = new URLSearchParams(searchOf(url))
  const uri = root === '' ? URL.parse(query.get('uri') ?? '') : null
  if (uri?.protocol === 'ipns:') return { kind: 'redirect', location: `/ipns/${uri.host}${uri.pathname}${uri.search}` }
  if (!/^[\w.-]{1,253}$/u.test(root)) throw new InvalidRequestError('give an IPNS key such as k51…, or a domain')

  const name = parseKey(root) ?? labelToDomain(root.toLowerCase())
  const wantsRecord = query.has('format')
    ? query.get('format') === 'ipns-record'
    : headers.accept?.includes(RECORD_TYPE)
  if (wantsRecord === true) return { kind: 'record', name }

  const { scheme, host } = visitedOrigin(headers)
  const ownLabel = name.replaceAll('-', '--').replaceAll('.', '-')
  const isDownload = ['raw', 'car', 'tar'].includes(formatOf(query, headers.accept) ?? '')
  const fitsSubdomain = hasSubdomains(host) && ownLabel.length <= MAX_LABEL_CHARACTERS
  if (fitsSubdomain && !isSubdomain && !isDownload) {
    return { kind: 'redirect', location: `${scheme}://${ownLabel}.ipns.${host}/${segments.join('/')}${searchOf(url)}` }
  }

  const isPeerId = /^[1Q]/u.test(root) && name.startsWith('k')
  if (isPeerId && !isSubdomain) return { kind: 'redirect', status: 302, location: url.replace(root, name) }

  const origin = isSubdomain ? 'subdomain' : 'path'
  return { kind: 'content', name, target: { url: path, names: namesFrom(segments), origin } }
}

/** As one label, `my-site.example` is written `my--site-example`. */
function labelToDomain(label: string): string {
  return label.includes('.') ? label : label.replaceAll(/--?/gu, (hyphens) => (hyphens === '-' ? '.' : '-'))
}
