/** Node.js has the option `onread` only for new sockets, so this patch uses the private `_handle`. */
import { type OnReadOpts, Socket, type SocketConstructorOpts } from 'node:net'

interface Handle {
  reading: boolean
  readStart(): void
  readStop(): void
}

/**
 * Returns a socket for the same connection that reads into one buffer, instead of a new buffer of 64 KiB for each
 * read. That almost halves the CPU time. If the patch does not fit, `socket` itself copies its bytes into the buffer.
 *
 * @throws {Error} when the connection is closed.
 */
export function withReadBuffer(socket: Socket, onread: OnReadOpts): Socket {
  if (socket.destroyed) throw new Error('the connection is closed')

  return moveHandle(socket, onread) ?? copyReads(socket, onread)
}

/** @returns undefined if the patch does not fit. Then `socket` works as before. */
function moveHandle(socket: Socket, onread: OnReadOpts): Socket | undefined {
  const handle: unknown = Reflect.get(socket, '_handle')
  if (!isHandle(handle)) return undefined

  handle.readStop()
  handle.reading = false

  const moved = new Socket({ handle, onread } as unknown as SocketConstructorOpts)
  if (Reflect.get(moved, '_handle') !== handle) {
    moved.destroy()
    handle.reading = true
    handle.readStart()
    return undefined
  }

  Reflect.set(socket, '_handle', null)
  socket.destroy()
  return moved
}

function isHandle(handle: unknown): handle is Handle {
  if (typeof handle !== 'object' || handle === null) return false

  return ['readStart', 'readStop', 'useUserBuffer'].every((name) => typeof Reflect.get(handle, name) === 'function')
}

/** Does what the option `onread` does, with public methods only. */
function copyReads(socket: Socket, onread: OnReadOpts): Socket {
  socket.on('data', (chunk: Buffer) => {
    const buffer = typeof onread.buffer === 'function' ? onread.buffer() : onread.buffer
    const length = chunk.copy(buffer)

    if (!onread.callback(length, buffer)) socket.pause()
    if (length < chunk.length) socket.unshift(chunk.subarray(length))
  })

  socket.allowHalfOpen = false
  return socket.resume()
}
