/**
 * The network between peers, over libp2p. The codecs are exported for fuzz tests.
 *
 * @module `@pinset/transport`
 */
export { interleave } from './addresses.ts'
export { type Hello, helloResponseFrame, helloFrame } from './codec/hello-codec.ts'
export { decodeRaftFrame, encodeRaftMessage, type StreamedMessage } from './codec/raft-codec.ts'
export { type RpcFrame, rpcFrame } from './codec/rpc-codec.ts'
export { type SnapshotFrame, snapshotFrame } from './codec/snapshot-codec.ts'
export { createTransport } from './create-transport.ts'
export type { SharedNodeTransportInit, TransportComponents, TransportInit } from './create-transport.ts'
export type { AddressBook } from './connections/direct-dialer.ts'
export {
  generatePrivateKey,
  generateSecret,
  parsePeerId,
  parseSecret,
  parseSwarmKey,
  secretToSwarmKey,
  peerIdOf,
  privateKeyFromBytes,
  privateKeyToBytes,
} from './keys.ts'
export type { PrivateKey } from './keys.ts'
export { DEFAULT_LIMITS, type TransportLimits } from './limits.ts'
export { parseAnyMultiaddr, type ParsedMultiaddr, parseMultiaddr, parseNodeAddress } from './multiaddrs.ts'
export { parseGroup } from './network/group.ts'
export type { Mdns } from './network/local-discovery.ts'
export { PROTOCOLS, type Route, type SocketProtocol } from './network/network.ts'
export { peerAt } from './network/peer-at.ts'
export { RemoteError } from './rpc/rpc-errors.ts'
export type { SocketContext, SocketHandler } from './socket-protocol.ts'
export { NOBODY, type Transport } from './transport.ts'
