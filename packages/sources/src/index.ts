/** Reads lists, names and blocks from outside of the cluster. Nothing that comes from there is trusted. */
export { GatewayClient } from './gateways/gateway-client.ts'
export * from './gateways/origins.ts'
export { readList } from './lists/read-list.ts'
export { request } from './network/http.ts'
export { isPrivateHost, isPublicIp } from './network/private-hosts.ts'
export { linkedBlocks, WrongBlockError } from './network/linked-blocks.ts'
export { copyContent, type Destination, type PinToCopy } from './services/copy-content.ts'
export { openSource, type Source } from './services/open-source.ts'
