/** Which multiaddrs can work in a setting. libp2p skips an address without an error if it has no transport for it. */
import { parseKeyCid, TEXT_LIMITS } from '@pinset/model'
import { isIP } from 'node:net'

const MAX_PORT = 65_535
const HOST_AND_REST = /^\/(?:ip([46])|dns[46]?)\/([\w.:-]+)\/(tcp|udp)\/(\d+)(\/.+)?$/u
const DNSADDR = /^\/dnsaddr\/[\w.-]+$/u
const ANY_HOST = /^[0.:]+$/u
/** The built-in IPFS node dials these transports. */
const DIALLED = /^(?:tcp(?:\/wss?|\/tls(?:\/sni\/[\w.-]+)?\/ws)?|udp\/quic-v1)$/u

interface Address {
  /** Such as `tcp` or `udp/quic-v1`. `dnsaddr`: DNS has the real addresses. */
  readonly transport: string
  /** It has port 0, or a host such as `0.0.0.0`. Only a listener can use it. */
  readonly isWildcard: boolean
  readonly hasPeerId: boolean
}

/** Peers and their IPFS nodes accept only plain TCP. */
export function isListenAddress(text: string): boolean {
  return readAddress(text)?.transport === 'tcp'
}

/** Whether a peer can dial another peer at this address. */
export function isPeerAddress(text: string): boolean {
  const address = readAddress(text)
  return address?.isWildcard === false && ['tcp', 'dnsaddr'].includes(address.transport)
}

/** Whether the built-in IPFS node can dial this address, and knows which node to expect there. */
export function isNodeAddress(text: string): boolean {
  const address = readAddress(text)
  if (address === undefined || address.isWildcard || !address.hasPeerId) return false
  return address.transport === 'dnsaddr' || DIALLED.test(address.transport)
}

function readAddress(text: string): Address | undefined {
  if (text.length > TEXT_LIMITS.maxAddressCharacters) return undefined

  const [, location = '', peerId] = /^(.*?)(?:\/p2p\/(\w+))?\/?$/u.exec(text) ?? []
  const hasPeerId = peerId !== undefined
  if (hasPeerId && parseKeyCid(peerId) === undefined) return undefined
  if (DNSADDR.test(location)) return { transport: 'dnsaddr', isWildcard: false, hasPeerId }

  const [, family, host, protocol, port, rest = ''] = HOST_AND_REST.exec(location) ?? []
  if (host === undefined || Number(port) > MAX_PORT) return undefined

  const isHost = family === undefined ? !host.includes(':') : isIP(host) === Number(family)
  const isWildcard = Number(port) === 0 || ANY_HOST.test(host)
  return isHost ? { transport: `${protocol}${rest}`, isWildcard, hasPeerId } : undefined
}
