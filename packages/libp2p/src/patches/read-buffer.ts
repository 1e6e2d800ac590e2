/** Node.js has the option `onread` only for new sockets, so this patch uses the private `_handle`. */
import { type OnReadOpts, Socket, type SocketConstructorOpts } from 'node:net'

interface Handle {
  reading: boolean
  readStop(): void
}

/**
 * Moves a connection to a socket that reads into one buffer, instead of a new buffer of 64 KiB for each read. That almost halves the CPU time.
 *
 * @throws {Error} when the connection is closed.
 */
export function withReadBuffer(socket: Socket, onread: OnReadOpts): Socket {
  const handle = Reflect.get(socket, '_handle') as Handle | null
  if (handle === null) throw new Error('the connection is closed')
  handle.readStop()
  handle.reading = false
  Reflect.set(socket, '_handle', null)
  socket.destroy()
  return new Socket({ handle, onread } as unknown as SocketConstructorOpts)
}
