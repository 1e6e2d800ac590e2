/** What the Raft, snapshot and RPC protocols share. */
import type { Admission, Logger, PeerId } from '@pinset/interface'

import type { TransportLimits } from './limits.ts'
import type { ConnectionManager } from './links/connection-manager.ts'
import type { MemberLinks } from './links/member-links.ts'
import { FrameStream, type FrameStreamInit } from './network/frame-stream.ts'
import type { ByteStream, Protocol } from './network/network.ts'
import type { TrafficMeters } from './network/traffic.ts'
import type { NoticeLog } from './notice-log.ts'
import type { Processes } from './processes.ts'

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

/** Until `allowFrames` is called after the handshake, the stream accepts only short frames. */
export function createFrameStream(
  { limits, traffic, stopping }: ProtocolContext,
  protocol: Protocol,
  stream: ByteStream,
  init: Pick<FrameStreamInit, 'maxQueuedBytes' | 'onClose'> & Partial<FrameStreamInit>,
): FrameStream {
  const { maxHelloBytes: maxFrameBytes, maxSendBytes, outboxFrames: maxQueuedFrames } = limits
  return new FrameStream(stream, {
    maxFrameBytes,
    maxSendBytes,
    maxQueuedFrames,
    traffic: traffic[protocol],
    stopping,
    ...init,
  })
}
