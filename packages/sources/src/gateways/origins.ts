/**
 * Gateways as origins of pins. The pinset has them as multiaddrs, because clients of IPFS Cluster read nothing else
 * there.
 *
 * The spelling carries the right of its author through merges and exports: a public name may lead to a private address
 * with `/tls/http`, but not with `/https`.
 */
import { TEXT_LIMITS } from '@pinset/model'
import { isIP } from 'node:net'

import { isPrivateHost } from '../network/private-hosts.ts'

const GATEWAY =
  /^\/(?:ip([46])|dns[46]?)\/([\w.:-]{1,253})(?:\/tcp\/(\d{1,5}))?\/(https?|tls(?:\/sni\/([\w.-]{1,253}))?\/http)(?:\/p2p\/\w+)?$/u

export interface GatewayAddress {
  /** Such as `https://gateway.example`. */
  readonly url: string
  /** The name or IP address to dial. It differs from the host of `url` if the multiaddr has an `/sni` part. */
  readonly host: string
  /** False: the gateway is dialled only with HTTPS, and only at a public address. */
  readonly allowsPrivate: boolean
}

/**
 * Returns the multiaddr of a URL without a path or a password, with the rights of an administrator. Returns any other
 * text unchanged.
 */
export function originToMultiaddr(origin: string): string {
  if (origin.length > TEXT_LIMITS.maxAddressCharacters) return origin

  const url = /^https?:\/\//iu.test(origin) ? URL.parse(origin) : null
  if (url === null || url.href !== `${url.origin}/`) return origin

  const host = url.hostname.replaceAll(/[[\]]/gu, '')
  const [port, protocol] = url.protocol === 'https:' ? [443, 'tls/http'] : [80, 'http']
  const family = isIP(host) === 0 ? 'dns' : `ip${isIP(host)}`
  return `/${family}/${host}/tcp/${url.port || port}/${protocol}`
}

/** Reads a URL or a multiaddr. Undefined if the origin is no gateway. */
export function parseGateway(origin: string): GatewayAddress | undefined {
  if (origin.length > TEXT_LIMITS.maxAddressCharacters) return undefined

  const [, family, host = '', port = '', protocol, name = host] = GATEWAY.exec(originToMultiaddr(origin)) ?? []
  if (protocol === undefined || isIP(host) !== Number(family ?? 0)) return undefined

  const scheme = protocol === 'http' ? 'http' : 'https'
  const hostname = isIP(name) === 6 ? `[${name}]` : name
  const url = URL.parse(`${scheme}://${hostname}:${port}`)
  if (url === null) return undefined

  const allowsPrivate = protocol === 'http' || protocol === 'tls/http' || isPrivateHost(host)
  return { url: url.origin, host, allowsPrivate }
}

/**
 * True for a gateway with plain HTTP or a private host, and for an HTTP multiaddr that only a Kubo may understand. Does
 * not ask DNS.
 */
export function needsAdministrator(origin: string): boolean {
  return parseGateway(restrict(origin))?.allowsPrivate ?? /\/https?(?:\/|$)/u.test(origin)
}

/** The origins that everybody may name. Their gateways are dialled only at public addresses. */
export function publicOrigins(origins: readonly string[]): string[] {
  return origins.filter((origin) => !needsAdministrator(origin)).map(restrict)
}

function restrict(origin: string): string {
  return originToMultiaddr(origin).replace('/tls/http', '/https')
}
