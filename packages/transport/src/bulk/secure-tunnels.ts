/**
 * Encrypts tunnels between two peers with TLS 1.3. The caller gets a pre-shared key by an RPC, so the key proves who
 * both sides are. A key works once. Each connection has a TLS context of its own, so it cannot resume another session.
 */
import type { PeerId, Rpc } from '@pinset/interface'
import { declareCall, field } from '@pinset/protocol'
import { randomBytes, randomUUID } from 'node:crypto'
import { addAbortListener, once } from 'node:events'
import type { Socket } from 'node:net'
import * as tls from 'node:tls'
import * as z from 'zod'

import type { ProtocolContext } from '../protocol-context.ts'
import type { Tunnels } from '../tunnel/tunnels.ts'

const KEY_BYTES = 32
const TLS_OPTIONS: tls.SecureContextOptions = { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256', ca: [] }

export const CREATE_KEY = declareCall(
  'bulk.createKey',
  z.null(),
  z.object({ identity: field.text({ min: 1, max: 64 }), psk: field.bytes({ min: KEY_BYTES, max: KEY_BYTES }) }),
)

export interface BulkTransport extends Pick<Rpc, 'call' | 'handle'> {
  readonly tunnels: Tunnels
}

/** Calls `onSocket` for each tunnel whose member has proven its key. */
export function acceptSecureTunnels(
  { limits }: ProtocolContext,
  transport: BulkTransport,
  onSocket: (socket: Socket, from: PeerId) => void,
): void {
  const handshakeTimeout = limits.tunnelSetUpMs + limits.handshakeMs
  const keys = new Map<string, { readonly owner: PeerId; readonly psk: Uint8Array }>()

  transport.handle(CREATE_KEY, async (_, { from }) => {
    const [identity, psk] = [randomUUID(), randomBytes(KEY_BYTES)]
    keys.set(identity, { owner: from, psk })
    setTimeout(() => keys.delete(identity), handshakeTimeout).unref()
    return { identity, psk }
  })

  transport.tunnels.setPeerExit(({ socket, signal }, from) => {
    const pskCallback = (_: Socket, identity: string): Uint8Array | null => {
      const key = keys.get(identity)
      keys.delete(identity)
      return key?.owner === from ? key.psk : null
    }

    // The server has no certificate, so no handshake succeeds without the key.
    const server = tls.createServer({ ...TLS_OPTIONS, pskCallback, handshakeTimeout })
    server.on('secureConnection', (secured) => {
      addAbortListener(signal, () => secured.destroy())
      onSocket(secured, from)
    })
    server.on('tlsClientError', (_, secured) => secured.destroy())
    server.emit('connection', socket)
  })
}

export async function openSecureTunnel(
  { limits }: ProtocolContext,
  transport: BulkTransport,
  to: PeerId,
): Promise<Socket> {
  const key = await transport.call(to, CREATE_KEY, null)
  const tunnel = await transport.tunnels.connectToPeer(to)
  const socket = tls.connect({
    ...TLS_OPTIONS,
    socket: tunnel.socket,
    pskCallback: () => key,
    // Node.js calls this only if the server has ignored the key.
    checkServerIdentity: () => new Error('it has sent a certificate'),
    rejectUnauthorized: true,
  })
  socket.on('error', () => {}) // `once` reports it

  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(limits.handshakeMs) })
    addAbortListener(tunnel.signal, () => socket.destroy())
    return socket
  } catch (err) {
    socket.destroy()
    throw err
  }
}
