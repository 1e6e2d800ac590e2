/** The one way to create a libp2p node. */
export { createNode, type Node, type NodeInit } from './create-node.ts'
