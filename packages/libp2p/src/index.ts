/** The one way to create a libp2p node, and all patches of libraries. */
export { createNode, type Node, type NodeInit } from './create-node.ts'
export { type Endpoint, endpointToRequestOptions, multiaddrToEndpoint } from './outbound/endpoint.ts'
export { QuicUnavailableError } from './outbound/outbound.ts'
export { textToMultiaddr, textToPeerId } from './parsers.ts'
export { privateKeyOf } from './patches/private-key.ts'
export { withReadBuffer } from './patches/read-buffer.ts'
export type { SharedProtocol } from './patches/shared-listener.ts'
