/** The list of addresses that all machines have. */
import { InvalidRequestError, type MultiaddrText } from '@pinset/interface'
import { parseAnyMultiaddr, parseMultiaddr } from '@pinset/transport'
import { isIPv4 } from 'node:net'

export const MAX_LISTED_PEERS = 64
const DEFAULT_PORT = '9096'
/** A host such as `0.0.0.0`, or port 0. Only a listener can use it. */
const WILDCARD = /^\/\w+\/[0.:]+\/|\/tcp\/0(?:\/|$)/u

/**
 * @param entries - each is a multiaddr, `HOST`, `HOST:PORT` or `[IPV6]:PORT`.
 * @returns multiaddrs without peer ids, sorted. So the order of the entries does not matter.
 * @throws {InvalidRequestError} when an entry is no address, or the list cannot be used.
 */
export function parsePeerList(entries: readonly string[]): readonly MultiaddrText[] {
  return toSortedList(entries.map((entry) => parseEntry(entry.trim())))
}

/**
 * As `parsePeerList`, for the libp2p nodes of programs. Such a node cannot dial itself, so it finds its own entry by
 * the peer id.
 */
export function parseNodeList(entries: readonly string[]): readonly MultiaddrText[] {
  return toSortedList(entries.map(parseAnyMultiaddr))
}

function toSortedList(addresses: readonly MultiaddrText[]): readonly MultiaddrText[] {
  const peers = [...new Set(addresses)].sort()
  if (peers.length === 0 || peers.length > MAX_LISTED_PEERS) {
    throw new InvalidRequestError(`list 1 to ${MAX_LISTED_PEERS} peers, such as alice,bob,carol`)
  }

  const wrong = peers.find((address) => WILDCARD.test(address))
  if (wrong !== undefined) {
    throw new InvalidRequestError(`no peer can dial ${wrong}; list the real address and port of each machine`)
  }
  return peers
}

/**
 * The DNS name in the list that begins with the name of this peer, if there is exactly one. It stays valid when the
 * machine gets another IP address.
 */
export function ownListedAddress(peers: readonly MultiaddrText[], name: string): readonly MultiaddrText[] {
  const own = peers.filter((address) => {
    const [, protocol = '', host = ''] = address.split('/')
    return protocol.startsWith('dns') && `${host}.`.startsWith(`${name}.`)
  })
  return own.length === 1 ? own : []
}

function parseEntry(entry: string): MultiaddrText {
  if (entry.startsWith('/') && !entry.startsWith('/dnsaddr/')) return parseMultiaddr(entry).address

  const [, ipv6, host, port = DEFAULT_PORT] = /^(?:\[([\da-f:]+)\]|([\w.-]+))(?::(\d+))?$/iu.exec(entry) ?? []
  if (ipv6 !== undefined) return parseMultiaddr(`/ip6/${ipv6}/tcp/${port}`).address
  if (host !== undefined) return parseMultiaddr(`/${isIPv4(host) ? 'ip4' : 'dns'}/${host}/tcp/${port}`).address
  throw new InvalidRequestError(
    `${JSON.stringify(entry.slice(0, 100))} is not the address of one machine; write it like alice, alice:9096 or /ip4/192.0.2.7/tcp/9096`,
  )
}
