/** Reads lists, names and blocks from outside of the cluster. Nothing that comes from there is trusted. */
export { readList } from './lists/read-list.ts'
export { request } from './network/http.ts'
export { isPrivateHost, isPublicIp } from './network/private-hosts.ts'
export { linkedBlocks, WrongBlockError } from './network/linked-blocks.ts'
