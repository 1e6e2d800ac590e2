import type { MessageStream } from '@libp2p/interface'

const HEADER_BYTES = 12
const WINDOW_UPDATE = 1

/**
 * Make yamux send a window update only when the other side has used half of its window.
 *
 * @libp2p/yamux 8.0.3 sends an update after every data frame, so each small message causes a second one. Go's yamux waits as well. The next update
 * includes those that were held back, so the other side may always send at least half of the window.
 */
export function holdWindowUpdates(connection: MessageStream, windowBytes: number): void {
  const send = connection.send.bind(connection)
  const heldBack = new Map<number, number>()
  // The muxer hands over one frame at a time. Header: version, type (1 byte each), flags (2), stream id (4), length (4).
  connection.send = (frame) => {
    if (frame.byteLength !== HEADER_BYTES || !(frame instanceof Uint8Array) || frame[1] !== WINDOW_UPDATE)
      return send(frame)
    const header = new DataView(frame.buffer, frame.byteOffset)
    const flags = header.getUint16(2)
    const stream = header.getUint32(4)
    const bytes = header.getUint32(8) + (heldBack.get(stream) ?? 0)
    // An update with flags opens or closes the stream, so it must be sent.
    if (flags === 0 && bytes < windowBytes / 2) {
      heldBack.set(stream, bytes)
      return true
    }
    heldBack.delete(stream)
    header.setUint32(8, bytes)
    return send(frame)
  }
}
