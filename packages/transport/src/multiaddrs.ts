/** Checks multiaddrs that people have typed. */
import { isLoopback, isPrivate } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import { InvalidRequestError, type MultiaddrText, type PeerId } from '@pinset/interface'
import { textToMultiaddr } from '@pinset/libp2p'

import { parsePeerId, shown } from './keys.ts'

/**
 * A valid address of a peer, in its parts.
 *
 * @see https://github.com/multiformats/multiaddr
 */
export interface ParsedMultiaddr {
  /** In the canonical form, with the `/p2p/` part if there is one. */
  readonly text: MultiaddrText
  /** Without the `/p2p/` part. */
  readonly address: MultiaddrText
  readonly peerId: PeerId | null
}

const EXAMPLE = '/ip4/192.0.2.7/tcp/9096/p2p/12D3KooW…'

/**
 * Parses an address such as `/ip4/192.0.2.7/tcp/9096`, with or without a `/p2p/` part.
 *
 * @throws {InvalidRequestError} when the text is no such address. The message shows a valid example.
 */
export function parseMultiaddr(text: string): ParsedMultiaddr {
  const trimmed = text.trim()
  if (!trimmed.startsWith('/')) throw invalid(text, 'it must begin with "/"')

  const parts = /^(.*?)(?:\/(?:p2p|ipfs)\/([^/]+))?\/?$/.exec(trimmed)
  const address = canonical(parts?.[1] ?? '', text)
  const peer = parts?.[2]

  if (!/^\/(?:ip4|ip6|dns|dns4|dns6|dnsaddr)\/[^/]+/.test(address)) {
    throw invalid(text, 'it must begin with /ip4, /ip6 or /dns and a host')
  }
  if (!address.startsWith('/dnsaddr/') && !/^\/[^/]+\/[^/]+\/tcp\/\d+$/.test(address)) {
    throw invalid(text, 'after the host it needs /tcp and a port')
  }

  if (peer === undefined) return { text: address, address, peerId: null }
  const peerId = parsePeerId(peer)
  return { text: `${address}/p2p/${peerId}`, address, peerId }
}

/**
 * Parses the address of any libp2p node: with any transport, and with or without a peer id at the end.
 *
 * @throws {InvalidRequestError} when the text is no multiaddr.
 */
export function parseNodeAddress(text: string): { readonly address: MultiaddrText; readonly peerId: PeerId | null } {
  const address = canonical(text.trim(), text)
  if (address === '/') throw invalid(text, 'it is empty')

  const peer = /\/p2p\/([^/]+)$/.exec(address)?.[1]
  return { address, peerId: peer === undefined ? null : parsePeerId(peer) }
}

/**
 * Checks the address of an IPFS node: any transport, with a peer id at the end.
 *
 * @throws {InvalidRequestError} when the text is no multiaddr, or lacks the peer id.
 */
export function parseAnyMultiaddr(text: string): MultiaddrText {
  const { address, peerId } = parseNodeAddress(text)
  if (peerId === null) throw invalid(text, 'its last part must be /p2p/<peer id>')
  return address
}

/** Whether this is a TCP address of a private network. */
export function isLocal(address: Multiaddr): boolean {
  return (
    /^\/ip[46]\/[^/]+\/tcp\/\d+(?:\/p2p\/[^/]+)?$/.test(String(address)) && isPrivate(address) && !isLoopback(address)
  )
}

export function withoutPeerId(address: MultiaddrText): MultiaddrText {
  return address.replace(/\/p2p\/[^/]+$/, '')
}

function canonical(address: string, text: string): string {
  try {
    return textToMultiaddr(address).toString()
  } catch (err) {
    throw invalid(text, err instanceof Error ? err.message : 'it cannot be read', err)
  }
}

function invalid(text: string, what: string, cause?: unknown): InvalidRequestError {
  return new InvalidRequestError(`"${shown(text)}" is not an address of a peer: ${what}; an example is ${EXAMPLE}`, {
    cause,
  })
}
