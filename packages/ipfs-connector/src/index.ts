/** Controls an IPFS node through Kubo's RPC API. */
export { KuboConnector } from './kubo-connector.ts'
export type { KuboConnectorInit } from './kubo-connector.ts'
export { ResponseStream } from './response-stream.ts'
