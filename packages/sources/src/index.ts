/** Reads lists, names and blocks from outside of the cluster. Nothing that comes from there is trusted. */
export { NameResolver, type NameResolverInit } from './names/name-resolver.ts'
export { MAX_RECORD_BYTES, nameToRoutingKey } from './names/records.ts'
export { Backoff } from './network/backoff.ts'
export { request } from './network/http.ts'
export { isPrivateHost, isPublicIp } from './network/private-hosts.ts'
export { linkedBlocks, WrongBlockError } from './network/linked-blocks.ts'
