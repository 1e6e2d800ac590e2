/**
 * Decides which addresses of a provider may be dialled.
 *
 * Anybody can announce a provider. So a public source must not lead this node into its private network. DNS names are
 * resolved once, here, and the dial uses the checked IP address.
 */
import { type Endpoint, multiaddrToEndpoint } from '@pinset/libp2p'
import { isPublicIp } from '@pinset/sources'
import { lookup, resolveTxt } from 'node:dns/promises'
import { isIP } from 'node:net'
import pLimit from 'p-limit'
import { raceSignal } from 'race-signal'

const MAX_ADDRESSES = 16
const MAX_DNSADDR_DEPTH = 2
const DNS_TIMEOUT_MS = 5_000
/** Each lookup blocks one of the threads that also read and write blocks. */
const lookups = pLimit(8)

const SUFFIXES = { tcp: '', quic: '/quic-v1', ws: '/ws', wss: '/ws', https: '/http' }

export type CheckedAddresses =
  /** `host` of each endpoint is an IP address. Empty if no name could be resolved. */
  { readonly kind: 'usable'; readonly endpoints: readonly Endpoint[] } | { readonly kind: 'unsupported' | 'private' }

/** Returns the endpoints to dial, or why there are none. Leaves out invalid addresses and failed lookups. */
export async function checkAddresses(
  provider: { readonly id: string; readonly addresses: readonly string[] },
  options: { readonly allowsPrivate: boolean; readonly signal: AbortSignal },
): Promise<CheckedAddresses> {
  const signal = AbortSignal.any([options.signal, AbortSignal.timeout(DNS_TIMEOUT_MS)])
  const addresses = await expandDnsaddr(provider.id, provider.addresses, signal)
  const supported = addresses.flatMap((address) => multiaddrToEndpoint(address) ?? [])
  if (supported.length === 0 && addresses.length > 0) return { kind: 'unsupported' }

  const isAllowed = ({ host }: Endpoint): boolean => options.allowsPrivate || isPublicIp(host)
  // Many nodes list their private addresses first.
  const candidates = supported.filter((to) => isIP(to.host) === 0 || isAllowed(to)).slice(0, MAX_ADDRESSES)
  const resolved = (await Promise.all(candidates.map((endpoint) => resolve(endpoint, signal)))).flat()
  const endpoints = resolved.filter(isAllowed).slice(0, MAX_ADDRESSES)

  const hasPrivate = resolved.length > 0 || (candidates.length === 0 && supported.length > 0)
  return endpoints.length === 0 && hasPrivate ? { kind: 'private' } : { kind: 'usable', endpoints }
}

/** The multiaddr of an endpoint with an IP address, without a peer id. */
export function endpointToText({ kind, host, family, port, name }: Endpoint): string {
  const tls = kind === 'wss' || kind === 'https' ? `/tls${name === host ? '' : `/sni/${name}`}` : ''
  return `/ip${family}/${host}/${kind === 'quic' ? 'udp' : 'tcp'}/${port}${tls}${SUFFIXES[kind]}`
}

/** The first IP address of each family. */
async function resolve(endpoint: Endpoint, signal: AbortSignal): Promise<Endpoint[]> {
  const { host, family } = endpoint
  if (isIP(host) !== 0) return [{ ...endpoint, family: isIP(host) as 4 | 6 }]

  const search = lookups(() => (signal.aborted ? [] : lookup(host, { family, all: true })))
  const found = await raceSignal(search, signal).catch(() => [])
  return ([4, 6] as const).flatMap((version) => {
    const ip = found.find((each) => each.family === version)
    return ip === undefined ? [] : [{ ...endpoint, host: ip.address, family: version }]
  })
}

/** Replaces the first `/dnsaddr/NAME` with the addresses of this node in the TXT records of the name. */
async function expandDnsaddr(id: string, given: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
  let addresses = given
  for (let depth = 0; depth < MAX_DNSADDR_DEPTH; depth += 1) {
    const at = addresses.findIndex((address) => address.startsWith('/dnsaddr/'))
    const name = addresses[at]?.split('/')[2]
    if (name === undefined) break

    // For a name with a null byte, Node.js throws instead of rejecting.
    const search = Promise.try(() => resolveTxt(`_dnsaddr.${name}`)).catch(() => [])
    const found = (await raceSignal(search, signal).catch(() => []))
      .map((parts) => parts.join('').replace(/^dnsaddr=/, ''))
      .filter((address) => address.endsWith(`/p2p/${id}`) || !address.includes('/p2p/'))
    addresses = addresses.toSpliced(at, 1, ...found)
  }
  return addresses
}
