/** The address of a dialled connection keeps its DNS name, and libp2p does not show the socket. */
import type { Connection } from '@libp2p/interface'
import { Socket } from 'node:net'

/**
 * The IP address at the other end of a TCP connection. Undefined for other connections, or if the patch does not fit.
 */
export function findRemoteIp(connection: Connection): string | undefined {
  const socket = (connection as { readonly maConn?: { readonly socket?: unknown } }).maConn?.socket
  return socket instanceof Socket ? socket.remoteAddress : undefined
}
