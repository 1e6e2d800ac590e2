/** Real transports on the loopback interface, with tunnels. */
import { generateSecret, type TransportLimits } from '@pinset/transport'

import { Lab, type LabPeer } from '../../transport/test/conformance/lab.ts'
import { createLibp2pAdapter } from '../../transport/test/libp2p-adapter.ts'
import type { TunnelLimits } from '../src/context.ts'
import { createTunnels, TUNNEL_PROTOCOL, type TunnelParts } from '../src/index.ts'

export type TunnelPeer = LabPeer & TunnelParts

export interface PeerInit {
  readonly limits?: Partial<TransportLimits & TunnelLimits>
  readonly electionTimeoutMs?: number
}

export class TunnelLab {
  readonly #lab = new Lab(createLibp2pAdapter(generateSecret(), TUNNEL_PROTOCOL))

  async peer(name: string, init: PeerInit = {}): Promise<TunnelPeer> {
    const peer = await this.#lab.peer(name, init)
    return { ...peer, ...createTunnels(peer.transport, init.limits) }
  }

  close(): Promise<void> {
    return this.#lab.close()
  }
}
