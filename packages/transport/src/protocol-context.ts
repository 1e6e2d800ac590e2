/** What the Raft, snapshot and RPC protocols share. */
import type { Admission, Logger, PeerId } from '@pinset/interface'

import type { Side } from './handshake.ts'
import { helloOf } from './handshake.ts'
import type { TransportLimits } from './limits.ts'
import type { ConnectionManager } from './links/connection-manager.ts'
import type { MemberLinks } from './links/member-links.ts'
import type { NoticeLog } from './notice-log.ts'
import type { Processes } from './processes.ts'
import type { TrafficMeters } from './traffic.ts'

export interface ProtocolContext {
  readonly localPeer: PeerId
  /** `start` sets it. */
  admission: Admission
  readonly links: ConnectionManager
  readonly memberLinks: MemberLinks
  readonly limits: TransportLimits
  readonly logger: Logger
  readonly notices: NoticeLog
  readonly traffic: TrafficMeters
  readonly release: string
  /** A new random text at each start. */
  readonly processId: string
  readonly processes: Processes
  readonly electionTimeoutMs: number
  /** Aborted when the transport stops. */
  readonly stopping: AbortSignal
}

export function ownSide(context: ProtocolContext): Side {
  return { peer: context.localPeer, hello: helloOf(context.admission.identity(), context) }
}
