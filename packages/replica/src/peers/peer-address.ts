import type { AbortOptions, MultiaddrText, Rpc } from '@pinset/interface'

import { CONSENSUS_METHODS } from '../codec/rpc-codec.ts'

/**
 * Completes an address that lacks `/p2p/<peerId>`, by asking the peer there. The peer has proven only the secret so
 * far. The next call to the complete address also proves the id.
 *
 * @throws {PeerUnreachableError} when no peer with the secret responds.
 */
export async function withPeerId(address: MultiaddrText, rpc: Rpc, options: AbortOptions): Promise<MultiaddrText> {
  if (/\/(?:p2p|ipfs)\/[^/]+\/?$/u.test(address)) return address

  const { self } = await rpc.callAddress(address, CONSENSUS_METHODS.identify, null, options)
  return `${address}/p2p/${self.peerId}`
}
