/** libp2p gives the key of a node only to its services, and a running node cannot get a new service. */
import { isPrivateKey, type Libp2p, type PrivateKey } from '@libp2p/interface'

/**
 * The key of a node that a program has created.
 *
 * @throws {Error} when this version of libp2p keeps the key elsewhere.
 */
export function privateKeyOf(node: Libp2p): PrivateKey {
  const key = (node as { readonly components?: { readonly privateKey?: unknown } }).components?.privateKey
  if (isPrivateKey(key)) return key
  throw new Error('this libp2p node does not show its private key; pass the result of `createLibp2p` of libp2p 3')
}
