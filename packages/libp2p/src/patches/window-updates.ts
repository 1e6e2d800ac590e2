import type { MessageStream } from '@libp2p/interface'

/** Version, type (1 byte each), flags (2), stream id (4), length (4). */
const HEADER_BYTES = 12
const DATA = 0
const WINDOW_UPDATE = 1

/**
 * Makes yamux send a window update only when the other side has used half of its window.
 *
 * `@libp2p/yamux` sends an update after every data frame, so each small message causes a second one. Go's yamux waits
 * as well. The next update includes those that were held back, so the other side may always send at least half of the
 * window.
 *
 * The muxer must hand over one whole frame at a time. The patch removes itself at the first other write.
 */
export function deferWindowUpdates(connection: MessageStream, windowBytes: number): void {
  const send = connection.send.bind(connection)
  const deferred = new Map<number, number>()

  connection.send = (frame) => {
    if (!isOneFrame(frame)) {
      connection.send = send
      for (const [stream, bytes] of deferred) send(createWindowUpdate(stream, bytes))
      return send(frame)
    }

    if (frame.byteLength !== HEADER_BYTES || !(frame instanceof Uint8Array) || frame[1] !== WINDOW_UPDATE) {
      return send(frame)
    }

    const header = new DataView(frame.buffer, frame.byteOffset)
    const flags = header.getUint16(2)
    const stream = header.getUint32(4)
    const bytes = header.getUint32(8) + (deferred.get(stream) ?? 0)

    // An update with flags opens or closes the stream, so it must be sent.
    if (flags === 0 && bytes < windowBytes / 2) {
      deferred.set(stream, bytes)
      return true
    }

    deferred.delete(stream)
    header.setUint32(8, bytes)
    return send(frame)
  }
}

function isOneFrame(frame: Parameters<MessageStream['send']>[0]): boolean {
  if (frame.byteLength < HEADER_BYTES) return false

  const header = frame instanceof Uint8Array ? new DataView(frame.buffer, frame.byteOffset) : frame
  const dataBytes = header.getUint8(1) === DATA ? header.getUint32(8) : 0
  return frame.byteLength === HEADER_BYTES + dataBytes
}

function createWindowUpdate(stream: number, bytes: number): Uint8Array {
  const frame = Buffer.alloc(HEADER_BYTES)
  frame.writeUint8(WINDOW_UPDATE, 1)
  frame.writeUint32BE(stream, 4)
  frame.writeUint32BE(bytes, 8)
  return frame
}
