/** Encrypts tunnels between two peers. The caller gets the key for the handshake by an RPC. */
import { messageOf, type PeerId, PeerUnreachableError, type Rpc } from '@pinset/interface'
import { connectWithKey, HANDSHAKE_KEY_BYTES, HandshakeKeys } from '@pinset/libp2p'
import { declareCall, field } from '@pinset/protocol'
import { addAbortListener } from 'node:events'
import type { Socket } from 'node:net'
import * as z from 'zod'

import type { TunnelContext } from '../context.ts'
import type { Tunnels } from '../tunnels.ts'

export const CREATE_KEY = declareCall(
  'bulk.createKey',
  z.null(),
  field.bytes({ min: HANDSHAKE_KEY_BYTES, max: HANDSHAKE_KEY_BYTES }),
)

export interface BulkTransport extends Pick<Rpc, 'call' | 'handle'> {
  readonly tunnels: Tunnels
}

/** Calls `onSocket` for each tunnel whose member has proven its key. */
export function acceptSecureTunnels(
  { limits }: TunnelContext,
  transport: BulkTransport,
  onSocket: (socket: Socket, from: PeerId) => void,
): void {
  const keys = new HandshakeKeys<PeerId>(limits.tunnelSetUpMs + limits.handshakeMs)
  transport.handle(CREATE_KEY, async (_, { from }) => keys.issue(from))

  const accept = async (tunnel: Socket, from: PeerId, signal: AbortSignal): Promise<void> => {
    const handshake = await keys.accept(tunnel)
    if (handshake?.kind !== 'secured') return

    const { holder, socket } = handshake
    addAbortListener(signal, () => socket.destroy())
    if (holder === from) onSocket(socket, from)
    else socket.destroy()
  }
  transport.tunnels.setPeerExit(
    ({ socket, signal }, from) => void accept(socket, from, signal).catch(() => socket.destroy()),
  )
}

export async function openSecureTunnel(
  { limits }: TunnelContext,
  transport: BulkTransport,
  to: PeerId,
): Promise<Socket> {
  const key = await transport.call(to, CREATE_KEY, null)
  const tunnel = await transport.tunnels.connectToPeer(to)

  try {
    const socket = await connectWithKey({ socket: tunnel.socket }, key, AbortSignal.timeout(limits.handshakeMs))
    addAbortListener(tunnel.signal, () => socket.destroy())
    return socket
  } catch (cause) {
    // The member has just given the key. So it admits this peer, and the next attempt may succeed.
    throw new PeerUnreachableError(`${to} could not be called: ${messageOf(cause)}`, { cause })
  }
}
