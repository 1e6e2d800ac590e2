/**
 * Carries content between members, through the port of the cluster.
 *
 * @module `@pinset/tunnel`
 */
export type { BulkRpc } from './bulk/bulk-rpc.ts'
export { createTunnels, type TunnelParts } from './create-tunnels.ts'
export { TUNNEL_PROTOCOL } from './tickets.ts'
export type { Tunnels } from './tunnels.ts'
export { UploadLimit } from './upload-limit.ts'
