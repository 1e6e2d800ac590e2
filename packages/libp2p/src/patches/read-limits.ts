/**
 * Limits the bytes that libp2p itself reads from another node, so that no node can keep this process busy.
 *
 * Patches `AbstractMessageStream` of `@libp2p/utils`. This is a guard, so nothing is read without it.
 */
import { type MessageStream, StreamMessageEvent } from '@libp2p/interface'
import { type AbstractMessageStream, multiaddrConnectionPair } from '@libp2p/utils'

import { PatchMismatchError, warnOnce } from './mismatch.ts'

/** Our nodes and Kubo need less than 100 bytes to agree on a protocol. */
const MAX_NEGOTIATION_BYTES = 256

/** The private members that pass received data on to the listeners. */
interface Reader {
  readonly readBuffer: AbstractMessageStream['readBuffer']
  dispatchReadBuffer: () => void
  checkReadBufferLength(): void
  onData(data: Uint8Array): void
}

/**
 * Tries the limit on a connection in memory.
 *
 * @throws {PatchMismatchError} when the limit has no effect with the installed library.
 */
export function checkReadLimits(): void {
  const [connection] = multiaddrConnectionPair()
  if (!isReader(connection)) throw createMismatchError()

  let receivedBytes = 0
  connection.addEventListener('message', ({ data }) => {
    receivedBytes += data.byteLength
  })

  limitNegotiation(connection)
  connection.onData(new Uint8Array(MAX_NEGOTIATION_BYTES + 1))
  endNegotiation(connection)

  if (receivedBytes !== MAX_NEGOTIATION_BYTES) throw createMismatchError()
}

/**
 * Aborts the connection or stream if the protocol negotiation needs too many bytes. The negotiation of a stream ends
 * when the stream has its protocol. For a connection, call `endNegotiation`.
 *
 * @param maxStreamBytes - by protocol, how many bytes a stream may receive after the negotiation.
 */
export function limitNegotiation(
  stream: MessageStream & { readonly protocol?: string },
  maxStreamBytes?: ReadonlyMap<string, number>,
): void {
  // A transport may have another copy of the library than `checkReadLimits` has tried.
  if (!isReader(stream)) {
    const error = createMismatchError()
    warnOnce(error)
    stream.abort(error)
    return
  }

  const { readBuffer } = stream
  let leftBytes = MAX_NEGOTIATION_BYTES

  const abortUnlessAgreed = (): void => {
    // A negotiation that waits to send may still succeed. The time limit of libp2p ends it otherwise.
    if (stream.dispatchReadBuffer === dispatch && !stream.protocol && !stream.writableNeedsDrain) {
      stream.abort(new Error('the protocol negotiation is too long'))
    }
  }

  const dispatch = (): void => {
    if (stream.protocol) {
      endNegotiation(stream)
      const maxBytes = maxStreamBytes?.get(stream.protocol)
      if (maxBytes !== undefined) limitStream(stream, maxBytes)
      stream.dispatchReadBuffer()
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
    stream.checkReadBufferLength()
  }

  stream.dispatchReadBuffer = dispatch
}

/** Lifts the limit of `limitNegotiation`. */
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

function isReader(stream: object): stream is Reader {
  const methods = ['dispatchReadBuffer', 'checkReadBufferLength', 'onData']
  return 'readBuffer' in stream && methods.every((name) => typeof Reflect.get(stream, name) === 'function')
}

function createMismatchError(): PatchMismatchError {
  return new PatchMismatchError('@libp2p/utils', 'it cannot limit what other nodes send')
}
