/** The library takes addresses and peer ids as objects of libp2p, or as text. Inside, they are always text. */
import type { PeerId as Libp2pPeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { PeerId } from '@pinset/interface'
import { parsePeerId } from '@pinset/transport'

/** A multiaddr, such as `/ip4/10.0.0.2/tcp/9096/p2p/12D3Koo…`. */
export type Address = Multiaddr | string

/** A libp2p peer id, such as `12D3Koo…`. */
export type PeerIdInput = Libp2pPeerId | string

/** @throws {InvalidRequestError} when the input is no peer id. */
export function toPeerId(input: PeerIdInput): PeerId {
  return parsePeerId(String(input))
}
