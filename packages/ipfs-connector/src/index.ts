/** The two adapters of the port `IpfsConnector`. The built-in node uses the calls and frames of its adapter too. */
export { BuiltInConnector, type BuiltInConnectorInit } from './built-in/built-in-connector.ts'
export type { CallMessage, CallName, CallProgress, CallRequest, CallResult, NodePin } from './built-in/calls.ts'
export { FrameSocket, malformedFrame } from './built-in/frame-socket.ts'
export { type FileRange, RangeReader } from './built-in/range-reader.ts'
export { readDeclaredBytes } from './content/node-content.ts'
export { incompleteDag, limitText } from './errors.ts'
export { KuboConnector, type KuboConnectorInit } from './kubo/kubo-connector.ts'
export { KuboDeniedError } from './kubo/rpc-client.ts'
