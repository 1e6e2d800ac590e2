/** The one way to create a libp2p node, and all patches of libraries. */
export {
  type Components,
  createNode,
  findFailedIpv6,
  type Node,
  type NodeInit,
  type TransportFactory,
} from './create-node.ts'
export { type Endpoint, multiaddrToEndpoint } from './endpoint.ts'
export {
  connectWithKey,
  type Handshake,
  HANDSHAKE_KEY_BYTES,
  HandshakeKeys,
  KEY_IDENTITY_BYTES,
} from './key-handshake.ts'
export { textToMultiaddr, textToPeerId } from './parsers.ts'
export { privateKeyOf } from './patches/private-key.ts'
export { withReadBuffer } from './patches/read-buffer.ts'
export { findRemoteIp } from './patches/remote-ip.ts'
export type { SharedProtocol } from './patches/shared-listener.ts'

// For further transports and encrypters, which need the same limits.
export { limitHandshake, type MuxerInit } from './encrypter-and-muxer.ts'
export { offerOnlyOutbound } from './patches/outbound-encrypter.ts'
export { limitNegotiation } from './patches/read-limits.ts'
