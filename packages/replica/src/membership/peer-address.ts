import type { AbortOptions, MultiaddrText, Rpc } from '@pinset/interface'

import { CONSENSUS_METHODS } from '../codec/rpc-codec.ts'

const PEER_ID_PART = /\/(?:p2p|ipfs)\/[^/]+\/?$/u

/**
 * Completes an address that lacks `/p2p/<peerId>`, by asking the peer there. The peer has proven only the secret so
 * far. The next call to the complete address also proves the id.
 *
 * @throws {PeerUnreachableError} when no peer with the secret responds.
 */
export async function withPeerId(address: MultiaddrText, rpc: Rpc, options: AbortOptions): Promise<MultiaddrText> {
  if (PEER_ID_PART.test(address)) return address

  const { self } = await rpc.callAddress(address, CONSENSUS_METHODS.identify, null, options)
  return `${address}/p2p/${self.peerId}`
}

/** One list for each peer, for `Rpc.callAddress`. An address without a peer id has a list of its own. */
export function groupByPeer(addresses: readonly MultiaddrText[]): readonly (readonly MultiaddrText[])[] {
  return [...Map.groupBy(addresses, (address) => PEER_ID_PART.exec(address)?.[0] ?? address).values()]
}
