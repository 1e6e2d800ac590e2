/**
 * Finds the peers of one cluster in the local network, with multicast DNS.
 *
 * Everybody in that network can send responses. So an address is only a hint: the handshake of the dial checks the
 * secret and the peer id.
 *
 * @see https://github.com/libp2p/specs/blob/master/discovery/mdns.md
 */
import { start, stop } from '@libp2p/interface'
import { mdns, type MulticastDNSComponents } from '@libp2p/mdns'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { PeerId } from '@pinset/interface'
import { createHash } from 'node:crypto'

import { isLocal } from '../multiaddrs.ts'
import type { DiscoveryInit } from './network.ts'

const MAX_ADDRESSES = 8

/** Sends queries, and responds to those of the same cluster, until the returned function is called. */
export function startDiscovery(
  { logger, addresses }: Pick<MulticastDNSComponents, 'logger'> & { readonly addresses: () => readonly Multiaddr[] },
  { clusterId, intervalMs, onFound }: DiscoveryInit,
): () => Promise<void> {
  // The name of a service has at most 15 characters (RFC 6335).
  const name = `pinset-${createHash('sha256').update(clusterId).digest('hex').slice(0, 8)}`
  const addressManager = { getAddresses: () => addresses().filter(isLocal).slice(0, MAX_ADDRESSES) }
  const discovery = mdns({ serviceTag: `_${name}._udp.local`, interval: intervalMs })({
    logger,
    addressManager: addressManager as MulticastDNSComponents['addressManager'],
  })
  discovery.addEventListener('peer', ({ detail }) => {
    onFound(detail.id.toString() as PeerId, detail.multiaddrs.filter(isLocal).slice(0, MAX_ADDRESSES).map(String))
  })
  const started = start(discovery)
  return () => started.then(() => stop(discovery))
}
