/**
 * Lets a second protocol share the TCP port of libp2p. `@libp2p/tcp` has no option for this, so this patch takes the
 * new connections of its server.
 *
 * The side that dials speaks first in both protocols. libp2p never begins with the first byte of `prefix`.
 */
import type { Listener, Transport } from '@libp2p/interface'
import { ipPortToMultiaddr } from '@libp2p/utils'
import { Server, type Socket } from 'node:net'

import type { PendingConnections } from '../pending-connections.ts'
import { PatchMismatchError, warnOnce } from './mismatch.ts'

/** A protocol whose connections begin with a prefix and a header of fixed length. */
export interface SharedProtocol {
  readonly prefix: Uint8Array
  readonly headerBytes: number
  /** Time limit for the first bytes of every inbound connection. */
  readonly timeoutMs: number
  /**
   * The listener owns the socket. It is paused, and the bytes after the header are in its read buffer.
   * Until the promise resolves, the time limit and the limit of pending connections still apply.
   */
  onConnection(socket: Socket, header: Uint8Array): Promise<void>
}

/** Returns the same transport. Its new listeners pass the connections with the prefix to `protocol`. */
export function shareListeners(transport: Transport, protocol: SharedProtocol, pending: PendingConnections): Transport {
  const createListener = transport.createListener.bind(transport)
  transport.createListener = (options) => share(createListener(options), protocol, pending)
  return transport
}

function share(listener: Listener, protocol: SharedProtocol, pending: PendingConnections): Listener {
  const server: unknown = Reflect.get(listener, 'server')
  if (!(server instanceof Server) || server.listenerCount('connection') !== 1) {
    warnOnce(new PatchMismatchError('@libp2p/tcp', 'its ports accept no tunnels and no channels for blocks'))
    return listener
  }

  const [toLibp2p] = server.listeners('connection') as [(socket: Socket) => void]
  const { prefix, headerBytes, timeoutMs } = protocol
  const undecided = new Set<Socket>()

  server.removeAllListeners('connection').on('connection', (socket) => {
    const { remoteAddress, remotePort } = socket
    socket.on('error', () => {}) // 'close' follows
    if (remoteAddress === undefined || remotePort === undefined) return void socket.destroy()
    // A link-local IPv6 address ends with its zone, which is no part of `/ip6`.
    const remoteAddr = ipPortToMultiaddr(remoteAddress.replace(/%.*/u, ''), remotePort)

    const timer = setTimeout(() => socket.destroy(), timeoutMs)
    const forget = (): void => {
      clearTimeout(timer)
      undecided.delete(socket)
    }
    const passOn = (): void => {
      forget()
      pending.succeeded(remoteAddr.toString())
    }

    // The next owner of the socket must find the bytes that this function has read too many.
    const stopReading = (rest: Buffer): void => socket.pause().off('data', onData).unshift(rest)
    let received: Buffer = Buffer.alloc(0)
    const onData = (chunk: Buffer): void => {
      received = Buffer.concat([received, chunk])
      const end = prefix.length + headerBytes

      if (received[0] !== prefix[0]) {
        stopReading(received)
        passOn()
        toLibp2p(socket)
        socket.resume()
      } else if (received.length >= end) {
        if (!received.subarray(0, prefix.length).equals(prefix)) return void socket.destroy()

        stopReading(received.subarray(end))
        // A tunnel takes the handle, and closes this socket before the promise resolves. No handshake has failed then.
        socket.prependOnceListener('close', passOn)
        void protocol.onConnection(socket, received.subarray(prefix.length, end)).then(passOn)
      }
    }

    undecided.add(socket.on('data', onData).once('close', forget))
    pending.add({
      remoteAddr,
      addEventListener: (event, onClose) => socket.once(event, onClose),
      abort: () => socket.destroy(),
    })
  })

  // The server would wait for sockets that libp2p does not know.
  const close = listener.close.bind(listener)
  listener.close = (...options) => {
    for (const socket of undecided) socket.destroy()
    return close(...options)
  }
  return listener
}
