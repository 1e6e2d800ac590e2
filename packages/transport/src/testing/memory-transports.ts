/** Transports within one process, for tests. Only the network is simulated. Tests can cut connections. */
import { type Logger, type PeerId, silentLogger } from '@pinset/interface'

import { NetworkTransport } from '../transport.ts'
import type { NetworkTransportInit, Transport } from '../transport.ts'
import { MemoryHub, MemoryNetwork } from './memory-network.ts'

interface MemoryTransportInit extends Partial<NetworkTransportInit> {
  readonly logger?: Logger
}

export class MemoryTransports extends MemoryHub {
  createTransport(
    peerId: PeerId,
    { logger = silentLogger, electionTimeoutMs = 1000, ...init }: MemoryTransportInit = {},
  ): Transport {
    return new NetworkTransport({ network: new MemoryNetwork(this, peerId), logger }, { ...init, electionTimeoutMs })
  }
}
