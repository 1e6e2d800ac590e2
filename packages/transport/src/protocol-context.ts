/** What the Raft, snapshot and RPC protocols share. */

import { type Advise } from '@pinset/interface'

import type { ConnectionManager } from './connections/connection-manager.ts'
import type { TransportContext } from './connections/direct-dialer.ts'
import type { Mesh } from './connections/mesh.ts'
import { FrameStream, type FrameStreamInit } from './network/frame-stream.ts'
import type { ByteStream, Protocol } from './network/network.ts'
import type { SendWindowGroup } from './network/send-window.ts'
import type { TrafficMeters } from './network/traffic.ts'
import type { Processes } from './processes.ts'

export interface ProtocolContext extends TransportContext {
  readonly connections: ConnectionManager
  readonly mesh: Mesh
  readonly traffic: TrafficMeters
  readonly windowGroup: SendWindowGroup
  readonly release: string
  /** A new random text at each start. */
  readonly processId: string
  readonly processes: Processes
  readonly advise: Advise | undefined
}

/** Until `allowFrames` is called after the handshake, the stream accepts only short frames. */
export function createFrameStream(
  { limits, traffic, stopping }: ProtocolContext,
  protocol: Protocol,
  stream: ByteStream,
  init: Pick<FrameStreamInit, 'maxQueuedBytes' | 'onClose'> & Partial<FrameStreamInit>,
): FrameStream {
  const { maxHelloBytes: maxFrameBytes, maxSendBytes, outboxFrames: maxQueuedFrames } = limits
  const usual = { maxFrameBytes, maxSendBytes, maxQueuedFrames, traffic: traffic[protocol], stopping }
  return new FrameStream(stream, { ...usual, ...init })
}
