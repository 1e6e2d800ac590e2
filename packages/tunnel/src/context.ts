/** What the tunnels and the bulk calls of one peer share. */
import type { SocketContext, TransportLimits } from '@pinset/transport'

import type { UploadLimit } from './upload-limit.ts'

export const DEFAULT_LIMITS = {
  /** Tunnels from the IPFS node of one member to that of another member. One is enough. Bulk calls count apart. */
  tunnelsPerPair: 8,
  /** Longest time to open a tunnel, and so the lifetime of a ticket. */
  tunnelSetUpMs: 15_000,
  /** A tunnel is closed after this time without a byte. IPFS nodes ping every 30 s. */
  tunnelIdleMs: 120_000,
  /** What all tunnels together may send to other members, with relayed bytes. */
  upload: undefined as UploadLimit | undefined,
}

export type TunnelLimits = Readonly<typeof DEFAULT_LIMITS>

export interface TunnelContext extends SocketContext {
  readonly limits: TransportLimits & TunnelLimits
}
