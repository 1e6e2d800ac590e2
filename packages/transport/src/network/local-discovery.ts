/**
 * Finds the peers of one cluster in the local network, with multicast DNS.
 *
 * Everybody in that network can send responses. So an address is only a hint: the handshake of the dial checks the
 * secret and the peer id.
 *
 * @see https://github.com/libp2p/specs/blob/master/discovery/mdns.md
 */
import { type ComponentLogger, type PeerDiscovery, start, stop } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { PeerId } from '@pinset/interface'
import { createHash } from 'node:crypto'

import { isLocal } from '../multiaddrs.ts'
import type { DiscoveryInit } from './network.ts'

const MAX_ADDRESSES = 8

/** The function `mdns` of `@libp2p/mdns`. The program brings it, so that other programs need not install it. */
export type Mdns = (init: {
  serviceTag: string
  interval: number
}) => (components: { logger: ComponentLogger; addressManager: never }) => PeerDiscovery

interface DiscoveryComponents {
  readonly mdns: Mdns
  readonly logger: ComponentLogger
  readonly addresses: () => readonly Multiaddr[]
}

/** Sends queries, and responds to those of the same cluster, until the returned function is called. */
export function startDiscovery(
  { mdns, logger, addresses }: DiscoveryComponents,
  { clusterId, intervalMs, onFound }: DiscoveryInit,
): () => Promise<void> {
  // The name of a service has at most 15 characters (RFC 6335).
  const name = `pinset-${createHash('sha256').update(clusterId).digest('hex').slice(0, 8)}`
  const addressManager = { getAddresses: () => addresses().filter(isLocal).slice(0, MAX_ADDRESSES) }
  const discovery = mdns({ serviceTag: `_${name}._udp.local`, interval: intervalMs })({
    logger,
    // The library calls only this method of the address manager.
    addressManager: addressManager as never,
  })

  discovery.addEventListener('peer', ({ detail }) => {
    onFound(detail.id.toString() as PeerId, detail.multiaddrs.filter(isLocal).slice(0, MAX_ADDRESSES).map(String))
  })

  const started = start(discovery)
  return () => started.then(() => stop(discovery))
}
