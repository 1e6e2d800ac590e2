/** Lets a program run one more protocol on the transport's port, on plain TCP connections. */
import type { Logger, PeerId } from '@pinset/interface'
import type { Socket } from 'node:net'

import type { TransportLimits } from './limits.ts'
import type { SendWindowGroup } from './network/send-window.ts'
import type { ProtocolTraffic } from './network/traffic.ts'

export interface SocketHandler {
  /** Takes a new connection, which is paused. Anybody may have opened it, so check the header. */
  onSocket(socket: Socket, header: Uint8Array): void
  /** Called when the members may have changed, and when the transport stops. */
  onPeersChange(): void
}

/** What the transport shares with the protocol. */
export interface SocketContext {
  readonly localPeer: PeerId
  readonly logger: Logger
  readonly limits: TransportLimits
  /** Aborted when the transport stops. */
  readonly stopping: AbortSignal
  /** Senders with a window in this group do not delay the heartbeats of Raft. */
  readonly windowGroup: SendWindowGroup
  /** The protocol counts its bytes here, for `Transport.traffic`. */
  readonly traffic: ProtocolTraffic
  readonly isMember: (peer: PeerId) => boolean
}
