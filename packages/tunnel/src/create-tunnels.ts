import type { Transport } from '@pinset/transport'

import { BulkCalls } from './bulk/bulk-calls.ts'
import type { BulkRpc } from './bulk/bulk-rpc.ts'
import { DEFAULT_LIMITS, type TunnelLimits } from './context.ts'
import { Tunnels } from './tunnels.ts'

export interface TunnelParts {
  /** Connects the IPFS nodes of the members. */
  readonly tunnels: Tunnels
  /** Makes and serves calls that carry content. */
  readonly bulk: BulkRpc
}

/**
 * Adds tunnels to a transport. They end when the transport stops.
 *
 * @param transport - must have `TUNNEL_PROTOCOL` as its `socketProtocol`.
 */
export function createTunnels(transport: Transport, limits: Partial<TunnelLimits> = {}): TunnelParts {
  const shared = transport.handleSockets({
    onSocket: (socket, ticket) => tunnels.accept(socket, ticket),
    onPeersChange: () => tunnels.closeNonMembers(),
  })
  const context = { ...shared, limits: { ...shared.limits, ...DEFAULT_LIMITS, ...limits } }

  const tunnels: Tunnels = new Tunnels(context, transport)
  const bulk = new BulkCalls(context, { call: transport.call, handle: transport.handle, tunnels })
  return { tunnels, bulk }
}
