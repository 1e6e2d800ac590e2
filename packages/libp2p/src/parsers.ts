/** Makes the objects of libp2p from text. */
import type { PeerId } from '@libp2p/interface'
import { peerIdFromMultihash } from '@libp2p/peer-id'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { parseKeyCid, TEXT_LIMITS } from '@pinset/model'

/**
 * Parses an address such as `/ip4/192.0.2.7/tcp/9096`.
 *
 * @throws {Error} when the text is too long, or is no multiaddr.
 */
export function textToMultiaddr(text: string): Multiaddr {
  const { maxAddressCharacters } = TEXT_LIMITS
  if (text.length > maxAddressCharacters) throw new RangeError(`it has more than ${maxAddressCharacters} characters`)
  return multiaddr(text)
}

/**
 * Parses a peer id, also in the form of a CID.
 *
 * @throws {Error} when the text is no peer id, or libp2p cannot use its key.
 */
export function textToPeerId(text: string): PeerId {
  const cid = parseKeyCid(text)
  if (cid === undefined) throw new RangeError(`${JSON.stringify(text.slice(0, 80))} is not a peer id`)
  return peerIdFromMultihash(cid.multihash)
}
