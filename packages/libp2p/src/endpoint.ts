import type { Multiaddr } from '@multiformats/multiaddr'
import { TEXT_LIMITS } from '@pinset/model'

const HOST = String.raw`^/(?<family>ip4|ip6|dns|dns4|dns6)/(?<host>[^/]+)`
const PEER = '(?:/p2p/[^/]+)?$'
const TLS = '/tls(?:/sni/(?<name>[^/]+))?'
const PATTERNS = Object.entries({
  tcp: String.raw`/tcp/(?<port>\d+)`,
  quic: String.raw`/udp/(?<port>\d+)/quic-v1`,
  ws: String.raw`/tcp/(?<port>\d+)/ws`,
  wss: String.raw`/tcp/(?<port>\d+)(?:/wss|${TLS}/ws)`,
  https: String.raw`(?:/tcp/(?<port>\d+))?(?:/https|${TLS}/http)`,
}).map(([kind, pattern]) => [kind as Endpoint['kind'], new RegExp(HOST + pattern + PEER)] as const)
const FAMILIES: Readonly<Record<string, 4 | 6>> = { ip4: 4, dns4: 4, ip6: 6, dns6: 6 }
const HTTPS_PORT = 443

/** Where and how to connect. */
export interface Endpoint {
  /** `https` is a trustless gateway, not a transport of libp2p. */
  readonly kind: 'tcp' | 'quic' | 'ws' | 'wss' | 'https'
  /** An IP address or a DNS name. */
  readonly host: string
  /** 0: a DNS name with addresses of both families. */
  readonly family: 0 | 4 | 6
  readonly port: number
  /** The name that the TLS certificate must have. It differs from `host` if the address has an `/sni` part. */
  readonly name: string
}

/** Returns where an address leads. Undefined for other kinds of address, such as relays, WebRTC and plain HTTP. */
export function multiaddrToEndpoint(address: Multiaddr | string): Endpoint | undefined {
  const text = address.toString()
  if (text.length > TEXT_LIMITS.maxAddressCharacters) return undefined

  for (const [kind, pattern] of PATTERNS) {
    const { family = '', host, port = HTTPS_PORT, name } = pattern.exec(text)?.groups ?? {}
    if (host === undefined) continue

    return { kind, host, family: FAMILIES[family] ?? 0, port: Number(port), name: name ?? host }
  }
  return undefined
}
