/** One of the two sockets that a peer joins for a tunnel. */
import { Socket, type SocketConstructorOpts } from 'node:net'

/** Larger reads save no more CPU time. */
const READ_BYTES = 256 * 1024

/** `node`: to or from the IPFS node of this peer. `network`: to or from another member. */
export type Side = 'node' | 'network'

export class TunnelSocket {
  readonly #side: Side
  readonly #socket: Socket
  /** Bytes that arrived before this object took the connection. */
  readonly #early: Buffer | null
  #target: TunnelSocket | null = null

  /** Takes the connection of `socket`, and reads nothing until `forwardTo`. */
  constructor(
    socket: Socket,
    init: { readonly side: Side; readonly idleTimeoutMs: number; readonly onClose: () => void },
  ) {
    this.#side = init.side
    this.#early = socket.read() as Buffer | null
    this.#socket = withReadBuffer(socket, (bytes) => this.#forward(bytes))
    this.#socket.pause().setNoDelay()
    this.#socket.setTimeout(init.idleTimeoutMs, () => this.reset())
    this.#socket.on('error', () => {}).once('close', init.onClose)
  }

  /** Sends everything that arrives to `target`. */
  forwardTo(target: TunnelSocket): void {
    this.#target = target
    if (this.#early === null || this.#forward(this.#early)) this.#socket.resume()
  }

  /** Closes the connection after the bytes that were sent. */
  close(): void {
    this.#socket.destroySoon()
  }

  /** Closes the connection, and drops the bytes that wait in the kernel. */
  reset(): void {
    if (this.#socket.destroyed || this.#socket.writableEnded) this.#socket.destroy()
    else this.#socket.resetAndDestroy()
  }

  /** @returns false to stop reading. The next read would overwrite `bytes`, so it waits until the kernel has them all. This is the backpressure. */
  #forward(bytes: Uint8Array): boolean {
    const target = this.#target as TunnelSocket
    const isSent = target.#send(bytes, () => {
      if (!isSent) this.#socket.resume()
    })
    return isSent
  }

  /**
   * Every byte of every tunnel leaves this peer here.
   *
   * @param onSent - called later, when the kernel has taken all bytes.
   * @returns whether the kernel has taken all bytes at once.
   */
  #send(bytes: Uint8Array, onSent: () => void): boolean {
    if (!this.#socket.writable) return false
    this.#socket.write(bytes, onSent)
    return this.#socket.writableLength === 0
  }

  get isNetwork(): boolean {
    return this.#side === 'network'
  }
}

interface Handle {
  reading: boolean
  readStop(): void
}

/**
 * Moves a connection to a socket that reads into one buffer, instead of a new buffer of 64 KiB for each read. That almost halves the CPU time.
 * Node.js has the option `onread` only for new sockets, so this uses the private `_handle`.
 */
function withReadBuffer(socket: Socket, onRead: (bytes: Uint8Array) => boolean): Socket {
  const old = socket as unknown as { _handle: Handle | null }
  const handle = old._handle
  if (handle === null) throw new Error('the connection is closed')
  handle.readStop()
  handle.reading = false
  old._handle = null
  socket.destroy()
  const buffer = Buffer.allocUnsafeSlow(READ_BYTES)
  const onread = { buffer, callback: (length: number) => onRead(buffer.subarray(0, length)) }
  return new Socket({ handle, onread } as unknown as SocketConstructorOpts)
}
