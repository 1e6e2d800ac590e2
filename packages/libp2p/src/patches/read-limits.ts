/**
 * Limits the bytes that libp2p itself reads from another node. Without a limit, another node could make this process hang.
 *
 * Patches `AbstractMessageStream` of @libp2p/utils 7.4.6, as libp2p 3.5.2 uses it.
 */
import { type MessageStream, StreamMessageEvent } from '@libp2p/interface'
import type { AbstractMessageStream } from '@libp2p/utils'

/** Pinset and Kubo need less than 100 bytes to agree on a protocol. */
const MAX_NEGOTIATION_BYTES = 256

/** The private members that pass received data on to the listeners. */
interface Reader {
  readonly readBuffer: AbstractMessageStream['readBuffer']
  dispatchReadBuffer: () => void
  checkReadBufferLength(): void
}

/**
 * Aborts the connection or stream if the protocol negotiation needs too many bytes. The negotiation of a stream ends when the stream has its protocol.
 * For a connection, call `endNegotiation`.
 *
 * @param maxStreamBytes - by protocol, how many bytes a stream may receive after the negotiation.
 */
export function limitNegotiation(
  stream: MessageStream & { readonly protocol?: string },
  maxStreamBytes?: ReadonlyMap<string, number>,
): void {
  const reader = stream as typeof stream & Reader
  const { readBuffer } = reader
  let leftBytes = MAX_NEGOTIATION_BYTES
  const abortUnlessAgreed = (): void => {
    // A negotiation that waits to send may still succeed. The time limit of libp2p ends it otherwise.
    if (reader.dispatchReadBuffer === dispatch && !stream.protocol && !stream.writableNeedsDrain)
      stream.abort(new Error('the protocol negotiation is too long'))
  }
  const dispatch = (): void => {
    if (stream.protocol) {
      endNegotiation(stream)
      const maxBytes = maxStreamBytes?.get(stream.protocol)
      if (maxBytes !== undefined) limitStream(reader, maxBytes)
      reader.dispatchReadBuffer()
      return
    }
    // Kubo sends its first message without waiting for the end of the negotiation. So the rest stays in the buffer.
    const bytes = Math.min(leftBytes, readBuffer.byteLength)
    if (bytes > 0 && stream.listenerCount('message') > 0) {
      const data = readBuffer.sublist(0, bytes)
      readBuffer.consume(bytes)
      leftBytes -= bytes
      stream.dispatchEvent(new StreamMessageEvent(data))
      if (leftBytes === 0) setImmediate(abortUnlessAgreed)
    }
    reader.checkReadBufferLength()
  }
  reader.dispatchReadBuffer = dispatch
}

export function endNegotiation(stream: MessageStream): void {
  const { dispatchReadBuffer } = Reflect.getPrototypeOf(stream) as Reader
  // Do not delete the property: V8 would make every access to this object slower.
  Object.assign(stream, { dispatchReadBuffer })
}

function limitStream(stream: MessageStream & Reader, maxBytes: number): void {
  const dispatch = stream.dispatchReadBuffer.bind(stream)
  let leftBytes = maxBytes
  stream.dispatchReadBuffer = () => {
    const bytes = stream.readBuffer.byteLength
    if (bytes > leftBytes) return stream.abort(new Error(`the stream is longer than ${maxBytes} bytes`))
    dispatch()
    leftBytes -= bytes - stream.readBuffer.byteLength
  }
}
